//! The settings that Debezium's connectors share.

use klamm_connect_api::keys::REPAIR;
use klamm_connect_core::{Key, Type};

pub const PREFIX: Key = Key::optional(
    "topic.prefix",
    Type::String,
    "Required. The first part of all topic names. It also identifies the offset.",
);
pub const HOST: Key = Key::required("database.hostname", Type::String, "The host of the database server.");
pub const USER: Key = Key::required("database.user", Type::String, "The database user.");
pub const PASSWORD: Key = Key::optional("database.password", Type::Password, "The user's password.");

pub const SCHEMA_LISTS: [Key; 2] = [
    Key::optional("schema.include.list", Type::List, "Regular expressions for the schemas to capture."),
    Key::optional("schema.exclude.list", Type::List, "Regular expressions for the schemas to leave out."),
];
pub const DATABASE_LISTS: [Key; 2] = [
    Key::optional("database.include.list", Type::List, "Regular expressions for the databases to capture."),
    Key::optional("database.exclude.list", Type::List, "Regular expressions for the databases to leave out."),
];
pub const TABLE_LISTS: [Key; 2] = [
    Key::optional(
        "table.include.list",
        Type::List,
        "Regular expressions for the tables to capture, such as shop.orders.",
    ),
    Key::optional("table.exclude.list", Type::List, "Regular expressions for the tables to leave out."),
];
pub const COLUMN_LISTS: [Key; 2] = [
    Key::optional(
        "column.include.list",
        Type::List,
        "Regular expressions for the columns of values, such as shop.orders.id.",
    ),
    Key::optional(
        "column.exclude.list",
        Type::List,
        "Regular expressions for the columns to leave out of values.",
    ),
];

pub const DECIMALS: Key = Key::new(
    "decimal.handling.mode",
    Type::Choice(&["precise", "double", "string"]),
    "precise",
    "The type for DECIMAL and NUMERIC columns.",
);
pub const TIMES: Key = Key::optional(
    "time.precision.mode",
    Type::Choice(&[
        "adaptive",
        "adaptive_time_microseconds",
        "connect",
        "isostring",
        "microseconds",
        "nanoseconds",
    ]),
    "The types for dates and times. By default they have the precision of the column.",
);
pub const BINARIES: Key = Key::new(
    "binary.handling.mode",
    Type::Choice(&["bytes", "base64", "base64-url-safe", "hex"]),
    "bytes",
    "The encoding of binary columns.",
);
pub const SKIPPED: Key = Key::new(
    "skipped.operations",
    Type::List,
    "t",
    "The operations to leave out: c (insert), u (update), d (delete), t (truncate), or none.",
);
pub const TRANSACTIONS: Key = Key::new(
    "provide.transaction.metadata",
    Type::Boolean,
    "false",
    "Writes BEGIN and END events, and fills the transaction block of change events.",
);
pub const SNAPSHOT_MODE: Key = Key::new(
    "snapshot.mode",
    Type::Choice(&[
        "initial",
        "when_needed",
        "always",
        "no_data",
        "never",
        "schema_only",
        "recovery",
        "schema_only_recovery",
    ]),
    "initial",
    "When existing rows are read: once for each table (initial), also after the log position is lost \
     (when_needed), at each start (always), or not at all (no_data).",
);
pub const SNAPSHOT_TABLES: Key = Key::optional(
    "snapshot.include.collection.list",
    Type::List,
    "Regular expressions for the captured tables that get a snapshot. By default all do.",
);
pub const CHUNK_ROWS: Key = Key::new(
    "incremental.snapshot.chunk.size",
    COUNT,
    "4096",
    "The most rows that one snapshot query reads.",
);
pub const THREADS: Key = Key::new(
    "snapshot.max.threads",
    COUNT,
    "1",
    "The connections that read chunks of a table side by side. At most 16 are used.",
);
pub const BATCH_ROWS: Key = Key::new("max.batch.size", COUNT, "2048", "The most changes in one batch.");

pub const KEY_COLUMNS: Key = Key::optional(
    "message.key.columns",
    Type::String,
    "Columns that replace the primary key in record keys, such as shop.orders:region,id;shop.log:id.",
);
pub const TOMBSTONES: Key =
    Key::new("tombstones.on.delete", Type::Boolean, "true", "A tombstone follows each delete event.");
pub const SKIPS_UNCHANGED: Key = Key::new(
    "skip.messages.without.change",
    Type::Boolean,
    "false",
    "Leaves out updates that change no included column.",
);
pub const CONTEXT_HEADERS: Key = Key::new(
    "extended.headers.enabled",
    Type::Boolean,
    "true",
    "Adds the __debezium.context and __klamm headers.",
);
pub const SCHEMA_NAMES: Key =
    Key::new("schema.name.adjustment.mode", ADJUSTMENTS, "none", "Makes schema names valid for Avro.");
pub const FIELD_NAMES: Key =
    Key::new("field.name.adjustment.mode", ADJUSTMENTS, "none", "Makes field names valid for Avro.");

pub const DELIMITER: Key =
    Key::new("topic.delimiter", Type::String, ".", "Separates the parts of topic names.");
pub const TRANSACTION_TOPIC: Key = Key::new(
    "topic.transaction",
    Type::String,
    "transaction",
    "The last part of the transaction topic's name.",
);
pub const HEARTBEAT_PREFIX: Key = Key::new(
    "topic.heartbeat.prefix",
    Type::String,
    "__debezium-heartbeat",
    "The first part of the heartbeat topic's name.",
);
pub const HEARTBEAT_TOPIC: Key =
    Key::optional("topic.heartbeat.name", Type::String, "The whole name of the heartbeat topic.");
pub const HEARTBEAT_INTERVAL: Key = Key::new(
    "heartbeat.interval.ms",
    Type::Int(0, i32::MAX as i64),
    "0",
    "The interval of heartbeat records, or 0 for none. The offset advances without them too.",
);
pub const HEARTBEAT_QUERY: Key = Key::optional(
    "heartbeat.action.query",
    Type::String,
    "A statement to run on the database with each heartbeat.",
);

pub const IGNORES_DROPPED_PARTITIONS: Key = Key::new(
    "klamm.ignore.dropped.partitions",
    Type::Boolean,
    "false",
    "Accepts that the rows of a dropped or detached partition get no delete events. Otherwise a health check fails.",
);
pub const LAG_WARNING: Key = Key::new(
    "klamm.lag.warning.ms",
    THRESHOLD,
    "300000",
    "A health check fails while the changes being read are older than this.",
);
pub const STALL_WARNING: Key = Key::new(
    "klamm.stall.warning.ms",
    THRESHOLD,
    "60000",
    "A health check fails when the stream or a snapshot has work, but no progress for this time.",
);
pub const RETAINED_WARNING: Key = Key::new(
    "klamm.retained.warning.bytes",
    THRESHOLD,
    "1073741824",
    "A health check fails while the server retains more log than this for the connector.",
);

const COUNT: Type = Type::Int(1, i32::MAX as i64);
const THRESHOLD: Type = Type::Long(1, i64::MAX);
const ADJUSTMENTS: Type = Type::Choice(&["none", "avro", "avro_unicode"]);

pub(crate) const CONNECTION: &[Key] = &[PREFIX, HOST, USER, PASSWORD];
pub(crate) const OPTIONS: &[Key] = &[
    DECIMALS,
    TIMES,
    BINARIES,
    SKIPPED,
    TRANSACTIONS,
    SNAPSHOT_MODE,
    SNAPSHOT_TABLES,
    CHUNK_ROWS,
    THREADS,
    BATCH_ROWS,
    KEY_COLUMNS,
    TOMBSTONES,
    SKIPS_UNCHANGED,
    CONTEXT_HEADERS,
    SCHEMA_NAMES,
    FIELD_NAMES,
    DELIMITER,
    TRANSACTION_TOPIC,
    HEARTBEAT_PREFIX,
    HEARTBEAT_TOPIC,
    HEARTBEAT_INTERVAL,
    HEARTBEAT_QUERY,
    REPAIR,
    IGNORES_DROPPED_PARTITIONS,
    LAG_WARNING,
    STALL_WARNING,
    RETAINED_WARNING,
];
