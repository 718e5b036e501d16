//! `ShareGroupStatePartitionMetadataValue`: generated from the schema by `cargo xtask gen protocol`.

use crate::{
    Coordinator, DecodeError, EncodeError, Message, Reader, Size, Writer,
    message::{Structure, write},
    writer::{Fields as _, Sink},
};
use klamm_types::{Str, Uuid};
use std::ops::RangeInclusive;

/// Kafka's `ShareGroupStatePartitionMetadataValue`, versions 0.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct ShareGroupStatePartitionMetadataValue {
    pub initializing_topics: Vec<TopicPartitionsInfo>,
    pub initialized_topics: Vec<TopicPartitionsInfo>,
    pub deleting_topics: Vec<TopicInfo>,
}

impl Structure for ShareGroupStatePartitionMetadataValue {
    const LEAST: usize = 4;

    fn read(reader: &mut Reader, version: i16) -> Result<Self, DecodeError> {
        let initializing_topics = reader
            .array(true, TopicPartitionsInfo::LEAST, |reader| TopicPartitionsInfo::read(reader, version))?;
        let initialized_topics = reader
            .array(true, TopicPartitionsInfo::LEAST, |reader| TopicPartitionsInfo::read(reader, version))?;
        let deleting_topics =
            reader.array(true, TopicInfo::LEAST, |reader| TopicInfo::read(reader, version))?;
        reader.tagged(|_, _| Ok(false))?;
        Ok(Self { initializing_topics, initialized_topics, deleting_topics })
    }

    fn write<S: Sink>(&self, out: &mut S, version: i16) -> Result<(), EncodeError> {
        out.array(&self.initializing_topics, true, |out, element| element.write(out, version))?;
        out.array(&self.initialized_topics, true, |out, element| element.write(out, version))?;
        out.array(&self.deleting_topics, true, |out, element| element.write(out, version))?;
        out.uvarint(0);
        Ok(())
    }
}
/// A part of `ShareGroupStatePartitionMetadataValue`, versions 0.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct TopicPartitionsInfo {
    pub topic_id: Uuid,
    pub topic_name: Str,
    pub partitions: Vec<i32>,
}

impl Structure for TopicPartitionsInfo {
    const LEAST: usize = 19;

    fn read(reader: &mut Reader, _version: i16) -> Result<Self, DecodeError> {
        let topic_id = reader.uuid()?;
        let topic_name = reader.str(true)?;
        let partitions = reader.array(true, 4, |reader| reader.i32())?;
        reader.tagged(|_, _| Ok(false))?;
        Ok(Self { topic_id, topic_name, partitions })
    }

    fn write<S: Sink>(&self, out: &mut S, _version: i16) -> Result<(), EncodeError> {
        out.uuid(&self.topic_id)?;
        out.str(&self.topic_name, true)?;
        out.array(&self.partitions, true, |out, element| out.i32(*element))?;
        out.uvarint(0);
        Ok(())
    }
}
/// A part of `ShareGroupStatePartitionMetadataValue`, versions 0.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct TopicInfo {
    pub topic_id: Uuid,
    pub topic_name: Str,
}

impl Structure for TopicInfo {
    const LEAST: usize = 18;

    fn read(reader: &mut Reader, _version: i16) -> Result<Self, DecodeError> {
        let topic_id = reader.uuid()?;
        let topic_name = reader.str(true)?;
        reader.tagged(|_, _| Ok(false))?;
        Ok(Self { topic_id, topic_name })
    }

    fn write<S: Sink>(&self, out: &mut S, _version: i16) -> Result<(), EncodeError> {
        out.uuid(&self.topic_id)?;
        out.str(&self.topic_name, true)?;
        out.uvarint(0);
        Ok(())
    }
}
impl Message for ShareGroupStatePartitionMetadataValue {
    const NAME: &'static str = "ShareGroupStatePartitionMetadataValue";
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

impl Coordinator for ShareGroupStatePartitionMetadataValue {
    const TYPE: i16 = 15;
}
