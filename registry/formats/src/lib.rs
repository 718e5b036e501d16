//! The formats of schemas: Avro, Protobuf and JSON Schema. Parses schemas, compares them, and checks and converts
//! records. Nothing here does I/O, so no URL in a schema is ever fetched.
//!
//! Schemas and records come from clients. Every recursion therefore has a depth limit, and every search a
//! budget of steps (docs/adr/0044-schema-formats.md).

mod avro;
mod changes;
mod error;
mod format;
pub mod framing;
mod json;
mod json_schema;
pub mod limits;
mod protobuf;
mod schema;
mod verdict;
mod wire;

pub use avro::idl::{Idl, IdlImport};
pub use changes::{Change, ChangeKind, changes};
pub use error::{BadRecord, Invalid};
pub use format::{Format, Level, UnknownName};
pub use schema::{Import, Likeness, Schema};
pub use verdict::{Direction, Refusal, explain, refusals, refusals_in_turn};
