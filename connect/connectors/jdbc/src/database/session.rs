//! Opens connections, and prepares their sessions.

use super::{
    Address, Cause, Connection, Dialect, Failure, Session, Statement,
    connection::{Link, Patience},
    parameters::set_variables,
    public_key::connect_without_asking,
    tunnel::Tunnel,
};
use sqlx::{ConnectOptions, mysql::MySqlSslMode, postgres::PgSslMode};
use std::time::Duration;

const CONNECT_TIMEOUT: Duration = Duration::from_secs(15);
const FIRST_PATIENCE: Duration = Duration::from_secs(120);

/// A strict mode refuses what MySQL would cut. The timeout lets a source wait for the brokers within a result.
const MYSQL_SESSION: &str = "SET sql_mode = CONCAT_WS(',', NULLIF(@@sql_mode, ''), 'STRICT_ALL_TABLES'), \
                             net_write_timeout = 3600, autocommit = 1";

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

    #[cfg(test)]
    pub fn scripted(address: Address, server: super::scripted::Server) -> Self {
        let patience = Patience { limit: FIRST_PATIENCE, is_exhausted: false };
        let connection = Connection::new(Link::Scripted(server), &address, patience);
        Self { connection: Some(connection), ..Self::new(address) }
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
            #[cfg(test)]
            Link::Scripted(_) => Ok(()),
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

async fn open_link(
    address: &Address,
    host: &str,
    port: u16,
    patience: &mut Patience,
) -> Result<Link, Failure> {
    let tunnel = Tunnel::new(address, host, port)?;

    match address.dialect {
        Dialect::MySql => {
            let options = address.mysql_options(host, port).map_err(Failure::other)?;
            if address.refuses_public_key() {
                return patience.wait(Box::pin(connect_without_asking(options))).await.map(Link::MySql);
            }
            let Some(tunnel) = tunnel else { return patience.wait(options.connect()).await.map(Link::MySql) };
            let options = options.socket(&tunnel.socket).ssl_mode(MySqlSslMode::Required);
            patience.wait(Box::pin(tunnel.carry(options.connect()))).await.map(Link::MySql)
        }
        Dialect::Postgres => {
            let options = address.postgres_options(host, port).map_err(Failure::other)?;
            let Some(tunnel) = tunnel else {
                return patience.wait(options.connect()).await.map(Link::Postgres);
            };
            let options = options.socket(&tunnel.socket).ssl_mode(PgSslMode::Require);
            patience.wait(Box::pin(tunnel.carry(options.connect()))).await.map(Link::Postgres)
        }
    }
}

async fn connect(address: &Address, host: &str, port: u16, limit: Duration) -> Result<Connection, Failure> {
    let timeout = address.timeout("connectTimeout").unwrap_or(CONNECT_TIMEOUT);
    let mut patience = Patience { limit: timeout, is_exhausted: false };
    let link = open_link(address, host, port, &mut patience).await?;
    let mut connection = Connection::new(link, address, patience);
    if address.dialect == Dialect::MySql {
        if let Some(zone) =
            address.session_zone().or((address.session != Session::Server).then_some("+00:00"))
        {
            connection.set_zone(zone).await?;
        }
        if let Some(variables) = address.parameter("sessionVariables").filter(|text| !text.is_empty()) {
            connection.command(&set_variables(variables)).await?;
        }
        connection.command(MYSQL_SESSION).await?;
        connection.server_zone = connection.text("SELECT @@session.time_zone").await?;
    } else {
        if let Some(schema) = address.parameter("currentSchema").filter(|_| !address.is_pooled()) {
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
