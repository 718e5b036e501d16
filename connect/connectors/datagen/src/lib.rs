//! The source of sample records, with the class and the settings of Confluent's Datagen.
//!
//! An Avro schema with `arg.properties` is compiled into rules. The rules write random Avro, which the reader of the
//! converters turns into Connect's data. So the records have the types that AvroConverter gives this schema.

mod compile;
mod error;
mod generator;
mod keys;
mod numbers;
mod plugin;
mod rule;
mod schema;
mod task;
#[cfg(test)]
mod tests;
mod text;

pub use plugin::plugins;
