//! Keeps the [`TableState`] of each table that the sink evolves, in the table `klamm_columns` of the same schema.

use super::{state::TableState, table::Table};
use crate::database::{Cause, Connection, Dialect, Failure, Statement, TableName};
use klamm_connect_api::{HISTORY_TABLE, Remarks};
use klamm_connect_core::evolution::{Difference, Finding};
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

pub struct Histories {
    connector: String,
    reviewed_ms: i64,
    remarks: Remarks,
    known: BTreeMap<TableName, Arc<TableState>>,
    /// The schemas in which the user may not store a history. Theirs are only in memory.
    refused: BTreeSet<String>,
}

fn store_of(schema: &str) -> TableName {
    TableName { schema: schema.to_owned(), name: HISTORY_TABLE.to_owned() }
}

fn creation(dialect: Dialect, schema: &str) -> String {
    let store = store_of(schema).quoted(dialect);
    let (text, options) = match dialect {
        Dialect::MySql => ("LONGTEXT", " CHARACTER SET utf8mb4 COLLATE utf8mb4_bin"),
        Dialect::Postgres => ("TEXT", ""),
    };
    let columns = format!("table_name VARCHAR(64) PRIMARY KEY, connector TEXT, history {text}");
    format!("CREATE TABLE IF NOT EXISTS {store} ({columns}){options}")
}

/// The statements with which an administrator lets this user store histories. MySQL hides a table without a grant.
async fn setup(connection: &mut Connection, schema: &str) -> Result<String, Failure> {
    let dialect = connection.dialect;
    let user = connection.text("SELECT CONCAT(CURRENT_USER)").await?;
    let user = match user.rsplit_once('@').filter(|_| dialect == Dialect::MySql) {
        Some((name, host)) => format!("{}@{}", dialect.quote(name), dialect.quote(host)),
        None => dialect.quote(&user),
    };

    let store = store_of(schema);
    let grant = format!("GRANT SELECT, INSERT, UPDATE ON {} TO {user}", store.quoted(dialect));
    let is_visible = !connection.columns(&store).await?.is_empty();
    Ok(if is_visible { grant } else { format!("{}; {grant}", creation(dialect, schema)) })
}

/// Separates the refusal of a statement outside of a transaction from an outage.
pub async fn refusal<T>(
    connection: &mut Connection,
    outcome: Result<T, Failure>,
) -> Result<Result<T, Failure>, Failure> {
    match outcome {
        Err(failure @ Failure { cause: Cause::Outage, .. }) => Err(failure),
        _ => connection.roll_back().await.map(|()| outcome),
    }
}

/// Returns the names of the tables with their histories.
async fn select(
    connection: &mut Connection,
    schema: &str,
    column: &str,
    value: &str,
) -> Result<Vec<(String, String)>, Failure> {
    let store = store_of(schema).quoted(connection.dialect);
    let mark = if connection.dialect == Dialect::MySql { "?" } else { "$1" };
    let sql = format!("SELECT table_name, history FROM {store} WHERE {column} = {mark}");

    let rows = connection.run(Statement::new(sql, &[value])).await?;
    rows.iter().map(|row| Ok((row.text(0)?.to_owned(), row.text(1)?.to_owned()))).collect()
}

impl Histories {
    pub fn new(connector: String, reviewed_ms: i64, remarks: Remarks) -> Self {
        Self { connector, reviewed_ms, remarks, known: BTreeMap::new(), refused: BTreeSet::new() }
    }

    pub fn get(&self, table: &TableName) -> Option<&TableState> {
        self.shared(table).map(Arc::as_ref)
    }

    /// It is the same pointer until the history changes.
    pub fn shared(&self, table: &TableName) -> Option<&Arc<TableState>> {
        self.known.get(table)
    }

    /// Raises the notices of earlier tasks, also for tables that get no record.
    pub async fn recall(&mut self, connection: &mut Connection) -> Result<(), Failure> {
        let sql = "SELECT CONCAT(table_schema) FROM information_schema.tables WHERE table_name =";

        for row in connection.run(Statement::new(format!("{sql} '{HISTORY_TABLE}'"), &[])).await? {
            let schema = row.text(0)?;
            let stored = select(connection, schema, "connector", &self.connector).await;
            for (name, text) in refusal(connection, stored).await?.unwrap_or_default() {
                self.accept(&TableName { schema: schema.to_owned(), name }, &text)?;
            }
        }
        Ok(())
    }

    /// Reads the history, and creates its store if need be.
    pub async fn open(&mut self, connection: &mut Connection, table: &TableName) -> Result<(), Failure> {
        if self.refused.contains(&table.schema) {
            return Ok(());
        }

        let mut created = Ok(());
        if connection.columns(&store_of(&table.schema)).await?.is_empty() {
            created = connection.command(&creation(connection.dialect, &table.schema)).await;
            created = refusal(connection, created).await?;
        }

        // Another task may have been first to create it.
        let stored = select(connection, &table.schema, "table_name", &table.name).await;
        match refusal(connection, stored).await? {
            Ok(rows) => rows.iter().try_for_each(|(_, text)| self.accept(table, text).map(drop))?,
            Err(failure) => self.refuse(connection, &table.schema, &created.err().unwrap_or(failure)).await?,
        }
        Ok(())
    }

    /// Returns true if another task has changed the history.
    pub async fn refresh(&mut self, connection: &mut Connection, table: &TableName) -> Result<bool, Failure> {
        if !self.known.contains_key(table) || self.refused.contains(&table.schema) {
            return Ok(false);
        }

        let stored = select(connection, &table.schema, "table_name", &table.name).await?;
        stored.first().map_or(Ok(false), |(_, text)| self.accept(table, text))
    }

    pub async fn store(
        &mut self,
        connection: &mut Connection,
        table: &TableName,
        state: TableState,
    ) -> Result<(), Failure> {
        if self.get(table) != Some(&state) && !self.refused.contains(&table.schema) {
            let values = match connection.dialect {
                Dialect::MySql => {
                    "(?, ?, ?) ON DUPLICATE KEY UPDATE connector = VALUES(connector), history = VALUES(history)"
                }
                Dialect::Postgres => {
                    "($1, $2, $3) ON CONFLICT (table_name) DO UPDATE SET connector = $2, history = $3"
                }
            };
            let sql =
                format!("INSERT INTO {} VALUES {values}", store_of(&table.schema).quoted(connection.dialect));
            let text = serde_json::json!(state).to_string();

            let outcome = connection.run(Statement::new(sql, &[&table.name, &self.connector, &text])).await;
            if let Err(failure) = refusal(connection, outcome).await? {
                self.refuse(connection, &table.schema, &failure).await?;
            }
        }

        self.remember(table, state);
        Ok(())
    }

    /// Stores the state, and makes the renames that are due.
    pub async fn store_and_rename(
        &mut self,
        table: &mut Table<'_>,
        state: &mut TableState,
    ) -> Result<(), Failure> {
        loop {
            self.store(table.connection, &table.name, state.clone()).await?;
            if state.due_renames.is_empty() {
                return Ok(());
            }

            let (from, to) = state.due_renames.remove(0);
            table.rename(&from, &to).await?;

            // A user has added a column with the new name.
            if table.column(&from).is_some_and(|column| Some(column) != table.column(&to)) {
                state.history.add_finding(&to, Difference::Replaces(from), crate::time::now_ms());
            }
        }
    }

    /// Returns true if the history is new to this task.
    fn accept(&mut self, table: &TableName, text: &str) -> Result<bool, Failure> {
        let state = serde_json::from_str(text).map_err(|error| {
            Failure::other(format!("the row for {table} in {HISTORY_TABLE} is damaged ({error}). Delete it."))
        })?;
        Ok(self.remember(table, state))
    }

    fn remember(&mut self, table: &TableName, mut state: TableState) -> bool {
        state.history.dismiss_findings(self.reviewed_ms);
        let subject = format!("columns of {table}");
        match Finding::notice(state.history.findings(), &table.to_string()) {
            Some((problem, remedy)) => self.remarks.notify(&subject, problem, remedy),
            None => self.remarks.withdraw(&subject),
        }

        let is_new = self.get(table) != Some(&state);
        if is_new {
            self.known.insert(table.clone(), Arc::new(state));
        }
        is_new
    }

    async fn refuse(
        &mut self,
        connection: &mut Connection,
        schema: &str,
        failure: &Failure,
    ) -> Result<(), Failure> {
        let sql = setup(connection, schema).await?;
        self.refused.insert(schema.to_owned());

        let store = store_of(schema).to_string();
        let problem = format!(
            "the sink cannot use {store}, so it can miss a schema change at a restart: {}",
            failure.message
        );
        let remedy = format!("Run `{sql}`, and restart the task. Or set auto.evolve=false.");
        self.remarks.notify(&store, problem, remedy);
        Ok(())
    }
}
