//! The stored state of Connect workers, in Kafka's formats, and the division of their jobs.
//!
//! This crate does no I/O and reads no clock.

mod assignment;
mod configs;
mod offset_file;
mod offsets;
mod statuses;

pub use assignment::assign;
pub use configs::{Configs, Restarts, Spec, Target};
pub use offset_file::{decode_offset_file, encode_offset_file};
pub use offsets::{Position, SourceOffsetTable};
pub use statuses::{State, Status, Statuses};

use serde::{Deserialize, Serialize};
use std::{collections::BTreeSet, fmt};

/// A record of an internal topic.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Entry {
    pub key: Vec<u8>,
    pub value: Option<Vec<u8>>,
}

impl Entry {
    fn new(key: String, value: Option<serde_json::Value>) -> Self {
        Self { key: key.into_bytes(), value: value.map(|value| value.to_string().into_bytes()) }
    }
}

/// The state that the records of an internal topic give. It ignores records that it does not understand.
pub trait Table: Default + Send + Sync + 'static {
    fn apply(&mut self, offset: i64, key: &[u8], value: Option<&[u8]>);
}

/// The unit of work of one worker: a task, or the part of a connector that divides its work into tasks.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Job {
    pub connector: String,
    pub task: Option<u32>,
}

pub type Jobs = BTreeSet<Job>;

impl Job {
    #[must_use]
    pub fn new(connector: &str, task: Option<u32>) -> Self {
        Self { connector: connector.to_owned(), task }
    }

    /// Reads `name-3`.
    fn of_task(text: &str) -> Option<Self> {
        let (connector, task) = text.rsplit_once('-')?;
        Some(Self::new(connector, Some(task.parse().ok()?)))
    }
}

impl fmt::Display for Job {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.connector)?;
        self.task.map_or(Ok(()), |task| write!(f, "-{task}"))
    }
}

/// Returns seeded numbers below its argument.
#[cfg(test)]
fn dice(mut state: u64) -> impl FnMut(usize) -> usize {
    move |count| {
        state = state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        (state >> 33) as usize % count
    }
}
