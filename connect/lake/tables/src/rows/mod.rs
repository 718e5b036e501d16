//! The rows of the next commit, in columns that grow with the records.

mod alter;
pub mod cells;
mod column;
mod dialect;
mod expected;
mod fill;
mod growth;
mod memo;
mod migration;
mod misfits;
mod rules;
mod schemas;
mod sources;
mod stated;

use crate::{
    changes::Change,
    error::{Failure, Result},
    keys::Renames,
    values::parse_json,
};
use arrow_array::{RecordBatch, cast::AsArray};
use column::Column;
use growth::Growth;
use iceberg::spec::{PrimitiveType, Schema, SchemaRef, Type};
use klamm_connect_columns::{Cells, Datum, Primitive, Shape, Slot};
use klamm_connect_converters::json::{KEY_TYPES_HEADER, VALUE_TYPES_HEADER};
use klamm_connect_core::{
    common,
    evolution::{History, Role},
};
use std::{collections::HashSet, sync::Arc};

pub use dialect::Dialect;
pub use expected::Compared;
pub use fill::{NAMES, escape};
pub use memo::{MEMO_PROPERTY, Memo};
pub use migration::Migration;
pub use misfits::{MISFITS_OF_COLUMNS, Misfits, ROUNDED};
pub use rules::{ColumnRules, FixedType, LOWERCASE, RENAMES, TYPES};
pub use schemas::Background;
pub use stated::is_whole_event;

pub const PARTITION: &str = "_kafka_partition";
pub const OFFSET: &str = "_kafka_offset";
pub const TIMESTAMP: &str = "_kafka_timestamp";
pub const KEY: &str = "_kafka_key";
pub const HEADERS: &str = "_kafka_headers";
/// Has as JSON what the other columns do not hold.
pub const REST: &str = "_kafka_rest";
/// The position of a change in its database. Only a table of changes has these two.
pub const SOURCE_TIME: &str = "_kafka_source_ms";
pub const SOURCE_LSN: &str = "_kafka_source_lsn";
/// The columns of Kafka, in the order in which a row fills them.
pub const OWN: [&str; 7] = [PARTITION, OFFSET, TIMESTAMP, KEY, HEADERS, SOURCE_TIME, SOURCE_LSN];
/// The years 1 to 9999, which all readers have.
pub const MILLIS: std::ops::Range<i64> = -62_135_596_800_000..253_402_300_800_000;

/// The parts of a record beside its value.
#[derive(Clone, Default)]
pub struct Envelope<'a> {
    pub partition: i32,
    pub offset: i64,
    pub timestamp_ms: Option<i64>,
    pub key: Option<&'a [u8]>,
    pub headers: Vec<(&'a str, Option<&'a [u8]>)>,
}

impl<'a> Envelope<'a> {
    /// Returns the text of the last header with this name.
    pub fn header(&self, name: &str) -> Option<&'a str> {
        str::from_utf8(self.headers.iter().rfind(|header| header.0 == name)?.1?).ok()
    }
}

/// A value with the types of its schema.
pub struct Typed<'a> {
    pub shape: Shape,
    pub value: Datum<'a>,
}

#[derive(Clone, Copy)]
pub enum Content<'a> {
    Tombstone,
    Json(&'a [u8]),
    Typed(&'a Typed<'a>),
    /// Only for [`crate::changes::Changes`].
    Change(&'a Change<'a>),
    Rejected {
        reason: &'a str,
        value: Option<&'a [u8]>,
    },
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
    /// The record would add too many nulls to the waiting rows, or change their columns.
    Commit,
    /// The record has a fraction for a stored column of whole numbers, so [`Rows::mark_large`] must come first.
    LargeColumns,
    /// The primary key has other columns, by which the stored rows must be indexed.
    Aliases,
    /// Keys have several schema ids, and the schema of this one is not known yet.
    KeySchema(i32),
}

pub struct Rows {
    root: Column,
    growth: Growth,
    /// The positions of the columns in [`OWN`].
    own: [usize; OWN.len()],
    rest: usize,
    sources: Vec<sources::Source>,
    /// Recent schemas, whose columns exist.
    declared: Vec<Arc<[Slot]>>,
    history: Option<History>,
    /// See [`Memo::former_names`].
    former_names: Renames,
    settled: Vec<schemas::Settled>,
    /// That of the last record, if its source has stated the columns.
    placement: Option<Arc<stated::Placement>>,
    /// No row of the table is from a later record.
    pub newest_ms: i64,
    now_ms: i64,
    /// Not all rows are tombstones.
    has_values: bool,
    last_id: i32,
}

pub struct Sealed {
    pub schema: SchemaRef,
    pub batch: RecordBatch,
    pub memo: Memo,
    pub misfits: Misfits,
    /// The commit must rewrite all files with it.
    pub migration: Option<Migration>,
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

impl<'a> Content<'a> {
    /// `typed` is what [`crate::values::Values::decode`] has made of `raw`.
    pub fn of(typed: Option<&'a Typed<'a>>, raw: Option<&'a [u8]>) -> Self {
        match typed {
            Some(typed) if typed.value.is_null() => Self::Tombstone,
            Some(typed) => Self::Typed(typed),
            None => raw.map_or(Self::Tombstone, Self::Json),
        }
    }
}

impl Rows {
    pub fn new(schema: &Schema, last_id: i32, dialect: Dialect, may_retype: bool) -> Result<Self> {
        let root = column::of_type("", &Type::Struct(schema.as_struct().clone()))?;
        let columns = column::count_below(&root);
        let mut rows = Self {
            root,
            growth: Growth::new(dialect, may_retype, columns),
            own: Default::default(),
            rest: 0,
            sources: Vec::new(),
            declared: Vec::new(),
            history: None,
            former_names: Renames::new(),
            settled: Vec::new(),
            placement: None,
            newest_ms: i64::MAX,
            now_ms: crate::now_ms(),
            has_values: false,
            last_id,
        };

        let first = first_schema()?;
        rows.own = OWN.map(|name| {
            rows.reserve(
                name,
                first.field_by_name(name).and_then(|field| field.field_type.as_primitive_type().cloned()),
            )
        });
        rows.rest = rows.reserve(REST, None);

        let rest = &rows.root.children()[rows.rest];
        if !column::is_untyped(rest) && rest.cells.primitive() != Some(Primitive::String) {
            return Err(Failure::Fatal(format!("the column `{REST}` must be a string")));
        }
        Ok(rows)
    }

    /// The columns with these ids get no type that needs a new id.
    pub fn keep_whole(&mut self, ids: &HashSet<i32>) {
        column::mark(&mut self.root, ids, |notes| notes.keeps_id = true);
    }

    /// Takes the ids of the columns whose stored numbers a double may round.
    pub fn mark_large(&mut self, ids: &HashSet<i32>) {
        column::mark(&mut self.root, ids, |notes| notes.is_large = true);
        self.growth.knows_large = true;
    }

    pub fn len(&self) -> usize {
        self.root.rows()
    }

    pub fn bytes(&self) -> usize {
        self.root.bytes()
    }

    /// Adds a row, unless the value cannot be read or the caller must do something first.
    pub fn push(&mut self, envelope: &Envelope<'_>, content: Content<'_>) -> Result<(), Unfit> {
        let value = match content {
            Content::Tombstone => Datum::Object(Vec::new()),
            Content::Json(bytes) => parse_json(bytes).map_err(|reason| Unfit::Bad(reason.0))?,
            Content::Typed(typed) => return self.append(envelope, typed, None),
            Content::Change(_) => return Err(Unfit::Bad("the table takes no change events".to_owned())),
            Content::Rejected { reason, value } => Datum::Object(vec![
                ("reason".into(), Datum::Text(reason.into())),
                ("value".into(), Datum::Bytes(value.unwrap_or_default().into())),
            ]),
        };
        self.append(envelope, &Typed { shape: Shape::Any, value }, None)
    }

    pub fn push_change(
        &mut self,
        envelope: &Envelope<'_>,
        row: &Typed<'_>,
        change: &Change<'_>,
    ) -> Result<(), Unfit> {
        self.set_role(Role::Replica);

        // The commit may have to note a value that it does not find.
        if self.len() == 0 {
            self.reserve(REST, Some(PrimitiveType::String));
        }
        self.append(envelope, row, Some(change))
    }

    fn append(
        &mut self,
        envelope: &Envelope<'_>,
        row: &Typed<'_>,
        change: Option<&Change<'_>>,
    ) -> Result<(), Unfit> {
        let rows = self.len();
        self.growth.has_rows = rows > 0;
        self.growth.mismatch = None;

        let filled = self.fill(envelope, row, change).map_err(Unfit::Needs);
        let checked =
            filled.and_then(|()| self.growth.mismatch.take().map_or(Ok(()), |path| Err(refusal(&path))));
        checked.inspect_err(|_| self.root.resize(rows))
    }

    fn fill(
        &mut self,
        envelope: &Envelope<'_>,
        row: &Typed<'_>,
        change: Option<&Change<'_>>,
    ) -> Result<(), Need> {
        self.growth.has_memory()?;
        let updated = self.prepare_columns(envelope, row, change)?;
        let row = updated.as_ref().unwrap_or(row);
        let mut rest = self.growth.push_members(&mut self.root, row.value.members(), 0)?;
        self.fill_sources(&row.value)?;

        // The limit of columns is only for the fields of records.
        let columns = std::mem::take(&mut self.growth.columns);
        let filled = self.fill_own(envelope, row.shape != Shape::Any, change, &mut rest);
        self.growth.columns += columns;
        filled?;

        if !matches!(row.value, Datum::Object(_)) {
            self.growth.count_misfit(misfits::NO_FIELDS, &self.root);
            rest.add("$value", &row.value.to_string());
        }
        if let Some(json) = rest.finish() {
            self.growth.push(&mut self.root.children_mut()[self.rest], &Datum::Text(json.into()), 1)?;
        }
        self.root.end();
        self.has_values |= !row.value.members().is_empty();
        Ok(())
    }

    fn fill_own(
        &mut self,
        envelope: &Envelope<'_>,
        is_typed: bool,
        change: Option<&Change<'_>>,
        rest: &mut fill::Members,
    ) -> Result<(), Need> {
        // The columns have the types already. A bad record keeps them for its replay.
        let is_kept =
            |header: &&(&str, _)| !is_typed || ![KEY_TYPES_HEADER, VALUE_TYPES_HEADER].contains(&header.0);
        let values = [
            Some(Datum::Long(envelope.partition.into())),
            Some(Datum::Long(envelope.offset)),
            envelope.timestamp_ms.map(|millis| Datum::Timestamp(i128::from(millis) * 1_000_000)),
            envelope.key.map(|key| Datum::Bytes(key.into())),
            (!envelope.headers.is_empty())
                .then(|| Datum::List(envelope.headers.iter().filter(is_kept).map(header).collect())),
            change.map(|change| Datum::Long(change.position().time_ms)),
            change.map(|change| Datum::Long(change.position().lsn)),
        ];

        for (at, value) in values.iter().enumerate() {
            if let Some(value) = value
                && let Some(json) = self.growth.push(&mut self.root.children_mut()[self.own[at]], value, 1)?
            {
                rest.add(&OWN[at].replace("_kafka_", "$"), &json);
            }
        }
        Ok(())
    }

    pub fn seal(mut self) -> Result<Sealed> {
        self.complete_sources()?;
        self.add_findings();
        if self.growth.needs_rest {
            self.reserve(REST, Some(PrimitiveType::String));
        }
        if let Cells::Struct(columns) = &mut self.root.cells {
            columns.sort_by_key(|column| column.name.starts_with("_kafka_"));
        }

        let fields = column::fields(&mut self.root, &mut self.last_id);
        let memo = Memo {
            row: memo::KnownColumn::of(&self.root, self.growth.dialect),
            history: self.history,
            former_names: self.former_names,
        };
        let schema = Schema::builder().with_fields(fields).build()?;
        let arrow = Arc::new(iceberg::arrow::schema_to_arrow_schema(&schema)?);
        let array = self.root.into_array(&arrow_schema::DataType::Struct(arrow.fields().clone()))?;
        let batch = RecordBatch::try_new(arrow, array.as_struct().columns().to_vec())?;
        Ok(Sealed { schema: Arc::new(schema), batch, memo, misfits: self.growth.misfits, migration: None })
    }
}

fn refusal(path: &str) -> Unfit {
    Unfit::Bad(format!(
        "the column `{path}` cannot hold the value, and cannot change: its type is fixed, it partitions the table, or \
         the table is too large for a rewrite. Set {}={path}:string. For null in the cell and the value in `{REST}`, \
         add {} to {}",
        TYPES.name,
        misfits::MISMATCH.cause,
        common::ACCEPTED_CHANGES.name
    ))
}

fn header<'a>(&(name, value): &(&'a str, Option<&'a [u8]>)) -> Datum<'a> {
    let value = value.map_or(Datum::Null, |value| Datum::Bytes(value.into()));
    Datum::Object(vec![("key".into(), Datum::Text(name.into())), ("value".into(), value)])
}
