//! The task's part of resync, verify and repair (docs/internals/resync.md).

use super::Task;
use crate::{
    database::{Dialect, Failure},
    sink::{
        claims::{self, Entry},
        copy::KeyedTable,
        keys,
        lookup::Finder,
        names::find_table,
        table::Table,
    },
};
use klamm_connect_api::{
    ClaimPage, ClaimStore, Copies, CopyTable, Depth, Error, Lookup, Page, Result, RowId, SinkRecord,
    SinkTask, StoredRow, Tolerance, async_trait,
    ranges::{KeyRange, RangeHash},
};
use klamm_connect_core::{DataError, common, distortion};

#[async_trait]
impl Copies for Task {
    async fn describe(&mut self, topic: &str) -> Result<Option<CopyTable>> {
        let outcome = self.find_copy(topic).await;

        Ok(self.settle(outcome)?.map(|copy| CopyTable {
            name: copy.name.to_string(),
            key_version: copy.key_version(),
            applies_deletes: self.deletes_rows(),
        }))
    }

    async fn look_up(&mut self, topic: &str, records: &[SinkRecord], depth: Depth) -> Result<Vec<Lookup>> {
        let exact = (depth == Depth::Exact).then(|| distortion::without_changes(&self.settings));
        let work = async {
            let copy = self.require_copy(topic).await?;
            let connection = self.database.connection().await?;
            if self.locked.is_none() {
                connection.begin().await?;
            }

            let mut finder = Finder {
                settings: exact.as_ref().unwrap_or(&self.settings),
                planner: &mut self.planner,
                encoder: &self.encoder,
                copy: &copy,
                depth,
            };
            let answers = finder.look_up(connection, records).await?;
            if self.locked.is_none() {
                connection.commit().await?;
            }
            Ok(answers)
        };
        let outcome = work.await;
        self.settle(outcome)
    }

    async fn hash(&mut self, topic: &str, of_source: &RangeHash) -> Result<Option<String>> {
        let work = async {
            self.require_copy(topic).await?.hash(self.database.connection().await?, of_source).await
        };
        let outcome = work.await;
        self.settle(outcome)
    }

    async fn scan(&mut self, topic: &str, range: &KeyRange, after: Option<&str>) -> Result<Page<StoredRow>> {
        let work = async {
            self.require_copy(topic).await?.scan(self.database.connection().await?, range, after).await
        };
        let outcome = work.await;
        self.settle(outcome)
    }

    async fn lock(&mut self, topic: &str, rows: &[RowId]) -> Result<Vec<RowId>> {
        if self.locked.is_some() {
            self.disconnect();
        }

        let work = async {
            let copy = self.require_copy(topic).await?;
            let connection = self.database.connection().await?;
            self.claims.prepare(connection, &self.settings, &copy.name, &[]).await?;
            self.locked.insert(copy).lock(connection, rows).await
        };
        let outcome = work.await;
        self.settle(outcome)
    }

    async fn delete(&mut self, _topic: &str, rows: &[RowId]) -> Result<()> {
        let copy = self.take_lock()?;
        let work = async {
            let connection = self.database.connection().await?;
            let entries = Vec::from_iter(copy.hash_keys(rows)?.into_iter().map(|key| Entry::new(key, None)));
            self.claims.store(connection, &copy.name, &entries).await?;
            copy.delete(connection, rows).await
        };
        let outcome = work.await;
        self.settle(outcome)
    }

    async fn stage(&mut self, topic: &str, records: Vec<SinkRecord>) -> Result<()> {
        if self.locked.is_some() {
            self.disconnect();
        }

        let work = async {
            let copy = self.require_copy(topic).await?;
            // In PostgreSQL, a DELETE does not wait for a row whose insert is not committed. It misses that row.
            let has_rivals =
                self.encoder.dialect == Dialect::Postgres && self.settings.read(&common::TASKS_MAX) > 1;
            let lock = has_rivals.then(|| {
                let table = copy.name.quoted(Dialect::Postgres);
                format!("SET LOCAL lock_timeout = '5s'; LOCK TABLE {table} IN SHARE ROW EXCLUSIVE MODE")
            });

            self.refused = self.prepare_commit(&records, Tolerance::ALL, lock.as_deref()).await?.1.rejected;
            self.locked = Some(copy);
            Ok(())
        };
        let outcome = work.await;
        self.settle(outcome)
    }

    async fn finish(&mut self, is_wanted: bool) -> Result<Vec<DataError>> {
        self.take_lock()?;
        let work = async {
            let connection = self.database.connection().await?;
            if is_wanted { connection.commit().await } else { connection.roll_back().await }
        };
        let outcome = work.await;

        self.settle(outcome)?;
        Ok(self.refused.drain(..).map(|rejected| rejected.reason).collect())
    }

    async fn open_claims(&mut self, topic: &str) -> Result<ClaimStore> {
        let work = async {
            let connection = self.database.connection().await?;
            let (table, _) = find_table(&self.settings, connection, topic).await?;
            self.claims.retry(&table);
            self.claims.prepare(connection, &self.settings, &table, &[]).await
        };
        let outcome = work.await;
        self.settle(outcome)
    }

    async fn claim(&mut self, topic: &str, writer: &str, key_hashes: Vec<u64>) -> Result<()> {
        let work = async {
            let table = self.require_copy(topic).await?.name;
            let entries = Vec::from_iter(key_hashes.into_iter().map(|key| Entry::new(key, Some(writer))));
            let connection = self.database.connection().await?;

            self.claims.prepare(connection, &self.settings, &table, &entries).await?;
            connection.begin().await?;
            self.claims.store(connection, &table, &entries).await?;
            connection.commit().await
        };
        let outcome = work.await;
        self.settle(outcome)
    }

    async fn read_claims(&mut self, topic: &str, writer: &str, after: Option<&str>) -> Result<ClaimPage> {
        let work = async {
            let connection = self.database.connection().await?;
            let (table, _) = find_table(&self.settings, connection, topic).await?;
            claims::read(connection, &table, writer, after).await
        };
        let outcome = work.await;
        self.settle(outcome)
    }

    async fn release_claims(&mut self, topic: &str, page: &ClaimPage) -> Result<()> {
        let work = async {
            let connection = self.database.connection().await?;
            let (table, _) = find_table(&self.settings, connection, topic).await?;
            claims::release(connection, &table, page).await
        };
        let outcome = work.await;
        self.settle(outcome)
    }

    async fn forget_claims(&mut self, topic: &str) -> Result<()> {
        let work = async {
            let connection = self.database.connection().await?;
            let (table, _) = find_table(&self.settings, connection, topic).await?;
            claims::forget(connection, &table).await
        };
        let outcome = work.await;
        self.settle(outcome)
    }

    async fn clear_notices(&mut self, topic: &str) -> Result<()> {
        let work = async {
            let Some(copy) = self.find_copy(topic).await? else { return Ok(()) };
            self.misfits.forget_gaps(&copy.name.name);
            self.claims.retry(&copy.name);
            self.planner.confirm(self.database.connection().await?, topic).await
        };
        let outcome = work.await;
        self.settle(outcome)
    }
}

impl Task {
    fn settle<T>(&mut self, outcome: Result<T, Failure>) -> Result<T> {
        Ok(outcome.inspect_err(|_| self.disconnect())?)
    }

    fn take_lock(&mut self) -> Result<KeyedTable> {
        self.locked.take().ok_or_else(|| Error::Restart("the lock on the rows was lost".to_owned()))
    }

    async fn find_copy(&mut self, topic: &str) -> Result<Option<KeyedTable>, Failure> {
        if !self.planner.replaces_rows {
            return Ok(None);
        }

        self.prepare_session().await?;
        let connection = self.database.connection().await?;
        let (name, columns) = find_table(&self.settings, connection, topic).await?;

        // Opening a history ends the transaction.
        let histories = &mut self.planner.histories;
        if self.locked.is_some() {
            histories.refresh(connection, &name).await?;
        } else if self.settings.flag(&keys::EVOLVE) {
            histories.open(connection, &name).await?;
        }

        let state = histories.shared(&name).cloned().unwrap_or_default();
        KeyedTable::new(&self.settings, Table::new(connection, name, columns).await?, state).await
    }

    async fn require_copy(&mut self, topic: &str) -> Result<KeyedTable, Failure> {
        self.find_copy(topic).await?.ok_or_else(|| Failure::other(format!("{topic} has no table with a key")))
    }
}
