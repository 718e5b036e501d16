//! The controller on a real disk: formatting, decisions, restarts, snapshots.

use klamm_broker_controller::{
    Controller, ControllerError, Decision, Driver, InitialVoters, Peers, Publish, format,
};
use klamm_metadata::{
    Delta, Image, Record,
    decide::{
        Load, NewTopic, Refused, Registration, Rules, TopicDefaults, create_topic, register_broker,
        unfence_broker,
    },
};
use klamm_protocol::{AllocateProducerIdsRequest, BrokerHeartbeatRequest, ErrorCode};
use klamm_settings::{Settings, Values};
use klamm_storage::LogDir;
use klamm_types::{BrokerEpoch, BrokerId, PartitionIndex, TopicId};
use klamm_world::{BoxFuture, World, real};
use std::{
    path::PathBuf,
    sync::{Arc, Mutex},
};

/// A broker that records the published metadata.
#[derive(Default)]
struct Published(Mutex<Vec<(Arc<Image>, Delta)>>);

impl Publish for Published {
    fn publish(&self, image: Arc<Image>, delta: Delta) -> BoxFuture<'_, ()> {
        self.0.lock().expect("no thread has panicked").push((image, delta));
        Box::pin(async {})
    }
}

impl Published {
    fn last(&self) -> Arc<Image> {
        self.0.lock().expect("no thread has panicked").last().expect("an image was published").0.clone()
    }
}

struct Node {
    world: World,
    path: PathBuf,
    settings: Settings,
}

type Task = tokio::task::JoinHandle<Result<(), ControllerError>>;

struct Running {
    controller: Controller,
    published: Arc<Published>,
    task: Task,
    _dir: LogDir,
}

impl Node {
    fn new(name: &str, more: &[(&str, &str)]) -> Self {
        let path = std::env::temp_dir().join(format!("klamm-controller-{name}-{}", std::process::id()));
        let _ = std::fs::remove_dir_all(&path);
        let directory = path.to_string_lossy().into_owned();
        let fixed = [("node.id", "3"), ("log.dirs", directory.as_str())];
        let settings =
            Settings::new(fixed.into_iter().chain(more.iter().copied())).expect("the settings are valid");
        Self { world: real::world(), path, settings }
    }

    async fn start(&self) -> Running {
        let published = Arc::new(Published::default());
        let (controller, task, _dir) = self.run(published.clone()).await;
        Running { controller, published, task, _dir }
    }

    async fn run(&self, broker: Arc<dyn Publish>) -> (Controller, Task, LogDir) {
        let dir =
            LogDir::open(Arc::clone(&self.world.disk), &self.path).expect("it is formatted and unlocked");
        let (controller, driver) = open(self, &dir).await.expect("the log is intact");
        (controller, tokio::spawn(driver.run(broker)), dir)
    }
}

async fn open(node: &Node, dir: &LogDir) -> Result<(Controller, Driver), ControllerError> {
    let peers = Peers::new(&node.world, &node.settings).expect("there are no certificates");
    Controller::open(node.world.clone(), dir, &node.settings, peers, Vec::new()).await
}

impl Drop for Node {
    fn drop(&mut self) {
        let _ = std::fs::remove_dir_all(&self.path);
    }
}

async fn create(controller: &Controller, name: &str) -> Result<(), Refused> {
    let new = NewTopic { name: name.into(), partitions: 3, replication_factor: 1, ..NewTopic::default() };
    let id = TopicId(real::world().uuid());
    let decided = controller.try_decide(move |image: &Image| {
        let defaults = TopicDefaults::of(image.layers(BrokerId(3), &[].into()));
        let records: Vec<Record> = create_topic(image, &mut Load::of(image), defaults, &new, id)?;
        Ok(Decision { records, answer: () })
    });
    decided.await
}

impl Running {
    async fn create(&self, name: &str) {
        create(&self.controller, name).await.expect("the name is unused");
    }

    async fn register(&self) -> BrokerEpoch {
        let me = Registration {
            id: BrokerId(3),
            incarnation: real::world().uuid(),
            directories: vec![self.controller.meta().directory_id],
            ..Registration::default()
        };
        let decided = self.controller.try_decide(move |image: &Image| {
            let file = Values::new();
            let rules = Rules { image, me: BrokerId(3), file: &file };
            let (epoch, records) = register_broker(rules, &me, false, image.position.end)?;
            Ok(Decision { records, answer: epoch })
        });
        let epoch = decided.await.expect("no other broker has this id");
        let decided = self.controller.try_decide(move |image: &Image| {
            let file = Values::new();
            let records = unfence_broker(Rules { image, me: BrokerId(3), file: &file }, BrokerId(3), epoch)?;
            Ok(Decision { records, answer: () })
        });
        decided.await.expect("the broker has just registered");
        epoch
    }

    async fn stop(self) {
        self.controller.stop().await;
        self.task.await.expect("the driver does not panic").expect("it stops without an error");
    }

    /// Stops the driver as SIGKILL does: nothing more is written.
    async fn kill(self) {
        self.task.abort();
        let _ = self.task.await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn answered_decisions_survive_a_restart() {
    let node = Node::new("restart", &[]);
    assert_eq!(
        format(&node.world, &node.settings, "c1", &InitialVoters::Standalone)
            .expect("the directory is empty"),
        std::slice::from_ref(&node.path)
    );
    assert_eq!(
        format(&node.world, &node.settings, "c1", &InitialVoters::Standalone)
            .expect("the cluster id is the same"),
        Vec::<PathBuf>::new()
    );
    let other = format(&node.world, &node.settings, "c2", &InitialVoters::Standalone)
        .expect_err("the cluster id is another")
        .to_string();
    assert!(other.ends_with("belongs to another: its cluster.id is c1, not c2"), "{other}");

    let running = node.start().await;
    let first = running.register().await;
    running.create("a").await;
    let image = running.published.last();
    assert_eq!(image.features.level("metadata.version"), 33);
    assert_eq!(image.broker(BrokerId(3)).map(|broker| (broker.epoch, broker.fenced)), Some((first, false)));
    let registered = running.controller.quorum().committed().expect("a leader knows what is committed");
    assert!(first.0 < registered.0);
    running.kill().await;

    let running = node.start().await;
    let second = running.register().await;
    assert!(second > first);
    let image = running.published.last();
    assert_eq!(
        image.partition("a", PartitionIndex(2)).map(|one| (one.leader, one.leader_epoch.0)),
        Some((BrokerId(3), 2))
    );
    let created = running.published.0.lock().expect("no thread has panicked")[0].1.created.len();
    assert_eq!(created, 1, "the first delta contains the whole log");
    assert_eq!(running.controller.quorum().epoch().0, 2);
    running.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn snapshots_replace_the_log() {
    let more = [("metadata.log.max.record.bytes.between.snapshots", "2000")];
    let node = Node::new("snapshot", &more);
    format(&node.world, &node.settings, "c1", &InitialVoters::Standalone).expect("the directory is empty");
    let running = node.start().await;
    running.register().await;
    for number in 0..60 {
        running.create(&format!("topic-{number}")).await;
    }
    let before = running.published.last();
    running.stop().await;
    let log = node.path.join("__cluster_metadata-0");
    let names: Vec<String> =
        node.world.disk.list(&log).expect("the log exists").into_iter().map(|entry| entry.name).collect();
    let checkpoints: Vec<&String> = names.iter().filter(|name| name.ends_with(".checkpoint")).collect();
    assert!(
        !checkpoints.is_empty() && !checkpoints.iter().any(|name| name.starts_with("00000000000000000000-")),
        "{names:?}"
    );
    // the log is rolled for each snapshot, and the segments before a snapshot are deleted
    let end = |name: &String| name.split(['-', '.']).next().and_then(|end| end.parse::<i64>().ok());
    let oldest = checkpoints.first().and_then(|name| end(name));
    let segment = names.iter().find(|name| name.ends_with(".log")).and_then(end);
    assert!(segment.is_some() && segment >= oldest, "{names:?}");

    let running = node.start().await;
    running.register().await;
    let after = running.published.last();
    assert_eq!(
        after.topics().map(|topic| &topic.name).collect::<Vec<_>>(),
        before.topics().map(|topic| &topic.name).collect::<Vec<_>>()
    );
    running.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn concurrent_decisions_see_each_other() {
    let node = Node::new("order", &[]);
    format(&node.world, &node.settings, "c1", &InitialVoters::Standalone).expect("the directory is empty");
    let running = node.start().await;
    let epoch = running.register().await;
    // of a hundred concurrent requests for the same topic, one succeeds, and the others get TOPIC_ALREADY_EXISTS
    let requests = (0..100).map(|_| {
        let controller = running.controller.clone();
        tokio::spawn(async move { create(&controller, "a").await.map_err(|refused| refused.code) })
    });
    let mut created = 0;
    for request in requests.collect::<Vec<_>>() {
        match request.await.expect("the task does not panic") {
            Ok(()) => created += 1,
            Err(code) => assert_eq!(code, ErrorCode::TopicAlreadyExists),
        }
    }
    assert_eq!(created, 1);
    let blocks = (0..3).map(|_| {
        let controller = running.controller.clone();
        let request = AllocateProducerIdsRequest { broker_id: 3, broker_epoch: epoch.0 };
        tokio::spawn(async move { controller.allocate_producer_ids(request).await })
    });
    let mut starts = std::collections::BTreeSet::new();
    for block in blocks.collect::<Vec<_>>() {
        let block = block.await.expect("the task does not panic");
        assert_eq!((block.error_code, block.producer_id_len), (0, 1000));
        assert!(starts.insert(block.producer_id_start), "{} was allocated twice", block.producer_id_start);
    }
    assert_eq!(running.published.last().next_producer_id().0, 3000);
    running.stop().await;
}

/// A broker that never finishes opening its logs.
struct Busy;

impl Publish for Busy {
    fn publish(&self, _image: Arc<Image>, _delta: Delta) -> BoxFuture<'_, ()> {
        Box::pin(std::future::pending())
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn heartbeats_are_answered_before_the_own_broker_has_started() {
    let node = Node::new("busy", &[]);
    format(&node.world, &node.settings, "c1", &InitialVoters::Standalone).expect("the directory is empty");
    let running = node.start().await;
    let epoch = running.register().await;
    running.stop().await;
    let (controller, task, _dir) = node.run(Arc::new(Busy)).await;
    let heartbeat = BrokerHeartbeatRequest {
        broker_id: 3,
        broker_epoch: epoch.0,
        current_metadata_offset: i64::MAX,
        ..Default::default()
    };
    let mut leadership = controller.leadership();
    while !leadership.active {
        leadership = controller.leadership_changed(&leadership).await;
    }
    assert_eq!(controller.broker_heartbeat(heartbeat, None).await.error_code, 0);
    task.abort();
}

#[tokio::test(flavor = "multi_thread")]
async fn wrongly_formatted_directories_are_refused() {
    let node = Node::new("raw", &[]);
    format(&node.world, &node.settings, "c1", &InitialVoters::Standalone).expect("the directory is empty");
    std::fs::remove_file(node.path.join("__cluster_metadata-0/00000000000000000000-0000000000.checkpoint"))
        .expect("the snapshot exists");
    let dir = LogDir::open(Arc::clone(&node.world.disk), &node.path).expect("it has meta.properties");
    let error = open(&node, &dir).await.err().expect("there is no snapshot");
    assert!(error.to_string().contains("run klamm-broker format first"), "{error}");
    let foreign = format!("7@localhost:9:{}", node.world.uuid());
    let foreign = InitialVoters::parse(&node.settings, &foreign).expect("the list is valid");
    let error = format(&node.world, &node.settings, "c1", &foreign)
        .expect_err("this node is not in the list")
        .to_string();
    assert!(error.starts_with("node 3 is not among the initial controllers"), "{error}");
    let other = format!("3@localhost:9:{}", node.world.uuid());
    let other = InitialVoters::parse(&node.settings, &other).expect("the list is valid");
    let error = format(&node.world, &node.settings, "c1", &other)
        .expect_err("the directory has another id")
        .to_string();
    assert!(error.contains("belongs to another: its directory.id is "), "{error}");
    assert!(
        format(&node.world, &node.settings, "", &InitialVoters::Standalone)
            .is_err_and(|error| matches!(error, ControllerError::NoClusterId))
    );
}

/// Formats the node after deleting its `meta.properties`. Returns the error without the path of the directory, or an empty text.
fn format_without_identity(node: &Node) -> String {
    let _ = std::fs::remove_file(node.path.join("meta.properties"));
    match format(&node.world, &node.settings, "c1", &InitialVoters::Standalone) {
        Ok(formatted) => {
            assert_eq!(formatted, std::slice::from_ref(&node.path));
            String::new()
        }
        Err(error) => error.to_string().replace(&format!("{} ", node.path.display()), ""),
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_directory_with_logs_is_not_formatted_again() {
    let node = Node::new("lost", &[]);
    assert_eq!(format_without_identity(&node), "");
    assert_eq!(format_without_identity(&node), "", "a crash before the last step leaves the same files");
    // files of the file system and of other programs, and a partition without a log
    for file in [
        "lost+found/1",
        "backup/00000000000000000000.log",
        "a.log",
        "t-0/partition.metadata",
        "app-1/app.log",
    ] {
        let file = node.path.join(file);
        std::fs::create_dir_all(file.parent().expect("it has a parent")).expect("the disk is writable");
        std::fs::write(file, "").expect("the disk is writable");
    }
    assert_eq!(format_without_identity(&node), "");

    let refusal = |folder: &str| {
        format!(
            "has no meta.properties, and {folder} in it has a log: restore meta.properties, or empty the directory first"
        )
    };
    let log = node.path.join("t-0/00000000000000000042.log");
    std::fs::write(&log, "").expect("the disk is writable");
    assert_eq!(format_without_identity(&node), refusal("t-0"));
    std::fs::remove_file(log).expect("the file exists");
    assert_eq!(format_without_identity(&node), "");
    let identity = std::fs::read(node.path.join("meta.properties")).expect("the directory is formatted");
    let running = node.start().await;
    running.register().await;
    running.stop().await;
    assert_eq!(format_without_identity(&node), refusal("__cluster_metadata-0"));
    std::fs::write(node.path.join("meta.properties"), identity).expect("the disk is writable");
    let again = format(&node.world, &node.settings, "c1", &InitialVoters::Standalone);
    assert_eq!(again.expect("the identity is the same"), Vec::<PathBuf>::new());
    node.start().await.stop().await;
}
