//! The progress of a start, as the operator and the health checks see it.

use super::ControlService;
use crate::status::{
    health::BrokerHealth,
    http::Health,
    process_status::{ProcessStatus, Stage},
};
use klamm_partition::{LogDirs, ReplicaSpec, Role, ShardHandle, Shards};
use klamm_replication::ReplicaSettings;
use klamm_settings::Settings;
use klamm_storage::{LogConfig, LogDir, MetaProperties};
use klamm_types::{
    BrokerId, DirectoryId, LeaderEpoch, PartitionIndex, TopicId, TopicIdPartition, TopicPartition, Uuid,
};
use klamm_world::{World, real};
use std::{path::PathBuf, sync::Arc};

const DIRECTORIES: [&str; 2] = ["metadata", "more"];

/// Two formatted log directories below one directory of the test.
struct Home(PathBuf, World);

impl Drop for Home {
    fn drop(&mut self) {
        let _ = std::fs::remove_dir_all(&self.0);
    }
}

impl Home {
    fn new() -> Self {
        let home =
            Self(std::env::temp_dir().join(format!("klamm-opening-{}", std::process::id())), real::world());
        for (name, byte) in DIRECTORIES.into_iter().zip(1..) {
            let directory_id = DirectoryId(Uuid::from_random([byte; 16]));
            let meta = MetaProperties { cluster_id: "c".to_owned(), node_id: BrokerId(1), directory_id };
            LogDir::format(home.1.disk.as_ref(), &home.0.join(name), &meta).expect("it is new");
        }
        home
    }
}

/// Starts a log thread, and creates the status of its process.
fn start_shards(home: &Home) -> (Shards, Arc<ProcessStatus>) {
    let open = |name| LogDir::open(Arc::clone(&home.1.disk), &home.0.join(name)).expect("it is formatted");
    let shards = Shards::start(&home.1, BrokerId(1), LogDirs::new(DIRECTORIES.map(open).into()), 1);
    let status = ProcessStatus::new(BrokerId(1));
    status.set_logs(Arc::clone(shards.dirs()));
    (shards, status)
}

async fn stop(shards: Shards, status: Arc<ProcessStatus>) {
    futures::future::join_all(shards.all().map(ShardHandle::stop)).await;
    drop(status);
}

async fn host(shards: &Shards, topic: &str) {
    let partition = PartitionIndex(0);
    let replica = ReplicaSpec {
        id: TopicIdPartition { topic: TopicId(Uuid([topic.as_bytes()[0]; 16])), partition },
        name: TopicPartition { topic: topic.into(), partition },
        role: Role::Follower { epoch: LeaderEpoch(0), leader: None },
        assignment: Default::default(),
        settings: ReplicaSettings::default(),
        config: Arc::new(LogConfig::default()),
    };
    let hosted = shards.get(0).ask(move |shard| shard.host(replica)).await;
    hosted.expect("the thread runs").expect("the directory works");
}

#[tokio::test]
async fn the_status_contains_the_number_of_open_logs() {
    let home = Home::new();
    // the controller opens the metadata log
    std::fs::create_dir(home.0.join("metadata/__cluster_metadata-0")).expect("it is new");
    let directories = format!("{0}/metadata,{0}/more", home.0.display());
    let settings = Settings::new([("node.id", "1"), ("log.dirs", &directories)]).expect("they are valid");
    let check = |status: &Arc<ProcessStatus>, text: &str, recovery: Option<(u64, u64)>| {
        let health = BrokerHealth::new(Arc::clone(status));
        assert_eq!(health.live(), Ok(format!("alive: {text}")));
        if status.stage() == Stage::Starting {
            assert_eq!(health.ready(), Err(format!("not ready: {text}")));
        }
        let service =
            ControlService::new(home.1.clone(), settings.clone(), Arc::clone(status), Arc::default());
        let reported = service.identity().expect("it is formatted").0.recovery;
        assert_eq!(reported.map(|reported| (reported.logs_done, reported.logs_total)), recovery);
    };
    check(&ProcessStatus::new(BrokerId(1)), "starting, logs are being opened", None);

    let (shards, status) = start_shards(&home);
    check(&status, "starting, all logs are open", None);
    for topic in ["a", "b", "c"] {
        host(&shards, topic).await;
        check(&status, "starting, all logs are open", None); // the log did not exist at start
    }
    stop(shards, status).await;

    let (shards, status) = start_shards(&home);
    check(&status, "recovering, 0 of 3 logs are open", Some((0, 3)));
    host(&shards, "b").await;
    check(&status, "recovering, 1 of 3 logs are open", Some((1, 3)));
    host(&shards, "b").await;
    host(&shards, "d").await;
    check(&status, "recovering, 1 of 3 logs are open", Some((1, 3)));
    status.set_stage(Stage::Serving);
    check(&status, "serving", None);
    status.set_stage(Stage::Starting);
    shards.dirs().rename_strays(|one| one.topic == "c", || Uuid([1; 16]));
    check(&status, "recovering, 2 of 3 logs are open", Some((2, 3)));
    host(&shards, "c").await;
    check(&status, "starting, all logs are open", None);
    for device in shards.dirs().devices() {
        device.mark_clean_shutdown(None).expect("it can be written");
    }
    stop(shards, status).await;

    let (shards, status) = start_shards(&home);
    check(&status, "starting, 0 of 3 logs are open", None);
    host(&shards, "d").await;
    check(&status, "starting, 1 of 3 logs are open", None);
}
