//! The API server's answer to an eviction.

use super::FakeCluster;
use klamm_plan::Kind;
use klamm_types::BrokerId;

impl FakeCluster {
    /// Returns true if each budget of this ready pod has one to spare.
    pub(super) fn allows_eviction(&self, id: BrokerId) -> bool {
        let is_available = |id: &&i32| {
            let pod = &self.observed.pods[&BrokerId(**id)];
            pod.ready && !pod.terminating
        };

        let mut budgets = self.manifests.iter().filter(|((kind, _), _)| *kind == Kind::PodDisruptionBudget);
        budgets.all(|(_, budget)| {
            let pods = self.selected(&budget["spec"]["selector"]);
            let needed = budget["spec"]["minAvailable"].as_u64().unwrap() as usize;
            !pods.contains(&id.0) || pods.iter().filter(is_available).count() > needed
        })
    }
}
