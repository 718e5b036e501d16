//! Data of earlier versions opens with all records, topic settings, group offsets, users, ACLs, quotas and tokens.
//!
//! `earlier_versions/COMMIT.tar.gz` is the log directory of a broker that was built from that commit and ended by
//! SIGKILL. `earlier_versions/write.sh` made that of 7ba732f. Each change of a format adds a fixture.

use crate::alone::{Home, SOON, client};
use base64::{Engine as _, engine::general_purpose::STANDARD};
use klamm_client::Login;
use klamm_protocol::{
    DescribeDelegationTokenRequest, ErrorCode, FindCoordinatorRequest, InitProducerIdRequest,
    UpdateFeaturesRequest, update_features_request::FeatureUpdateKey,
};
use klamm_records::{Batches, Record};
use klamm_sdk::{Cluster, ConfigResource, ConfigSource, Quota, QuotaEntity};
use klamm_security::{
    Mechanism,
    acl::{Acl, Operation, Pattern, PatternType, Permission, ResourceType},
    scram,
};
use klamm_types::{Offset, PartitionIndex, Str};
use klamm_world::real;
use std::{
    collections::BTreeMap,
    fs,
    net::SocketAddr,
    path::Path,
    process::Command,
    time::{Duration, Instant},
};

/// Unpacks the log directory of a commit. `more` are additional settings for the broker that opens it.
pub fn unpack(commit: &str, name: &str, more: &[(&str, &str)]) -> Home {
    let home = Home::empty(&format!("{name}-{commit}"), more);
    fs::create_dir_all(&home.path).expect("the folder is new");
    let archive =
        Path::new(env!("CARGO_MANIFEST_DIR")).join(format!("tests/earlier_versions/{commit}.tar.gz"));
    let unpacked = Command::new("tar").arg("-xzf").arg(archive).arg("-C").arg(&home.path).status();
    assert!(unpacked.expect("tar is installed").success());
    home
}

/// The partitions of a group, each with its committed offset and its end.
async fn group_offsets(client: &Cluster, group: &'static str) -> Vec<(i32, i64, i64)> {
    let progress = loop {
        match client.group_progress(&Str::from_static(group)).await {
            // the coordinator is loading
            Err(error) if error.code() == Some(ErrorCode::CoordinatorLoadInProgress) => {
                tokio::task::yield_now().await;
            }
            progress => break progress.expect("the group exists"),
        }
    };

    let lags = client.topic_lags(&progress).await.expect("the partitions have leaders");
    let committed = lags.iter().filter(|lag| lag.committed != Offset::NONE);
    committed.map(|lag| (lag.partition.0, lag.committed.0, lag.end.0)).collect()
}

/// The settings that were set on the topic itself.
async fn topic_config(client: &Cluster, topic: &str) -> BTreeMap<String, String> {
    let entries = client.configs(&ConfigResource::Topic(topic.into())).await.expect("the topic exists");
    let own = entries.into_iter().filter(|entry| entry.source == ConfigSource::Topic);
    own.filter_map(|entry| Some((entry.name.to_string(), entry.value?.to_string()))).collect()
}

/// Checks the offsets of the only group of 4ad9a67.
async fn check_group(client: &Cluster) {
    assert_eq!(group_offsets(client, "former").await, [(0, 644, 644), (1, 556, 556)]);
}

/// Reads a partition from its start to its end.
pub async fn read(client: &Cluster, topic: &str, partition: i32) -> Vec<Record> {
    let (topic, partition) = (Str::from(topic), PartitionIndex(partition));
    let mut records: Vec<Record> = Vec::new();
    loop {
        let next = records.last().map_or(Offset(0), |last| Offset(last.offset.0 + 1));
        let result = client.fetch(&topic, partition, next, Duration::ZERO).await;
        let fetched = result.expect("the partition has a leader").records;
        if fetched.is_empty() {
            return records;
        }
        records.extend(fetched);
    }
}

pub fn texts(records: &[Record]) -> Vec<String> {
    let text =
        |record: &Record| record.value.as_ref().map(|value| String::from_utf8_lossy(value).into_owned());
    records.iter().map(|record| text(record).unwrap_or_default()).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn data_of_4ad9a67_opens_whole() {
    let home = unpack("4ad9a67", "earlier", &[]);
    let world = real::world();
    let running = home.start(world.clone()).await;
    let client = client(&world, running.addresses["PLAINTEXT"]);

    // 1,200 records with keys and headers, spread over two partitions by their keys
    let mut numbers = Vec::new();
    for (partition, count) in [(0, 644), (1, 556)] {
        let records = read(&client, "plain", partition).await;
        assert_eq!(records.len(), count, "plain-{partition}");
        for (expected, record) in records.iter().enumerate() {
            assert_eq!(record.offset.0, i64::try_from(expected).expect("the number is small"));
            assert_eq!(
                (&*record.headers[0].key, record.headers[0].value.as_deref()),
                (&b"origin"[..], Some(&b"old"[..]))
            );
            let key =
                String::from_utf8_lossy(record.key.as_deref().expect("the record has a key")).into_owned();
            numbers.push(key[1..].parse::<u32>().expect("the key ends with a number"));
        }
    }
    numbers.sort_unstable();
    assert_eq!(numbers, (1..=1_200).collect::<Vec<_>>());

    // two segments, large records
    let rolled = texts(&read(&client, "rolled", 0).await);
    assert_eq!(rolled.len(), 15);
    for (index, text) in rolled.iter().enumerate() {
        assert_eq!(*text, format!("{}-{}", index + 1, "x".repeat(100_000)));
    }

    let compressed = texts(&read(&client, "compressed", 0).await);
    let codecs = ["gzip", "snappy", "lz4", "zstd"];
    let expected: Vec<_> =
        codecs.iter().flat_map(|codec| (1..=100).map(move |number| format!("{codec}-{number}"))).collect();
    assert_eq!(compressed, expected);

    // a compacted topic with a tombstone
    let deleted = read(&client, "deleted", 0).await;
    let last = |key: &[u8]| {
        deleted.iter().rfind(|record| record.key.as_deref() == Some(key)).map(|r| r.value.clone())
    };
    assert_eq!(last(b"a"), Some(Some("2".into())));
    assert_eq!(last(b"b"), Some(None));
    let config = topic_config(&client, "deleted").await;
    assert_eq!(config.get("cleanup.policy").map(String::as_str), Some("compact"));

    check_group(&client).await;
    running.stop().await;
}

/// Repeats the group's commits, which are the second of three batches, in three segments. 4ad9a67 did not compact them.
fn repeat_commits(folder: &Path) {
    const COMMITS: usize = 5_000;
    let first = folder.join("00000000000000000000.log");
    let bytes = fs::read(&first).expect("the segment exists");
    let batches: Vec<_> = Batches::new(bytes.into()).map(|batch| batch.expect("it is whole")).collect();
    let (join, commit, leave) = (&batches[0], &batches[1], &batches[2]);
    let mut next = 0;
    for segment in [[vec![join], vec![commit; COMMITS]].concat(), vec![commit; COMMITS], vec![commit, leave]]
    {
        let (base, mut log) = (next, Vec::new());
        for batch in segment {
            log.extend(i64::to_be_bytes(next)); // the CRC does not include the offset
            log.extend(&batch.bytes()[8..]);
            next += batch.header().next_offset().0 - batch.header().base_offset.0;
        }
        fs::write(folder.join(format!("{base:020}.log")), log).expect("the disk has space");
    }
}

fn log_bytes(folder: &Path) -> u64 {
    let files = fs::read_dir(folder).expect("the folder exists").flatten();
    let logs = files.filter(|file| file.path().extension().is_some_and(|extension| extension == "log"));
    logs.filter_map(|file| Some(file.metadata().ok()?.len())).sum()
}

#[tokio::test(flavor = "multi_thread")]
async fn grown_group_offsets_of_4ad9a67_shrink() {
    let home = unpack("4ad9a67", "grown", &[("log.cleaner.backoff.ms", "20")]);
    let folder = home.path.join("__consumer_offsets-1");
    repeat_commits(&folder);
    assert!(log_bytes(&folder) > 2_000_000);
    let world = real::world();
    for _ in 0..2 {
        let running = home.start(world.clone()).await;
        check_group(&client(&world, running.addresses["PLAINTEXT"])).await;
        let deadline = Instant::now() + SOON;
        while log_bytes(&folder) > 2_000 {
            assert!(Instant::now() < deadline, "{} bytes are left", log_bytes(&folder));
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
        running.stop().await;
        home.wait_until_stopped();
    }
}

/// The settings with which `write.sh` ran the broker, and a retention that keeps the group's offsets.
const SETTINGS_OF_7BA732F: &[(&str, &str)] = &[
    ("listeners", "PLAINTEXT://127.0.0.1:0,SASL_PLAINTEXT://127.0.0.1:0"),
    ("sasl.enabled.mechanisms", "SCRAM-SHA-512"),
    ("authorizer.class.name", "org.apache.kafka.metadata.authorizer.StandardAuthorizer"),
    ("super.users", "User:ANONYMOUS"),
    ("delegation.token.secret.key", "fixture"),
    ("offsets.retention.minutes", "52560000"),
];

fn client_with(address: SocketAddr, login: Login) -> Cluster {
    let settings = klamm_client::Settings {
        bootstrap: vec![(address.ip().to_string(), address.port())],
        tls: None,
        login: Some(login),
        client_id: Str::from_static("test"),
        timeout: SOON,
    };
    Cluster::new(real::world(), settings)
}

/// Of 302 records, compaction has left the last value of each key, at its offset. That of `k0` is a tombstone.
async fn check_compacted(client: &Cluster) {
    let text =
        |bytes: Option<klamm_types::Bytes>| bytes.map(|bytes| String::from_utf8_lossy(&bytes).into_owned());
    let records = read(client, "compacted", 0).await.into_iter();
    let found: Vec<_> =
        records.map(|record| (record.offset.0, text(record.key), text(record.value))).collect();
    let mut expected: Vec<_> =
        (291..300).map(|at| (at, Some(format!("k{}", at % 10)), Some(format!("v{at}")))).collect();
    expected.extend([(300, Some("k0".into()), None), (301, Some("last".into()), Some("end".into()))]);
    assert_eq!(found, expected);
}

async fn check_acls_and_quotas(admin: &Cluster) {
    let mut acls = admin.acls().await.expect("a super user may list them");
    acls.sort_by(|one, other| one.principal.cmp(&other.principal));
    let ann = Acl {
        pattern: Pattern {
            resource_type: ResourceType::Topic,
            pattern_type: PatternType::Prefixed,
            name: "comp".into(),
        },
        principal: "User:ann".into(),
        host: "*".into(),
        operation: Operation::Read,
        permission: Permission::Allow,
    };
    let bob = Acl {
        pattern: Pattern {
            resource_type: ResourceType::Group,
            pattern_type: PatternType::Literal,
            name: "readers".into(),
        },
        principal: "User:bob".into(),
        host: "192.0.2.1".into(),
        operation: Operation::All,
        permission: Permission::Deny,
    };
    assert_eq!(acls, [ann, bob]);
    let quotas = admin.quotas().await.expect("a super user may list them");
    let rate = BTreeMap::from([("producer_byte_rate".to_owned(), 123_456.0)]);
    assert_eq!(quotas, [Quota { entity: QuotaEntity::user("ann"), values: rate }]);
}

#[tokio::test(flavor = "multi_thread")]
async fn data_of_7ba732f_opens_whole() {
    let home = unpack("7ba732f", "earlier", SETTINGS_OF_7BA732F);
    let world = real::world();
    let running = home.start(world.clone()).await;
    let admin = client(&world, running.addresses["PLAINTEXT"]);
    check_compacted(&admin).await;
    let config = topic_config(&admin, "compacted").await;
    assert_eq!([&config["cleanup.policy"], &config["segment.ms"]], ["compact", "1000"]);
    assert_eq!(group_offsets(&admin, "readers").await, [(0, 295, 302)]);
    check_acls_and_quotas(&admin).await;

    // The user's password and her token log in, and her ACL permits the topic and nothing else.
    let (address, mechanism) = (running.addresses["SASL_PLAINTEXT"], scram::Mechanism::Sha512);
    let ann = client_with(address, Login::password(Mechanism::Scram(mechanism), "ann", "pencil"));
    check_compacted(&ann).await;
    assert_eq!(ann.acls().await.unwrap_err().code(), Some(ErrorCode::ClusterAuthorizationFailed));
    let tokens = ann.ask(&DescribeDelegationTokenRequest { owners: None }).await.unwrap().tokens;
    let [token] = &tokens[..] else { panic!("{} tokens", tokens.len()) };
    let login = Login::delegation_token(mechanism, &token.token_id, &STANDARD.encode(&token.hmac));
    check_compacted(&client_with(address, login)).await;
    running.stop().await;
}

/// Returns the error of a transactional producer's first requests.
async fn init_transactions(client: &Cluster) -> ErrorCode {
    let find =
        FindCoordinatorRequest { key_type: 1, coordinator_keys: vec!["id".into()], ..Default::default() };
    client.ask(&find).await.expect("the broker responds");
    let init = InitProducerIdRequest {
        transactional_id: Some("id".into()),
        transaction_timeout_ms: 1000,
        ..Default::default()
    };
    ErrorCode::from_code(client.ask(&init).await.expect("the broker responds").error_code)
        .expect("it is known")
}

#[tokio::test(flavor = "multi_thread")]
async fn data_of_7ba732f_gets_transactions_when_its_upgrade_is_final() {
    let home = unpack("7ba732f", "final", SETTINGS_OF_7BA732F);
    let world = real::world();
    let running = home.start(world.clone()).await;
    let admin = client(&world, running.addresses["PLAINTEXT"]);
    assert_eq!(init_transactions(&admin).await, ErrorCode::TransactionalIdAuthorizationFailed);
    let image = running.broker.metadata.image();
    assert!(image.topic("__transaction_state").is_none());
    let levels: Vec<_> = image.features.iter().map(|(name, _)| name.as_str()).collect();
    assert_eq!(
        levels,
        ["eligible.leader.replicas.version", "metadata.version"],
        "7ba732f supports only these"
    );

    let newer = klamm_metadata::decide::newer_features(&image, klamm_settings::Release::THIS).into_iter();
    let updates = newer.map(|one| FeatureUpdateKey {
        feature: one.name,
        max_version_level: one.level,
        ..Default::default()
    });
    let raise = UpdateFeaturesRequest { feature_updates: updates.collect(), ..Default::default() };
    // the controller registers its new features after its start
    let deadline = Instant::now() + SOON;
    while init_transactions(&admin).await != ErrorCode::None {
        let response = admin.ask(&raise).await.unwrap();
        assert!(Instant::now() < deadline, "{response:?}");
        tokio::time::sleep(Duration::from_millis(5)).await;
    }
    running.stop().await;
}
