//! The settings of the sink.

use crate::database::{ATTEMPTS, CALENDAR, CREDENTIALS, DIALECT, MAPPING, PASSWORD, TIME_ZONE, URL, USER};
use klamm_connect_core::{Defaults, Key, Type, evolution::REVIEWED};

const COUNT: Type = Type::Int(0, i32::MAX as i64);

pub const INSERT_MODE: Key = Key::new(
    "insert.mode",
    Type::Choice(&["insert", "multi", "upsert", "update"]),
    "insert",
    "The statement for a record. With upsert, a record that arrives twice does no harm. multi is insert.",
);
pub const PK_MODE: Key = Key::new(
    "pk.mode",
    Type::Choice(&["none", "kafka", "record_key", "record_value"]),
    "none",
    "The source of the primary key. kafka means topic, partition and offset.",
);
pub const PK_FIELDS: Key = Key::optional(
    "pk.fields",
    Type::List,
    "The primary key's fields; the default is all. For kafka, and for a key that is not a struct, the columns.",
);
pub const FIELDS: Key =
    Key::optional("fields.whitelist", Type::List, "The fields of the value to write. The default is all.");
pub const DELETE: Key = Key::new(
    "delete.enabled",
    Type::Boolean,
    "false",
    "A record without a value deletes its row. It needs pk.mode=record_key.",
);
pub const TABLE: Key = Key::new(
    "table.name.format",
    Type::String,
    "${topic}",
    "The table, as `table` or `schema.table`. Parts may have quotes.",
);
pub const CREATE: Key = Key::new("auto.create", Type::Boolean, "false", "Creates a missing table.");
pub const EVOLVE: Key = Key::new(
    "auto.evolve",
    Type::Boolean,
    "false",
    "Adds, widens and renames columns when the schema changes.",
);
pub const BATCH: Key = Key::new(
    "batch.size",
    COUNT,
    "3000",
    "The most rows in one statement, and in one transaction unless max.poll.records is set or it is below 500.",
);
pub const QUOTE: Key = Key::new(
    "quote.sql.identifiers",
    Type::Choice(&["always", "never"]),
    "always",
    "With never, names in PostgreSQL are in lower case. They are quoted in either case.",
);
pub const AIVEN_QUOTE: Key =
    Key::new("sql.quote.identifiers", Type::Boolean, "true", "With false, as quote.sql.identifiers=never.");
pub const NORMALIZE: Key = Key::new(
    "table.name.normalize",
    Type::Boolean,
    "false",
    "Replaces all but letters and digits in the name of a table with `_`, also dots.",
);
pub const DATE_ZONE: Key = Key::optional(
    "date.timezone",
    Type::Choice(&["DB_TIMEZONE", "UTC"]),
    "A date keeps its day, as with UTC. DB_TIMEZONE writes the day before if db.timezone is west of UTC.",
);

pub const RETRIES: Key = Key::new(
    "max.retries",
    COUNT,
    "10",
    "How often a batch is repeated that misses a table or a column. Outages have no limit.",
);

pub const JAVA_ONLY: &[&str] = &[
    "timestamp.fields.list",
    "string.output.value.column.name",
    "topics.to.tables.mapping",
    "handle.tombstone",
    "trim.sensitive.log",
];

pub const ALL: &[Key] = &[
    URL,
    USER,
    PASSWORD,
    INSERT_MODE,
    PK_MODE,
    PK_FIELDS,
    FIELDS,
    DELETE,
    TABLE,
    CREATE,
    EVOLVE,
    REVIEWED,
    klamm_connect_api::keys::SINK_REPAIR,
    BATCH,
    QUOTE,
    AIVEN_QUOTE,
    NORMALIZE,
    Defaults::KEY,
    TIME_ZONE,
    ATTEMPTS,
    DIALECT,
    CREDENTIALS,
    CALENDAR,
    MAPPING,
    DATE_ZONE,
    Key::optional(
        "timestamp.precision.mode",
        Type::String,
        "No effect: it belongs to timestamp.fields.list, which needs Java.",
    ),
    Key::optional("mssql.use.merge.holdlock", Type::Boolean, "No effect: it belongs to SQL Server."),
    Key::optional("table.types", Type::List, "No effect: any table or view is written."),
    RETRIES,
    Key::optional("retry.backoff.ms", COUNT, "No effect: the worker chooses the pause."),
    Key::optional(
        "connection.backoff.ms",
        Type::Long(0, i64::MAX),
        "No effect: the worker chooses the pause.",
    ),
];
