//! The connection to an Iceberg REST catalog. `formats::iceberg::Rest` has the requests about a table.

mod session;
pub mod settings;

pub use session::{Answer, Request, Session};
