//! Exactly once. The bucket has one plan for each partition: which offsets go into which objects.
//!
//! 1. A task collects records, and divides them into objects by any rule, also by its clock.
//! 2. It replaces the plan, on the condition that nobody else has since it read it.
//! 3. It writes the objects of the plan.
//! 4. It lets the worker commit the end of the plan.
//!
//! A task that begins at the group's offset reads the plan first. It skips the records before the plan, because a plan
//! is replaced only after all its objects exist. It divides the records in the plan as the plan says, and writes the
//! objects that are missing. So an offset has one object for ever. A task that has lost the partition without knowing
//! it either fails in step 2, or writes an object with the same name and the same records as its successor.
//!
//! If the log has lost records that the bucket has, the plan ends at the fork. New objects that begin at the lost
//! offsets get the number of the fork in their names, so that they replace nothing.

use klamm_connect_api::{Bookmark, Log, LogId};
use serde::{Deserialize, Serialize};

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Plan {
    /// Offsets mean other records in a topic that was created again.
    pub topic_id: String,
    /// The first offset after the plan.
    pub end: i64,
    pub files: Vec<PlannedFile>,
    /// An offset, and the position in `files` of the records from there to the next run. Ordered by offset.
    pub runs: Vec<(i64, usize)>,
    #[serde(default)]
    pub history: History,
}

/// The history of the log to which the offsets of a plan belong.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct History {
    pub cluster_id: String,
    pub generation: Option<i64>,
    pub leader_epoch: Option<i32>,
    forks: u32,
    /// No object from before the last fork begins at this offset or later.
    lost_end: i64,
    /// Oldest first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    ancestors: Vec<Ancestor>,
}

/// A log from which that of the plan was restored.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Ancestor {
    topic_id: String,
    generation: Option<i64>,
    /// The end of their common records.
    end: i64,
}

impl History {
    /// The end of the stem of an object that begins at `offset`.
    pub fn suffix(&self, offset: i64) -> String {
        if offset < self.lost_end { format!(".fork{}", self.forks) } else { String::new() }
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PlannedFile {
    pub stem: String,
    /// Those of the values, keys and headers.
    pub extensions: Vec<String>,
}

impl Plan {
    pub fn log(&self) -> LogId {
        let History { cluster_id, generation, .. } = &self.history;
        LogId { cluster: cluster_id.clone(), topic: self.topic_id.clone(), generation: *generation }
    }

    /// Makes it a plan of the present log.
    pub fn follow(&mut self, log: &Log) {
        self.topic_id.clone_from(&log.id.topic);
        self.history.cluster_id.clone_from(&log.id.cluster);
        self.history.generation = log.id.generation;

        let ancestor = |(id, end): &(LogId, i64)| Ancestor {
            topic_id: id.topic.clone(),
            generation: id.generation,
            end: *end,
        };
        self.history.ancestors = log.ancestors.iter().map(ancestor).collect();
    }

    /// Forks the plan of a topic that a restore of another one has replaced. Returns false if `log` is no such restore.
    /// Only a later generation takes a plan over, so two clusters cannot take it in turns.
    pub fn move_to_restored(&mut self, log: &Log) -> bool {
        let end = self.common_end(log).filter(|_| log.id.generation > self.history.generation);
        let Some(end) = end else { return false };

        self.fork_at(end.min(self.end));
        self.follow(log);
        self.history.leader_epoch = None;
        true
    }

    fn common_end(&self, log: &Log) -> Option<i64> {
        let History { ancestors, generation, .. } = &self.history;
        let pairs = ancestors.iter().zip(&log.ancestors);
        let common =
            pairs.take_while(|(own, (id, _))| own.topic_id == id.topic && own.generation == id.generation);
        if let Some((own, (_, end))) = common.last() {
            return Some(own.end.min(*end));
        }

        // A recreated topic gets a plan only where the deleted one had none, so the bucket has nothing of that one.
        let created = ancestors.first().map_or(*generation, |first| first.generation);
        (created > log.ancestors.first()?.0.generation).then_some(0)
    }

    /// `None` before the first plan.
    pub fn bookmark(&self) -> Option<Bookmark> {
        (self.end > 0).then(|| Bookmark {
            log: self.log().into(),
            offset: self.end,
            leader_epoch: self.history.leader_epoch,
        })
    }

    /// The bucket gets the change with the next plan. Until then each task finds the same fork.
    pub fn fork_at(&mut self, offset: i64) {
        self.history.forks += 1;
        self.history.lost_end = self.history.lost_end.max(self.end);
        self.runs.retain(|run| run.0 < offset);
        self.end = offset;
    }

    pub fn start(&self) -> i64 {
        self.runs.first().map_or(self.end, |run| run.0)
    }

    /// `None` for an offset outside of the plan.
    pub fn file_of(&self, offset: i64) -> Option<&PlannedFile> {
        let run = self.runs.partition_point(|run| run.0 <= offset).checked_sub(1)?;
        self.files.get(self.runs[run].1).filter(|_| offset < self.end)
    }
}
