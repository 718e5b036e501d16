//! The places at which consumers read the bucket, and how far to load ahead of each.
//!
//! A fetch does not say who sends it, so a read continues the cursor whose last read ended where it begins. A window
//! grows with the blocks that its cursor has passed, so a look at one record loads little. All windows together fit
//! into the cache, so no reader evicts what another is about to read.

use crate::cache::Key;
use klamm_types::{Mono, Offset, TopicIdPartition};
use std::{collections::BTreeMap, ops::Range, time::Duration};

/// A reader that pauses for longer gives up its share, and begins again with a small window.
const IDLE_MAX: Duration = Duration::from_secs(10);

const FULL_BLOCK_BYTES: u64 = 1 << 20;

/// The small blocks of a slow partition cost round trips and little memory, so a window may have more of them.
const SMALL_BLOCKS_PER_FULL: usize = 4;
const BLOCKS_MAX: usize = 64;

/// The limits of a load ahead. They include the block with the next record.
#[derive(Clone, Copy)]
pub struct Window {
    blocks: usize,
    bytes: u64,
}

impl Window {
    /// Returns false if the window has no room for a block of this size.
    pub fn take(&mut self, bytes: u64) -> bool {
        let fits = self.blocks > 0 && bytes <= self.bytes;
        if fits {
            self.blocks -= 1;
            self.bytes -= bytes;
        }
        fits
    }
}

struct Cursor {
    /// The start of the last read. A fetch without room for the records reads them again.
    from: Offset,
    block: Key,
    blocks_read: usize,
    used: Mono,
}

pub struct Cursors {
    /// By the end of the last read.
    all: BTreeMap<(TopicIdPartition, Offset), Cursor>,
    budget_bytes: u64,
    swept: Mono,
}

impl Cursors {
    pub fn new(budget_bytes: usize) -> Self {
        Self { all: BTreeMap::new(), budget_bytes: budget_bytes as u64, swept: Mono(0) }
    }

    fn find(&self, id: TopicIdPartition, offset: Offset) -> Option<(TopicIdPartition, Offset)> {
        let (place, cursor) = self.all.range((id, offset)..).next()?;
        (place.0 == id && cursor.from <= offset).then_some(*place)
    }

    /// Notes a read from `block`. Returns the block that its reader has left behind.
    pub fn advance(
        &mut self,
        id: TopicIdPartition,
        read: Range<Offset>,
        block: Key,
        now: Mono,
    ) -> Option<Key> {
        let before = self.find(id, read.start).and_then(|place| self.all.remove(&place));
        if now.since(self.swept) >= IDLE_MAX / 10 {
            self.all.retain(|_, cursor| now.since(cursor.used) < IDLE_MAX);
            self.swept = now;
        }

        let blocks_before = before.as_ref().map_or(1, |cursor| cursor.blocks_read);
        let left = before.map(|cursor| cursor.block).filter(|last| *last != block);
        let blocks_read = blocks_before + usize::from(left.is_some());
        self.all.insert((id, read.end), Cursor { from: read.start, block, blocks_read, used: now });
        left
    }

    /// The window of the reader at `offset`, which wants up to `full_blocks`. `None` if it has gone on.
    pub fn window(&self, id: TopicIdPartition, offset: Offset, full_blocks: usize) -> Option<Window> {
        let blocks_read = self.all[&self.find(id, offset)?].blocks_read;
        let share = self.budget_bytes / self.all.len().max(1) as u64;
        Some(Window {
            blocks: (2 * blocks_read).min(SMALL_BLOCKS_PER_FULL * full_blocks).min(BLOCKS_MAX),
            bytes: share.min(full_blocks as u64 * FULL_BLOCK_BYTES),
        })
    }
}
