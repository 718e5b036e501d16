//! Consumer groups keep their committed offsets after SIGKILL and after a clean stop. While the coordinator loads them, clients get
//! `COORDINATOR_LOAD_IN_PROGRESS` and never "no offset".

use klamm_broker_controller::{InitialVoters, format};
use klamm_client::Connection;
use klamm_protocol::{
    CreateTopicsRequest, DeleteTopicsRequest, ErrorCode, FindCoordinatorRequest, OffsetCommitRequest,
    OffsetFetchRequest,
    create_topics_request::CreatableTopic,
    delete_topics_request::DeleteTopicState,
    offset_commit_request::{OffsetCommitRequestPartition, OffsetCommitRequestTopic},
    offset_fetch_request::{OffsetFetchRequestGroup, OffsetFetchRequestTopics},
};
use klamm_server::{HostInfo, Running, start};
use klamm_settings::Settings;
use klamm_types::Str;
use klamm_world::{World, real};
use std::{
    fs, io,
    path::{Path, PathBuf},
    time::Duration,
};

/// The number of groups.
const GROUPS: i64 = 40;
/// The number of partitions for which each group commits an offset.
const PARTITIONS: i32 = 50;
/// The last version with topic names. Later ones have topic ids.
const BY_NAME: i16 = 9;

struct Folder(PathBuf);

impl Drop for Folder {
    fn drop(&mut self) {
        let _ = fs::remove_dir_all(&self.0);
    }
}

fn settings(path: &Path) -> Settings {
    let directory = path.to_string_lossy().into_owned();
    let pairs = [
        ("node.id", "3"),
        ("log.dirs", directory.as_str()),
        ("listeners", "PLAINTEXT://127.0.0.1:0"),
        ("offsets.topic.num.partitions", "3"),
        ("offsets.topic.replication.factor", "1"),
    ];
    Settings::new(pairs).expect("the settings are valid")
}

async fn start_broker(world: &World, path: &Path) -> Running {
    let host_info = HostInfo { memory_bytes: 1 << 30, hostname: "localhost".to_owned(), files_max: 20_000 };
    start(world.clone(), settings(path), &host_info).await.expect("the broker starts")
}

async fn connect(world: &World, running: &Running) -> Connection {
    let address = running.addresses.values().next().expect("the broker has a listener");
    let (host, port) = (address.ip().to_string(), address.port());
    let connection = Connection::open(world, (&host, port), None, Str::from("test"), Duration::from_secs(10));
    connection.await.expect("the broker responds")
}

fn group(number: i64) -> Str {
    format!("group-{number}").into()
}

fn offset(group: i64, partition: i32) -> i64 {
    group * 1_000 + i64::from(partition)
}

async fn commit(client: &mut Connection, number: i64) -> Vec<i16> {
    let partition = |index| OffsetCommitRequestPartition {
        partition_index: index,
        committed_offset: offset(number, index),
        ..Default::default()
    };
    let request = OffsetCommitRequest {
        group_id: group(number),
        generation_id_or_member_epoch: -1,
        topics: vec![OffsetCommitRequestTopic {
            name: "t".into(),
            partitions: (0..PARTITIONS).map(partition).collect(),
            ..Default::default()
        }],
        ..Default::default()
    };
    let response =
        client.call_with_max_version(&request, BY_NAME, Duration::ZERO).await.expect("the broker responds");
    response.topics[0].partitions.iter().map(|one| one.error_code).collect()
}

/// Fetches the committed offsets of a group.
async fn offsets(client: &mut Connection, number: i64) -> Result<Vec<i64>, ErrorCode> {
    let topics = OffsetFetchRequestTopics {
        name: "t".into(),
        partition_indexes: (0..PARTITIONS).collect(),
        ..Default::default()
    };
    let request = OffsetFetchRequest {
        groups: vec![OffsetFetchRequestGroup {
            group_id: group(number),
            topics: Some(vec![topics]),
            ..Default::default()
        }],
        ..Default::default()
    };
    let response =
        client.call_with_max_version(&request, BY_NAME, Duration::ZERO).await.expect("the broker responds");
    let group = &response.groups[0];
    match ErrorCode::from_code(group.error_code).expect("the code is known") {
        ErrorCode::None => Ok(group.topics[0].partitions.iter().map(|one| one.committed_offset).collect()),
        code => Err(code),
    }
}

/// Fetches the offsets of all groups, and checks them. Retries at once while the coordinator is loading.
async fn check_offsets(client: &mut Connection, offset: fn(i64, i32) -> i64) {
    for number in 0..GROUPS {
        let expected: Vec<i64> = (0..PARTITIONS).map(|index| offset(number, index)).collect();
        loop {
            match offsets(client, number).await {
                Ok(committed) => break assert_eq!(committed, expected, "{}", group(number)),
                Err(error) => {
                    assert_eq!(error, ErrorCode::CoordinatorLoadInProgress, "{}", group(number));
                    tokio::task::yield_now().await;
                }
            }
        }
    }
}

async fn create(client: &mut Connection) {
    let topic = CreatableTopic {
        name: "t".into(),
        num_partitions: PARTITIONS,
        replication_factor: 1,
        ..Default::default()
    };
    let request = CreateTopicsRequest { topics: vec![topic], timeout_ms: 10_000, ..Default::default() };
    assert_eq!(client.call(&request).await.expect("the broker responds").topics[0].error_code, 0);
}

fn copy(from: &Path, to: &Path) -> io::Result<()> {
    fs::create_dir_all(to)?;
    for entry in fs::read_dir(from)? {
        let entry = entry?;
        let to = to.join(entry.file_name());
        if entry.file_type()?.is_dir() {
            copy(&entry.path(), &to)?
        } else {
            fs::copy(entry.path(), &to).map(drop)?
        }
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn committed_offsets_survive_kills_and_stops() {
    let folder = Folder(std::env::temp_dir().join(format!("klamm-groups-{}", std::process::id())));
    let _ = fs::remove_dir_all(&folder.0);
    let (path, killed) = (folder.0.join("one"), folder.0.join("killed"));
    let world = real::world();
    format(&world, &settings(&path), "c1", &InitialVoters::Standalone).expect("the directory is empty");
    let mut running = start_broker(&world, &path).await;
    let mut client = connect(&world, &running).await;
    create(&mut client).await;
    let find = FindCoordinatorRequest { coordinator_keys: vec![group(0)], ..Default::default() };
    while client.call(&find).await.expect("the broker responds").coordinators[0].error_code != 0 {
        tokio::task::yield_now().await; // the first request creates __consumer_offsets
    }
    for number in 0..GROUPS {
        // a new coordinator may still be loading its empty log
        while commit(&mut client, number).await != vec![0; PARTITIONS as usize] {
            tokio::task::yield_now().await;
        }
    }

    // A copy of the files has the same state as after SIGKILL: no mark of a clean shutdown, and no checkpoints.
    copy(&path, &killed).expect("the files can be copied");
    let after_kill = start_broker(&world, &killed).await;
    check_offsets(&mut connect(&world, &after_kill).await, offset).await;
    after_kill.stop().await;

    // after a stop the directory is free at once, even for the same process
    for _ in 0..2 {
        drop(client);
        running.stop().await;
        running = start_broker(&world, &path).await;
        client = connect(&world, &running).await;
        check_offsets(&mut client, offset).await;
    }

    // Coordinators that load while the topic is recreated are not notified of its deletion. They must ignore the offsets of the old topic.
    running.broker.groups.stop();
    let topics = vec![DeleteTopicState { name: Some("t".into()), ..Default::default() }];
    let request = DeleteTopicsRequest { topics, timeout_ms: 10_000, ..Default::default() };
    assert_eq!(client.call(&request).await.expect("the broker responds").responses[0].error_code, 0);
    create(&mut client).await;
    check_offsets(&mut client, |_, _| -1).await;
    drop(client);
    running.stop().await;
}
