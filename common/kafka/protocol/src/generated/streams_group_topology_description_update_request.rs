//! `StreamsGroupTopologyDescriptionUpdateRequest`: generated from the schema by `cargo xtask gen protocol`.

use crate::{
    ApiKey, DecodeError, EncodeError, Message, Reader, Request, Size, Writer,
    message::{Structure, write},
    writer::{Fields as _, Sink},
};
use klamm_types::Str;
use std::ops::RangeInclusive;

/// Kafka's `StreamsGroupTopologyDescriptionUpdateRequest`, versions 0.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct StreamsGroupTopologyDescriptionUpdateRequest {
    pub group_id: Str,
    pub member_id: Str,
    pub topology_epoch: i32,
    pub topology_description: TopologyDescription,
}

impl Structure for StreamsGroupTopologyDescriptionUpdateRequest {
    const LEAST: usize = 10;

    fn read(reader: &mut Reader, version: i16) -> Result<Self, DecodeError> {
        let group_id = reader.str(true)?;
        let member_id = reader.str(true)?;
        let topology_epoch = reader.i32()?;
        let topology_description = TopologyDescription::read(reader, version)?;
        reader.tagged(|_, _| Ok(false))?;
        Ok(Self { group_id, member_id, topology_epoch, topology_description })
    }

    fn write<S: Sink>(&self, out: &mut S, version: i16) -> Result<(), EncodeError> {
        out.str(&self.group_id, true)?;
        out.str(&self.member_id, true)?;
        out.i32(self.topology_epoch)?;
        self.topology_description.write(out, version)?;
        out.uvarint(0);
        Ok(())
    }
}
/// A part of `StreamsGroupTopologyDescriptionUpdateRequest`, versions 0.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct TopologyDescription {
    pub subtopologies: Vec<TopologyDescriptionSubtopology>,
    pub global_stores: Vec<TopologyDescriptionGlobalStore>,
}

impl Structure for TopologyDescription {
    const LEAST: usize = 3;

    fn read(reader: &mut Reader, version: i16) -> Result<Self, DecodeError> {
        let subtopologies = reader.array(true, TopologyDescriptionSubtopology::LEAST, |reader| {
            TopologyDescriptionSubtopology::read(reader, version)
        })?;
        let global_stores = reader.array(true, TopologyDescriptionGlobalStore::LEAST, |reader| {
            TopologyDescriptionGlobalStore::read(reader, version)
        })?;
        reader.tagged(|_, _| Ok(false))?;
        Ok(Self { subtopologies, global_stores })
    }

    fn write<S: Sink>(&self, out: &mut S, version: i16) -> Result<(), EncodeError> {
        out.array(&self.subtopologies, true, |out, element| element.write(out, version))?;
        out.array(&self.global_stores, true, |out, element| element.write(out, version))?;
        out.uvarint(0);
        Ok(())
    }
}
/// A part of `StreamsGroupTopologyDescriptionUpdateRequest`, versions 0.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct TopologyDescriptionSubtopology {
    pub subtopology_id: Str,
    pub nodes: Vec<TopologyDescriptionNode>,
}

impl Structure for TopologyDescriptionSubtopology {
    const LEAST: usize = 3;

    fn read(reader: &mut Reader, version: i16) -> Result<Self, DecodeError> {
        let subtopology_id = reader.str(true)?;
        let nodes = reader.array(true, TopologyDescriptionNode::LEAST, |reader| {
            TopologyDescriptionNode::read(reader, version)
        })?;
        reader.tagged(|_, _| Ok(false))?;
        Ok(Self { subtopology_id, nodes })
    }

    fn write<S: Sink>(&self, out: &mut S, version: i16) -> Result<(), EncodeError> {
        out.str(&self.subtopology_id, true)?;
        out.array(&self.nodes, true, |out, element| element.write(out, version))?;
        out.uvarint(0);
        Ok(())
    }
}
/// A part of `StreamsGroupTopologyDescriptionUpdateRequest`, versions 0.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct TopologyDescriptionNode {
    pub name: Str,
    pub node_type: i8,
    pub source_topics: Vec<Str>,
    pub sink_topic: Option<Str>,
    pub stores: Vec<Str>,
    pub successors: Vec<Str>,
}

impl Structure for TopologyDescriptionNode {
    const LEAST: usize = 7;

    fn read(reader: &mut Reader, _version: i16) -> Result<Self, DecodeError> {
        let name = reader.str(true)?;
        let node_type = reader.i8()?;
        let source_topics = reader.array(true, 1, |reader| reader.str(true))?;
        let sink_topic = reader.nullable_str(true)?;
        let stores = reader.array(true, 1, |reader| reader.str(true))?;
        let successors = reader.array(true, 1, |reader| reader.str(true))?;
        reader.tagged(|_, _| Ok(false))?;
        Ok(Self { name, node_type, source_topics, sink_topic, stores, successors })
    }

    fn write<S: Sink>(&self, out: &mut S, _version: i16) -> Result<(), EncodeError> {
        out.str(&self.name, true)?;
        out.i8(self.node_type)?;
        out.array(&self.source_topics, true, |out, element| out.str(element, true))?;
        out.nullable_str(self.sink_topic.as_ref(), true)?;
        out.array(&self.stores, true, |out, element| out.str(element, true))?;
        out.array(&self.successors, true, |out, element| out.str(element, true))?;
        out.uvarint(0);
        Ok(())
    }
}
/// A part of `StreamsGroupTopologyDescriptionUpdateRequest`, versions 0.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct TopologyDescriptionGlobalStore {
    pub source: TopologyDescriptionNode,
    pub processor: TopologyDescriptionNode,
}

impl Structure for TopologyDescriptionGlobalStore {
    const LEAST: usize = 15;

    fn read(reader: &mut Reader, version: i16) -> Result<Self, DecodeError> {
        let source = TopologyDescriptionNode::read(reader, version)?;
        let processor = TopologyDescriptionNode::read(reader, version)?;
        reader.tagged(|_, _| Ok(false))?;
        Ok(Self { source, processor })
    }

    fn write<S: Sink>(&self, out: &mut S, version: i16) -> Result<(), EncodeError> {
        self.source.write(out, version)?;
        self.processor.write(out, version)?;
        out.uvarint(0);
        Ok(())
    }
}
impl Message for StreamsGroupTopologyDescriptionUpdateRequest {
    const NAME: &'static str = "StreamsGroupTopologyDescriptionUpdateRequest";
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

impl Request for StreamsGroupTopologyDescriptionUpdateRequest {
    const KEY: ApiKey = ApiKey::StreamsGroupTopologyDescriptionUpdate;
    type Response = super::streams_group_topology_description_update_response::StreamsGroupTopologyDescriptionUpdateResponse;
}
