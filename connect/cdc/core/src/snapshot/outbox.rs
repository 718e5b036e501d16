//! The events that the query over an outbox has sent, so that the stream does not repeat them.
//!
//! That the query saw a transaction does not suffice: an outbox's row is often deleted at once, and then only the
//! stream has its event.

use crate::{Change, Operation, Row, Table};
use std::collections::HashSet;
use twox_hash::XxHash3_64;

/// The stream can repeat only the newest rows, which come last. A forgotten row is sent twice, and not lost.
const ROWS_MAX: usize = 200_000;

#[derive(Default)]
pub struct SentEvents(HashSet<u64>);

impl SentEvents {
    pub fn add(&mut self, table: &Table, rows: &[Row]) {
        if self.0.len() > ROWS_MAX {
            self.0.clear();
        }
        self.0.extend(rows.iter().map(|row| hash(table, row)));
    }

    /// True for the insert of a sent row. After any other change of its key, an insert is news again.
    pub fn has(&mut self, change: &Change) -> bool {
        let mut forget = |row: &Row| self.0.remove(&hash(&change.table, row));

        match &change.operation {
            Operation::Insert { after } => return forget(after) && change.was_read,
            Operation::Delete { before } | Operation::Update { before: Some(before), .. } => {
                _ = forget(before)
            }
            Operation::Update { .. } => {}
            Operation::Truncate => self.0.clear(),
        }
        false
    }
}

fn hash(table: &Table, row: &Row) -> u64 {
    let is_key = |column: &usize| table.key.is_empty() || table.key.contains(column);
    let key = Vec::from_iter((0..row.len()).filter(is_key).map(|column| &row[column]));
    XxHash3_64::oneshot(format!("{key:?}").as_bytes())
}
