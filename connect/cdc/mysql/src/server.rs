//! One database server: its settings, and the state of its binlog.

use crate::{
    binlog::Coordinates,
    client::{Connection, Row},
    failure::{Failure, Result},
    gtid::GtidSet,
    options::Options,
};
use klamm_cdc::Config;
use klamm_cdc_mysql_schema::{self as schema, Flavor, TableName};
use std::{collections::HashMap, sync::Arc};

/// A week is the most that RDS for MySQL allows.
pub const KEEP_RDS_BINLOG: &str = "CALL mysql.rds_set_configuration('binlog retention hours', 168);";
const SYSTEM_DATABASES: [&str; 4] = ["mysql", "sys", "performance_schema", "information_schema"];

pub struct Server {
    pub config: Arc<Config>,
    pub options: Options,
    pub dialect: schema::Server,
    /// `server_uuid`, or MariaDB's `server_id`.
    pub identity: Arc<str>,
    variables: HashMap<String, String>,
}

impl Server {
    pub async fn discover(config: &Arc<Config>) -> Result<(Self, Connection)> {
        let options = Options::of(config)?;
        let mut connection = Connection::open(&options.endpoint).await?;

        let variables = connection.query_pairs("SHOW GLOBAL VARIABLES").await?;
        let variable = |name: &str| variables.get(name).map_or("", String::as_str);

        let flavor = if variables.contains_key("gtid_domain_id") { Flavor::MariaDb } else { Flavor::MySql };
        let numbers = variable("version").split(|digit: char| !digit.is_ascii_digit()).take(3);
        let version =
            numbers.fold(0, |version, part| version * 100 + part.parse::<u8>().map_or(0, u32::from));

        let mut collations = HashMap::new();
        for row in connection.query(schema::Server::collations_query(flavor, version)).await? {
            if let Ok(id) = row.text(0)?.parse() {
                collations.insert(id, row.text(1)?);
            }
        }

        let dialect = schema::Server {
            flavor,
            version,
            lower_case_names: variable("lower_case_table_names") != "0",
            charset: variable("character_set_server").to_owned(),
            explicit_timestamp_defaults: variable("explicit_defaults_for_timestamp") == "ON",
            collations,
        };
        let identity = read_identity(&mut connection, flavor).await?;
        Ok((Self { config: config.clone(), options, dialect, identity, variables }, connection))
    }

    /// Positions hold for one server only, and a host name can lead to another at any time.
    pub async fn connect(&self) -> Result<Connection> {
        let mut connection = Connection::open(&self.options.endpoint).await?;

        if read_identity(&mut connection, self.dialect.flavor).await? != self.identity {
            return Err(Failure::Outage("database.hostname now leads to another server".into()));
        }
        Ok(connection)
    }

    /// The value of a global variable when the server was discovered. It is empty if the server lacks it.
    pub fn variable(&self, name: &str) -> &str {
        self.variables.get(name).map_or("", String::as_str)
    }

    pub fn is_mariadb(&self) -> bool {
        self.dialect.flavor == Flavor::MariaDb
    }

    /// Amazon RDS or Aurora, whose users can set no global variable.
    pub fn is_rds(&self) -> bool {
        self.variable("basedir").contains("/rdsdbbin/")
    }

    pub fn logs_cascades(&self) -> bool {
        self.variable("innodb_native_foreign_keys") == "OFF"
    }

    pub fn captures_database(&self, database: &str) -> Result<bool> {
        Ok(!SYSTEM_DATABASES.contains(&database) && self.config.filter.has_namespace(database)?)
    }

    pub fn captures(&self, name: &TableName) -> Result<bool> {
        Ok(self.captures_database(&name.database)? && self.config.filter.has_table(&shared_name(name))?)
    }

    /// The tables of all captured databases, as far as the user may see them.
    pub async fn list_tables(&self, connection: &mut Connection) -> Result<Vec<TableName>> {
        const QUERY: &str = "SELECT table_schema, table_name FROM information_schema.tables \
                             WHERE table_type IN ('BASE TABLE', 'SYSTEM VERSIONED')";
        let mut names = Vec::new();

        for row in connection.query(QUERY).await? {
            let name = self.dialect.table_name(&row.text(0)?, &row.text(1)?);
            if self.captures_database(&name.database)? {
                names.push(name);
            }
        }
        Ok(names)
    }

    /// The file, the position, and the lists of `binlog-do-db` and `binlog-ignore-db`.
    pub async fn read_status(&self, connection: &mut Connection) -> Result<Row> {
        let has_new_words = !self.is_mariadb() && self.dialect.version >= 80200;
        connection
            .query_one(if has_new_words { "SHOW BINARY LOG STATUS" } else { "SHOW MASTER STATUS" })
            .await
    }

    /// The end of the binlog. Every visible transaction lies before it.
    pub async fn read_head(&self, connection: &mut Connection) -> Result<Coordinates> {
        coordinates(&self.read_status(connection).await?)
    }

    /// Returns `None` if the server has no GTIDs. MySQL adds a transaction once it is visible.
    pub async fn read_gtids(&self, connection: &mut Connection) -> Result<Option<GtidSet>> {
        let query = match self.variable("gtid_mode") {
            _ if self.is_mariadb() => "SELECT @@GLOBAL.gtid_binlog_pos",
            "ON" => "SELECT @@GLOBAL.gtid_executed",
            _ => return Ok(None),
        };
        GtidSet::parse(&connection.query_one(query).await?.text(0)?).map(Some)
    }
}

async fn read_identity(connection: &mut Connection, flavor: Flavor) -> Result<Arc<str>> {
    let query =
        if flavor == Flavor::MariaDb { "SELECT @@GLOBAL.server_id" } else { "SELECT @@GLOBAL.server_uuid" };
    Ok(connection.query_one(query).await?.text(0)?.into())
}

/// The end of each binlog file, from the oldest to the newest.
pub async fn list_files(connection: &mut Connection) -> Result<Vec<Coordinates>> {
    connection.query("SHOW BINARY LOGS").await?.iter().map(coordinates).collect()
}

/// Returns `None` if the user may not ask.
pub async fn is_replica(connection: &mut Connection) -> Result<Option<bool>> {
    for query in ["SHOW REPLICA STATUS", "SHOW SLAVE STATUS"] {
        match connection.query(query).await {
            Err(Failure::Server { .. }) => {}
            sources => return Ok(Some(!sources?.is_empty())),
        }
    }
    Ok(None)
}

/// The time for which the server keeps a binlog file after closing it.
pub enum Retention {
    Unlimited,
    Variable {
        seconds: u64,
    },
    /// Amazon RDS ignores the variables, and by default purges a file within minutes.
    Rds {
        seconds: u64,
    },
    /// The user may not read RDS's setting.
    Unknown,
}

pub async fn read_retention(server: &Server, connection: &mut Connection) -> Result<Retention> {
    const OF_RDS: &str =
        "SELECT coalesce(max(value), 0) FROM mysql.rds_configuration WHERE name = 'binlog retention hours'";

    match connection.query_one(OF_RDS).await {
        Err(Failure::Server { .. }) if server.is_rds() => return Ok(Retention::Unknown),
        Err(Failure::Server { .. }) => {}
        hours => return Ok(Retention::Rds { seconds: hours?.number(0)?.saturating_mul(3600) }),
    }

    let variables = connection.query_pairs("SHOW GLOBAL VARIABLES LIKE '%expire_logs%'").await?;
    let number = |name: &str| variables.get(name).and_then(|value| value.parse::<u64>().ok()).unwrap_or(0);
    let seconds = number("binlog_expire_logs_seconds").max(number("expire_logs_days") * 86_400);

    let purges = variables.get("binlog_expire_logs_auto_purge").is_none_or(|value| value != "OFF");
    Ok(if purges && seconds > 0 { Retention::Variable { seconds } } else { Retention::Unlimited })
}

/// The server's time, in microseconds since 1970.
pub async fn read_clock(connection: &mut Connection) -> Result<i64> {
    Ok(connection.query_one("SELECT TIMESTAMPDIFF(MICROSECOND, '1970-01-01', NOW(6))").await?.number(0)?
        as i64)
}

fn coordinates(row: &Row) -> Result<Coordinates> {
    Ok(Coordinates { file: row.text(0)?.into(), position: row.number(1)? })
}

pub fn shared_name(name: &TableName) -> klamm_cdc::TableName {
    klamm_cdc::TableName::new(&name.database, &name.table)
}
