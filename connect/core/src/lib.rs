//! The data model and the settings of Kafka Connect. Converters, transformations and connectors exchange these types.
//!
//! This crate does no I/O and reads no clock.

pub mod calendar;
pub mod carried;
pub mod changed;
pub mod common;
pub mod dates;
mod defaults;
pub mod distortion;
pub mod evolution;
pub mod file;
pub mod java;
mod java_only;
pub mod literal;
pub mod logical;
pub mod numbered;
pub mod pattern;
mod record;
mod schema;
mod settings;
mod spelling;
mod typed;
mod value;
mod worker_file;

pub use defaults::Defaults;
pub use distortion::{Distortion, Distortions};
pub use record::{Header, Record};
pub use schema::{Field, Kind, Logical, Schema, SchemaRef};
pub use settings::{Fallback, Key, Problem, Properties, Settings, Severity, Type};
pub use spelling::{misspelled_class, misspelled_settings, nearest, resolve_class, unknown_settings};
pub use typed::{Setting, SettingValue, Shape};
pub use value::{Data, DataError, Struct, Value};
