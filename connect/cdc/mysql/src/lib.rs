//! Change data capture (CDC) from the binlog of MySQL and MariaDB, under the class names of Debezium's connectors.
//!
//! `binlog` turns a replication connection into committed transactions. `stream` decodes their rows with the
//! `definitions` of tables, and moves the `position`. `snapshot` reads existing rows in a `view`.

mod binlog;
mod check;
mod client;
mod cursor;
mod definitions;
mod failure;
mod gtid;
mod monitor;
mod offset;
mod options;
mod position;
mod row_reader;
mod server;
mod session;
mod snapshot;
mod source;
mod stream;
mod view;

use failure::Failure;
use klamm_cdc::{Config, Database, Monitor, Opened, Profile, Resume, RowReader, settings};
use klamm_cdc_mysql_schema::Flavor;
use klamm_connect_api::{Plugin, Remarks, Result, async_trait};
use klamm_connect_core::{Problem, Settings};
use std::sync::Arc;

#[must_use]
pub fn plugins() -> Vec<Arc<dyn Plugin>> {
    vec![
        plugin(Flavor::MySql, &["io.debezium.connector.mysql.MySqlConnector"]),
        plugin(Flavor::MariaDb, &["io.debezium.connector.mariadb.MariaDbConnector"]),
    ]
}

fn plugin(class: Flavor, classes: &'static [&'static str]) -> Arc<dyn Plugin> {
    let profile = Profile { classes, keys: options::KEYS, namespace_lists: settings::DATABASE_LISTS };
    klamm_cdc::plugin(Arc::new(Connector { class, profile }))
}

/// Either class works with either server. The class decides only the names in records.
struct Connector {
    class: Flavor,
    profile: Profile,
}

#[async_trait]
impl Database for Connector {
    fn profile(&self) -> &Profile {
        &self.profile
    }

    fn check(&self, _settings: &Settings) -> Vec<Problem> {
        Vec::new()
    }

    async fn probe(&self, config: &Arc<Config>) -> Vec<Problem> {
        check::probe(config).await
    }

    async fn open(
        &self,
        config: &Arc<Config>,
        resume: Option<Resume<'_>>,
        remarks: &Remarks,
    ) -> Result<Opened> {
        match session::BinlogSession::open(config, self.class, resume, remarks).await {
            Ok(session) => Ok(Opened::Session(Box::new(session))),
            Err(Failure::PositionLost { cause }) => Ok(Opened::PositionLost { cause }),
            Err(failure) => Err(failure.into()),
        }
    }

    async fn open_reader(&self, config: &Arc<Config>, resume: Resume<'_>) -> Result<Box<dyn RowReader>> {
        Ok(Box::new(row_reader::MySqlReader::open(config, self.class, resume).await?))
    }

    fn monitor(&self, config: &Arc<Config>) -> Box<dyn Monitor> {
        Box::new(monitor::BinlogMonitor::new(config))
    }
}
