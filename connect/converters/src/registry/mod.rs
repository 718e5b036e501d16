//! The converters whose schemas are in a registry.

mod client;
mod codec;
mod converter;

pub use client::Registered;
pub use converter::RegistryConverter;

use crate::json;
use klamm_connect_core::{Key, Type};

/// A cache is emptied when it has so many schemas.
const CACHE_MAX: usize = 1000;

const URL: Key = Key::required(
    "schema.registry.url",
    Type::Password,
    "It is the registry's address, such as http://localhost:8081.",
);
const LOGIN: Key = Key::optional("basic.auth.user.info", Type::Password, "`user:password` for the registry.");
const TOKEN: Key = Key::optional("bearer.auth.token", Type::Password, "A token for the registry.");
const REGISTERS: Key =
    Key::new("auto.register.schemas", Type::Boolean, "true", "Registers the schemas of records.");
const LATEST: Key =
    Key::new("use.latest.version", Type::Boolean, "false", "Without registering, writes the latest version.");
const LATEST_SECONDS: Key =
    Key::new("latest.cache.ttl.sec", Type::Int(-1, i32::MAX as i64), "-1", "How long that version is kept.");
const ID: Key = Key::new(
    "use.schema.id",
    Type::Int(-1, i32::MAX as i64),
    "-1",
    "Without registering, writes this schema.",
);
const NORMALIZES: Key =
    Key::new("normalize.schemas", Type::Boolean, "false", "The registry normalizes the schemas.");
const STRATEGY: Type = Type::Choice(&[
    "io.confluent.kafka.serializers.subject.TopicNameStrategy",
    "io.confluent.kafka.serializers.subject.RecordNameStrategy",
    "io.confluent.kafka.serializers.subject.TopicRecordNameStrategy",
]);
const KEY_STRATEGY: Key =
    Key::optional("key.subject.name.strategy", STRATEGY, "How the subject of keys is named.");
const VALUE_STRATEGY: Key =
    Key::optional("value.subject.name.strategy", STRATEGY, "How the subject of values is named.");
const METADATA: Key =
    Key::new("connect.meta.data", Type::Boolean, "true", "Avro: writes properties such as `connect.name`.");
const KEEPS_NULL: Key = Key::new(
    "ignore.default.for.nullables",
    Type::Boolean,
    "false",
    "Null stays null in spite of a default.",
);
const MARKS_OPTIONAL: Key =
    Key::new("optional.for.nullables", Type::Boolean, "false", "Protobuf: marks fields as `optional`.");
const VALIDATES: Key =
    Key::new("json.fail.invalid.schema", Type::Boolean, "false", "JSON Schema: validates each record.");

pub const KEYS: &[Key] = &[
    URL,
    LOGIN,
    TOKEN,
    REGISTERS,
    LATEST,
    LATEST_SECONDS,
    ID,
    NORMALIZES,
    KEY_STRATEGY,
    VALUE_STRATEGY,
    METADATA,
    KEEPS_NULL,
    MARKS_OPTIONAL,
    VALIDATES,
    json::DECIMALS,
    json::DEFAULTS,
];
