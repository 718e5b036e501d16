//! Kafka's ids, offsets, epochs and times as newtypes, so that the compiler keeps them apart.
//!
//! This crate does no I/O, reads no clock and does not depend on the messages of the protocol.

mod backoff;
mod checksum;
mod chunk;
mod cut_topic;
mod encoding;
mod ids;
mod invariant;
mod lineage;
mod mutant;
mod security_protocol;
mod shared_map;
mod text;
mod time;
mod uuid;

pub use backoff::Backoff;
pub use bytes::{Buf, BufMut, Bytes, BytesMut};
pub use checksum::{crc32c, crc32c_append};
pub use chunk::{Chunk, FileHandle, FileSlice, chunks_len};
pub use cut_topic::CutTopic;
pub use encoding::{NotText, decode_text, decode_with_nulls};
pub use ids::{
    BrokerEpoch, BrokerId, LeaderEpoch, Offset, PartitionIndex, ProducerEpoch, ProducerId, Sequence,
    TopicIdPartition, TopicPartition,
};
pub use invariant::invariant;
pub use lineage::{Fork, Lineage};
pub use mutant::Mutant;
pub use security_protocol::SecurityProtocol;
pub use shared_map::SharedMap;
pub use text::{NotUtf8, Str};
pub use time::{Mono, Now, Wall};
pub use uuid::{BadUuid, DirectoryId, TopicId, Uuid};
