//! `TxnOffsetCommitRequest`: generated from the schema by `cargo xtask gen protocol`.

use crate::{
    ApiKey, DecodeError, EncodeError, Message, Reader, Request, Size, Writer,
    message::{Structure, write},
    writer::{Fields as _, Sink},
};
use klamm_types::{Str, Uuid};
use std::ops::RangeInclusive;

/// Kafka's `TxnOffsetCommitRequest`, versions 0–6.
#[derive(Clone, Debug, PartialEq)]
pub struct TxnOffsetCommitRequest {
    pub transactional_id: Str,
    pub group_id: Str,
    pub producer_id: i64,
    pub producer_epoch: i16,

    /// In versions 3–6.
    pub generation_id_or_member_epoch: i32,

    /// In versions 3–6.
    pub member_id: Str,

    /// In versions 3–6.
    pub group_instance_id: Option<Str>,
    pub topics: Vec<TxnOffsetCommitRequestTopic>,
}

impl Default for TxnOffsetCommitRequest {
    fn default() -> Self {
        Self {
            transactional_id: Str::default(),
            group_id: Str::default(),
            producer_id: 0,
            producer_epoch: 0,
            generation_id_or_member_epoch: -1,
            member_id: Str::default(),
            group_instance_id: None,
            topics: Vec::new(),
        }
    }
}

impl Structure for TxnOffsetCommitRequest {
    const LEAST: usize = 18;

    fn read(reader: &mut Reader, version: i16) -> Result<Self, DecodeError> {
        let flexible = version >= 3;
        let transactional_id = reader.str(flexible)?;
        let group_id = reader.str(flexible)?;
        let producer_id = reader.i64()?;
        let producer_epoch = reader.i16()?;
        let generation_id_or_member_epoch = if version >= 3 { reader.i32()? } else { -1 };
        let member_id = if version >= 3 { reader.str(true)? } else { Str::default() };
        let group_instance_id = if version >= 3 { reader.nullable_str(true)? } else { None };
        let topics = reader.array(flexible, TxnOffsetCommitRequestTopic::LEAST, |reader| {
            TxnOffsetCommitRequestTopic::read(reader, version)
        })?;
        if flexible {
            reader.tagged(|_, _| Ok(false))?;
        }
        Ok(Self {
            transactional_id,
            group_id,
            producer_id,
            producer_epoch,
            generation_id_or_member_epoch,
            member_id,
            group_instance_id,
            topics,
        })
    }

    fn write<S: Sink>(&self, out: &mut S, version: i16) -> Result<(), EncodeError> {
        let flexible = version >= 3;
        out.str(&self.transactional_id, flexible)?;
        out.str(&self.group_id, flexible)?;
        out.i64(self.producer_id)?;
        out.i16(self.producer_epoch)?;
        if version >= 3 {
            out.i32(self.generation_id_or_member_epoch)?;
        }
        if version >= 3 {
            out.str(&self.member_id, true)?;
        }
        if version >= 3 {
            out.nullable_str(self.group_instance_id.as_ref(), true)?;
        }
        out.array(&self.topics, flexible, |out, element| element.write(out, version))?;
        if version < 3 && self.generation_id_or_member_epoch != -1 {
            return Err(EncodeError::FieldAbsent {
                structure: "TxnOffsetCommitRequest",
                field: "GenerationIdOrMemberEpoch",
                version,
            });
        }
        if version < 3 && !self.member_id.bytes().is_empty() {
            return Err(EncodeError::FieldAbsent {
                structure: "TxnOffsetCommitRequest",
                field: "MemberId",
                version,
            });
        }
        if version < 3 && self.group_instance_id.is_some() {
            return Err(EncodeError::FieldAbsent {
                structure: "TxnOffsetCommitRequest",
                field: "GroupInstanceId",
                version,
            });
        }
        if flexible {
            out.uvarint(0);
        }
        Ok(())
    }
}
/// A part of `TxnOffsetCommitRequest`, versions 0–6.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct TxnOffsetCommitRequestTopic {
    /// In versions 0–5.
    pub name: Str,

    /// In versions 6.
    pub topic_id: Uuid,
    pub partitions: Vec<TxnOffsetCommitRequestPartition>,
}

impl Structure for TxnOffsetCommitRequestTopic {
    const LEAST: usize = 3;

    fn read(reader: &mut Reader, version: i16) -> Result<Self, DecodeError> {
        let flexible = version >= 3;
        let name = if version <= 5 { reader.str(flexible)? } else { Str::default() };
        let topic_id = if version >= 6 { reader.uuid()? } else { Uuid::ZERO };
        let partitions = reader.array(flexible, TxnOffsetCommitRequestPartition::LEAST, |reader| {
            TxnOffsetCommitRequestPartition::read(reader, version)
        })?;
        if flexible {
            reader.tagged(|_, _| Ok(false))?;
        }
        Ok(Self { name, topic_id, partitions })
    }

    fn write<S: Sink>(&self, out: &mut S, version: i16) -> Result<(), EncodeError> {
        let flexible = version >= 3;
        if version <= 5 {
            out.str(&self.name, flexible)?;
        }
        if version >= 6 {
            out.uuid(&self.topic_id)?;
        }
        out.array(&self.partitions, flexible, |out, element| element.write(out, version))?;
        if flexible {
            out.uvarint(0);
        }
        Ok(())
    }
}
/// A part of `TxnOffsetCommitRequest`, versions 0–6.
#[derive(Clone, Debug, PartialEq)]
pub struct TxnOffsetCommitRequestPartition {
    pub partition_index: i32,
    pub committed_offset: i64,

    /// In versions 2–6.
    pub committed_leader_epoch: i32,
    pub committed_metadata: Option<Str>,
}

impl Default for TxnOffsetCommitRequestPartition {
    fn default() -> Self {
        Self { partition_index: 0, committed_offset: 0, committed_leader_epoch: -1, committed_metadata: None }
    }
}

impl Structure for TxnOffsetCommitRequestPartition {
    const LEAST: usize = 14;

    fn read(reader: &mut Reader, version: i16) -> Result<Self, DecodeError> {
        let flexible = version >= 3;
        let partition_index = reader.i32()?;
        let committed_offset = reader.i64()?;
        let committed_leader_epoch = if version >= 2 { reader.i32()? } else { -1 };
        let committed_metadata = reader.nullable_str(flexible)?;
        if flexible {
            reader.tagged(|_, _| Ok(false))?;
        }
        Ok(Self { partition_index, committed_offset, committed_leader_epoch, committed_metadata })
    }

    fn write<S: Sink>(&self, out: &mut S, version: i16) -> Result<(), EncodeError> {
        let flexible = version >= 3;
        out.i32(self.partition_index)?;
        out.i64(self.committed_offset)?;
        if version >= 2 {
            out.i32(self.committed_leader_epoch)?;
        }
        out.nullable_str(self.committed_metadata.as_ref(), flexible)?;
        if flexible {
            out.uvarint(0);
        }
        Ok(())
    }
}
impl Message for TxnOffsetCommitRequest {
    const NAME: &'static str = "TxnOffsetCommitRequest";
    const VERSIONS: RangeInclusive<i16> = 0..=6;
    const FLEXIBLE_FROM: i16 = 3;

    fn encode(&self, writer: &mut Writer, version: i16) -> Result<(), EncodeError> {
        write(self, writer, version)
    }

    fn encoded_size(&self, version: i16) -> Result<Size, EncodeError> {
        let mut size = Size::default();
        write(self, &mut size, version)?;
        Ok(size)
    }
}

impl Request for TxnOffsetCommitRequest {
    const KEY: ApiKey = ApiKey::TxnOffsetCommit;
    type Response = super::txn_offset_commit_response::TxnOffsetCommitResponse;
}
