//! The hashes of a row's key and of its writer.

use crate::{
    database::{Column, Parameter, SqlType, TableName},
    sink::{plan::stamp_text, statement::Action, steps::Run},
};
use klamm_connect_api::{SinkRecord, writer_name};
use klamm_connect_core::evolution::writer_of;
use std::{borrow::Cow, collections::BTreeMap};
use twox_hash::XxHash3_64;

pub const ENTRY_BYTES: usize = 12;

/// Takes the [number](crate::sink::state::TableState::key_number) of a key, and its columns with their texts as the
/// database prints them.
pub fn hash_key<'a>(number: usize, key: impl Iterator<Item = (&'a Column, impl AsRef<str>)>) -> u64 {
    // A record and its table can have the columns in different orders.
    let mut key = Vec::from_iter(key);
    key.sort_by_key(|(column, _)| &column.name);

    key.iter().fold(number as u64, |seed, (column, text)| {
        XxHash3_64::oneshot_with_seed(seed, normalize(column.kind, text.as_ref()).as_bytes())
    })
}

/// Leaves out what depends on the column's precision, and the spelling of UTC and of booleans.
fn normalize(kind: SqlType, text: &str) -> Cow<'_, str> {
    if kind == SqlType::Boolean {
        return text.replace("true", "1").replace("false", "0").into();
    }
    if !matches!(kind, SqlType::Local | SqlType::Instant | SqlType::Decimal { .. } | SqlType::Number) {
        return text.into();
    }

    let text = text.strip_suffix("+00").or(text.strip_suffix('Z')).unwrap_or(text);
    let text = if text.contains('.') { text.trim_end_matches('0').trim_end_matches('.') } else { text };
    text.replace('T', " ").into()
}

/// If the database prints the value in another way, its row has no claim and stays.
fn print(cell: &Parameter) -> String {
    match cell {
        Parameter::Text(text) => text.clone(),
        Parameter::Signed(number) => number.to_string(),
        Parameter::Unsigned(number) => number.to_string(),
        Parameter::Float(number) => number.to_string(),
        Parameter::Decimal(number) => number.to_plain_string(),
        Parameter::Bytes(bytes) => hex::encode_upper(bytes),
        Parameter::Null | Parameter::Texts(_) => String::new(),
    }
}

pub fn hash_writer(name: Option<&str>) -> u32 {
    name.map_or(0, |name| XxHash3_64::oneshot(name.as_bytes()) as u32 | 1)
}

#[derive(Clone, Copy)]
pub struct Entry {
    pub key: u64,
    /// The hash of its [name](writer_name), or 0 for a deleted row.
    pub writer: u32,
}

impl Entry {
    pub fn new(key: u64, writer: Option<&str>) -> Self {
        Self { key, writer: hash_writer(writer) }
    }

    pub fn is_claim(&self) -> bool {
        self.writer != 0
    }

    pub fn encode(&self) -> impl Iterator<Item = u8> + use<> {
        self.key.to_le_bytes().into_iter().chain(self.writer.to_le_bytes())
    }

    pub fn decode(&[key @ .., a, b, c, d]: &[u8; ENTRY_BYTES]) -> Self {
        Self { key: u64::from_le_bytes(key), writer: u32::from_le_bytes([a, b, c, d]) }
    }
}

/// By table, the entries for the rows of native sources, and for all deletes.
pub fn of_rows(runs: &[Run], records: &[SinkRecord]) -> BTreeMap<TableName, Vec<Entry>> {
    let mut all: BTreeMap<TableName, Vec<Entry>> = BTreeMap::new();

    for Run { plan, rows, .. } in runs.iter().filter(|run| run.plan.replaces_rows) {
        let (target, Some(first)) = (&plan.target, rows.first()) else { continue };
        let record = &records[first.index];
        let is_delete = target.action == Action::Delete;
        let source = stamp_text(record).filter(|_| !is_delete).and_then(|text| writer_of(text.as_bytes()));

        if (is_delete || source.is_some())
            && let Some(positions) = target.positions(&target.conflict).filter(|key| !key.is_empty())
        {
            let writer = source.map(|source| writer_name(&record.origin.log.topic, Some(&source)));
            let writer = hash_writer(writer.as_deref());
            let number = plan.basis.as_ref().map_or(0, |basis| basis.state.key_number);
            all.entry(target.table.clone()).or_default().extend(rows.iter().map(|row| {
                let key = positions.iter().map(|at| (&target.columns[*at], print(&row.cells[*at])));
                Entry { key: hash_key(number, key), writer }
            }));
        }
    }
    all
}
