//! Debezium's ExtractNewRecordState, which replaces a change event by its row.
//!
//! Debezium follows each deletion with a tombstone. Other records than these two kinds pass unchanged.

mod keys;
mod metadata;

pub use keys::KEYS;

use crate::{
    Built,
    course::{self, Course},
    fields::{Fields, field, structure},
    parts::{Schemas, Side},
};
use klamm_connect_core::{
    Data, DataError, Defaults, Field, Header, Kind, Problem, Record, Schema, SchemaRef, Settings, Value, java,
};
use metadata::Metadata;
use std::mem::take;

const DELETED: &str = "__deleted";

#[derive(Clone, Copy, PartialEq, Eq)]
enum Deletions {
    Drop,
    /// Null with the schema of the row.
    Null,
    /// Null without a schema.
    Tombstone,
    /// The old row. All rows then have the field `__deleted`.
    Rewrite,
}

struct Unwrap {
    deletions: Deletions,
    /// The settings say what becomes of a deletion.
    has_mode: bool,
    keeps_tombstones: bool,
    defaults: Defaults,
    route: Option<String>,
    fields: Vec<Metadata>,
    headers: Vec<Metadata>,
    drop_header: Option<String>,
    drops_from_key: bool,
    keeps_required: bool,
    /// Both by the schema of the envelope.
    old_rows: Schemas,
    new_rows: Schemas,
}

fn added_fields(settings: &Settings) -> Result<Vec<Metadata>, Problem> {
    let mut fields = Metadata::list(settings, &keys::FIELDS, &keys::FIELD_PREFIX)?;
    for name in settings.list(&keys::OLD_FIELDS) {
        fields.push(Metadata::new(Some("source"), name, format!("__{name}")));
    }
    Ok(fields)
}

pub fn follow(settings: &Settings, course: &mut Course) -> Result<(), &'static str> {
    if !settings.text(&keys::ROUTE).is_empty() {
        return Err(course::SPREADS);
    }

    let fields = added_fields(settings).map_err(|_| course::INVALID)?;
    course.metadata.extend(fields.into_iter().map(|field| field.name));
    course.drops_deletes |= matches!(choose_mode(settings), (Deletions::Drop | Deletions::Rewrite, false));
    Ok(())
}

pub fn build(settings: &Settings, _: Side) -> Built {
    let fields = added_fields(settings)?;
    let mut headers = Metadata::list(settings, &keys::HEADERS, &keys::HEADER_PREFIX)?;
    if settings.flag(&keys::OLD_HEADER) {
        headers.push(Metadata::new(None, "op", "__op".to_owned()));
    }

    let (deletions, keeps_tombstones) = choose_mode(settings);
    let mut unwrap = Unwrap {
        deletions,
        has_mode: has_mode(settings),
        keeps_tombstones,
        defaults: Side::Value.defaults(settings),
        route: settings.get(&keys::ROUTE).filter(|name| !name.is_empty()).map(str::to_owned),
        fields,
        headers,
        drop_header: settings.get(&keys::DROP_HEADER).map(str::to_owned),
        drops_from_key: settings.flag(&keys::DROP_FROM_KEY),
        keeps_required: settings.flag(&keys::KEEP_REQUIRED),
        old_rows: Schemas::default(),
        new_rows: Schemas::default(),
    };
    Ok(Box::new(move |record, _| unwrap.apply(record)))
}

/// Without one of these settings, Debezium drops a deletion before 3.2, and makes it a tombstone since.
fn has_mode(settings: &Settings) -> bool {
    !settings.choice(&keys::MODE).is_empty() || has_old_mode(settings)
}

fn has_old_mode(settings: &Settings) -> bool {
    settings.given(&keys::OLD_DELETES).or(settings.given(&keys::OLD_TOMBSTONES)).is_some()
}

/// An event of an earlier version suggests that the file was written for one, but proves neither default.
fn check_default(envelope: &Value) -> Result<(), DataError> {
    const FIRST_WITH_TOMBSTONES: [u32; 2] = [3, 2];

    let version = envelope.field("source").and_then(|source| source.field("version"));
    let Some(Value::String(version)) = version else { return Ok(()) };
    let numbers: Vec<u32> = version.split('.').take(2).map_while(|number| number.parse().ok()).collect();
    if numbers.len() < 2 || numbers[..] >= FIRST_WITH_TOMBSTONES[..] {
        return Ok(());
    }

    Err(DataError(format!(
        "the deletion comes from Debezium {}.{}, which drops it by default, while later versions make it a \
         tombstone; set {} to drop or tombstone",
        numbers[0],
        numbers[1],
        keys::MODE.name
    )))
}

/// Also returns whether tombstones stay. A file with only the old settings means what it meant in Debezium 2.
fn choose_mode(settings: &Settings) -> (Deletions, bool) {
    let (mode, keeps_tombstones) = match settings.choice(&keys::MODE) {
        "" if has_old_mode(settings) => {
            (settings.choice(&keys::OLD_DELETES), !settings.flag(&keys::OLD_TOMBSTONES))
        }
        "rewrite-with-tombstone" => ("rewrite", true),
        mode => (mode, false),
    };

    let deletions = match mode {
        "drop" => Deletions::Drop,
        "rewrite" => Deletions::Rewrite,
        "delete-to-tombstone" => Deletions::Tombstone,
        _ => Deletions::Null,
    };
    (deletions, keeps_tombstones)
}

impl Unwrap {
    fn apply(&mut self, record: &mut Record) -> Result<bool, DataError> {
        if record.value.value.is_null() {
            for header in self.headers.iter().filter(|header| header.field == "op") {
                let data = Data::new(&Schema::of(Kind::String).shared(), Value::String("d".to_owned()));
                record.headers.push(Header { name: header.name.clone(), data });
            }
            return Ok(self.keeps_tombstones);
        }
        let Some(schema) = record.value.schema.clone().filter(|schema| is_envelope(schema)) else {
            return Ok(true);
        };

        let envelope = take(&mut record.value.value);
        for header in &self.headers {
            if let Some(Field { name, schema }) = header.to_field(&schema) {
                record.headers.push(Header { name, data: Data::new(&schema, header.value(&envelope)) });
            }
        }

        let after = read_field(&schema, &envelope, "after")?;
        let is_deletion = after.value.is_null();
        let null = Data { schema: after.schema.clone(), value: Value::Null };
        let row = if is_deletion { read_field(&schema, &envelope, "before")? } else { after };
        // A TRUNCATE has neither row.
        if row.value.is_null() || (is_deletion && self.deletions == Deletions::Drop) {
            return Ok(false);
        }
        if is_deletion && !self.has_mode {
            check_default(&envelope)?;
        }

        self.set_topic(record, &row.value)?;
        record.value = match self.deletions {
            Deletions::Null if is_deletion => null,
            Deletions::Tombstone if is_deletion => Data::default(),
            _ => self.add_fields(row, &schema, &envelope, is_deletion)?,
        };
        self.drop_fields(record)?;
        Ok(true)
    }

    fn set_topic(&self, record: &mut Record, row: &Value) -> Result<(), DataError> {
        let Some(name) = &self.route else { return Ok(()) };
        let Value::Struct(fields) = row else { return Err(DataError("the row has no fields".to_owned())) };

        match Defaults::Always
            .apply(&field(&fields.schema, name)?.schema, row.field(name).unwrap_or(&Value::Null))
        {
            Value::String(topic) if !topic.trim().is_empty() => record.topic = topic.as_str().into(),
            Value::String(_) | Value::Null => {}
            _ => return Err(DataError(format!("the field {name} of route.by.field is not a string"))),
        }
        Ok(())
    }

    fn add_fields(
        &mut self,
        row: Data,
        schema: &SchemaRef,
        envelope: &Value,
        is_deletion: bool,
    ) -> Result<Data, DataError> {
        let is_marked = self.deletions == Deletions::Rewrite;
        let mut row = Fields::of(row, if is_marked { self.defaults } else { Defaults::Never })?;
        if is_marked {
            row.put(DELETED, Value::String(is_deletion.to_string()));
        }
        for added in self.fields.iter().filter(|added| added.schema(schema).is_some()) {
            row.put(&added.name, added.value(envelope));
        }

        let schemas = if is_deletion { &mut self.old_rows } else { &mut self.new_rows };
        row.finish(|old| {
            schemas.get(schema, || {
                let mut fields = old.fields().to_vec();
                if is_marked {
                    let schema = Schema::of(Kind::String).optional(true).shared();
                    fields.push(Field { name: DELETED.to_owned(), schema });
                }
                fields.extend(self.fields.iter().filter_map(|added| added.to_field(schema)));
                structure(old, fields)
            })
        })
    }

    fn drop_fields(&self, record: &mut Record) -> Result<(), DataError> {
        let header = record.headers.iter().find(|header| Some(&header.name) == self.drop_header.as_ref());
        let Some(header) = header else { return Ok(()) };
        let names = list_names(&header.data.value)
            .ok_or_else(|| DataError(format!("the header {} is not a list of fields", header.name)))?;

        if self.drops_from_key {
            self.remove(&mut record.key, &names, Defaults::Always)?;
        }
        self.remove(&mut record.value, &names, self.defaults)
    }

    fn remove(&self, data: &mut Data, names: &[String], defaults: Defaults) -> Result<(), DataError> {
        let Value::Struct(row) = &data.value else { return Ok(()) };
        let mut kept = row.schema.fields().to_vec();
        kept.retain(|field| !names.contains(&field.name) || (self.keeps_required && !field.schema.optional));
        if names.is_empty() || (self.keeps_required && kept.len() == row.values.len()) {
            return Ok(());
        }

        let mut fields = Fields::of(take(data), defaults)?;
        fields.values.retain(|(name, _)| kept.iter().any(|field| field.name == *name));
        *data = fields.finish(|old| Ok(structure(old, kept)?.shared()))?;
        Ok(())
    }
}

pub fn is_envelope(schema: &Schema) -> bool {
    schema.name.as_ref().is_some_and(|name| name.ends_with(".Envelope"))
}

pub fn operation(event: &Data) -> Option<&str> {
    let Value::String(operation) = event.value.field("op")? else { return None };
    Some(operation)
}

fn read_field(schema: &Schema, envelope: &Value, name: &str) -> Result<Data, DataError> {
    Ok(Data::new(&field(schema, name)?.schema, envelope.field(name).cloned().unwrap_or_default()))
}

/// SimpleHeaderConverter leaves a list as the text `["a","b"]`.
fn list_names(header: &Value) -> Option<Vec<String>> {
    match header {
        Value::Null => Some(Vec::new()),
        Value::Array(names) => Some(names.iter().map(java::text).collect()),
        Value::String(text) => {
            let names = text.trim().strip_prefix('[')?.strip_suffix(']')?.split_terminator(',');
            Some(names.map(|name| name.trim().trim_matches('"').to_owned()).collect())
        }
        _ => None,
    }
}
