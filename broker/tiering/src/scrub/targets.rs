//! The messages between the scrub, the leaders and the readers.

use crate::error::BucketError;
use klamm_archive::{Head, LogView, ObjectName};
use klamm_types::{Offset, TopicIdPartition};
use parking_lot::Mutex;
use std::{
    collections::{BTreeMap, BTreeSet},
    ops::Range,
};

/// A partition whose head this broker has claimed.
#[derive(Clone)]
pub(super) struct Target {
    pub log: LogView,
    /// The leader has written this revision, so a later read must not return an older one.
    pub revision: u64,
    pub bytes: u64,
    /// Some object may be lost.
    pub is_suspected: bool,
    /// These objects may be lost.
    pub suspects: BTreeSet<ObjectName>,
    repair: Option<Range<Offset>>,
}

#[derive(Default)]
pub(crate) struct Targets(Mutex<BTreeMap<TopicIdPartition, Target>>);

impl Targets {
    pub fn note_head(&self, log: &LogView, head: &Head) {
        let mut targets = self.0.lock();
        let target = targets.entry(log.id).or_insert_with(|| Target {
            log: log.clone(),
            revision: 0,
            bytes: 0,
            is_suspected: false,
            suspects: BTreeSet::new(),
            repair: None,
        });

        target.log = log.clone();
        target.revision = head.revision;
        target.bytes = head.bytes();
    }

    pub fn retain(&self, is_led: impl Fn(&TopicIdPartition) -> bool) {
        self.0.lock().retain(|id, _| is_led(id));
    }

    pub fn suspect(&self, id: TopicIdPartition, object: Option<ObjectName>) {
        if let Some(target) = self.0.lock().get_mut(&id) {
            target.is_suspected |= object.is_none();
            target.suspects.extend(object);
        }
    }

    pub fn suspect_after(&self, id: TopicIdPartition, error: &BucketError) {
        if let Some(url) = error.lost_object() {
            self.suspect(id, ObjectName::of_key(url));
        }
    }

    /// Returns all targets, with the suspicions since the last call.
    pub(super) fn take_suspicions(&self) -> BTreeMap<TopicIdPartition, Target> {
        let mut targets = self.0.lock();
        let taken = targets.clone();

        for target in targets.values_mut() {
            target.is_suspected = false;
            target.suspects.clear();
        }
        taken
    }

    pub(super) fn request_repair(&self, id: TopicIdPartition, offsets: Range<Offset>) {
        self.0.lock().entry(id).and_modify(|target| target.repair = Some(offsets));
    }

    /// The offsets that the leader must upload again.
    pub fn take_repair(&self, id: TopicIdPartition) -> Option<Range<Offset>> {
        self.0.lock().get_mut(&id)?.repair.take()
    }
}
