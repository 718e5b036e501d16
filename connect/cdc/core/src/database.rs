//! The traits that a database implements.
//!
//! After [`Error::Retriable`](klamm_connect_api::Error::Retriable) from any call, the task drops the session and opens
//! another at the offset of the last successful read. Calls are cancelled only when the session is dropped.

use crate::{Config, Cursor, Event, Row, Table, TableName};
use klamm_connect_api::{Notice, Position, Remarks, Result, async_trait, ranges::RangeHash};
use klamm_connect_core::{Key, Problem, Settings, Struct};
use std::{sync::Arc, time::Duration};

pub struct Profile {
    pub classes: &'static [&'static str],
    /// Without those of [`settings`](crate::settings). A setting of Debezium that neither defines needs Java, and so
    /// does a word that a `Type::Choice` lacks.
    pub keys: &'static [Key],
    /// The include list and the exclude list of schemas or databases.
    pub namespace_lists: [Key; 2],
}

/// All settings arrive under their current names.
#[async_trait]
pub trait Database: Send + Sync {
    fn profile(&self) -> &Profile;

    /// Reports what is wrong with its own settings, and values that need Java. It does no I/O.
    fn check(&self, settings: &Settings) -> Vec<Problem>;

    /// Reports missing grants and server settings, and changes nothing.
    async fn probe(&self, config: &Arc<Config>) -> Vec<Problem>;

    /// Without `resume`, the stream begins now, or where an existing slot stands.
    async fn open(
        &self,
        config: &Arc<Config>,
        resume: Option<Resume<'_>>,
        remarks: &Remarks,
    ) -> Result<Opened>;

    async fn open_reader(&self, config: &Arc<Config>, resume: Resume<'_>) -> Result<Box<dyn RowReader>>;

    /// The monitor has a connection of its own, and runs also while the brokers are down.
    fn monitor(&self, config: &Arc<Config>) -> Box<dyn Monitor>;
}

#[derive(Clone, Copy)]
pub struct Resume<'a> {
    /// From [`Session::offset`], from Debezium, or from the user. It may not be stored yet.
    pub offset: &'a Position,
    /// The result of [`Session::state`] for exactly this offset. `None` if Debezium or the user wrote the offset.
    pub state: Option<&'a str>,
    /// The last result of [`Session::take_floor`]. It outlasts an edit of the offset.
    pub floor: Option<&'a Position>,
}

pub enum Opened {
    Session(Box<dyn Session>),
    /// The server provably cannot continue at the offset.
    PositionLost {
        /// It also names the position.
        cause: String,
    },
}

/// A call returns as soon as it reaches one of these limits, so it may exceed them by a row or a log event.
#[derive(Clone, Copy, Debug)]
pub struct Limits {
    pub rows: usize,
    /// As they arrive from the server.
    pub bytes: usize,
}

impl Limits {
    /// Subtracts a chunk.
    pub fn spend(&mut self, chunk: &Chunk) {
        self.rows = self.rows.saturating_sub(chunk.rows.len());
        self.bytes = self.bytes.saturating_sub(chunk.bytes);
    }

    #[must_use]
    pub fn is_spent(self) -> bool {
        self.rows == 0 || self.bytes == 0
    }
}

/// The log stream, and a second connection for queries. Minutes can pass between two calls.
#[async_trait]
pub trait Session: Send {
    /// Returns the events of captured tables that have arrived. It waits up to `wait` for the server's first message,
    /// and never for more. It returns no events if the stream has only moved on.
    async fn read(&mut self, limits: Limits, wait: Duration) -> Result<Vec<Event>>;

    /// Debezium's offset behind all that `read` has returned or passed over, also before the first read. The task adds
    /// the fields for snapshots and transaction metadata.
    fn offset(&self) -> Position;

    /// State that belongs to the offset and changes rarely, such as table definitions. Of a text that
    /// has only gained lines, as that of a [`Journal`](crate::journal::Journal), only these are stored.
    fn state(&mut self) -> Option<Arc<str>> {
        None
    }

    /// Returns the offset behind DDL that the stream has just passed, if a start before it without state is harmful.
    fn take_floor(&mut self) -> Option<Position> {
        None
    }

    /// The offset is stored, so the server may discard the log before it. It can be that of an earlier session.
    fn confirm(&mut self, _offset: &Position) {}

    /// Lists the captured tables. The stream has all changes of a listed table that a later chunk does not see.
    async fn tables(&mut self) -> Result<Vec<ListedTable>>;

    /// Reads rows in one consistent view. That view must see every transaction of which this session **or an earlier
    /// one** has returned or passed over a change of the table: a commit is in the log before it is visible.
    ///
    /// With [`Threads`](crate::Threads), each has such a view and `limits.rows`, and all share `limits.bytes`.
    async fn read_chunk(
        &mut self,
        table: &TableName,
        range: &ChunkRange,
        limits: Limits,
    ) -> Result<ChunkRead>;

    /// Follows a chunk at once. Reads all rows of as many of the first tables as fit into the limits together, in views
    /// like that of the chunk. It stops before a table that is large or has an obstacle, which `read_chunk` then gets.
    async fn read_small_tables(&mut self, tables: &[TableName], limits: Limits) -> Result<Vec<Chunk>>;

    /// True once `read` has returned every transaction that the last chunks saw. On an idle server this must become
    /// true at once, because each chunk waits for it.
    fn has_passed_chunk(&self) -> bool;

    /// The `source` block for snapshot rows, at the position of [`Session::offset`].
    fn snapshot_source(&self, table: &TableName, time_us: i64) -> Struct;
}

/// Reads rows without a stream, and changes nothing.
#[async_trait]
pub trait RowReader: Send {
    async fn tables(&mut self) -> Result<Vec<ListedTable>>;

    /// Like [`ChunkRange::After`]. It also returns the `source` block of the rows.
    async fn read(
        &mut self,
        table: &TableName,
        after: Option<&str>,
        limits: Limits,
    ) -> Result<(Chunk, Struct)>;

    /// See [`TableReader::hash`](klamm_connect_api::TableReader::hash).
    async fn hash(
        &mut self,
        table: &TableName,
        after: Option<&str>,
        rows: usize,
    ) -> Result<Option<RangeHash>>;

    /// True if each transaction that the last read saw lies before this offset.
    fn is_before(&self, offset: &Position) -> Result<bool>;
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ListedTable {
    pub name: TableName,
    /// The table gets a new snapshot when this changes, as when it leaves a publication and returns. It may be empty.
    pub identity: String,
    /// True if it can be read in chunks, by a unique key without NULL that updates and deletes carry.
    pub has_key: bool,
    pub is_partition: bool,
    /// Their names, or none while its definition is unknown.
    pub columns: Vec<String>,
    /// True on proof that the stream has had all its changes since it was created, so that it needs no snapshot.
    pub is_streamed_whole: bool,
    /// It was held back while it changed, so it needs a snapshot whatever `snapshot.mode` says.
    pub has_missed_changes: bool,
    /// Why it has this identity, if its topic may have older rows.
    pub cause: Option<String>,
    /// Set if it has taken the name of another table. It differs for each table that does so.
    pub successor: Option<u32>,
    /// Counts the changes of its foreign keys, around which a cascade can have had no [`Event::Cascade`].
    pub foreign_keys: u32,
    /// The server leaves out some of its rows or changes, beyond what the connector's settings say.
    pub is_filtered: bool,
    /// The stream has only its inserts and truncates.
    pub is_insert_only: bool,
    /// Why it is not sent, with the remedy. A [`Session`] does not list such a table.
    pub obstacle: Option<String>,
}

impl ListedTable {
    #[must_use]
    pub fn new(name: TableName, has_key: bool) -> Self {
        Self {
            name,
            has_key,
            is_partition: false,
            columns: Vec::new(),
            identity: String::new(),
            is_streamed_whole: false,
            has_missed_changes: false,
            cause: None,
            successor: None,
            foreign_keys: 0,
            is_filtered: false,
            is_insert_only: false,
            obstacle: None,
        }
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ChunkRange {
    /// The next rows in the server's order of the key. A cursor from another key, type or collation counts as `None`.
    After(Option<Cursor>),
    /// The row with the key of a [`KeyMove`](crate::KeyMove), if it exists.
    At(Cursor),
    /// The next rows of one query over a table without a key, or over an outbox in the order of its inserts. Only
    /// `offset`, `state`, `take_floor`, `confirm` and `snapshot_source` are called until its last chunk.
    Whole,
}

pub enum ChunkRead {
    Rows(Chunk),
    /// The stream must advance first. The task streams on, lists the tables and tries again. Users see the notice if
    /// this lasts.
    Later(Notice),
    /// The same for a cause that ends without the stream: the table is locked or gone, or a commit is not visible yet.
    Blocked(Notice),
}

#[derive(Clone, Debug)]
pub struct Chunk {
    /// The definition in the chunk's view.
    pub table: Arc<Table>,
    /// The columns by which it was read. Usually they are [`Table::key`].
    pub key: Vec<usize>,
    pub rows: Vec<Row>,
    /// The size of the rows as they have arrived.
    pub bytes: usize,
    /// The key of the last row, for [`ChunkRange::After`].
    pub cursor: Option<Cursor>,
    /// True if the view has no further row.
    pub is_last: bool,
    /// The server's time.
    pub time_us: i64,
}

#[async_trait]
pub trait Monitor: Send {
    /// Compares the stored offset with the server's log. After an error or a timeout, the task takes a new monitor.
    async fn measure(&mut self, stored: &Position) -> Result<LogHealth>;

    /// Runs a statement of the user. It can be called again after an error.
    async fn execute(&mut self, sql: &str) -> Result<()>;

    /// True if a new query of the table would wait for a lock. It can be called again after an error.
    async fn is_blocked(&mut self, _table: &TableName) -> Result<bool> {
        Ok(false)
    }

    /// Measures the log that the server keeps for a connector that does not run.
    async fn measure_idle(&mut self) -> Result<LogHealth> {
        Ok(LogHealth::default())
    }
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct LogHealth {
    /// The bytes of log behind the offset. It is 0 if an idle server has nothing more to send.
    pub lag_bytes: u64,
    /// The bytes of log that the server keeps only for this connector.
    pub retained_bytes: Option<u64>,
    /// Set if the server will soon purge the position.
    pub purge: Option<Notice>,
}
