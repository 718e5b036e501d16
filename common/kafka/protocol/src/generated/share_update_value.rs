//! `ShareUpdateValue`: generated from the schema by `cargo xtask gen protocol`.

use crate::{
    Coordinator, DecodeError, EncodeError, Message, Reader, Size, Writer,
    message::{Structure, write},
    writer::{Fields as _, Sink},
};
use std::ops::RangeInclusive;

/// Kafka's `ShareUpdateValue`, versions 0.
#[derive(Clone, Debug, PartialEq)]
pub struct ShareUpdateValue {
    pub snapshot_epoch: i32,
    pub leader_epoch: i32,
    pub start_offset: i64,

    /// Tag 0.
    pub delivery_complete_count: i32,
    pub state_batches: Vec<StateBatch>,

    /// Tag 10001.
    pub discards: Vec<DiscardedRange>,
}

impl Default for ShareUpdateValue {
    fn default() -> Self {
        Self {
            snapshot_epoch: 0,
            leader_epoch: 0,
            start_offset: 0,
            delivery_complete_count: -1,
            state_batches: Vec::new(),
            discards: Vec::new(),
        }
    }
}

impl Structure for ShareUpdateValue {
    const LEAST: usize = 18;

    fn read(reader: &mut Reader, version: i16) -> Result<Self, DecodeError> {
        let snapshot_epoch = reader.i32()?;
        let leader_epoch = reader.i32()?;
        let start_offset = reader.i64()?;
        let state_batches =
            reader.array(true, StateBatch::LEAST, |reader| StateBatch::read(reader, version))?;
        let mut delivery_complete_count = -1;
        let mut discards = Vec::new();
        reader.tagged(|reader, tag| {
            match tag {
                0 => delivery_complete_count = reader.i32()?,
                10001 => {
                    discards = reader
                        .array(true, DiscardedRange::LEAST, |reader| DiscardedRange::read(reader, version))?
                }
                _ => return Ok(false),
            }
            Ok(true)
        })?;
        Ok(Self {
            snapshot_epoch,
            leader_epoch,
            start_offset,
            delivery_complete_count,
            state_batches,
            discards,
        })
    }

    fn write<S: Sink>(&self, out: &mut S, version: i16) -> Result<(), EncodeError> {
        out.i32(self.snapshot_epoch)?;
        out.i32(self.leader_epoch)?;
        out.i64(self.start_offset)?;
        out.array(&self.state_batches, true, |out, element| element.write(out, version))?;
        out.uvarint(u32::from(self.delivery_complete_count != -1) + u32::from(!self.discards.is_empty()));
        if self.delivery_complete_count != -1 {
            out.uvarint(0);
            out.uvarint(4);
            out.i32(self.delivery_complete_count)?;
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
/// A part of `ShareUpdateValue`, versions 0.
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
/// A part of `ShareUpdateValue`, versions 0.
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
impl Message for ShareUpdateValue {
    const NAME: &'static str = "ShareUpdateValue";
    const VERSIONS: RangeInclusive<i16> = 0..=0;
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

impl Coordinator for ShareUpdateValue {
    const TYPE: i16 = 1;
}
