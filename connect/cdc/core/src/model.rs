//! Tables and their changes, as a database reports them.

use klamm_connect_core::{Field, Record, Struct, Value, evolution::Stamp};
use serde::{Deserialize, Serialize};
use std::{fmt, sync::Arc};

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct TableName {
    /// PostgreSQL's schema, or MySQL's database.
    pub namespace: String,
    pub table: String,
}

impl TableName {
    pub fn new(namespace: impl Into<String>, table: impl Into<String>) -> Self {
        Self { namespace: namespace.into(), table: table.into() }
    }
}

impl fmt::Display for TableName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{}", self.namespace, self.table)
    }
}

/// One version of a table's definition. Events share its `Arc` until the definition changes.
#[derive(Clone, Debug, PartialEq)]
pub struct Table {
    pub name: TableName,
    /// With Debezium's schemas, before column filters and masks. One that Debezium leaves out has
    /// [`UNKNOWN_TYPE`](klamm_connect_core::carried::UNKNOWN_TYPE).
    pub columns: Vec<Field>,
    /// The declared length of each column, as far as it is known. Hashes are cut to it.
    pub lengths: Vec<Option<u32>>,
    /// The columns of Debezium's record key, in its order, before `message.key.columns`.
    pub key: Vec<usize>,
    /// The required columns that are optional in the value all the same.
    pub relaxed: Vec<usize>,
    /// By generated column, in their order: the columns from which it is computed.
    pub inputs: Vec<(usize, Vec<String>)>,
    pub is_partition: bool,
    /// `None` if the ids of its columns are unknown.
    pub stamp: Option<Stamp>,
}

impl Table {
    pub(crate) fn is_same(one: &Arc<Self>, other: &Arc<Self>) -> bool {
        // A default of NaN differs from itself, but prints alike.
        Arc::ptr_eq(one, other) || one == other || format!("{one:?}") == format!("{other:?}")
    }
}

/// One value for each of [`Table::columns`], or a [pair](crate::carried).
pub type Row = Vec<Value>;

/// The key of a row, in a form that only the database's side reads. It is stored with the offset.
pub type Cursor = String;

#[derive(Clone, Debug, PartialEq)]
pub enum Operation {
    Insert {
        after: Row,
    },
    /// `before` has at least the key, if the key has changed.
    Update {
        before: Option<Row>,
        after: Row,
    },
    Delete {
        before: Row,
    },
    Truncate,
}

#[derive(Clone, Debug, PartialEq)]
pub struct Change {
    pub table: Arc<Table>,
    pub operation: Operation,
    /// From [`SourceBlock::value`](crate::SourceBlock::value).
    pub source: Struct,
    /// The columns of `after` that hold the placeholder, or else null, for an unchanged TOAST value.
    pub unavailable: Vec<usize>,
    /// Needed only if the key has changed and a column is unavailable.
    pub key_move: Option<Box<KeyMove>>,
    /// True on proof that this session's last [`ChunkRange::Whole`](crate::ChunkRange::Whole) of the table saw it.
    pub was_read: bool,
    /// The id in its `transaction` block, if that differs from the id of [`Event::Begin`].
    pub transaction_id: Option<String>,
}

impl Change {
    #[must_use]
    pub fn new(table: Arc<Table>, operation: Operation, source: Struct) -> Self {
        Self {
            table,
            operation,
            source,
            unavailable: Vec::new(),
            key_move: None,
            was_read: false,
            transaction_id: None,
        }
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct KeyMove {
    pub from: Cursor,
    pub to: Cursor,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Transaction {
    pub id: String,
    pub time_ms: i64,
}

#[derive(Clone, Debug, PartialEq)]
pub enum Event {
    Change(Change),
    /// Needed only with [`Config::has_transaction_metadata`](crate::Config). A session that resumes inside a
    /// transaction does not repeat it.
    Begin(Transaction),
    Commit(Transaction),
    /// A captured table was created, altered, renamed or dropped. The tables are listed again.
    Redefined(TableName),
    /// A foreign key may have changed rows of the table without events.
    Cascade(TableName),
    /// A schema change or a logical message, which is sent as it is.
    Record(Box<Record>),
}
