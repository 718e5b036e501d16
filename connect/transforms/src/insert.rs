//! HoistField and InsertField.

use crate::{
    Built,
    fields::{Fields, structure},
    parts::{DEFAULTS, Schemas, Side},
};
use klamm_connect_core::{DataError, Field, Key, Kind, Logical, Problem, Schema, Settings, Type, Value};

const FIELD: Key = Key::required("field", Type::String, "It names the only field of the result.");
pub const HOIST: &[Key] = &[FIELD];

pub fn hoist(settings: &Settings, side: Side) -> Built {
    let (name, mut schemas) = (settings.text(&FIELD).to_owned(), Schemas::default());
    side.step(move |data| {
        Fields { schema: data.schema, values: vec![(name.clone(), data.value)] }.finish(|old| {
            schemas.get(old, || {
                Ok(Schema::of(Kind::Struct(vec![Field { name: name.clone(), schema: old.clone() }])))
            })
        })
    })
}

const TOPIC: Key =
    Key::optional("topic.field", Type::String, "A field for the topic. A final ! makes a field required.");
const PARTITION: Key = Key::optional("partition.field", Type::String, "A field for the partition.");
const OFFSET: Key = Key::optional("offset.field", Type::String, "A field for the offset, only in a sink.");
const TIMESTAMP: Key =
    Key::optional("timestamp.field", Type::String, "A field for the timestamp of the record.");
const STATIC: Key = Key::optional("static.field", Type::String, "A field for static.value.");
const VALUE: Key = Key::optional("static.value", Type::String, "The text for static.field.");
pub const INSERT: &[Key] = &[TOPIC, PARTITION, OFFSET, TIMESTAMP, STATIC, VALUE, DEFAULTS];

pub fn insert(settings: &Settings, side: Side) -> Built {
    let field = |key: &Key, schema: Schema| {
        let name = settings.get(key)?;
        let schema = schema.optional(!name.ends_with('!')).shared();
        Some(Field { name: name.strip_suffix(['!', '?']).unwrap_or(name).to_owned(), schema })
    };
    let added = [
        field(&TOPIC, Schema::of(Kind::String)),
        field(&PARTITION, Schema::of(Kind::Int32)),
        field(&OFFSET, Schema::of(Kind::Int64)),
        field(&TIMESTAMP, Schema::of_logical(Logical::Timestamp)),
        field(&STATIC, Schema::of(Kind::String)),
    ];
    if added.iter().all(Option::is_none) {
        return Err(Problem::error(
            "type",
            "inserts nothing; set topic.field, static.field or another of its fields",
        ));
    }
    if settings.get(&STATIC).is_some() && settings.get(&VALUE).is_none() {
        return Err(Problem::error(VALUE.name, "is missing, and static.field needs it"));
    }
    let (text, defaults, mut schemas) =
        (settings.text(&VALUE).to_owned(), side.defaults(settings), Schemas::default());
    let needs_offset = settings.get(&OFFSET).is_some();
    Ok(Box::new(move |record, context| {
        let offset = context.offset;
        if side.of(record).value.is_null() {
            return Ok(true);
        }
        if needs_offset && offset.is_none() {
            return Err(DataError("only the record of a sink has an offset for offset.field".to_owned()));
        }
        let mut fields = Fields::of(std::mem::take(side.of(record)), defaults)?;
        let values = [
            Some(Value::String(record.topic.to_string())),
            record.partition.map(Value::Int32),
            offset.map(Value::Int64),
            record.timestamp.map(if fields.schema.is_some() { Value::Timestamp } else { Value::Int64 }),
            Some(Value::String(text.clone())),
        ];
        for (field, value) in
            added.iter().zip(values).filter_map(|(field, value)| Some((field.as_ref()?, value)))
        {
            if value.is_some() || fields.schema.is_some() {
                fields.put(&field.name, value.unwrap_or_default());
            }
        }
        *side.of(record) = fields.finish(|old| {
            schemas.get(old, || {
                structure(old, old.fields().iter().chain(added.iter().flatten()).cloned().collect())
            })
        })?;
        Ok(true)
    }))
}
