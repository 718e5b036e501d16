//! The settings of Confluent's three converters. Each works, is harmless, or needs Java.

use crate::json::{self, Style};
use crate::options::{Mapping, Options};
use klamm_connect_core::{Defaults, Key, Problem, Settings, Type};
use klamm_registry_formats::framing::Part;
use std::time::Duration;

pub const MAPPING: Key = Key::optional(
    "klamm.mapping",
    Type::Choice(&["java", "legacy"]),
    "Exactly Confluent's types and bytes. With legacy, a sink reads a whole Avro decimal with its length.",
);
pub const URL: Key = Key::required(
    "schema.registry.url",
    Type::Password,
    "It is the registry's address, such as http://localhost:8081.",
);
pub const LOGIN: Key =
    Key::optional("basic.auth.user.info", Type::Password, "`user:password` for the registry.");
pub const TOKEN: Key = Key::optional("bearer.auth.token", Type::Password, "A token for the registry.");
pub const SUBJECT_PREFIX: Key = Key::optional(
    "schema.registry.subject.prefix",
    Type::String,
    "A schema counts as missing unless one of its subjects begins with this text. It needs Klamm's registry.",
);
pub const REGISTERS: Key =
    Key::new("auto.register.schemas", Type::Boolean, "true", "Registers the schemas of records.");
pub const LATEST: Key =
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
const KEEPS_NULL: Key = Key::optional(
    "ignore.default.for.nullables",
    Type::Boolean,
    "With false, the default of a field replaces null, as in Java.",
);
const MARKS_OPTIONAL: Key = Key::optional(
    "optional.for.nullables",
    Type::Boolean,
    "Protobuf: marks fields as `optional`. Without it, only those of values are.",
);
const VALIDATES: Key =
    Key::new("json.fail.invalid.schema", Type::Boolean, "false", "JSON Schema: validates each record.");

const SCRUBS: Key = Key::new(
    "scrub.invalid.names",
    Type::Boolean,
    "false",
    "Replaces the characters of names as Confluent's converters do.",
);
const ENHANCED_AVRO: Key = Key::new(
    "enhanced.avro.schema.support",
    Type::Boolean,
    "false",
    "Avro: writes enums, and names branches in full.",
);
const OPTIONAL_KEYS: Key = Key::new(
    "allow.optional.map.keys",
    Type::Boolean,
    "false",
    "Avro: optional strings may be the keys of a map.",
);
const ENHANCED_PROTOBUF: Key = Key::new(
    "enhanced.protobuf.schema.support",
    Type::Boolean,
    "false",
    "Protobuf: names have their package.",
);
const WRAPS_OPTIONAL: Key =
    Key::new("wrapper.for.nullables", Type::Boolean, "false", "Protobuf: optional fields get wrappers.");
const UNWRAPS: Key = Key::new(
    "wrapper.for.raw.primitives",
    Type::Boolean,
    "true",
    "Protobuf: a wrapper is read as its value.",
);
const NUMBERS_ENUMS: Key =
    Key::new("int.for.enums", Type::Boolean, "false", "Protobuf: an enum is read as its number.");
const FLATTENS: Key =
    Key::new("flatten.unions", Type::Boolean, "false", "Protobuf: a oneof gets no struct of its own.");
const ONEOF_INDEX: Key = Key::new(
    "generate.index.for.unions",
    Type::Boolean,
    "true",
    "Protobuf: the name of a oneof ends with its position.",
);
const OPEN_OBJECTS: Key = Key::new(
    "object.additional.properties",
    Type::Boolean,
    "true",
    "JSON Schema: objects may have more members.",
);
const UNTYPED_AS_JSON: Key = Key::new(
    "klamm.untyped.as.json",
    Type::Boolean,
    "false",
    "JSON Schema: a field without a fixed type, such as a free-form object, is read as JSON text.",
);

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
    SCRUBS,
    ENHANCED_AVRO,
    OPTIONAL_KEYS,
    ENHANCED_PROTOBUF,
    WRAPS_OPTIONAL,
    UNWRAPS,
    NUMBERS_ENUMS,
    FLATTENS,
    ONEOF_INDEX,
    OPEN_OBJECTS,
    UNTYPED_AS_JSON,
    MAPPING,
    json::DECIMALS,
    Defaults::KEY,
];

/// These change no record that Java delivers. They tune caches and requests, concern Java's own classes, or choose
/// whether Java refuses a record. An entry that ends with a dot is a prefix. `ssl.` is passed on.
const HARMLESS: &[&str] = &[
    "ssl.",
    "schemas.cache.config",
    "max.schemas.per.subject",
    "latest.cache.size",
    "missing.",
    "url.randomize",
    "http.",
    "max.retries",
    "retries.",
    "use.apache.http.client",
    "id.compatibility.strict",
    "latest.compatibility.strict",
    "use.optional.for.nonrequired",
    "ignore.modern.dialects",
    "avro.fail.on.trailing.data",
    "avro.reflection.allow.null",
    "reference.",
    "json.fail.unknown.properties",
    "json.write.dates.iso8601",
    "json.schema.",
    "json.oneof.for.nullables",
    "json.type.allowed.packages",
    "rule.service.loader.enable",
    "rule.metrics.enable",
];

/// Each needs Java, unless it is empty or has one of these values. A class may have any package.
const JAVA_ONLY: &[(&str, &[&str])] = &[
    ("basic.auth.credentials.source", &["URL", "USER_INFO"]),
    ("bearer.auth.credentials.source", &["STATIC_TOKEN", "OAUTHBEARER"]),
    ("bearer.auth.", &[]),
    ("request.header.", &[]),
    ("proxy.", &["-1"]),
    ("context.name.strategy", &["NullContextNameStrategy"]),
    ("key.schema.id.", &["PrefixSchemaIdSerializer", "DualSchemaIdDeserializer"]),
    ("value.schema.id.", &["PrefixSchemaIdSerializer", "DualSchemaIdDeserializer"]),
    ("use.schema.guid", &[]),
    ("use.latest.with.metadata", &[]),
    ("schema.format", &[]),
    ("propagate.schema.tags", &["false"]),
    ("rule.", &[]),
    ("validation.rules.", &["false", "DISABLED"]),
    ("schema.reflection", &["false"]),
    ("specific.", &["false"]),
    ("derive.type", &["false"]),
    ("generalized.sum.type.support", &["false"]),
    ("flatten.singleton.unions", &["true"]),
    ("discard.type.doc.default", &["false"]),
    ("avro.", &["false"]),
    ("optional.for.proto2", &["true"]),
    ("generate.struct.for.nulls", &["false"]),
    ("skip.known.types", &["true"]),
    ("json.indent.output", &["false"]),
    ("json.default.property.inclusion", &[]),
];

fn matches(name: &str, entry: &str) -> bool {
    let name = name.strip_prefix("schema.registry.").unwrap_or(name);
    name == entry || (entry.ends_with('.') && name.starts_with(entry))
}

fn is_accepted(name: &str) -> bool {
    KEYS.iter().any(|key| key.name == name)
        || klamm_auth::registry_login::SETTINGS.iter().any(|(entry, _)| matches(name, entry))
        || [LOGIN.name, TOKEN.name].iter().chain(HARMLESS).any(|entry| matches(name, entry))
}

pub fn is_known(name: &str) -> bool {
    is_accepted(name) || JAVA_ONLY.iter().any(|(entry, _)| matches(name, entry))
}

pub fn java_only(settings: &Settings) -> Vec<Problem> {
    let mut problems = Vec::new();
    for (name, value) in
        settings.0.iter().filter(|(name, value)| !is_accepted(name) && !value.trim().is_empty())
    {
        let Some((_, usual)) = JAVA_ONLY.iter().find(|(entry, _)| matches(name, entry)) else { continue };
        let word = value.trim().rsplit('.').next().unwrap_or_default();
        if !usual.iter().any(|one| one.eq_ignore_ascii_case(word)) {
            problems.push(Problem::needs_java(name));
        }
    }

    let strategies = settings.check(&[KEY_STRATEGY, VALUE_STRATEGY]).into_iter().map(|problem| problem.key);
    problems.extend(strategies.filter(|name| settings.0[name].contains('.')).map(Problem::needs_java));
    problems
}

/// True if the user has decided how Protobuf writes null, in either way.
pub fn has_chosen_nulls(settings: &Settings) -> bool {
    [MARKS_OPTIONAL, WRAPS_OPTIONAL].iter().any(|key| settings.given(key).is_some())
}

pub fn options(settings: &Settings, is_key: bool) -> Options {
    let mut style = Style::of(settings, is_key);
    if settings.flag(&KEEPS_NULL) {
        style.defaults = Defaults::Never;
    } else if settings.given(&KEEPS_NULL).is_some() && style.defaults != Defaults::Never {
        style.defaults = Defaults::Always;
    }

    let options = Options {
        style,
        omits_metadata: !settings.flag(&METADATA),
        marks_optional: settings.flag(&MARKS_OPTIONAL),
        validates: settings.flag(&VALIDATES),
        scrubs_names: settings.flag(&SCRUBS),
        is_enhanced_avro: settings.flag(&ENHANCED_AVRO),
        allows_optional_keys: settings.flag(&OPTIONAL_KEYS),
        is_enhanced_protobuf: settings.flag(&ENHANCED_PROTOBUF),
        wraps_optional: settings.flag(&WRAPS_OPTIONAL),
        keeps_wrappers: !settings.flag(&UNWRAPS),
        numbers_enums: settings.flag(&NUMBERS_ENUMS),
        flattens_oneofs: settings.flag(&FLATTENS),
        omits_oneof_index: !settings.flag(&ONEOF_INDEX),
        closes_objects: !settings.flag(&OPEN_OBJECTS),
        keeps_untyped_as_json: settings.flag(&UNTYPED_AS_JSON),
        ..Options::default()
    };
    match settings.choice(&MAPPING) {
        "java" => Options { mapping: Mapping::Java, ..options },
        "legacy" => Options { mapping: Mapping::WithLength, ..options },
        _ => options,
    }
}

/// The rules by which a source chooses the schema of a record.
pub struct Selection {
    pub source: Source,
    pub strategy: Strategy,
    pub normalizes: bool,
    /// The time for which a choice is kept.
    pub lifetime: Option<Duration>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Source {
    Register,
    LookUp,
    Latest,
    Id(i32),
}

#[derive(Clone, Copy)]
pub enum Strategy {
    Topic,
    Record,
    TopicRecord,
}

impl Selection {
    pub fn of(settings: &Settings, part: Part) -> Self {
        let source = match settings.number(&ID) {
            _ if settings.flag(&REGISTERS) => Source::Register,
            id @ 0.. => Source::Id(id as i32),
            _ if settings.flag(&LATEST) => Source::Latest,
            _ => Source::LookUp,
        };

        let class = settings.choice(if part == Part::Key { &KEY_STRATEGY } else { &VALUE_STRATEGY });
        let strategy = match class.rsplit('.').next() {
            Some("RecordNameStrategy") => Strategy::Record,
            Some("TopicRecordNameStrategy") => Strategy::TopicRecord,
            _ => Strategy::Topic,
        };

        let lifetime = settings.number(&LATEST_SECONDS).try_into().ok().map(Duration::from_secs);
        Self { source, strategy, normalizes: settings.flag(&NORMALIZES), lifetime }
    }
}
