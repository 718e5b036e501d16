//! `ShareAcknowledgeRequest`: generated from the schema by `cargo xtask gen protocol`.

use crate::{
    ApiKey, DecodeError, EncodeError, Message, Reader, Request, Size, Writer,
    message::{Structure, write},
    writer::{Fields as _, Sink},
};
use klamm_types::{Str, Uuid};
use std::ops::RangeInclusive;

/// Kafka's `ShareAcknowledgeRequest`, versions 1–2.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct ShareAcknowledgeRequest {
    pub group_id: Option<Str>,
    pub member_id: Option<Str>,
    pub share_session_epoch: i32,

    /// In versions 2.
    pub is_renew_ack: bool,
    pub topics: Vec<AcknowledgeTopic>,
}

impl Structure for ShareAcknowledgeRequest {
    const LEAST: usize = 8;

    fn read(reader: &mut Reader, version: i16) -> Result<Self, DecodeError> {
        let group_id = reader.nullable_str(true)?;
        let member_id = reader.nullable_str(true)?;
        let share_session_epoch = reader.i32()?;
        let is_renew_ack = if version >= 2 { reader.bool()? } else { false };
        let topics =
            reader.array(true, AcknowledgeTopic::LEAST, |reader| AcknowledgeTopic::read(reader, version))?;
        reader.tagged(|_, _| Ok(false))?;
        Ok(Self { group_id, member_id, share_session_epoch, is_renew_ack, topics })
    }

    fn write<S: Sink>(&self, out: &mut S, version: i16) -> Result<(), EncodeError> {
        out.nullable_str(self.group_id.as_ref(), true)?;
        out.nullable_str(self.member_id.as_ref(), true)?;
        out.i32(self.share_session_epoch)?;
        if version >= 2 {
            out.bool(self.is_renew_ack)?;
        }
        out.array(&self.topics, true, |out, element| element.write(out, version))?;
        if version < 2 && self.is_renew_ack {
            return Err(EncodeError::FieldAbsent {
                structure: "ShareAcknowledgeRequest",
                field: "IsRenewAck",
                version,
            });
        }
        out.uvarint(0);
        Ok(())
    }
}
/// A part of `ShareAcknowledgeRequest`, versions 1–2.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct AcknowledgeTopic {
    pub topic_id: Uuid,
    pub partitions: Vec<AcknowledgePartition>,
}

impl Structure for AcknowledgeTopic {
    const LEAST: usize = 18;

    fn read(reader: &mut Reader, version: i16) -> Result<Self, DecodeError> {
        let topic_id = reader.uuid()?;
        let partitions = reader
            .array(true, AcknowledgePartition::LEAST, |reader| AcknowledgePartition::read(reader, version))?;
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
/// A part of `ShareAcknowledgeRequest`, versions 1–2.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct AcknowledgePartition {
    pub partition_index: i32,
    pub acknowledgement_batches: Vec<AcknowledgementBatch>,
}

impl Structure for AcknowledgePartition {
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
/// A part of `ShareAcknowledgeRequest`, versions 1–2.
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
impl Message for ShareAcknowledgeRequest {
    const NAME: &'static str = "ShareAcknowledgeRequest";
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

impl Request for ShareAcknowledgeRequest {
    const KEY: ApiKey = ApiKey::ShareAcknowledge;
    type Response = super::share_acknowledge_response::ShareAcknowledgeResponse;
}
