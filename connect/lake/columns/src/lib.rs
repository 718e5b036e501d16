//! Connect's schemas and values as Arrow's schemas and record batches.

mod column;
mod rows;
mod scalar;
mod types;

pub use rows::Rows;
pub use types::{data_type, fields};
