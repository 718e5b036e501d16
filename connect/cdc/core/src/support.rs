//! Debezium's settings that have no definition here: old names, those without an effect, and those that need Java.

use crate::records::is_column_rule;
use klamm_connect_core::{Key, Problem, Settings, Type, common, misspelled_settings, nearest};

/// The names before Debezium 2.0, and the current ones.
const OLD_NAMES: &[(&str, &str)] = &[
    ("database.server.name", "topic.prefix"),
    ("database.whitelist", "database.include.list"),
    ("database.blacklist", "database.exclude.list"),
    ("schema.whitelist", "schema.include.list"),
    ("schema.blacklist", "schema.exclude.list"),
    ("table.whitelist", "table.include.list"),
    ("table.blacklist", "table.exclude.list"),
    ("column.whitelist", "column.include.list"),
    ("column.blacklist", "column.exclude.list"),
    ("heartbeat.topics.prefix", "topic.heartbeat.prefix"),
];

/// The beginnings of names, with the reason why they have no effect.
const UNUSED: &[(&[&str], &str)] = &[
    (&["schema.history.", "database.history"], "no schema history topic is needed"),
    (
        &[
            "snapshot.lock",
            "snapshot.isolation.mode",
            "snapshot.fetch.size",
            "snapshot.max.threads.multiplier",
            "snapshot.delay.ms",
            "snapshot.new.tables",
            "snapshot.tables.order.",
            "streaming.delay.ms",
            "incremental.snapshot.",
            "min.row.count.to.stream.results",
            "read.only",
        ],
        "snapshots read short chunks, and neither block writers nor write",
    ),
    (
        &["max.queue.size", "poll.interval.ms", "query.fetch.size", "topic.cache.size"],
        "changes are sent as they arrive, within the worker's memory budget",
    ),
    (
        &["errors.max.retries", "retriable.restart.connector.wait.ms"],
        "connections are retried without a limit",
    ),
    (&["internal.key.converter", "internal.value.converter"], "Kafka Connect 3.0 has removed it"),
    (&["custom.metric.tags"], "the worker has no JMX metrics"),
    (
        &["database.dbname", "database.include.list", "database.server.id", "schema.include.list"],
        "Debezium does not use it for this database either",
    ),
];

/// Values that select what the native connectors do anyway.
const NATIVE_VALUES: &[(&str, &str)] = &[
    ("database.useSSL", "false"),
    ("event.processing.failure.handling.mode", "fail"),
    ("event.deserialization.failure.handling.mode", "fail"),
    ("event.converting.failure.handling.mode", "fail"),
    ("inconsistent.schema.handling.mode", "fail"),
    ("include.schema.comments", "false"),
    ("sanitize.field.names", "false"),
    ("signal.enabled.channels", "source"),
    ("snapshot.query.mode", "select_all"),
    ("table.ignore.builtin", "true"),
];

/// The first words of Debezium's settings. A name with another first word has no effect in Java either.
const FAMILIES: &str = "bigint binlog column connect converters custom database datatype driver enable event flush \
    gtid guardrail heartbeat hstore include inconsistent internal interval lsn message money notification openlineage \
    plugin post publication publish replica sanitize schema signal slot snapshot sourceinfo table topic transaction \
    truncate unavailable xmin";

pub fn with_current_names(settings: &Settings) -> Settings {
    let mut current = settings.clone();

    for &(old, new) in OLD_NAMES {
        if let Some(value) = current.0.remove(old) {
            current.0.entry(new.to_owned()).or_insert(value);
        }
    }
    current
}

/// The beginnings of the names that [`review`] judges, so that the worker does not call them unknown.
pub fn reviewed_names() -> Vec<&'static str> {
    let names = OLD_NAMES.iter().chain(NATIVE_VALUES).map(|(name, _)| *name);
    names.chain(UNUSED.iter().flat_map(|(names, _)| names.iter().copied())).chain(["column."]).collect()
}

/// Names each setting or value that needs Java, and each that has no effect. `keys` are the defined settings.
pub fn review(given: &Settings, keys: &[Key]) -> Vec<Problem> {
    let settings = with_current_names(given);
    let misspelled = misspelled_settings(&settings, &[keys]);
    let mut problems = overridden_names(given);
    problems.extend(revived_names(given));

    for (name, value) in &settings.0 {
        let value = value.trim();
        let begins_with = |prefixes: &[&str]| prefixes.iter().any(|prefix| name.starts_with(prefix));
        let is_native =
            NATIVE_VALUES.iter().any(|(key, native)| key == name && native.eq_ignore_ascii_case(value));
        let is_of_worker = begins_with(common::PREFIXES) || name.starts_with("transaction.boundary");
        if value.is_empty() || is_native || is_of_worker || is_column_rule(name) {
            continue;
        }

        if let Some(key) = keys.iter().find(|key| key.name == name) {
            problems.extend(lacks_choice(key, value).then(|| Problem::needs_java(name)));
        } else if let Some((_, reason)) = UNUSED.iter().find(|(names, _)| begins_with(names)) {
            problems.push(Problem::warning(name, format!("has no effect: {reason}")));
        } else if name.starts_with("column.") && name != "column.propagate.source.type" {
            // Java would ignore it, and publish the column.
            problems.push(Problem::error(name, "is not a known column filter or mask"));
        } else if is_of_debezium(name) && misspelled.iter().all(|problem| problem.key != *name) {
            problems.push(Problem::needs_java(name));
        }
    }
    problems
}

fn overridden_names(given: &Settings) -> Vec<Problem> {
    let mut problems = Vec::new();

    for &(old, new) in OLD_NAMES {
        if given.0.get(old).zip(given.0.get(new)).is_some_and(|(one, other)| one.trim() != other.trim()) {
            let report = if old.starts_with("column.") { Problem::error } else { Problem::warning };
            problems.push(report(old, format!("is the old name of {new}, which overrides it")));
        }
    }
    problems
}

/// Settings of ExtractNewRecordState that work here as they did before Debezium removed them.
fn revived_names(given: &Settings) -> impl Iterator<Item = Problem> {
    const SUCCESSOR: &str = "delete.tombstone.handling.mode";

    given.0.keys().filter_map(|name| {
        let transform =
            name.strip_suffix("delete.handling.mode").or_else(|| name.strip_suffix("drop.tombstones"))?;
        let applies =
            name.starts_with("transforms.") && !given.0.contains_key(&format!("{transform}{SUCCESSOR}"));

        let message = format!(
            "works here, but Debezium 3.6 ignores it, so a move changes the records; use {SUCCESSOR}"
        );
        applies.then(|| Problem::warning(name, message))
    })
}

/// A misspelled word gets the usual error, which lists the choices.
fn lacks_choice(key: &Key, value: &str) -> bool {
    matches!(key.kind, Type::Choice(words) if nearest(value, words.iter().copied()).is_none())
        && !value.contains("${")
}

fn is_of_debezium(name: &str) -> bool {
    let first_word = name.split('.').next().unwrap_or_default();
    name == "offset.mismatch.strategy" || FAMILIES.split(' ').any(|family| family == first_word)
}
