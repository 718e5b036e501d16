//! Measures the lag of the stored offset, and warns before the server purges it.

use crate::{
    binlog::{
        Coordinates,
        reader::{Origin, Reader},
    },
    client::{Connection, quote_name},
    failure::{Result, code},
    offset::Offset,
    server::{self, KEEP_RDS_BINLOG, Retention, Server},
};
use klamm_cdc::{Config, LogHealth, Monitor, TableName};
use klamm_connect_api::{self as api, Notice, Position, async_trait};
use std::sync::Arc;

pub struct BinlogMonitor {
    config: Arc<Config>,
    link: Option<(Server, Connection)>,
}

impl BinlogMonitor {
    pub fn new(config: &Arc<Config>) -> Self {
        Self { config: config.clone(), link: None }
    }

    async fn take_link(&mut self) -> Result<(Server, Connection)> {
        match self.link.take() {
            Some(link) => Ok(link),
            None => Server::discover(&self.config).await,
        }
    }
}

#[async_trait]
impl Monitor for BinlogMonitor {
    async fn measure(&mut self, stored: &Position) -> api::Result<LogHealth> {
        let offset = Offset::parse(stored)?;
        let (server, mut connection) = self.take_link().await?;
        if offset.is_of_another_server(&server.identity) {
            return Err(api::Error::Retriable("the stored offset is from another server".into()));
        }

        let mut files = server::list_files(&mut connection).await?;
        files.retain(|end| *end >= offset.at);
        let unread = |end: &Coordinates| {
            end.position - if end.file == offset.at.file { offset.at.position } else { 0 }
        };
        let purge = foresee_purge(&server, &mut connection, &offset.at, &files).await?;

        self.link = Some((server, connection));
        Ok(LogHealth { lag_bytes: files.iter().map(unread).sum(), retained_bytes: None, purge })
    }

    async fn execute(&mut self, sql: &str) -> api::Result<()> {
        let (server, mut connection) = self.take_link().await?;
        connection.query(sql).await?;

        self.link = Some((server, connection));
        Ok(())
    }

    async fn is_blocked(&mut self, table: &TableName) -> api::Result<bool> {
        let (server, mut connection) = self.take_link().await?;
        let sql =
            format!("SELECT 1 FROM {}.{} LIMIT 0", quote_name(&table.namespace), quote_name(&table.table));

        match connection.query(&sql).await {
            Err(failure) if failure.has_code(&[code::LOCK_TIMEOUT]) => return Ok(true),
            answer => answer?,
        };
        self.link = Some((server, connection));
        Ok(false)
    }
}

/// Warns after half of the retention time, which runs from when the next file was created.
async fn foresee_purge(
    server: &Server,
    connection: &mut Connection,
    at: &Coordinates,
    files: &[Coordinates],
) -> Result<Option<Notice>> {
    let Some(next) = files.iter().find(|end| end.file != at.file) else { return Ok(None) };
    let (retention, is_rds) = match server::read_retention(server, connection).await? {
        Retention::Variable { seconds } => (seconds, false),
        // Without a retention, the file goes within minutes.
        Retention::Rds { seconds } => (seconds.max(300), true),
        Retention::Unlimited | Retention::Unknown => return Ok(None),
    };

    let closed = Reader::scan(server, Origin::At(&Coordinates::start_of(&next.file))).await?.file_created;
    let age = (server::read_clock(connection).await? as u64 / 1_000_000).saturating_sub(closed.into());

    let variable = format!("SET GLOBAL binlog_expire_logs_seconds = {};", age * 4);
    let sql = if is_rds { KEEP_RDS_BINLOG } else { variable.as_str() };

    Ok((age > retention / 2).then(|| Notice {
        problem: format!(
            "the connector still needs the binlog file {}, which the server may purge in {} minutes",
            at.file,
            retention.saturating_sub(age) / 60
        ),
        remedy: format!("Keep the binlog longer until the connector has caught up: {sql}"),
    }))
}
