//! The log on the standard error, and the levels that `/admin/loggers` sets.

use crate::worker::{Worker, now_ms};
use klamm_audit::keep_in_filter;
use parking_lot::Mutex;
use serde::Serialize;
use std::{collections::BTreeMap, io::IsTerminal, sync::Arc};
use tracing_subscriber::{EnvFilter, Registry, prelude::*, reload};

const ROOT: &str = "root";

/// The levels of Log4j, and ours for each.
const LEVELS: [(&str, &str); 8] = [
    ("OFF", "off"),
    ("FATAL", "error"),
    ("ERROR", "error"),
    ("WARN", "warn"),
    ("INFO", "info"),
    ("DEBUG", "debug"),
    ("TRACE", "trace"),
    ("ALL", "trace"),
];

#[derive(Clone, Serialize)]
pub(crate) struct Level {
    level: String,
    last_modified: Option<i64>,
}

/// A logger is `root` or the path of a module, such as `klamm_worker::task`.
pub struct Loggers {
    filter: reload::Handle<EnvFilter, Registry>,
    environment: String,
    levels: Mutex<BTreeMap<String, Level>>,
}

impl Loggers {
    /// Sets up the log of the process. `KLAMM_LOG` is its filter.
    #[must_use]
    pub fn install(as_json: bool) -> Self {
        let environment = std::env::var("KLAMM_LOG").ok().filter(|text| EnvFilter::try_new(text).is_ok());
        let environment = environment.unwrap_or_else(|| "info".to_owned());
        let (layer, filter) = reload::Layer::new(EnvFilter::new(keep_in_filter(&environment)));
        let log = tracing_subscriber::fmt::layer()
            .with_writer(std::io::stderr)
            .with_ansi(std::io::stderr().is_terminal());
        let filtered = tracing_subscriber::registry().with(layer);
        if as_json {
            filtered.with(log.json()).init()
        } else {
            filtered.with(log).init()
        }
        let directives =
            environment.split(',').map(|directive| directive.rsplit_once('=').unwrap_or((ROOT, directive)));
        let levels = directives.map(|(name, level)| {
            (name.to_owned(), Level { level: level.to_uppercase(), last_modified: None })
        });
        Self { filter, levels: Mutex::new(levels.collect()), environment }
    }

    #[cfg(test)]
    pub(crate) fn detached() -> Self {
        let (_, filter) = reload::Layer::new(EnvFilter::default());
        Self { filter, levels: Mutex::default(), environment: String::new() }
    }

    pub(crate) fn is_level(level: &str) -> bool {
        directive(ROOT, level).is_some()
    }

    pub(crate) fn levels(&self) -> BTreeMap<String, Level> {
        self.levels.lock().clone()
    }

    /// Sets a logger and those below it. Returns their names.
    pub(crate) fn set(&self, logger: &str, level: &str) -> Vec<String> {
        let mut levels = self.levels.lock();
        let new = Level { level: level.to_owned(), last_modified: Some(now_ms()) };
        levels.insert(logger.to_owned(), new.clone());
        let affected: Vec<_> =
            levels.keys().filter(|name| logger == ROOT || name.starts_with(logger)).cloned().collect();
        levels.extend(affected.iter().map(|name| (name.clone(), new.clone())));
        let changed = levels.iter().filter(|(_, level)| level.last_modified.is_some());
        let directives = changed.filter_map(|(name, level)| directive(name, &level.level));
        let filter =
            directives.fold(self.environment.clone(), |filter, directive| format!("{filter},{directive}"));
        if let Err(error) = self.filter.reload(EnvFilter::new(keep_in_filter(&filter))) {
            tracing::error!(%error, "the filter of the log cannot be replaced");
        }
        affected
    }
}

fn directive(logger: &str, level: &str) -> Option<String> {
    let (_, level) = LEVELS.iter().find(|(name, _)| *name == level)?;
    let is_path = logger.chars().all(|letter| letter.is_ascii_alphanumeric() || "_:.".contains(letter));

    // No request switches the audit log off.
    (is_path && logger != klamm_audit::TARGET)
        .then(|| if logger == ROOT { (*level).to_owned() } else { format!("{logger}={level}") })
}

/// Applies the levels that requests set for all workers. As in Kafka, those from before the start do not count.
pub(crate) async fn follow(worker: Arc<Worker>) {
    let mut configs = worker.configs.watch();
    let mut seen = configs.borrow_and_update().loggers.clone();
    while configs.changed().await.is_ok() {
        let current = configs.borrow_and_update().loggers.clone();
        for (logger, (level, _)) in
            current.iter().filter(|(logger, record)| seen.get(*logger) != Some(record))
        {
            worker.loggers.set(logger, level);
        }
        seen = current;
    }
}
