//! Which parts of a record become columns.

use super::keys;
use crate::{database::list_names, rest};
use klamm_connect_api::SinkRecord;
use klamm_connect_core::{
    Data, Field, Kind, Schema, SchemaRef, Settings, Value,
    carried::{Carried, Cause},
    common,
    evolution::{COLUMNS_HEADER, Generation, header_text},
    logical::{Meaning, Unit},
    numbered::{Numbered, ROW_FIELD},
};
use std::{borrow::Cow, sync::Arc};
use twox_hash::XxHash3_64;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Place {
    Topic,
    Partition,
    Offset,
    Number,
    /// In place of a number: the hash of the topic, with the partition and the offset.
    Position,
    Key,
    KeyField(usize),
    ValueField(usize),
}

#[derive(Clone, Debug)]
pub struct Part {
    pub name: String,
    pub schema: SchemaRef,
    pub is_key: bool,
    /// The type in the source's database, if the field does not tell it.
    pub origin: Option<String>,
    pub generation: Generation,
    /// Its key or value has no schema, so its column decides on the type.
    pub is_plain: bool,
    place: Place,
}

impl Part {
    pub fn value<'a>(&self, record: &'a SinkRecord) -> Cow<'a, Value> {
        let field = |data: &'a Data, index: usize| match &data.value {
            Value::Struct(fields) => fields.values.get(index).map(Cow::Borrowed).unwrap_or_default(),
            Value::Map(members) => member(members, &self.name, index).map(Cow::Borrowed).unwrap_or_default(),
            _ => Cow::default(),
        };
        match self.place {
            Place::Topic => Cow::Owned(Value::String(record.origin.qualify(&record.origin.partition.0))),
            Place::Partition => Cow::Owned(Value::Int32(record.origin.partition.1)),
            Place::Offset => Cow::Owned(Value::Int64(record.origin.offset)),
            Place::Number => {
                let id = Numbered::of(&record.record).and_then(Numbered::id);
                Cow::Owned(id.map_or(Value::Null, |id| Value::String(id.to_owned())))
            }
            Place::Position => {
                let (topic, partition) = &record.origin.partition;
                let topic = XxHash3_64::oneshot(record.origin.qualify(topic).as_bytes());
                Cow::Owned(Value::String(format!("{topic:016x}-{partition}-{}", record.origin.offset)))
            }
            Place::Key => Cow::Borrowed(&record.record.key.value),
            Place::KeyField(index) => field(&record.record.key, index),
            Place::ValueField(index) => field(&record.record.value, index),
        }
    }

    pub fn is_number(&self) -> bool {
        matches!(self.place, Place::Number | Place::Position)
    }

    pub fn is_interval(&self) -> bool {
        self.origin.as_deref() == Some(rest::INTERVAL)
    }

    pub fn is_at(&self, carried: &Carried) -> bool {
        match (self.place, carried.is_of_key(), carried.fields()) {
            (Place::Key, true, []) => true,
            (Place::KeyField(_), true, [name]) | (Place::ValueField(_), false, [name]) => *name == self.name,
            _ => false,
        }
    }
}

/// Most records have their members in the same order, so it is first sought at `usual`.
fn member<'a>(members: &'a [(Value, Value)], name: &str, usual: usize) -> Option<&'a Value> {
    let is_named = |(key, _): &&(Value, Value)| matches!(key, Value::String(own) if own == name);
    members.get(usual).filter(is_named).or_else(|| members.iter().find(is_named)).map(|(_, value)| value)
}

/// True if the sink writes a key or a value of the record that has no schema.
pub fn is_plain(settings: &Settings, SinkRecord { record, .. }: &SinkRecord) -> bool {
    let lacks_schema = |data: &Data| data.schema.is_none() && !data.value.is_null();
    lacks_schema(&record.value)
        || (lacks_schema(&record.key) && settings.choice(&keys::PK_MODE) == "record_key")
}

/// What a key or a value must have in common with another to share its plan.
pub enum Shape {
    Schema(SchemaRef),
    /// The names in an object without a schema.
    Members(Vec<String>),
    Null,
    Scalar,
}

impl Shape {
    pub fn of(data: &Data) -> Self {
        match (&data.schema, &data.value) {
            (Some(schema), _) => Self::Schema(schema.clone()),
            (_, Value::Map(members)) => Self::Members(names(members).cloned().collect()),
            (_, Value::Null) => Self::Null,
            _ => Self::Scalar,
        }
    }

    pub fn fits(&self, data: &Data) -> bool {
        match (self, &data.schema, &data.value) {
            (Self::Schema(ours), Some(theirs), _) => Arc::ptr_eq(ours, theirs) || ours == theirs,
            (Self::Members(names), None, Value::Map(members)) => {
                names.len() == members.len()
                    && names.iter().enumerate().all(|(at, name)| member(members, name, at).is_some())
            }
            (Self::Null, None, value) => value.is_null(),
            (Self::Scalar, None, value) => !matches!(value, Value::Null | Value::Map(_)),
            _ => false,
        }
    }
}

fn names(members: &[(Value, Value)]) -> impl Iterator<Item = &String> {
    members.iter().filter_map(|(key, _)| if let Value::String(name) = key { Some(name) } else { None })
}

/// Without a schema, it is a struct with the members of the object, or else a single value. Its types mean nothing.
fn schema_of(data: &Data) -> SchemaRef {
    data.schema.clone().unwrap_or_else(|| {
        let any = Schema::of(Kind::String).optional(true).shared();
        let Value::Map(members) = &data.value else { return any };

        let fields = names(members).map(|name| Field { name: name.clone(), schema: any.clone() });
        Schema::of(Kind::Struct(fields.collect())).shared()
    })
}

/// The parts of the key come first. A record without a value has only those.
pub fn parts(settings: &Settings, record: &SinkRecord) -> Result<Vec<Part>, String> {
    let value = &record.record.value;
    if value.value.is_null() {
        if !settings.flag(&keys::DELETE) {
            return Err(
                "the record has no value. Set delete.enabled=true and pk.mode=record_key to delete its \
                        row, or drop it with the transformation Filter and the predicate RecordIsTombstone."
                    .to_owned(),
            );
        }
        return key_parts(settings, record);
    }
    let schema = schema_of(value);
    let Kind::Struct(fields) = &schema.kind else { return Err(no_struct("value", value)) };
    let mut parts = key_parts(settings, record)?;
    let wanted = settings.list(&keys::FIELDS);
    for (index, field) in fields.iter().enumerate() {
        let is_wanted = wanted.is_empty() || wanted.contains(&field.name.as_str());
        if is_wanted && !parts.iter().any(|part| part.name == field.name) {
            let (name, schema) = (field.name.clone(), field.schema.clone());
            parts.push(Part {
                name,
                schema,
                is_key: false,
                origin: None,
                generation: Generation::default(),
                is_plain: value.schema.is_none(),
                place: Place::ValueField(index),
            });
        }
    }
    for part in &mut parts {
        let of_row =
            value.schema.as_ref().and_then(|row| row.parameters.get(&rest::type_parameter(&part.name)));
        part.origin = of_row.or(part.schema.parameters.get(rest::TYPE_PARAMETER)).cloned();
        part.generation =
            value.schema.as_ref().map(|row| Generation::of(&part.name, row)).unwrap_or_default();
    }
    mark_intervals(settings, record, &mut parts);
    if parts.iter().all(Part::is_number) {
        let names = list_names(fields.iter().map(|field| &field.name));
        return Err(format!("no field of the value is to be written. Its fields: {names}"));
    }
    Ok(parts)
}

/// A row of a table without a key has its number instead.
pub fn key_parts(settings: &Settings, record: &SinkRecord) -> Result<Vec<Part>, String> {
    if Numbered::of(&record.record).is_some() && takes_number(settings, record) {
        return Ok(vec![part(ROW_FIELD, Schema::of(Kind::String).shared(), Place::Number)]);
    }

    let mut parts = chosen_key_parts(settings, record)?;
    mark_intervals(settings, record, &mut parts);
    Ok(parts)
}

/// Gives each record a row of its own in a table whose key is the number.
pub fn position_part() -> Part {
    part(ROW_FIELD, Schema::of(Kind::String).shared(), Place::Position)
}

/// Whoever writes `pk.mode=none` gets a row for each record, as in Java.
fn takes_number(settings: &Settings, record: &SinkRecord) -> bool {
    settings.given(&keys::PK_MODE).is_none() || chosen_key_parts(settings, record).is_err()
}

/// Only a native source has the true text of an interval, so those of the others stay microseconds.
fn mark_intervals(settings: &Settings, record: &SinkRecord, parts: &mut [Part]) {
    if header_text(&record.record.headers, COLUMNS_HEADER).is_none()
        || settings.list(&common::ACCEPTED_CHANGES).contains(&Cause::Months.name())
    {
        return;
    }
    for part in parts {
        if Meaning::of_plain(&part.schema) == Some(Meaning::Duration(Unit::Micros)) {
            part.origin = Some(rest::INTERVAL.to_owned());
        }
    }
}

/// True if the table has the record's row from a snapshot, and no key could show that.
pub fn is_known(settings: &Settings, record: &SinkRecord) -> bool {
    Numbered::of(&record.record) == Some(Numbered::Known) && takes_number(settings, record)
}

fn part(name: &str, schema: SchemaRef, place: Place) -> Part {
    Part {
        name: name.to_owned(),
        schema,
        is_key: true,
        origin: None,
        generation: Generation::default(),
        is_plain: false,
        place,
    }
}

fn chosen_key_parts(settings: &Settings, record: &SinkRecord) -> Result<Vec<Part>, String> {
    let names = settings.list(&keys::PK_FIELDS);
    let (what, data, place): (_, _, fn(usize) -> Place) = match settings.choice(&keys::PK_MODE) {
        "record_key" => ("key", &record.record.key, Place::KeyField),
        "record_value" => ("value", &record.record.value, Place::ValueField),
        "kafka" => {
            let default = ["__connect_topic", "__connect_partition", "__connect_offset"];
            let [topic, partition, offset] = names.try_into().unwrap_or(default);
            return Ok(vec![
                part(topic, Schema::of(Kind::String).shared(), Place::Topic),
                part(partition, Schema::of(Kind::Int32).shared(), Place::Partition),
                part(offset, Schema::of(Kind::Int64).shared(), Place::Offset),
            ]);
        }
        _ => return Ok(Vec::new()),
    };
    if data.value.is_null() {
        return Err("the record has no key, which pk.mode=record_key needs".to_owned());
    }
    let schema = schema_of(data);
    let part =
        |name: &str, schema, place| Part { is_plain: data.schema.is_none(), ..part(name, schema, place) };
    let fields = schema.fields();
    if fields.is_empty() && (data.schema.is_some() || !matches!(data.value, Value::Map(_))) {
        let [name] = names[..] else {
            return Err(format!("the {what} has no fields, so pk.fields must name one column for it"));
        };
        return Ok(vec![part(name, schema.clone(), Place::Key)]);
    }
    let names: Vec<&str> =
        if names.is_empty() { fields.iter().map(|field| field.name.as_str()).collect() } else { names };
    if names.is_empty() {
        return Err(format!("the {what} has no fields for the primary key"));
    }
    let find = |name: &str| match schema.position(name) {
        Some(index) => Ok(part(name, fields[index].schema.clone(), place(index))),
        None => {
            let existing = list_names(fields.iter().map(|field| &field.name));
            Err(format!("the {what} has no field {name}, which pk.fields names. Its fields: {existing}"))
        }
    };
    names.into_iter().map(find).collect()
}

fn no_struct(what: &str, data: &Data) -> String {
    let fault = if data.schema.is_some() { "a struct" } else { "an object" };
    format!(
        "the {what} is not {fault}, so its columns are unknown. Set {what}.converter to the format of the topic: Avro, \
         Protobuf, JSON Schema or JSON (for plain JSON also {what}.converter.schemas.enable=false)."
    )
}
