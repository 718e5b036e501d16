//! The settings that all connectors have.

use crate::{Key, Setting, SettingValue, Settings, Shape, Type};
use std::time::Duration;

/// The bad records that a task may skip.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Tolerance {
    None,
    All,
}

impl SettingValue for Tolerance {
    const SHAPE: Shape = Shape::Choice;

    fn read(settings: &Settings, key: &Key) -> Self {
        if settings.choice(key) == "all" { Self::All } else { Self::None }
    }
}

pub const NAME: Key =
    Key::required("name", Type::String, "It names the connector, and is unique in its worker.");
pub const CLASS: Key = Key::required("connector.class", Type::Class, "It selects the kind of connector.");
pub const TASKS_MAX: Setting<usize> =
    Key::new("tasks.max", Type::Int(1, i32::MAX as i64), "1", "The greatest number of tasks.").typed();
pub const TASKS_MAX_ENFORCE: Key =
    Key::new("tasks.max.enforce", Type::Boolean, "true", "It has no effect: the limit always holds.");
pub const KEY_CONVERTER: Key =
    Key::optional("key.converter", Type::Class, "The converter of keys, instead of the worker's.");
pub const VALUE_CONVERTER: Key =
    Key::optional("value.converter", Type::Class, "The converter of values, instead of the worker's.");
pub const HEADER_CONVERTER: Key =
    Key::optional("header.converter", Type::Class, "The converter of headers, instead of the worker's.");
pub const RELOAD: Key =
    Key::new("config.action.reload", Type::Choice(&["none", "restart"]), "restart", "It has no effect.");
pub const TRANSFORMS: Key =
    Key::new("transforms", Type::List, "", "The names of the single message transforms (SMTs), in order.");
pub const PREDICATES: Key =
    Key::new("predicates", Type::List, "", "The names of the predicates that SMTs use.");
pub const TOLERANCE: Setting<Tolerance> = Key::new(
    "errors.tolerance",
    Type::Choice(&["none", "all"]),
    "none",
    "With `all`, a rejected record is skipped.",
)
.typed();
pub const RETRY_TIMEOUT: Setting<Duration> = Key::new(
    "errors.retry.timeout",
    Type::Long(-1, i64::MAX),
    "0",
    "The milliseconds after which a converter's outage fails the task. 0, -1 and errors.tolerance=all set no limit.",
)
.typed();
pub const RETRY_DELAY_MAX: Setting<Duration> = Key::new(
    "errors.retry.delay.max.ms",
    Type::Long(-1, i64::MAX),
    "60000",
    "The longest pause between two attempts of a converter. Pauses never exceed 5 s.",
)
.typed();
pub const LOG_ENABLE: Setting<bool> =
    Key::new("errors.log.enable", Type::Boolean, "false", "Logs each rejected record.").typed();
pub const LOG_MESSAGES: Setting<bool> = Key::new(
    "errors.log.include.messages",
    Type::Boolean,
    "false",
    "It has no effect: the log always says where a rejected record is, and never has the record.",
)
.typed();
pub const ACCEPTED_CHANGES: Key = Key::new(
    "klamm.accept.changed.values",
    Type::List,
    "",
    "The [causes](converters.md#changed-values) for which the connector may deliver a changed value.",
);
pub const RUNS_IN_DRILL: Key = Key::new(
    "klamm.run.in.drill",
    Type::Boolean,
    "false",
    "Runs the tasks also in a [restore drill](../guides/high-availability.md#run-a-restore-drill).",
);
pub const ALL: &[Key] = &[
    NAME,
    CLASS,
    TASKS_MAX.key,
    TASKS_MAX_ENFORCE,
    KEY_CONVERTER,
    VALUE_CONVERTER,
    HEADER_CONVERTER,
    RELOAD,
    TRANSFORMS,
    PREDICATES,
    TOLERANCE.key,
    RETRY_TIMEOUT.key,
    RETRY_DELAY_MAX.key,
    LOG_ENABLE.key,
    LOG_MESSAGES.key,
    ACCEPTED_CHANGES,
    RUNS_IN_DRILL,
];

pub const TOPICS: Key = Key::new("topics", Type::List, "", "The topics to read.");
pub const TOPICS_REGEX: Key = Key::new("topics.regex", Type::String, "", "A pattern of the topics to read.");
pub const DEAD_LETTER_TOPIC: Setting<Option<String>> = Key::new(
    "errors.deadletterqueue.topic.name",
    Type::String,
    "",
    "The dead-letter queue topic for rejected records.",
)
.typed();
pub const DEAD_LETTER_REPLICAS: Setting<i16> = Key::new(
    "errors.deadletterqueue.topic.replication.factor",
    Type::Int(-1, 32767),
    "3",
    "The replication factor of that topic, if the worker creates it.",
)
.typed();
pub const DEAD_LETTER_HEADERS: Setting<bool> = Key::new(
    "errors.deadletterqueue.context.headers.enable",
    Type::Boolean,
    "false",
    "Adds the origin and the reason to each rejected record as headers.",
)
.typed();
pub const SINK: &[Key] =
    &[TOPICS, TOPICS_REGEX, DEAD_LETTER_TOPIC.key, DEAD_LETTER_REPLICAS.key, DEAD_LETTER_HEADERS.key];

pub const TOPIC_GROUPS: Key =
    Key::new("topic.creation.groups", Type::List, "", "The names of the groups of settings for new topics.");
pub const EXACTLY_ONCE: Key = Key::new(
    "exactly.once.support",
    Type::Choice(&["requested", "required"]),
    "requested",
    "Whether the connector may run without transactions.",
);
pub const BOUNDARY: Key = Key::new(
    "transaction.boundary",
    Type::Choice(&["poll", "interval", "connector"]),
    "poll",
    "Where a transaction ends.",
);
pub const BOUNDARY_INTERVAL: Key = Key::optional(
    "transaction.boundary.interval.ms",
    Type::Long(-1, i64::MAX),
    "The length of a transaction.",
);
pub const OFFSETS_TOPIC: Key =
    Key::optional("offsets.storage.topic", Type::String, "A topic for the offsets, instead of the worker's.");
pub const SOURCE: &[Key] = &[TOPIC_GROUPS, EXACTLY_ONCE, BOUNDARY, BOUNDARY_INTERVAL, OFFSETS_TOPIC];

/// The beginnings of the settings that a connector passes on.
pub const PREFIXES: &[&str] = &[
    "key.converter.",
    "value.converter.",
    "header.converter.",
    "transforms.",
    "predicates.",
    "producer.override.",
    "consumer.override.",
    "admin.override.",
    "topic.creation.",
];

/// The fields that a connector's `MaskField` and `ReplaceField` hide, at any depth and under any predicate.
#[derive(Debug, Default)]
pub struct HiddenFields {
    names: Vec<String>,
    /// An SMT renames fields, so those names can stand for any other.
    has_renames: bool,
}

impl HiddenFields {
    #[must_use]
    pub fn of(connector: &Settings) -> Self {
        Self::of_transforms(connector, &connector.list(&TRANSFORMS))
    }

    /// Only the fields of these SMTs count, but the renames of all.
    #[must_use]
    pub fn of_transforms(connector: &Settings, hiding: &[&str]) -> Self {
        let mut hidden = Self::default();

        for transform in connector.list(&TRANSFORMS) {
            let own = |name: &str| connector.0.get(&format!("transforms.{transform}.{name}"));
            let is = |kind: &str| own("type").is_some_and(|class| class.contains(kind));

            if hiding.contains(&transform) && (is("MaskField") || is("ReplaceField")) {
                let paths =
                    ["fields", "exclude"].into_iter().filter_map(own).flat_map(|list| list.split(','));
                hidden
                    .names
                    .extend(paths.filter_map(|path| path.trim().rsplit('.').next()).map(str::to_owned));
            }
            hidden.has_renames |= is("Flatten") || own("renames").is_some_and(|list| !list.trim().is_empty());
        }
        hidden.names.retain(|name| !name.is_empty());
        hidden
    }

    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.names.is_empty()
    }

    #[must_use]
    pub fn has(&self, field: &str) -> bool {
        self.names.iter().any(|name| name == field)
    }

    #[must_use]
    pub fn may_have(&self, field: &str) -> bool {
        self.names.iter().any(|name| self.has_renames || name == field)
    }
}
