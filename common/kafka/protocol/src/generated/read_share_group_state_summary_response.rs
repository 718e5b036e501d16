//! `ReadShareGroupStateSummaryResponse`: generated from the schema by `cargo xtask gen protocol`.

use crate::{
    ApiKey, DecodeError, EncodeError, Message, Reader, Response, Size, Writer,
    message::{Structure, write},
    writer::{Fields as _, Sink},
};
use klamm_types::{Str, Uuid};
use std::ops::RangeInclusive;

/// Kafka's `ReadShareGroupStateSummaryResponse`, versions 0–1.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct ReadShareGroupStateSummaryResponse {
    pub results: Vec<ReadStateSummaryResult>,
}

impl Structure for ReadShareGroupStateSummaryResponse {
    const LEAST: usize = 2;

    fn read(reader: &mut Reader, version: i16) -> Result<Self, DecodeError> {
        let results = reader.array(true, ReadStateSummaryResult::LEAST, |reader| {
            ReadStateSummaryResult::read(reader, version)
        })?;
        reader.tagged(|_, _| Ok(false))?;
        Ok(Self { results })
    }

    fn write<S: Sink>(&self, out: &mut S, version: i16) -> Result<(), EncodeError> {
        out.array(&self.results, true, |out, element| element.write(out, version))?;
        out.uvarint(0);
        Ok(())
    }
}
/// A part of `ReadShareGroupStateSummaryResponse`, versions 0–1.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct ReadStateSummaryResult {
    pub topic_id: Uuid,
    pub partitions: Vec<PartitionResult>,
}

impl Structure for ReadStateSummaryResult {
    const LEAST: usize = 18;

    fn read(reader: &mut Reader, version: i16) -> Result<Self, DecodeError> {
        let topic_id = reader.uuid()?;
        let partitions =
            reader.array(true, PartitionResult::LEAST, |reader| PartitionResult::read(reader, version))?;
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
/// A part of `ReadShareGroupStateSummaryResponse`, versions 0–1.
#[derive(Clone, Debug, PartialEq)]
pub struct PartitionResult {
    pub partition: i32,
    pub error_code: i16,
    pub error_message: Option<Str>,
    pub state_epoch: i32,
    pub leader_epoch: i32,
    pub start_offset: i64,

    /// In versions 1.
    pub delivery_complete_count: i32,

    /// Tag 10000.
    pub generation: i32,

    /// Tag 10001.
    pub discards: Vec<DiscardedRange>,
}

impl Default for PartitionResult {
    fn default() -> Self {
        Self {
            partition: 0,
            error_code: 0,
            error_message: None,
            state_epoch: 0,
            leader_epoch: 0,
            start_offset: 0,
            delivery_complete_count: -1,
            generation: 0,
            discards: Vec::new(),
        }
    }
}

impl Structure for PartitionResult {
    const LEAST: usize = 24;

    fn read(reader: &mut Reader, version: i16) -> Result<Self, DecodeError> {
        let partition = reader.i32()?;
        let error_code = reader.i16()?;
        let error_message = reader.nullable_str(true)?;
        let state_epoch = reader.i32()?;
        let leader_epoch = reader.i32()?;
        let start_offset = reader.i64()?;
        let delivery_complete_count = if version >= 1 { reader.i32()? } else { -1 };
        let mut generation = 0;
        let mut discards = Vec::new();
        reader.tagged(|reader, tag| {
            match tag {
                10000 => generation = reader.i32()?,
                10001 => {
                    discards = reader
                        .array(true, DiscardedRange::LEAST, |reader| DiscardedRange::read(reader, version))?
                }
                _ => return Ok(false),
            }
            Ok(true)
        })?;
        Ok(Self {
            partition,
            error_code,
            error_message,
            state_epoch,
            leader_epoch,
            start_offset,
            delivery_complete_count,
            generation,
            discards,
        })
    }

    fn write<S: Sink>(&self, out: &mut S, version: i16) -> Result<(), EncodeError> {
        out.i32(self.partition)?;
        out.i16(self.error_code)?;
        out.nullable_str(self.error_message.as_ref(), true)?;
        out.i32(self.state_epoch)?;
        out.i32(self.leader_epoch)?;
        out.i64(self.start_offset)?;
        if version >= 1 {
            out.i32(self.delivery_complete_count)?;
        }
        out.uvarint(u32::from(self.generation != 0) + u32::from(!self.discards.is_empty()));
        if self.generation != 0 {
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
        Ok(())
    }
}
/// A part of `ReadShareGroupStateSummaryResponse`, versions 0–1.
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
impl Message for ReadShareGroupStateSummaryResponse {
    const NAME: &'static str = "ReadShareGroupStateSummaryResponse";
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

impl Response for ReadShareGroupStateSummaryResponse {
    const KEY: ApiKey = ApiKey::ReadShareGroupStateSummary;
}
