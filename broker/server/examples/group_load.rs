//! Measures the time from the start of a broker until it returns the offsets of 1,000 groups, which it reads from 1,000,000 commits.
//!
//! `cargo run --release -p klamm-server --example group_load`

use klamm_broker_controller::{InitialVoters, format};
use klamm_client::Connection;
use klamm_protocol::{
    ErrorCode, FindCoordinatorRequest, OffsetFetchRequest,
    coordinator::{encode_key, encode_value},
    offset_commit_key::OffsetCommitKey,
    offset_commit_value::OffsetCommitValue,
    offset_fetch_request::{OffsetFetchRequestGroup, OffsetFetchRequestTopics},
};
use klamm_records::{BatchBuilder, Compression};
use klamm_server::{HostInfo, Running, start};
use klamm_settings::Settings;
use klamm_types::{LeaderEpoch, Offset, Str, Wall};
use klamm_world::{World, real};
use std::{
    fs::{self, File},
    io::{BufWriter, Write},
    path::Path,
    time::{Duration, Instant},
};

const GROUPS: i64 = 1_000;
const COMMITS: i64 = 1_000_000;
/// The number of partitions for which each group commits offsets in turn.
const PARTITIONS: i64 = 10;
/// The last version of OffsetFetch with topic names.
const BY_NAME: i16 = 9;
const TIMEOUT: Duration = Duration::from_secs(60);

fn settings(path: &Path) -> Settings {
    let directory = path.to_string_lossy().into_owned();
    let pairs = [
        ("node.id", "1"),
        ("log.dirs", directory.as_str()),
        ("listeners", "PLAINTEXT://127.0.0.1:0"),
        ("offsets.topic.num.partitions", "1"),
        ("offsets.topic.replication.factor", "1"),
    ];
    Settings::new(pairs).expect("the settings are valid")
}

async fn start_broker(world: &World, path: &Path) -> (Running, Connection) {
    let host_info = HostInfo { memory_bytes: 4 << 30, hostname: "localhost".to_owned(), files_max: 20_000 };
    let running = start(world.clone(), settings(path), &host_info).await.expect("the broker starts");
    let address = running.addresses.values().next().expect("the broker has a listener");
    let (host, port) = (address.ip().to_string(), address.port());
    let client = Connection::open(world, (&host, port), None, Str::from_static("example"), TIMEOUT).await;
    (running, client.expect("the broker responds"))
}

fn group(number: i64) -> Str {
    format!("group-{number}").into()
}

/// Writes the commits in the order in which the groups make them. Each is a batch of its own.
fn write_commits(log: &Path, now: Wall) -> std::io::Result<()> {
    let mut file = BufWriter::new(File::create(log)?);
    for commit in 0..COMMITS {
        let partition = i32::try_from(commit / GROUPS % PARTITIONS).expect("the number is small");
        let key = OffsetCommitKey { group: group(commit % GROUPS), topic: "orders".into(), partition };
        let value = OffsetCommitValue { offset: commit, commit_timestamp: now.0, ..Default::default() };
        let (key, value) = (encode_key(&key).expect("valid"), encode_value(&value, 3).expect("valid"));
        let mut batch = BatchBuilder::new(Offset(commit), Compression::None).leader_epoch(LeaderEpoch(0));
        batch.push(now, Some(&key), Some(&value), &[]);
        file.write_all(batch.build().bytes())?;
    }
    file.flush()
}

/// Fetches the last committed offset of a group. Retries while the coordinator is loading.
async fn committed(client: &mut Connection, number: i64) -> i64 {
    let partition = i32::try_from(PARTITIONS - 1).expect("the number is small");
    let topic = OffsetFetchRequestTopics {
        name: "orders".into(),
        partition_indexes: vec![partition],
        ..Default::default()
    };
    let group =
        OffsetFetchRequestGroup { group_id: group(number), topics: Some(vec![topic]), ..Default::default() };
    let request = OffsetFetchRequest { groups: vec![group], ..Default::default() };
    loop {
        let response = client.call_with_max_version(&request, BY_NAME, Duration::ZERO).await;
        let group = &response.expect("the broker responds").groups[0];
        if group.error_code == 0 {
            return group.topics[0].partitions[0].committed_offset;
        }
        assert_eq!(ErrorCode::from_code(group.error_code), Some(ErrorCode::CoordinatorLoadInProgress));
        tokio::time::sleep(Duration::from_millis(1)).await;
    }
}

#[tokio::main]
async fn main() {
    let path = std::env::temp_dir().join(format!("klamm-group-load-{}", std::process::id()));
    let world = real::world();
    format(&world, &settings(&path), "c1", &InitialVoters::Standalone).expect("the directory is empty");
    let (running, mut client) = start_broker(&world, &path).await;
    let find = FindCoordinatorRequest { coordinator_keys: vec![group(0)], ..Default::default() };
    while client.call(&find).await.expect("the broker responds").coordinators[0].error_code != 0 {
        tokio::task::yield_now().await; // the first request creates __consumer_offsets
    }
    running.stop().await;

    // without the mark of a clean stop, the next start reads the whole log and indexes it
    fs::remove_file(path.join(".kafka_cleanshutdown")).expect("the broker has written it");
    let log = path.join("__consumer_offsets-0/00000000000000000000.log");
    write_commits(&log, world.clock.now().wall).expect("the disk has space");
    let (running, _) = start_broker(&world, &path).await;
    running.stop().await;

    for _ in 0..5 {
        let began = Instant::now();
        let (running, mut client) = start_broker(&world, &path).await;
        let started = began.elapsed();
        let last = committed(&mut client, GROUPS - 1).await;
        let elapsed = began.elapsed();
        assert_eq!(last, COMMITS - 1);
        println!(
            "{COMMITS} commits of {GROUPS} groups: {elapsed:.0?}, of which the start took {started:.0?}"
        );
        running.stop().await;
    }
    fs::remove_dir_all(&path).expect("the directory is there");
}
