//! `StreamsGroupTopologyValue`: generated from the schema by `cargo xtask gen protocol`.

use crate::{
    Coordinator, DecodeError, EncodeError, Message, Reader, Size, Writer,
    message::{Structure, write},
    writer::{Fields as _, Sink},
};
use klamm_types::Str;
use std::ops::RangeInclusive;

/// Kafka's `StreamsGroupTopologyValue`, versions 0.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct StreamsGroupTopologyValue {
    pub epoch: i32,
    pub subtopologies: Vec<Subtopology>,
}

impl Structure for StreamsGroupTopologyValue {
    const LEAST: usize = 6;

    fn read(reader: &mut Reader, version: i16) -> Result<Self, DecodeError> {
        let epoch = reader.i32()?;
        let subtopologies =
            reader.array(true, Subtopology::LEAST, |reader| Subtopology::read(reader, version))?;
        reader.tagged(|_, _| Ok(false))?;
        Ok(Self { epoch, subtopologies })
    }

    fn write<S: Sink>(&self, out: &mut S, version: i16) -> Result<(), EncodeError> {
        out.i32(self.epoch)?;
        out.array(&self.subtopologies, true, |out, element| element.write(out, version))?;
        out.uvarint(0);
        Ok(())
    }
}
/// A part of `StreamsGroupTopologyValue`, versions 0.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Subtopology {
    pub subtopology_id: Str,
    pub source_topics: Vec<Str>,
    pub source_topic_regex: Vec<Str>,
    pub state_changelog_topics: Vec<TopicInfo>,
    pub repartition_sink_topics: Vec<Str>,
    pub repartition_source_topics: Vec<TopicInfo>,
    pub copartition_groups: Vec<CopartitionGroup>,
}

impl Structure for Subtopology {
    const LEAST: usize = 8;

    fn read(reader: &mut Reader, version: i16) -> Result<Self, DecodeError> {
        let subtopology_id = reader.str(true)?;
        let source_topics = reader.array(true, 1, |reader| reader.str(true))?;
        let source_topic_regex = reader.array(true, 1, |reader| reader.str(true))?;
        let state_changelog_topics =
            reader.array(true, TopicInfo::LEAST, |reader| TopicInfo::read(reader, version))?;
        let repartition_sink_topics = reader.array(true, 1, |reader| reader.str(true))?;
        let repartition_source_topics =
            reader.array(true, TopicInfo::LEAST, |reader| TopicInfo::read(reader, version))?;
        let copartition_groups =
            reader.array(true, CopartitionGroup::LEAST, |reader| CopartitionGroup::read(reader, version))?;
        reader.tagged(|_, _| Ok(false))?;
        Ok(Self {
            subtopology_id,
            source_topics,
            source_topic_regex,
            state_changelog_topics,
            repartition_sink_topics,
            repartition_source_topics,
            copartition_groups,
        })
    }

    fn write<S: Sink>(&self, out: &mut S, version: i16) -> Result<(), EncodeError> {
        out.str(&self.subtopology_id, true)?;
        out.array(&self.source_topics, true, |out, element| out.str(element, true))?;
        out.array(&self.source_topic_regex, true, |out, element| out.str(element, true))?;
        out.array(&self.state_changelog_topics, true, |out, element| element.write(out, version))?;
        out.array(&self.repartition_sink_topics, true, |out, element| out.str(element, true))?;
        out.array(&self.repartition_source_topics, true, |out, element| element.write(out, version))?;
        out.array(&self.copartition_groups, true, |out, element| element.write(out, version))?;
        out.uvarint(0);
        Ok(())
    }
}
/// A part of `StreamsGroupTopologyValue`, versions 0.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct CopartitionGroup {
    pub source_topics: Vec<i16>,
    pub source_topic_regex: Vec<i16>,
    pub repartition_source_topics: Vec<i16>,
}

impl Structure for CopartitionGroup {
    const LEAST: usize = 4;

    fn read(reader: &mut Reader, _version: i16) -> Result<Self, DecodeError> {
        let source_topics = reader.array(true, 2, |reader| reader.i16())?;
        let source_topic_regex = reader.array(true, 2, |reader| reader.i16())?;
        let repartition_source_topics = reader.array(true, 2, |reader| reader.i16())?;
        reader.tagged(|_, _| Ok(false))?;
        Ok(Self { source_topics, source_topic_regex, repartition_source_topics })
    }

    fn write<S: Sink>(&self, out: &mut S, _version: i16) -> Result<(), EncodeError> {
        out.array(&self.source_topics, true, |out, element| out.i16(*element))?;
        out.array(&self.source_topic_regex, true, |out, element| out.i16(*element))?;
        out.array(&self.repartition_source_topics, true, |out, element| out.i16(*element))?;
        out.uvarint(0);
        Ok(())
    }
}
/// A part of `StreamsGroupTopologyValue`, versions 0.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct TopicConfig {
    pub key: Str,
    pub value: Str,
}

impl Structure for TopicConfig {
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
/// A part of `StreamsGroupTopologyValue`, versions 0.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct TopicInfo {
    pub name: Str,
    pub partitions: i32,
    pub replication_factor: i16,
    pub topic_configs: Vec<TopicConfig>,
}

impl Structure for TopicInfo {
    const LEAST: usize = 9;

    fn read(reader: &mut Reader, version: i16) -> Result<Self, DecodeError> {
        let name = reader.str(true)?;
        let partitions = reader.i32()?;
        let replication_factor = reader.i16()?;
        let topic_configs =
            reader.array(true, TopicConfig::LEAST, |reader| TopicConfig::read(reader, version))?;
        reader.tagged(|_, _| Ok(false))?;
        Ok(Self { name, partitions, replication_factor, topic_configs })
    }

    fn write<S: Sink>(&self, out: &mut S, version: i16) -> Result<(), EncodeError> {
        out.str(&self.name, true)?;
        out.i32(self.partitions)?;
        out.i16(self.replication_factor)?;
        out.array(&self.topic_configs, true, |out, element| element.write(out, version))?;
        out.uvarint(0);
        Ok(())
    }
}
impl Message for StreamsGroupTopologyValue {
    const NAME: &'static str = "StreamsGroupTopologyValue";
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

impl Coordinator for StreamsGroupTopologyValue {
    const TYPE: i16 = 23;
}
