//! The identity of a topic, and of those from which it was restored (docs/internals/bucket.md).

use crate::TopicPartition;
use std::{collections::BTreeMap, sync::Arc};

/// A restore raises the leader epochs by 1,000, and half of that leaves room for elections in its source. This is the
/// only trace of a restore in the positions and brokers of 84087ec0 and earlier.
const UNRECORDED_RESTORE_EPOCHS: i32 = 500;

/// One generation of a topic. An empty id and a missing generation are unknown, and are not compared.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct LogId {
    pub cluster: String,
    pub topic: String,
    /// The time of the topic's last restore or recreation in milliseconds since 1970, or 0 without one.
    pub generation: Option<i64>,
}

fn agree(one: &str, other: &str) -> bool {
    one.is_empty() || other.is_empty() || one == other
}

impl LogId {
    #[must_use]
    pub fn matches(&self, other: &Self) -> bool {
        agree(&self.topic, &other.topic)
            && agree(&self.cluster, &other.cluster)
            && self.generation.zip(other.generation).is_none_or(|(one, other)| one == other)
    }
}

/// A partition as it is now.
#[derive(Clone, Debug, Default)]
pub struct Log {
    pub id: Arc<LogId>,
    /// Oldest first, each with the offset before which this log has its records.
    pub ancestors: Vec<(LogId, i64)>,
    pub leader_epoch: i32,
}

/// The partitions of a task.
pub type Logs = BTreeMap<TopicPartition, Log>;

/// What the log of a stored position is to the present one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Relation {
    Same,
    /// The present log was restored from it. `fork` is the end of their common records, if that was recorded.
    Ancestor {
        fork: Option<i64>,
    },
    /// It has the same topic id, and is another restore of an ancestor, or a restore of the present log.
    OtherBranch,
    OtherTopic,
}

impl Log {
    /// `epoch` is the leader epoch that was stored with `stored`.
    #[must_use]
    pub fn relation_of(&self, stored: &LogId, epoch: Option<i32>) -> Relation {
        let is_same_topic = agree(&stored.topic, &self.id.topic);
        let is_recorded = stored.generation.is_some() && self.id.generation.is_some();
        let lead =
            epoch.filter(|_| is_same_topic && !is_recorded).map_or(0, |epoch| self.leader_epoch - epoch);
        let ancestor = self.ancestors.iter().rfind(|(id, _)| id.matches(stored) && !self.id.matches(stored));

        match ancestor {
            Some((_, fork)) => Relation::Ancestor { fork: Some(*fork) },
            None if lead >= UNRECORDED_RESTORE_EPOCHS => Relation::Ancestor { fork: None },
            None if self.id.matches(stored) && lead > -UNRECORDED_RESTORE_EPOCHS => Relation::Same,
            None if is_same_topic => Relation::OtherBranch,
            None => Relation::OtherTopic,
        }
    }

    #[must_use]
    pub fn is_restored(&self) -> bool {
        self.id
            .generation
            .map_or(self.leader_epoch >= UNRECORDED_RESTORE_EPOCHS, |_| !self.ancestors.is_empty())
    }
}

#[cfg(test)]
mod tests {
    use super::{Relation::*, *};

    fn id(cluster: &str, topic: &str, generation: Option<i64>) -> LogId {
        LogId { cluster: cluster.into(), topic: topic.into(), generation }
    }

    #[test]
    fn generations_decide_and_epochs_count_only_without_them() {
        let ancestors = vec![(id("a", "deleted", Some(0)), 10), (id("a", "t", Some(7)), 20)];
        let log = Log { id: id("b", "t", Some(9)).into(), ancestors, leader_epoch: 2600 };

        for (stored, epoch, relation) in [
            (id("b", "t", Some(9)), 2000, Same),
            (id("b", "t", Some(8)), 2600, OtherBranch),
            (id("sibling", "t", Some(8)), 2000, OtherBranch),
            (id("a", "t", Some(7)), 2900, Ancestor { fork: Some(20) }),
            (id("a", "deleted", None), 3, Ancestor { fork: Some(10) }),
            (id("b", "recreated", Some(0)), 0, OtherTopic),
            (id("b", "t", None), 2599, Same),
            (id("unrecorded", "t", None), 1000, Ancestor { fork: None }),
            (id("sibling", "t", None), 2600, OtherBranch),
            (id("b", "t", None), 3600, OtherBranch),
        ] {
            assert_eq!(log.relation_of(&stored, Some(epoch)), relation, "{stored:?} {epoch}");
        }
    }
}
