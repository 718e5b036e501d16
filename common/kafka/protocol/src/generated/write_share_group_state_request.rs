//! `WriteShareGroupStateRequest`: generated from the schema by `cargo xtask gen protocol`.

use crate::{
    ApiKey, DecodeError, EncodeError, Message, Reader, Request, Size, Writer,
    message::{Structure, write},
    writer::{Fields as _, Sink},
};
use klamm_types::{Str, Uuid};
use std::ops::RangeInclusive;

/// Kafka's `WriteShareGroupStateRequest`, versions 0–1.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct WriteShareGroupStateRequest {
    pub group_id: Str,
    pub topics: Vec<WriteStateData>,
}

impl Structure for WriteShareGroupStateRequest {
    const LEAST: usize = 3;

    fn read(reader: &mut Reader, version: i16) -> Result<Self, DecodeError> {
        let group_id = reader.str(true)?;
        let topics =
            reader.array(true, WriteStateData::LEAST, |reader| WriteStateData::read(reader, version))?;
        reader.tagged(|_, _| Ok(false))?;
        Ok(Self { group_id, topics })
    }

    fn write<S: Sink>(&self, out: &mut S, version: i16) -> Result<(), EncodeError> {
        out.str(&self.group_id, true)?;
        out.array(&self.topics, true, |out, element| element.write(out, version))?;
        out.uvarint(0);
        Ok(())
    }
}
/// A part of `WriteShareGroupStateRequest`, versions 0–1.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct WriteStateData {
    pub topic_id: Uuid,
    pub partitions: Vec<PartitionData>,
}

impl Structure for WriteStateData {
    const LEAST: usize = 18;

    fn read(reader: &mut Reader, version: i16) -> Result<Self, DecodeError> {
        let topic_id = reader.uuid()?;
        let partitions =
            reader.array(true, PartitionData::LEAST, |reader| PartitionData::read(reader, version))?;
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
/// A part of `WriteShareGroupStateRequest`, versions 0–1.
#[derive(Clone, Debug, PartialEq)]
pub struct PartitionData {
    pub partition: i32,
    pub state_epoch: i32,
    pub leader_epoch: i32,
    pub start_offset: i64,

    /// In versions 1.
    pub delivery_complete_count: i32,
    pub state_batches: Vec<StateBatch>,

    /// Tag 10000.
    pub generation: i32,

    /// Tag 10001.
    pub discards: Vec<DiscardedRange>,

    /// Tag 10002.
    pub is_whole: bool,
}

impl Default for PartitionData {
    fn default() -> Self {
        Self {
            partition: 0,
            state_epoch: 0,
            leader_epoch: 0,
            start_offset: 0,
            delivery_complete_count: -1,
            state_batches: Vec::new(),
            generation: -1,
            discards: Vec::new(),
            is_whole: false,
        }
    }
}

impl Structure for PartitionData {
    const LEAST: usize = 22;

    fn read(reader: &mut Reader, version: i16) -> Result<Self, DecodeError> {
        let partition = reader.i32()?;
        let state_epoch = reader.i32()?;
        let leader_epoch = reader.i32()?;
        let start_offset = reader.i64()?;
        let delivery_complete_count = if version >= 1 { reader.i32()? } else { -1 };
        let state_batches =
            reader.array(true, StateBatch::LEAST, |reader| StateBatch::read(reader, version))?;
        let mut generation = -1;
        let mut discards = Vec::new();
        let mut is_whole = false;
        reader.tagged(|reader, tag| {
            match tag {
                10000 => generation = reader.i32()?,
                10001 => {
                    discards = reader
                        .array(true, DiscardedRange::LEAST, |reader| DiscardedRange::read(reader, version))?
                }
                10002 => is_whole = reader.bool()?,
                _ => return Ok(false),
            }
            Ok(true)
        })?;
        Ok(Self {
            partition,
            state_epoch,
            leader_epoch,
            start_offset,
            delivery_complete_count,
            state_batches,
            generation,
            discards,
            is_whole,
        })
    }

    fn write<S: Sink>(&self, out: &mut S, version: i16) -> Result<(), EncodeError> {
        out.i32(self.partition)?;
        out.i32(self.state_epoch)?;
        out.i32(self.leader_epoch)?;
        out.i64(self.start_offset)?;
        if version >= 1 {
            out.i32(self.delivery_complete_count)?;
        }
        out.array(&self.state_batches, true, |out, element| element.write(out, version))?;
        out.uvarint(
            u32::from(self.generation != -1)
                + u32::from(!self.discards.is_empty())
                + u32::from(self.is_whole),
        );
        if self.generation != -1 {
            out.uvarint(10000);
            out.uvarint(4);
            out.i32(self.generation)?;
        }
        if !self.discards.is_empty() {
            out.tag(10001, |out| {
                out.array(&self.discards, true, |out, element| element.write(out, version))
            })?;
            out.array(&self.discards, true, |out, element| element.write(out, version))?;
        }
        if self.is_whole {
            out.uvarint(10002);
            out.uvarint(1);
            out.bool(self.is_whole)?;
        }
        Ok(())
    }
}
/// A part of `WriteShareGroupStateRequest`, versions 0–1.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct StateBatch {
    pub first_offset: i64,
    pub last_offset: i64,
    pub delivery_state: i8,
    pub delivery_count: i16,
}

impl Structure for StateBatch {
    const LEAST: usize = 20;

    fn read(reader: &mut Reader, _version: i16) -> Result<Self, DecodeError> {
        let first_offset = reader.i64()?;
        let last_offset = reader.i64()?;
        let delivery_state = reader.i8()?;
        let delivery_count = reader.i16()?;
        reader.tagged(|_, _| Ok(false))?;
        Ok(Self { first_offset, last_offset, delivery_state, delivery_count })
    }

    fn write<S: Sink>(&self, out: &mut S, _version: i16) -> Result<(), EncodeError> {
        out.i64(self.first_offset)?;
        out.i64(self.last_offset)?;
        out.i8(self.delivery_state)?;
        out.i16(self.delivery_count)?;
        out.uvarint(0);
        Ok(())
    }
}
/// A part of `WriteShareGroupStateRequest`, versions 0–1.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct DiscardedRange {
    pub first_offset: i64,
    pub last_offset: i64,
    pub is_rejected: bool,

    /// Tag 10000.
    pub joined_records: i64,
}

impl Structure for DiscardedRange {
    const LEAST: usize = 18;

    fn read(reader: &mut Reader, _version: i16) -> Result<Self, DecodeError> {
        let first_offset = reader.i64()?;
        let last_offset = reader.i64()?;
        let is_rejected = reader.bool()?;
        let mut joined_records = 0;
        reader.tagged(|reader, tag| {
            match tag {
                10000 => joined_records = reader.i64()?,
                _ => return Ok(false),
            }
            Ok(true)
        })?;
        Ok(Self { first_offset, last_offset, is_rejected, joined_records })
    }

    fn write<S: Sink>(&self, out: &mut S, _version: i16) -> Result<(), EncodeError> {
        out.i64(self.first_offset)?;
        out.i64(self.last_offset)?;
        out.bool(self.is_rejected)?;
        out.uvarint(u32::from(self.joined_records != 0));
        if self.joined_records != 0 {
            out.uvarint(10000);
            out.uvarint(8);
            out.i64(self.joined_records)?;
        }
        Ok(())
    }
}
impl Message for WriteShareGroupStateRequest {
    const NAME: &'static str = "WriteShareGroupStateRequest";
    const VERSIONS: RangeInclusive<i16> = 0..=1;
    const FLEXIBLE_FROM: i16 = 0;

    fn encode(&self, writer: &mut Writer, version: i16) -> Result<(), EncodeError> {
        write(self, writer, version)
    }

    fn encoded_size(&self, version: i16) -> Result<Size, EncodeError> {
        let mut size = Size::default();
        write(self, &mut size, version)?;
        Ok(size)
    }
}

impl Request for WriteShareGroupStateRequest {
    const KEY: ApiKey = ApiKey::WriteShareGroupState;
    type Response = super::write_share_group_state_response::WriteShareGroupStateResponse;
}
