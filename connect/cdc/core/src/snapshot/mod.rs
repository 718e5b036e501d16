//! Decides which rows a snapshot reads, and what it sends. It does no I/O and reads no clock.
//!
//! The stream runs all the time, and tables are read one after the other:
//!
//! 1. A query reads the next chunk of keys. Its view has all changes that the stream has delivered, and maybe more.
//! 2. The chunk is held, and each further change of the stream is applied to it.
//! 3. When the stream has delivered all that the view saw, each row has its state at that point of the stream. The
//!    rows are sent, and the cursor moves with the same offset.
//!
//! So no snapshot row is older or newer than the changes around it. A row that appears behind the cursor arrives whole
//! through the stream, unless a key change leaves out its TOAST value. Such a row is read by its new key.
//!
//! If a chunk ends its table, the small tables behind it are read whole and held too. They are sent after it in their
//! order, so the tables that are done stay the first ones. One that cannot be sent is read again, as are those behind it.
//!
//! A table without a key is read by one query while the stream waits. So is an outbox, whose events have an order, and
//! it comes before all other tables.

mod outbox;
pub mod threads;
mod window;

use crate::{
    Change, Chunk, ChunkRange, Cursor, KeyMove, ListedTable, Operation, Row, Table, TableName, bugs::Bug,
};
use outbox::SentEvents;
use serde::{Deserialize, Serialize};
use std::{
    collections::{BTreeSet, HashMap, HashSet, VecDeque},
    sync::Arc,
};
use window::Window;

/// Moved keys are part of each offset. Past this size the table is read again instead.
const MOVED_BYTES_MAX: usize = 16 << 10;
/// The most small tables in a poll. PostgreSQL has a lock for each of them and their indexes at once.
pub const SMALL_TABLES_MAX: usize = 64;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct KnownTable {
    pub name: TableName,
    pub identity: String,
    pub has_key: bool,
    /// Its snapshot is due, and is that of an outbox.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_outbox: bool,
    /// The id of its current or last snapshot, if that is a resync.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub resync: Option<String>,
    #[serde(default)]
    pub foreign_keys: u32,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub successor: Option<u32>,
    /// A truncate was skipped since its last resync began, so its copies may be the only place with those rows.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub was_emptied: bool,
    /// Its deletes or dropped partitions were skipped at some time since its last resync began.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub was_archived: bool,
}

impl KnownTable {
    fn has_chunks(&self) -> bool {
        self.has_key && !self.is_outbox
    }
}

/// What a listed table gets.
#[derive(PartialEq, Eq)]
pub enum Demand {
    Nothing,
    /// One for each identity.
    Snapshot,
    /// The same, in the order of the inserts.
    Outbox,
    /// A snapshot from the start, with this id.
    Resync(String),
}

/// The part of the state that changes with each chunk.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Scan {
    /// The number of tables that need no snapshot any more. The other fields are about the next one.
    done: usize,
    rows: u64,
    cursor: Option<Cursor>,
    is_at_end: bool,
    moved: BTreeSet<Cursor>,
}

#[derive(Default)]
pub struct Snapshots {
    tables: Arc<[KnownTable]>,
    scan: Scan,
    window: Option<Window>,
    /// All rows of the tables that follow that of `window`. They count only as long as it is held.
    small_tables: VecDeque<Window>,
    /// The number of those that the last query has returned, if there was one.
    last_small_tables: Option<usize>,
    /// Tables without a key of which no record can have been sent before this session's query.
    untouched: HashSet<TableName>,
    /// Those of them whose query has begun. Changes that it saw are left out, because they would repeat rows.
    exact: HashSet<TableName>,
    /// Tables without a key whose inserts are left to a query that has not begun.
    deferred: HashSet<TableName>,
    outboxes: HashMap<TableName, SentEvents>,
    has_streamed: bool,
    is_query_open: bool,
    /// The held chunk is the first of such a query.
    is_query_new: bool,
    has_sent_rows: bool,
    /// Counts the restarts of the current table because of too many moved keys.
    pub restarts: u32,
}

pub struct SnapshotRows {
    pub table: Arc<Table>,
    pub rows: Vec<Row>,
    pub time_us: i64,
    /// True if the stream has delivered changes of the table since the query.
    pub follows_changes: bool,
    /// The id of the resync that ends with these rows.
    pub ended_resync: Option<String>,
    pub is_resync: bool,
    /// They are the first of the table, also if its query has had to start again.
    pub begins_read: bool,
    begins_table: bool,
    pub ends_table: bool,
    begins_all: bool,
    ends_all: bool,
}

impl SnapshotRows {
    /// Rows from the middle of a snapshot.
    pub fn of(Chunk { table, rows, time_us, .. }: Chunk) -> Self {
        Self {
            table,
            rows,
            time_us,
            follows_changes: false,
            ended_resync: None,
            is_resync: false,
            begins_read: false,
            begins_table: false,
            ends_table: false,
            begins_all: false,
            ends_all: false,
        }
    }

    /// The value of `source.snapshot` for one of the rows.
    pub fn marker(&self, is_first: bool, is_last: bool) -> &'static str {
        match (is_first && self.begins_table, is_last && self.ends_table) {
            (_, true) if self.ends_all => "last",
            (true, _) if self.begins_all => "first",
            (_, true) => "last_in_data_collection",
            (true, _) => "first_in_data_collection",
            _ => "true",
        }
    }
}

impl Snapshots {
    pub fn resume(tables: Vec<KnownTable>, scan: Scan) -> Option<Self> {
        let has_sent_rows = scan.done < tables.len() && (scan.done > 0 || scan.rows > 0);
        let resumed = Self { tables: tables.into(), scan, has_sent_rows, ..Self::default() };

        resumed.is_consistent().then_some(resumed)
    }

    /// It is the same `Arc` until it changes.
    pub fn tables(&self) -> &Arc<[KnownTable]> {
        &self.tables
    }

    /// Each table, with whether its snapshot has yet to end.
    pub fn progress(&self) -> impl Iterator<Item = (&KnownTable, bool)> {
        self.tables.iter().enumerate().map(|(place, table)| (table, place >= self.scan.done))
    }

    /// Sets a flag of a table.
    pub fn mark(&mut self, name: &TableName, set: fn(&mut KnownTable)) {
        let Some(place) = self.tables.iter().position(|table| table.name == *name) else { return };
        let mut marked = self.tables[place].clone();
        set(&mut marked);

        if marked != self.tables[place] {
            let mut tables = self.tables.to_vec();
            tables[place] = marked;
            self.tables = tables.into();
        }
    }

    pub fn mark_all_archived(&mut self) {
        if self.tables.iter().any(|table| !table.was_archived) {
            let marked = self.tables.iter().map(|table| KnownTable { was_archived: true, ..table.clone() });
            self.tables = marked.collect();
        }
    }

    pub fn emptied_tables(&self) -> Vec<TableName> {
        let emptied = self.tables.iter().filter(|table| table.was_emptied || table.was_archived);
        emptied.map(|table| table.name.clone()).collect()
    }

    pub fn scan(&self) -> &Scan {
        &self.scan
    }

    pub fn remaining(&self) -> usize {
        self.tables.len() - self.scan.done
    }

    pub fn current(&self) -> Option<&KnownTable> {
        self.tables.get(self.scan.done)
    }

    pub fn pauses_stream(&self) -> bool {
        self.is_query_open
    }

    pub fn describe(&self) -> String {
        let Some(table @ KnownTable { name, .. }) = self.current() else { return "complete".to_owned() };
        let Scan { done, rows, .. } = self.scan;
        let limit = if table.has_chunks() {
            ""
        } else {
            ", which one query reads: streaming waits, and a restart repeats it"
        };

        format!("{done} of {} tables are complete, and {rows} rows of {name}{limit}", self.tables.len())
    }

    /// Takes the captured tables.
    pub fn list(&mut self, mut listed: Vec<(ListedTable, Demand)>) {
        let places: HashMap<_, _> = self.tables.iter().map(|table| &table.name).zip(0..).collect();
        listed.sort_by(|(one, _), (other, _)| (one.has_key, &one.name).cmp(&(other.has_key, &other.name)));

        let mut ranked = Vec::new();
        self.deferred.clear();
        for (
            ListedTable {
                name,
                identity,
                has_key,
                is_streamed_whole,
                foreign_keys,
                successor,
                is_insert_only,
                ..
            },
            demand,
        ) in listed
        {
            let place: Option<usize> = places.get(&name).copied();
            let is_resync = matches!(demand, Demand::Resync(_));
            let same = place.filter(|place| self.tables[*place].identity == identity && !is_resync);
            let is_due = same.map_or(is_resync || !is_streamed_whole, |place| place >= self.scan.done);
            let is_pending = is_due && demand != Demand::Nothing;

            // An earlier version has planned it by its key. To change that in the middle of a table would repeat rows.
            let has_cursor =
                same.is_some_and(|place| !self.tables[place].is_outbox) && self.scan.cursor.is_some();
            let is_outbox = is_pending && demand == Demand::Outbox && !has_cursor;

            let was_emptied = !is_resync && place.is_some_and(|place| self.tables[place].was_emptied);
            let was_archived = !is_resync && place.is_some_and(|place| self.tables[place].was_archived);
            // It counts as known only once a resync has passed the doubt on.
            let successor =
                if is_resync { successor } else { place.and_then(|place| self.tables[place].successor) };
            let resync = match demand {
                Demand::Resync(id) => Some(id),
                _ => same.and_then(|place| self.tables[place].resync.clone()),
            };

            if is_pending && !has_key && !is_outbox {
                if is_insert_only {
                    self.deferred.insert(name.clone());
                } else if place.is_none() && !self.has_streamed {
                    self.untouched.insert(name.clone());
                }
            }
            ranked.push((
                (is_pending, !is_outbox, same.unwrap_or(usize::MAX)),
                KnownTable {
                    name,
                    identity,
                    has_key,
                    is_outbox,
                    resync,
                    foreign_keys,
                    successor,
                    was_emptied,
                    was_archived,
                },
            ));
        }
        ranked.sort_by_key(|(rank, _)| *rank);

        let done = ranked.partition_point(|((is_pending, ..), _)| !is_pending);
        let tables: Arc<[_]> = ranked.into_iter().map(|(_, table)| table).collect();
        if tables.get(done) != self.current() {
            self.begin_table(done);
        }

        self.scan.done = done;
        if tables != self.tables {
            self.tables = tables;
            self.small_tables.clear();
        }
        debug_assert!(self.is_consistent());
    }

    /// Records may have been sent that this session does not know. So every change must follow, even as a repetition.
    pub fn forget_session(&mut self) {
        self.window = None;
        self.small_tables.clear();
        self.is_query_open = false;
        self.has_streamed = true;
        self.untouched.clear();
        self.exact.clear();
        self.outboxes.clear();
    }

    /// Returns the query to run now.
    pub fn next_read(&self) -> Option<(TableName, ChunkRange)> {
        let table = self.current().filter(|_| self.window.is_none())?;
        let range = match self.scan.moved.first() {
            _ if !table.has_chunks() => ChunkRange::Whole,
            Some(key) if self.scan.is_at_end || self.moved_bytes() > MOVED_BYTES_MAX / 2 => {
                ChunkRange::At(key.clone())
            }
            _ => ChunkRange::After(self.scan.cursor.clone()),
        };

        Some((table.name.clone(), range))
    }

    /// Takes the answer to [`Snapshots::next_read`].
    pub fn hold(&mut self, range: ChunkRange, chunk: Chunk) {
        self.is_query_new = range == ChunkRange::Whole && !self.is_query_open;
        if range == ChunkRange::Whole {
            let name = &chunk.table.name;
            if self.current().is_some_and(|table| table.is_outbox) {
                self.outboxes.entry(name.clone()).or_default().add(&chunk.table, &chunk.rows);
            }
            self.exact.extend(self.untouched.take(name).or(self.deferred.take(name)));
            self.is_query_open = !chunk.is_last;
        }

        self.window = Some(Window::new(range, chunk));
        self.small_tables.clear();
        debug_assert!(self.is_consistent());
    }

    /// Follows [`Snapshots::hold`]. Returns the tables that can be sent with the chunk if they are small.
    pub fn next_small_tables(&self) -> Vec<TableName> {
        let is_last =
            |window: &Window| matches!(window.range, ChunkRange::After(_)) && window.chunk().is_last;
        if !self.window.as_ref().is_some_and(is_last) || !self.scan.moved.is_empty() {
            return Vec::new();
        }

        // The work for tables that do not fit is wasted, so it stays in proportion to those that did.
        let count = self.last_small_tables.map_or(usize::MAX, |count| 2 * count + 2).min(SMALL_TABLES_MAX);
        let following = self.tables[self.scan.done + 1..].iter().take(count);
        following.take_while(|table| table.has_chunks()).map(|table| table.name.clone()).collect()
    }

    /// Takes all rows of the first of these tables.
    pub fn hold_small_tables(&mut self, chunks: Vec<Chunk>) {
        let mut pairs = chunks.iter().zip(&self.tables[self.scan.done + 1..]);
        assert!(pairs.all(|(chunk, table)| chunk.is_last && chunk.table.name == table.name));

        self.last_small_tables = Some(chunks.len());
        self.small_tables =
            chunks.into_iter().map(|chunk| Window::new(ChunkRange::After(None), chunk)).collect();
    }

    fn find_small_table(&self, name: &TableName) -> Option<usize> {
        self.small_tables.iter().position(|window| window.chunk().table.name == *name)
    }

    /// Takes each change of the stream. Returns false if it must not be sent.
    pub fn admit(&mut self, change: &Change) -> bool {
        let name = &change.table.name;
        self.has_streamed = true;
        if self.remaining() > 0 {
            self.untouched.remove(name);
        }

        if self.current().is_some_and(|table| table.name == *name && table.has_chunks()) {
            if let Some(window) = &mut self.window {
                window.apply(change);
            }
            if let Some(key_move) = &change.key_move {
                self.follow(key_move);
            }
        } else if let Some(place) =
            self.find_small_table(name).filter(|_| !Bug::SendStaleSmallTable.is_active())
        {
            self.small_tables[place].apply(change);
            // Only the current table can remember a moved row.
            if change.key_move.is_some() {
                self.small_tables.truncate(place);
            }
        }

        let is_deferred =
            matches!(change.operation, Operation::Insert { .. }) && self.deferred.contains(name);
        let is_sent = self.outboxes.get_mut(name).is_some_and(|sent| sent.has(change));
        !(is_deferred || is_sent || (change.was_read && self.exact.contains(name)))
    }

    /// The name may now belong to other rows, as after a swap of two tables, so the held ones prove nothing.
    pub fn redefine(&mut self, name: &TableName) {
        if self.current().is_some_and(|table| table.name == *name) {
            self.window = None;
        } else if let Some(place) = self.find_small_table(name) {
            self.small_tables.truncate(place);
        }
    }

    /// The stream has delivered all that the held chunks saw. Returns the next rows to send now, until there are none.
    pub fn release(&mut self) -> Option<SnapshotRows> {
        let mut small_tables = std::mem::take(&mut self.small_tables);
        let window = self.window.take().filter(|window| !window.is_void)?;
        let follows_changes = window.has_seen_changes();
        let (range, Chunk { table, rows, cursor, is_last, time_us, .. }) = window.close();

        if let ChunkRange::At(key) = &range {
            self.scan.moved.remove(key);
        } else {
            self.scan.cursor = cursor.or(self.scan.cursor.take());
            self.scan.is_at_end = is_last;
        }

        let begins_table = self.scan.rows == 0;
        let ends_table = self.scan.is_at_end && self.scan.moved.is_empty();
        let is_resync = self.current().is_some_and(|table| table.resync.is_some());
        let ended_resync = self.current().filter(|_| ends_table).and_then(|table| table.resync.clone());
        self.scan.rows += rows.len() as u64;
        if ends_table {
            self.begin_table(self.scan.done + 1);
            self.window = small_tables.pop_front();
            self.small_tables = small_tables;
        }

        let begins_all = !self.has_sent_rows;
        let ends_all = self.remaining() == 0;
        self.has_sent_rows = !ends_all && (self.has_sent_rows || !rows.is_empty());

        debug_assert!(self.is_consistent());
        Some(SnapshotRows {
            table,
            rows,
            time_us,
            follows_changes,
            ended_resync,
            is_resync,
            begins_read: begins_table || self.is_query_new,
            begins_table,
            ends_table,
            begins_all,
            ends_all,
        })
    }

    /// Only the server can order keys. So until the scan ends, each moved row may be one that has escaped it.
    fn follow(&mut self, KeyMove { from, to }: &KeyMove) {
        let is_unread = self.scan.moved.remove(from) || !self.scan.is_at_end;
        if !is_unread || Bug::ForgetMovedRow.is_active() {
            return;
        }

        self.scan.moved.insert(to.clone());
        self.window.take_if(|window| matches!(&window.range, ChunkRange::At(key) if key == to));

        if self.moved_bytes() > MOVED_BYTES_MAX {
            let restarts = self.restarts + u32::from(self.scan.rows > 0);
            self.begin_table(self.scan.done);
            self.restarts = restarts;
        }
    }

    fn moved_bytes(&self) -> usize {
        self.scan.moved.iter().map(String::len).sum()
    }

    fn begin_table(&mut self, place: usize) {
        self.scan = Scan { done: place, ..Scan::default() };
        self.window = None;
        self.restarts = 0;
    }

    fn is_consistent(&self) -> bool {
        let Some(table) = self.current() else {
            return self.window.is_none() && self.scan == Scan { done: self.tables.len(), ..Scan::default() };
        };

        let has_work = !self.scan.is_at_end || !self.scan.moved.is_empty();
        let holds_own_rows =
            self.window.as_ref().is_none_or(|window| window.chunk().table.name == table.name);
        has_work
            && holds_own_rows
            && if table.has_chunks() { !self.is_query_open } else { self.scan.moved.is_empty() }
    }
}
