//! Table definitions and values of MySQL and MariaDB, for change data capture. This crate does no I/O.
//!
//! By default the binlog has no column names. A [`Catalog`] therefore starts from `SHOW CREATE TABLE` and follows
//! each [`Statement`]. [`Columns`] gives a definition its Connect schemas and converts the cells of snapshots. A
//! [`RowDecoder`] checks the definition against a [`TableMap`] event, and converts row images to the same values.

mod catalog;
mod charset;
mod columns;
mod ddl;
mod error;
mod input;
mod rows;
mod schema_changes;
mod server;
mod table;
mod table_map;
#[cfg(test)]
mod tests;
mod values;

pub use catalog::{Catalog, CatalogEdit, Change, ChangeKind};
pub use columns::{Columns, Mapping};
pub use ddl::{ColumnHistory, Reference, Statement};
pub use error::Error;
pub use rows::RowDecoder;
pub use schema_changes::SchemaChanges;
pub use server::{Flavor, Server};
pub use table::{Column, Table, TableName};
pub use table_map::TableMap;
