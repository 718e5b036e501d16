//! `ConsumerGroupPartitionMetadataValue`: generated from the schema by `cargo xtask gen protocol`.

use crate::{
    Coordinator, DecodeError, EncodeError, Message, Reader, Size, Writer,
    message::{Structure, write},
    writer::{Fields as _, Sink},
};
use klamm_types::{Str, Uuid};
use std::ops::RangeInclusive;

/// Kafka's `ConsumerGroupPartitionMetadataValue`, versions 0.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct ConsumerGroupPartitionMetadataValue {
    pub topics: Vec<TopicMetadata>,
}

impl Structure for ConsumerGroupPartitionMetadataValue {
    const LEAST: usize = 2;

    fn read(reader: &mut Reader, version: i16) -> Result<Self, DecodeError> {
        let topics =
            reader.array(true, TopicMetadata::LEAST, |reader| TopicMetadata::read(reader, version))?;
        reader.tagged(|_, _| Ok(false))?;
        Ok(Self { topics })
    }

    fn write<S: Sink>(&self, out: &mut S, version: i16) -> Result<(), EncodeError> {
        out.array(&self.topics, true, |out, element| element.write(out, version))?;
        out.uvarint(0);
        Ok(())
    }
}
/// A part of `ConsumerGroupPartitionMetadataValue`, versions 0.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct TopicMetadata {
    pub topic_id: Uuid,
    pub topic_name: Str,
    pub num_partitions: i32,
    pub partition_metadata: Vec<PartitionMetadata>,
}

impl Structure for TopicMetadata {
    const LEAST: usize = 23;

    fn read(reader: &mut Reader, version: i16) -> Result<Self, DecodeError> {
        let topic_id = reader.uuid()?;
        let topic_name = reader.str(true)?;
        let num_partitions = reader.i32()?;
        let partition_metadata = reader
            .array(true, PartitionMetadata::LEAST, |reader| PartitionMetadata::read(reader, version))?;
        reader.tagged(|_, _| Ok(false))?;
        Ok(Self { topic_id, topic_name, num_partitions, partition_metadata })
    }

    fn write<S: Sink>(&self, out: &mut S, version: i16) -> Result<(), EncodeError> {
        out.uuid(&self.topic_id)?;
        out.str(&self.topic_name, true)?;
        out.i32(self.num_partitions)?;
        out.array(&self.partition_metadata, true, |out, element| element.write(out, version))?;
        out.uvarint(0);
        Ok(())
    }
}
/// A part of `ConsumerGroupPartitionMetadataValue`, versions 0.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct PartitionMetadata {
    pub partition: i32,
    pub racks: Vec<Str>,
}

impl Structure for PartitionMetadata {
    const LEAST: usize = 6;

    fn read(reader: &mut Reader, _version: i16) -> Result<Self, DecodeError> {
        let partition = reader.i32()?;
        let racks = reader.array(true, 1, |reader| reader.str(true))?;
        reader.tagged(|_, _| Ok(false))?;
        Ok(Self { partition, racks })
    }

    fn write<S: Sink>(&self, out: &mut S, _version: i16) -> Result<(), EncodeError> {
        out.i32(self.partition)?;
        out.array(&self.racks, true, |out, element| out.str(element, true))?;
        out.uvarint(0);
        Ok(())
    }
}
impl Message for ConsumerGroupPartitionMetadataValue {
    const NAME: &'static str = "ConsumerGroupPartitionMetadataValue";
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

impl Coordinator for ConsumerGroupPartitionMetadataValue {
    const TYPE: i16 = 4;
}
