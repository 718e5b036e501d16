//! Writes records to tables.

mod carried;
mod cell;
mod claims;
mod compare;
mod copy;
mod definition;
mod evolve;
mod fit;
mod histories;
mod intervals;
mod keyless;
mod keys;
mod layout;
mod logical;
mod lookup;
mod merge;
mod misfits;
mod moves;
mod names;
mod pipeline;
mod plain;
mod plan;
mod planner;
mod printed;
mod state;
mod statement;
mod steps;
mod table;
mod task;
#[cfg(test)]
mod tests;
mod transaction;

use crate::database::{Address, Database, Failure, PARAMETERS, TIME_ZONE, java_only, list_names};
use crate::{
    mapping,
    time::{Times, Zone},
};
use klamm_connect_api::{About, Context, Direction, Error, Plugin, Result, Task, async_trait};
use klamm_connect_core::{Key, Problem, Properties, Settings};

pub struct Sink;

const ABOUT: About = About {
    classes: &["io.confluent.connect.jdbc.JdbcSinkConnector", "io.aiven.connect.jdbc.JdbcSinkConnector"],
    direction: Direction::Sink,
    keys: keys::ALL,
    prefixes: PARAMETERS,
    takes_bytes: false,
    reads_committed: false,
};

#[async_trait]
impl Plugin for Sink {
    fn about(&self) -> &About {
        &ABOUT
    }

    fn check(&self, settings: &Settings) -> Vec<Problem> {
        let mut problems = Address::check(settings);
        problems.extend(
            Address::of(settings)
                .ok()
                .and_then(|address| check_url_zone(&address).or(check_zone(settings, &address))),
        );
        let mut refuse = |key: &Key, why: &str| problems.push(Problem::error(key.name, why));
        let (pk_mode, insert_mode) = (settings.choice(&keys::PK_MODE), settings.choice(&keys::INSERT_MODE));
        if pk_mode == "none" && matches!(insert_mode, "upsert" | "update") {
            refuse(&keys::PK_MODE, &format!("must be record_key, record_value or kafka for {insert_mode}"));
        }
        if settings.flag(&keys::DELETE) && pk_mode != "record_key" {
            refuse(
                &keys::DELETE,
                "needs pk.mode=record_key, because a record without a value has only its key",
            );
        }
        if pk_mode == "kafka" && ![0, 3].contains(&settings.list(&keys::PK_FIELDS).len()) {
            refuse(
                &keys::PK_FIELDS,
                "must name three columns for pk.mode=kafka: topic, partition and offset",
            );
        }
        if settings.text(&keys::TABLE).is_empty() {
            refuse(&keys::TABLE, "is empty");
        }
        problems
    }

    fn java_only(&self, settings: &Settings) -> Vec<Problem> {
        java_only(settings, keys::JAVA_ONLY)
    }

    async fn probe(&self, settings: &Settings) -> Vec<Problem> {
        let Ok(address) = Address::of(settings) else { return Vec::new() };
        let mut database = Database::new(address);
        let problems = probe(settings, &mut database).await;
        database.close().await;
        problems.unwrap_or_else(|failure| vec![failure.problem()])
    }

    fn needs_fields(&self) -> bool {
        true
    }

    async fn probe_plain_json(&self, settings: &Settings, topic: &str) -> Option<String> {
        // Without auto.create, `probe` has reported a missing table.
        let address = Address::of(settings).ok().filter(|_| settings.flag(&keys::CREATE))?;
        let mut database = Database::new(address);
        let found = async { names::find_table(settings, database.connection().await?, topic).await }.await;
        database.close().await;

        let (table, _) = found.ok().filter(|(_, columns)| columns.is_empty())?;
        Some(plain::why_missing(&table, "value"))
    }

    async fn tasks(&self, _: &Settings, _: &Context, most: usize) -> Result<Vec<Properties>> {
        Ok(vec![mapping::task_settings(); most])
    }

    async fn start(&self, settings: &Settings, context: &Context) -> Result<Task> {
        let mut address = Address::of(settings).map_err(|problem| Error::Fatal(problem.to_string()))?;
        address.session = mapping::check_sink(settings, context, &address).await?;
        Ok(Task::Sink(Box::new(task::Task::new(
            settings.clone(),
            address,
            &context.connector,
            &context.remarks,
        ))))
    }

    fn keeps_copies(&self) -> bool {
        true
    }

    fn replaces_rows(&self, settings: &Settings) -> bool {
        planner::replaces_rows(settings)
    }
}

fn check_url_zone(address: &Address) -> Option<Problem> {
    let named = Zone::named(address.url_zone().filter(|_| address.zone().is_none())?)?;
    let why = "is missing, so timestamps are written in UTC. The zone of the URL converts nothing.";
    (named.to_local(0) != 0).then(|| Problem::warning(TIME_ZONE.name, why))
}

/// Warns where the Java connector writes other dates with the same settings.
fn check_zone(settings: &Settings, address: &Address) -> Option<Problem> {
    let java = Times::of(settings, address).zone.to_local(0);
    let why = "is missing, so a date keeps its day. In this zone the Java connector writes the day before.";
    (java < 0 && settings.get(&keys::DATE_ZONE).is_none())
        .then(|| Problem::warning(keys::DATE_ZONE.name, why))
}

async fn probe(settings: &Settings, database: &mut Database) -> Result<Vec<Problem>, Failure> {
    let connection = database.connection().await?;
    let given = |name: &str| settings.0.get(name).map_or("", |value| value.trim());
    // A transformation may change the topic.
    let is_unknown = settings.text(&keys::TABLE).contains("${topic}") && !given("transforms").is_empty();
    let mut problems = Vec::new();
    if settings.flag(&keys::CREATE) || is_unknown {
        return Ok(problems);
    }
    for topic in given("topics").split(',').map(str::trim).filter(|topic| !topic.is_empty()) {
        let (table, columns) = names::find_table(settings, connection, topic).await?;
        if columns.is_empty() {
            let tables = connection.tables(&table.schema).await?;
            let existing = list_names(tables.iter().map(|(table, _)| &table.name));
            let why = format!("{}. The user can see these: {existing}", plan::missing_table(&table));
            problems.push(Problem::error(keys::TABLE.name, why));
        }
    }
    problems.dedup();
    Ok(problems)
}
