//! The snapshot of a polled table (docs/internals/resync.md).
//!
//! It moves the cursor to the beginning, and ends with the next complete poll. That poll also sends the rows that are
//! too recent for it or have no place in its order, because a copy would otherwise lose them. A change moves a row only
//! forward, so a poll that is interrupted misses none.

use klamm_connect_api::{Position, SnapshotEvent, SourceTable};
use std::collections::BTreeSet;

/// The entry of an offset that names the snapshot from which its cursor descends.
const ENTRY: &str = "klamm_snapshot";

pub struct Snapshots {
    table: SourceTable,
    /// The value of [`ENTRY`]. Only the worker knows if that of an earlier task has ended.
    id: Option<String>,
    /// The worker may ask for one again until it has stored its end.
    begun: BTreeSet<String>,
    requested: Option<String>,
    is_running: bool,
    announcement: Option<SnapshotEvent>,
}

impl Snapshots {
    pub fn new(table: SourceTable, offset: Option<&Position>) -> Self {
        let id = offset.and_then(|offset| Some(offset.get(ENTRY)?.as_str()?.to_owned()));
        Self { table, id, begun: BTreeSet::new(), requested: None, is_running: false, announcement: None }
    }

    pub fn is_running(&self) -> bool {
        self.is_running
    }

    pub fn request(&mut self, id: Option<&String>) {
        self.requested = id.filter(|id| !self.begun.contains(*id)).cloned();
    }

    pub fn is_requested(&self) -> bool {
        self.requested.is_some()
    }

    /// Returns true if the cursor must move to the beginning.
    pub fn begin_requested(&mut self) -> bool {
        let Some(id) = self.requested.take() else { return false };

        let is_new = self.id.as_ref() != Some(&id);
        self.begin(&id);
        is_new
    }

    fn begin(&mut self, id: &str) {
        if !self.begun.insert(id.to_owned()) {
            return;
        }

        self.id = Some(id.to_owned());
        self.is_running = true;
        self.announcement = Some(SnapshotEvent::Began {
            table: self.table.clone(),
            id: id.to_owned(),
            cause: "it was requested".to_owned(),
            // Each deletion after polling needs consent, whatever this says.
            is_same_database: true,
            has_missed_deletes: false,
        });
    }

    pub fn take_announcement(&mut self) -> Option<SnapshotEvent> {
        self.announcement.take()
    }

    pub fn end(&mut self) -> Option<SnapshotEvent> {
        let id = self.id.take_if(|_| std::mem::take(&mut self.is_running))?;
        Some(SnapshotEvent::Ended { table: self.table.name.clone(), id })
    }

    pub fn mark(&self, mut offset: Position) -> Position {
        offset.extend(self.id.iter().map(|id| (ENTRY.to_owned(), id.as_str().into())));
        offset
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn starts_over(snapshots: &mut Snapshots, id: &str) -> bool {
        snapshots.request(Some(&id.to_owned()));
        snapshots.begin_requested()
    }

    #[test]
    fn only_the_offset_of_the_same_snapshot_continues_it() {
        let start = |offset: Option<&Position>| Snapshots::new(SourceTable::default(), offset);
        let mut first = start(None);
        assert!(starts_over(&mut first, "a"));
        let offset = first.mark(Position::new());
        assert!(starts_over(&mut start(Some(&offset)), "b"));

        let mut second = start(Some(&offset));
        assert_eq!(second.end(), None);
        assert!(!starts_over(&mut second, "a"));
        assert!(second.end().is_some());

        assert!(!starts_over(&mut second, "a"));
        assert!(!second.is_running());
    }
}
