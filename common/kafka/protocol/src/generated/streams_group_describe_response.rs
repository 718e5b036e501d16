//! `StreamsGroupDescribeResponse`: generated from the schema by `cargo xtask gen protocol`.

use crate::{
    ApiKey, DecodeError, EncodeError, Message, Reader, Response, Size, Writer,
    message::{Structure, write},
    writer::{Fields as _, Sink},
};
use klamm_types::Str;
use std::ops::RangeInclusive;

/// Kafka's `StreamsGroupDescribeResponse`, versions 0–1.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct StreamsGroupDescribeResponse {
    pub throttle_time_ms: i32,
    pub groups: Vec<DescribedGroup>,
}

impl Structure for StreamsGroupDescribeResponse {
    const LEAST: usize = 6;

    fn read(reader: &mut Reader, version: i16) -> Result<Self, DecodeError> {
        let throttle_time_ms = reader.i32()?;
        let groups =
            reader.array(true, DescribedGroup::LEAST, |reader| DescribedGroup::read(reader, version))?;
        reader.tagged(|_, _| Ok(false))?;
        Ok(Self { throttle_time_ms, groups })
    }

    fn write<S: Sink>(&self, out: &mut S, version: i16) -> Result<(), EncodeError> {
        out.i32(self.throttle_time_ms)?;
        out.array(&self.groups, true, |out, element| element.write(out, version))?;
        out.uvarint(0);
        Ok(())
    }
}
/// A part of `StreamsGroupDescribeResponse`, versions 0–1.
#[derive(Clone, Debug, PartialEq)]
pub struct DescribedGroup {
    pub error_code: i16,
    pub error_message: Option<Str>,
    pub group_id: Str,
    pub group_state: Str,
    pub group_epoch: i32,
    pub assignment_epoch: i32,
    pub topology: Option<Topology>,
    pub members: Vec<Member>,
    pub authorized_operations: i32,

    /// In versions 1.
    pub topology_description: Option<TopologyDescription>,

    /// In versions 1.
    pub topology_description_status: i8,

    /// In versions 1.
    pub assignor_name: Option<Str>,
}

impl Default for DescribedGroup {
    fn default() -> Self {
        Self {
            error_code: 0,
            error_message: None,
            group_id: Str::default(),
            group_state: Str::default(),
            group_epoch: 0,
            assignment_epoch: 0,
            topology: None,
            members: Vec::new(),
            authorized_operations: i32::MIN,
            topology_description: None,
            topology_description_status: 0,
            assignor_name: None,
        }
    }
}

impl Structure for DescribedGroup {
    const LEAST: usize = 20;

    fn read(reader: &mut Reader, version: i16) -> Result<Self, DecodeError> {
        let error_code = reader.i16()?;
        let error_message = reader.nullable_str(true)?;
        let group_id = reader.str(true)?;
        let group_state = reader.str(true)?;
        let group_epoch = reader.i32()?;
        let assignment_epoch = reader.i32()?;
        let topology = reader.nullable(|reader| Topology::read(reader, version))?;
        let members = reader.array(true, Member::LEAST, |reader| Member::read(reader, version))?;
        let authorized_operations = reader.i32()?;
        let topology_description = if version >= 1 {
            reader.nullable(|reader| TopologyDescription::read(reader, version))?
        } else {
            None
        };
        let topology_description_status = if version >= 1 { reader.i8()? } else { 0 };
        let assignor_name = if version >= 1 { reader.nullable_str(true)? } else { None };
        reader.tagged(|_, _| Ok(false))?;
        Ok(Self {
            error_code,
            error_message,
            group_id,
            group_state,
            group_epoch,
            assignment_epoch,
            topology,
            members,
            authorized_operations,
            topology_description,
            topology_description_status,
            assignor_name,
        })
    }

    fn write<S: Sink>(&self, out: &mut S, version: i16) -> Result<(), EncodeError> {
        out.i16(self.error_code)?;
        out.nullable_str(self.error_message.as_ref(), true)?;
        out.str(&self.group_id, true)?;
        out.str(&self.group_state, true)?;
        out.i32(self.group_epoch)?;
        out.i32(self.assignment_epoch)?;
        out.nullable(self.topology.as_ref(), |out, value| value.write(out, version))?;
        out.array(&self.members, true, |out, element| element.write(out, version))?;
        out.i32(self.authorized_operations)?;
        if version >= 1 {
            out.nullable(self.topology_description.as_ref(), |out, value| value.write(out, version))?;
        }
        if version >= 1 {
            out.i8(self.topology_description_status)?;
        }
        if version >= 1 {
            out.nullable_str(self.assignor_name.as_ref(), true)?;
        }
        if version < 1 && self.topology_description.is_some() {
            return Err(EncodeError::FieldAbsent {
                structure: "DescribedGroup",
                field: "TopologyDescription",
                version,
            });
        }
        if version < 1 && self.topology_description_status != 0 {
            return Err(EncodeError::FieldAbsent {
                structure: "DescribedGroup",
                field: "TopologyDescriptionStatus",
                version,
            });
        }
        out.uvarint(0);
        Ok(())
    }
}
/// A part of `StreamsGroupDescribeResponse`, versions 0–1.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Topology {
    pub epoch: i32,
    pub subtopologies: Option<Vec<Subtopology>>,
}

impl Structure for Topology {
    const LEAST: usize = 6;

    fn read(reader: &mut Reader, version: i16) -> Result<Self, DecodeError> {
        let epoch = reader.i32()?;
        let subtopologies =
            reader.nullable_array(true, Subtopology::LEAST, |reader| Subtopology::read(reader, version))?;
        reader.tagged(|_, _| Ok(false))?;
        Ok(Self { epoch, subtopologies })
    }

    fn write<S: Sink>(&self, out: &mut S, version: i16) -> Result<(), EncodeError> {
        out.i32(self.epoch)?;
        out.nullable_array(self.subtopologies.as_ref(), true, |out, element| element.write(out, version))?;
        out.uvarint(0);
        Ok(())
    }
}
/// A part of `StreamsGroupDescribeResponse`, versions 0–1.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Subtopology {
    pub subtopology_id: Str,
    pub source_topics: Vec<Str>,
    pub repartition_sink_topics: Vec<Str>,
    pub state_changelog_topics: Vec<TopicInfo>,
    pub repartition_source_topics: Vec<TopicInfo>,
}

impl Structure for Subtopology {
    const LEAST: usize = 6;

    fn read(reader: &mut Reader, version: i16) -> Result<Self, DecodeError> {
        let subtopology_id = reader.str(true)?;
        let source_topics = reader.array(true, 1, |reader| reader.str(true))?;
        let repartition_sink_topics = reader.array(true, 1, |reader| reader.str(true))?;
        let state_changelog_topics =
            reader.array(true, TopicInfo::LEAST, |reader| TopicInfo::read(reader, version))?;
        let repartition_source_topics =
            reader.array(true, TopicInfo::LEAST, |reader| TopicInfo::read(reader, version))?;
        reader.tagged(|_, _| Ok(false))?;
        Ok(Self {
            subtopology_id,
            source_topics,
            repartition_sink_topics,
            state_changelog_topics,
            repartition_source_topics,
        })
    }

    fn write<S: Sink>(&self, out: &mut S, version: i16) -> Result<(), EncodeError> {
        out.str(&self.subtopology_id, true)?;
        out.array(&self.source_topics, true, |out, element| out.str(element, true))?;
        out.array(&self.repartition_sink_topics, true, |out, element| out.str(element, true))?;
        out.array(&self.state_changelog_topics, true, |out, element| element.write(out, version))?;
        out.array(&self.repartition_source_topics, true, |out, element| element.write(out, version))?;
        out.uvarint(0);
        Ok(())
    }
}
/// A part of `StreamsGroupDescribeResponse`, versions 0–1.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Member {
    pub member_id: Str,
    pub member_epoch: i32,
    pub instance_id: Option<Str>,
    pub rack_id: Option<Str>,
    pub client_id: Str,
    pub client_host: Str,
    pub topology_epoch: i32,
    pub process_id: Str,
    pub user_endpoint: Option<Endpoint>,
    pub client_tags: Vec<KeyValue>,
    pub task_offsets: Vec<TaskOffset>,
    pub task_end_offsets: Vec<TaskOffset>,
    pub assignment: Assignment,
    pub target_assignment: Assignment,
    pub is_classic: bool,
}

impl Structure for Member {
    const LEAST: usize = 28;

    fn read(reader: &mut Reader, version: i16) -> Result<Self, DecodeError> {
        let member_id = reader.str(true)?;
        let member_epoch = reader.i32()?;
        let instance_id = reader.nullable_str(true)?;
        let rack_id = reader.nullable_str(true)?;
        let client_id = reader.str(true)?;
        let client_host = reader.str(true)?;
        let topology_epoch = reader.i32()?;
        let process_id = reader.str(true)?;
        let user_endpoint = reader.nullable(|reader| Endpoint::read(reader, version))?;
        let client_tags = reader.array(true, KeyValue::LEAST, |reader| KeyValue::read(reader, version))?;
        let task_offsets =
            reader.array(true, TaskOffset::LEAST, |reader| TaskOffset::read(reader, version))?;
        let task_end_offsets =
            reader.array(true, TaskOffset::LEAST, |reader| TaskOffset::read(reader, version))?;
        let assignment = Assignment::read(reader, version)?;
        let target_assignment = Assignment::read(reader, version)?;
        let is_classic = reader.bool()?;
        reader.tagged(|_, _| Ok(false))?;
        Ok(Self {
            member_id,
            member_epoch,
            instance_id,
            rack_id,
            client_id,
            client_host,
            topology_epoch,
            process_id,
            user_endpoint,
            client_tags,
            task_offsets,
            task_end_offsets,
            assignment,
            target_assignment,
            is_classic,
        })
    }

    fn write<S: Sink>(&self, out: &mut S, version: i16) -> Result<(), EncodeError> {
        out.str(&self.member_id, true)?;
        out.i32(self.member_epoch)?;
        out.nullable_str(self.instance_id.as_ref(), true)?;
        out.nullable_str(self.rack_id.as_ref(), true)?;
        out.str(&self.client_id, true)?;
        out.str(&self.client_host, true)?;
        out.i32(self.topology_epoch)?;
        out.str(&self.process_id, true)?;
        out.nullable(self.user_endpoint.as_ref(), |out, value| value.write(out, version))?;
        out.array(&self.client_tags, true, |out, element| element.write(out, version))?;
        out.array(&self.task_offsets, true, |out, element| element.write(out, version))?;
        out.array(&self.task_end_offsets, true, |out, element| element.write(out, version))?;
        self.assignment.write(out, version)?;
        self.target_assignment.write(out, version)?;
        out.bool(self.is_classic)?;
        out.uvarint(0);
        Ok(())
    }
}
/// A part of `StreamsGroupDescribeResponse`, versions 0–1.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Endpoint {
    pub host: Str,
    pub port: u16,
}

impl Structure for Endpoint {
    const LEAST: usize = 4;

    fn read(reader: &mut Reader, _version: i16) -> Result<Self, DecodeError> {
        let host = reader.str(true)?;
        let port = reader.u16()?;
        reader.tagged(|_, _| Ok(false))?;
        Ok(Self { host, port })
    }

    fn write<S: Sink>(&self, out: &mut S, _version: i16) -> Result<(), EncodeError> {
        out.str(&self.host, true)?;
        out.u16(self.port)?;
        out.uvarint(0);
        Ok(())
    }
}
/// A part of `StreamsGroupDescribeResponse`, versions 0–1.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct TaskOffset {
    pub subtopology_id: Str,
    pub partition: i32,
    pub offset: i64,
}

impl Structure for TaskOffset {
    const LEAST: usize = 14;

    fn read(reader: &mut Reader, _version: i16) -> Result<Self, DecodeError> {
        let subtopology_id = reader.str(true)?;
        let partition = reader.i32()?;
        let offset = reader.i64()?;
        reader.tagged(|_, _| Ok(false))?;
        Ok(Self { subtopology_id, partition, offset })
    }

    fn write<S: Sink>(&self, out: &mut S, _version: i16) -> Result<(), EncodeError> {
        out.str(&self.subtopology_id, true)?;
        out.i32(self.partition)?;
        out.i64(self.offset)?;
        out.uvarint(0);
        Ok(())
    }
}
/// A part of `StreamsGroupDescribeResponse`, versions 0–1.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Assignment {
    pub active_tasks: Vec<TaskIds>,
    pub standby_tasks: Vec<TaskIds>,
    pub warmup_tasks: Vec<TaskIds>,
}

impl Structure for Assignment {
    const LEAST: usize = 4;

    fn read(reader: &mut Reader, version: i16) -> Result<Self, DecodeError> {
        let active_tasks = reader.array(true, TaskIds::LEAST, |reader| TaskIds::read(reader, version))?;
        let standby_tasks = reader.array(true, TaskIds::LEAST, |reader| TaskIds::read(reader, version))?;
        let warmup_tasks = reader.array(true, TaskIds::LEAST, |reader| TaskIds::read(reader, version))?;
        reader.tagged(|_, _| Ok(false))?;
        Ok(Self { active_tasks, standby_tasks, warmup_tasks })
    }

    fn write<S: Sink>(&self, out: &mut S, version: i16) -> Result<(), EncodeError> {
        out.array(&self.active_tasks, true, |out, element| element.write(out, version))?;
        out.array(&self.standby_tasks, true, |out, element| element.write(out, version))?;
        out.array(&self.warmup_tasks, true, |out, element| element.write(out, version))?;
        out.uvarint(0);
        Ok(())
    }
}
/// A part of `StreamsGroupDescribeResponse`, versions 0–1.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct TaskIds {
    pub subtopology_id: Str,
    pub partitions: Vec<i32>,
}

impl Structure for TaskIds {
    const LEAST: usize = 3;

    fn read(reader: &mut Reader, _version: i16) -> Result<Self, DecodeError> {
        let subtopology_id = reader.str(true)?;
        let partitions = reader.array(true, 4, |reader| reader.i32())?;
        reader.tagged(|_, _| Ok(false))?;
        Ok(Self { subtopology_id, partitions })
    }

    fn write<S: Sink>(&self, out: &mut S, _version: i16) -> Result<(), EncodeError> {
        out.str(&self.subtopology_id, true)?;
        out.array(&self.partitions, true, |out, element| out.i32(*element))?;
        out.uvarint(0);
        Ok(())
    }
}
/// A part of `StreamsGroupDescribeResponse`, versions 0–1.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct KeyValue {
    pub key: Str,
    pub value: Str,
}

impl Structure for KeyValue {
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
/// A part of `StreamsGroupDescribeResponse`, versions 0–1.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct TopicInfo {
    pub name: Str,
    pub partitions: i32,
    pub replication_factor: i16,
    pub topic_configs: Vec<KeyValue>,
}

impl Structure for TopicInfo {
    const LEAST: usize = 9;

    fn read(reader: &mut Reader, version: i16) -> Result<Self, DecodeError> {
        let name = reader.str(true)?;
        let partitions = reader.i32()?;
        let replication_factor = reader.i16()?;
        let topic_configs = reader.array(true, KeyValue::LEAST, |reader| KeyValue::read(reader, version))?;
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
/// A part of `StreamsGroupDescribeResponse`, versions 1.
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
/// A part of `StreamsGroupDescribeResponse`, versions 1.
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
/// A part of `StreamsGroupDescribeResponse`, versions 1.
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
/// A part of `StreamsGroupDescribeResponse`, versions 1.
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
impl Message for StreamsGroupDescribeResponse {
    const NAME: &'static str = "StreamsGroupDescribeResponse";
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

impl Response for StreamsGroupDescribeResponse {
    const KEY: ApiKey = ApiKey::StreamsGroupDescribe;

    fn throttle_time_ms(&mut self) -> Option<&mut i32> {
        Some(&mut self.throttle_time_ms)
    }
}
