//! The roles with which the pods run, and the invariants that depend on them.

use super::FakeCluster;
use klamm_plan::{Kind, cluster::port};
use klamm_types::BrokerId;
use serde_json::Value;

impl FakeCluster {
    fn listens(&self, id: BrokerId, port: i32) -> bool {
        self.observed.pods.get(&id).is_some_and(|pod| pod.ports.contains(&port))
    }

    pub(crate) fn is_broker(&self, id: BrokerId) -> bool {
        self.listens(id, port::BROKERS)
    }

    pub(crate) fn is_controller(&self, id: BrokerId) -> bool {
        self.listens(id, port::CONTROLLER)
    }

    /// Returns the voters, also while the quorum has no leader.
    pub(crate) fn voter_ids(&self) -> Vec<i32> {
        let mut ids: Vec<i32> = self.members.voters.iter().map(|voter| voter.broker.0).collect();
        ids.sort_unstable();
        ids
    }

    /// Returns the nodes whose pods match a `LabelSelector`.
    pub(crate) fn selected(&self, selector: &Value) -> Vec<i32> {
        let matches = |labels: &Value| {
            let mut fixed = selector["matchLabels"].as_object().into_iter().flatten();
            let mut choices = selector["matchExpressions"].as_array().into_iter().flatten();
            fixed.all(|(key, value)| labels[key] == *value)
                && choices.all(|one| {
                    one["values"].as_array().unwrap().contains(&labels[one["key"].as_str().unwrap()])
                })
        };
        self.observed
            .pods
            .keys()
            .filter(|id| self.labels.get(id).is_some_and(matches))
            .map(|id| id.0)
            .collect()
    }

    /// Runs after each round, so every test of the plan checks these invariants.
    pub(super) fn check_roles(&self) {
        for voter in &self.members.voters {
            let has_log = self.observed.broker(voter.broker).and_then(|seen| seen.directory_id.as_ref())
                == Some(&voter.directory);
            let is_running = has_log && self.observed.pods.contains_key(&voter.broker);
            assert!(
                !is_running || self.is_controller(voter.broker),
                "a voter runs without the role controller"
            );
        }

        let spec = |kind, name: &str| Some(&self.manifests.get(&(kind, name.to_owned()))?["spec"]);
        if let Some(service) = spec(Kind::Service, "orders-bootstrap") {
            let targets = self.selected(&serde_json::json!({ "matchLabels": service["selector"] }));
            assert!(targets.into_iter().all(|id| self.is_broker(BrokerId(id))), "clients reach a controller");
        }

        for (id, (pool, _)) in self.pools.iter().filter(|(id, _)| self.is_controller(**id)) {
            let Some(service) = spec(Kind::Service, &format!("orders-{pool}-{id}")) else { continue };
            let mut ports = service["ports"].as_array().unwrap().iter();
            assert!(
                ports.any(|one| one["port"] == port::CONTROLLER),
                "a controller listener is not reachable"
            );
        }

        for (kind, field) in [(Kind::PodDisruptionBudget, "selector"), (Kind::NetworkPolicy, "podSelector")] {
            let Some(first) = spec(kind, "orders") else { continue };
            let all = [first].into_iter().chain(spec(kind, "orders-controllers"));
            let covered = Vec::from_iter(all.flat_map(|spec| self.selected(&spec[field])));
            let mut pods = self.observed.pods.keys().filter(|id| self.labels.contains_key(id));
            assert!(pods.all(|id| covered.contains(&id.0)), "the {kind:?} leaves out a pod");
        }
    }
}
