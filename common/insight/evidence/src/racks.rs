//! Traffic between racks, and the state of replication through a bucket.

use serde::{Deserialize, Serialize};

/// The bytes of a topic's records that have left the rack of a broker, by their receiver.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct CrossRackBytes {
    pub follower: u64,
    /// The part of `follower` that is meant for the bucket, but has come in responses too small for it.
    pub too_few_for_bucket: u64,
    /// A follower, through the replication bucket.
    pub bucket: u64,
    pub consumer: u64,
    /// It may be in the broker's rack after all.
    pub consumer_without_rack: u64,
}

impl CrossRackBytes {
    #[must_use]
    pub fn by_name(self) -> [(&'static str, u64); 4] {
        [
            ("follower", self.follower),
            ("bucket", self.bucket),
            ("consumer", self.consumer),
            ("consumer_without_rack", self.consumer_without_rack),
        ]
    }
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct ReplicationBucket {
    /// The kinds of requests that keep failing, each with its last error.
    pub errors: Vec<String>,
    /// A topic is to be replicated through the bucket, and the broker has none.
    pub lacks_url: bool,
    /// The same, and the broker has no rack.
    pub lacks_rack: bool,
}
