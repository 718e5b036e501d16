//! The check of each record in a produced batch, and the topic's compression.
//! `docs/adr/0001-checks-of-produced-batches.md` lists the differences from Kafka.

use crate::{
    Batch, BatchHeader, Compression, CompressionError, Contract, DecodeLimits, Decoder, Encoding,
    HEADER_BYTES, InvalidBatch, MalformedRecord, NO_TIMESTAMP, RecordSlice, ValidatedBatch,
    contract::visit_contents, decoder::Chunks, encoder::Encoder, rebuild::seal, stream::visit_records,
    validate::Verdict,
};
use klamm_types::{Offset, Wall};
use std::ops::{ControlFlow, RangeInclusive};

/// The most records that an error lists. A small compressed batch may have millions of invalid ones.
const LISTED_MAX: usize = 1000;

/// The most records that break a contract and are listed, each with its reason.
const BREACHES_MAX: usize = 100;

/// The settings of a topic that apply to produced records.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RecordRules {
    /// `klamm.check.records`
    pub checks_records: bool,
    /// `cleanup.policy` has `compact`.
    pub needs_keys: bool,
    /// `message.timestamp.before.max.ms`. No limit with `LogAppendTime`.
    pub before_max_ms: i64,
    /// `message.timestamp.after.max.ms`. No limit with `LogAppendTime`.
    pub after_max_ms: i64,
    /// `max.message.bytes`
    pub batch_bytes_max: u32,
    /// `max.decompressed.message.bytes`
    pub decompressed_record_bytes_max: Option<u32>,
    /// `compression.type`. `None` keeps the producer's.
    pub encoding: Option<Encoding>,
}

impl Default for RecordRules {
    /// Rules that every well-formed batch meets.
    fn default() -> Self {
        Self {
            checks_records: true,
            needs_keys: false,
            before_max_ms: i64::MAX,
            after_max_ms: i64::MAX,
            batch_bytes_max: u32::MAX,
            decompressed_record_bytes_max: None,
            encoding: None,
        }
    }
}

impl RecordRules {
    /// Returns the topic's encoding if the batch has another compression.
    #[must_use]
    pub fn recompression(&self, header: &BatchHeader) -> Option<Encoding> {
        self.encoding.filter(|encoding| Some(encoding.compression) != header.attributes.compression())
    }

    /// Returns false if the topic opts out of the check, and the broker needs nothing from the records. Until 2025,
    /// Sarama did not set the max timestamp; searches and retention by time would then be wrong.
    #[must_use]
    pub fn reads_records(&self, header: &BatchHeader) -> bool {
        self.checks_records
            || self.needs_keys
            || header.max_timestamp < header.base_timestamp
            || self.recompression(header).is_some()
            || self.record_bytes_max(header).is_some()
    }

    /// As in Kafka, the limit does not apply to a batch that arrives without compression.
    fn record_bytes_max(&self, header: &BatchHeader) -> Option<u32> {
        self.decompressed_record_bytes_max
            .filter(|_| header.attributes.compression() != Some(Compression::None))
    }

    /// Returns the rules for a check at the last of `times`. They accept a timestamp that is valid at any of them.
    #[must_use]
    pub fn for_any_of(self, times: &RangeInclusive<Wall>) -> Self {
        let doubt_ms = times.end().0.saturating_sub(times.start().0);
        Self { before_max_ms: self.before_max_ms.saturating_add(doubt_ms), ..self }
    }

    fn timestamps(&self, now: Wall) -> RangeInclusive<i64> {
        now.0.saturating_sub(self.before_max_ms)..=now.0.saturating_add(self.after_max_ms)
    }
}

/// What a pass over the records has found.
struct Findings {
    max_timestamp: Wall,
    largest_bytes: usize,
    /// The first records that break a rule.
    invalid: Vec<usize>,
    /// The first timestamp that is out of range.
    timestamp: Option<Wall>,
    /// The first records that break the contract, with the reasons.
    breaches: Vec<(usize, String)>,
}

impl Findings {
    /// Checks the record at `index`, and counts it. Breaks with its offset delta if that is wrong.
    #[inline(always)]
    fn add(
        &mut self,
        header: &BatchHeader,
        index: &mut usize,
        record: RecordSlice<'_>,
        needs_keys: bool,
        allowed: &RangeInclusive<i64>,
    ) -> ControlFlow<i64> {
        if record.offset != Offset(header.base_offset.0 + *index as i64) {
            return ControlFlow::Break(record.offset.0 - header.base_offset.0);
        }
        self.max_timestamp = self.max_timestamp.max(record.timestamp);
        self.largest_bytes = self.largest_bytes.max(record.body_bytes);
        // as in Kafka, the timestamp of a record without its key does not count
        let lacks_key = needs_keys && record.key.is_none();
        if lacks_key || !allowed.contains(&record.timestamp.0) && record.timestamp != NO_TIMESTAMP {
            self.timestamp = self.timestamp.or((!lacks_key).then_some(record.timestamp));
            if self.invalid.len() < LISTED_MAX {
                self.invalid.push(*index);
            }
        }
        *index += 1;
        ControlFlow::Continue(())
    }
}

impl ValidatedBatch {
    /// Checks each record, and applies the topic's compression.
    ///
    /// A batch that only breaks a rule of the topic is returned with a [`ValidatedBatch::refusal`]. The log decides
    /// about it, because it acknowledges the retry of a batch that it has accepted under earlier rules.
    ///
    /// # Errors
    /// The records are malformed, or [exceed the limits](InvalidBatch::exceeds_limits).
    pub fn check_records(
        &self,
        rules: &RecordRules,
        now: Wall,
        decoder: &mut Decoder,
        limits: DecodeLimits,
    ) -> Result<Self, InvalidBatch> {
        self.check_with_contract(rules, None, now, decoder, limits)
    }

    /// Like [`ValidatedBatch::check_records`]. A contract is one more rule of the topic.
    pub fn check_with_contract(
        &self,
        rules: &RecordRules,
        contract: Option<Contract<'_>>,
        now: Wall,
        decoder: &mut Decoder,
        limits: DecodeLimits,
    ) -> Result<Self, InvalidBatch> {
        let (batch, header) = (self.batch(), self.batch().header());
        let refused = |error| Ok(Self::with(batch.clone(), Verdict::Refused(Box::new(error))));
        if header.size_bytes > rules.batch_bytes_max {
            return refused(InvalidBatch::TooLarge { bytes: header.size_bytes, max: rules.batch_bytes_max });
        }

        let allowed = rules.timestamps(now);
        let out_of_range = |Wall(timestamp), records| {
            let side = if timestamp < *allowed.start() { "before" } else { "after" };
            refused(InvalidBatch::Timestamp { timestamp, now: now.0, side, records })
        };
        if !rules.reads_records(header) && contract.is_none() {
            let is_invalid = |timestamp: &Wall| *timestamp != NO_TIMESTAMP && !allowed.contains(&timestamp.0);
            return match [header.base_timestamp, header.max_timestamp].into_iter().find(is_invalid) {
                Some(timestamp) => out_of_range(timestamp, Vec::new()),
                None => Ok(self.clone()),
            };
        }

        let mut chunks = batch.chunks(decoder, limits)?;
        let Findings { max_timestamp, largest_bytes, invalid, timestamp, breaches } =
            inspect(header, &mut chunks, rules.needs_keys, &allowed, contract)?;
        let records_bytes = chunks.total_bytes();
        if let Some(max) = rules.record_bytes_max(header).filter(|max| largest_bytes > *max as usize) {
            return refused(InvalidBatch::RecordTooLarge { bytes: largest_bytes, max });
        }
        if let Some(timestamp) = timestamp {
            return out_of_range(timestamp, invalid);
        }
        if !invalid.is_empty() {
            return refused(InvalidBatch::NoKey(invalid));
        }
        if !breaches.is_empty() {
            return refused(InvalidBatch::Contract(breaches));
        }
        let Some(encoding) = rules.recompression(header) else {
            return Ok(Self::with(batch.clone(), Verdict::Valid { max_timestamp }));
        };
        let (name, max) = (encoding.compression.name(), rules.batch_bytes_max);
        let encoder = Encoder::new(encoding, records_bytes, (max as usize).saturating_sub(HEADER_BYTES));
        let header = BatchHeader { max_timestamp, ..*header };
        match recompress(header, batch.chunks(decoder, limits)?, encoding.compression, encoder) {
            Ok(batch) => Ok(Self::with(batch, Verdict::Valid { max_timestamp })),
            Err(CompressionError::Output(_)) => refused(InvalidBatch::TooLargeRecompressed { name, max }),
            Err(source) => {
                Err(MalformedRecord::Compression { base_offset: header.base_offset, source }.into())
            }
        }
    }
}

fn inspect(
    header: &BatchHeader,
    chunks: &mut Chunks<'_>,
    needs_keys: bool,
    allowed: &RangeInclusive<i64>,
    contract: Option<Contract<'_>>,
) -> Result<Findings, InvalidBatch> {
    let mut found = Findings {
        max_timestamp: NO_TIMESTAMP,
        largest_bytes: 0,
        invalid: Vec::new(),
        timestamp: None,
        breaches: Vec::new(),
    };
    let mut index = 0;
    let misplaced = match contract {
        None => {
            visit_records(header, chunks, |record| found.add(header, &mut index, record, needs_keys, allowed))
        }
        Some(contract) => visit_contents(header, chunks, |record, content| {
            if found.breaches.len() < BREACHES_MAX
                && let Err(reason) = contract(content)
            {
                found.breaches.push((index, reason));
            }
            found.add(header, &mut index, record, needs_keys, allowed)
        }),
    }?;
    misplaced.map_or(Ok(found), |delta| Err(InvalidBatch::OffsetDelta { index, delta }))
}

fn recompress(
    header: BatchHeader,
    mut chunks: Chunks<'_>,
    compression: Compression,
    mut encoder: Encoder,
) -> Result<Batch, CompressionError> {
    // in pieces, so that the encoder stops soon after its limit
    const PIECE_BYTES: usize = 128 << 10;
    while chunks.copy(PIECE_BYTES, |piece| encoder.write(piece))? > 0 {}
    let attributes = header.attributes.with_compression(compression);
    Ok(seal(BatchHeader { attributes, ..header }, &encoder.finish()?))
}

#[cfg(test)]
mod tests;
