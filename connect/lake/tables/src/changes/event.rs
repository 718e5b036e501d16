//! Debezium's change events.

use crate::{
    rows::{Content, Envelope, Typed},
    values::parse_json,
};
use klamm_connect_columns::{Datum, Shape};
use klamm_connect_core::{
    DataError,
    evolution::{LogPosition, PATCH_HEADER, UNAVAILABLE_TEXTS, UNCHANGED_HEADER, unchanged_fields},
};
use std::borrow::Cow;

const PLACEHOLDER: &str = UNAVAILABLE_TEXTS[0];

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
    Delete {
        position: Position,
        before: Typed<'a>,
    },
    Tombstone,
    Truncate(Position),
}

/// An event with the identity of its row.
pub struct Change<'a> {
    /// The key as JSON. Its bytes in the topic also have its schema, which changes when an `int` becomes a `bigint`.
    pub key: Option<Vec<u8>>,
    pub event: Event<'a>,
    typed_key: Option<&'a Datum<'a>>,
    typed_source: Option<&'a Datum<'a>>,
}

impl<'a> Change<'a> {
    pub fn read(key: Content<'a>, value: Content<'a>) -> Result<Self, DataError> {
        let typed_key = if let Content::Typed(key) = key { Some(&key.value) } else { None };
        let typed_source = if let Content::Typed(value) = value { value.value.get("source") } else { None };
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
        Ok(Self { key, event, typed_key, typed_source })
    }

    /// Types without a placeholder have null for an unchanged value, and the native source names them in a header.
    /// Another header has the number of a row without a key.
    pub fn with_headers(mut self, envelope: &Envelope<'_>) -> Self {
        if let Event::Write { row, unchanged, .. } = &mut self.event {
            self.key = self.key.take().or_else(|| envelope.numbered_key());
            let mut left_out = envelope.header(UNCHANGED_HEADER).map(unchanged_fields).unwrap_or_default();
            if let Some(patched) = envelope.header(PATCH_HEADER).map(unchanged_fields) {
                let names = row.value.members().iter().map(|(name, _)| name.to_string());
                left_out.extend(names.filter(|name| !patched.contains(name)));
            }
            for field in left_out {
                if row.value.take(&field).is_some() && !unchanged.contains(&field) {
                    unchanged.push(field);
                }
            }
        }
        self
    }

    pub fn position(&self) -> Position {
        match self.event {
            Event::Write { position, .. } | Event::Delete { position, .. } | Event::Truncate(position) => {
                position
            }
            Event::Tombstone => Position::default(),
        }
    }

    /// Only schemas need it, so an event without one has none.
    pub fn logged(&self) -> Option<LogPosition> {
        let source = self.typed_source?;
        LogPosition::read(
            |name| source.text(name),
            |name| source.long(name),
            self.written_row()?.members().len(),
        )
    }

    /// Returns the key with the types of its schema, if it has one.
    pub fn key_fields(&self) -> Cow<'_, Datum<'_>> {
        match self.typed_key {
            Some(key) => Cow::Borrowed(key),
            None => Cow::Owned(self.key.as_deref().and_then(|key| parse_json(key).ok()).unwrap_or_default()),
        }
    }

    pub fn written_row(&self) -> Option<&Datum<'a>> {
        if let Event::Write { row, .. } = &self.event { Some(&row.value) } else { None }
    }

    /// It names all columns of the source table. In a deletion, only those of the key must have their values.
    pub fn row(&self) -> Option<&Typed<'a>> {
        match &self.event {
            Event::Write { row, .. } | Event::Delete { before: row, .. } if !row.value.is_null() => Some(row),
            _ => None,
        }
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
        ("d", _) => {
            let before = Typed {
                shape: shape.field("before").cloned().unwrap_or(Shape::Any),
                value: event.get("before").cloned().unwrap_or_default(),
            };
            Ok(Event::Delete { position, before })
        }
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
            "the value is not a Debezium change event, with `op` and a row in `after`".to_owned(),
        )),
    }
}

fn is_placeholder(value: &Datum<'_>) -> bool {
    match value {
        Datum::Text(text) => UNAVAILABLE_TEXTS.contains(&&**text),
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
