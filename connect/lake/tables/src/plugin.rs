//! The connector `klamm.TableSink`.

use crate::{
    config::{self, Config, Home},
    routes,
    task::TableTask,
};
use klamm_connect_api::{About, Context, Direction, Error, Plugin, Reply, Result, Task, async_trait};
use klamm_connect_core::{Problem, Properties, Settings};

pub const ABOUT: About = About {
    classes: &["klamm.TableSink"],
    direction: Direction::Sink,
    keys: config::KEYS,
    prefixes: &[
        "schema.registry.",
        "basic.auth.",
        "bearer.auth.",
        "table.catalog.header.",
        "table.catalog.table-default.",
        "table.catalog.adls.sas-token.",
        "table.catalog.adls.connection-string.",
    ],
    takes_bytes: true,
    reads_committed: true,
};

pub struct TableSink;

#[async_trait]
impl Plugin for TableSink {
    fn about(&self) -> &About {
        &ABOUT
    }

    fn check(&self, settings: &Settings) -> Vec<Problem> {
        config::check(settings)
    }

    /// A store that does not answer gives only a warning, because the task waits for it.
    async fn probe(&self, settings: &Settings) -> Vec<Problem> {
        if !config::check(settings).is_empty() {
            return Vec::new();
        }
        let config = match Config::new(settings) {
            Ok(config) => config,
            Err(problem) => return vec![problem],
        };
        let key = if matches!(config.home, Home::Bucket(_)) { config::BUCKET } else { config::CATALOG };
        let failure = routes::read(&config, &config.name).await.err();
        failure.map(|failure| Problem::outage(key.name, failure.to_string())).into_iter().collect()
    }

    /// A table has one writer.
    async fn tasks(&self, _: &Settings, _: &Context, _most: usize) -> Result<Vec<Properties>> {
        Ok(vec![Properties::new()])
    }

    async fn start(&self, settings: &Settings, context: &Context) -> Result<Task> {
        let config = Config::new(settings).map_err(|problem| Error::Fatal(problem.to_string()))?;
        Ok(Task::Sink(Box::new(TableTask::new(config, settings, context)?)))
    }

    async fn get(&self, path: &[&str], connectors: &[(Settings, Context)]) -> Option<Reply> {
        routes::get(path, connectors).await
    }
}
