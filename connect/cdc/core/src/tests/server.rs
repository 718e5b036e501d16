//! A database whose commits are in the log before they are visible. A row has a key, a small and a TOAST value.

use crate::{
    journal::{Journal, MapEdit},
    source_block::field,
    *,
};
use klamm_connect_api::{Error, Notice, Position, Remarks, Result, async_trait};
use klamm_connect_core::{Kind, Problem, Settings, Struct, Value};
use parking_lot::Mutex;
use std::{collections::BTreeMap, sync::Arc, time::Duration};

pub const PLACEHOLDER: i64 = -1;
pub const KEYLESS: &str = "log";

const ROW_BYTES: usize = 24;

pub type Rows = BTreeMap<i64, [i64; 2]>;

#[derive(Clone, Copy)]
pub enum Statement {
    Insert(i64),
    Update { from: i64, to: i64, keeps_toast: bool },
    Delete(i64),
    Truncate,
    Alter,
}

#[derive(Clone, Default)]
pub struct Content {
    pub rows: Rows,
    pub version: usize,
}

#[derive(Default)]
pub struct State {
    /// Each statement, with its table's content after it.
    pub log: Vec<(&'static str, Statement, Content)>,
    pub invisible: usize,
    pub purged: usize,
    pub confirmed: usize,
    pub is_locked: bool,
    pub is_stalled: bool,
    /// The connection fails at this call from now.
    pub failure: Option<usize>,
    /// Of all tables.
    pub identity: String,
    /// The last line of the state.
    pub resumed_state: Option<String>,
    /// Tables beside `a`, `b` and [`KEYLESS`]. They have no key if their name begins like that.
    pub more_tables: Vec<&'static str>,
    /// If there are any, they are the state. A table's definition changes with its snapshot and with its first change.
    pub definitions: BTreeMap<String, String>,
    pub calls: usize,
}

impl State {
    pub fn content(&self, table: &str, position: usize) -> Content {
        self.log[..position]
            .iter()
            .rfind(|entry| entry.0 == table)
            .map(|entry| entry.2.clone())
            .unwrap_or_default()
    }

    fn extend_definition(&mut self, table: &str, word: &str) {
        if let Some(text) = self.definitions.get_mut(table).filter(|text| !text.contains(word)) {
            text.push_str(word);
        }
    }

    fn call(&mut self) -> Result<()> {
        self.calls += 1;
        let fails = self.failure == Some(0);
        self.failure = self.failure.and_then(|calls| calls.checked_sub(1));
        if fails { Err(Error::Retriable("connection reset".into())) } else { Ok(()) }
    }
}

#[derive(Clone, Default)]
pub struct Server(pub Arc<Mutex<State>>);

impl Server {
    /// Ignores a statement that matches no row or repeats a key.
    pub fn run(&self, table: &'static str, statement: Statement) {
        let mut state = self.0.lock();
        let fresh = state.log.len() as i64;
        let Content { mut rows, mut version } = state.content(table, state.log.len());

        match statement {
            Statement::Insert(key) if !rows.contains_key(&key) => drop(rows.insert(key, [fresh; 2])),
            Statement::Delete(key) if rows.remove(&key).is_some() => {}
            Statement::Update { from, to, keeps_toast } if from == to || !rows.contains_key(&to) => {
                let Some([_, toast]) = rows.remove(&from) else { return };
                rows.insert(to, [fresh, if keeps_toast { toast } else { fresh }]);
            }
            Statement::Truncate => rows.clear(),
            Statement::Alter => version += 1,
            _ => return,
        }
        state.log.push((table, statement, Content { rows, version }));
    }

    pub fn fill(&self, table: &'static str, keys: impl Iterator<Item = i64>) {
        keys.for_each(|key| self.run(table, Statement::Insert(key)));
    }
}

pub fn position_of(offset: &Position) -> usize {
    offset["lsn"].as_u64().unwrap() as usize
}

fn definition(table: &str, version: usize) -> Arc<Table> {
    let columns = ["id", &format!("v{version}"), "toast"].map(|name| field(name, Kind::Int64, true)).into();
    let key = if table.starts_with(KEYLESS) { vec![] } else { vec![0] };
    Arc::new(Table {
        name: TableName::new("s", table),
        columns,
        lengths: Vec::new(),
        key,
        relaxed: Vec::new(),
        inputs: Vec::new(),
        is_partition: false,
        stamp: None,
    })
}

fn row(key: i64, [small, toast]: [i64; 2]) -> Row {
    [key, small, toast].map(Value::Int64).into()
}

#[async_trait]
impl Database for Server {
    fn profile(&self) -> &Profile {
        &Profile { classes: &["Simulated"], keys: &[], namespace_lists: settings::SCHEMA_LISTS }
    }

    fn check(&self, _: &Settings) -> Vec<Problem> {
        Vec::new()
    }

    async fn probe(&self, _: &Arc<Config>) -> Vec<Problem> {
        Vec::new()
    }

    async fn open(
        &self,
        config: &Arc<Config>,
        resume: Option<Resume<'_>>,
        remarks: &Remarks,
    ) -> Result<Opened> {
        let mut state = self.0.lock();
        state.call()?;
        state.resumed_state = resume.and_then(|resume| resume.state?.lines().last()).map(str::to_owned);

        let position = resume.map_or(state.log.len(), |resume| position_of(resume.offset));
        if position < state.purged.max(state.confirmed) {
            return Ok(Opened::PositionLost { cause: format!("{position} is purged") });
        }

        let source = SourceBlock::new(config, "simulated", &[]);
        let server = self.clone();
        Ok(Opened::Session(Box::new(Connection {
            server,
            config: config.clone(),
            source,
            position,
            view: 0,
            keyless_view: 0,
            keyless_cursor: None,
            threads: Threads::new(config, remarks),
            positions: String::new(),
            journal: Journal::default(),
        })))
    }

    async fn open_reader(&self, _: &Arc<Config>, _: Resume<'_>) -> Result<Box<dyn RowReader>> {
        unreachable!("the task opens no reader")
    }

    fn monitor(&self, _: &Arc<Config>) -> Box<dyn Monitor> {
        Box::new(self.clone())
    }
}

#[async_trait]
impl Monitor for Server {
    async fn execute(&mut self, sql: &str) -> Result<()> {
        Err(Error::Fatal(format!("{sql} is denied")))
    }

    async fn measure(&mut self, stored: &Position) -> Result<LogHealth> {
        let lag_bytes = (self.0.lock().log.len() - position_of(stored)) as u64;
        Ok(LogHealth { lag_bytes, retained_bytes: Some(lag_bytes), purge: None })
    }
}

struct Connection {
    server: Server,
    config: Arc<Config>,
    source: SourceBlock,
    position: usize,
    view: usize,
    keyless_view: usize,
    keyless_cursor: Option<Cursor>,
    threads: Threads<()>,
    /// The state, with a line for each recent position.
    positions: String,
    journal: Journal<BTreeMap<String, String>>,
}

/// The chunk ends after `limit` of the rows.
fn chunk(table: &str, content: &Content, rows: impl Iterator<Item = i64>, limit: usize) -> Chunk {
    let keys: Vec<_> = rows.take(limit).collect();
    Chunk {
        table: definition(table, content.version),
        key: vec![0],
        rows: keys.iter().map(|key| row(*key, content.rows[key])).collect(),
        bytes: keys.len() * ROW_BYTES,
        cursor: keys.last().map(i64::to_string),
        is_last: keys.len() < limit,
        time_us: 0,
    }
}

impl Connection {
    fn event(&self, (table, statement, content): &(&str, Statement, Content)) -> Option<Event> {
        let source = self.source.value(0, "", None, []);
        let mut change = Change::new(definition(table, content.version), Operation::Truncate, source);
        change.was_read = *table == KEYLESS && self.position < self.keyless_view;

        change.operation = match *statement {
            Statement::Alter => return None,
            Statement::Truncate => Operation::Truncate,
            Statement::Insert(key) => Operation::Insert { after: row(key, content.rows[&key]) },
            Statement::Delete(key) => Operation::Delete { before: row(key, [0; 2]) },
            Statement::Update { from, to, keeps_toast } => {
                let mut after = row(to, content.rows[&to]);
                if keeps_toast {
                    after[2] = Value::Int64(PLACEHOLDER);
                    change.unavailable = vec![2];
                    change.key_move =
                        (from != to).then(|| KeyMove { from: from.to_string(), to: to.to_string() }.into());
                }
                Operation::Update { before: (from != to).then(|| row(from, [0; 2])), after }
            }
        };
        self.config.filter.has_table(&change.table.name).unwrap().then_some(Event::Change(change))
    }
}

#[async_trait]
impl Session for Connection {
    async fn read(&mut self, limits: Limits, wait: Duration) -> Result<Vec<Event>> {
        assert!(self.keyless_cursor.is_none());
        tokio::time::sleep(wait).await;
        let mut state = self.server.0.lock();

        let mut events = Vec::new();
        for entry in state.log[self.position..].iter().take(if state.is_stalled { 0 } else { limits.rows }) {
            events.extend(self.event(entry));
            self.position += 1;
        }
        for event in &events {
            if let Event::Change(change) = event {
                state.extend_definition(&change.table.name.table, "streamed");
            }
        }
        state.call().map(|()| events)
    }

    fn offset(&self) -> Position {
        Position::from_iter([("lsn".to_owned(), self.position.into())])
    }

    fn state(&mut self) -> Option<Arc<str>> {
        let definitions = &self.server.0.lock().definitions;
        if !definitions.is_empty() {
            return Some(self.journal.update(
                |copy| Some(MapEdit::follow(copy, definitions)).filter(|edit| !edit.is_empty()),
                || (serde_json::to_string(definitions).unwrap(), definitions.clone()),
            ));
        }

        let line = self.position.to_string();
        if self.positions.is_empty() || self.position.is_multiple_of(2) {
            self.positions = line;
        } else if self.positions.lines().last() != Some(&line) {
            self.positions += &format!("\n{line}");
        }
        Some(self.positions.as_str().into())
    }

    fn confirm(&mut self, offset: &Position) {
        self.server.0.lock().confirmed = position_of(offset);
    }

    async fn tables(&mut self) -> Result<Vec<ListedTable>> {
        self.server.0.lock().call()?;
        let identity = self.server.0.lock().identity.clone();

        let more = self.server.0.lock().more_tables.clone();

        let listed = ["a", "b", KEYLESS].into_iter().chain(more).map(|table| ListedTable {
            identity: identity.clone(),
            ..ListedTable::new(TableName::new("s", table), !table.starts_with(KEYLESS))
        });
        Ok(listed.filter(|table| self.config.filter.has_table(&table.name).unwrap()).collect())
    }

    async fn read_chunk(
        &mut self,
        name: &TableName,
        range: &ChunkRange,
        limits: Limits,
    ) -> Result<ChunkRead> {
        let after =
            |cursor: &Option<Cursor>| cursor.as_ref().map_or(0, |key| key.parse::<i64>().unwrap() + 1);
        let keys = match range {
            ChunkRange::After(cursor) => after(cursor)..=i64::MAX,
            ChunkRange::Whole => after(&self.keyless_cursor)..=i64::MAX,
            ChunkRange::At(key) => key.parse().unwrap()..=key.parse().unwrap(),
        };
        let (count, each) =
            self.threads.divide(limits, Some(ROW_BYTES), matches!(range, ChunkRange::After(Some(_))));

        let (content, later) = {
            let mut state = self.server.0.lock();
            state.call()?;

            if self.keyless_cursor.is_none() {
                self.view = state.log.len() - state.invisible;
                if self.view < self.position || state.is_locked {
                    return Ok(ChunkRead::Later(Notice { problem: "locked".into(), remedy: String::new() }));
                }
            }
            state.extend_definition(&name.table, "read");

            // Further threads see the commits that the first query does not.
            let content = state.content(&name.table, self.view);
            if count > 1 {
                self.view = state.log.len();
            }
            (content, state.content(&name.table, self.view))
        };

        let mut first =
            chunk(&name.table, &content, content.rows.range(keys.clone()).map(|row| *row.0), each.rows);
        let parts = self.threads.start(count, each.rows, |_, Slice { offset, limit }| {
            let mut found = later.rows.range(keys.clone()).map(|row| *row.0).skip(offset).take(limit);
            let after = found.next().map(|key| key.to_string());
            let part = after.map(|after| Part { after, chunk: chunk(&name.table, &later, found, each.rows) });
            async { Ok(((), part)) }
        });
        self.threads.extend(&mut first, parts).await;

        if *range == ChunkRange::Whole {
            self.keyless_view = self.view;
            self.keyless_cursor = first.cursor.clone().filter(|_| !first.is_last);
        }
        Ok(ChunkRead::Rows(first))
    }

    async fn read_small_tables(&mut self, names: &[TableName], mut limits: Limits) -> Result<Vec<Chunk>> {
        let mut state = self.server.0.lock();
        state.call()?;

        let mut chunks = Vec::new();
        for name in names {
            let content = state.content(&name.table, self.view);
            let chunk = chunk(&name.table, &content, content.rows.keys().copied(), limits.rows);
            if !chunk.is_last {
                break;
            }
            state.extend_definition(&name.table, "read");
            limits.spend(&chunk);
            chunks.push(chunk);
        }
        Ok(chunks)
    }

    fn has_passed_chunk(&self) -> bool {
        self.position >= self.view
    }

    fn snapshot_source(&self, _: &TableName, time_us: i64) -> Struct {
        self.source.value(time_us, "", None, [])
    }
}
