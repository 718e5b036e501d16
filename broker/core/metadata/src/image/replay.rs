//! Replay of the metadata log at startup: record by record, without an image in between.

use super::{ApplyError, Delta, Image, Position};
use crate::{Record, mutants};
use klamm_types::TopicId;
use std::collections::BTreeSet;

/// The image under construction, and its delta from an empty image.
#[derive(Debug, Default)]
pub struct Replay {
    image: Image,
    delta: Delta,
    /// The deletions that an earlier process may have applied.
    stored_deletions: BTreeSet<TopicId>,
}

impl Replay {
    /// Notes a record that the node's log had at the start. A node stores a deletion before it applies it, so it has
    /// certainly missed only the other ones.
    pub fn note_stored(&mut self, record: &Record) {
        if let Record::RemoveTopic(removed) = record
            && !mutants::RepeatAppliedDeletion.active()
        {
            self.stored_deletions.insert(TopicId(removed.topic_id));
        }
    }

    /// Applies the next record.
    pub fn push(&mut self, record: &Record) -> Result<(), ApplyError> {
        if let Record::RemoveTopic(removed) = record {
            self.delta.deleted_before_start.insert(TopicId(removed.topic_id));
        }
        self.image.replay_record(record, &mut self.delta)
    }

    /// The image of the records so far.
    #[must_use]
    pub fn image(&self) -> &Image {
        &self.image
    }

    /// The image at `position`, and its delta from an empty image.
    #[must_use]
    pub fn finish(mut self, position: Position) -> (Image, Delta) {
        self.image.position = position;
        self.delta.deleted.clear(); // topics that were created and deleted within the log were never published
        self.delta.names_deleted_before_start = std::mem::take(&mut self.delta.deleted_names);
        // a deletion in an open or aborted metadata transaction has not happened
        self.delta.deleted_before_start.retain(|id| self.image.topic_by_id(*id).is_none());
        self.delta.deleted_before_start.retain(|id| !self.stored_deletions.contains(id));
        (self.image, self.delta)
    }
}
