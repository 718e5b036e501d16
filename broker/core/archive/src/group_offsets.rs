//! The offsets of groups in a restore. A group can commit any offset, and in a partial restore it may have read
//! records that the backup lacks. It would then skip the new records that get their offsets.

use crate::mutants;
use klamm_metadata::decide::{CONSUMER_OFFSETS, SHARE_GROUP_STATE};
use klamm_protocol::{
    Coordinator, ShareSnapshotKey, ShareSnapshotValue, ShareUpdateKey, ShareUpdateValue,
    coordinator::{decode_key, decode_value, encode_value, key_type},
    offset_commit_key::OffsetCommitKey,
    offset_commit_value::OffsetCommitValue,
};
use klamm_records::{Batch, BatchBuilder, BatchHeader, Compression, Producer, Record, crc_of};
use klamm_types::{Buf, Bytes, Offset, PartitionIndex, TopicId, TopicIdPartition, Uuid};

/// The maximum decompressed size of a batch, as for the load of a coordinator.
const BATCH_BYTES_MAX: usize = 256 << 20;

/// The ends of the restored partitions. One that was not restored ends at 0.
pub trait RestoredEnds {
    fn by_name(&self, topic: &str, partition: PartitionIndex) -> Offset;
    fn by_id(&self, id: TopicIdPartition) -> Offset;
}

/// Returns a batch of `topic` with no offset of a group beyond the end of its partition.
#[must_use]
pub fn lower_group_offsets(topic: &str, batch: Batch, ends: &dyn RestoredEnds) -> Batch {
    let lower = match topic {
        _ if batch.header().attributes.is_control() || mutants::KeepOffsetsBeyondRestore.active() => {
            return batch;
        }
        CONSUMER_OFFSETS => lower_commit,
        SHARE_GROUP_STATE => lower_share_state,
        _ => return batch,
    };
    // the coordinator reports what cannot be parsed
    let Ok(records) = batch.records(BATCH_BYTES_MAX).and_then(Iterator::collect::<Result<Vec<_>, _>>) else {
        return batch;
    };
    let lowered: Vec<_> =
        records.iter().map(|one| lower(one.key.clone()?, one.value.clone()?, ends)).collect();
    if lowered.iter().all(Option::is_none) {
        return batch;
    }
    let replace =
        |(record, value): (Record, Option<Bytes>)| Record { value: value.or(record.value), ..record };
    rebuild(batch.header(), records.into_iter().zip(lowered).map(replace))
}

fn lower_commit(key: Bytes, value: Bytes, ends: &dyn RestoredEnds) -> Option<Bytes> {
    let key: OffsetCommitKey = decode_key(key).ok()?;
    let version = value.clone().try_get_i16().ok()?;
    let value: OffsetCommitValue = decode_value(value).ok()?;
    let end = ends.by_name(&key.topic, PartitionIndex(key.partition)).0;
    let lowered =
        (value.offset > end).then_some(OffsetCommitValue { offset: end, leader_epoch: -1, ..value })?;
    encode_value(&lowered, version).ok()
}

fn lower_share_state(key: Bytes, value: Bytes, ends: &dyn RestoredEnds) -> Option<Bytes> {
    let end = |topic: Uuid, partition| {
        ends.by_id(TopicIdPartition { topic: TopicId(topic), partition: PartitionIndex(partition) }).0
    };
    // both kinds of records have these fields, with types of their own
    macro_rules! lower {
        ($key:ty, $value:ty) => {{
            let key: $key = decode_key(key).ok()?;
            let (mut value, end): ($value, _) = (decode_value(value).ok()?, end(key.topic_id, key.partition));
            if value.start_offset <= end
                && value.state_batches.iter().all(|one| one.last_offset < end)
                && value.discards.iter().all(|one| one.last_offset < end)
            {
                return None;
            }
            value.start_offset = value.start_offset.min(end);
            value.delivery_complete_count = 0;
            value.state_batches.retain(|one| one.first_offset < end);
            value.state_batches.iter_mut().for_each(|one| one.last_offset = one.last_offset.min(end - 1));
            value.discards.retain(|one| one.first_offset < end);
            value.discards.iter_mut().for_each(|one| one.last_offset = one.last_offset.min(end - 1));
            encode_value(&value, 0).ok()
        }};
    }
    if key_type(&key).ok()? == ShareUpdateKey::TYPE {
        lower!(ShareUpdateKey, ShareUpdateValue)
    } else {
        lower!(ShareSnapshotKey, ShareSnapshotValue)
    }
}

/// A batch with the offsets, the epoch and the producer of `header`. The records keep their order, which is all that a
/// coordinator needs of their offsets.
fn rebuild(header: &BatchHeader, records: impl Iterator<Item = Record>) -> Batch {
    let producer = Producer {
        id: header.producer_id,
        epoch: header.producer_epoch,
        base_sequence: header.base_sequence,
        transactional: header.attributes.is_transactional(),
    };
    let mut builder = BatchBuilder::new(header.base_offset, Compression::None)
        .leader_epoch(header.leader_epoch)
        .producer(producer);
    records.for_each(|one| builder.push(one.timestamp, one.key.as_deref(), one.value.as_deref(), &[]));
    let built = builder.build();
    let mut header = BatchHeader { last_offset_delta: header.last_offset_delta, ..*built.header() };
    let bytes = |header: &BatchHeader| Bytes::from([&header.to_bytes()[..], &built.body()].concat());
    header.crc = crc_of(&bytes(&header));
    Batch::parse(&bytes(&header)).expect("only the header of a whole batch has changed")
}
