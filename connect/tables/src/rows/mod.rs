//! The rows of the next commit, in columns that grow with the records.

mod arrow;
mod column;
mod data;
mod json;

use crate::error::Result;
use arrow_array::{RecordBatch, cast::AsArray};
use column::{Cells, Column, Refusal, Rules, Scalar};
use iceberg::spec::{PrimitiveType, Schema, SchemaRef, Type};
use klamm_connect_core::Data;
use std::{collections::BTreeMap, sync::Arc};

pub use column::Dialect;

pub const PARTITION: &str = "_kafka_partition";
pub const OFFSET: &str = "_kafka_offset";
pub const TIMESTAMP: &str = "_kafka_timestamp";
pub const KEY: &str = "_kafka_key";
const HEADERS: &str = "_kafka_headers";
const MOST_COLUMNS: usize = 1000;
/// The years 1 to 9999, which all readers have.
const MILLIS: std::ops::Range<i64> = -62_135_596_800_000..253_402_300_800_000;

/// The parts of a record beside its value.
#[derive(Clone, Default)]
pub struct Envelope<'a> {
    pub partition: i32,
    pub offset: i64,
    pub timestamp_ms: Option<i64>,
    pub key: Option<&'a [u8]>,
    pub headers: Vec<(&'a str, Option<&'a [u8]>)>,
}

#[derive(Clone, Copy)]
pub enum Content<'a> {
    Tombstone,
    Json(&'a [u8]),
    Data(&'a Data),
    Rejected { reason: &'a str, value: Option<&'a [u8]> },
}

pub struct Rows {
    root: Column,
    rules: Rules,
    last_id: i32,
}

pub struct Sealed {
    pub schema: SchemaRef,
    pub batch: RecordBatch,
    /// For each column that went from whole numbers to fractions, its new id and its former one.
    pub retyped: BTreeMap<i32, i32>,
}

/// The columns that each table has.
pub fn first_schema() -> Result<Schema> {
    let columns = [
        (PARTITION, PrimitiveType::Int),
        (OFFSET, PrimitiveType::Long),
        (TIMESTAMP, PrimitiveType::Timestamptz),
        (KEY, PrimitiveType::Binary),
    ];
    let field =
        |(id, (name, kind))| Arc::new(iceberg::spec::NestedField::optional(id, name, Type::Primitive(kind)));
    Ok(Schema::builder().with_fields((1..).zip(columns).map(field)).build()?)
}

impl Rows {
    pub fn new(schema: &Schema, last_id: i32, dialect: Dialect, may_retype: bool) -> Result<Self> {
        let mut root = Column::stored("", None, &Type::Struct(schema.as_struct().clone()))?;
        if let Cells::Struct(columns) = &mut root.cells {
            for field in first_schema()?.as_struct().fields() {
                if schema.field_by_name(&field.name).is_none() {
                    columns.push(Column::stored(&field.name, None, &field.field_type)?);
                }
            }
        }
        Ok(Self { root, rules: Rules { dialect, may_retype, evolves: false, depth: 0 }, last_id })
    }

    pub fn len(&self) -> usize {
        self.root.valid.len()
    }

    pub fn bytes(&self) -> usize {
        self.root.bytes()
    }

    /// Marks a column as the source of a partition, whose type must stay. It gets `kind` if it has no type yet.
    pub fn pin(&mut self, name: &str, kind: Option<PrimitiveType>) -> Result<(), String> {
        let rules = Rules { evolves: true, ..self.rules };
        let column = self.root.child(name, &mut 0, rules).map_err(|refusal| refusal.to_string())?;
        column.is_pinned = true;
        if let (Cells::Unknown, Some(kind)) = (&column.cells, kind) {
            column.assume(Cells::of(kind));
        }
        Ok(())
    }

    /// Adds a row, or changes nothing and returns the reason.
    ///
    /// Nearly all records fit the columns, and are parsed once. Another is first tried on an empty copy of the
    /// columns, so that a bad record leaves no column behind.
    pub fn push(&mut self, envelope: &Envelope<'_>, content: Content<'_>) -> Result<(), String> {
        let rows = self.len();
        let Err(refusal) = push_row(&mut self.root, envelope, content, self.rules) else { return Ok(()) };
        self.root.resize(rows);
        if let Refusal::Bad(reason) = refusal {
            return Err(reason);
        }
        let rules = Rules { evolves: true, ..self.rules };
        let mut trial = self.root.empty_copy();
        push_row(&mut trial, envelope, content, rules).map_err(|refusal| refusal.to_string())?;
        if trial.count() > MOST_COLUMNS.max(self.root.count()) {
            return Err(format!("the table would have more than {MOST_COLUMNS} columns"));
        }
        push_row(&mut self.root, envelope, content, rules).map_err(|refusal| {
            self.root.resize(rows);
            refusal.to_string()
        })
    }

    pub fn seal(mut self) -> Result<Sealed> {
        if let Cells::Struct(columns) = &mut self.root.cells {
            columns.sort_by_key(|column| column.name.starts_with("_kafka_"));
        }
        let mut retyped = BTreeMap::new();
        let fields = self.root.fields(&mut self.last_id, &mut retyped);
        let schema = Schema::builder().with_fields(fields).build()?;
        let arrow = Arc::new(iceberg::arrow::schema_to_arrow_schema(&schema)?);
        let array = self.root.into_array(&arrow_schema::DataType::Struct(arrow.fields().clone()))?;
        let batch = RecordBatch::try_new(arrow, array.as_struct().columns().to_vec())?;
        Ok(Sealed { schema: Arc::new(schema), batch, retyped })
    }
}

fn push_row(
    root: &mut Column,
    envelope: &Envelope<'_>,
    content: Content<'_>,
    rules: Rules,
) -> Result<(), Refusal> {
    let mut hint = 0;
    let mut set = |root: &mut Column, name: &str, value: Option<Scalar<'_>>| match value {
        Some(value) => root.child(name, &mut hint, rules)?.push(value, rules),
        None => Ok(()),
    };
    match content {
        Content::Tombstone => {}
        Content::Json(bytes) => json::push_fields(root, bytes, rules)?,
        Content::Data(data) => data::push_fields(root, data, rules)?,
        Content::Rejected { reason, value } => {
            set(root, "reason", Some(Scalar::Text(reason)))?;
            set(root, "value", Some(Scalar::Bytes(value.unwrap_or_default())))?;
        }
    }
    set(root, PARTITION, Some(Scalar::Int(envelope.partition)))?;
    set(root, OFFSET, Some(Scalar::Long(envelope.offset)))?;
    set(root, TIMESTAMP, envelope.timestamp_ms.filter(|time| MILLIS.contains(time)).map(Scalar::Millis))?;
    set(root, KEY, envelope.key.map(Scalar::Bytes))?;
    if !envelope.headers.is_empty() {
        let list = root.child(HEADERS, &mut 0, rules)?;
        let header = list.element(rules)?;
        for (name, value) in &envelope.headers {
            header.begin_struct(rules)?;
            header.child("key", &mut 0, rules)?.push(Scalar::Text(name), rules)?;
            if let Some(value) = value {
                header.child("value", &mut 1, rules)?.push(Scalar::Bytes(value), rules)?;
            }
            header.end();
        }
        list.end();
    }
    root.end();
    Ok(())
}
