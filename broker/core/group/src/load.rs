//! Applies the entries of the log: all of them during the load, and markers afterwards.

use crate::{
    coordinator::GroupCoordinator,
    records::{self, Change},
    stats::Phase,
};
use klamm_coordinator::{Entry, LogRecord};
use klamm_types::Now;

impl GroupCoordinator {
    /// The offsets of a transaction apply at the position of its marker. A marker after the load arrives in the order
    /// of the log with the commits around it, so the result is the same as that of a later load.
    pub(crate) fn replay(&mut self, now: Now, entry: Entry) {
        let records = match entry {
            Entry::Records(records) => records,
            Entry::Transactional(producer, records) => return self.transactions.add(producer, records),
            Entry::Marker(marker) => self.transactions.end(marker),
        };
        records.iter().for_each(|record| self.replay_record(now, record));
    }

    fn replay_record(&mut self, now: Now, record: &LogRecord) {
        match records::read(record) {
            Ok(Change::Offset(id, change)) => {
                if change.offset.is_some() {
                    self.create(now, &id);
                }
                self.with(now, &mut Vec::new(), &id, |group, _| group.offsets.replay(change));
            }
            // no broker writes a membership in a transaction, and it must not replace members whose requests wait
            Ok(Change::Group(..)) if self.phase == Phase::Active => {}
            Ok(Change::Group(id, Some(value))) => {
                self.create(now, &id);
                self.with_classic(now, &mut Vec::new(), &id, |group, _| group.replay(now, value));
            }
            // later offsets belong to a new group without members; earlier ones have their own tombstones
            Ok(Change::Group(id, None)) => {
                self.with_classic(now, &mut Vec::new(), &id, |group, _| group.replay_tombstone(now));
            }
            Ok(Change::Other) => {}
            Err(_) => self.unreadable += 1,
        }
    }
}
