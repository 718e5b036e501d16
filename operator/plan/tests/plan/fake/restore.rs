//! The restore of a backup. A source whose URL ends with `missing` has none.

use super::FakeCluster;
use klamm_plan::cluster::ObservedBucket;

impl FakeCluster {
    /// Returns true while no broker serves, because the active controller needs a broker and the backup.
    pub(super) fn import_backup(&mut self, has_controller: bool) -> bool {
        let sources =
            Vec::from_iter(self.started_with.values().filter_map(|file| file.get("klamm.restore.url")));
        if self.is_restored || sources.is_empty() {
            return false;
        }

        let error =
            sources.iter().find(|url| url.ends_with("missing")).map(|url| format!("{url} has no backup"));
        let has_broker =
            self.members.voters.iter().chain(&self.members.observers).any(|one| self.is_broker(one.broker));
        self.is_restored = has_controller && has_broker && error.is_none();

        let report = ObservedBucket { is_restoring: !self.is_restored, error, ..ObservedBucket::default() };
        self.observed.brokers.values_mut().flatten().for_each(|node| node.bucket = Some(report.clone()));
        !self.is_restored
    }
}
