//! The names of nodes in messages. A node without the role broker is a controller.

use super::problem::list;
use crate::cluster::ValidatedCluster;
use klamm_types::BrokerId;

impl ValidatedCluster {
    /// Returns `broker 0` or `controller 10`, and `node 3` for one that was removed.
    #[must_use]
    pub fn node_name(&self, id: BrokerId) -> String {
        self.node_names(&[id])
    }

    /// Returns `brokers 0 and 1`, and `nodes 0 and 10` for several kinds.
    pub(in crate::cluster) fn node_names(&self, ids: &[BrokerId]) -> String {
        let are_all = |is_broker: bool| {
            let pools = || self.pools.iter().filter(|pool| pool.roles.broker == is_broker);
            ids.iter().all(|id| pools().any(|pool| pool.brokers.contains(id)))
        };
        let noun = match (are_all(true), are_all(false)) {
            (true, _) => "broker",
            (false, true) => "controller",
            (false, false) => "node",
        };

        let plural = if ids.len() == 1 { "" } else { "s" };
        format!("{noun}{plural} {}", list(ids))
    }

    /// Like [`Self::node_names`], for the beginning of a sentence.
    pub(in crate::cluster) fn subject(&self, ids: &[BrokerId]) -> String {
        let mut text = self.node_names(ids);
        text[..1].make_ascii_uppercase();
        text
    }

    pub(in crate::cluster) fn pod_name(&self, id: BrokerId) -> String {
        let pool = self.pools.iter().find(|pool| pool.brokers.contains(&id));
        pool.map_or_else(|| format!("of node {id}"), |pool| self.names.broker(&pool.name, id))
    }
}
