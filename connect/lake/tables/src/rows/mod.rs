//! The rows of the next commit, in columns that grow with the records.

mod arrow;
mod column;
mod data;
mod json;
mod rules;
mod scalar;

use crate::error::Result;
use arrow_array::{RecordBatch, cast::AsArray};
use column::{Cells, Column};
use iceberg::spec::{PrimitiveType, Schema, SchemaRef, Type};
use klamm_connect_core::Data;
use rules::{MOST_NULLS, Refusal, Rules};
use scalar::Scalar;
use std::{
    cell::Cell,
    collections::{BTreeMap, HashSet},
    sync::Arc,
};

pub use rules::Dialect;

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

/// The reason why a record was not added.
#[derive(Debug, PartialEq, Eq)]
pub enum Unfit {
    Bad(String),
    /// The caller does this, and offers the record again.
    Needs(Need),
}

#[derive(Debug, PartialEq, Eq)]
pub enum Need {
    /// The record would add too many nulls to the waiting rows.
    Commit,
    /// The record has a fraction for a stored column of whole numbers, so [`Rows::mark_large`] must come first.
    LargeColumns,
}

pub struct Rows {
    root: Column,
    dialect: Dialect,
    may_retype: bool,
    knows_large: bool,
    /// Only those that [`MOST_NULLS`] limits.
    nulls: usize,
    last_id: i32,
}

pub struct Sealed {
    pub schema: SchemaRef,
    pub batch: RecordBatch,
    /// For each column that went from whole numbers to fractions, its new id and its former one.
    pub retyped: BTreeMap<i32, i32>,
}

/// True if a double may round the number.
pub fn is_large(number: i64) -> bool {
    number.unsigned_abs() > 1 << f64::MANTISSA_DIGITS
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

impl From<Refusal> for Unfit {
    fn from(refusal: Refusal) -> Self {
        Self::Bad(refusal.to_string())
    }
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
        Ok(Self { root, dialect, may_retype, knows_large: false, nulls: 0, last_id })
    }

    fn rules<'a>(&self, nulls_left: &'a Cell<usize>) -> Rules<'a> {
        Rules { dialect: self.dialect, may_retype: self.may_retype, evolves: true, depth: 0, nulls_left }
    }

    /// The columns with these ids never become doubles.
    pub fn keep_whole(&mut self, ids: &HashSet<i32>) {
        self.root.keep_whole(ids);
    }

    /// Takes the ids of the columns whose stored numbers a double may round.
    pub fn mark_large(&mut self, ids: &HashSet<i32>) {
        self.keep_whole(ids);
        self.knows_large = true;
    }

    pub fn len(&self) -> usize {
        self.root.valid.len()
    }

    pub fn bytes(&self) -> usize {
        self.root.bytes()
    }

    /// Marks a column as the source of a partition, whose type must stay. It gets `kind` if it has no type yet.
    pub fn pin(&mut self, name: &str, kind: Option<PrimitiveType>) -> Result<(), String> {
        self.pinned(name, kind).map(drop)
    }

    /// Keeps the name of a partition field from the records. Without `kind`, the table gets no such column.
    pub fn reserve(&mut self, name: &str, kind: Option<PrimitiveType>) -> Result<(), String> {
        self.pinned(name, kind).map(|column| column.is_reserved = true)
    }

    fn pinned(&mut self, name: &str, kind: Option<PrimitiveType>) -> Result<&mut Column, String> {
        let unlimited = Cell::new(usize::MAX);
        let rules = self.rules(&unlimited);
        let column = self.root.child(name, &mut 0, rules).map_err(|refusal| refusal.to_string())?;
        column.is_pinned = true;
        if let (Cells::Unknown, Some(kind)) = (&column.cells, kind) {
            column.assume(Cells::of(kind));
        }
        Ok(column)
    }

    /// Adds a row, or changes nothing and returns the reason.
    ///
    /// Nearly all records fit the columns, and are parsed once. Another is first tried on an empty copy of the
    /// columns, so that a bad record leaves no column behind.
    pub fn push(&mut self, envelope: &Envelope<'_>, content: Content<'_>) -> Result<(), Unfit> {
        if self.nulls > MOST_NULLS {
            return Err(Unfit::Needs(Need::Commit));
        }
        match self.append(envelope, content, false) {
            Err(Refusal::Evolves) => self.try_on_copy(envelope, content)?,
            outcome => return Ok(outcome?),
        }
        Ok(self.append(envelope, content, true)?)
    }

    fn append(
        &mut self,
        envelope: &Envelope<'_>,
        content: Content<'_>,
        evolves: bool,
    ) -> Result<(), Refusal> {
        // A record that changes the columns has passed the limits on the copy.
        let most = if evolves { usize::MAX } else { MOST_NULLS };
        let (rows, left) = (self.len(), Cell::new(most));
        let rules = Rules { evolves, ..self.rules(&left) };
        push_row(&mut self.root, envelope, content, rules).inspect_err(|_| self.root.resize(rows))?;
        self.nulls += most - left.get();
        Ok(())
    }

    fn try_on_copy(&self, envelope: &Envelope<'_>, content: Content<'_>) -> Result<(), Unfit> {
        let mut copy = self.root.empty_copy();
        push_row(&mut copy, envelope, content, self.rules(&Cell::new(MOST_NULLS)))?;
        let (before, after) = (self.root.count(), copy.count());
        if after > MOST_COLUMNS.max(before) {
            Err(Unfit::Bad(format!("the table would have more than {MOST_COLUMNS} columns")))
        } else if (after - before) * self.root.longest() > MOST_NULLS {
            Err(Unfit::Needs(Need::Commit))
        } else if copy.has_retyped() && !self.knows_large {
            Err(Unfit::Needs(Need::LargeColumns))
        } else {
            Ok(())
        }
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
    rules: Rules<'_>,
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
