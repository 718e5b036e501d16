//! Pieces of the dirty part in which no record remains. The copy does not read them a second time.

use super::reader::{Piece, Reader};
use klamm_log::KeyOffsets;
use klamm_types::Offset;
use std::{collections::VecDeque, ops::Range};

/// This many pieces need 2.5 MiB, and cover 16 GiB with the default buffer size. Later pieces are read twice.
const PIECES_MAX: usize = 1 << 16;

struct Extent {
    /// Index of the segment, and position in it.
    start: (usize, u64),
    bytes: u64,
    offsets: Range<Offset>,
}

/// The pieces in the order of the log. The copy finds their positions, because both passes divide a segment into the same pieces.
#[derive(Default)]
pub(super) struct ObsoletePieces(VecDeque<Extent>);

impl ObsoletePieces {
    /// Adds a piece whose keys are all in the map. See [`klamm_log::BatchFilter::skippable_from`].
    pub(super) fn add_candidate(&mut self, piece: &Piece, skippable_from: Offset) {
        let (Some(first), Some(last)) = (piece.batches.first(), piece.batches.last()) else { return };
        let offsets = first.header().base_offset..last.header().next_offset();
        if offsets.start >= skippable_from && !piece.ends_segment && self.0.len() < PIECES_MAX {
            self.0.push_back(Extent {
                start: (piece.segment, piece.position),
                bytes: piece.size_bytes(),
                offsets,
            });
        }
    }

    /// Removes the candidates that have the last record of a key.
    pub(super) fn remove_live(&mut self, keys: &KeyOffsets) {
        let mut is_live = vec![false; self.0.len()];
        for offset in keys.last_offsets() {
            let at = self.0.partition_point(|piece| piece.offsets.end <= offset);
            if self.0.get(at).is_some_and(|piece| piece.offsets.contains(&offset)) {
                is_live[at] = true;
            }
        }
        let mut is_live = is_live.into_iter();
        self.0.retain(|_| is_live.next() == Some(false));
    }

    /// Moves the reader past the obsolete pieces at its position, and returns their size.
    pub(super) fn skip(&mut self, reader: &mut Reader) -> u64 {
        let mut bytes = 0;
        while let Some(piece) = self.0.front().filter(|piece| piece.start <= reader.position()) {
            if piece.start == reader.position() {
                reader.skip(piece.bytes);
                bytes += piece.bytes;
            }
            self.0.pop_front();
        }
        bytes
    }
}
