//! Hashes ranges of keys, for the source and for a copy ([`klamm_connect_api::ranges`]).

use super::{Column, Connection, Dialect, Failure, Statement, TableName, find_column};
use klamm_connect_api::ranges::{Engine, HashedTable, KeyRange, POSTGRES_OUTPUT};

impl Dialect {
    pub fn engine(self) -> Engine {
        match self {
            Self::MySql => Engine::MySql,
            Self::Postgres => Engine::Postgres,
        }
    }
}

/// Its calls need a transaction.
pub struct Ranges(HashedTable);

impl Ranges {
    /// Returns `None` unless the table has all these columns, and the key has ranges.
    pub fn new(
        dialect: Dialect,
        table: &TableName,
        all: &[Column],
        key: &str,
        names: &[String],
    ) -> Option<Self> {
        let find = |name: &str| {
            let column = &all[find_column(all, name)?];
            Some((dialect.quote(&column.name), column.cast.clone()))
        };
        let (key, _) = find(key).filter(|(_, kind)| dialect.engine().orders(kind))?;
        let columns = names.iter().map(|name| find(name)).collect::<Option<_>>()?;

        Some(Self(HashedTable { engine: dialect.engine(), table: table.quoted(dialect), key, columns }))
    }

    pub async fn next(
        &self,
        connection: &mut Connection,
        after: Option<String>,
        rows: usize,
    ) -> Result<KeyRange, Failure> {
        let last = connection.text(&self.0.last_key(after.clone(), rows)).await?;
        Ok(KeyRange { after, last: Some(last).filter(|key| !key.is_empty()) })
    }

    /// Also returns the number of rows. A server refuses if it lacks SHA2, or if a bound does not fit its column.
    pub async fn hash(
        &self,
        connection: &mut Connection,
        range: &KeyRange,
    ) -> Result<Option<(u64, String)>, Failure> {
        if connection.dialect == Dialect::Postgres {
            connection.command(POSTGRES_OUTPUT).await?;
        }
        let Some(row) = connection.row_if_allowed(Statement::new(self.0.hash(range), &[])).await? else {
            return Ok(None);
        };
        Ok(row.text(0)?.parse().ok().zip(Some(row.text(1)?.to_owned())))
    }
}
