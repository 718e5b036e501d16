//! The printed records that are still in the pipe. Its reader may end without them, so a group does not commit them.

use klamm_sdk::{Offsets, PartitionKey};
use klamm_types::Offset;
use std::collections::VecDeque;

struct Printed {
    partition: PartitionKey,
    /// The position of the partition before this record.
    from: Offset,
    /// The bytes of the output up to the end of this record.
    end: u64,
}

#[derive(Default)]
pub struct Unread {
    records: VecDeque<Printed>,
    written_bytes: u64,
}

impl Unread {
    /// Counts a record that is written completely. It has no place if its partition was lost meanwhile.
    pub fn push(&mut self, place: Option<(PartitionKey, Offset)>, bytes: usize) {
        self.written_bytes += bytes as u64;
        self.records.extend(place.map(|(partition, from)| Printed {
            partition,
            from,
            end: self.written_bytes,
        }));
    }

    /// Forgets the records that the reader has taken. Bytes in the pipe that are not counted here, such as those of a
    /// half written record, only make it forget fewer.
    pub fn update(&mut self, bytes_in_pipe: u64) {
        let taken = self.written_bytes.saturating_sub(bytes_in_pipe);
        let count = self.records.partition_point(|record| record.end <= taken);
        self.records.drain(..count);
    }

    pub fn retain(&mut self, keeps: impl Fn(&PartitionKey) -> bool) {
        self.records.retain(|record| keeps(&record.partition));
    }

    pub fn count(&self) -> usize {
        self.records.len()
    }

    /// Moves each position back to the first unread record of its partition.
    pub fn hold_back(&self, mut positions: Offsets) -> Offsets {
        for record in &self.records {
            if let Some(position) = positions.get_mut(&record.partition) {
                *position = record.from.min(*position);
            }
        }
        positions
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use klamm_types::PartitionIndex;

    #[test]
    fn a_record_counts_once_its_last_byte_is_taken() {
        let key = |index| ("t".into(), PartitionIndex(index));
        let mut unread = Unread::default();
        for (index, from) in [(0, 5), (1, 0), (0, 6)] {
            unread.push(Some((key(index), Offset(from))), 10);
        }

        let printed = Offsets::from([(key(0), Offset(7)), (key(1), Offset(1))]);
        for (in_pipe, expected) in [(35, [5, 0]), (21, [5, 0]), (20, [6, 0]), (1, [6, 1]), (0, [7, 1])] {
            unread.update(in_pipe);
            assert_eq!(Vec::from_iter(unread.hold_back(printed.clone()).into_values()), expected.map(Offset));
        }
    }
}
