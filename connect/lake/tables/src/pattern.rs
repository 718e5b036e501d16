//! A connector with `topics.regex`. Each matching topic gets a table with its own task, so that one table can fail
//! while the others continue.

use crate::config;
use klamm_connect_api::{Context, Error, Rejected, Result, SinkRecord, SinkTask, async_trait};
use klamm_connect_core::{
    Problem, Properties, Settings,
    common::{DEAD_LETTER_TOPIC, TOPICS, TOPICS_REGEX, TRANSFORMS},
    pattern::Pattern,
};
use std::time::Duration;

pub const REFRESH_INTERVAL: Duration = Duration::from_secs(5);

/// `table.override.TOPIC.table.column.types` is a setting of that topic's table.
pub const OVERRIDE: &str = "table.override.";
const OVERRIDABLE: [&str; 6] = [
    "table.name",
    "table.column.types",
    "table.column.renames",
    "table.partition.by",
    "table.takeover",
    "table.replay",
];

/// Marks the settings of such a task.
const MATCHED: &str = "klamm.task.matched";

pub fn is_used(settings: &Settings) -> bool {
    !settings.text(&TOPICS_REGEX).is_empty()
}

pub fn is_task(settings: &Settings) -> bool {
    settings.0.contains_key(MATCHED)
}

fn task(topic: &str) -> Properties {
    Settings::from([(TOPICS.name, topic), (TOPICS_REGEX.name, ""), (MATCHED, "true")]).0
}

/// The settings of a connector for this topic alone.
pub fn of_topic(settings: &Settings, topic: &str) -> Settings {
    let mut own = settings.clone();
    own.0.extend(task(topic));

    for name in OVERRIDABLE {
        let value = settings.0.get(&format!("{OVERRIDE}{topic}.{name}"));
        own.0.extend(value.map(|value| (name.to_owned(), value.clone())));
    }
    own
}

/// The settings that all its tables share, in the form of a connector with one topic.
pub fn shared(settings: &Settings) -> Settings {
    if is_used(settings) { of_topic(settings, "_") } else { settings.clone() }
}

pub fn check(settings: &Settings) -> Vec<Problem> {
    let mut problems = config::check(&shared(settings));
    problems.extend(check_routers(settings));

    for name in ["table.name", "table.column.types", "table.column.renames"] {
        if is_used(settings) && settings.0.get(name).is_some_and(|value| !value.trim().is_empty()) {
            problems.push(Problem::error(name, format!("is for one table; use {OVERRIDE}TOPIC.{name}")));
        }
    }

    for rest in settings.below(OVERRIDE).0.keys() {
        let key = format!("{OVERRIDE}{rest}");
        let parts =
            OVERRIDABLE.iter().find_map(|name| Some((rest.strip_suffix(name)?.strip_suffix('.')?, *name)));
        let Some((topic, name)) = parts else {
            problems.push(Problem::error(key, format!("must end with one of {}", OVERRIDABLE.join(", "))));
            continue;
        };

        if !pattern(settings).is_ok_and(|pattern| pattern.matches(topic) == Ok(true)) {
            problems
                .push(Problem::warning(&key, format!("has no effect: topics.regex does not match {topic}")));
        }
        let own = config::check(&of_topic(settings, topic)).into_iter().find(|problem| problem.key == name);
        problems.extend(own.map(|problem| Problem { key, ..problem }));
    }
    problems
}

/// A table is opened before its first record, and has one topic, so no transform can name it.
fn check_routers(settings: &Settings) -> Vec<Problem> {
    if settings.0.keys().any(|key| key.ends_with("table.name")) {
        return Vec::new();
    }

    let name =
        if is_used(settings) { format!("{OVERRIDE}TOPIC.table.name") } else { "table.name".to_owned() };
    let is_router = |key: &String| {
        let class = settings.0.get(key).map_or("", |class| class.trim());
        class.ends_with("Router") && !class.ends_with("EventRouter")
    };
    let keys = settings.list(&TRANSFORMS).into_iter().map(|alias| format!("transforms.{alias}.type"));
    let message = format!("does not rename the table, which has the name of its topic: set {name}");

    keys.filter(is_router).map(|key| Problem::warning(key, message.clone())).collect()
}

fn pattern(settings: &Settings) -> Result<Pattern, Problem> {
    Pattern::new(TOPICS_REGEX.name, settings.text(&TOPICS_REGEX))
}

async fn topics(settings: &Settings, context: &Context) -> Result<Vec<String>> {
    let pattern = pattern(settings)?;
    let metadata =
        context.cluster.metadata(None).await.map_err(|error| Error::Retriable(error.to_string()))?;

    let mut names = Vec::new();
    for topic in metadata.topics.iter().filter(|topic| !topic.internal) {
        if topic.name != settings.text(&DEAD_LETTER_TOPIC) && pattern.matches(&topic.name)? {
            names.push(topic.name.to_string());
        }
    }
    names.sort();
    Ok(names)
}

/// Without a matching topic there is one task, which is [`Idle`].
pub async fn tasks(settings: &Settings, context: &Context) -> Result<Vec<Properties>> {
    let topics = topics(settings, context).await?;

    Ok(if topics.is_empty() { vec![task("")] } else { topics.iter().map(|topic| task(topic)).collect() })
}

/// The settings of each table of these connectors.
pub async fn tables(connectors: &[(Settings, Context)]) -> Result<Vec<Settings>> {
    let mut tables = Vec::new();

    for (settings, context) in connectors {
        if is_used(settings) {
            tables.extend(topics(settings, context).await?.iter().map(|topic| of_topic(settings, topic)));
        } else {
            tables.push(settings.clone());
        }
    }
    Ok(tables)
}

/// It subscribes to no topic, and exists to show that in a health check.
pub struct Idle;

impl Idle {
    pub fn start(context: &Context) -> Self {
        context.remarks.notify(
            TOPICS_REGEX.name,
            "no topic matches topics.regex",
            "Check the pattern and the connector's permissions. A CDC source creates a topic with its first row.",
        );
        Self
    }
}

#[async_trait]
impl SinkTask for Idle {
    async fn put(&mut self, _: &[SinkRecord]) -> Result<Vec<Rejected>> {
        Ok(Vec::new())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_router_gets_a_warning_unless_the_table_has_a_name() {
        let mut settings = Settings::from([
            ("topics", "db.orders"),
            ("table.bucket.url", "/lake"),
            ("transforms", "drop,route"),
            ("transforms.drop.type", "org.apache.kafka.connect.transforms.ReplaceField$Value"),
            ("transforms.route.type", "org.apache.kafka.connect.transforms.RegexRouter"),
        ]);
        let message = "does not rename the table, which has the name of its topic: set table.name";
        assert_eq!(check(&settings), [Problem::warning("transforms.route.type", message)]);

        settings.0.insert("table.name".to_owned(), "orders".to_owned());
        assert_eq!(check(&settings), []);
    }
}
