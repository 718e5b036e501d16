//! `ConsumerGroupMetadataValue`: generated from the schema by `cargo xtask gen protocol`.

use crate::{
    Coordinator, DecodeError, EncodeError, Message, Reader, Size, Writer,
    message::{Structure, write},
    writer::{Fields as _, Sink},
};
use std::ops::RangeInclusive;

/// Kafka's `ConsumerGroupMetadataValue`, versions 0.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct ConsumerGroupMetadataValue {
    pub epoch: i32,

    /// Tag 0.
    pub metadata_hash: i64,
}

impl Structure for ConsumerGroupMetadataValue {
    const LEAST: usize = 5;

    fn read(reader: &mut Reader, _version: i16) -> Result<Self, DecodeError> {
        let epoch = reader.i32()?;
        let mut metadata_hash = 0;
        reader.tagged(|reader, tag| {
            match tag {
                0 => metadata_hash = reader.i64()?,
                _ => return Ok(false),
            }
            Ok(true)
        })?;
        Ok(Self { epoch, metadata_hash })
    }

    fn write<S: Sink>(&self, out: &mut S, _version: i16) -> Result<(), EncodeError> {
        out.i32(self.epoch)?;
        out.uvarint(u32::from(self.metadata_hash != 0));
        if self.metadata_hash != 0 {
            out.uvarint(0);
            out.uvarint(8);
            out.i64(self.metadata_hash)?;
        }
        Ok(())
    }
}
impl Message for ConsumerGroupMetadataValue {
    const NAME: &'static str = "ConsumerGroupMetadataValue";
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

impl Coordinator for ConsumerGroupMetadataValue {
    const TYPE: i16 = 3;
}
