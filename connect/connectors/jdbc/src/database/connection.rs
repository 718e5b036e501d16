//! One connection to either database.

use super::{Address, Cause, Dialect, Failure};
use bigdecimal::BigDecimal;
use futures::{StreamExt, TryStreamExt, stream::BoxStream};
use sqlx::{
    AssertSqlSafe, ConnectOptions, Executor, MySql, MySqlConnection, PgConnection, Postgres, Row as _,
    mysql::{MySqlArguments, MySqlRow},
    postgres::{PgArguments, PgRow},
    query::Query,
};
use std::time::Duration;

const CONNECT_TIMEOUT: Duration = Duration::from_secs(15);
const FIRST_PATIENCE: Duration = Duration::from_secs(120);

/// A strict mode refuses what MySQL would cut. The timeout lets a source wait for the brokers within a result.
const MYSQL_SESSION: &str = "SET sql_mode = CONCAT_WS(',', NULLIF(@@sql_mode, ''), 'STRICT_ALL_TABLES', \
                             'NO_AUTO_VALUE_ON_ZERO'), net_write_timeout = 3600, autocommit = 1";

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
    Texts(Vec<Option<String>>),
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
            Parameter::Texts(texts) => query.bind(texts),
        })
    }
}

/// Our statements select text wherever it is exact, so one decoder serves both databases.
pub enum Row {
    MySql(MySqlRow),
    Postgres(PgRow),
}

impl Row {
    pub fn bytes(&self, index: usize) -> Result<Option<&[u8]>, Failure> {
        Ok(match self {
            Self::MySql(row) => row.try_get_unchecked(index)?,
            Self::Postgres(row) => row.try_get_unchecked(index)?,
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
}

pub struct Connection {
    pub(super) link: Link,
    pub dialect: Dialect,
    patience: Patience,
}

/// The longest silence of a server. Without a limit, a server that vanished would stop the task for ever. The limit
/// doubles whenever it is reached, so that a slow statement ends in a later attempt.
#[derive(Clone, Copy)]
pub struct Patience {
    limit: Duration,
    is_exhausted: bool,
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
    /// Rows are read from the socket only as the caller takes them.
    pub fn stream(&mut self, statement: Statement) -> Rows<'_> {
        let stream = match &mut self.link {
            Link::MySql(link) => link.fetch(statement.mysql()).map_ok(Row::MySql).boxed(),
            Link::Postgres(link) => link.fetch(statement.postgres()).map_ok(Row::Postgres).boxed(),
        };
        Rows { stream, patience: &mut self.patience }
    }

    pub async fn run(&mut self, statement: Statement) -> Result<Vec<Row>, Failure> {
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
        }
    }

    pub(super) fn parts(&mut self) -> (&mut Link, &mut Patience) {
        (&mut self.link, &mut self.patience)
    }
}

/// Connects when a connection is needed.
pub struct Database {
    pub address: Address,
    connection: Option<Connection>,
    patience: Duration,
}

impl Database {
    pub fn new(address: Address) -> Self {
        Self {
            patience: address.timeout("socketTimeout").unwrap_or(FIRST_PATIENCE),
            address,
            connection: None,
        }
    }

    pub async fn connection(&mut self) -> Result<&mut Connection, Failure> {
        let connection = match self.connection.take() {
            Some(connection) => connection,
            None => self.connect().await?,
        };
        Ok(self.connection.insert(connection))
    }

    /// Follows each failure: the server then rolls back, and no unread result or stale statement remains.
    pub fn disconnect(&mut self) {
        if self.connection.take().is_some_and(|connection| connection.patience.is_exhausted) {
            self.patience = self.patience.saturating_mul(2);
        }
    }

    /// Says goodbye, so that the server logs no aborted connection.
    pub async fn close(self) {
        use sqlx::Connection as _;
        let Some(Connection { link, mut patience, .. }) = self.connection else { return };
        let _ = match link {
            Link::MySql(link) => patience.wait(link.close()).await,
            Link::Postgres(link) => patience.wait(link.close()).await,
        };
    }

    async fn connect(&mut self) -> Result<Connection, Failure> {
        let mut last = Failure::other("the URL names no host");
        for (host, port) in &self.address.hosts {
            match connect(&self.address, host, *port, self.patience).await {
                Ok(connection) => return Ok(connection),
                Err(failure) => last = failure.during(format_args!("cannot connect to {host}:{port}")),
            }
        }
        Err(last)
    }
}

async fn connect(address: &Address, host: &str, port: u16, limit: Duration) -> Result<Connection, Failure> {
    let timeout = address.timeout("connectTimeout").unwrap_or(CONNECT_TIMEOUT);
    let mut patience = Patience { limit: timeout, is_exhausted: false };
    let link = match address.dialect {
        Dialect::MySql => {
            let options = address.mysql_options(host, port).map_err(Failure::other)?;
            Link::MySql(patience.wait(options.connect()).await?)
        }
        Dialect::Postgres => {
            let options = address.postgres_options(host, port).map_err(Failure::other)?;
            Link::Postgres(patience.wait(options.connect()).await?)
        }
    };
    let mut connection = Connection { link, dialect: address.dialect, patience };
    if address.dialect == Dialect::MySql {
        connection.command(MYSQL_SESSION).await?;
    } else {
        if let Some(schema) = address.parameter("currentSchema") {
            connection.run(Statement::new("SELECT set_config('search_path', $1, false)", &[schema])).await?;
        }
        let wants_primary = matches!(address.parameter("targetServerType"), Some("primary" | "master"));
        if wants_primary && connection.text("SELECT pg_is_in_recovery()::text").await? == "true" {
            return Err(Failure::new(Cause::Outage, "the server is a standby"));
        }
    }
    connection.patience.limit = limit;
    Ok(connection)
}
