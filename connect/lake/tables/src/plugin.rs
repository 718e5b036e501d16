//! The connector `klamm.TableSink`.

use crate::{
    config::{self, Config, Home},
    pattern, routes,
    task::TableTask,
};
use klamm_connect_api::{About, Context, Direction, Error, Plugin, Reply, Result, Task, async_trait};
use klamm_connect_core::{Problem, Properties, Settings, common::TOPICS};
use std::time::Duration;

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
        pattern::OVERRIDE,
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
        pattern::check(settings)
    }

    /// A store that does not answer gives only a warning, because the task waits for it.
    async fn probe(&self, settings: &Settings) -> Vec<Problem> {
        let settings = &pattern::shared(settings);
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
    async fn tasks(&self, settings: &Settings, context: &Context, _most: usize) -> Result<Vec<Properties>> {
        if pattern::is_used(settings) {
            pattern::tasks(settings, context).await
        } else {
            Ok(vec![Properties::new()])
        }
    }

    fn keeps_copies(&self) -> bool {
        true
    }

    fn replaces_rows(&self, settings: &Settings) -> bool {
        matches!(settings.choice(&crate::config::MODE), "upsert" | "changes")
    }

    fn refresh_interval(&self, settings: &Settings) -> Option<Duration> {
        pattern::is_used(settings).then_some(pattern::REFRESH_INTERVAL)
    }

    async fn start(&self, settings: &Settings, context: &Context) -> Result<Task> {
        let settings = match settings.text(&TOPICS) {
            _ if !pattern::is_task(settings) => settings,
            "" => return Ok(Task::Sink(Box::new(pattern::Idle::start(context)))),
            topic => {
                context.remarks.state_fact("topic", topic);
                &pattern::of_topic(settings, topic)
            }
        };

        let config = Config::new(settings).map_err(|problem| Error::Fatal(problem.to_string()))?;
        Ok(Task::Sink(Box::new(TableTask::new(config, settings, context)?)))
    }

    async fn get(&self, path: &[&str], connectors: &[(Settings, Context)]) -> Option<Reply> {
        routes::get(path, connectors).await
    }
}
