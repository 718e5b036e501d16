//! `ShareGroupTargetAssignmentMetadataValue`: generated from the schema by `cargo xtask gen protocol`.

use crate::{
    Coordinator, DecodeError, EncodeError, Message, Reader, Size, Writer,
    message::{Structure, write},
    writer::{Fields as _, Sink},
};
use std::ops::RangeInclusive;

/// Kafka's `ShareGroupTargetAssignmentMetadataValue`, versions 0.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct ShareGroupTargetAssignmentMetadataValue {
    pub assignment_epoch: i32,

    /// Tag 0.
    pub assignment_timestamp: i64,
}

impl Structure for ShareGroupTargetAssignmentMetadataValue {
    const LEAST: usize = 5;

    fn read(reader: &mut Reader, _version: i16) -> Result<Self, DecodeError> {
        let assignment_epoch = reader.i32()?;
        let mut assignment_timestamp = 0;
        reader.tagged(|reader, tag| {
            match tag {
                0 => assignment_timestamp = reader.i64()?,
                _ => return Ok(false),
            }
            Ok(true)
        })?;
        Ok(Self { assignment_epoch, assignment_timestamp })
    }

    fn write<S: Sink>(&self, out: &mut S, _version: i16) -> Result<(), EncodeError> {
        out.i32(self.assignment_epoch)?;
        out.uvarint(u32::from(self.assignment_timestamp != 0));
        if self.assignment_timestamp != 0 {
            out.uvarint(0);
            out.uvarint(8);
            out.i64(self.assignment_timestamp)?;
        }
        Ok(())
    }
}
impl Message for ShareGroupTargetAssignmentMetadataValue {
    const NAME: &'static str = "ShareGroupTargetAssignmentMetadataValue";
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

impl Coordinator for ShareGroupTargetAssignmentMetadataValue {
    const TYPE: i16 = 12;
}
