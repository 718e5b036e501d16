//! Reports that a destination can have records that its topic has lost.

use super::Consumer;
use crate::task::positions::{describe, goes_back};
use klamm_connect_api::{Gap, Relation, Start, TopicPartition};

impl Consumer<'_> {
    /// `is_own` says that `start` refers to the task's bookmark, and not to the group's offset.
    pub(super) fn report_fork(&self, partition: &TopicPartition, start: &Start, is_own: bool) {
        let topic = &partition.0;
        let log = self.topics[topic].log_of(partition.1);
        let committed = self.committed[partition].as_ref();

        let event = match start.gap.filter(|_| goes_back(start)) {
            // Users recreate a topic to empty it, and an archive is meant to keep the old records.
            Some(Gap::Recreated) if !self.deletes_rows && !log.is_restored() => return,
            // A task meets the same fork until it stores a new bookmark. The commit follows the first report.
            Some(_) if is_own && committed.is_some_and(|at| super::is_same_commit(at, &start.at)) => return,
            Some(_) if log.is_restored() => format!("{topic} was restored or truncated"),
            Some(gap) => describe(partition, gap),
            None if !is_own && self.may_be_ahead_of_restore(partition) => format!("{topic} was restored"),
            None => return,
        };

        self.run.remarks().record_drift(
            topic,
            "fork",
            format!("{event}, so the destination may have changes that the topic has lost"),
            self.remedy("remove those changes, or fill a new destination from the topic"),
        );
    }

    /// A restore takes the group's offset back too, but that still names the former log. Only a task that has had the
    /// partition up to the restore knows how far it was read.
    fn may_be_ahead_of_restore(&self, partition: &TopicPartition) -> bool {
        let log = self.topics[&partition.0].log_of(partition.1);
        let own = self.trails.get(partition).filter(|trail| !trail.is_handed_over);

        let is_ahead = match own.map(|trail| trail.end()) {
            Some(end) => match log.relation_of(&end.log, end.leader_epoch) {
                Relation::Same => false,
                Relation::Ancestor { fork: Some(fork) } => fork < end.offset,
                _ => true,
            },
            None => self.committed[partition]
                .as_ref()
                .is_some_and(|at| log.relation_of(&at.log, at.leader_epoch) != Relation::Same),
        };
        is_ahead && log.is_restored()
    }

    pub(super) fn remedy(&self, otherwise: &str) -> String {
        format!(
            "For the copy of a table, `klamm connect verify {}` shows the differences, and `klamm connect resync \
             SOURCE TABLE` repairs them. Otherwise {otherwise}.",
            self.run.job.connector
        )
    }
}
