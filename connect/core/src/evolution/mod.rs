//! The rules of schema evolution, for all sinks with columns (ADR 97).
//!
//! [`ColumnType::widened_for`] says which type a column needs. [`Identity`] finds the column of a renamed field.
//! [`History`] tells a new schema from an old one that is read again, and records what a destination cannot follow.
//! A native source keeps a [`TableDescription`], and its records have a [`Stamp`], so that nothing must be inferred.

mod description;
mod field;
mod finding;
mod history;
mod position;
mod stamp;
#[cfg(test)]
mod stated_tests;
#[cfg(test)]
mod tests;
mod types;
mod unavailable;

pub use description::{ColumnChange, ColumnDescription, TableDescription};
pub use field::{Backfill, DeclaredField, Generation, Identity};
pub use finding::{Difference, Finding, REVIEWED};
pub use history::{Alteration, Arrival, History, Moment, Role, Target, Transition};
pub use position::LogPosition;
pub use stamp::{
    COLUMNS_HEADER, ColumnId, PATCH_HEADER, Stamp, UNCHANGED_HEADER, escape, header_text, text_header,
    unchanged_fields, unchanged_header, unescape, writer_of,
};
pub use types::ColumnType;
pub use unavailable::{UNAVAILABLE_TEXTS, is_unavailable};
