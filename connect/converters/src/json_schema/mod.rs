//! Between JSON Schema and the schemas of Connect, with the keywords of Confluent's converter.

mod export;
mod import;

pub use export::export;
pub use import::import;

use crate::{json::Dialect, options::Options};

/// A struct with this name stands for a union. At most one of its fields is not null.
pub const ONE_OF: &str = "io.confluent.connect.json.OneOf";

/// A string with this parameter is the JSON text of any value.
pub const UNTYPED: &str = "klamm.untyped";

pub fn dialect(options: Options) -> Dialect {
    Dialect { style: options.style, is_confluent: true, has_untyped: options.keeps_untyped_as_json }
}
