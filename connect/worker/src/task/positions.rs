//! Decides where a sink continues in a log. It does no I/O.

use crate::{bugs::Bug, settings::clients::Reset};
use klamm_connect_api::{Bookmark, Error, Gap, Log, Relation, Result, Start, TopicPartition};
use std::ops::Range;

/// The answers of the leader of a partition.
pub struct LogState {
    pub log: Log,
    pub bounds: Range<i64>,
    /// The epoch of the bookmark, or else the leader's.
    pub asked_epoch: i32,
    /// The end of that epoch. `None` if the leader has not reached it.
    pub epoch_end: Option<i64>,
}

/// True if records that the task has got are no longer a part of the log.
pub fn goes_back(start: &Start) -> bool {
    !matches!(start.gap, None | Some(Gap::Expired { .. }))
}

impl LogState {
    pub fn locate(&self, bookmark: &Bookmark) -> Start {
        let from = bookmark.offset;
        let first = self.bounds.start;
        let relation = self.log.relation_of(&bookmark.log, bookmark.leader_epoch);
        if relation == Relation::OtherTopic && !Bug::IgnoreTopicId.is_active() {
            return self.start(first, Some(Gap::Recreated));
        }
        if from <= first {
            return self.start(first, (from < first).then_some(Gap::Expired { from }));
        }

        match self.common_end(bookmark, relation) {
            Some(end) if end >= from => self.start(from, None),
            Some(end) => self.start(end.max(first), Some(Gap::Forked { from })),
            None => self.start(first, Some(Gap::Rewound { from })),
        }
    }

    /// The offset up to which the log has the history of the bookmark, if that is known.
    fn common_end(&self, bookmark: &Bookmark, relation: Relation) -> Option<i64> {
        // An unclean election can have cut the log before the fork of a restore.
        let epoch_end = bookmark.leader_epoch.and(self.epoch_end);
        let is_plain_offset = bookmark.leader_epoch.is_none() && bookmark.log.generation.is_none();

        match relation {
            Relation::Ancestor { fork: Some(fork) } => Some(fork.min(epoch_end.unwrap_or(self.bounds.end))),
            // Two clusters from one backup use the same epochs for different records.
            Relation::OtherBranch if !is_plain_offset => None,
            _ if bookmark.leader_epoch.is_some() => epoch_end,
            _ => Some(self.bounds.end).filter(|end| *end >= bookmark.offset),
        }
    }

    /// Like [`LogState::locate`] for an offset of the group, with `auto.offset.reset`.
    pub fn locate_or_reset(
        &self,
        partition: &TopicPartition,
        bookmark: Option<&Bookmark>,
        reset: Reset,
    ) -> Result<Start> {
        let refusal = |why: String| Err(Error::Fatal(format!("{why}, and auto.offset.reset is none")));
        let Some(bookmark) = bookmark else {
            return match reset {
                Reset::Earliest => Ok(self.start(self.bounds.start, None)),
                Reset::Latest => Ok(self.start(self.bounds.end, None)),
                Reset::None => refusal(format!("{}-{} has no offset", partition.0, partition.1)),
            };
        };

        let start = self.locate(bookmark);
        match (start.gap, reset) {
            (Some(gap), Reset::None) => refusal(describe(partition, gap)),
            // Another program has set an offset after the end.
            (Some(Gap::Rewound { from }), Reset::Latest) if bookmark.leader_epoch.is_none() => {
                Ok(self.start(self.bounds.end, Some(Gap::Forked { from })))
            }
            _ => Ok(start),
        }
    }

    fn start(&self, offset: i64, gap: Option<Gap>) -> Start {
        let leader_epoch = self.epoch_end.is_some_and(|end| end >= offset).then_some(self.asked_epoch);
        Start { at: Bookmark { log: self.log.id.clone(), offset, leader_epoch }, gap }
    }
}

pub fn describe((topic, index): &TopicPartition, gap: Gap) -> String {
    match gap {
        Gap::Expired { from } => format!("{topic}-{index} does not have the offset {from} any more"),
        Gap::Forked { from } => format!("{topic}-{index} was cut before the offset {from}"),
        Gap::Rewound { from } => format!("{topic}-{index} was cut at an unknown offset before {from}"),
        Gap::Recreated => format!("the topic of {topic}-{index} was created again"),
    }
}

/// The part of a partition that a consumer has fetched. It gives each offset its bookmark.
pub struct Trail {
    start: Bookmark,
    /// Each leader epoch, after its first offset.
    epochs: Vec<(i64, i32)>,
    next: i64,
    /// Another task has had the partition since.
    pub is_handed_over: bool,
}

impl Trail {
    pub fn new(start: Bookmark) -> Self {
        Self { next: start.offset, epochs: Vec::new(), start, is_handed_over: false }
    }

    pub fn extend(&mut self, epochs: &[(i64, i32)], next: i64) {
        for &(first, epoch) in epochs {
            if self.epochs.last().is_none_or(|last| last.1 != epoch) {
                self.epochs.push((first, epoch));
            }
        }
        self.next = next;
    }

    pub fn skip_to(&mut self, at: &Bookmark) {
        self.extend(&[(self.next, at.leader_epoch.unwrap_or(-1))], at.offset);
    }

    pub fn bookmark(&self, offset: i64) -> Bookmark {
        let last = self.epochs.iter().rfind(|(first, _)| *first < offset);
        let epoch = last.map_or(self.start.leader_epoch, |(_, epoch)| Some(*epoch));

        Bookmark { log: self.start.log.clone(), offset, leader_epoch: epoch.filter(|epoch| *epoch >= 0) }
    }

    pub fn start(&self) -> Bookmark {
        self.start.clone()
    }

    pub fn end(&self) -> Bookmark {
        self.bookmark(self.next)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use klamm_connect_api::LogId;
    use std::sync::Arc;

    fn bookmark(cluster: &str, topic: &str, offset: i64, leader_epoch: Option<i32>) -> Bookmark {
        Bookmark {
            log: Arc::new(LogId { cluster: cluster.into(), topic: topic.into(), generation: None }),
            offset,
            leader_epoch,
        }
    }

    /// A log that was restored up to the offset 100.
    fn restored(epoch: Option<i32>) -> LogState {
        let asked_epoch = epoch.unwrap_or(1002);
        let epoch_end = (asked_epoch <= 1002).then_some(if asked_epoch < 1002 { 100 } else { 180 });
        LogState {
            log: Log {
                id: bookmark("c", "t", 0, None).log,
                ancestors: vec![(LogId::clone(&bookmark("c", "deleted", 0, None).log), 100)],
                leader_epoch: 1002,
            },
            bounds: 10..180,
            asked_epoch,
            epoch_end,
        }
    }

    #[test]
    fn a_bookmark_continues_where_the_log_still_has_its_history() {
        for (stored, offset, gap) in [
            (bookmark("c", "t", 100, Some(2)), 100, None),
            (bookmark("c", "t", 150, Some(1002)), 150, None),
            (bookmark("", "", 150, None), 150, None),
            (bookmark("source", "t", 70, Some(4)), 70, None),
            (bookmark("source", "t", 150, Some(4)), 100, Some(Gap::Forked { from: 150 })),
            (bookmark("c", "t", 200, Some(2)), 100, Some(Gap::Forked { from: 200 })),
            (bookmark("c", "t", 3, Some(2)), 10, Some(Gap::Expired { from: 3 })),
            (bookmark("c", "deleted", 50, None), 50, None),
            (bookmark("c", "deleted", 150, None), 100, Some(Gap::Forked { from: 150 })),
            (bookmark("c", "deleted", 150, Some(1002)), 100, Some(Gap::Forked { from: 150 })),
            (bookmark("c", "earlier", 50, Some(2)), 10, Some(Gap::Recreated)),
            (bookmark("c", "t", 200, None), 10, Some(Gap::Rewound { from: 200 })),
            (bookmark("c", "t", 150, Some(1003)), 10, Some(Gap::Rewound { from: 150 })),
            (bookmark("sibling", "t", 150, Some(1002)), 10, Some(Gap::Rewound { from: 150 })),
        ] {
            let log = restored(stored.leader_epoch);
            let start = log.locate(&stored);
            assert_eq!((start.at.offset, start.gap), (offset, gap), "{stored:?}");
            assert_eq!(restored(start.at.leader_epoch).locate(&start.at).gap, None, "{stored:?}");

            let strict = log.locate_or_reset(&("t".into(), 0), Some(&stored), Reset::None);
            assert_eq!(strict.is_err(), gap.is_some());
        }
    }
}
