//! The data model and the settings of Kafka Connect. Converters, transformations and connectors exchange these types.
//!
//! This crate does no I/O and reads no clock.

mod record;
mod schema;
mod settings;
mod value;

pub use record::{Header, Record};
pub use schema::{Field, Kind, Logical, Schema, SchemaRef};
pub use settings::{Fallback, Key, Problem, Properties, Settings, Severity, Type};
pub use value::{Data, DataError, Struct, Value};
