//! The place of a change event in the log of its database.

use crate::Value;
use serde::{Deserialize, Serialize};

/// Unlike the timestamp of a record, it stays the same when the record is sent again.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct LogPosition {
    /// A hash of the names of server and table. Shards can share a topic.
    table: u64,
    second: i64,
    /// The number of the binlog file and the position in it, or 0 and PostgreSQL's LSN.
    place: [i64; 2],
    /// The number of columns in the event, before the transformations of the sink.
    pub(super) columns: usize,
}

/// FNV-1a.
pub(super) fn hash(bytes: impl Iterator<Item = u8>) -> u64 {
    bytes.fold(0xcbf2_9ce4_8422_2325, |hash, byte| (hash ^ u64::from(byte)).wrapping_mul(0x100_0000_01b3))
}

impl LogPosition {
    /// The functions return the fields of Debezium's `source` block.
    pub fn read<'a>(
        text: impl Fn(&str) -> Option<&'a str>,
        number: impl Fn(&str) -> Option<i64>,
        columns: usize,
    ) -> Option<Self> {
        let place = match number("lsn") {
            Some(lsn) => [0, lsn],
            None => [text("file")?.rsplit_once('.')?.1.parse().ok()?, number("pos")?],
        };

        let names = ["name", "db", "schema", "table"].map(|field| text(field).unwrap_or_default());
        let bytes = names.iter().flat_map(|name| name.bytes().chain([0]));

        Some(Self { table: hash(bytes), second: number("ts_ms")? / 1000, place, columns })
    }

    #[must_use]
    pub fn of_event(event: &Value) -> Option<Self> {
        let source = event.field("source")?;
        let Value::Struct(row) = event.field("after")? else { return None };

        Self::read(
            |name| if let Value::String(text) = source.field(name)? { Some(text.as_str()) } else { None },
            |name| if let Value::Int64(number) = source.field(name)? { Some(*number) } else { None },
            row.values.len(),
        )
    }

    /// True only on proof. A restored database and a promoted replica have other numbers, so the time must agree.
    pub(super) fn precedes(self, other: Self) -> bool {
        self.table == other.table && self.place < other.place && self.second <= other.second
    }
}
