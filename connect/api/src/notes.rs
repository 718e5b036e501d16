//! Decisions that must outlast a change or a reset of offsets (docs/internals/connect.md).

use crate::{Position, Result, SourceOffsets};
use std::sync::Arc;

/// All connectors of an offset store share them. Keys and values are flat, because Kafka's worker may read the store.
#[derive(Clone)]
pub struct Notes(Arc<dyn SourceOffsets>);

impl Notes {
    /// Notes are stored as the offsets of this connector. No worker accepts the name, so no request can change them.
    pub const OWNER: &str = "";

    pub fn new(offsets: Arc<dyn SourceOffsets>) -> Self {
        Self(offsets)
    }

    pub async fn get(&self, key: &Position) -> Result<Option<Position>> {
        self.0.get(key).await
    }

    /// Writes nothing if the note is unchanged.
    pub async fn put(&self, key: Position, note: Position) -> Result<()> {
        if self.get(&key).await?.as_ref() == Some(&note) {
            return Ok(());
        }
        self.0.put(Arc::new(key), note).await
    }
}
