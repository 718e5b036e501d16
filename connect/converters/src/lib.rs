//! The converters of the native worker, and the check of a connector's settings.

mod check;
mod classes;
pub mod json;
mod plain;

pub use check::{check_connector, check_converters, missing_classes};
pub use classes::{CONVERTERS, Class, HEADER_CONVERTERS, HeaderConverter, converter, find};

use klamm_connect_core::DataError;

/// Values and schemas nest no deeper, so that no record exhausts the stack.
const DEPTH_MAX: usize = 100;

fn bad<T>(reason: impl Into<String>) -> Result<T, DataError> {
    Err(DataError(reason.into()))
}

fn in_field(name: &str) -> impl Fn(DataError) -> DataError {
    move |error| DataError(format!("field {name}: {error}"))
}
