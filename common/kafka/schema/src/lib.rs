//! Parser and model of the schema language that describes Kafka's messages (`common/kafka/protocol/schema`).
//!
//! It also generates random valid messages as bytes. The code generator (xtask) and tests use this crate; no product
//! links it. It reads no files.

mod model;
mod parse;
mod sample;

pub use model::{Default, Field, Kind, Message, Structure, Type, Versions};
pub use parse::{element, messages};
pub use sample::{Random, sample, samples};
