//! Moves of partitions. Each fake partition is a topic of its own.

use crate::fake::{FakeCluster, THREE};
use klamm_plan::cluster::{BalanceStep, ObservedLogDir, ObservedPlacement, PartitionPlacement, Step};
use klamm_types::{BrokerId, PartitionIndex};
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};

struct Fake {
    cluster: FakeCluster,
    rate: Option<i64>,
    throttled: BTreeSet<String>,
    moving: BTreeMap<String, Vec<i32>>,
    /// The volumes of broker 0.
    log_dirs: Vec<ObservedLogDir>,
}

impl Fake {
    /// Ten partitions of 1 GB are on the first three of five brokers.
    fn new() -> Self {
        let mut cluster = FakeCluster::ready(&THREE.replace("{}", "{pools: [{name: brokers, replicas: 5}]}"));
        cluster.partitions = (0..10).map(|index| (format!("t{index}"), vec![0, 1, 2], 2)).collect();
        Self { cluster, rate: None, throttled: BTreeSet::new(), moving: BTreeMap::new(), log_dirs: vec![] }
    }

    /// Runs one reconciliation, which is killed after `effects` changes.
    fn reconcile(&mut self, effects: usize) {
        let partitions = self.cluster.partitions.iter().map(|(topic, replicas, _)| PartitionPlacement {
            topic: topic.clone(),
            index: PartitionIndex(0),
            replicas: replicas.iter().copied().map(BrokerId).collect(),
            bytes: 1_000_000_000,
            traffic: None,
        });
        let volumes = self.cluster.observed.brokers.keys().map(|id| (*id, (1 << 40, 1 << 39))).collect();
        self.cluster.observed.placement = Some(ObservedPlacement {
            reassignments: self.moving.len(),
            volumes,
            partitions: partitions.collect(),
            log_dirs: [(BrokerId(0), self.log_dirs.clone())].into(),
        });
        let plan = self.cluster.plan();
        assert!(
            self.moving.is_empty() || !plan.steps.iter().any(|step| matches!(step, Step::DeletePod { .. }))
        );
        self.cluster.carry_out(&plan, effects);
        for step in std::mem::take(&mut self.cluster.balance_steps) {
            match step {
                BalanceStep::SetRate(rate) => self.rate = rate,
                BalanceStep::Throttle { topic, replicas: None } => self.throttled.retain(|one| *one != topic),
                BalanceStep::Throttle { topic, .. } => self.throttled.extend([topic]),
                BalanceStep::MoveLog(one) => {
                    let key = (one.topic, one.index);
                    let log = self.log_dirs.iter_mut().find_map(|dir| dir.logs.remove_entry(&key));
                    self.log_dirs.iter_mut().find(|dir| dir.path == one.target).unwrap().logs.extend(log);
                }
                BalanceStep::Move { topic, targets, .. } => {
                    self.moving.insert(topic, targets.into_values().flatten().map(|id| id.0).collect());
                }
            }
        }
        assert!(self.moving.keys().all(|topic| self.throttled.contains(topic) && self.rate.is_some()));
    }

    /// Changes the spec and waits for the end of all moves. Returns the number of replicas of each broker.
    fn change(&mut self, fields: Value) -> Vec<usize> {
        self.cluster.change_spec(fields);
        for round in 0..300 {
            let is_killed = round % 2 == 1;
            self.reconcile(if is_killed { round % 5 } else { usize::MAX });
            if !is_killed && self.cluster.condition("Reconciling").0 == "False" {
                assert_eq!((self.rate, self.throttled.len(), self.moving.len()), (None, 0, 0));
                let count = |id: &BrokerId| {
                    self.cluster.partitions.iter().filter(|one| one.1.contains(&id.0)).count()
                };
                return self.cluster.observed.pods.keys().map(count).collect();
            }
            for (topic, replicas, _) in self.cluster.partitions.iter_mut().filter(|_| round % 3 == 2) {
                *replicas = self.moving.remove(topic).unwrap_or(replicas.clone());
            }
            self.cluster.run_round();
        }
        panic!("the moves do not end: {:?}", self.cluster.condition("Reconciling"));
    }
}

#[test]
fn partitions_follow_the_mode_and_the_brokers() {
    let mut fake = Fake::new();
    assert_eq!(fake.change(json!({"balance": {"mode": "Suggest"}})), [10, 10, 10, 0, 0]);
    assert_eq!(
        fake.cluster.observed.cluster.status.clone().unwrap().balance.unwrap().moves[0],
        "t0-0: 0,1,2 -> 0,4,3"
    );
    assert_eq!(fake.change(json!({"balance": {"mode": "Auto"}})), [6; 5]);
    assert_eq!(fake.cluster.observed.cluster.status.clone().unwrap().balance, None);
    assert_eq!(fake.change(json!({"balance": null, "pools": [{"name": "brokers", "replicas": 3}]})), [10; 3]);
    assert_eq!(fake.change(json!({"pools": [{"name": "brokers", "replicas": 2}]})), [10; 3]);
    assert_eq!(fake.cluster.condition("Stalled").1, "BrokerInUse");
}

#[test]
fn running_moves_get_a_new_rate_and_delay_restarts() {
    let mut fake = Fake::new();
    let pods = fake.cluster.pod_uids();
    for (rate, config) in [(2000, json!(null)), (90_000_000, json!({"log.retention.hours": 1000}))] {
        fake.cluster
            .change_spec(json!({"balance": {"mode": "Auto", "bytesPerSecond": rate}, "config": config}));
        (0..5).for_each(|_| fake.reconcile(usize::MAX));
        assert_eq!((fake.rate, fake.moving.len()), (Some(rate), 2));
    }
    assert_eq!(fake.change(json!({})), [6; 5]);
    assert!(fake.cluster.pod_uids().iter().all(|uid| !pods.contains(uid)));
}

#[test]
fn the_default_rate_follows_the_latency_of_producers() {
    // Each step has the seconds that pass, the p99 of one broker, and the expected rate in kB/s.
    let check = |steps: &[(u64, Option<u32>, i64)]| {
        let mut fake = Fake::new();
        fake.cluster.change_spec(json!({"balance": {"mode": "Auto"}}));
        for (seconds, p99, rate) in steps {
            fake.cluster.observed.now.0 += std::time::Duration::from_secs(*seconds);
            for _ in 0..3 {
                fake.cluster.observed.brokers.values_mut().flatten().last().unwrap().produce_p99_micros =
                    *p99;
                fake.reconcile(usize::MAX);
            }
            assert_eq!(fake.rate, Some(rate * 1000), "{seconds} s, {p99:?}");
        }
        assert_eq!(fake.change(json!({})), [6; 5]);
        assert_eq!(fake.cluster.observed.cluster.status.unwrap().balance, None);
    };
    check(&[(0, None, 50_000), (10, Some(9000), 50_000)]);
    check(&[(0, Some(100), 4000), (10, Some(900), 5000), (10, None, 6250)]);
    check(&[
        (0, Some(4000), 4000),
        (9, Some(4000), 4000),
        (1, Some(4900), 5000),
        (10, Some(6900), 5000),
        (10, Some(7000), 4000),
        (260, Some(7000), 4000),
        (10, Some(7000), 5000), // the batch is overdue
    ]);
}

#[test]
fn partitions_move_once_for_new_brokers_and_on_request() {
    let (mut fake, pools) = (Fake::new(), |count| json!([{"name": "brokers", "replicas": count}]));
    assert_eq!(fake.change(json!({})), [10, 10, 10, 0, 0]);
    assert_eq!(fake.change(json!({"pools": pools(6)})), [5; 6]);
    assert_eq!(fake.change(json!({"pools": pools(10), "balance": {"mode": "Off"}}))[6..], [0; 4]);
    fake.cluster.annotate("klamm.dev/rebalance", "1");
    assert_eq!(fake.change(json!({})), [3; 10]);
    fake.cluster.partitions.iter_mut().for_each(|partition| partition.1 = vec![0, 1, 2]);
    assert_eq!(fake.change(json!({}))[..3], [10; 3]);
}

#[test]
fn the_offsets_topic_loses_replicas_only_if_the_brokers_can_go() {
    let mut fake = Fake::new();
    fake.cluster.partitions[0].0 = "__consumer_offsets".into();
    assert_eq!(fake.change(json!({"pools": [{"name": "brokers", "replicas": 1}]}))[..3], [10; 3]);
    fake.cluster.partitions.truncate(1);
    assert_eq!(fake.change(json!({})), [1]);
}

#[test]
fn a_pool_is_replaced_and_comes_back() {
    let mut fake = Fake::new();
    for (name, first) in [("fast", 10), ("brokers", 0)] {
        assert_eq!(fake.change(json!({"pools": [{"name": name, "firstId": first}]})), [10; 3]);
        fake.cluster.settle();
        assert_eq!(crate::quorum::voters(&fake.cluster), (first..first + 3).map(BrokerId).collect());
        assert_eq!(Vec::from_iter(fake.cluster.observed.stateful_sets.keys()), [&format!("orders-{name}")]);
        assert_eq!(fake.cluster.observed.accepted.clone().unwrap().spec.pools.unwrap().len(), 1);
    }
}

/// Sizes are in GiB.
fn log_dir(path: &str, size: u64, logs: &[u64]) -> ObservedLogDir {
    let named = (0..).zip(logs).map(|(index, gib)| ((path.to_owned(), PartitionIndex(index)), gib << 30));
    ObservedLogDir {
        path: path.into(),
        total_bytes: size << 30,
        free_bytes: (size - logs.iter().sum::<u64>()) << 30,
        logs: named.collect(),
        ..Default::default()
    }
}

#[test]
fn a_rebalance_evens_out_the_volumes_of_a_broker() {
    let check = |logs: &[u64], second: ObservedLogDir, expected: [u64; 2]| {
        let mut fake = Fake::new();
        fake.log_dirs = vec![log_dir("a", 100, logs), second];
        fake.cluster.annotate("klamm.dev/rebalance", "1");
        fake.change(json!({}));

        let used = fake.log_dirs.iter().map(|dir| dir.logs.values().sum::<u64>() >> 30);
        assert_eq!(Vec::from_iter(used), expected, "{logs:?}");
    };
    let empty = || log_dir("b", 100, &[]);

    check(&[10; 8], empty(), [40, 40]);
    check(&[10; 8], log_dir("b", 300, &[]), [20, 60]);
    check(&[70], empty(), [70, 0]);
    check(&[70, 5, 5], empty(), [70, 10]);
    check(&[4, 4], empty(), [8, 0]);
    check(&[10; 8], ObservedLogDir { is_cordoned: true, ..empty() }, [80, 0]);
    check(&[10; 8], ObservedLogDir { free_bytes: 25 << 30, ..empty() }, [80, 0]);
}

#[test]
fn logs_move_one_at_a_time_and_only_if_the_mode_allows_it() {
    let mut fake = Fake::new();
    fake.cluster.partitions.clear();
    fake.log_dirs = vec![log_dir("a", 100, &[20, 20]), log_dir("b", 100, &[])];
    fake.change(json!({"balance": {"mode": "Suggest"}}));
    assert_eq!(
        fake.cluster.observed.cluster.status.clone().unwrap().balance.unwrap().moves,
        ["a-1: broker 0 -> b"]
    );

    fake.log_dirs[1].copied_bytes = Some(0);
    fake.cluster.change_spec(json!({"balance": {"mode": "Auto"}}));
    fake.reconcile(usize::MAX);
    assert!(fake.cluster.condition("Reconciling").2.contains("broker 0 to move logs"));
    assert!(fake.log_dirs[1].logs.is_empty());
}

#[test]
fn replicas_return_to_a_rack() {
    // The partitions are on brokers 0 to 2, so they lack the rack c.
    let check = |mode: Value, event: fn(&mut Fake), expected: usize| {
        let mut fake = Fake::new();
        for (pod, rack) in fake.cluster.observed.pods.values_mut().zip(["a", "a", "b", "b", "c"]) {
            pod.rack = Some(rack.into());
        }
        assert_eq!(fake.change(json!({"balance": {"mode": mode}}))[4], 0);

        event(&mut fake);
        fake.reconcile(usize::MAX);
        assert_eq!(fake.change(json!({}))[4], expected);
    };
    fn pod(fake: &mut Fake, id: i32) -> &mut klamm_plan::cluster::ObservedPod {
        fake.cluster.observed.pods.get_mut(&BrokerId(id)).unwrap()
    }

    check(json!(null), |fake| pod(fake, 4).ready = false, 10);
    check(json!(null), |fake| pod(fake, 4).rack = Some("d".into()), 10);
    check(json!(null), |fake| pod(fake, 3).ready = false, 0);
    check(json!("Off"), |fake| pod(fake, 4).ready = false, 0);
}
