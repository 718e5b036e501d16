//! The settings of the source.

use crate::database::{ATTEMPTS, CALENDAR, CREDENTIALS, DIALECT, MAPPING, PASSWORD, TIME_ZONE, URL, USER};
pub use klamm_connect_api::keys::REPAIR;
use klamm_connect_core::{Key, Type};

const POSITIVE: Type = Type::Int(1, i32::MAX as i64);

pub const MODE: Key = Key::required(
    "mode",
    Type::Choice(&["bulk", "incrementing", "timestamp", "timestamp+incrementing"]),
    "Which rows a poll reads: incrementing (new rows), timestamp or timestamp+incrementing (also changed rows), \
     or bulk (all rows, each time).",
);
pub const INCREMENTING: Key = Key::optional(
    "incrementing.column.name",
    Type::String,
    "An integer column that grows with each row. The default is the table's auto-increment column.",
);
pub const INCREMENTING_BY_TABLE: Key = Key::optional(
    "incrementing.column.mapping",
    Type::List,
    "The incrementing column by table, as `regex:column`.",
);
pub const TIMESTAMP: Key = Key::optional(
    "timestamp.column.name",
    Type::List,
    "The column with the time of a row's last change. Of several, the first that is not NULL counts.",
);
pub const TIMESTAMP_BY_TABLE: Key = Key::optional(
    "timestamp.columns.mapping",
    Type::List,
    "The timestamp columns by table, as `regex:[column|column]`.",
);
pub const INITIAL: Key = Key::optional(
    "timestamp.initial",
    Type::Long(-1, 253_402_300_799_999),
    "Without an offset, rows up to this time are skipped: milliseconds since 1970, or -1 for now.",
);
pub const AIVEN_INITIAL: Key = Key::optional(
    "timestamp.initial.ms",
    Type::Long(0, 253_402_300_799_999),
    "Aiven's name of timestamp.initial.",
);
pub const INITIAL_ID: Key = Key::optional(
    "incrementing.initial",
    Type::Long(-1, i64::MAX),
    "Without an offset, rows up to this value of the incrementing column are skipped.",
);
pub const DELAY: Key = Key::new(
    "timestamp.delay.interval.ms",
    Type::Long(0, 1 << 45),
    "0",
    "A row is read when its timestamp is this old.",
);
pub const OVERLAP: Key = Key::new(
    "klamm.poll.overlap.ms",
    Type::Long(0, 1 << 45),
    "300000",
    "Polls look for late commits among the rows of this time, up to 10,000, and as far back as an open transaction \
     writes. With 0 they skip late commits, as in Java.",
);
pub const NOT_NULL: Key = Key::new(
    "validate.non.null",
    Type::Boolean,
    "true",
    "Refuses an incrementing or timestamp column that allows NULL, because such rows are never read.",
);
pub const WHITELIST: Key =
    Key::optional("table.whitelist", Type::List, "The tables to read, as `table` or `schema.table`.");
pub const BLACKLIST: Key = Key::optional("table.blacklist", Type::List, "The tables to leave out.");
pub const INCLUDE: Key = Key::optional(
    "table.include.list",
    Type::List,
    "The tables to read, as regular expressions for `table` or `schema.table`.",
);
pub const EXCLUDE: Key =
    Key::optional("table.exclude.list", Type::List, "The tables to leave out, as regular expressions.");
pub const CATALOG: Key = Key::optional(
    "catalog.pattern",
    Type::String,
    "MySQL's databases to read, as a pattern of LIKE. The default is the database of the URL.",
);
pub const SCHEMA: Key = Key::optional(
    "schema.pattern",
    Type::String,
    "PostgreSQL's schemas to read, as a pattern of LIKE. The default is all.",
);
pub const TABLE_TYPES: Key = Key::new(
    "table.types",
    Type::List,
    "TABLE",
    "Any of TABLE, VIEW, PARTITIONED TABLE, MATERIALIZED VIEW and FOREIGN TABLE.",
);
pub const QUERY: Key = Key::optional("query", Type::String, "A SELECT to read instead of tables.");
pub const SUFFIX: Key = Key::optional("query.suffix", Type::String, "SQL for the end of each SELECT.");
pub const PREFIX: Key = Key::optional(
    "topic.prefix",
    Type::String,
    "A topic's name is this and the table's name. With `query` it is the whole name.",
);
pub const POLL: Key =
    Key::new("poll.interval.ms", POSITIVE, "5000", "The time between two polls of a table.");
pub const TABLE_POLL: Key = Key::new(
    "table.poll.interval.ms",
    Type::Long(1, i64::MAX),
    "60000",
    "The time between two searches for new tables.",
);
pub const BATCH: Key = Key::new("batch.max.rows", POSITIVE, "1000", "The most rows in one batch of records.");
pub const NUMERIC: Key = Key::optional(
    "numeric.mapping",
    Type::Choice(&["none", "precision_only", "best_fit", "best_fit_eager_double"]),
    "Turns PostgreSQL's decimals of up to 18 digits into integers (precision_only), and those with a fraction into \
     float64 (best_fit). best_fit_eager_double does the latter for any number of digits.",
);
pub const NUMERIC_PRECISION: Key =
    Key::new("numeric.precision.mapping", Type::Boolean, "false", "The old name of precision_only.");
pub const GRANULARITY: Key = Key::new(
    "timestamp.granularity",
    Type::Choice(&[
        "connect_logical",
        "micros_long",
        "micros_string",
        "micros_iso_datetime_string",
        "nanos_long",
        "nanos_string",
        "nanos_iso_datetime_string",
    ]),
    "connect_logical",
    "The type of timestamps in records. connect_logical has milliseconds, and the rest in a header.",
);
pub const UNSIGNED: Key = Key::new(
    "bigint.unsigned.handling.mode",
    Type::Choice(&["long", "precise"]),
    "long",
    "BIGINT UNSIGNED becomes int64, where values from 2^63 are negative and have a header, or a Decimal (precise).",
);
pub const OPTIONAL: Key = Key::optional(
    "klamm.optional.columns",
    Type::List,
    "NOT NULL columns that become optional fields, permanently. Keys that contain one change their bytes.",
);
pub const BACKOFF: Key =
    Key::new("connection.backoff.ms", Type::Long(0, i64::MAX), "10000", "The longest pause after an outage.");

pub const RETRIES: Key = Key::new(
    "query.retry.attempts",
    Type::Int(-1, i32::MAX as i64),
    "60",
    "How often a poll is repeated that misses a table or a column; -1 for ever. Outages have no limit.",
);

pub const JAVA_ONLY: &[&str] = &[
    "query.masked",
    "transaction.isolation.mode=READ_UNCOMMITTED",
    "transaction.isolation.mode=SERIALIZABLE",
];

pub const ALL: &[Key] = &[
    URL,
    USER,
    PASSWORD,
    MODE,
    INCREMENTING,
    INCREMENTING_BY_TABLE,
    TIMESTAMP,
    TIMESTAMP_BY_TABLE,
    INITIAL,
    AIVEN_INITIAL,
    INITIAL_ID,
    DELAY,
    OVERLAP,
    NOT_NULL,
    WHITELIST,
    BLACKLIST,
    INCLUDE,
    EXCLUDE,
    CATALOG,
    SCHEMA,
    TABLE_TYPES,
    QUERY,
    SUFFIX,
    PREFIX,
    POLL,
    TABLE_POLL,
    BATCH,
    NUMERIC,
    NUMERIC_PRECISION,
    GRANULARITY,
    UNSIGNED,
    OPTIONAL,
    REPAIR,
    TIME_ZONE,
    BACKOFF,
    ATTEMPTS,
    DIALECT,
    CREDENTIALS,
    CALENDAR,
    MAPPING,
    Key::optional("table.monitoring.startup.polling.limit.ms", Type::String, "No effect."),
    Key::optional("max.buffer.size", Type::String, "No effect."),
    Key::optional("poll.linger.ms", Type::String, "No effect."),
    Key::optional(
        "quote.sql.identifiers",
        Type::Choice(&["always", "never"]),
        "No effect: names are quoted.",
    ),
    Key::optional("sql.quote.identifiers", Type::Boolean, "No effect: names are quoted."),
    RETRIES,
    Key::optional(
        "transaction.isolation.mode",
        Type::Choice(&["DEFAULT", "READ_COMMITTED", "REPEATABLE_READ"]),
        "No effect: a poll reads its new rows in one statement, for which these levels are the same.",
    ),
];
