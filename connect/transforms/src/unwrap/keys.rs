//! The settings of Debezium 3.6, and those that earlier versions had.

use crate::parts::DEFAULTS;
use klamm_connect_core::{Key, Type};

pub const MODE: Key = Key::optional(
    "delete.tombstone.handling.mode",
    Type::Choice(&["drop", "tombstone", "rewrite", "rewrite-with-tombstone", "delete-to-tombstone"]),
    "What becomes of a deletion and of its tombstone.",
);
pub const ROUTE: Key = Key::optional("route.by.field", Type::String, "The column that names the topic.");
pub const FIELDS: Key = Key::optional("add.fields", Type::List, "Metadata that become fields.");
pub const FIELD_PREFIX: Key = Key::new("add.fields.prefix", Type::String, "__", "It begins their names.");
pub const HEADERS: Key = Key::optional("add.headers", Type::List, "Metadata that become headers.");
pub const HEADER_PREFIX: Key = Key::new("add.headers.prefix", Type::String, "__", "It begins their names.");
pub const DROP_HEADER: Key =
    Key::optional("drop.fields.header.name", Type::String, "A header that lists fields to remove.");
pub const DROP_FROM_KEY: Key =
    Key::new("drop.fields.from.key", Type::Boolean, "false", "Also removes them from the key.");
pub const KEEP_REQUIRED: Key =
    Key::new("drop.fields.keep.schema.compatible", Type::Boolean, "true", "Removes only optional fields.");

pub const OLD_DELETES: Key = Key::new(
    "delete.handling.mode",
    Type::Choice(&["drop", "rewrite", "none"]),
    "drop",
    "What becomes of a deletion.",
);
pub const OLD_TOMBSTONES: Key = Key::new("drop.tombstones", Type::Boolean, "true", "Removes tombstones.");
pub const OLD_FIELDS: Key = Key::optional("add.source.fields", Type::List, "Fields of `source` to add.");
pub const OLD_HEADER: Key = Key::new("operation.header", Type::Boolean, "false", "Adds the header `__op`.");

pub const KEYS: &[Key] = &[
    MODE,
    ROUTE,
    FIELDS,
    FIELD_PREFIX,
    HEADERS,
    HEADER_PREFIX,
    DROP_HEADER,
    DROP_FROM_KEY,
    KEEP_REQUIRED,
    DEFAULTS,
    OLD_DELETES,
    OLD_TOMBSTONES,
    OLD_FIELDS,
    OLD_HEADER,
];
