//! `ShareGroupDescribeResponse`: generated from the schema by `cargo xtask gen protocol`.

use crate::{
    ApiKey, DecodeError, EncodeError, Message, Reader, Response, Size, Writer,
    message::{Structure, write},
    writer::{Fields as _, Sink},
};
use klamm_types::{Str, Uuid};
use std::ops::RangeInclusive;

/// Kafka's `ShareGroupDescribeResponse`, versions 1.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct ShareGroupDescribeResponse {
    pub throttle_time_ms: i32,
    pub groups: Vec<DescribedGroup>,
}

impl Structure for ShareGroupDescribeResponse {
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
/// A part of `ShareGroupDescribeResponse`, versions 1.
#[derive(Clone, Debug, PartialEq)]
pub struct DescribedGroup {
    pub error_code: i16,
    pub error_message: Option<Str>,
    pub group_id: Str,
    pub group_state: Str,
    pub group_epoch: i32,
    pub assignment_epoch: i32,
    pub assignor_name: Str,
    pub members: Vec<Member>,
    pub authorized_operations: i32,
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
            assignor_name: Str::default(),
            members: Vec::new(),
            authorized_operations: i32::MIN,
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
        let assignor_name = reader.str(true)?;
        let members = reader.array(true, Member::LEAST, |reader| Member::read(reader, version))?;
        let authorized_operations = reader.i32()?;
        reader.tagged(|_, _| Ok(false))?;
        Ok(Self {
            error_code,
            error_message,
            group_id,
            group_state,
            group_epoch,
            assignment_epoch,
            assignor_name,
            members,
            authorized_operations,
        })
    }

    fn write<S: Sink>(&self, out: &mut S, version: i16) -> Result<(), EncodeError> {
        out.i16(self.error_code)?;
        out.nullable_str(self.error_message.as_ref(), true)?;
        out.str(&self.group_id, true)?;
        out.str(&self.group_state, true)?;
        out.i32(self.group_epoch)?;
        out.i32(self.assignment_epoch)?;
        out.str(&self.assignor_name, true)?;
        out.array(&self.members, true, |out, element| element.write(out, version))?;
        out.i32(self.authorized_operations)?;
        out.uvarint(0);
        Ok(())
    }
}
/// A part of `ShareGroupDescribeResponse`, versions 1.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Member {
    pub member_id: Str,
    pub rack_id: Option<Str>,
    pub member_epoch: i32,
    pub client_id: Str,
    pub client_host: Str,
    pub subscribed_topic_names: Vec<Str>,
    pub assignment: Assignment,
}

impl Structure for Member {
    const LEAST: usize = 12;

    fn read(reader: &mut Reader, version: i16) -> Result<Self, DecodeError> {
        let member_id = reader.str(true)?;
        let rack_id = reader.nullable_str(true)?;
        let member_epoch = reader.i32()?;
        let client_id = reader.str(true)?;
        let client_host = reader.str(true)?;
        let subscribed_topic_names = reader.array(true, 1, |reader| reader.str(true))?;
        let assignment = Assignment::read(reader, version)?;
        reader.tagged(|_, _| Ok(false))?;
        Ok(Self {
            member_id,
            rack_id,
            member_epoch,
            client_id,
            client_host,
            subscribed_topic_names,
            assignment,
        })
    }

    fn write<S: Sink>(&self, out: &mut S, version: i16) -> Result<(), EncodeError> {
        out.str(&self.member_id, true)?;
        out.nullable_str(self.rack_id.as_ref(), true)?;
        out.i32(self.member_epoch)?;
        out.str(&self.client_id, true)?;
        out.str(&self.client_host, true)?;
        out.array(&self.subscribed_topic_names, true, |out, element| out.str(element, true))?;
        self.assignment.write(out, version)?;
        out.uvarint(0);
        Ok(())
    }
}
/// A part of `ShareGroupDescribeResponse`, versions 1.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct TopicPartitions {
    pub topic_id: Uuid,
    pub topic_name: Str,
    pub partitions: Vec<i32>,
}

impl Structure for TopicPartitions {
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
/// A part of `ShareGroupDescribeResponse`, versions 1.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Assignment {
    pub topic_partitions: Vec<TopicPartitions>,
}

impl Structure for Assignment {
    const LEAST: usize = 2;

    fn read(reader: &mut Reader, version: i16) -> Result<Self, DecodeError> {
        let topic_partitions =
            reader.array(true, TopicPartitions::LEAST, |reader| TopicPartitions::read(reader, version))?;
        reader.tagged(|_, _| Ok(false))?;
        Ok(Self { topic_partitions })
    }

    fn write<S: Sink>(&self, out: &mut S, version: i16) -> Result<(), EncodeError> {
        out.array(&self.topic_partitions, true, |out, element| element.write(out, version))?;
        out.uvarint(0);
        Ok(())
    }
}
impl Message for ShareGroupDescribeResponse {
    const NAME: &'static str = "ShareGroupDescribeResponse";
    const VERSIONS: RangeInclusive<i16> = 1..=1;
    const FLEXIBLE_FROM: i16 = 1;

    fn encode(&self, writer: &mut Writer, version: i16) -> Result<(), EncodeError> {
        write(self, writer, version)
    }

    fn encoded_size(&self, version: i16) -> Result<Size, EncodeError> {
        let mut size = Size::default();
        write(self, &mut size, version)?;
        Ok(size)
    }
}

impl Response for ShareGroupDescribeResponse {
    const KEY: ApiKey = ApiKey::ShareGroupDescribe;

    fn throttle_time_ms(&mut self) -> Option<&mut i32> {
        Some(&mut self.throttle_time_ms)
    }
}
