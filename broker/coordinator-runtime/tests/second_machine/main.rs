//! A machine that is no group coordinator runs on the runtime, over a real partition of another topic.

mod machine;

use klamm_coordinator_runtime::{CoordinatorLog, Coordinators, Service};
use klamm_partition::{LogDirs, MarkerCheck::SameEpoch, ReplicaSpec, Role, Shards};
use klamm_protocol::ErrorCode;
use klamm_records::{BatchBuilder, ControlKind, Producer};
use klamm_replication::{Leadership, Member, PartitionEpoch, ReplicaSettings};
use klamm_storage::{LogDir, MetaProperties};
use klamm_types::{
    BrokerId, Bytes, DirectoryId, LeaderEpoch, Offset, PartitionIndex, ProducerEpoch, ProducerId, Sequence,
    TopicId, TopicIdPartition, TopicPartition, Uuid, Wall,
};
use klamm_world::real;
use machine::Endings;
use std::{path::PathBuf, sync::Arc, time::Duration};
use tokio::sync::{mpsc, oneshot};

const ME: BrokerId = BrokerId(1);
const INDEX: PartitionIndex = PartitionIndex(0);
const PARTITION: TopicIdPartition = TopicIdPartition { topic: TopicId(Uuid([7; 16])), partition: INDEX };
/// Ends a test that hangs.
const PATIENCE: Duration = Duration::from_secs(300);

/// A message, and the sender of its reply.
type Delivery = (Bytes, oneshot::Sender<bool>);

/// Passes the messages to the test.
struct EndingService(mpsc::UnboundedSender<Delivery>);

impl Service for EndingService {
    type Machine = Endings;
    const TOPIC: &'static str = "__endings";

    fn create_machine(&self, _: &CoordinatorLog) -> Endings {
        Endings::default()
    }

    fn send(&self, message: Bytes) -> impl Future<Output = bool> + Send + 'static {
        let (reply, is_delivered) = oneshot::channel();
        self.0.send((message, reply)).expect("the test runs");
        async { is_delivered.await.unwrap_or(false) }
    }
}

struct Broker {
    path: PathBuf,
    shards: Shards,
    coordinators: Coordinators<EndingService>,
    deliveries: mpsc::UnboundedReceiver<Delivery>,
}

impl Broker {
    fn start(test: &str) -> Self {
        let world = real::world();
        let path = std::env::temp_dir().join(format!("klamm-coordinator-{test}-{}", world.uuid()));
        let meta = MetaProperties {
            cluster_id: "c".to_owned(),
            node_id: ME,
            directory_id: DirectoryId(world.uuid()),
        };
        LogDir::format(world.disk.as_ref(), &path, &meta).expect("it is new");
        let dir = LogDir::open(Arc::clone(&world.disk), &path).expect("it is formatted");
        let shards = Shards::start(&world, ME, LogDirs::new(vec![dir]), 1);
        let (sender, deliveries) = mpsc::unbounded_channel();
        // each read of a load returns one batch
        Self { path, shards, coordinators: Coordinators::new(world, EndingService(sender), 1), deliveries }
    }

    /// Starts a leader epoch in the partition. Its coordinator is not started.
    async fn lead(&self, epoch: i32) -> CoordinatorLog {
        let (epoch, shard) = (LeaderEpoch(epoch), self.shards.get(0).clone());
        let replicas = vec![Member { id: ME, epoch: None, eligible: true, adding: false, may_lead: false }];
        let replica = ReplicaSpec {
            id: PARTITION,
            name: TopicPartition { topic: EndingService::TOPIC.into(), partition: INDEX },
            role: Role::Leader(Leadership {
                epoch,
                partition_epoch: PartitionEpoch(0),
                replicas,
                in_sync: vec![ME],
            }),
            assignment: Default::default(),
            settings: ReplicaSettings::default(),
            config: Arc::default(),
        };
        assert_eq!(shard.ask(move |shard| shard.host(replica).is_ok()).await, Some(true));
        CoordinatorLog { shard, id: PARTITION, epoch }
    }

    async fn wait_until(&self, condition: fn(&Endings) -> bool) {
        while !self.coordinators.inspect(INDEX, condition).await.expect("the coordinator runs") {
            tokio::time::sleep(Duration::from_millis(1)).await;
        }
    }

    async fn end(&self, name: &'static str) -> Option<ErrorCode> {
        self.coordinators.ask(INDEX, name.into()).await
    }

    async fn receive(&mut self, expected: &str) -> oneshot::Sender<bool> {
        let (message, reply) = self.deliveries.recv().await.expect("the service lives");
        assert_eq!(message, expected);
        reply
    }
}

async fn check(name: &str, test: impl AsyncFnOnce(&mut Broker)) {
    let mut broker = Broker::start(name);
    broker.coordinators.coordinate([broker.lead(0).await]);
    broker.wait_until(|machine| machine.is_loaded).await;
    tokio::time::timeout(PATIENCE, test(&mut broker)).await.expect("the test ends");
    broker.coordinators.stop();
    broker.shards.get(0).stop().await;
    std::fs::remove_dir_all(&broker.path).expect("it is ours");
}

#[tokio::test]
async fn the_next_coordinator_sends_what_its_predecessor_has_prepared() {
    check("resumes", async |broker| {
        assert_eq!(broker.end("a").await, Some(ErrorCode::None));
        broker.receive("a").await.send(false).unwrap();
        broker.receive("a").await.send(true).unwrap(); // the retry comes from the machine's deadline
        broker.wait_until(|machine| machine.prepared.is_empty()).await;

        assert_eq!(broker.end("b").await, Some(ErrorCode::None));
        let mut unanswered = broker.receive("b").await;
        broker.coordinators.coordinate([broker.lead(1).await]);
        unanswered.closed().await; // the message of the old epoch is dropped
        broker.receive("b").await.send(true).unwrap();
        broker.wait_until(|machine| machine.prepared.is_empty()).await;
        assert!(broker.deliveries.is_empty());
    })
    .await;
}

#[tokio::test]
async fn a_coordinator_cannot_append_in_a_later_epoch() {
    check("fenced", async |broker| {
        let next = broker.lead(1).await;
        assert_eq!(broker.end("a").await, Some(ErrorCode::NotLeaderOrFollower));
        broker.coordinators.stop();
        assert_eq!(broker.end("a").await, None);
        broker.coordinators.coordinate([next]);
        broker.wait_until(|machine| machine.is_loaded).await;
        assert!(broker.deliveries.is_empty());
    })
    .await;
}

#[tokio::test]
async fn a_marker_is_an_event_after_the_load_and_an_entry_of_the_next_load() {
    check("markers", async |broker| {
        let (id, epoch) = (ProducerId(7), ProducerEpoch(0));
        let producer = Producer { id, epoch, base_sequence: Sequence::NONE, transactional: true };
        let marker = BatchBuilder::control_batch(Offset(0), Wall(0), ControlKind::Commit, &[0; 6]);
        let marker = marker.producer(producer).build();
        for _ in 0..5 {
            assert_eq!(broker.coordinators.append_marker(INDEX, marker.clone(), SameEpoch).await, Ok(()));
        }
        assert_eq!(broker.coordinators.inspect(INDEX, |machine| machine.markers).await, Some((0, 5)));

        broker.coordinators.coordinate([broker.lead(1).await]);
        assert_eq!(broker.coordinators.append_marker(INDEX, marker.clone(), SameEpoch).await, Ok(()));
        let markers = broker.coordinators.inspect(INDEX, |machine| machine.markers).await;
        assert!(matches!(markers, Some((5 | 6, 1))), "{markers:?}");

        broker.coordinators.stop();
        assert_eq!(
            broker.coordinators.append_marker(INDEX, marker, SameEpoch).await,
            Err(ErrorCode::NotLeaderOrFollower)
        );
    })
    .await;
}
