//! A record as a row. The message type comes from the table and not from the record, so one stream takes all versions
//! of a schema, and JSON without one. The number of a field is the position of its column, from 1.

use crate::{
    columns::{Column, is_hollow, of_struct, position, push_new},
    config::{Config, is_column},
    evolution, scalar,
};
use klamm_connect_api::{SinkRecord, SplitTime};
use klamm_connect_core::{
    Data, DataError, Field, Kind, Logical, Record, Schema, SchemaRef, Struct, Value,
    logical::{Meaning, iso},
};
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

#[derive(Clone, Copy)]
struct Cell<'a> {
    value: &'a Value,
    schema: Option<&'a SchemaRef>,
}

impl<'a> Cell<'a> {
    fn of(data: &'a Data) -> Self {
        Self { value: &data.value, schema: data.schema.as_ref() }
    }

    /// Those of the keys and of the values or items.
    fn inner_schemas(self) -> (Option<&'a SchemaRef>, Option<&'a SchemaRef>) {
        match self.schema.map(|schema| &schema.kind) {
            Some(Kind::Map(keys, values)) => (Some(keys), Some(values)),
            Some(Kind::Array(items)) => (None, Some(items)),
            _ => (None, None),
        }
    }
}

/// The columns that a record needs. `None` if it has no schema with fields.
pub fn wanted_columns(config: &Config, record: &Record) -> Result<Option<Vec<Column>>, DataError> {
    let Some(schema) =
        record.value.schema.as_ref().filter(|schema| !schema.fields().is_empty() && !is_hollow(schema))
    else {
        return Ok(None);
    };
    let mut columns = of_struct(config, schema)?;
    let extra = [(&config.key_column, record.key.schema.as_ref()), (&config.origin_column, Some(&*ORIGIN))];
    for (name, schema) in extra.into_iter().filter_map(|(name, schema)| name.as_ref().zip(schema)) {
        if is_hollow(schema) {
            continue;
        }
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
            Value::String(record.origin.qualify(topic)),
            Value::Int32(*partition),
            Value::Int64(offset),
            Value::Timestamp(now),
        ];
        (name, Value::Struct(Struct { schema: ORIGIN.clone(), values }))
    });
    let no_fields = "a row needs fields, and the value has none. Use JsonConverter for JSON, or HoistField.";
    let mut fields = named(Cell::of(&record.record.value)).ok_or_else(|| DataError(no_fields.to_owned()))?;

    let exact: Vec<_> = SplitTime::all(&record.record)
        .filter_map(|time| Some((time.field, exact_time(config, columns, time)?)))
        .collect();
    for (name, cell) in &mut fields {
        cell.value = exact.iter().find(|(field, _)| field == name).map_or(cell.value, |(_, value)| value);
    }

    fields.extend(config.key_column.as_deref().map(|name| (name, Cell::of(&record.record.key))));
    fields.extend(origin.as_ref().map(|(name, value)| (*name, Cell { value, schema: None })));
    message(config, columns, &fields)
}

/// The time with its microseconds, as text. Returns `None` if its column cannot take that.
fn exact_time(config: &Config, columns: &[Column], time: SplitTime<'_>) -> Option<Value> {
    let column = &columns[position(columns, &config.column(time.field).ok()?)?];
    let text = match (time.value, column.kind.as_str()) {
        (Value::Time(_), "TIME" | "STRING") => iso::format_time(time.nanos()?),
        (Value::Timestamp(_), "TIMESTAMP" | "DATETIME" | "STRING") => {
            iso::format_timestamp(time.nanos()?, ' ')
        }
        _ => return None,
    };
    Some(Value::String(text))
}

/// Returns a column with the wider type that a value of the record needs. A schema alone widens nothing, because
/// many declare no precision.
pub fn wider_column(config: &Config, columns: &[Column], record: &Record) -> Option<Column> {
    named(Cell::of(&record.value))?.into_iter().find_map(|(name, cell)| {
        let narrow = &columns[find_column(columns, &config.column(name).ok()?, cell)?];
        let fits = |candidate: &Column| column(config, candidate, 1, cell, &mut Vec::new()).is_ok();

        evolution::widened(narrow, cell.schema?).filter(|wider| !fits(narrow) && fits(wider))
    })
}

/// A message has no null, only missing values. Returns the columns with a default for which the record has a field,
/// so that a missing value is null. Fails for a null that a required column could take only as a default.
pub fn nullable_columns(
    config: &Config,
    columns: &[Column],
    record: &Record,
) -> Result<Vec<String>, DataError> {
    let has_default = |column: &Column| column.rest.contains_key("defaultValueExpression");
    let has_defaults = columns.iter().any(has_default);

    let mut nullable = Vec::new();
    for (name, cell) in named(Cell::of(&record.value)).unwrap_or_default() {
        let lacks_default =
            cell.value.is_null() && cell.schema.is_some_and(|schema| schema.default.is_some());
        let name = (has_defaults || lacks_default).then(|| config.column(name).ok()).flatten();
        let Some(column) = name.and_then(|name| find_column(columns, &name, cell)).map(|at| &columns[at])
        else {
            continue;
        };

        if column.is_required() && cell.value.is_null() && (lacks_default || has_default(column)) {
            return Err(DataError(format!(
                "field {}: it is null, and no default replaces that. Make the column NULLABLE.",
                column.name
            )));
        }
        nullable.extend((has_default(column) && !column.is_required()).then(|| column.name.clone()));
    }
    Ok(nullable)
}

fn find_column(columns: &[Column], name: &str, cell: Cell<'_>) -> Option<usize> {
    position(columns, name).or_else(|| cell.schema?.aliases.iter().find_map(|alias| position(columns, alias)))
}

fn named(cell: Cell<'_>) -> Option<Vec<(&str, Cell<'_>)>> {
    match cell.value {
        Value::Struct(fields) => {
            let cells = fields
                .iter()
                .map(|(field, value)| (field.name.as_str(), Cell { value, schema: Some(&field.schema) }));
            Some(cells.collect())
        }
        Value::Map(entries) => {
            let (_, schema) = cell.inner_schemas();
            let cells = entries.iter().map(|(key, value)| match key {
                Value::String(name) => Some((name.as_str(), Cell { value, schema })),
                _ => None,
            });
            cells.collect()
        }
        _ => None,
    }
}

fn message(config: &Config, columns: &[Column], fields: &[(&str, Cell)]) -> Result<Vec<u8>, DataError> {
    let (mut out, mut is_set) = (Vec::new(), vec![false; columns.len()]);
    for (usual, (name, cell)) in fields.iter().enumerate().filter(|(_, (_, cell))| !cell.value.is_null()) {
        let name = config.column(name)?;
        let at_usual = columns.get(usual).is_some_and(|column| column.name == name).then_some(usual);
        let Some(position) = at_usual.or_else(|| find_column(columns, &name, *cell)) else {
            if cell.schema.is_some_and(|schema| is_hollow(schema)) {
                continue;
            }
            let hint = "allowNewBigQueryFields=true adds those of a schema";
            return Err(DataError(format!("field {name}: the table has no such column ({hint})")));
        };
        if std::mem::replace(&mut is_set[position], true) {
            return Err(DataError(format!("two fields have the column {name}")));
        }
        column(config, &columns[position], position as u32 + 1, *cell, &mut out)
            .map_err(|error| DataError(format!("field {name}: {error}")))?;
    }
    let needs_value =
        |column: &Column| column.is_required() && !column.rest.contains_key("defaultValueExpression");
    match columns.iter().zip(is_set).find(|(column, is_set)| !is_set && needs_value(column)) {
        Some((column, _)) => Err(DataError(format!("field {}: the column requires a value", column.name))),
        None => Ok(out),
    }
}

fn column(
    config: &Config,
    column: &Column,
    number: u32,
    cell: Cell,
    out: &mut Vec<u8>,
) -> Result<(), DataError> {
    let (keys, schema) = cell.inner_schemas();
    match cell.value {
        _ if !column.is_repeated() => single(config, column, number, cell, out),
        Value::Array(items) => {
            items.iter().try_for_each(|value| single(config, column, number, Cell { value, schema }, out))
        }
        Value::Map(entries) => entries.iter().try_for_each(|(key, value)| {
            let entry = [("key", Cell { value: key, schema: keys }), ("value", Cell { value, schema })];
            scalar::delimited(number, &message(config, column.inner(), &entry)?, out);
            Ok(())
        }),
        _ => Err(DataError("the column needs an array".to_owned())),
    }
}

fn single(
    config: &Config,
    column: &Column,
    number: u32,
    cell: Cell,
    out: &mut Vec<u8>,
) -> Result<(), DataError> {
    if cell.value.is_null() {
        return Err(DataError("an array of BigQuery cannot have null".to_owned()));
    }
    if scalar::proto_type(&column.kind) != Type::Message {
        let meaning = cell.schema.and_then(|schema| Meaning::with_hint(schema));
        // The sink creates no column for a value without a schema, so a user has chosen its precision.
        let allows_rounding = config.allows_rounding || cell.schema.is_none();
        return evolution::check_digits(column, cell.value, meaning, allows_rounding)
            .and_then(|()| scalar::write(&column.kind, number, cell.value, meaning, out))
            .map_err(|error| evolution::with_remedy(error, column, cell.schema.map(AsRef::as_ref)));
    }

    let fields = named(cell).ok_or_else(|| scalar::misfit(&column.kind))?;
    scalar::delimited(number, &message(config, column.inner(), &fields)?, out);
    Ok(())
}
