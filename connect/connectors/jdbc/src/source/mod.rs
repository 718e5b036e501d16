//! Polls tables, or a query, for rows.

mod check;
mod clock;
mod columns;
mod contract;
mod cursor;
mod fields;
mod history;
mod ids;
mod keys;
mod order;
mod overlap;
mod poll;
mod reader;
mod resume;
mod scan;
mod select;
mod snapshot;
mod sql;
mod table;
mod tables;
mod task;
#[cfg(test)]
mod tests;
mod unread;
mod writers;

use crate::database::{Address, Database, PARAMETERS, java_only};
use crate::mapping;
use klamm_connect_api::{About, Context, Direction, Error, Plugin, Result, TableReader, Task, async_trait};
use klamm_connect_core::{Problem, Properties, Settings};
use std::time::Duration;
use tables::Input;

pub struct Source;

const ABOUT: About = About {
    classes: &["io.confluent.connect.jdbc.JdbcSourceConnector", "io.aiven.connect.jdbc.JdbcSourceConnector"],
    direction: Direction::Source,
    keys: keys::ALL,
    prefixes: PARAMETERS,
    takes_bytes: false,
    reads_committed: false,
};

#[async_trait]
impl Plugin for Source {
    fn about(&self) -> &About {
        &ABOUT
    }

    fn check(&self, settings: &Settings) -> Vec<Problem> {
        check::check(settings)
    }

    fn java_only(&self, settings: &Settings) -> Vec<Problem> {
        let mut problems = java_only(settings, keys::JAVA_ONLY);
        problems.extend(check::check_patterns(settings).into_iter().filter(Problem::is_java_only));
        problems.extend(check::check_query(settings));
        problems
    }

    async fn probe(&self, settings: &Settings) -> Vec<Problem> {
        let Ok(address) = Address::of(settings) else { return Vec::new() };
        let mut database = Database::new(address);
        let problems = check::probe(settings, &mut database).await;
        database.close().await;
        problems.unwrap_or_else(|failure| vec![failure.problem()])
    }

    async fn tasks(&self, settings: &Settings, _: &Context, most: usize) -> Result<Vec<Properties>> {
        let shared = mapping::task_settings();
        if tables::query(settings).is_some() {
            return Ok(vec![shared]);
        }
        let mut database = open(settings)?;
        let address = database.address.clone();
        let found = tables::find(settings, &mut database).await;
        database.close().await;
        let found = found?;

        // The tasks stay as they are, and go on with the other tables.
        if let Some(name) =
            settings.list(&keys::WHITELIST).into_iter().find(|name| !found.has(name, &address))
        {
            return Err(Error::Retriable(tables::invisible(format_args!("the table {name}"))));
        }

        let mut tasks = tables::divide(&found.selected, most);
        for task in &mut tasks {
            task.extend(shared.clone());
        }
        Ok(tasks)
    }

    fn refresh_interval(&self, settings: &Settings) -> Option<Duration> {
        tables::query(settings).is_none().then(|| settings.millis(&keys::TABLE_POLL))
    }

    async fn start(&self, settings: &Settings, context: &Context) -> Result<Task> {
        let inputs = Input::of_task(settings).map_err(Error::Fatal)?;
        Ok(Task::Source(Box::new(task::start(settings, open(settings)?, inputs, context).await?)))
    }

    async fn table_reader(
        &self,
        settings: &Settings,
        context: &Context,
    ) -> Result<Option<Box<dyn TableReader>>> {
        Ok(Some(Box::new(reader::Reader::new(settings, open(settings)?, context))))
    }
}

fn open(settings: &Settings) -> Result<Database> {
    Address::of(settings).map(Database::new).map_err(|problem| Error::Fatal(problem.to_string()))
}
