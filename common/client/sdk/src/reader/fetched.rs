//! The records of one partition in a fetch response.

use crate::{PartitionKey, Result, refused};
use klamm_client::ClientError;
use klamm_protocol::{ErrorCode, fetch_response::PartitionData};
use klamm_records::{Batch, Batches, Record, Records};
use klamm_types::{Bytes, LeaderEpoch, Offset};
use std::{borrow::Borrow, collections::BTreeSet, fmt::Display, ops::Range};

/// Maximum decompressed size of a batch.
const DECOMPRESSED_BYTES_MAX: usize = 256 << 20;
/// A record keeps its whole decompressed batch in memory. Those after this many bytes of a batch are copies, so that a
/// caller who collects a few MiB of records does not hold two large batches.
const SHARED_BYTES_MAX: usize = 1 << 20;

#[derive(Clone, Debug)]
pub struct Fetched {
    pub partition: PartitionKey,
    /// The offset at which to continue after these records.
    pub next: Offset,
    pub high_watermark: Offset,
    /// Size of the batches, as they are stored.
    pub bytes: usize,
    /// The offset `start` was out of range, and the reader continues at `end`, which can be smaller.
    pub lost: Option<Range<Offset>>,
    /// The leader epochs of the batches, also of those that are left out, each with its first offset.
    pub epochs: Vec<(Offset, LeaderEpoch)>,
    from: Offset,
    batches: Vec<Batch>,
}

impl Fetched {
    /// Keeps the batches from `from` to `until`, without markers and without those of the listed aborted transactions.
    pub(super) fn new(
        partition: PartitionKey,
        from: Offset,
        until: Offset,
        data: PartitionData,
    ) -> Result<Self> {
        let mut fetched = Self::empty(partition, from, Offset(data.high_watermark));
        let mut aborted = data.aborted_transactions.unwrap_or_default();
        aborted.sort_by_key(|transaction| std::cmp::Reverse(transaction.first_offset));
        let mut aborting = BTreeSet::new();
        let bytes = data.records.as_ref().and_then(|records| records.bytes()).cloned().unwrap_or_default();
        for batch in Batches::new(bytes) {
            let batch = batch.map_err(|error| fetched.corrupt(fetched.next, &error))?;
            let header = *batch.header();
            if header.base_offset >= until {
                fetched.next = until;
                break;
            }
            fetched.next = header.next_offset().min(until).max(fetched.next);
            fetched.bytes += batch.bytes().len();
            if fetched.epochs.last().is_none_or(|(_, epoch)| *epoch != header.leader_epoch) {
                fetched.epochs.push((header.base_offset.max(from), header.leader_epoch));
            }
            while let Some(begun) = aborted.pop_if(|one| one.first_offset <= header.last_offset().0) {
                aborting.insert(begun.producer_id);
            }
            // A producer has one open transaction, so its next marker ends the one that has begun.
            if header.attributes.is_control() {
                aborting.remove(&header.producer_id.0);
            } else if !(header.attributes.is_transactional() && aborting.contains(&header.producer_id.0)) {
                fetched.batches.push(batch);
            }
        }
        Ok(fetched)
    }

    pub(super) fn moved(partition: PartitionKey, lost: Range<Offset>, high_watermark: Offset) -> Self {
        Self { lost: Some(lost.clone()), ..Self::empty(partition, lost.end, high_watermark) }
    }

    fn empty(partition: PartitionKey, at: Offset, high_watermark: Offset) -> Self {
        Self {
            partition,
            next: at,
            high_watermark,
            bytes: 0,
            lost: None,
            epochs: Vec::new(),
            from: at,
            batches: Vec::new(),
        }
    }

    #[must_use]
    pub fn batches(&self) -> &[Batch] {
        &self.batches
    }

    /// Checks and decompresses one batch at a time.
    pub fn records(&self) -> impl Iterator<Item = Result<Record>> + Send {
        RecordsOf { fetched: self, opened: 0, shared: 0, records: None }
    }

    pub fn into_records(self) -> impl Iterator<Item = Result<Record>> + Send {
        RecordsOf { fetched: self, opened: 0, shared: 0, records: None }
    }

    fn open(&self, batch: &Batch) -> Result<Records> {
        let at = batch.header().base_offset;
        if !batch.crc_matches() {
            return Err(self.corrupt(at, &"the checksum of the batch is wrong"));
        }
        batch.records(DECOMPRESSED_BYTES_MAX).map_err(|error| self.corrupt(at, &error))
    }

    /// The code is not retriable, because the broker would send the same bytes again.
    fn corrupt(&self, at: Offset, reason: &dyn Display) -> ClientError {
        let (topic, index) = &self.partition;
        refused(format!("read {topic}-{index} at {at}"), ErrorCode::InvalidRecord, Some(&reason.to_string()))
    }
}

struct RecordsOf<F> {
    fetched: F,
    /// Number of batches that were opened.
    opened: usize,
    /// The bytes of the open batch that were returned without a copy.
    shared: usize,
    records: Option<Records>,
}

fn parts(record: &mut Record) -> impl Iterator<Item = &mut Bytes> {
    let headers = record.headers.iter_mut().flat_map(|header| [Some(&mut header.key), header.value.as_mut()]);
    [record.key.as_mut(), record.value.as_mut()].into_iter().chain(headers).flatten()
}

impl<F: Borrow<Fetched>> Iterator for RecordsOf<F> {
    type Item = Result<Record>;

    fn next(&mut self) -> Option<Result<Record>> {
        let fetched: &Fetched = self.fetched.borrow();
        let wanted = fetched.from..fetched.next;
        loop {
            match self.records.as_mut().and_then(Iterator::next) {
                Some(Ok(mut record)) if wanted.contains(&record.offset) => {
                    if self.shared < SHARED_BYTES_MAX {
                        self.shared += parts(&mut record).map(|part| part.len()).sum::<usize>();
                    } else {
                        parts(&mut record).for_each(|part| *part = Bytes::copy_from_slice(part));
                    }
                    return Some(Ok(record));
                }
                // The caller does not see how large the batch is.
                Some(Ok(_)) => self.shared = SHARED_BYTES_MAX,
                Some(Err(error)) => return Some(Err(fetched.corrupt(fetched.from, &error))),
                None => {
                    let batch = fetched.batches.get(self.opened)?;
                    self.opened += 1;
                    self.shared = 0;
                    self.records = None;
                    match fetched.open(batch) {
                        Ok(records) => self.records = Some(records),
                        Err(error) => return Some(Err(error)),
                    }
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use klamm_protocol::fetch_response::AbortedTransaction;
    use klamm_records::{BatchBuilder, Compression, ControlKind, Producer};
    use klamm_types::{PartitionIndex, ProducerEpoch, ProducerId, Sequence, Wall};

    /// Producer 1 writes 0 and 1, aborts at 4, and writes 5 and 6. Producer 2 writes 2 and 3.
    fn log() -> Vec<u8> {
        let producer = |id| Producer {
            id: ProducerId(id),
            epoch: ProducerEpoch(0),
            base_sequence: Sequence(0),
            transactional: true,
        };
        let pair = |offset, id| {
            let mut builder = BatchBuilder::new(Offset(offset), Compression::None).producer(producer(id));
            (0..2).for_each(|_| builder.push(Wall(0), None, Some(b"v"), &[]));
            builder
        };
        let marker = BatchBuilder::control_batch(Offset(4), Wall(0), ControlKind::Abort, &[0; 6]);
        let builders = [pair(0, 1), pair(2, 2), marker.producer(producer(1)), pair(5, 1)];
        builders.into_iter().flat_map(|builder| builder.build().bytes().to_vec()).collect()
    }

    fn fetch(log: Vec<u8>, range: Range<i64>, read_committed: bool) -> Fetched {
        let aborted = AbortedTransaction { producer_id: 1, first_offset: 0 };
        let data = PartitionData {
            aborted_transactions: read_committed.then(|| vec![aborted]),
            records: Some(Bytes::from(log).into()),
            ..Default::default()
        };
        Fetched::new(("t".into(), PartitionIndex(0)), Offset(range.start), Offset(range.end), data).unwrap()
    }

    #[test]
    fn only_the_wanted_records_remain() {
        let check = |range, read_committed, expected: &[i64], next| {
            let fetched = fetch(log(), range, read_committed);
            let offsets: Vec<_> = fetched.records().map(|record| record.unwrap().offset.0).collect();
            assert_eq!((&offsets[..], fetched.next.0), (expected, next));
        };
        check(0..99, false, &[0, 1, 2, 3, 5, 6], 7);
        check(0..99, true, &[2, 3, 5, 6], 7);
        check(1..3, false, &[1, 2], 3);
    }

    #[test]
    fn a_changed_byte_is_an_error() {
        let mut log = log();
        let value = log.len() - 2;
        log[value] ^= 1;
        let error = fetch(log, 0..99, false).records().find_map(Result::err).unwrap();
        assert!(error.to_string().starts_with("read t-0 at 5"), "{error}");
    }
}
