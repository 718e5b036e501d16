//! Reports that a destination can have records that its topic has lost, or that a copy lacks some.

use super::Consumer;
use crate::settings::clients::Reset;
use crate::task::positions::{describe, goes_back};
use klamm_connect_api::{DriftKind, Gap, Relation, Start, TopicPartition};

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
            Some(DriftKind::Fork),
            "fork",
            format!("{event}, so the destination may have changes that the topic has lost"),
            self.remedy("remove those changes, or fill a new destination from the topic"),
        );
    }

    /// A copy needs all records of its topic.
    pub(super) fn report_missed(&self, partition: &TopicPartition, start: &Start) {
        let (topic, index) = partition;
        let committed = self.committed[partition].as_ref();
        let is_new = committed.is_none() && !self.trails.contains_key(partition);

        let problem = match start.gap {
            // A task's own bookmark does not pass markers, filtered records or an earlier gap.
            Some(Gap::Expired { from })
                if from > 0 && committed.is_some_and(|at| at.offset >= start.at.offset) =>
            {
                return;
            }
            Some(Gap::Expired { from }) if from > 0 || !is_new => {
                format!("records of {topic}-{index} have expired before the copy got them")
            }
            // The user may have chosen to start at the end.
            None if !is_new
                || self.own_positions.contains(partition)
                || self.settings.reset == Reset::Latest =>
            {
                return;
            }
            Some(Gap::Expired { .. }) | None if start.at.offset > 0 => {
                format!(
                    "the copy has begun after the first records of {topic} had expired, so it may lack rows"
                )
            }
            _ => return,
        };
        if self.is_copy {
            let remedy = self.remedy("send the missing rows again");
            self.run.remarks().record_drift(topic, Some(DriftKind::Gap), "missed records", problem, remedy);
        }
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

    pub fn remedy(&self, otherwise: &str) -> String {
        format!(
            "For the copy of a table, `klamm connect repair {}` compares it with its source, if that runs in this \
             Connect cluster. One without a key needs `klamm connect resync`. Otherwise {otherwise}.",
            self.run.job.connector
        )
    }
}
