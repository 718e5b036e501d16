//! The nodes of a quorum: each runs the driver and its controller listener. Its broker only records what is published.

use crate::{
    api::TopicRequests,
    listeners,
    start::{quorum_endpoints, serve_listeners},
    state::{Broker, Node as BrokerNode, host_info::HostInfo},
};
use klamm_broker_controller::{
    Controller, ControllerError, Decision, InitialVoters, Leadership, Peers, Publish, format,
};
use klamm_client::Connection;
use klamm_metadata::{
    Delta, Image,
    decide::{
        Load, NewTopic, Refused, Registration, Rules, TopicDefaults, create_topic, register_broker,
        unfence_broker,
    },
};
use klamm_net::{Budget, ShutdownSignal};
use klamm_partition::{LogDirs, Shards};
use klamm_quorum::{Quorum, ReplicaKey};
use klamm_settings::Settings;
use klamm_storage::LogDir;
use klamm_types::{BrokerId, DirectoryId, Offset, TopicId};
use klamm_world::{BoxFuture, World, real};
use std::{
    panic::Location,
    path::PathBuf,
    sync::{Arc, Mutex},
    time::Duration,
};
use tokio::sync::Notify;

/// A timeout that no test reaches, even on a busy machine.
const PATIENCE: Duration = Duration::from_secs(30);

pub const CLUSTER: &str = "c2ltdWxhdGlvbnNpbXVsYQ";

/// A broker that records the published metadata.
#[derive(Default)]
pub struct Published {
    /// The last image, and the topics by all deltas so far.
    last: Mutex<(Arc<Image>, Vec<String>)>,
    changed: Notify,
}

impl Publish for Published {
    fn publish(&self, image: Arc<Image>, delta: Delta) -> BoxFuture<'_, ()> {
        let mut last = self.last.lock().expect("no thread has panicked");
        last.1.retain(|name| !delta.deleted.values().any(|topic| topic.name.as_str() == name));
        last.1.extend(
            delta.created.iter().filter_map(|id| image.topic_by_id(*id)).map(|one| one.name.to_string()),
        );
        last.1.sort();
        last.0 = image;
        drop(last);
        self.changed.notify_waiters();
        Box::pin(async {})
    }
}

impl Published {
    /// Waits until the deltas have created topics of these names. The image must contain the same topics then.
    pub async fn has_topics(&self, names: &[&str]) {
        let has_topics = |(image, created): &(Arc<Image>, Vec<String>)| {
            let in_image: Vec<_> = image.topics().map(|topic| topic.name.to_string()).collect();
            let all = created == names;
            assert!(!all || in_image == names, "deltas and image must match: {in_image:?} and {names:?}");
            all
        };
        self.until(has_topics).await;
    }

    /// Waits until the image contains the log up to an offset.
    pub async fn reaches(&self, end: Offset) {
        self.until(|(image, _)| image.position.end >= end).await;
    }

    async fn until(&self, condition: impl Fn(&(Arc<Image>, Vec<String>)) -> bool) {
        loop {
            let mut changed = std::pin::pin!(self.changed.notified());
            changed.as_mut().enable();
            if condition(&self.last.lock().expect("no thread has panicked")) {
                return;
            }
            within(changed).await;
        }
    }

    pub fn image(&self) -> Arc<Image> {
        Arc::clone(&self.last.lock().expect("no thread has panicked").0)
    }
}

/// Fails the test if the future takes too long.
#[track_caller]
pub fn within<T>(future: impl Future<Output = T>) -> impl Future<Output = T> {
    let caller = Location::caller();

    async move {
        let result = tokio::time::timeout(PATIENCE, future).await;
        result.unwrap_or_else(|_| panic!("the wait at {caller} has timed out"))
    }
}

/// The identity, port and disk directory of a node.
pub struct Node {
    pub key: ReplicaKey,
    pub port: u16,
    world: World,
    path: PathBuf,
    more: Vec<(&'static str, &'static str)>,
}

/// A running node.
pub struct Running {
    pub controller: Controller,
    pub published: Arc<Published>,
    broker: Arc<Broker>,
    shutdown: ShutdownSignal,
    task: tokio::task::JoinHandle<Result<(), ControllerError>>,
}

impl Node {
    /// Creates a node with an empty directory.
    pub fn new(test: &str, id: i32, more: &[(&'static str, &'static str)]) -> Self {
        let path = std::env::temp_dir().join(format!("klamm-quorum-{test}-{id}-{}", std::process::id()));
        let _ = std::fs::remove_dir_all(&path);
        let world = real::world();
        let directory = DirectoryId(world.uuid());
        let port = real::unused_port().expect("a port is free");
        Self { key: ReplicaKey { id: BrokerId(id), directory }, port, world, path, more: more.to_vec() }
    }

    /// The node's element in the list for `--initial-controllers`.
    pub fn entry(&self) -> String {
        format!("{}@127.0.0.1:{}:{}", self.key.id, self.port, self.key.directory)
    }

    fn settings(&self, bootstrap: &str) -> Settings {
        let listeners = format!("PLAINTEXT://127.0.0.1:0,CONTROLLER://127.0.0.1:{}", self.port);
        let (id, path) = (self.key.id.to_string(), self.path.to_string_lossy().into_owned());
        let fixed = [
            ("node.id", id.as_str()),
            ("log.dirs", path.as_str()),
            ("listeners", listeners.as_str()),
            ("controller.listener.names", "CONTROLLER"),
            ("controller.quorum.bootstrap.servers", bootstrap),
        ];
        Settings::new(fixed.into_iter().chain(self.more.iter().copied())).expect("the settings are valid")
    }

    pub fn format(&self, initial: &str) {
        let settings = self.settings("");
        let voters = match initial {
            "" => InitialVoters::None,
            list => InitialVoters::parse(&settings, list).expect("the list is valid"),
        };
        format(&self.world, &settings, CLUSTER, &voters).expect("the directory is empty");
    }

    /// Starts the node. `bootstrap` is the value of `controller.quorum.bootstrap.servers`.
    pub async fn start(&self, bootstrap: &str) -> Running {
        let (world, settings) = (self.world.clone(), self.settings(bootstrap));
        let (shutdown, budget) = (ShutdownSignal::default(), Budget::new(1 << 28));
        let dir = LogDir::open(Arc::clone(&world.disk), &self.path).expect("it is formatted and unlocked");
        let host_info =
            HostInfo { memory_bytes: 1 << 28, hostname: "localhost".to_owned(), files_max: 1_000 };
        let bound = listeners::bind(&world, &settings, &budget, &host_info, &shutdown)
            .await
            .expect("the port is free");
        let peers = Peers::new(&world, &settings).expect("there are no certificates");
        let (controller, driver) =
            Controller::open(world.clone(), &dir, &settings, peers.clone(), quorum_endpoints(&bound))
                .await
                .expect("the log is intact");
        let shards = Shards::start(&world, settings.node_id(), LogDirs::new(vec![dir]), 1);
        let contexts = bound.iter().map(|one| Arc::clone(&one.context)).collect();
        let clock = crate::state::ClusterClock::new(world.clock.clone());
        let node = BrokerNode::new(world.clone(), clock, settings, CLUSTER.into(), peers, std::iter::empty());
        let broker =
            Arc::new(Broker::new(node, controller.clone(), shards, budget, contexts, &TopicRequests));
        let published = Arc::new(Published::default());
        let task = tokio::spawn(driver.run(published.clone()));
        serve_listeners(&broker, bound.into_iter().filter(|one| one.controller).collect(), None);
        Running { controller, published, broker, shutdown, task }
    }

    /// Connects to the node's controller listener.
    pub async fn connect(&self) -> Connection {
        let to = ("127.0.0.1", self.port);
        let connected = Connection::open(&self.world, to, None, "test".into(), PATIENCE);
        connected.await.expect("the node is listening")
    }
}

impl Drop for Node {
    fn drop(&mut self) {
        let _ = std::fs::remove_dir_all(&self.path);
    }
}

impl Running {
    pub fn quorum(&self) -> Quorum {
        self.controller.quorum()
    }

    /// Waits until this node knows a leader among `ids`.
    pub async fn follows(&self, ids: &[i32]) -> Leadership {
        let mut now = self.controller.leadership();
        while !now.leader.is_some_and(|leader| ids.contains(&leader.0)) {
            now = within(self.controller.leadership_changed(&now)).await;
        }
        now
    }

    /// Creates a topic. This node must be the active controller.
    pub async fn create(&self, name: &str) -> Result<(), Refused> {
        let new = NewTopic { name: name.into(), partitions: 1, replication_factor: 1, ..NewTopic::default() };
        let id = TopicId(self.broker.node.world.uuid());
        let decided = self.controller.try_decide(move |image: &Image| {
            let defaults = TopicDefaults::of(image.layers(BrokerId(1), &[].into()));
            let records = create_topic(image, &mut Load::of(image), defaults, &new, id)?;
            Ok(Decision { records, answer: () })
        });
        within(decided).await
    }

    /// Registers and unfences this node's broker. Topics need one.
    pub async fn register(&self) {
        let new = Registration {
            id: self.broker.node.id,
            incarnation: self.broker.node.world.uuid(),
            directories: vec![self.controller.meta().directory_id],
            ..Registration::default()
        };
        let decided = self.controller.decide_by_rules(move |rules| {
            let (epoch, mut records) =
                register_broker(rules, &new, false, rules.image.position.end).expect("the id is unused");
            let (image, _) = rules.image.apply(&records, rules.image.position).expect("they apply");
            let unfenced = unfence_broker(Rules { image: &image, ..rules }, new.id, epoch);
            records.extend(unfenced.expect("the broker has just registered"));
            Decision { records, answer: () }
        });
        within(decided).await.expect("this node is the active controller");
    }

    /// Stops the node as SIGKILL does: nothing more is written, and all sockets are closed.
    pub async fn kill(self) {
        self.task.abort();
        let _ = self.task.await;
        self.shutdown.close();
        let open = || {
            self.broker
                .listeners
                .iter()
                .any(|listener| listener.counters.open.load(std::sync::atomic::Ordering::Relaxed) > 0)
        };
        within(async {
            while open() {
                tokio::time::sleep(Duration::from_millis(1)).await;
            }
        })
        .await;
    }

    /// Stops the node cleanly.
    pub async fn stop(self) {
        self.controller.resign().await;
        self.shutdown.close();
        self.controller.stop().await;
        within(self.task).await.expect("the driver does not panic").expect("it stops without an error");
    }
}
