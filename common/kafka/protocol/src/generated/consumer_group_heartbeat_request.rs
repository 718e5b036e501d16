//! `ConsumerGroupHeartbeatRequest`: generated from the schema by `cargo xtask gen protocol`.

use crate::{
    ApiKey, DecodeError, EncodeError, Message, Reader, Request, Size, Writer,
    message::{Structure, write},
    writer::{Fields as _, Sink},
};
use klamm_types::{Str, Uuid};
use std::ops::RangeInclusive;

/// Kafka's `ConsumerGroupHeartbeatRequest`, versions 0–1.
#[derive(Clone, Debug, PartialEq)]
pub struct ConsumerGroupHeartbeatRequest {
    pub group_id: Str,
    pub member_id: Str,
    pub member_epoch: i32,
    pub instance_id: Option<Str>,
    pub rack_id: Option<Str>,
    pub rebalance_timeout_ms: i32,
    pub subscribed_topic_names: Option<Vec<Str>>,

    /// In versions 1.
    pub subscribed_topic_regex: Option<Str>,
    pub server_assignor: Option<Str>,
    pub topic_partitions: Option<Vec<TopicPartitions>>,
}

impl Default for ConsumerGroupHeartbeatRequest {
    fn default() -> Self {
        Self {
            group_id: Str::default(),
            member_id: Str::default(),
            member_epoch: 0,
            instance_id: None,
            rack_id: None,
            rebalance_timeout_ms: -1,
            subscribed_topic_names: None,
            subscribed_topic_regex: None,
            server_assignor: None,
            topic_partitions: None,
        }
    }
}

impl Structure for ConsumerGroupHeartbeatRequest {
    const LEAST: usize = 16;

    fn read(reader: &mut Reader, version: i16) -> Result<Self, DecodeError> {
        let group_id = reader.str(true)?;
        let member_id = reader.str(true)?;
        let member_epoch = reader.i32()?;
        let instance_id = reader.nullable_str(true)?;
        let rack_id = reader.nullable_str(true)?;
        let rebalance_timeout_ms = reader.i32()?;
        let subscribed_topic_names = reader.nullable_array(true, 1, |reader| reader.str(true))?;
        let subscribed_topic_regex = if version >= 1 { reader.nullable_str(true)? } else { None };
        let server_assignor = reader.nullable_str(true)?;
        let topic_partitions = reader
            .nullable_array(true, TopicPartitions::LEAST, |reader| TopicPartitions::read(reader, version))?;
        reader.tagged(|_, _| Ok(false))?;
        Ok(Self {
            group_id,
            member_id,
            member_epoch,
            instance_id,
            rack_id,
            rebalance_timeout_ms,
            subscribed_topic_names,
            subscribed_topic_regex,
            server_assignor,
            topic_partitions,
        })
    }

    fn write<S: Sink>(&self, out: &mut S, version: i16) -> Result<(), EncodeError> {
        out.str(&self.group_id, true)?;
        out.str(&self.member_id, true)?;
        out.i32(self.member_epoch)?;
        out.nullable_str(self.instance_id.as_ref(), true)?;
        out.nullable_str(self.rack_id.as_ref(), true)?;
        out.i32(self.rebalance_timeout_ms)?;
        out.nullable_array(self.subscribed_topic_names.as_ref(), true, |out, element| {
            out.str(element, true)
        })?;
        if version >= 1 {
            out.nullable_str(self.subscribed_topic_regex.as_ref(), true)?;
        }
        out.nullable_str(self.server_assignor.as_ref(), true)?;
        out.nullable_array(self.topic_partitions.as_ref(), true, |out, element| element.write(out, version))?;
        if version < 1 && self.subscribed_topic_regex.is_some() {
            return Err(EncodeError::FieldAbsent {
                structure: "ConsumerGroupHeartbeatRequest",
                field: "SubscribedTopicRegex",
                version,
            });
        }
        out.uvarint(0);
        Ok(())
    }
}
/// A part of `ConsumerGroupHeartbeatRequest`, versions 0–1.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct TopicPartitions {
    pub topic_id: Uuid,
    pub partitions: Vec<i32>,
}

impl Structure for TopicPartitions {
    const LEAST: usize = 18;

    fn read(reader: &mut Reader, _version: i16) -> Result<Self, DecodeError> {
        let topic_id = reader.uuid()?;
        let partitions = reader.array(true, 4, |reader| reader.i32())?;
        reader.tagged(|_, _| Ok(false))?;
        Ok(Self { topic_id, partitions })
    }

    fn write<S: Sink>(&self, out: &mut S, _version: i16) -> Result<(), EncodeError> {
        out.uuid(&self.topic_id)?;
        out.array(&self.partitions, true, |out, element| out.i32(*element))?;
        out.uvarint(0);
        Ok(())
    }
}
impl Message for ConsumerGroupHeartbeatRequest {
    const NAME: &'static str = "ConsumerGroupHeartbeatRequest";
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

impl Request for ConsumerGroupHeartbeatRequest {
    const KEY: ApiKey = ApiKey::ConsumerGroupHeartbeat;
    type Response = super::consumer_group_heartbeat_response::ConsumerGroupHeartbeatResponse;
}
