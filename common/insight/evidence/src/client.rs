//! The recent requests of one client.

use serde::{Deserialize, Serialize};

/// The requests of the last minutes with one user and `client.id`. The sizes are those of batches as they arrived.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct ClientActivity {
    /// The time from the first of these requests to the last.
    pub active_millis: u64,
    /// Connections that began to produce.
    pub connections: u64,
    pub batches: u64,
    pub records: u64,
    pub bytes: u64,
    pub batches_acks_0: u64,
    pub batches_acks_1: u64,
    /// Batches with `acks=all` and without a producer id.
    pub batches_not_idempotent: u64,
    pub uncompressed_bytes: u64,
    /// Uncompressed bytes that the broker has compressed with LZ4 as a trial, and the size of the result.
    pub sample_bytes: u64,
    pub sample_lz4_bytes: u64,
    /// Batches with an error that no retry mends, and the code of one of these errors.
    pub refused_batches: u64,
    pub refusal_code: i16,
    /// OffsetCommit requests.
    pub commits: u64,
    /// Batches with `acks=all` that have filled Java's default `batch.size`, and wait for the replication bucket.
    #[serde(skip_serializing_if = "crate::is_default")]
    pub full_batches_through_bucket: u64,
    /// Fetched with a `client.rack` that differs from the broker's rack.
    #[serde(skip_serializing_if = "crate::is_default")]
    pub bytes_from_other_racks: u64,
    /// Fetched without one, from a broker that has a rack.
    #[serde(skip_serializing_if = "crate::is_default")]
    pub bytes_without_rack: u64,
}

impl ClientActivity {
    /// Adds requests of the same period, such as those at another broker.
    pub fn add(&mut self, other: &Self) {
        self.active_millis = self.active_millis.max(other.active_millis);
        if other.refusal_code != 0 {
            self.refusal_code = other.refusal_code;
        }
        for (sum, more) in [
            (&mut self.connections, other.connections),
            (&mut self.batches, other.batches),
            (&mut self.records, other.records),
            (&mut self.bytes, other.bytes),
            (&mut self.batches_acks_0, other.batches_acks_0),
            (&mut self.batches_acks_1, other.batches_acks_1),
            (&mut self.batches_not_idempotent, other.batches_not_idempotent),
            (&mut self.uncompressed_bytes, other.uncompressed_bytes),
            (&mut self.sample_bytes, other.sample_bytes),
            (&mut self.sample_lz4_bytes, other.sample_lz4_bytes),
            (&mut self.refused_batches, other.refused_batches),
            (&mut self.commits, other.commits),
            (&mut self.full_batches_through_bucket, other.full_batches_through_bucket),
            (&mut self.bytes_from_other_racks, other.bytes_from_other_racks),
            (&mut self.bytes_without_rack, other.bytes_without_rack),
        ] {
            *sum = sum.saturating_add(more);
        }
    }
}
