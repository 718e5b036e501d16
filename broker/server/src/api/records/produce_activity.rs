//! Counts the batches of a produce request as evidence of its producer's settings, and of the topics that it writes.

use crate::api::call::Call;
use klamm_evidence::ClientActivity;
use klamm_monitor::history::millis;
use klamm_partition::ProduceResult;
use klamm_protocol::ErrorCode;
use klamm_records::{Batch, Compression, HEADER_BYTES, compress};
use klamm_types::TopicId;

/// Smaller batches gain little from compression. The maximum is the default `batch.size` of Java's producer.
const SAMPLE_BYTES_MIN: usize = 2048;
const SAMPLE_BYTES_MAX: usize = 16 * 1024;

pub(super) struct ProduceActivity {
    sum: ClientActivity,
    /// For each batch: the index of its outcome, its topic, and its number of records.
    batches: Vec<(usize, TopicId, u32)>,
}

impl ProduceActivity {
    pub fn start(call: &Call) -> Self {
        let connections = call.connection.produces.begin().into();
        Self { sum: ClientActivity { connections, ..ClientActivity::default() }, batches: Vec::new() }
    }

    /// `acks` is −1, 0 or 1.
    pub fn add(&mut self, call: &Call, acks: i16, slot: usize, topic: TopicId, batch: &Batch) {
        let (sum, header, bytes) = (&mut self.sum, batch.header(), batch.bytes().len() as u64);
        if call.broker.history.is_enabled {
            self.batches.push((slot, topic, u32::try_from(header.record_count).unwrap_or(0)));
        }

        sum.batches += 1;
        sum.records += u64::try_from(header.record_count).unwrap_or(0);
        sum.bytes += bytes;
        match acks {
            0 => sum.batches_acks_0 += 1,
            1 => sum.batches_acks_1 += 1,
            _ => sum.batches_not_idempotent += u64::from(!header.has_producer()),
        }
        let Some(compression) = header.attributes.compression() else { return };
        call.broker.node.metrics.traffic.count_produced(acks, compression, bytes);
        if compression != Compression::None {
            return;
        }
        sum.uncompressed_bytes += bytes;
        let records = &batch.bytes()[HEADER_BYTES..];
        if records.len() >= SAMPLE_BYTES_MIN && call.connection.produces.is_sample_due(call.arrived) {
            let sample = &records[..records.len().min(SAMPLE_BYTES_MAX)];
            sum.sample_bytes += sample.len() as u64;
            sum.sample_lz4_bytes += compress(Compression::Lz4, sample).len() as u64;
        }
    }

    pub fn finish(mut self, call: &Call, outcomes: &[ProduceResult]) {
        let errors = outcomes.iter().filter_map(|outcome| Some(outcome.as_ref().err()?.code));
        // Producers recover from an unexpected sequence number by themselves.
        for code in errors.filter(|code| !code.is_retriable() && *code != ErrorCode::OutOfOrderSequenceNumber)
        {
            self.sum.refused_batches += 1;
            self.sum.refusal_code = code.code();
        }
        call.record_activity(&self.sum);

        if !self.batches.is_empty() {
            let accepted = self.batches.into_iter().filter(|(slot, ..)| outcomes[*slot].is_ok());
            let written = accepted.map(|(_, topic, records)| (topic, records));
            let user = call.client.principal.name();
            call.broker.history.writers.lock().record(millis(call.arrived), user, &call.client_id, written);
        }
    }
}
