//! A record as a row. The message type comes from the table and not from the record, so one stream takes all versions
//! of a schema, and JSON without one. The number of a field is the position of its column, from 1.

use crate::{
    columns::{Column, of_struct, position, push_new},
    config::{Config, is_column},
    scalar,
};
use klamm_connect_api::SinkRecord;
use klamm_connect_core::{DataError, Field, Kind, Logical, Record, Schema, SchemaRef, Struct, Value};
use prost_types::{
    DescriptorProto, FieldDescriptorProto,
    field_descriptor_proto::{Label, Type},
};
use std::sync::LazyLock;

static ORIGIN: LazyLock<SchemaRef> = LazyLock::new(|| {
    let fields = [
        ("topic", Schema::of(Kind::String)),
        ("partition", Schema::of(Kind::Int32)),
        ("offset", Schema::of(Kind::Int64)),
        ("insertTime", Schema::of_logical(Logical::Timestamp)),
    ];
    let fields =
        fields.map(|(name, schema)| Field { name: name.to_owned(), schema: schema.optional(true).shared() });
    Schema::of(Kind::Struct(fields.into())).optional(true).shared()
});

/// The columns that a record needs. `None` if it has no schema with fields.
pub fn wanted_columns(config: &Config, record: &Record) -> Result<Option<Vec<Column>>, DataError> {
    let Some(schema) = record.value.schema.as_ref().filter(|schema| !schema.fields().is_empty()) else {
        return Ok(None);
    };
    let mut columns = of_struct(config, schema)?;
    let extra = [(&config.key_column, record.key.schema.as_ref()), (&config.origin_column, Some(&*ORIGIN))];
    for (name, schema) in extra.into_iter().filter_map(|(name, schema)| name.as_ref().zip(schema)) {
        let mut column = Column::new(config, name, schema)?;
        column.relax();
        push_new(&mut columns, column)?;
    }
    Ok(Some(columns))
}

/// The API wants one self-contained message, so all nested types stand in the outermost.
pub fn descriptor(columns: &[Column]) -> DescriptorProto {
    let mut nested_type = Vec::new();
    let field = fields(columns, &mut nested_type);
    DescriptorProto { name: Some("Row".to_owned()), field, nested_type, ..DescriptorProto::default() }
}

fn fields(columns: &[Column], types: &mut Vec<DescriptorProto>) -> Vec<FieldDescriptorProto> {
    let describe = |(column, number): (&Column, i32)| {
        let kind = scalar::proto_type(&column.kind);
        let type_name = (kind == Type::Message).then(|| {
            let field = fields(column.inner(), types);
            let name = format!("KlammRecord{}", types.len());
            types.push(DescriptorProto { name: Some(name.clone()), field, ..DescriptorProto::default() });
            name
        });
        let label = if column.is_repeated() { Label::Repeated } else { Label::Optional };
        FieldDescriptorProto {
            name: Some(column.name.clone()),
            number: Some(number),
            label: Some(label.into()),
            r#type: Some(kind.into()),
            type_name,
            ..FieldDescriptorProto::default()
        }
    };
    // A range is a message that no value of Connect fits.
    columns
        .iter()
        .zip(1..)
        .filter(|(column, _)| is_column(&column.name) && column.kind != "RANGE")
        .map(describe)
        .collect()
}

pub fn encode(
    config: &Config,
    columns: &[Column],
    record: &SinkRecord,
    now: i64,
) -> Result<Vec<u8>, DataError> {
    let origin = config.origin_column.as_deref().map(|name| {
        let ((topic, partition), offset) = (&record.origin.partition, record.origin.offset);
        let values = vec![
            Value::String(topic.to_string()),
            Value::Int32(*partition),
            Value::Int64(offset),
            Value::Timestamp(now),
        ];
        (name, Value::Struct(Struct { schema: ORIGIN.clone(), values }))
    });
    let no_fields = "a row needs fields, and the value has none. Use JsonConverter for JSON, or HoistField.";
    let mut fields = named(&record.record.value.value).ok_or_else(|| DataError(no_fields.to_owned()))?;
    fields.extend(config.key_column.as_deref().map(|name| (name, &record.record.key.value)));
    fields.extend(origin.as_ref().map(|(name, value)| (*name, value)));
    message(config, columns, &fields)
}

fn named(value: &Value) -> Option<Vec<(&str, &Value)>> {
    match value {
        Value::Struct(fields) => {
            Some(fields.iter().map(|(field, value)| (field.name.as_str(), value)).collect())
        }
        Value::Map(entries) => entries
            .iter()
            .map(
                |(key, value)| {
                    if let Value::String(name) = key { Some((name.as_str(), value)) } else { None }
                },
            )
            .collect(),
        _ => None,
    }
}

fn message(config: &Config, columns: &[Column], fields: &[(&str, &Value)]) -> Result<Vec<u8>, DataError> {
    let (mut out, mut is_set) = (Vec::new(), vec![false; columns.len()]);
    for (usual, (name, value)) in fields.iter().enumerate().filter(|(_, (_, value))| !value.is_null()) {
        let name = config.column(name)?;
        let at_usual = columns.get(usual).is_some_and(|column| column.name == name).then_some(usual);
        let Some(position) = at_usual.or_else(|| position(columns, &name)) else {
            let hint = "allowNewBigQueryFields=true adds those of a schema";
            return Err(DataError(format!("{name}: the table has no such column ({hint})")));
        };
        if std::mem::replace(&mut is_set[position], true) {
            return Err(DataError(format!("two fields have the column {name}")));
        }
        column(config, &columns[position], position as u32 + 1, value, &mut out)
            .map_err(|error| DataError(format!("{name}: {error}")))?;
    }
    let needs_value =
        |column: &Column| column.is_required() && !column.rest.contains_key("defaultValueExpression");
    match columns.iter().zip(is_set).find(|(column, is_set)| !is_set && needs_value(column)) {
        Some((column, _)) => Err(DataError(format!("{}: the column requires a value", column.name))),
        None => Ok(out),
    }
}

fn column(
    config: &Config,
    column: &Column,
    number: u32,
    value: &Value,
    out: &mut Vec<u8>,
) -> Result<(), DataError> {
    match value {
        _ if !column.is_repeated() => single(config, column, number, value, out),
        Value::Array(items) => items.iter().try_for_each(|item| single(config, column, number, item, out)),
        Value::Map(entries) => entries.iter().try_for_each(|(key, value)| {
            scalar::delimited(
                number,
                &message(config, column.inner(), &[("key", key), ("value", value)])?,
                out,
            );
            Ok(())
        }),
        _ => Err(DataError("the column needs an array".to_owned())),
    }
}

fn single(
    config: &Config,
    column: &Column,
    number: u32,
    value: &Value,
    out: &mut Vec<u8>,
) -> Result<(), DataError> {
    let misfit = || DataError(format!("the value does not fit the type {}", column.kind));
    if value.is_null() {
        return Err(DataError("an array of BigQuery cannot have null".to_owned()));
    }
    match scalar::proto_type(&column.kind) {
        Type::Message => scalar::delimited(
            number,
            &message(config, column.inner(), &named(value).ok_or_else(misfit)?)?,
            out,
        ),
        _ if column.kind == "RANGE" => return Err(misfit()),
        _ => scalar::write(&column.kind, number, value, out).ok_or_else(misfit)?,
    }
    Ok(())
}
