//! Moves of partitions. Each fake partition is a topic of its own.

use crate::fake::{FakeCluster, THREE};
use klamm_plan::cluster::{BalanceStep, ObservedPlacement, PartitionPlacement, Step};
use klamm_types::{BrokerId, PartitionIndex};
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};

struct Fake {
    cluster: FakeCluster,
    rate: Option<i64>,
    throttled: BTreeSet<String>,
    moving: BTreeMap<String, Vec<i32>>,
}

impl Fake {
    /// Ten partitions of 1 GB are on the first three of five brokers.
    fn new() -> Self {
        let mut cluster = FakeCluster::ready(&THREE.replace("{}", "{pools: [{name: brokers, replicas: 5}]}"));
        cluster.partitions = (0..10).map(|index| (format!("t{index}"), vec![0, 1, 2], 2)).collect();
        Self { cluster, rate: None, throttled: BTreeSet::new(), moving: BTreeMap::new() }
    }

    /// Runs one reconciliation, which is killed after `effects` changes.
    fn reconcile(&mut self, effects: usize) {
        let partitions = self.cluster.partitions.iter().map(|(topic, replicas, _)| PartitionPlacement {
            topic: topic.clone(),
            index: PartitionIndex(0),
            replicas: replicas.iter().copied().map(BrokerId).collect(),
            bytes: 1_000_000_000,
        });
        let volumes = self.cluster.observed.brokers.keys().map(|id| (*id, (1 << 40, 1 << 39))).collect();
        self.cluster.observed.placement = Some(ObservedPlacement {
            reassignments: self.moving.len(),
            volumes,
            partitions: partitions.collect(),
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
                BalanceStep::Move { topic, targets } => {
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
    for (rate, config) in [(2000, json!(null)), (90_000_000, json!({"log.retention.ms": 1000}))] {
        fake.cluster
            .change_spec(json!({"balance": {"mode": "Auto", "bytesPerSecond": rate}, "config": config}));
        (0..5).for_each(|_| fake.reconcile(usize::MAX));
        assert_eq!((fake.rate, fake.moving.len()), (Some(rate), 2));
    }
    assert_eq!(fake.change(json!({})), [6; 5]);
    assert!(fake.cluster.pod_uids().iter().all(|uid| !pods.contains(uid)));
}
