//! `ConsumerGroupCurrentMemberAssignmentValue`: generated from the schema by `cargo xtask gen protocol`.

use crate::{
    Coordinator, DecodeError, EncodeError, Message, Reader, Size, Writer,
    message::{Structure, write},
    writer::{Fields as _, Sink},
};
use klamm_types::Uuid;
use std::ops::RangeInclusive;

/// Kafka's `ConsumerGroupCurrentMemberAssignmentValue`, versions 0.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct ConsumerGroupCurrentMemberAssignmentValue {
    pub member_epoch: i32,
    pub previous_member_epoch: i32,
    pub state: i8,
    pub assigned_partitions: Vec<TopicPartitions>,
    pub partitions_pending_revocation: Vec<TopicPartitions>,
}

impl Structure for ConsumerGroupCurrentMemberAssignmentValue {
    const LEAST: usize = 12;

    fn read(reader: &mut Reader, version: i16) -> Result<Self, DecodeError> {
        let member_epoch = reader.i32()?;
        let previous_member_epoch = reader.i32()?;
        let state = reader.i8()?;
        let assigned_partitions =
            reader.array(true, TopicPartitions::LEAST, |reader| TopicPartitions::read(reader, version))?;
        let partitions_pending_revocation =
            reader.array(true, TopicPartitions::LEAST, |reader| TopicPartitions::read(reader, version))?;
        reader.tagged(|_, _| Ok(false))?;
        Ok(Self {
            member_epoch,
            previous_member_epoch,
            state,
            assigned_partitions,
            partitions_pending_revocation,
        })
    }

    fn write<S: Sink>(&self, out: &mut S, version: i16) -> Result<(), EncodeError> {
        out.i32(self.member_epoch)?;
        out.i32(self.previous_member_epoch)?;
        out.i8(self.state)?;
        out.array(&self.assigned_partitions, true, |out, element| element.write(out, version))?;
        out.array(&self.partitions_pending_revocation, true, |out, element| element.write(out, version))?;
        out.uvarint(0);
        Ok(())
    }
}
/// A part of `ConsumerGroupCurrentMemberAssignmentValue`, versions 0.
#[derive(Clone, Debug, PartialEq)]
pub struct TopicPartitions {
    pub topic_id: Uuid,
    pub partitions: Vec<i32>,

    /// Tag 0.
    pub assignment_epochs: Option<Vec<i32>>,
}

impl Default for TopicPartitions {
    fn default() -> Self {
        Self { topic_id: Uuid::ZERO, partitions: Vec::new(), assignment_epochs: Some(Vec::new()) }
    }
}

impl Structure for TopicPartitions {
    const LEAST: usize = 18;

    fn read(reader: &mut Reader, _version: i16) -> Result<Self, DecodeError> {
        let topic_id = reader.uuid()?;
        let partitions = reader.array(true, 4, |reader| reader.i32())?;
        let mut assignment_epochs = Some(Vec::new());
        reader.tagged(|reader, tag| {
            match tag {
                0 => assignment_epochs = reader.nullable_array(true, 4, |reader| reader.i32())?,
                _ => return Ok(false),
            }
            Ok(true)
        })?;
        Ok(Self { topic_id, partitions, assignment_epochs })
    }

    fn write<S: Sink>(&self, out: &mut S, _version: i16) -> Result<(), EncodeError> {
        out.uuid(&self.topic_id)?;
        out.array(&self.partitions, true, |out, element| out.i32(*element))?;
        out.uvarint(u32::from(self.assignment_epochs.as_ref().is_none_or(|value| !value.is_empty())));
        if self.assignment_epochs.as_ref().is_none_or(|value| !value.is_empty()) {
            out.tag(0, |out| {
                out.nullable_array(self.assignment_epochs.as_ref(), true, |out, element| out.i32(*element))
            })?;
            out.nullable_array(self.assignment_epochs.as_ref(), true, |out, element| out.i32(*element))?;
        }
        Ok(())
    }
}
impl Message for ConsumerGroupCurrentMemberAssignmentValue {
    const NAME: &'static str = "ConsumerGroupCurrentMemberAssignmentValue";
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

impl Coordinator for ConsumerGroupCurrentMemberAssignmentValue {
    const TYPE: i16 = 8;
}
