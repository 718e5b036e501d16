//! One connection to either database.

use super::{Address, Cause, Dialect, Failure, TableName};
use bigdecimal::BigDecimal;
use futures::{StreamExt, TryStreamExt, stream::BoxStream};
use sqlx::{
    AssertSqlSafe, Executor, MySql, MySqlConnection, PgConnection, Postgres, Row as _,
    mysql::{MySqlArguments, MySqlRow},
    postgres::{PgArguments, PgRow},
    query::Query,
};
use std::{ops::Range, time::Duration};

#[derive(Clone, Debug, PartialEq)]
pub enum Parameter {
    Null,
    Signed(i64),
    Unsigned(u64),
    Float(f64),
    Decimal(BigDecimal),
    Text(String),
    Bytes(Vec<u8>),
    /// Only for PostgreSQL.
    Texts(Texts),
}

/// An array of texts in one allocation.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Texts {
    joined: String,
    ranges: Vec<Option<Range<usize>>>,
}

impl Texts {
    pub fn iter(&self) -> impl Iterator<Item = Option<&str>> {
        self.ranges.iter().map(|range| Some(&self.joined[range.clone()?]))
    }
}

impl<'a> FromIterator<Option<&'a str>> for Texts {
    fn from_iter<I: IntoIterator<Item = Option<&'a str>>>(texts: I) -> Self {
        let mut joined = String::new();
        let mut append = |text: &str| {
            joined.push_str(text);
            joined.len() - text.len()..joined.len()
        };
        let ranges = texts.into_iter().map(|text| text.map(&mut append)).collect();
        Self { joined, ranges }
    }
}

#[derive(Clone, Debug, Default, PartialEq)]
pub struct Statement {
    pub sql: String,
    pub parameters: Vec<Parameter>,
}

impl Statement {
    pub fn new(sql: impl Into<String>, texts: &[&str]) -> Self {
        let parameters = texts.iter().map(|text| Parameter::Text((*text).to_owned())).collect();
        Self { sql: sql.into(), parameters }
    }

    fn mysql(self) -> Query<'static, MySql, MySqlArguments> {
        let query = sqlx::query(AssertSqlSafe(self.sql));
        self.parameters.into_iter().fold(query, |query, parameter| match parameter {
            Parameter::Null | Parameter::Texts(_) => query.bind(None::<String>),
            Parameter::Signed(number) => query.bind(number),
            Parameter::Unsigned(number) => query.bind(number),
            Parameter::Float(number) => query.bind(number),
            Parameter::Decimal(number) => query.bind(number),
            Parameter::Text(text) => query.bind(text),
            Parameter::Bytes(bytes) => query.bind(bytes),
        })
    }

    fn postgres(self) -> Query<'static, Postgres, PgArguments> {
        let query = sqlx::query(AssertSqlSafe(self.sql));
        self.parameters.into_iter().fold(query, |query, parameter| match parameter {
            Parameter::Null => query.bind(None::<String>),
            Parameter::Signed(number) => query.bind(number),
            Parameter::Unsigned(number) => query.bind(BigDecimal::from(number)),
            Parameter::Float(number) => query.bind(number),
            Parameter::Decimal(number) => query.bind(number),
            Parameter::Text(text) => query.bind(text),
            Parameter::Bytes(bytes) => query.bind(bytes),
            Parameter::Texts(texts) => query.bind(Vec::from_iter(texts.iter())),
        })
    }
}

/// Our statements select text wherever it is exact, so one decoder serves both databases.
pub enum Row {
    MySql(MySqlRow),
    Postgres(PgRow),
    #[cfg(test)]
    Recorded(Vec<Option<String>>),
}

impl Row {
    pub fn bytes(&self, index: usize) -> Result<Option<&[u8]>, Failure> {
        Ok(match self {
            Self::MySql(row) => row.try_get_unchecked(index)?,
            Self::Postgres(row) => row.try_get_unchecked(index)?,
            #[cfg(test)]
            Self::Recorded(cells) => cells[index].as_deref().map(str::as_bytes),
        })
    }

    /// Empty for NULL.
    pub fn text(&self, index: usize) -> Result<&str, Failure> {
        str::from_utf8(self.bytes(index)?.unwrap_or_default())
            .map_err(|_| Failure::other("a text is not UTF-8"))
    }
}

pub(super) enum Link {
    MySql(MySqlConnection),
    Postgres(PgConnection),
    #[cfg(test)]
    Scripted(super::scripted::Server),
}

pub struct Connection {
    pub(super) link: Link,
    pub dialect: Dialect,
    pub(super) patience: Patience,
    /// The zone in which MySQL's session began.
    pub server_zone: String,
    /// Behind a pool, a statement must be prepared and run in one transaction, and only that keeps a setting.
    is_pooled: bool,
    search_path: Option<String>,
    is_in_transaction: bool,
}

/// The longest silence of a server. Without a limit, a server that vanished would stop the task for ever. The limit
/// doubles whenever it is reached, so that a slow statement ends in a later attempt.
#[derive(Clone, Copy)]
pub struct Patience {
    pub(super) limit: Duration,
    pub(super) is_exhausted: bool,
}

impl Patience {
    pub async fn wait<T>(&mut self, answer: impl Future<Output = sqlx::Result<T>>) -> Result<T, Failure> {
        let Ok(answer) = tokio::time::timeout(self.limit, answer).await else {
            self.is_exhausted = true;
            return Err(Failure::new(Cause::Outage, format!("the database was silent for {:?}", self.limit)));
        };
        Ok(answer?)
    }
}

pub struct Rows<'a> {
    stream: BoxStream<'a, sqlx::Result<Row>>,
    patience: &'a mut Patience,
}

impl Rows<'_> {
    pub async fn next(&mut self) -> Result<Option<Row>, Failure> {
        self.patience.wait(self.stream.try_next()).await
    }
}

impl Connection {
    pub(super) fn new(link: Link, address: &Address, patience: Patience) -> Self {
        Self {
            link,
            dialect: address.dialect,
            patience,
            server_zone: String::new(),
            is_pooled: address.is_pooled(),
            search_path: address.parameter("currentSchema").map(str::to_owned),
            is_in_transaction: false,
        }
    }

    pub(super) async fn set_zone(&mut self, zone: &str) -> Result<(), Failure> {
        self.run(Statement::new("SET time_zone = ?", &[zone])).await.map(drop)
    }

    pub async fn begin(&mut self) -> Result<(), Failure> {
        self.begin_with("BEGIN").await
    }

    pub async fn begin_read_committed(&mut self) -> Result<(), Failure> {
        if self.dialect == Dialect::Postgres {
            return self.begin_with("BEGIN ISOLATION LEVEL READ COMMITTED").await;
        }

        self.command("SET TRANSACTION ISOLATION LEVEL READ COMMITTED").await?;
        self.begin().await
    }

    /// `sql` begins a transaction, and may go on with its first statements.
    pub async fn begin_with(&mut self, sql: &str) -> Result<(), Failure> {
        self.is_in_transaction = true;
        self.command(sql).await?;

        if self.is_pooled
            && let Some(path) = &self.search_path
        {
            let statement = Statement::new("SELECT set_config('search_path', $1, true)", &[path]);
            self.collect(statement).await?;
        }
        Ok(())
    }

    /// Keeps the columns of a table as they are until [`Connection::commit`]. It blocks no writer.
    pub async fn lock_columns(&mut self, table: &TableName) -> Result<(), Failure> {
        if !self.is_in_transaction {
            self.begin().await?;
        }

        let sql = format!("SELECT '' FROM {} LIMIT 0", table.quoted(self.dialect));
        self.run(Statement::new(sql, &[])).await.map(drop)
    }

    /// Keeps the session of a pool until [`Connection::commit`].
    pub async fn pin(&mut self) -> Result<(), Failure> {
        if self.is_pooled { self.begin().await } else { Ok(()) }
    }

    pub async fn commit(&mut self) -> Result<(), Failure> {
        self.end("COMMIT").await
    }

    pub async fn roll_back(&mut self) -> Result<(), Failure> {
        self.end("ROLLBACK").await
    }

    /// Lets the transaction outlast a statement that fails. In MySQL it does so anyway.
    pub async fn set_savepoint(&mut self) -> Result<(), Failure> {
        if self.dialect == Dialect::MySql { Ok(()) } else { self.command("SAVEPOINT statement").await }
    }

    pub async fn end_savepoint(&mut self, has_succeeded: bool) -> Result<(), Failure> {
        match self.dialect {
            Dialect::MySql => Ok(()),
            Dialect::Postgres if has_succeeded => self.command("RELEASE statement").await,
            Dialect::Postgres => self.command("ROLLBACK TO statement; RELEASE statement").await,
        }
    }

    async fn end(&mut self, sql: &str) -> Result<(), Failure> {
        if std::mem::take(&mut self.is_in_transaction) { self.command(sql).await } else { Ok(()) }
    }

    /// Rows are read from the socket only as the caller takes them. The caller pins the session.
    pub fn stream(&mut self, statement: Statement) -> Rows<'_> {
        let stream = match &mut self.link {
            Link::MySql(link) => link.fetch(statement.mysql()).map_ok(Row::MySql).boxed(),
            Link::Postgres(link) => {
                link.fetch(statement.postgres().persistent(!self.is_pooled)).map_ok(Row::Postgres).boxed()
            }
            #[cfg(test)]
            Link::Scripted(server) => futures::stream::iter(server.ask(&statement.sql)).map(Ok).boxed(),
        };
        Rows { stream, patience: &mut self.patience }
    }

    pub async fn run(&mut self, statement: Statement) -> Result<Vec<Row>, Failure> {
        if self.is_in_transaction {
            return self.collect(statement).await;
        }

        self.pin().await?;
        let rows = self.collect(statement).await?;
        self.commit().await?;
        Ok(rows)
    }

    /// Returns the number of rows that the statement has found, whether it has changed them or not.
    pub async fn execute(&mut self, statement: Statement) -> Result<u64, Failure> {
        debug_assert!(self.is_in_transaction, "a pool needs a transaction for each statement");

        Ok(match &mut self.link {
            Link::MySql(link) => self.patience.wait(link.execute(statement.mysql())).await?.rows_affected(),
            Link::Postgres(link) => {
                let query = statement.postgres().persistent(!self.is_pooled);
                self.patience.wait(link.execute(query)).await?.rows_affected()
            }
            #[cfg(test)]
            Link::Scripted(server) => server.ask(&statement.sql).len() as u64,
        })
    }

    /// Sends several statements in one request. A failure ends them, and comes with the number of those before it.
    pub async fn execute_all(&mut self, sql: String) -> Result<(), (usize, Failure)> {
        let mut results = match &mut self.link {
            Link::MySql(link) => link.execute_many(AssertSqlSafe(sql)).map_ok(drop).boxed(),
            Link::Postgres(link) => link.execute_many(AssertSqlSafe(sql)).map_ok(drop).boxed(),
            #[cfg(test)]
            Link::Scripted(server) => futures::stream::iter(server.ask(&sql)).map(|_| Ok(())).boxed(),
        };

        let mut done = 0;
        while self.patience.wait(results.try_next()).await.map_err(|failure| (done, failure))?.is_some() {
            done += 1;
        }
        Ok(())
    }

    /// For a statement that has one row.
    pub async fn row(&mut self, statement: Statement) -> Result<Row, Failure> {
        self.run(statement)
            .await?
            .pop()
            .ok_or_else(|| Failure::new(Cause::Changed, "the database has returned no row"))
    }

    /// The first row, unless there is none or the server refuses the statement. The transaction goes on.
    pub async fn row_if_allowed(&mut self, statement: Statement) -> Result<Option<Row>, Failure> {
        self.set_savepoint().await?;
        let rows = match self.collect(statement).await {
            Err(failure) if failure.cause == Cause::Outage => return Err(failure),
            rows => rows
                .inspect_err(|failure| tracing::debug!(cause = failure.message, "a statement was refused")),
        };

        self.end_savepoint(rows.is_ok()).await?;
        Ok(rows.unwrap_or_default().into_iter().next())
    }

    async fn collect(&mut self, statement: Statement) -> Result<Vec<Row>, Failure> {
        let (mut stream, mut rows) = (self.stream(statement), Vec::new());
        while let Some(row) = stream.next().await? {
            rows.push(row);
        }
        Ok(rows)
    }

    /// The first column of the first row.
    pub async fn text(&mut self, sql: &str) -> Result<String, Failure> {
        let rows = self.run(Statement::new(sql, &[])).await?;
        Ok(rows.first().map(|row| row.text(0)).transpose()?.unwrap_or_default().to_owned())
    }

    /// Runs a statement without preparing it.
    pub async fn command(&mut self, sql: &str) -> Result<(), Failure> {
        let sql = AssertSqlSafe(sql.to_owned());
        match &mut self.link {
            Link::MySql(link) => self.patience.wait(link.execute(sql)).await.map(drop),
            Link::Postgres(link) => self.patience.wait(link.execute(sql)).await.map(drop),
            #[cfg(test)]
            Link::Scripted(server) => {
                server.ask(&sql.0);
                Ok(())
            }
        }
    }

    pub(super) fn parts(&mut self) -> (&mut Link, &mut Patience) {
        (&mut self.link, &mut self.patience)
    }
}
