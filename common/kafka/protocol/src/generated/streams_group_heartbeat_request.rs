//! `StreamsGroupHeartbeatRequest`: generated from the schema by `cargo xtask gen protocol`.

use crate::{
    ApiKey, DecodeError, EncodeError, Message, Reader, Request, Size, Writer,
    message::{Structure, write},
    writer::{Fields as _, Sink},
};
use klamm_types::Str;
use std::ops::RangeInclusive;

/// Kafka's `StreamsGroupHeartbeatRequest`, versions 0–1.
#[derive(Clone, Debug, PartialEq)]
pub struct StreamsGroupHeartbeatRequest {
    pub group_id: Str,
    pub member_id: Str,
    pub member_epoch: i32,
    pub endpoint_information_epoch: i32,
    pub instance_id: Option<Str>,
    pub rack_id: Option<Str>,
    pub rebalance_timeout_ms: i32,
    pub topology: Option<Topology>,
    pub active_tasks: Option<Vec<TaskIds>>,
    pub standby_tasks: Option<Vec<TaskIds>>,
    pub warmup_tasks: Option<Vec<TaskIds>>,
    pub process_id: Option<Str>,
    pub user_endpoint: Option<Endpoint>,
    pub client_tags: Option<Vec<KeyValue>>,
    pub task_offsets: Option<Vec<TaskOffset>>,
    pub task_end_offsets: Option<Vec<TaskOffset>>,
    pub shutdown_application: bool,
}

impl Default for StreamsGroupHeartbeatRequest {
    fn default() -> Self {
        Self {
            group_id: Str::default(),
            member_id: Str::default(),
            member_epoch: 0,
            endpoint_information_epoch: 0,
            instance_id: None,
            rack_id: None,
            rebalance_timeout_ms: -1,
            topology: None,
            active_tasks: None,
            standby_tasks: None,
            warmup_tasks: None,
            process_id: None,
            user_endpoint: None,
            client_tags: None,
            task_offsets: None,
            task_end_offsets: None,
            shutdown_application: false,
        }
    }
}

impl Structure for StreamsGroupHeartbeatRequest {
    const LEAST: usize = 27;

    fn read(reader: &mut Reader, version: i16) -> Result<Self, DecodeError> {
        let group_id = reader.str(true)?;
        let member_id = reader.str(true)?;
        let member_epoch = reader.i32()?;
        let endpoint_information_epoch = reader.i32()?;
        let instance_id = reader.nullable_str(true)?;
        let rack_id = reader.nullable_str(true)?;
        let rebalance_timeout_ms = reader.i32()?;
        let topology = reader.nullable(|reader| Topology::read(reader, version))?;
        let active_tasks =
            reader.nullable_array(true, TaskIds::LEAST, |reader| TaskIds::read(reader, version))?;
        let standby_tasks =
            reader.nullable_array(true, TaskIds::LEAST, |reader| TaskIds::read(reader, version))?;
        let warmup_tasks =
            reader.nullable_array(true, TaskIds::LEAST, |reader| TaskIds::read(reader, version))?;
        let process_id = reader.nullable_str(true)?;
        let user_endpoint = reader.nullable(|reader| Endpoint::read(reader, version))?;
        let client_tags =
            reader.nullable_array(true, KeyValue::LEAST, |reader| KeyValue::read(reader, version))?;
        let task_offsets =
            reader.nullable_array(true, TaskOffset::LEAST, |reader| TaskOffset::read(reader, version))?;
        let task_end_offsets =
            reader.nullable_array(true, TaskOffset::LEAST, |reader| TaskOffset::read(reader, version))?;
        let shutdown_application = reader.bool()?;
        reader.tagged(|_, _| Ok(false))?;
        Ok(Self {
            group_id,
            member_id,
            member_epoch,
            endpoint_information_epoch,
            instance_id,
            rack_id,
            rebalance_timeout_ms,
            topology,
            active_tasks,
            standby_tasks,
            warmup_tasks,
            process_id,
            user_endpoint,
            client_tags,
            task_offsets,
            task_end_offsets,
            shutdown_application,
        })
    }

    fn write<S: Sink>(&self, out: &mut S, version: i16) -> Result<(), EncodeError> {
        out.str(&self.group_id, true)?;
        out.str(&self.member_id, true)?;
        out.i32(self.member_epoch)?;
        out.i32(self.endpoint_information_epoch)?;
        out.nullable_str(self.instance_id.as_ref(), true)?;
        out.nullable_str(self.rack_id.as_ref(), true)?;
        out.i32(self.rebalance_timeout_ms)?;
        out.nullable(self.topology.as_ref(), |out, value| value.write(out, version))?;
        out.nullable_array(self.active_tasks.as_ref(), true, |out, element| element.write(out, version))?;
        out.nullable_array(self.standby_tasks.as_ref(), true, |out, element| element.write(out, version))?;
        out.nullable_array(self.warmup_tasks.as_ref(), true, |out, element| element.write(out, version))?;
        out.nullable_str(self.process_id.as_ref(), true)?;
        out.nullable(self.user_endpoint.as_ref(), |out, value| value.write(out, version))?;
        out.nullable_array(self.client_tags.as_ref(), true, |out, element| element.write(out, version))?;
        out.nullable_array(self.task_offsets.as_ref(), true, |out, element| element.write(out, version))?;
        out.nullable_array(self.task_end_offsets.as_ref(), true, |out, element| element.write(out, version))?;
        out.bool(self.shutdown_application)?;
        out.uvarint(0);
        Ok(())
    }
}
/// A part of `StreamsGroupHeartbeatRequest`, versions 0–1.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Topology {
    pub epoch: i32,
    pub subtopologies: Vec<Subtopology>,
}

impl Structure for Topology {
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
/// A part of `StreamsGroupHeartbeatRequest`, versions 0–1.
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
/// A part of `StreamsGroupHeartbeatRequest`, versions 0–1.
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
/// A part of `StreamsGroupHeartbeatRequest`, versions 0–1.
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
/// A part of `StreamsGroupHeartbeatRequest`, versions 0–1.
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
/// A part of `StreamsGroupHeartbeatRequest`, versions 0–1.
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
/// A part of `StreamsGroupHeartbeatRequest`, versions 0–1.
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
/// A part of `StreamsGroupHeartbeatRequest`, versions 0–1.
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
impl Message for StreamsGroupHeartbeatRequest {
    const NAME: &'static str = "StreamsGroupHeartbeatRequest";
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

impl Request for StreamsGroupHeartbeatRequest {
    const KEY: ApiKey = ApiKey::StreamsGroupHeartbeat;
    type Response = super::streams_group_heartbeat_response::StreamsGroupHeartbeatResponse;
}
