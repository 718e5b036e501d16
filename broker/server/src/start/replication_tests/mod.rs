//! Brokers that replicate over loopback, with real logs and requests. The test decides the metadata with the controller's functions, and
//! publishes it to each broker.

mod ahead;
mod deletes;
mod groups;

use crate::{
    HostInfo,
    api::{ClientService, SERVED, Scope, TopicRequests},
    listeners,
    publish::Publisher,
    replicate::{self, NewFetchers, isr_changes},
    state::{Broker, Node as BrokerNode},
};
use futures::FutureExt;
use klamm_auth::session::{Client, Session};
use klamm_broker_controller::{self as controller, Controller, InitialVoters, Peers, Publish};
use klamm_metadata::{
    Image, Position, Record, Resource,
    decide::{self, Alteration, IsrChange, Operation, Registration, Rules},
};
use klamm_net::{Budget, Service, ShutdownSignal, serve};
use klamm_partition::{LogDirs, PendingProduce, ProduceItem, ProduceWork, Shard, Shards};
use klamm_protocol::{
    AlterPartitionRequest, AlterPartitionResponse, ErrorCode,
    alter_partition_response::{PartitionData, TopicData},
};
use klamm_records::{BatchBuilder, Compression, ValidatedBatch};
use klamm_security::Principal;
use klamm_settings::{Settings, Values};
use klamm_storage::{LogDir, Origin};
use klamm_types::{
    BrokerEpoch, BrokerId, LeaderEpoch, Offset, PartitionIndex, Str, TopicId, TopicIdPartition, Uuid, Wall,
};
use klamm_world::{World, real};
use std::{path::PathBuf, sync::Arc, time::Duration};

const TOPIC: TopicId = TopicId(Uuid([7; 16]));
const PARTITION: TopicIdPartition = TopicIdPartition { topic: TOPIC, partition: PartitionIndex(0) };

struct Node {
    broker: Arc<Broker>,
    publisher: Arc<Publisher>,
    new_fetchers: Option<NewFetchers>,
    shutdown: ShutdownSignal,
    path: PathBuf,
}

impl Drop for Node {
    fn drop(&mut self) {
        self.shutdown.close();
        let _ = std::fs::remove_dir_all(&self.path);
    }
}

/// The brokers, and the metadata of the controller. The task that answers ISR changes shares it.
struct Cluster {
    nodes: Vec<Node>,
    image: Arc<tokio::sync::Mutex<Image>>,
}

impl Node {
    async fn start(world: &World, test: &str, id: i32, more: &[(&str, &str)]) -> (Self, Registration) {
        let path = std::env::temp_dir().join(format!("klamm-replicate-{test}-{id}-{}", std::process::id()));
        let _ = std::fs::remove_dir_all(&path);
        let (node_id, directory) = (id.to_string(), path.to_string_lossy().into_owned());
        let fixed = [
            ("node.id", node_id.as_str()),
            ("log.dirs", directory.as_str()),
            ("listeners", "PLAINTEXT://127.0.0.1:0"),
            ("klamm.durability", "replicated"), // these brokers have no tasks that flush
        ];
        let settings = Settings::new(fixed.into_iter().chain(more.iter().copied())).expect("they are valid");
        let voters = InitialVoters::Standalone;
        controller::format(world, &settings, "c", &voters).expect("it is empty");
        let dir = LogDir::open(Arc::clone(&world.disk), &path).expect("it is formatted");
        let directory = dir.meta().directory_id;
        let peers = Peers::new(world, &settings).expect("no certificates");
        let opened = Controller::open(world.clone(), &dir, &settings, peers.clone(), Vec::new());
        let (controller, _) = opened.await.expect("it is whole");
        let shards = Shards::start(world, settings.node_id(), LogDirs::new(vec![dir]), 2);
        let (budget, shutdown) = (Budget::new(64 << 20), ShutdownSignal::default());
        let host_info =
            HostInfo { memory_bytes: 1 << 28, hostname: "localhost".to_owned(), files_max: 1_000 };
        let mut bound =
            listeners::bind(world, &settings, &budget, &host_info, &shutdown).await.expect("a free port");
        let one = bound.remove(0);
        let contexts = vec![Arc::clone(&one.context)];
        let cluster_id = Str::from_static("c");
        let apis = SERVED.iter().map(|(key, _)| *key);
        let clock = crate::state::ClusterClock::new(world.clock.clone());
        let node = BrokerNode::new(world.clone(), clock, settings, cluster_id, peers, apis);
        let broker = Arc::new(Broker::new(node, controller, shards, budget, contexts, &TopicRequests));
        let shared = Arc::clone(&broker);
        let service = move |peer: klamm_net::Peer| -> Box<dyn Service> {
            let session = Session::new(None, Client::new(Principal::anonymous(), peer.address.ip()));
            Box::new(ClientService::new(Arc::clone(&shared), peer, session, Scope::Broker))
        };
        world
            .spawn
            .spawn("listener", Box::pin(serve(world.clone(), one.socket, Arc::clone(&one.context), service)));
        let registration = Registration {
            id: BrokerId(id),
            incarnation: Uuid([id as u8; 16]),
            endpoints: vec![one.endpoint],
            directories: vec![directory],
            ..Registration::default()
        };
        let (publisher, new_fetchers) = Publisher::new(Arc::clone(&broker));
        let (publisher, new_fetchers) = (Arc::new(publisher), Some(new_fetchers));
        (Self { broker, publisher, new_fetchers, shutdown, path }, registration)
    }
}

impl Node {
    fn start_fetchers(&mut self) {
        let new_fetchers = self.new_fetchers.take().expect("it is called once");
        replicate::start(&self.broker, new_fetchers, &self.shutdown);
    }
}

fn rules(image: &Image) -> Rules<'_> {
    static NONE: Values = Values::new();
    Rules { image, me: BrokerId(1), file: &NONE }
}

impl Cluster {
    /// Starts brokers 1, 2, …, with the topic `t`. It has one partition with a replica on each broker, and broker 1 leads it.
    async fn start(test: &str, size: i32, more: &[(&str, &str)]) -> Self {
        let world = real::world();
        let image = Arc::new(tokio::sync::Mutex::new(Image::default()));
        let mut this = Self { nodes: Vec::new(), image };
        let mut registrations = Vec::new();
        for id in 1..=size {
            let (node, registration) = Node::start(&world, test, id, more).await;
            this.nodes.push(node);
            registrations.push(registration);
        }
        this.decide(|_| decide::bootstrap_records(klamm_metadata::Release::THIS)).await;
        for registration in registrations {
            this.register(&registration).await;
        }
        this.create("t", TOPIC).await;
        this.nodes.iter_mut().for_each(Node::start_fetchers);
        for node in &this.nodes {
            this.serve_leader(node);
        }
        this
    }

    /// Creates a topic with one partition on all brokers. The first broker leads it.
    async fn create(&self, name: &'static str, id: TopicId) {
        let replicas = (1..=self.nodes.len() as i32).map(BrokerId).collect();
        let new = decide::NewTopic {
            name: Str::from_static(name),
            partitions: -1,
            replication_factor: -1,
            assignments: [(PartitionIndex(0), replicas)].into(),
            ..decide::NewTopic::default()
        };
        self.decide(|image| {
            let defaults = decide::TopicDefaults::of(image.layers(BrokerId(1), &Values::new()));
            decide::create_topic(image, &mut decide::Load::of(image), defaults, &new, id).expect("it is new")
        })
        .await;
    }

    async fn register(&self, registration: &Registration) {
        let (id, mut epoch) = (registration.id, BrokerEpoch(-1));
        self.decide(|image| {
            let at = Offset(100 + i64::from(id.0));
            let (given, records) =
                decide::register_broker(rules(image), registration, false, at).expect("it is new");
            epoch = given;
            records
        })
        .await;
        self.node(id.0).broker.session.set_epoch(Some(epoch));
        self.unfence(id.0).await;
    }

    async fn unfence(&self, id: i32) {
        self.decide(|image| {
            let epoch = image.broker(BrokerId(id)).expect("it is registered").epoch;
            decide::unfence_broker(rules(image), BrokerId(id), epoch).expect("it is registered")
        })
        .await;
    }

    async fn fence(&self, id: i32) {
        self.decide(|image| fencing(image, id)).await;
    }

    fn node(&self, id: i32) -> &Node {
        &self.nodes[id as usize - 1]
    }

    /// Commits records, and publishes the new image to every broker.
    async fn decide(&self, records: impl FnOnce(&Image) -> Vec<Record>) {
        let mut image = self.image.lock().await;
        let records = records(&image);
        let publishers: Vec<_> = self.nodes.iter().map(|node| Arc::clone(&node.publisher)).collect();
        publish(&mut image, &records, &publishers).await;
    }

    async fn set(&self, resource: Resource, name: &'static str, value: &'static str) {
        let (name, value) = (Str::from_static(name), Some(Str::from_static(value)));
        let alteration = Alteration { name, operation: Operation::Set, value };
        self.decide(|image| {
            decide::alter_configs(image, &resource, &[alteration], &Values::new()).expect("it is a setting")
        })
        .await;
    }

    /// Answers the ISR changes of a broker.
    fn serve_leader(&self, node: &Node) {
        let publishers: Vec<_> = self.nodes.iter().map(|node| Arc::clone(&node.publisher)).collect();
        let image = Arc::clone(&self.image);
        isr_changes::start(&node.broker, &node.shutdown, move |request| {
            let (image, publishers) = (Arc::clone(&image), publishers.clone());
            async move { Some(alter_all(&mut *image.lock().await, &request, &publishers).await) }
        });
    }

    async fn isr(&self) -> Vec<i32> {
        let image = self.image.lock().await;
        let partition = image.partition("t", PartitionIndex(0)).expect("it was made");
        let mut isr: Vec<_> = partition.isr.iter().map(|id| id.0).collect();
        isr.sort_unstable();
        isr
    }

    /// Waits until the ISR is `expected`.
    async fn isr_becomes(&self, expected: &[i32]) {
        until("the ISR", async || self.isr().await == expected).await;
    }

    /// Stops the fetches of a broker after the one in progress, by removing its registration. Setting the returned epoch again resumes them.
    fn silence(&self, id: i32) -> BrokerEpoch {
        let broker = &self.node(id).broker;
        let epoch = broker.session.epoch().expect("it is registered");
        broker.session.set_epoch(None);
        epoch
    }

    /// Produces one record to the leader `id`, with acks=all.
    fn produce(&self, id: i32, text: &str) -> PendingProduce {
        let mut batch = BatchBuilder::new(Offset(0), Compression::None);
        batch.push(Wall(0), None, Some(text.as_bytes()), &[]);
        let pending = PendingProduce::new(1);
        let shards = &self.node(id).broker.shards;
        shards.get(shards.index_of(PARTITION)).append(ProduceWork {
            items: vec![ProduceItem {
                slot: 0,
                partition: PARTITION,
                epoch: LeaderEpoch::NONE,
                batch: ValidatedBatch::own(batch.build()),
                guard: None,
            }],
            origin: Origin::Broker,
            wait_for_all: true,
            cut_off: false,
            pending: pending.clone(),
            reservation: None,
        });
        pending
    }

    async fn acknowledged(&self, pending: PendingProduce) {
        let deadline = real::world().clock.now().mono.plus(Duration::from_secs(10));
        real::world().deadline(deadline, pending.clone()).await.expect("it is answered");
        let outcome = pending.outcomes_or(ErrorCode::RequestTimedOut).remove(0);
        outcome.map_err(|error| error.code).expect("it succeeds");
    }

    /// The log end, the high watermark, and the epochs of the records.
    async fn log(&self, id: i32) -> (i64, i64, Vec<i32>) {
        self.on_shard(id, PARTITION, |shard| shard.log_of(PARTITION)).await
    }

    /// Runs a function on the log thread of a partition.
    async fn on_shard<T: Send + 'static>(
        &self,
        id: i32,
        partition: TopicIdPartition,
        look: impl FnOnce(&mut Shard) -> Option<T> + Send + 'static,
    ) -> T {
        let shards = &self.node(id).broker.shards;
        let result = shards.get(shards.index_of(partition)).ask(look);
        result.await.expect("it runs").expect("it is hosted")
    }

    /// Waits until the logs of these brokers are equal up to `end`, and the first broker, their leader, has committed all of it.
    async fn all_have(&self, ids: &[i32], end: i64) {
        until("equal logs", async || {
            let mut logs = Vec::new();
            for id in ids {
                logs.push(self.log(*id).await);
            }
            logs[0].1 == end && logs.iter().all(|log| (log.0, &log.2) == (end, &logs[0].2))
        })
        .await;
    }
}

fn fencing(image: &Image, id: i32) -> Vec<Record> {
    let epoch = image.broker(BrokerId(id)).expect("it is registered").epoch;
    decide::fence_broker(rules(image), BrokerId(id), epoch).expect("it is registered")
}

async fn publish(image: &mut Image, records: &[Record], publishers: &[Arc<Publisher>]) {
    let (next, delta) = image.apply(records, Position::default()).expect("a decision fits its image");
    *image = next.clone();
    for publisher in publishers {
        publisher.publish(Arc::new(next.clone()), delta.clone()).await;
    }
}

async fn alter_all(
    image: &mut Image,
    request: &AlterPartitionRequest,
    publishers: &[Arc<Publisher>],
) -> AlterPartitionResponse {
    let mut response = AlterPartitionResponse::default();
    for topic in &request.topics {
        for one in &topic.partitions {
            let known = |epoch: i64| (epoch >= 0).then_some(BrokerEpoch(epoch));
            let members = one.new_isr_with_epochs.iter();
            let new = IsrChange {
                topic: TopicId(topic.topic_id),
                index: PartitionIndex(one.partition_index),
                leader_epoch: LeaderEpoch(one.leader_epoch),
                partition_epoch: one.partition_epoch,
                isr: members.map(|one| (BrokerId(one.broker_id), known(one.broker_epoch))).collect(),
                recovery_state: one.leader_recovery_state,
            };
            let altered = decide::alter_partition(rules(image), BrokerId(request.broker_id), &new);
            let said = match altered.result {
                Ok(after) => PartitionData {
                    partition_index: one.partition_index,
                    leader_epoch: after.leader_epoch.0,
                    isr: after.isr.iter().map(|id| id.0).collect(),
                    partition_epoch: after.partition_epoch,
                    ..Default::default()
                },
                Err(refused) => PartitionData {
                    partition_index: one.partition_index,
                    error_code: refused.code.code(),
                    ..Default::default()
                },
            };
            publish(image, &altered.records, publishers).await;
            response.topics.push(TopicData { topic_id: topic.topic_id, partitions: vec![said] });
        }
    }
    response
}

/// Waits for a condition, for 10 seconds at most.
async fn until(what: &str, mut is_so: impl AsyncFnMut() -> bool) {
    let world = real::world();
    let deadline = world.clock.now().mono.plus(Duration::from_secs(10));
    while !is_so().await {
        assert!(world.clock.now().mono < deadline, "{what}: still not so after 10 s");
        world.sleep(Duration::from_millis(2)).await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn records_are_acknowledged_after_the_whole_isr_has_them() {
    let cluster = Cluster::start("arrive", 3, &[]).await;
    for round in 0..20 {
        cluster.acknowledged(cluster.produce(1, &format!("record {round}"))).await;
        for id in [2, 3] {
            assert!(cluster.log(id).await.0 > round, "acknowledged before {id} had it");
        }
    }
    cluster.all_have(&[1, 2, 3], 20).await;
    until("high watermarks", async || cluster.log(2).await.1 == 20 && cluster.log(3).await.1 == 20).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_follower_that_lags_leaves_the_isr_and_rejoins() {
    let cluster = Cluster::start("lag", 2, &[("replica.lag.time.max.ms", "300")]).await;
    cluster.acknowledged(cluster.produce(1, "a")).await;
    cluster.isr_becomes(&[1, 2]).await;
    let epoch = cluster.silence(2);
    let waits = cluster.produce(1, "b");
    let shards = &cluster.node(1).broker.shards;
    until("the ISR without the silent follower", async || {
        for shard in shards.all() {
            shard.ask(Shard::tick).await;
        }
        cluster.isr().await == [1]
    })
    .await;
    cluster.acknowledged(waits).await;
    cluster.node(2).broker.session.set_epoch(Some(epoch));
    cluster.isr_becomes(&[1, 2]).await;
    cluster.all_have(&[1, 2], 2).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_new_leader_is_followed_at_once_and_the_old_one_truncates() {
    let poll = Duration::from_secs(8);
    let cluster = Cluster::start("takeover", 3, &[("replica.fetch.wait.max.ms", "8000")]).await;
    cluster.acknowledged(cluster.produce(1, "a")).await;
    cluster.all_have(&[1, 2, 3], 1).await;
    // the old leader's last record is not replicated
    let epochs = [2, 3].map(|id| (id, cluster.silence(id)));
    until("a record without replicas", async || {
        let lonely = cluster.produce(1, "never acknowledged");
        let alone = cluster.log(1).await.0 > cluster.log(2).await.0;
        assert!(lonely.now_or_never().is_none());
        alone
    })
    .await;
    let began = real::world().clock.now().mono;
    cluster
        .decide(|image| {
            for (id, epoch) in epochs {
                cluster.node(id).broker.session.set_epoch(Some(epoch));
            }
            fencing(image, 1)
        })
        .await;
    let mut end = cluster.log(2).await.0;
    cluster.acknowledged(cluster.produce(2, "b")).await;
    let took = real::world().clock.now().mono.since(began);
    assert!(took < poll / 2, "the change waited for a long poll: {took:?}");
    end += 1;
    cluster.all_have(&[2, 3], end).await;
    cluster.unfence(1).await;
    cluster.isr_becomes(&[1, 2, 3]).await;
    cluster.acknowledged(cluster.produce(2, "c")).await;
    cluster.all_have(&[2, 1, 3], end + 1).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn flushed_records_are_reported_without_waiting_for_a_long_poll() {
    let more = [("klamm.durability", "fsync")];
    let cluster = Cluster::start("fsync", 2, &more).await;
    for node in &cluster.nodes {
        crate::background::start(&node.broker, &node.shutdown);
    }
    let began = real::world().clock.now().mono;
    for _ in 0..10 {
        cluster.acknowledged(cluster.produce(1, "a")).await;
    }
    let took = real::world().clock.now().mono.since(began);
    assert!(took < Duration::from_secs(2), "ten rounds of fsync waited for long polls: {took:?}");
    cluster.all_have(&[1, 2], 10).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_hand_over_completes_when_every_replica_has_all_records() {
    let cluster = Cluster::start("drain", 2, &[]).await;
    cluster.acknowledged(cluster.produce(1, "a")).await;
    let soon = || real::world().clock.now().mono.plus(Duration::from_secs(10));
    assert!(cluster.node(1).broker.drain(|_| true, soon()).await);
    let held = cluster.produce(1, "b");
    assert_eq!((cluster.log(1).await.0, cluster.log(2).await.0), (1, 1));
    cluster.fence(1).await;
    let outcome = tokio::time::timeout(Duration::from_secs(10), held.clone()).await;
    outcome.expect("the next leader is known");
    let code = held.outcomes_or(ErrorCode::RequestTimedOut).remove(0).map_err(|error| error.code);
    assert_eq!(code.err(), Some(ErrorCode::NotLeaderOrFollower));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_throttled_follower_waits_for_a_higher_rate() {
    let rate = "follower.replication.throttled.rate";
    let cluster = Cluster::start("throttled", 3, &[(rate, "0")]).await;
    cluster.acknowledged(cluster.produce(1, "a")).await;
    cluster.all_have(&[1, 2, 3], 1).await;
    let topic = Resource::topic(Str::from_static("t"));
    cluster.set(topic, "follower.replication.throttled.replicas", "0:3").await;
    // a follower that has caught up does not wait, not even for a new leader
    cluster.fence(1).await;
    cluster.acknowledged(cluster.produce(2, "b")).await;
    assert_eq!(cluster.log(3).await.0, 2);
    cluster.unfence(1).await;
    cluster.isr_becomes(&[1, 2, 3]).await;
    // broker 3 gets a new, empty replica
    let replicas = [1, 2, 3].map(BrokerId);
    for target in [&replicas[..2], &replicas] {
        let reassign = |image: &Image| {
            decide::reassign_partition(rules(image), "t", PartitionIndex(0), Some(target), true)
        };
        cluster.decide(|image| Vec::from_iter(reassign(image).expect("the brokers exist"))).await;
    }
    cluster.acknowledged(cluster.produce(2, "c")).await;
    cluster.all_have(&[1, 2], 3).await;
    assert_eq!(cluster.log(3).await.0, 0);
    cluster.set(Resource::broker(BrokerId(3)), rate, "1000000").await;
    cluster.isr_becomes(&[1, 2, 3]).await;
}
