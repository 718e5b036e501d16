//! Copies of the batches that one log thread has appended last. Readers at the end of a log get them from here.
//!
//! A batch is found by its ticket, which its log keeps together with its position. A ticket is never given out twice,
//! and the log forgets it when it truncates or rolls the segment. So a copy always has the bytes of the file.

use klamm_types::{Bytes, BytesMut};
use parking_lot::Mutex;
use std::{collections::VecDeque, io::IoSlice, sync::Arc};

/// Enough for the round trip of a follower, and small enough to stay in the cache of a core.
const KEPT_BYTES_MAX: usize = 1 << 20;

/// For a larger batch, the copy costs more than the system call that it saves.
const BATCH_BYTES_MAX: usize = 32 << 10;

/// Batches share allocations of this size.
const BLOCK_BYTES: usize = 64 << 10;

#[derive(Clone, Copy, Debug)]
pub(crate) struct Ticket(u64);

/// The oldest batch is dropped first, whichever log it belongs to. A clone has the same batches.
#[derive(Clone, Default)]
pub struct RecentBatches(Arc<Mutex<State>>);

#[derive(Default)]
struct State {
    batches: VecDeque<Bytes>,
    /// The ticket of the first of `batches`.
    first_ticket: u64,
    bytes: usize,
    /// The unused part of the newest block.
    block: BytesMut,
}

impl RecentBatches {
    /// Copies a batch, unless it is too large.
    pub(crate) fn keep(&self, pieces: &[IoSlice<'_>]) -> Option<Ticket> {
        let size: usize = pieces.iter().map(|piece| piece.len()).sum();
        if size > BATCH_BYTES_MAX {
            return None;
        }

        let mut state = self.0.lock();
        while state.bytes + size > KEPT_BYTES_MAX {
            let oldest = state.batches.pop_front().expect("a batch is smaller than the limit");
            state.bytes -= oldest.len();
            state.first_ticket += 1;
        }

        if state.block.capacity() < size {
            state.block = BytesMut::with_capacity(BLOCK_BYTES);
        }
        pieces.iter().for_each(|piece| state.block.extend_from_slice(piece));
        let batch = state.block.split().freeze();

        let ticket = Ticket(state.first_ticket + state.batches.len() as u64);
        state.batches.push_back(batch);
        state.bytes += size;
        Some(ticket)
    }

    /// Returns `None` if the batch has been dropped.
    pub(crate) fn get(&self, Ticket(ticket): Ticket) -> Option<Bytes> {
        let state = self.0.lock();
        let index = usize::try_from(ticket.checked_sub(state.first_ticket)?).ok()?;
        state.batches.get(index).cloned()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_newest_batches_are_kept_up_to_the_limit() {
        let recent = RecentBatches::default();
        let keep = |byte, size| recent.keep(&[IoSlice::new(&[byte]), IoSlice::new(&vec![byte; size - 1])]);
        assert!(keep(0, BATCH_BYTES_MAX + 1).is_none());

        let tickets: Vec<_> = (0..200).map(|byte| keep(byte, 10_000).unwrap()).collect();
        for (byte, ticket) in tickets.into_iter().enumerate() {
            let is_kept = (200 - byte) * 10_000 <= KEPT_BYTES_MAX;
            assert_eq!(recent.get(ticket), is_kept.then(|| vec![byte as u8; 10_000].into()), "{byte}");
        }
    }
}
