//! A worker with Kubernetes, Kafka and a clock in memory.

use crate::{
    error::Error,
    fake_api::merge,
    reconcile::tests::{CLUSTER, Operator, TOPICS, created, parse},
    topics::{
        TopicName, TopicWorker,
        kafka::{DeletionErrors, Kafka, Query, Snapshot, TopicErrors, TopicGroups, TopicTraffic},
    },
};
use klamm_client::ClientError;
use klamm_plan::budget::Footprint;
use klamm_plan::{
    cluster::Names,
    topic::{LastRequests, ObservedTopic, Replicas, Step},
};
use klamm_protocol::ErrorCode;
use klamm_types::{BrokerId, Mono, Now, PartitionIndex, Wall};
use klamm_world::{BoxFuture, Clock};
use kube::runtime::watcher::Event;
use parking_lot::{Mutex, MutexGuard};
use serde_json::{Value, json};
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering::Relaxed},
    },
    time::Duration,
};

pub(super) const DEFINITION: &str =
    "/apis/apiextensions.k8s.io/v1/customresourcedefinitions/topics.klamm.dev";

pub(super) const SHOP: &str = "/api/v1/namespaces/shop";

#[derive(Default)]
struct Seconds(AtomicU64);

impl Clock for Seconds {
    fn now(&self) -> Now {
        let seconds = self.0.load(Relaxed);
        Now { mono: Mono::default().plus(Duration::from_secs(seconds)), wall: Wall(seconds as i64 * 1000) }
    }

    fn sleep_until(&self, _: Mono) -> BoxFuture<'static, ()> {
        Box::pin(std::future::pending())
    }
}

#[derive(Default)]
pub(super) struct FakeKafka {
    pub(super) topics: BTreeMap<TopicName, ObservedTopic>,
    pub(super) offset: i64,
    pub(super) is_down: bool,
    pub(super) reads: usize,
    pub(super) traffic: TopicTraffic,
    pub(super) last_requests: LastRequests,
    pub(super) groups: TopicGroups,
    pub(super) has_silent_broker: bool,
    pub(super) deleted_in_source: BTreeSet<String>,
    /// It accepts changes of settings, and forgets them.
    pub(super) forgets_settings: bool,
    /// Number of topics in each request that changes them.
    pub(super) changes: Vec<usize>,
}

fn error(code: ErrorCode) -> ClientError {
    ClientError::Refused { what: "request".to_owned(), code, message: None }
}

impl Kafka for Mutex<FakeKafka> {
    async fn metadata_offset(&self) -> Result<i64, Error> {
        let kafka = self.lock();
        if kafka.is_down { Err(error(ErrorCode::RequestTimedOut).into()) } else { Ok(kafka.offset) }
    }

    async fn restores(&self) -> Result<klamm_plan::topic::TopicRestores, Error> {
        unreachable!("no Topic of these tests has restoreFrom")
    }

    async fn read(&self, query: &Query) -> Result<Snapshot, Error> {
        let mut kafka = self.lock();
        kafka.reads += 1;
        let found = query.iter().filter_map(|(name, keys)| {
            let mut topic = kafka.topics.get(name)?.clone();
            topic.config.retain(|key, _| keys.contains(key));
            Some((name.clone(), topic))
        });
        Ok(Snapshot { topics: found.collect(), racks: [(BrokerId(0), None)].into() })
    }

    async fn change(&self, steps: &BTreeMap<TopicName, Step>) -> Result<TopicErrors, Error> {
        let (mut kafka, mut errors) = (self.lock(), TopicErrors::new());
        kafka.changes.push(steps.len());
        kafka.offset += 1;
        for (name, step) in steps.clone() {
            match step {
                Step::Create { partitions: 1, config, .. } => {
                    let partitions =
                        [(PartitionIndex(0), Replicas { all: vec![BrokerId(0)], ..Replicas::default() })]
                            .into();
                    let id = format!("{name}/{}", kafka.offset);
                    kafka.topics.insert(name, ObservedTopic { id, partitions, config, ..Default::default() });
                }
                Step::Configure { .. } if kafka.forgets_settings => {}
                Step::Configure { set, reset } => {
                    let config = &mut kafka.topics.get_mut(&name).unwrap().config;
                    config.extend(set);
                    config.retain(|key, _| !reset.contains(key));
                }
                _ => drop(errors.insert(name, error(ErrorCode::PolicyViolation))),
            }
        }
        Ok(errors)
    }

    async fn traffic(&self) -> Result<TopicTraffic, Error> {
        let kafka = self.lock();
        if kafka.has_silent_broker {
            Err(error(ErrorCode::RequestTimedOut).into())
        } else {
            Ok(kafka.traffic.clone())
        }
    }

    async fn last_requests(&self) -> Result<LastRequests, Error> {
        Ok(self.lock().last_requests.clone())
    }

    async fn groups(&self) -> Result<TopicGroups, Error> {
        Ok(self.lock().groups.clone())
    }

    async fn footprints(&self, prefix: &str) -> Result<BTreeMap<String, Footprint>, Error> {
        let footprint = |topic: &ObservedTopic| Footprint {
            partitions: topic.partitions.len() as u64,
            replication_factor: 1,
            ..Footprint::default()
        };
        let kafka = self.lock();
        let own = kafka.topics.iter().filter(|(name, _)| name.starts_with(prefix));
        Ok(own.map(|(name, topic)| (name.to_string(), footprint(topic))).collect())
    }

    async fn deleted_in_source(&self) -> Result<BTreeSet<String>, Error> {
        Ok(self.lock().deleted_in_source.clone())
    }

    async fn delete(&self, ids: &[String]) -> Result<DeletionErrors, Error> {
        let mut kafka = self.lock();
        kafka.changes.push(ids.len());
        kafka.offset += 1;
        kafka.topics.retain(|_, topic| !ids.contains(&topic.id));
        Ok(DeletionErrors::new())
    }
}

pub(super) struct Fixture {
    pub(super) operator: Operator,
    worker: TopicWorker,
    kafka: Mutex<FakeKafka>,
    clock: Arc<Seconds>,
}

impl Fixture {
    /// The Cluster and the Topic `events` are ready.
    pub(super) async fn new() -> Self {
        let (worker, kafka, clock) = Default::default();
        let mut fixture = Self { operator: created().await.1, worker, kafka, clock };
        fixture.operator.api.merge(DEFINITION, &json!({}));
        fixture.operator.api.merge(SHOP, &json!({}));
        fixture.set_ready("True", "");
        fixture.restart("klamm-system");
        fixture.run(3).await;
        fixture.kafka().changes.clear();
        fixture
    }

    pub(super) fn restart(&mut self, namespace: &str) {
        let mut unwatched = self.operator.api.paths();
        unwatched
            .retain(|path| [DEFINITION, SHOP].contains(&path.as_str()) || path.starts_with("/apis/events"));
        let objects: Vec<Value> = unwatched.iter().map(|path| self.operator.api.remove(path)).collect();
        (self.operator, self.worker) =
            (Operator::start(&self.operator.api, namespace), TopicWorker::default());
        for (path, object) in unwatched.iter().zip(&objects) {
            self.operator.api.merge(path, object);
        }
        Arc::get_mut(&mut self.operator.context).unwrap().world.clock = self.clock.clone();
    }

    /// Runs the worker for some seconds, and returns its requests to Kubernetes.
    pub(super) async fn run(&mut self, seconds: u64) -> Vec<String> {
        let names = Names { namespace: "shop".into(), cluster: "orders".into() };
        for _ in 0..seconds {
            self.skip(1);
            while self.worker.run(&self.operator.context, &names, &self.kafka).await == Some(Duration::ZERO) {
            }
        }
        self.operator.api.take_requests()
    }

    pub(super) fn skip(&self, seconds: u64) {
        self.clock.0.fetch_add(seconds, Relaxed);
    }

    pub(super) fn kafka(&self) -> MutexGuard<'_, FakeKafka> {
        self.kafka.lock()
    }

    /// Changes a topic like another client of Kafka.
    pub(super) fn alter(&self, name: &str, change: fn(&mut ObservedTopic)) {
        change(self.kafka().topics.get_mut(name).unwrap());
        self.kafka().offset += 1;
    }

    pub(super) fn merge(&self, path: &str, fields: Value) {
        self.operator.api.merge(path, &fields);
        self.operator.report(path);
    }

    pub(super) fn set_ready(&self, status: &str, message: &str) {
        let mut ready = json!({"type": "Ready", "status": status, "reason": "Any", "message": message});
        ready["lastTransitionTime"] = json!("2026-11-23T00:00:00Z");
        self.merge(CLUSTER, json!({"status": {"conditions": [ready]}}));
    }

    /// Creates a Topic whose uid is its name.
    pub(super) fn create(&self, name: &str, mut spec: Value) {
        merge(&mut spec, &json!({"clusterRef": {"name": "orders"}}));
        let metadata = json!({"name": name, "namespace": "shop", "uid": name});
        self.merge(&format!("{TOPICS}/{name}"), json!({"metadata": metadata, "spec": spec}));
    }

    pub(super) fn delete(&self, name: &str) {
        let topic = self.operator.api.remove(&format!("{TOPICS}/{name}"));
        self.operator.context.caches.topics.record(Event::Delete(parse(&topic)));
    }

    /// Returns the notes of the Events with this reason, each after its namespace.
    pub(super) fn events(&self, reason: &str) -> Vec<String> {
        let all = self.operator.api.paths().into_iter().map(|path| self.operator.api.get(&path).unwrap());
        let text = |value: &Value| value.as_str().unwrap().to_owned();
        let note =
            |event: Value| format!("{} {}", text(&event["metadata"]["namespace"]), text(&event["note"]));
        all.filter(|object| object["reason"] == reason).map(note).collect()
    }

    pub(super) fn deletions(&self) -> Value {
        self.operator.api.get(CLUSTER).unwrap()["status"]["deletions"].clone()
    }

    /// Returns the reason of the condition Ready.
    pub(super) fn reason(&self, name: &str) -> Value {
        self.operator.api.get(&format!("{TOPICS}/{name}")).unwrap()["status"]["conditions"][0]["reason"]
            .clone()
    }
}
