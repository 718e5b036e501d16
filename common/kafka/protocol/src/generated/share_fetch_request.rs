//! `ShareFetchRequest`: generated from the schema by `cargo xtask gen protocol`.

use crate::{
    ApiKey, DecodeError, EncodeError, Message, Reader, Request, Size, Writer,
    message::{Structure, write},
    writer::{Fields as _, Sink},
};
use klamm_types::{Str, Uuid};
use std::ops::RangeInclusive;

/// Kafka's `ShareFetchRequest`, versions 1–2.
#[derive(Clone, Debug, PartialEq)]
pub struct ShareFetchRequest {
    pub group_id: Option<Str>,
    pub member_id: Option<Str>,
    pub share_session_epoch: i32,
    pub max_wait_ms: i32,
    pub min_bytes: i32,
    pub max_bytes: i32,
    pub max_records: i32,
    pub batch_size: i32,

    /// In versions 2.
    pub share_acquire_mode: i8,

    /// In versions 2.
    pub is_renew_ack: bool,
    pub topics: Vec<FetchTopic>,
    pub forgotten_topics_data: Vec<ForgottenTopic>,
}

impl Default for ShareFetchRequest {
    fn default() -> Self {
        Self {
            group_id: None,
            member_id: None,
            share_session_epoch: 0,
            max_wait_ms: 0,
            min_bytes: 0,
            max_bytes: i32::MAX,
            max_records: 0,
            batch_size: 0,
            share_acquire_mode: 0,
            is_renew_ack: false,
            topics: Vec::new(),
            forgotten_topics_data: Vec::new(),
        }
    }
}

impl Structure for ShareFetchRequest {
    const LEAST: usize = 29;

    fn read(reader: &mut Reader, version: i16) -> Result<Self, DecodeError> {
        let group_id = reader.nullable_str(true)?;
        let member_id = reader.nullable_str(true)?;
        let share_session_epoch = reader.i32()?;
        let max_wait_ms = reader.i32()?;
        let min_bytes = reader.i32()?;
        let max_bytes = reader.i32()?;
        let max_records = reader.i32()?;
        let batch_size = reader.i32()?;
        let share_acquire_mode = if version >= 2 { reader.i8()? } else { 0 };
        let is_renew_ack = if version >= 2 { reader.bool()? } else { false };
        let topics = reader.array(true, FetchTopic::LEAST, |reader| FetchTopic::read(reader, version))?;
        let forgotten_topics_data =
            reader.array(true, ForgottenTopic::LEAST, |reader| ForgottenTopic::read(reader, version))?;
        reader.tagged(|_, _| Ok(false))?;
        Ok(Self {
            group_id,
            member_id,
            share_session_epoch,
            max_wait_ms,
            min_bytes,
            max_bytes,
            max_records,
            batch_size,
            share_acquire_mode,
            is_renew_ack,
            topics,
            forgotten_topics_data,
        })
    }

    fn write<S: Sink>(&self, out: &mut S, version: i16) -> Result<(), EncodeError> {
        out.nullable_str(self.group_id.as_ref(), true)?;
        out.nullable_str(self.member_id.as_ref(), true)?;
        out.i32(self.share_session_epoch)?;
        out.i32(self.max_wait_ms)?;
        out.i32(self.min_bytes)?;
        out.i32(self.max_bytes)?;
        out.i32(self.max_records)?;
        out.i32(self.batch_size)?;
        if version >= 2 {
            out.i8(self.share_acquire_mode)?;
        }
        if version >= 2 {
            out.bool(self.is_renew_ack)?;
        }
        out.array(&self.topics, true, |out, element| element.write(out, version))?;
        out.array(&self.forgotten_topics_data, true, |out, element| element.write(out, version))?;
        if version < 2 && self.is_renew_ack {
            return Err(EncodeError::FieldAbsent {
                structure: "ShareFetchRequest",
                field: "IsRenewAck",
                version,
            });
        }
        out.uvarint(0);
        Ok(())
    }
}
/// A part of `ShareFetchRequest`, versions 1–2.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct FetchTopic {
    pub topic_id: Uuid,
    pub partitions: Vec<FetchPartition>,
}

impl Structure for FetchTopic {
    const LEAST: usize = 18;

    fn read(reader: &mut Reader, version: i16) -> Result<Self, DecodeError> {
        let topic_id = reader.uuid()?;
        let partitions =
            reader.array(true, FetchPartition::LEAST, |reader| FetchPartition::read(reader, version))?;
        reader.tagged(|_, _| Ok(false))?;
        Ok(Self { topic_id, partitions })
    }

    fn write<S: Sink>(&self, out: &mut S, version: i16) -> Result<(), EncodeError> {
        out.uuid(&self.topic_id)?;
        out.array(&self.partitions, true, |out, element| element.write(out, version))?;
        out.uvarint(0);
        Ok(())
    }
}
/// A part of `ShareFetchRequest`, versions 1–2.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct FetchPartition {
    pub partition_index: i32,
    pub acknowledgement_batches: Vec<AcknowledgementBatch>,
}

impl Structure for FetchPartition {
    const LEAST: usize = 6;

    fn read(reader: &mut Reader, version: i16) -> Result<Self, DecodeError> {
        let partition_index = reader.i32()?;
        let acknowledgement_batches = reader
            .array(true, AcknowledgementBatch::LEAST, |reader| AcknowledgementBatch::read(reader, version))?;
        reader.tagged(|_, _| Ok(false))?;
        Ok(Self { partition_index, acknowledgement_batches })
    }

    fn write<S: Sink>(&self, out: &mut S, version: i16) -> Result<(), EncodeError> {
        out.i32(self.partition_index)?;
        out.array(&self.acknowledgement_batches, true, |out, element| element.write(out, version))?;
        out.uvarint(0);
        Ok(())
    }
}
/// A part of `ShareFetchRequest`, versions 1–2.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct AcknowledgementBatch {
    pub first_offset: i64,
    pub last_offset: i64,
    pub acknowledge_types: Vec<i8>,
}

impl Structure for AcknowledgementBatch {
    const LEAST: usize = 18;

    fn read(reader: &mut Reader, _version: i16) -> Result<Self, DecodeError> {
        let first_offset = reader.i64()?;
        let last_offset = reader.i64()?;
        let acknowledge_types = reader.array(true, 1, |reader| reader.i8())?;
        reader.tagged(|_, _| Ok(false))?;
        Ok(Self { first_offset, last_offset, acknowledge_types })
    }

    fn write<S: Sink>(&self, out: &mut S, _version: i16) -> Result<(), EncodeError> {
        out.i64(self.first_offset)?;
        out.i64(self.last_offset)?;
        out.array(&self.acknowledge_types, true, |out, element| out.i8(*element))?;
        out.uvarint(0);
        Ok(())
    }
}
/// A part of `ShareFetchRequest`, versions 1–2.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct ForgottenTopic {
    pub topic_id: Uuid,
    pub partitions: Vec<i32>,
}

impl Structure for ForgottenTopic {
    const LEAST: usize = 18;

    fn read(reader: &mut Reader, _version: i16) -> Result<Self, DecodeError> {
        let topic_id = reader.uuid()?;
        let partitions = reader.array(true, 4, |reader| reader.i32())?;
        reader.tagged(|_, _| Ok(false))?;
        Ok(Self { topic_id, partitions })
    }

    fn write<S: Sink>(&self, out: &mut S, _version: i16) -> Result<(), EncodeError> {
        out.uuid(&self.topic_id)?;
        out.array(&self.partitions, true, |out, element| out.i32(*element))?;
        out.uvarint(0);
        Ok(())
    }
}
impl Message for ShareFetchRequest {
    const NAME: &'static str = "ShareFetchRequest";
    const VERSIONS: RangeInclusive<i16> = 1..=2;
    const FLEXIBLE_FROM: i16 = 1;

    fn encode(&self, writer: &mut Writer, version: i16) -> Result<(), EncodeError> {
        write(self, writer, version)
    }

    fn encoded_size(&self, version: i16) -> Result<Size, EncodeError> {
        let mut size = Size::default();
        write(self, &mut size, version)?;
        Ok(size)
    }
}

impl Request for ShareFetchRequest {
    const KEY: ApiKey = ApiKey::ShareFetch;
    type Response = super::share_fetch_response::ShareFetchResponse;
}
