//! Debezium's change events.

use crate::{
    rows::{Content, Typed},
    values::parse_json,
};
use klamm_connect_columns::{Datum, Shape};
use klamm_connect_core::DataError;

/// Stands for a large value that an update has not changed. PostgreSQL does not log such a value again.
const PLACEHOLDER: &str = "__debezium_unavailable_value";
/// The same in JSON without a schema for bytes, in an `hstore`, and in an array of UUIDs.
const OTHER_PLACEHOLDERS: [&str; 3] = [
    "X19kZWJleml1bV91bmF2YWlsYWJsZV92YWx1ZQ==",
    r#"{"__debezium_unavailable_value":"__debezium_unavailable_value"}"#,
    "b68a35a7-17ad-35b3-af2a-ae46edb4545a",
];

/// The place of a change in the history of its database.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Position {
    pub time_ms: i64,
    /// PostgreSQL's log sequence number. It is 0 for other databases, and for the rows of a snapshot, because a
    /// transaction that was open during the snapshot has lower numbers than they.
    pub lsn: i64,
}

impl Position {
    /// True only on proof. Locks order the numbers of one row's changes. They start anew in a database that was
    /// restored or upgraded, so the time must agree.
    pub fn is_not_after(self, other: Self) -> bool {
        0 < self.lsn && self.lsn <= other.lsn && self.time_ms <= other.time_ms
    }
}

pub enum Event<'a> {
    /// `unchanged` are the fields that the event lacks. They are null in `row`.
    Write {
        position: Position,
        row: Typed<'a>,
        is_new: bool,
        unchanged: Vec<String>,
    },
    Delete(Position),
    Tombstone,
    Truncate(Position),
}

/// An event with the identity of its row.
pub struct Change<'a> {
    /// The key as JSON. Its bytes in the topic also have its schema, which changes when an `int` becomes a `bigint`.
    pub key: Option<Vec<u8>>,
    pub event: Event<'a>,
}

impl<'a> Change<'a> {
    pub fn read(key: Content<'_>, value: Content<'a>) -> Result<Self, DataError> {
        let key = match key {
            Content::Json(bytes) => Some(bytes.to_vec()),
            Content::Typed(key) => Some(key.value.to_string().into_bytes()),
            _ => None,
        };
        let event = match value {
            Content::Json(bytes) => read_event(&parse_json(bytes)?, &Shape::Any)?,
            Content::Typed(value) => read_event(&value.value, &value.shape)?,
            _ => Event::Tombstone,
        };
        Ok(Self { key, event })
    }

    pub fn is_truncate(&self) -> bool {
        matches!(self.event, Event::Truncate(_))
    }

    /// The key, if the event is about one row.
    pub fn row_key(&self) -> Option<&[u8]> {
        self.key.as_deref().filter(|_| !self.is_truncate())
    }
}

fn read_event<'a>(event: &Datum<'a>, shape: &Shape) -> Result<Event<'a>, DataError> {
    let operation = event.text("op").unwrap_or_default();
    let source = event.get("source").unwrap_or(&Datum::Null);
    let lsn = source.long("lsn").filter(|_| operation != "r");
    let position = Position { time_ms: source.long("ts_ms").unwrap_or(0), lsn: lsn.unwrap_or(0) };

    match (operation, event.get("after")) {
        ("d", _) => Ok(Event::Delete(position)),
        ("t", _) => Ok(Event::Truncate(position)),
        ("r" | "c" | "u", Some(Datum::Object(members))) => {
            let mut members = members.clone();
            let mut unchanged = Vec::new();
            for (name, value) in
                members.iter_mut().filter(|member| operation != "r" && is_placeholder(&member.1))
            {
                unchanged.push(name.to_string());
                *value = Datum::Null;
            }

            let row = Typed {
                shape: shape.field("after").cloned().unwrap_or(Shape::Any),
                value: Datum::Object(members),
            };
            Ok(Event::Write { position, row, is_new: operation == "c", unchanged })
        }
        _ => Err(DataError(
            "the value is no change event of Debezium, with `op` and a row in `after`".to_owned(),
        )),
    }
}

fn is_placeholder(value: &Datum<'_>) -> bool {
    match value {
        Datum::Text(text) => text == PLACEHOLDER || OTHER_PLACEHOLDERS.contains(&&**text),
        Datum::Bytes(bytes) => **bytes == *PLACEHOLDER.as_bytes(),
        Datum::Object(members) => members.len() == 1 && members[0].0 == PLACEHOLDER,
        Datum::List(items) if items.len() == 1 => is_placeholder(&items[0]),
        Datum::List(items) => {
            let mut pairs = items.iter().zip(PLACEHOLDER.bytes());
            items.len() == PLACEHOLDER.len()
                && pairs.all(|(item, byte)| match item {
                    Datum::Logical { plain, .. } => **plain == Datum::Long(byte.into()),
                    _ => *item == Datum::Long(byte.into()),
                })
        }
        _ => false,
    }
}
