//! The traits of connectors and converters of the native worker. The worker knows them only through these,
//! and they know the worker only through [`Context`].

mod converter;
pub mod panics;
mod plugin;
mod sink;
mod source;

pub use async_trait::async_trait;
pub use converter::Converter;
pub use plugin::{About, Context, Direction, Error, Plugin, Reply, Result, Task};
pub use sink::{Offsets, Origin, Rejected, SinkRecord, SinkTask, TopicPartition};
pub use source::{Position, SourceOffsets, SourceRecord, SourceTask};
