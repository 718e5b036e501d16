//! The batches of one partition, from the first record to the acknowledgement. This file does no I/O.
//!
//! Several batches can be in flight. After a failure, the answers for the later ones say nothing new: the broker has
//! refused them for their sequence numbers, or it has written all. So the queue waits for these answers, and then
//! sends all batches again from the first one on. The broker recognizes its last five batches, and writes none twice.

use super::NewRecord;
use crate::PartitionKey;
use klamm_records::{Batch, BatchBuilder, Compression, Producer};
use klamm_types::{Offset, Wall};
use std::{collections::VecDeque, ops::RangeInclusive};

/// The number of batches of a producer that a broker remembers for each partition.
pub(super) const IN_FLIGHT_MAX: usize = 5;

/// Upper limit of what a record takes beside its key, value and headers; also that of a header.
const OVERHEAD_BYTES: usize = 24;

struct Sealed {
    batch: Batch,
    /// The caller's number of each record.
    numbers: Vec<u64>,
    /// The sum of [`size_of`] of the records.
    bytes: usize,
}

pub(super) struct Queue {
    pub key: PartitionKey,
    compression: Compression,
    /// With the sequence number of the next batch. `None` without idempotence.
    producer: Option<Producer>,
    open: BatchBuilder,
    open_numbers: Vec<u64>,
    open_bytes: usize,
    sealed: VecDeque<Sealed>,
    /// Number of batches without an answer. They are the first of `sealed`, unless `has_failed`.
    in_flight: usize,
    has_failed: bool,
    /// A broker that knows no batch of a producer accepts any sequence number. If it refused the first batch and
    /// accepted the second, the first could never be written, so the first one travels alone.
    is_known: bool,
}

pub(super) fn size_of(record: &NewRecord<'_>) -> usize {
    let length = |bytes: Option<&[u8]>| bytes.map_or(0, <[u8]>::len);
    let headers = record.headers.iter().map(|(key, value)| OVERHEAD_BYTES + key.len() + length(*value));
    OVERHEAD_BYTES + length(record.key) + length(record.value) + headers.sum::<usize>()
}

impl Queue {
    pub fn new(key: PartitionKey, compression: Compression, producer: Option<Producer>) -> Self {
        Self {
            key,
            compression,
            producer,
            open: BatchBuilder::new(Offset(0), compression),
            open_numbers: Vec::new(),
            open_bytes: 0,
            sealed: VecDeque::new(),
            in_flight: 0,
            has_failed: false,
            is_known: false,
        }
    }

    pub fn has_room(&self, bytes: usize, batch_bytes: usize) -> bool {
        self.open.is_empty() || self.open.size_bytes() + bytes <= batch_bytes
    }

    pub fn push(&mut self, record: &NewRecord<'_>, now: Wall, number: u64) {
        self.open.push(record.timestamp.unwrap_or(now), record.key, record.value, record.headers);
        self.open_numbers.push(number);
        self.open_bytes += size_of(record);
    }

    /// Ends the open batch.
    pub fn seal(&mut self) {
        if self.open.is_empty() {
            return;
        }
        let mut builder = std::mem::replace(&mut self.open, BatchBuilder::new(Offset(0), self.compression));
        if let Some(producer) = &mut self.producer {
            builder = builder.producer(*producer);
            producer.base_sequence = producer.base_sequence.plus(builder.record_count());
        }
        let (numbers, bytes) = (std::mem::take(&mut self.open_numbers), std::mem::take(&mut self.open_bytes));
        self.sealed.push_back(Sealed { batch: builder.build(), numbers, bytes });
    }

    pub fn has_sealed(&self) -> bool {
        !self.sealed.is_empty()
    }

    pub fn is_in_flight(&self) -> bool {
        self.in_flight > 0
    }

    /// The batch that may be sent now.
    pub fn sendable(&self) -> Option<&Batch> {
        let limit = if self.producer.is_some() && self.is_known { IN_FLIGHT_MAX } else { 1 };
        let may_send = !self.has_failed && self.in_flight < limit;
        self.sealed.get(self.in_flight).filter(|_| may_send).map(|sealed| &sealed.batch)
    }

    pub fn mark_sent(&mut self) {
        self.in_flight += 1;
    }

    /// Takes the answer for the oldest batch in flight. Returns false if the answer does not count.
    pub fn answer(&mut self, is_written: bool) -> bool {
        let counts = !self.has_failed;
        self.in_flight -= 1;
        self.has_failed = (self.has_failed || !is_written) && self.in_flight > 0;
        counts
    }

    /// Removes the first batch after it was written. Returns the number of its records, and their size.
    pub fn acknowledge(&mut self) -> (usize, usize) {
        self.is_known = true;
        self.sealed.pop_front().map_or((0, 0), |sealed| (sealed.numbers.len(), sealed.bytes))
    }

    /// The numbers of the records of the first batch.
    pub fn first_batch(&self) -> &[u64] {
        self.sealed.front().map_or(&[], |sealed| &sealed.numbers)
    }

    /// The numbers of the first and the last record of the first batch.
    pub fn first_numbers(&self) -> Option<RangeInclusive<u64>> {
        let numbers = &self.sealed.front()?.numbers;
        Some(*numbers.first()?..=*numbers.last()?)
    }

    /// Builds all batches again after the first one was too large, at half its size. Returns that size, or `None` if
    /// it has only one record. The broker has written none of them, and each record keeps its sequence number.
    pub fn split(&mut self) -> Option<usize> {
        let first = self.sealed.front().filter(|first| first.numbers.len() > 1)?;
        let (batch_bytes, base_sequence) = (first.bytes / 2, first.batch.header().base_sequence);
        self.seal();
        self.producer = self.producer.map(|producer| Producer { base_sequence, ..producer });
        for Sealed { batch, numbers, .. } in std::mem::take(&mut self.sealed) {
            let records = batch.records(usize::MAX >> 1).expect("this queue has built the batch");
            for (record, number) in records.flatten().zip(numbers) {
                let headers = record.headers.iter();
                let headers: Vec<_> = headers
                    .map(|one| (str::from_utf8(&one.key).unwrap_or(""), one.value.as_deref()))
                    .collect();
                let (key, value) = (record.key.as_deref(), record.value.as_deref());
                let copy = NewRecord { key, value, headers: &headers, ..NewRecord::default() };
                if self.open_bytes + size_of(&copy) > batch_bytes {
                    self.seal();
                }
                self.push(&copy, record.timestamp, number);
            }
        }
        self.seal();
        Some(batch_bytes)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use klamm_types::{PartitionIndex, ProducerEpoch, ProducerId, Sequence};

    /// A leader with Kafka's rules for sequence numbers.
    #[derive(Default)]
    struct Leader {
        values: Vec<u8>,
        recent: VecDeque<(Sequence, Sequence)>,
    }

    impl Leader {
        fn append(&mut self, batch: &Batch) -> bool {
            let range = (batch.header().base_sequence, batch.header().last_sequence());
            if self.recent.contains(&range) {
                return true;
            }
            if self.recent.back().is_some_and(|(_, last)| last.plus(1) != range.0) {
                return false;
            }
            self.values
                .extend(batch.records(1 << 20).unwrap().map(|record| record.unwrap().value.unwrap()[0]));
            self.recent.push_back(range);
            self.recent.drain(..self.recent.len().saturating_sub(IN_FLIGHT_MAX));
            true
        }
    }

    /// Requests and answers are lost at random, and the leader refuses batches of more than `limit` records.
    fn check(seed: u64, limit: i32) {
        let (id, epoch) = (ProducerId(1), ProducerEpoch(0));
        let producer = Producer { id, epoch, base_sequence: Sequence(0), transactional: false };
        let mut queue = Queue::new(("t".into(), PartitionIndex(0)), Compression::None, Some(producer));
        for value in 0..200 {
            queue.push(&NewRecord { value: Some(&[value]), ..NewRecord::default() }, Wall(0), value.into());
            if value % 10 == 9 {
                queue.seal();
            }
        }
        let mut state = seed;
        let mut one_in = |count: u64| {
            state = state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
            (state >> 33).is_multiple_of(count)
        };
        let (mut leader, mut answers, mut acknowledged) = (Leader::default(), VecDeque::new(), 0);
        while queue.has_sealed() {
            while let Some(batch) = queue.sendable().filter(|_| !one_in(8)) {
                let is_too_large = batch.header().record_count > limit;
                let is_written = !is_too_large && !one_in(6) && leader.append(batch) && !one_in(6);
                answers.push_back((is_written, is_too_large));
                queue.mark_sent();
            }
            let Some((is_written, is_too_large)) = answers.pop_front() else { continue };
            match queue.answer(is_written) {
                true if is_written => acknowledged += queue.acknowledge().0,
                true if is_too_large => assert!(queue.split().is_some()),
                _ => {}
            }
        }
        assert_eq!((leader.values, acknowledged), ((0..200).collect(), 200), "seed {seed}");
    }

    #[test]
    fn each_record_is_written_once_and_in_order() {
        (0..100).for_each(|seed| check(seed, if seed % 2 == 0 { 10 } else { 3 }));
    }
}
