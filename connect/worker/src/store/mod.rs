//! The store of the worker's tables: in memory, in a file or in a compacted topic.

mod connectors;
mod offsets;
mod topic;

pub use connectors::copy_connectors;
pub use offsets::{ConnectorOffsets, OffsetStore};
pub use topic::{InternalTopic, create_topic, default_replicas};

use klamm_connect_api::Result;
use klamm_connect_state::{Entry, Table};
use std::sync::atomic::{AtomicI64, Ordering};
use tokio::sync::watch;

pub struct Store<T> {
    table: watch::Sender<T>,
    /// Without it, entries go straight into the table.
    topic: Option<InternalTopic>,
    /// Counts these entries.
    next_offset: AtomicI64,
}

impl<T: Table> Store<T> {
    pub fn new(topic: Option<InternalTopic>) -> Self {
        Self { table: watch::Sender::default(), topic, next_offset: AtomicI64::new(0) }
    }

    /// Creates the topic if it is missing, and begins to read it.
    pub async fn open(&self) -> Result<()> {
        if let Some(topic) = &self.topic {
            topic.open(&self.table).await?;
        }
        self.catch_up().await
    }

    pub fn read(&self) -> watch::Ref<'_, T> {
        self.table.borrow()
    }

    pub fn watch(&self) -> watch::Receiver<T> {
        self.table.subscribe()
    }

    /// Returns when the table has all that any worker has written before the call.
    pub async fn catch_up(&self) -> Result<()> {
        let Some(topic) = &self.topic else { return Ok(()) };
        topic.catch_up().await
    }

    /// Returns when the entries are stored. The table can get them later.
    pub async fn append(&self, entries: &[Entry]) -> Result<()> {
        match &self.topic {
            _ if entries.is_empty() => {}
            Some(topic) => topic.append(entries).await?,
            None => self.table.send_modify(|table| {
                for Entry { key, value } in entries {
                    table.apply(self.next_offset.fetch_add(1, Ordering::Relaxed), key, value.as_deref());
                }
            }),
        }
        Ok(())
    }

    /// Returns when the table has the entries.
    pub async fn write(&self, entries: &[Entry]) -> Result<()> {
        self.append(entries).await?;
        self.catch_up().await
    }
}
