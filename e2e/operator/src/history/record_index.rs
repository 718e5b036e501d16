//! All records of a history by offset and by value.

use std::collections::BTreeMap;
use std::ops::Bound::Excluded;

use super::{Action, Operation, Outcome, Place};

/// The offsets of all records. Each entry has the first operation that contains it.
pub struct RecordIndex<'h> {
    by_place: BTreeMap<Place, BTreeMap<u64, &'h Operation>>,
    by_value: BTreeMap<u64, BTreeMap<Place, &'h Operation>>,
    sent: BTreeMap<u64, SentRecord<'h>>,
    read: BTreeMap<u64, &'h Operation>,
    /// The highest offset that was read, by partition.
    last_read: BTreeMap<i32, (Place, &'h Operation)>,
}

pub struct SentRecord<'h> {
    pub partition: i32,
    pub outcome: Outcome,
    pub operation: &'h Operation,
}

impl<'h> RecordIndex<'h> {
    pub fn new(history: &'h [Operation]) -> RecordIndex<'h> {
        let mut index = RecordIndex {
            by_place: BTreeMap::new(),
            by_value: BTreeMap::new(),
            sent: BTreeMap::new(),
            read: BTreeMap::new(),
            last_read: BTreeMap::new(),
        };
        for operation in history {
            index.add(operation);
        }
        index
    }

    fn add(&mut self, operation: &'h Operation) {
        if let Action::Send { partition, value, outcome } = operation.action {
            self.sent.insert(value, SentRecord { partition, outcome, operation });
        }
        for (place, value) in operation.read() {
            self.read.entry(value).or_insert(operation);
            let last = self.last_read.entry(place.partition).or_insert((place, operation));
            if place > last.0 {
                *last = (place, operation);
            }
        }
        for (place, value) in operation.acknowledged().into_iter().chain(operation.read()) {
            self.by_place.entry(place).or_default().entry(value).or_insert(operation);
            self.by_value.entry(value).or_default().entry(place).or_insert(operation);
        }
    }

    /// Returns the records at each offset. More than one is an anomaly.
    pub fn places(&self) -> impl Iterator<Item = (Place, &BTreeMap<u64, &'h Operation>)> {
        self.by_place.iter().map(|(place, values)| (*place, values))
    }

    /// Returns the offsets of each record. More than one is an anomaly.
    pub fn values(&self) -> impl Iterator<Item = (u64, &BTreeMap<Place, &'h Operation>)> {
        self.by_value.iter().map(|(value, places)| (*value, places))
    }

    pub fn sent(&self, value: u64) -> Option<&SentRecord<'h>> {
        self.sent.get(&value)
    }

    /// Returns the value and the send operation of all acknowledged records.
    pub fn acknowledged(&self) -> impl Iterator<Item = (u64, &'h Operation)> {
        let sends = self.sent.iter().filter(|(_, sent)| matches!(sent.outcome, Outcome::Ok { .. }));
        sends.map(|(value, sent)| (*value, sent.operation))
    }

    /// Returns the first offset at which a record was acknowledged or read.
    pub fn place_of(&self, value: u64) -> Option<Place> {
        self.by_value.get(&value)?.keys().next().copied()
    }

    /// Returns all records that were read, with the first operation that read them.
    pub fn read(&self) -> impl Iterator<Item = (u64, &'h Operation)> {
        self.read.iter().map(|(value, operation)| (*value, *operation))
    }

    /// Returns whether any client read the record.
    pub fn is_read(&self, value: u64) -> bool {
        self.read.contains_key(&value)
    }

    /// Returns the highest offset of a partition that was read.
    pub fn last_read(&self, partition: i32) -> Option<(Place, &'h Operation)> {
        self.last_read.get(&partition).copied()
    }

    /// Returns the first record between two offsets of a partition.
    pub fn between(&self, partition: i32, after: i64, before: i64) -> Option<(Place, &'h Operation)> {
        let place = |offset| Excluded(Place { partition, offset });
        if before <= after + 1 {
            return None; // `range` panics if both bounds exclude the same place
        }
        let (place, values) = self.by_place.range((place(after), place(before))).next()?;
        values.values().next().map(|operation| (*place, *operation))
    }
}
