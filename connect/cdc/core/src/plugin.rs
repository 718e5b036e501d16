//! The connector class of a database.

use crate::{
    Config, Database, health,
    records::is_topic_character,
    settings, support,
    table_reader::CaptureReader,
    task::{CaptureTask, Services},
};
use klamm_connect_api::{About, Context, Direction, Notice, Plugin, Result, TableReader, Task, async_trait};
use klamm_connect_core::{Key, Problem, Properties, Settings, Severity};
use std::sync::Arc;

struct Connector {
    about: About,
    database: Arc<dyn Database>,
}

/// Its lists of settings live as long as the process.
#[must_use]
pub fn plugin(database: Arc<dyn Database>) -> Arc<dyn Plugin> {
    let profile = database.profile();
    let is_shared = |key: &Key| profile.keys.iter().all(|own| own.name != key.name);
    let lists = [profile.namespace_lists, settings::TABLE_LISTS, settings::COLUMN_LISTS].concat();

    let mut keys: Vec<_> = settings::CONNECTION.iter().copied().filter(is_shared).collect();
    keys.extend(profile.keys);
    keys.extend(lists.iter().chain(settings::OPTIONS).copied().filter(is_shared));

    let about = About {
        classes: profile.classes,
        direction: Direction::Source,
        keys: keys.leak(),
        prefixes: support::reviewed_names().leak(),
        takes_bytes: false,
        reads_committed: false,
    };
    Arc::new(Connector { about, database })
}

#[async_trait]
impl Plugin for Connector {
    fn about(&self) -> &About {
        &self.about
    }

    fn check(&self, given: &Settings) -> Vec<Problem> {
        let settings = support::with_current_names(given);

        let mut problems = support::review(given, self.about.keys);
        problems.extend(check_values(&settings));
        problems.extend(Config::of(&settings, self.database.profile()).err());
        problems.extend(self.database.check(&settings));
        problems
    }

    fn java_only(&self, settings: &Settings) -> Vec<Problem> {
        self.check(settings).into_iter().filter(Problem::is_java_only).collect()
    }

    async fn probe(&self, settings: &Settings) -> Vec<Problem> {
        match Config::of(settings, self.database.profile()) {
            Ok(config) if settings.check(settings::CONNECTION).is_empty() => {
                self.database.probe(&Arc::new(config)).await
            }
            _ => Vec::new(),
        }
    }

    async fn tasks(&self, _: &Settings, _: &Context, _: usize) -> Result<Vec<Properties>> {
        Ok(vec![Properties::new()])
    }

    async fn check_idle(&self, settings: &Settings) -> Option<Notice> {
        let config = Arc::new(Config::of(settings, self.database.profile()).ok()?);
        health::check_idle(self.database.as_ref(), &config).await
    }

    async fn table_reader(
        &self,
        settings: &Settings,
        context: &Context,
    ) -> Result<Option<Box<dyn TableReader>>> {
        let config = Arc::new(Config::of(settings, self.database.profile())?);
        Ok(Some(Box::new(CaptureReader::open(self.database.clone(), config, context).await?)))
    }

    async fn start(&self, settings: &Settings, context: &Context) -> Result<Task> {
        // A Java worker can have stored these settings, so no check of ours may have seen them.
        let mut problems = [self.check(settings), settings.check(self.about.keys)].concat();
        problems.retain(|problem| problem.severity == Severity::Error);
        if !problems.is_empty() {
            return Err(problems.into());
        }

        let config = Arc::new(Config::of(settings, self.database.profile())?);
        let services = Services {
            connector: context.connector.clone(),
            offsets: context.offsets.clone(),
            notes: context.notes.clone(),
            remarks: context.remarks.clone(),
            memory: context.memory.fetches.join(),
        };
        Ok(Task::Source(Box::new(CaptureTask::start(self.database.clone(), config, services).await?)))
    }
}

fn check_values(settings: &Settings) -> Vec<Problem> {
    use settings::{DELIMITER, HEARTBEAT_PREFIX, HEARTBEAT_TOPIC, PREFIX, SKIPPED, TRANSACTION_TOPIC};
    let mut problems = Vec::new();

    if settings.text(&PREFIX).is_empty() {
        problems.push(Problem::error(PREFIX.name, "is missing. It is the first part of all topic names."));
    }
    for key in [PREFIX, DELIMITER, TRANSACTION_TOPIC, HEARTBEAT_PREFIX, HEARTBEAT_TOPIC] {
        if !settings.text(&key).chars().all(is_topic_character) {
            problems.push(Problem::error(key.name, "may contain only letters, digits, '.', '_' and '-'"));
        }
    }
    if !settings.list(&SKIPPED).iter().all(|code| ["c", "u", "d", "t", "r", "none"].contains(code)) {
        problems.push(Problem::error(SKIPPED.name, "must be a list of c, u, d and t, or none"));
    }
    problems
}
