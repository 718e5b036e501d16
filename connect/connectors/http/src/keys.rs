//! The settings.

use klamm_connect_core::{Key, Type};

const MILLIS: Type = Type::Int(0, i32::MAX as i64);

pub const URL: Key = Key::required(
    "http.api.url",
    Type::Password,
    "The receiver. After its host it can have `${topic}`, `${key}`, and fields of the value such as `${order.id}`.",
);
pub const METHOD: Key =
    Key::new("request.method", Type::Choice(&["POST", "PUT", "PATCH"]), "POST", "The method.");
pub const HEADERS: Key = Key::optional(
    "headers",
    Type::Password,
    "Headers such as `Content-Type: application/json|X-Kind: ${kind}`, with the placeholders of the URL.",
);
pub const SENSITIVE_HEADERS: Key = Key::optional("sensitive.headers", Type::Password, "Further headers.");
pub const HEADER_SEPARATOR: Key =
    Key::new("header.separator", Type::String, "|", "The text between two headers.");
pub const NULLS: Key = Key::new(
    "behavior.on.null.values",
    Type::Choice(&["ignore", "log", "delete", "fail"]),
    "ignore",
    "What happens to a tombstone. `delete` sends DELETE, and adds the key to the path unless the URL has it.",
);
pub const ERRORS: Key = Key::new(
    "behavior.on.error",
    Type::Choice(&["fail", "log", "ignore"]),
    "fail",
    "What happens to a rejected record that does not go to a dead-letter queue.",
);
pub const CONNECT_TIMEOUT: Key =
    Key::new("http.connect.timeout.ms", MILLIS, "30000", "The time for a connection. 0 sets no limit.");
pub const REQUEST_TIMEOUT: Key =
    Key::new("http.request.timeout.ms", MILLIS, "30000", "The time for a request. 0 sets no limit.");
pub const IN_FLIGHT: Key = Key::new(
    "klamm.max.in.flight.requests",
    Type::Int(1, 10_000),
    "256",
    "The most requests of a task at one time. With 1, the records of a partition keep their order.",
);

pub const AUTH: Key = Key::new(
    "auth.type",
    Type::Choice(&["NONE", "BASIC", "OAUTH2"]),
    "NONE",
    "The authentication at the receiver.",
);
pub const USER: Key = Key::optional("connection.user", Type::String, "The user for `BASIC`.");
pub const PASSWORD: Key = Key::optional("connection.password", Type::Password, "The password for `BASIC`.");
pub const TOKEN_URL: Key =
    Key::optional("oauth2.token.url", Type::String, "The token endpoint for the client credentials grant.");
pub const CLIENT_ID: Key = Key::optional("oauth2.client.id", Type::String, "The client id.");
pub const CLIENT_SECRET: Key = Key::optional("oauth2.client.secret", Type::Password, "The client secret.");
pub const TOKEN_PROPERTY: Key = Key::new(
    "oauth2.token.property",
    Type::String,
    "access_token",
    "The field of the answer that has the token.",
);
pub const CLIENT_MODE: Key = Key::new(
    "oauth2.client.auth.mode",
    Type::Choice(&["header", "url"]),
    "header",
    "Whether the id and the secret are in the header `Authorization` or in the form.",
);
pub const SCOPE: Key = Key::optional("oauth2.client.scope", Type::String, "The scope.");
pub const TOKEN_HEADERS: Key =
    Key::optional("oauth2.client.headers", Type::Password, "Headers for the token endpoint.");
pub const TOKEN_HEADER_SEPARATOR: Key =
    Key::new("oauth2.client.header.separator", Type::String, "|", "The text between two of them.");

pub const RETRIES: Key = Key::optional(
    "max.retries",
    Type::Int(0, i32::MAX as i64),
    "The retries after which the records of a request are rejected. Without it, the sink waits out each outage.",
);
pub const BACKOFF: Key = Key::optional(
    "retry.backoff.ms",
    MILLIS,
    "The shortest pause before a retry. The default is 100, or 3000 with `max.retries` or `retry.on.status.codes`.",
);
pub const RETRY_CODES: Key = Key::optional(
    "retry.on.status.codes",
    Type::List,
    "The only status codes that lead to a retry, such as `404,408,429-431,500-`.",
);

pub const FORMAT: Key = Key::optional(
    "request.body.format",
    Type::Choice(&["string", "json"]),
    "The form of values. Without it, strings and bytes stay as they are, and other values become JSON.",
);
pub const DECIMALS: Key = Key::new(
    "json.decimal.format",
    Type::Choice(&["NUMERIC", "BASE64"]),
    "NUMERIC",
    "The form of decimals in JSON.",
);
pub const AS_ARRAY: Key = Key::new(
    "batch.json.as.array",
    Type::Boolean,
    "true",
    "With `request.body.format=json`, a single record is in an array too.",
);
pub const BATCH_SIZE: Key =
    Key::new("batch.max.size", Type::Int(1, i32::MAX as i64), "1", "The most records in one request.");
pub const BATCH_KEY: Key = Key::optional(
    "batch.key.pattern",
    Type::String,
    "Records share a request only if this text is the same. It has the placeholders of the URL.",
);
pub const PREFIX: Key =
    Key::optional("batch.prefix", Type::String, "The text before the records of a request.");
pub const SUFFIX: Key = Key::optional("batch.suffix", Type::String, "The text after them.");
pub const SEPARATOR: Key = Key::new("batch.separator", Type::String, ",", "The text between two of them.");
pub const MISSPELLED_SEPARATOR: Key =
    Key::optional("batch.seperator", Type::String, "The same as `batch.separator`.");
pub const PATTERNS: Key = Key::optional(
    "regex.patterns",
    Type::String,
    "Regular expressions whose matches are replaced in each value.",
);
pub const REPLACEMENTS: Key = Key::optional(
    "regex.replacements",
    Type::String,
    "One replacement for each of them, with `$1` for a group.",
);
pub const PATTERN_SEPARATOR: Key =
    Key::new("regex.separator", Type::String, "~", "The text between two expressions or replacements.");

const fn no_effect(name: &'static str) -> Key {
    Key::optional(name, Type::String, "Has no effect.")
}

pub const ALL: &[Key] = &[
    URL,
    METHOD,
    HEADERS,
    SENSITIVE_HEADERS,
    HEADER_SEPARATOR,
    NULLS,
    ERRORS,
    CONNECT_TIMEOUT,
    REQUEST_TIMEOUT,
    IN_FLIGHT,
    AUTH,
    USER,
    PASSWORD,
    TOKEN_URL,
    CLIENT_ID,
    CLIENT_SECRET,
    TOKEN_PROPERTY,
    CLIENT_MODE,
    SCOPE,
    TOKEN_HEADERS,
    TOKEN_HEADER_SEPARATOR,
    RETRIES,
    BACKOFF,
    RETRY_CODES,
    FORMAT,
    DECIMALS,
    AS_ARRAY,
    BATCH_SIZE,
    BATCH_KEY,
    PREFIX,
    SUFFIX,
    SEPARATOR,
    MISSPELLED_SEPARATOR,
    PATTERNS,
    REPLACEMENTS,
    PATTERN_SEPARATOR,
    no_effect("ssl.enabled"),
    no_effect("deletes.send.in.order"),
    no_effect("report.errors.as"),
];

pub const TLS_PREFIX: &str = "https.";
/// The last two are for Confluent's licence and for its reporter.
pub const PREFIXES: &[&str] = &["https.ssl.", "confluent.", "reporter."];

pub const JAVA_ONLY: &[&str] = &[
    "http.proxy.host",
    "oauth2.jwt.enabled",
    "connection.allow.",
    "connection.disallow.",
    "https.ssl.engine.factory.class",
];
