//! The facts that a topic's records give about the unconfirmed rows of a copy. It does no I/O.

use super::{Author, fingerprints::Fingerprints};
use klamm_connect_api::RowId;
use std::collections::BTreeMap;

#[derive(Default)]
pub struct History {
    written: BTreeMap<Author, Fingerprints>,
    /// The rows whose last record is a delete.
    deleted: Fingerprints,
    keys: Fingerprints,
    /// The rows with records under several keys. Those can be in different partitions, so none is the last.
    rekeyed: Fingerprints,
}

impl History {
    pub fn count(&self) -> usize {
        self.written.values().chain([&self.deleted, &self.keys, &self.rekeyed]).map(Fingerprints::count).sum()
    }

    pub fn note_write(&mut self, row: &RowId, key: &str, author: Author) {
        if author != Author::Other {
            self.note_key(row, key);
        }
        self.deleted.remove(row);
        self.written.entry(author).or_default().insert(row);
    }

    pub fn note_delete(&mut self, row: &RowId, key: &str) {
        self.note_key(row, key);
        self.deleted.insert(row);
    }

    fn note_key(&mut self, row: &RowId, key: &str) {
        if self.has_record(row) && !self.keys.contains(&key) {
            self.rekeyed.insert(row);
        }
        self.keys.insert(&key);
    }

    fn has_record(&self, row: &RowId) -> bool {
        self.deleted.contains(row) || self.written.values().any(|rows| rows.contains(row))
    }

    pub fn has_written(&self, author: Author, row: &RowId) -> bool {
        self.written.get(&author).is_some_and(|rows| rows.contains(row))
    }

    /// True if the copy has received the row's delete, and has kept the row.
    pub fn is_archived(&self, row: &RowId) -> bool {
        self.deleted.contains(row) && !self.rekeyed.contains(row)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_row_is_archived_only_if_its_delete_is_certainly_last() {
        let row = RowId(vec![1]);
        let mut history = History::default();
        history.note_write(&row, "id=1", Author::Source);
        history.note_delete(&row, "id=1");
        assert!(history.is_archived(&row));

        history.note_write(&row, "id=1", Author::Source);
        assert!(!history.is_archived(&row));

        history.note_delete(&row, "id=1, shop=2");
        assert!(!history.is_archived(&row));
    }
}
