//! Finds the grants and server settings that are missing, by trying what the connector will do.

use crate::{
    binlog::reader::{Origin, Reader},
    client::{Connection, quote_name, quote_table, quote_text},
    definitions::lookup,
    failure::{Failure, Result, code},
    server::{self, KEEP_RDS_BINLOG, Retention, Server},
};
use klamm_cdc::{
    Config, ListedTable,
    coverage::{self, Inventory},
    entries, held, plain_name,
    settings::{DATABASE_LISTS, HOST, PASSWORD, TABLE_LISTS, USER},
};
use klamm_cdc_mysql_schema::TableName;
use klamm_connect_core::Problem;
use std::sync::Arc;

const REQUIRED: [(&str, &str); 3] =
    [("binlog_format", "ROW"), ("binlog_row_image", "FULL"), ("binlog_row_value_options", "")];
/// Each costs two round trips. The task names any further table that it may not read.
const TABLES_TRIED: usize = 50;

pub async fn probe(config: &Arc<Config>) -> Vec<Problem> {
    let mut problems = Vec::new();

    match probe_into(config, &mut problems).await {
        Ok(()) => {}
        Err(failure) if failure.is_outage() => problems.push(Problem::outage(HOST.name, failure.to_string())),
        Err(failure) => {
            let key = if failure.has_code(&[code::LOGIN_DENIED]) { PASSWORD.name } else { HOST.name };
            problems.push(Problem::error(key, failure.to_string()));
        }
    }
    problems
}

async fn probe_into(config: &Arc<Config>, problems: &mut Vec<Problem>) -> Result<()> {
    let (server, mut connection) = Server::discover(config).await?;

    problems.extend(check_binlog(&server, &mut connection).await?);
    problems.extend(check_tables(&server, &mut connection).await?);
    problems.extend(check_hidden_tables(&server, &mut connection).await?);
    problems.extend(check_coverage(&server, &mut connection).await?);

    let retention = check_retention(&server, &mut connection).await?;
    problems.extend(retention.map(|message| Problem::warning(HOST.name, message)));

    let zone = Some(server.variable("time_zone")).filter(|zone| *zone != "SYSTEM");
    let zone = zone.unwrap_or(server.variable("system_time_zone"));
    if !["UTC", "Etc/UTC", "GMT", "+00:00"].contains(&zone) {
        let message = format!(
            "the server's time zone is {zone}. TIMESTAMP columns arrive in UTC. DATETIME columns have no zone, so \
             their local time arrives as if it were UTC"
        );
        problems.push(Problem::warning(HOST.name, message));
    }
    Ok(())
}

async fn check_retention(server: &Server, connection: &mut Connection) -> Result<Option<String>> {
    const BY_DEFAULT: &str =
        "Amazon RDS keeps no binlog files by default, so a stop of minutes can lose the position";
    let short = |seconds| format!("a stop of {seconds} seconds can lose the binlog position");

    Ok(Some(match server::read_retention(server, connection).await? {
        Retention::Variable { seconds: seconds @ ..86_400 } => {
            format!("{}. {}", short(seconds), set_variable(server, "binlog_expire_logs_seconds", "604800"))
        }
        Retention::Rds { seconds: 0 } => format!("{BY_DEFAULT}. Run: {KEEP_RDS_BINLOG}"),
        Retention::Rds { seconds: seconds @ ..86_400 } => {
            format!("{}. Run: {KEEP_RDS_BINLOG}", short(seconds))
        }
        Retention::Unknown => {
            let grant = grant(connection, "SELECT", "mysql.rds_configuration").await?;
            format!("{BY_DEFAULT}, and the user may not read that setting. Run: {KEEP_RDS_BINLOG} {grant}")
        }
        _ => return Ok(None),
    }))
}

/// Reports all reasons for which the binlog would lack changes, or could not be read.
pub async fn check_binlog(server: &Server, connection: &mut Connection) -> Result<Vec<Problem>> {
    let mut problems = Vec::new();
    let mut report = |message: String| problems.push(Problem::error(HOST.name, message));

    for (name, required) in REQUIRED {
        let value = server.variable(name);
        if value != required && !value.is_empty() {
            report(format!("{name} is {value}. {}", set_variable(server, name, &quote_text(required))));
        }
    }
    if server.variable("log_bin") != "ON" {
        let remedy = if server.is_rds() {
            "Enable automated backups, or on Aurora set binlog_format in the cluster's parameter group"
        } else {
            "Add log_bin and server_id to the server's configuration, and restart it"
        };
        report(format!("the binlog is off. {remedy}"));
        return Ok(problems);
    }

    let relay =
        ["log_replica_updates", "log_slave_updates"].into_iter().find(|name| server.variable(name) == "OFF");
    if let Some(name) = relay
        && server::is_replica(connection).await? == Some(true)
    {
        report(format!("this replica does not log what it replicates. Restart it with {name}=ON"));
    }

    let reading = async { Reader::scan(server, Origin::At(&server.read_head(connection).await?)).await };
    match reading.await {
        Err(failure) if failure.has_code(code::DENIED) => {
            let grant = grant(connection, "REPLICATION SLAVE, REPLICATION CLIENT", "*.*").await?;
            problems
                .push(Problem::error(USER.name, format!("the user may not read the binlog. Run: {grant}")));
            return Ok(problems);
        }
        // The server accepted the request.
        Ok(_) | Err(Failure::Server { code: code::BINLOG_UNREADABLE, .. }) => {}
        Err(failure) => return Err(failure),
    }

    if let Some(database) = find_unlogged_database(server, connection).await? {
        report(format!(
            "binlog-do-db or binlog-ignore-db keeps the database {database} out of the binlog. Change the server's \
             configuration, or leave the database out with database.include.list"
        ));
    }
    Ok(problems)
}

async fn find_unlogged_database(server: &Server, connection: &mut Connection) -> Result<Option<String>> {
    let status = server.read_status(connection).await?;
    let logged = status.text(2)?;
    let ignored = status.text(3)?;
    if logged.is_empty() && ignored.is_empty() {
        return Ok(None);
    }

    for name in server.list_tables(connection).await? {
        let is_in =
            |list: &str| list.split(',').any(|database| database.eq_ignore_ascii_case(&name.database));
        let is_logged = if logged.is_empty() { !is_in(&ignored) } else { is_in(&logged) };
        if !is_logged && server.captures(&name)? {
            return Ok(Some(name.database));
        }
    }
    Ok(None)
}

async fn check_tables(server: &Server, connection: &mut Connection) -> Result<Vec<Problem>> {
    let mut problems = Vec::new();
    let mut tried = 0;

    for name in server.list_tables(connection).await? {
        if tried == TABLES_TRIED || !server.captures(&name)? {
            continue;
        }
        tried += 1;

        let table = quote_table(&name);
        match connection.query(&format!("SELECT * FROM {table} LIMIT 0")).await {
            Err(failure) if failure.has_code(code::DENIED) => {
                let grant = grant(connection, "SELECT", &table).await?;
                problems
                    .push(Problem::error(USER.name, format!("the user may not read {name}. Run: {grant}")));
            }
            Ok(_) => problems.extend(check_definition(server, connection, &name).await?),
            Err(Failure::Server { .. }) => {}
            Err(failure) => return Err(failure),
        }
    }

    if tried == 0 {
        let list = server.config.settings.text(&DATABASE_LISTS[0]);
        let is_one_name =
            !list.is_empty() && list.chars().all(|letter| letter.is_alphanumeric() || letter == '_');
        let database = if is_one_name { quote_name(list) } else { "*".into() };

        let grant = grant(connection, "SELECT", &format!("{database}.*")).await?;
        let message = format!("the user sees no table that matches. If one exists, run: {grant}");
        problems.push(Problem::warning(TABLE_LISTS[0].name, message));
    }
    Ok(problems)
}

async fn check_coverage(server: &Server, connection: &mut Connection) -> Result<Vec<Problem>> {
    const QUERY: &str = "SELECT table_schema, table_name, column_name, column_key FROM information_schema.columns \
                         WHERE table_schema NOT IN ('information_schema', 'performance_schema', 'mysql', 'sys')";

    let mut inventory = Inventory::new();
    let mut keys = Inventory::new();
    for name in server.list_tables(connection).await? {
        inventory.insert(server::shared_name(&name), Vec::new());
        keys.extend(server.captures(&name)?.then(|| (server::shared_name(&name), Vec::new())));
    }

    for row in connection.query(QUERY).await? {
        let name = server.dialect.table_name(&row.text(0)?, &row.text(1)?);
        if let Some(columns) = inventory.get_mut(&server::shared_name(&name)) {
            columns.push(row.text(2)?);
        }
        if let Some(key) = keys.get_mut(&server::shared_name(&name))
            && row.text(3)? == "PRI"
        {
            key.push(row.text(2)?);
        }
    }

    let mut problems = coverage::check_patterns(&server.config, &inventory)?;
    problems.extend(coverage::check_hidden(&server.config, &inventory, &keys)?);
    let listed = keys.iter().map(|(name, key)| ListedTable {
        columns: inventory[name].clone(),
        ..ListedTable::new(name.clone(), !key.is_empty())
    });
    problems.extend(held::check(&server.config, listed.collect()));
    problems.extend(coverage::check_topics(&server.config, keys.into_keys()).err());
    Ok(problems)
}

async fn check_definition(
    server: &Server,
    connection: &mut Connection,
    name: &TableName,
) -> Result<Option<Problem>> {
    let cause = lookup::read_definition(server, connection, name).await?.err();
    Ok(cause.map(|cause| Problem::warning(TABLE_LISTS[0].name, format!("table {name}: {cause}"))))
}

/// The server hides a table from a user without a grant, so only an entry that is a plain name can be tried.
async fn check_hidden_tables(server: &Server, connection: &mut Connection) -> Result<Vec<Problem>> {
    let visible = server.list_tables(connection).await?;
    let mut problems = Vec::new();

    let entries = entries(server.config.settings.text(&TABLE_LISTS[0]));
    for entry in entries.iter().filter_map(|entry| plain_name(entry)) {
        let Some((database, table)) = entry.split_once('.') else { continue };
        let is_visible = visible.iter().any(|name| name.to_string().eq_ignore_ascii_case(&entry));
        if is_visible || table.contains('.') {
            continue;
        }

        let table = quote_table(&TableName::new(database, table));
        match connection.query(&format!("SELECT 1 FROM {table} LIMIT 0")).await {
            Err(failure) if failure.has_code(code::DENIED) => {
                let grant = grant(connection, "SELECT", &table).await?;
                let message = format!("the user may not read {entry}. If it exists, run: {grant}");
                problems.push(Problem::warning(USER.name, message));
            }
            Ok(_) | Err(Failure::Server { .. }) => {}
            Err(failure) => return Err(failure),
        }
    }
    Ok(problems)
}

pub async fn grant(connection: &mut Connection, privileges: &str, object: &str) -> Result<String> {
    let account = connection.query_one("SELECT CURRENT_USER()").await?.text(0)?;
    let (user, host) = account.rsplit_once('@').unwrap_or((&account, "%"));

    Ok(format!("GRANT {privileges} ON {object} TO {}@{};", quote_text(user), quote_text(host)))
}

fn set_variable(server: &Server, name: &str, value: &str) -> String {
    if server.is_rds() {
        format!("Set {name} to {value} in the parameter group.")
    } else if server.is_mariadb() || server.dialect.version < 80000 {
        format!("Change {name} in the server's configuration, and run: SET GLOBAL {name} = {value};")
    } else {
        format!("Run: SET PERSIST {name} = {value};")
    }
}
