//! The settings.

use klamm_connect_core::{Key, Type};

pub const TOPIC: Key = Key::required("kafka.topic", Type::String, "The topic to write to.");
pub const QUICKSTART: Key =
    Key::optional("quickstart", Type::String, "The name of a sample schema, such as `orders`.");
pub const TEXT: Key = Key::optional("schema.string", Type::String, "An Avro schema, as JSON or IDL.");
pub const FILE: Key =
    Key::optional("schema.filename", Type::String, "A file with an Avro schema, as JSON or IDL.");
pub const KEY_FIELD: Key = Key::optional(
    "schema.keyfield",
    Type::String,
    "The field that is also the key. A sample schema has its own default.",
);
pub const INTERVAL: Key = Key::new(
    "max.interval",
    Type::Long(-1, i64::MAX),
    "500",
    "The longest pause between two records of a task, in milliseconds.",
);
pub const ITERATIONS: Key = Key::new(
    "iterations",
    Type::Long(-1, i64::MAX),
    "-1",
    "The number of records of each task. Below 1 there is no limit.",
);
pub const SEED: Key = Key::optional(
    "random.seed",
    Type::Long(i64::MIN, i64::MAX),
    "Connectors with the same seed write the same records.",
);

pub const ALL: &[Key] = &[TOPIC, QUICKSTART, TEXT, FILE, KEY_FIELD, INTERVAL, ITERATIONS, SEED];

/// The connector gives it to each task. It also names the source partition and a header.
pub const TASK: Key = Key::new("task.id", Type::Int(0, i32::MAX as i64), "0", "");
