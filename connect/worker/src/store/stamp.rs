//! Records once what an offset store has inherited from workers that kept no notes (docs/internals/mappings.md).
//!
//! 1. Each connector that exists gets a note. That includes those of the worker's files, because a standalone worker
//!    with only sinks or bulk sources used to write no offset file.
//! 2. The offsets of tables and queries are copied, before a user can change them.
//! 3. The stamp comes last, and no task starts before it. So a worker that is killed here repeats all steps.

use super::OffsetStore;
use klamm_connect_api::{Notes, Position, Result};
use klamm_connect_state::SourceOffsetTable;
use std::{collections::BTreeSet, sync::Arc};

const IS_NEW: &str = "is_new";

impl OffsetStore {
    /// Leaves an existing stamp as it is.
    pub async fn stamp(self: &Arc<Self>, connectors: BTreeSet<String>) -> Result<()> {
        let key = Position::from_iter([("klamm".to_owned(), "stamp".into())]);
        let stored = self.table.read().get(Notes::OWNER, &key).cloned();
        if let Some(stamp) = stored {
            self.is_new.get_or_init(|| stamp.get(IS_NEW).is_some_and(|is_new| *is_new == true));
            return Ok(());
        }

        let notes = inherit(&self.table.read(), connectors);
        self.put(Notes::OWNER, &notes).await?;

        let is_new = notes.is_empty() && self.earlier.is_empty();
        let stamp = Position::from_iter([(IS_NEW.to_owned(), is_new.into())]);
        self.put(Notes::OWNER, &[(Arc::new(key), Some(stamp))]).await?;
        self.is_new.get_or_init(|| is_new);
        Ok(())
    }

    /// True if the store has inherited nothing.
    pub fn is_new(&self) -> bool {
        self.is_new.get() == Some(&true)
    }
}

fn inherit(
    table: &SourceOffsetTable,
    mut connectors: BTreeSet<String>,
) -> Vec<(Arc<Position>, Option<Position>)> {
    connectors.extend(table.connectors().map(str::to_owned));
    connectors.remove(Notes::OWNER);

    let empty = Position::new();
    let mut notes = Vec::new();
    for connector in &connectors {
        let offsets = table
            .of(connector)
            .filter(|(partition, _)| partition.contains_key("table") || partition.contains_key("query"));
        for (partition, offset) in offsets.chain([(&empty, &empty)]) {
            notes.push((Arc::new(Notes::inherited_key(connector, partition)), Some(offset.clone())));
        }
    }
    notes
}
