//! The records of `__share_group_state`, in Kafka's format. A snapshot has the whole state of a share partition, and
//! an update a change of it. The discarded records and the generation are tagged fields, which Kafka skips.

use super::ShareState;
use crate::{Discard, Progress, ShareKey};
use klamm_coordinator::LogRecord;
use klamm_protocol::{
    Coordinator, DecodeError, EncodeError, ShareSnapshotKey, ShareSnapshotValue, ShareUpdateKey,
    ShareUpdateValue,
    coordinator::{decode_key, decode_value, encode_key, encode_value, key_type},
};
use klamm_types::{LeaderEpoch, Offset, PartitionIndex, Str, TopicId, TopicIdPartition, Uuid, Wall};

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Record {
    Snapshot { snapshot_epoch: i32, state: ShareState },
    Update { snapshot_epoch: i32, leader_epoch: LeaderEpoch, change: Progress },
    Tombstone,
}

impl Record {
    pub(super) fn encode(&self, key: &ShareKey, now: Wall) -> Result<LogRecord, EncodeError> {
        let (group_id, topic_id, partition) =
            (key.group.clone(), key.partition.topic.0, key.partition.partition.0);
        let key = match self {
            Self::Update { .. } => encode_key(&ShareUpdateKey { group_id, topic_id, partition })?,
            _ => encode_key(&ShareSnapshotKey { group_id, topic_id, partition })?,
        };
        let value = match self {
            Self::Snapshot { snapshot_epoch, state } => {
                let snapshot = ShareSnapshotValue {
                    snapshot_epoch: *snapshot_epoch,
                    state_epoch: state.state_epoch,
                    leader_epoch: state.leader_epoch.0,
                    start_offset: state.progress.start.0,
                    delivery_complete_count: state.progress.finished,
                    create_timestamp: now.0,
                    write_timestamp: now.0,
                    state_batches: state.progress.batches.iter().map(Into::into).collect(),
                    generation: state.progress.generation,
                    discards: state.progress.discards.iter().map(Into::into).collect(),
                };
                Some(encode_value(&snapshot, 0)?)
            }
            Self::Update { snapshot_epoch, leader_epoch, change } => {
                let update = ShareUpdateValue {
                    snapshot_epoch: *snapshot_epoch,
                    leader_epoch: leader_epoch.0,
                    start_offset: change.start.0,
                    delivery_complete_count: change.finished,
                    state_batches: change.batches.iter().map(Into::into).collect(),
                    discards: change.discards.iter().map(Into::into).collect(),
                };
                Some(encode_value(&update, 0)?)
            }
            Self::Tombstone => None,
        };
        Ok(LogRecord { key, value })
    }

    pub(super) fn decode(LogRecord { key, value }: LogRecord) -> Result<(ShareKey, Self), DecodeError> {
        if key_type(&key)? == ShareUpdateKey::TYPE {
            let key: ShareUpdateKey = decode_key(key)?;
            let value: ShareUpdateValue = decode_value(value.unwrap_or_default())?;
            let update = Self::Update {
                snapshot_epoch: value.snapshot_epoch,
                leader_epoch: LeaderEpoch(value.leader_epoch),
                change: Progress {
                    finished: value.delivery_complete_count,
                    batches: value.state_batches.iter().map(Into::into).collect(),
                    discards: value.discards.iter().map(Discard::from).collect(),
                    ..Progress::at(Offset(value.start_offset))
                },
            };
            return Ok((share_key(&key.group_id, key.topic_id, key.partition), update));
        }
        let key: ShareSnapshotKey = decode_key(key)?;
        let key = share_key(&key.group_id, key.topic_id, key.partition);
        let Some(value) = value else { return Ok((key, Self::Tombstone)) };
        let value: ShareSnapshotValue = decode_value(value)?;
        let state = ShareState {
            state_epoch: value.state_epoch,
            leader_epoch: LeaderEpoch(value.leader_epoch),
            progress: Progress {
                start: Offset(value.start_offset),
                finished: value.delivery_complete_count,
                batches: value.state_batches.iter().map(Into::into).collect(),
                discards: value.discards.iter().map(Discard::from).collect(),
                generation: value.generation,
                is_whole: false,
            },
        };
        Ok((key, Self::Snapshot { snapshot_epoch: value.snapshot_epoch, state }))
    }
}

fn share_key(group: &Str, topic: Uuid, partition: i32) -> ShareKey {
    let partition = TopicIdPartition { topic: TopicId(topic), partition: PartitionIndex(partition) };
    ShareKey { group: group.detached(), partition }
}
