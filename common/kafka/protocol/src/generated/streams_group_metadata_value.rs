//! `StreamsGroupMetadataValue`: generated from the schema by `cargo xtask gen protocol`.

use crate::{
    Coordinator, DecodeError, EncodeError, Message, Reader, Size, Writer,
    message::{Structure, write},
    writer::{Fields as _, Sink},
};
use klamm_types::Str;
use std::ops::RangeInclusive;

/// Kafka's `StreamsGroupMetadataValue`, versions 0.
#[derive(Clone, Debug, PartialEq)]
pub struct StreamsGroupMetadataValue {
    pub epoch: i32,
    pub metadata_hash: i64,

    /// Tag 0.
    pub validated_topology_epoch: i32,

    /// Tag 1.
    pub last_assignment_configs: Option<Vec<LastAssignmentConfig>>,

    /// Tag 2.
    pub stored_description_topology_epoch: i32,

    /// Tag 3.
    pub failed_description_topology_epoch: i32,
}

impl Default for StreamsGroupMetadataValue {
    fn default() -> Self {
        Self {
            epoch: 0,
            metadata_hash: 0,
            validated_topology_epoch: -1,
            last_assignment_configs: Some(Vec::new()),
            stored_description_topology_epoch: -1,
            failed_description_topology_epoch: -1,
        }
    }
}

impl Structure for StreamsGroupMetadataValue {
    const LEAST: usize = 13;

    fn read(reader: &mut Reader, version: i16) -> Result<Self, DecodeError> {
        let epoch = reader.i32()?;
        let metadata_hash = reader.i64()?;
        let mut validated_topology_epoch = -1;
        let mut last_assignment_configs = Some(Vec::new());
        let mut stored_description_topology_epoch = -1;
        let mut failed_description_topology_epoch = -1;
        reader.tagged(|reader, tag| {
            match tag {
                0 => validated_topology_epoch = reader.i32()?,
                1 => {
                    last_assignment_configs =
                        reader.nullable_array(true, LastAssignmentConfig::LEAST, |reader| {
                            LastAssignmentConfig::read(reader, version)
                        })?
                }
                2 => stored_description_topology_epoch = reader.i32()?,
                3 => failed_description_topology_epoch = reader.i32()?,
                _ => return Ok(false),
            }
            Ok(true)
        })?;
        Ok(Self {
            epoch,
            metadata_hash,
            validated_topology_epoch,
            last_assignment_configs,
            stored_description_topology_epoch,
            failed_description_topology_epoch,
        })
    }

    fn write<S: Sink>(&self, out: &mut S, version: i16) -> Result<(), EncodeError> {
        out.i32(self.epoch)?;
        out.i64(self.metadata_hash)?;
        out.uvarint(
            u32::from(self.validated_topology_epoch != -1)
                + u32::from(self.last_assignment_configs.as_ref().is_none_or(|value| !value.is_empty()))
                + u32::from(self.stored_description_topology_epoch != -1)
                + u32::from(self.failed_description_topology_epoch != -1),
        );
        if self.validated_topology_epoch != -1 {
            out.uvarint(0);
            out.uvarint(4);
            out.i32(self.validated_topology_epoch)?;
        }
        if self.last_assignment_configs.as_ref().is_none_or(|value| !value.is_empty()) {
            out.tag(1, |out| {
                out.nullable_array(self.last_assignment_configs.as_ref(), true, |out, element| {
                    element.write(out, version)
                })
            })?;
            out.nullable_array(self.last_assignment_configs.as_ref(), true, |out, element| {
                element.write(out, version)
            })?;
        }
        if self.stored_description_topology_epoch != -1 {
            out.uvarint(2);
            out.uvarint(4);
            out.i32(self.stored_description_topology_epoch)?;
        }
        if self.failed_description_topology_epoch != -1 {
            out.uvarint(3);
            out.uvarint(4);
            out.i32(self.failed_description_topology_epoch)?;
        }
        Ok(())
    }
}
/// A part of `StreamsGroupMetadataValue`, versions 0.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct LastAssignmentConfig {
    pub key: Str,
    pub value: Str,
}

impl Structure for LastAssignmentConfig {
    const LEAST: usize = 3;

    fn read(reader: &mut Reader, _version: i16) -> Result<Self, DecodeError> {
        let key = reader.str(true)?;
        let value = reader.str(true)?;
        reader.tagged(|_, _| Ok(false))?;
        Ok(Self { key, value })
    }

    fn write<S: Sink>(&self, out: &mut S, _version: i16) -> Result<(), EncodeError> {
        out.str(&self.key, true)?;
        out.str(&self.value, true)?;
        out.uvarint(0);
        Ok(())
    }
}
impl Message for StreamsGroupMetadataValue {
    const NAME: &'static str = "StreamsGroupMetadataValue";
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

impl Coordinator for StreamsGroupMetadataValue {
    const TYPE: i16 = 17;
}
