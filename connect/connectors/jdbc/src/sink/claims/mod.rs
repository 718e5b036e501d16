//! Records in `klamm_keys` which source has written each row of a copy.
//!
//! A row does not show its writer, and the topic that would show it expires. So each transaction that writes or deletes
//! rows also stores a *chunk* with an [`Entry`] for each, and a repair deletes unasked only its source's claims.

mod entry;
mod ledger;

pub use entry::{Entry, hash_key, of_rows};

use super::keys;
use crate::database::{Cause, Connection, Dialect, Failure, TableName};
use entry::hash_writer;
use klamm_connect_api::{ClaimPage, ClaimStore, KEYS_TABLE};
use klamm_connect_core::Settings;
use ledger::{Ledger, PARTS, TAIL, Tail};
use std::collections::BTreeMap;

/// A right may have been revoked. The task then opens the store again, and goes on without it.
fn retriable(failure: Failure) -> Failure {
    let cause = if failure.cause == Cause::Other { Cause::Changed } else { failure.cause };
    Failure { cause, ..failure.during(KEYS_TABLE) }
}

/// What the task has found out about the store of one table.
struct Access {
    store: ClaimStore,
    /// It was opened for a claim, and so was created if the sink may do that.
    has_had_claim: bool,
    tail: Tail,
    /// The worker has been told that it is closed.
    is_reported: bool,
}

impl Access {
    async fn open(
        connection: &mut Connection,
        settings: &Settings,
        table: &TableName,
        has_claim: bool,
    ) -> Result<Self, Failure> {
        let ledger = Ledger::new(table, connection);
        let may_create = settings.flag(&keys::CREATE) || settings.flag(&keys::EVOLVE);
        let tail = ledger.open(connection, has_claim && may_create).await?;

        // MySQL hides a table from a user without a grant for it or its schema.
        let may_be_hidden = connection.dialect == Dialect::MySql && (has_claim || !may_create);
        let store = if tail.is_some() {
            ClaimStore::Open
        } else if may_be_hidden || !connection.columns(&ledger.name()).await?.is_empty() {
            ClaimStore::Closed
        } else {
            ClaimStore::Missing
        };
        Ok(Self { store, has_had_claim: has_claim, tail: tail.unwrap_or_default(), is_reported: false })
    }
}

#[derive(Default)]
pub struct Claims {
    tables: BTreeMap<TableName, Access>,
}

impl Claims {
    /// Precedes the transaction of [`Claims::store`]. Only a claim creates the store.
    pub async fn prepare(
        &mut self,
        connection: &mut Connection,
        settings: &Settings,
        table: &TableName,
        entries: &[Entry],
    ) -> Result<ClaimStore, Failure> {
        // An archive deletes no row unasked, so it needs no proof.
        if !settings.flag(&keys::DELETE) {
            return Ok(ClaimStore::Needless);
        }

        let has_claim = entries.iter().any(Entry::is_claim);
        if self.tables.get(table).is_none_or(|access| has_claim && !access.has_had_claim) {
            self.tables.insert(table.clone(), Access::open(connection, settings, table, has_claim).await?);
        }

        let access = self.tables.get_mut(table).expect("it is known or was just opened");
        if access.tail.is_full() {
            Ledger::new(table, connection).compact(connection).await.map_err(retriable)?;
            access.tail = Tail::default();
        }
        Ok(access.store)
    }

    /// Makes the next call look again at a store that the task could not use.
    pub fn retry(&mut self, table: &TableName) {
        self.tables.retain(|name, access| name != table || access.store == ClaimStore::Open);
    }

    /// Returns true once for a table whose store is closed.
    pub fn take_closed(&mut self, table: &TableName) -> bool {
        let closed = self.tables.get_mut(table).filter(|access| access.store == ClaimStore::Closed);
        closed.is_some_and(|access| !std::mem::replace(&mut access.is_reported, true))
    }

    /// Follows the changes of the rows, in their transaction.
    pub async fn store(
        &mut self,
        connection: &mut Connection,
        table: &TableName,
        entries: &[Entry],
    ) -> Result<(), Failure> {
        let Some(access) = self.tables.get_mut(table).filter(|access| access.store == ClaimStore::Open)
        else {
            return Ok(());
        };

        for statement in Ledger::new(table, connection).insertions(TAIL, entries) {
            connection.execute(statement).await.map_err(retriable)?;
        }
        access.tail.add(entries.len());
        Ok(())
    }
}

/// Lists a writer's claims. Each part is a page. It may miss the changes since the first.
pub async fn read(
    connection: &mut Connection,
    table: &TableName,
    writer: &str,
    after: Option<&str>,
) -> Result<ClaimPage, Failure> {
    let ledger = Ledger::new(table, connection);
    if after.is_none() {
        ledger.compact(connection).await?;
    }

    let part = 1 + after.and_then(|part| part.parse().ok()).unwrap_or(TAIL);
    let (numbers, entries) = ledger.read(connection, part).await?;
    let own = hash_writer(Some(writer));
    Ok(ClaimPage {
        key_hashes: entries.iter().filter(|entry| entry.writer == own).map(|entry| entry.key).collect(),
        version: numbers.first().and_then(|number| number.parse().ok()).unwrap_or(0),
        next: (part < PARTS).then(|| part.to_string()),
    })
}

pub async fn release(
    connection: &mut Connection,
    table: &TableName,
    page: &ClaimPage,
) -> Result<(), Failure> {
    Ledger::new(table, connection).strike_out(connection, &page.key_hashes, page.version).await
}

pub async fn forget(connection: &mut Connection, table: &TableName) -> Result<(), Failure> {
    Ledger::new(table, connection).clear(connection).await
}
