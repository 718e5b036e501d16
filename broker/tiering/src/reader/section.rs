//! The first get for an extent: its footer, and with it the blocks of a small one.

use crate::{error::Result, store::Store};
use klamm_archive::{Block, Extent, Footer};
use klamm_types::{Bytes, TopicIdPartition};
use std::sync::Arc;

/// Blocks up to this size cost less time than a second round trip.
const SMALL_BYTES: u64 = 64 << 10;

pub struct Section {
    pub footer: Arc<Footer>,
    /// The checked blocks that came with the footer, with their positions.
    blocks: Vec<(u64, Bytes)>,
}

/// The bytes before the footer that are loaded with it.
fn leading_bytes(extent: Extent) -> u64 {
    if extent.bytes <= SMALL_BYTES { extent.bytes.min(extent.index_position) } else { 0 }
}

impl Section {
    pub fn memory_bytes(extent: Extent) -> usize {
        leading_bytes(extent) as usize + 2 * extent.index_length as usize
    }

    pub async fn load(store: &Store, id: TopicIdPartition, extent: Extent) -> Result<Self> {
        let key = extent.object.key(id);
        let start = extent.index_position - leading_bytes(extent);
        let object = store.get(&key, Some(start..extent.index_range().end)).await?;

        // a small answer would keep the whole buffer of its connection in the cache
        let mut bytes = Bytes::copy_from_slice(&object.bytes);
        let leading = bytes.split_to(bytes.len().min(leading_bytes(extent) as usize));
        let footer = store.checked(&key, Footer::decode(bytes)).await?;

        // A damaged block is left out. The read that needs it gets it alone, and reports the damage.
        let blocks = footer.blocks.iter().filter_map(|block| {
            let from = block.position.checked_sub(start)? as usize;
            let part = leading.get(from..)?.get(..block.length as usize)?;
            Some((block.position, block.check(leading.slice_ref(part)).ok()?))
        });
        Ok(Self { blocks: blocks.collect(), footer: Arc::new(footer) })
    }

    pub fn block(&self, block: Block) -> Option<Bytes> {
        self.blocks.iter().find(|(position, _)| *position == block.position).map(|(_, bytes)| bytes.clone())
    }
}
