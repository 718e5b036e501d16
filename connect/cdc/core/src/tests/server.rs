//! A database whose commits are in the log before they are visible. A row has a key, a small and a TOAST value.

use crate::{source_block::field, *};
use klamm_connect_api::{Error, Notice, Position, Remarks, Result, async_trait};
use klamm_connect_core::{Kind, Problem, Settings, Struct, Value};
use parking_lot::Mutex;
use std::{collections::BTreeMap, sync::Arc, time::Duration};

pub const PLACEHOLDER: i64 = -1;
pub const KEYLESS: &str = "log";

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
    pub resumed_state: Option<String>,
}

impl State {
    pub fn content(&self, table: &str, position: usize) -> Content {
        self.log[..position]
            .iter()
            .rfind(|entry| entry.0 == table)
            .map(|entry| entry.2.clone())
            .unwrap_or_default()
    }

    fn call(&mut self) -> Result<()> {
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
    let key = if table == KEYLESS { vec![] } else { vec![0] };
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

    async fn open(&self, config: &Arc<Config>, resume: Option<Resume<'_>>, _: &Remarks) -> Result<Opened> {
        let mut state = self.0.lock();
        state.call()?;
        state.resumed_state = resume.and_then(|resume| resume.state).map(str::to_owned);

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
        state.call().map(|()| events)
    }

    fn offset(&self) -> Position {
        Position::from_iter([("lsn".to_owned(), self.position.into())])
    }

    fn state(&mut self) -> Option<Arc<str>> {
        Some(self.position.to_string().into())
    }

    fn confirm(&mut self, offset: &Position) {
        self.server.0.lock().confirmed = position_of(offset);
    }

    async fn tables(&mut self) -> Result<Vec<ListedTable>> {
        self.server.0.lock().call()?;
        let identity = self.server.0.lock().identity.clone();

        let listed = ["a", "b", KEYLESS].map(|table| ListedTable {
            identity: identity.clone(),
            ..ListedTable::new(TableName::new("s", table), table != KEYLESS)
        });
        Ok(listed.into_iter().filter(|table| self.config.filter.has_table(&table.name).unwrap()).collect())
    }

    async fn read_chunk(
        &mut self,
        name: &TableName,
        range: &ChunkRange,
        limits: Limits,
    ) -> Result<ChunkRead> {
        let mut state = self.server.0.lock();
        state.call()?;

        if self.keyless_cursor.is_none() {
            self.view = state.log.len() - state.invisible;
            if self.view < self.position || state.is_locked {
                return Ok(ChunkRead::Later(Notice { problem: "locked".into(), remedy: String::new() }));
            }
        }

        let after =
            |cursor: &Option<Cursor>| cursor.as_ref().map_or(0, |key| key.parse::<i64>().unwrap() + 1);
        let keys = match range {
            ChunkRange::After(cursor) => after(cursor)..=i64::MAX,
            ChunkRange::Whole => after(&self.keyless_cursor)..=i64::MAX,
            ChunkRange::At(key) => key.parse().unwrap()..=key.parse().unwrap(),
        };
        let content = state.content(&name.table, self.view);
        let found: Vec<_> = content.rows.range(keys).take(limits.rows).collect();

        let cursor = found.last().map(|(key, _)| key.to_string());
        let is_last = found.len() < limits.rows;
        if *range == ChunkRange::Whole {
            self.keyless_view = self.view;
            self.keyless_cursor = cursor.clone().filter(|_| !is_last);
        }

        let rows = found.into_iter().map(|(key, values)| row(*key, *values)).collect();
        let table = definition(&name.table, content.version);
        Ok(ChunkRead::Rows(Chunk { table, key: vec![0], rows, cursor, is_last, time_us: 0 }))
    }

    fn has_passed_chunk(&self) -> bool {
        self.position >= self.view
    }

    fn snapshot_source(&self, _: &TableName, time_us: i64) -> Struct {
        self.source.value(time_us, "", None, [])
    }
}
