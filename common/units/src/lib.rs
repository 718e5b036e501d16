//! Numbers, sizes, durations and points in time, as people type and read them. Times without an offset are in UTC.
//!
//! This crate does no I/O and reads no clock.

mod parse;
mod print;

pub use parse::{TimeError, parse_duration_millis, parse_time, parse_time_or_number};
pub use print::{
    bytes, bytes_in_column, bytes_in_sentence, count, counted, duration, duration_in_sentence, short, time,
};
