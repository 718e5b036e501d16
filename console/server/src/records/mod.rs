//! The records of a topic: pages, search, live view, export and new records.

mod decoder;
pub mod export;
pub mod list;
pub mod produce;
mod row;
mod scan;
pub mod single;
pub mod stream;
