//! `StreamsGroupCurrentMemberAssignmentValue`: generated from the schema by `cargo xtask gen protocol`.

use crate::{
    Coordinator, DecodeError, EncodeError, Message, Reader, Size, Writer,
    message::{Structure, write},
    writer::{Fields as _, Sink},
};
use klamm_types::Str;
use std::ops::RangeInclusive;

/// Kafka's `StreamsGroupCurrentMemberAssignmentValue`, versions 0.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct StreamsGroupCurrentMemberAssignmentValue {
    pub member_epoch: i32,
    pub previous_member_epoch: i32,
    pub state: i8,
    pub active_tasks: Vec<TaskIds>,
    pub standby_tasks: Vec<TaskIds>,
    pub warmup_tasks: Vec<TaskIds>,
    pub active_tasks_pending_revocation: Vec<TaskIds>,
    pub standby_tasks_pending_revocation: Vec<TaskIds>,
    pub warmup_tasks_pending_revocation: Vec<TaskIds>,
}

impl Structure for StreamsGroupCurrentMemberAssignmentValue {
    const LEAST: usize = 16;

    fn read(reader: &mut Reader, version: i16) -> Result<Self, DecodeError> {
        let member_epoch = reader.i32()?;
        let previous_member_epoch = reader.i32()?;
        let state = reader.i8()?;
        let active_tasks = reader.array(true, TaskIds::LEAST, |reader| TaskIds::read(reader, version))?;
        let standby_tasks = reader.array(true, TaskIds::LEAST, |reader| TaskIds::read(reader, version))?;
        let warmup_tasks = reader.array(true, TaskIds::LEAST, |reader| TaskIds::read(reader, version))?;
        let active_tasks_pending_revocation =
            reader.array(true, TaskIds::LEAST, |reader| TaskIds::read(reader, version))?;
        let standby_tasks_pending_revocation =
            reader.array(true, TaskIds::LEAST, |reader| TaskIds::read(reader, version))?;
        let warmup_tasks_pending_revocation =
            reader.array(true, TaskIds::LEAST, |reader| TaskIds::read(reader, version))?;
        reader.tagged(|_, _| Ok(false))?;
        Ok(Self {
            member_epoch,
            previous_member_epoch,
            state,
            active_tasks,
            standby_tasks,
            warmup_tasks,
            active_tasks_pending_revocation,
            standby_tasks_pending_revocation,
            warmup_tasks_pending_revocation,
        })
    }

    fn write<S: Sink>(&self, out: &mut S, version: i16) -> Result<(), EncodeError> {
        out.i32(self.member_epoch)?;
        out.i32(self.previous_member_epoch)?;
        out.i8(self.state)?;
        out.array(&self.active_tasks, true, |out, element| element.write(out, version))?;
        out.array(&self.standby_tasks, true, |out, element| element.write(out, version))?;
        out.array(&self.warmup_tasks, true, |out, element| element.write(out, version))?;
        out.array(&self.active_tasks_pending_revocation, true, |out, element| element.write(out, version))?;
        out.array(&self.standby_tasks_pending_revocation, true, |out, element| element.write(out, version))?;
        out.array(&self.warmup_tasks_pending_revocation, true, |out, element| element.write(out, version))?;
        out.uvarint(0);
        Ok(())
    }
}
/// A part of `StreamsGroupCurrentMemberAssignmentValue`, versions 0.
#[derive(Clone, Debug, PartialEq)]
pub struct TaskIds {
    pub subtopology_id: Str,
    pub partitions: Vec<i32>,

    /// Tag 0.
    pub assignment_epochs: Option<Vec<i32>>,
}

impl Default for TaskIds {
    fn default() -> Self {
        Self { subtopology_id: Str::default(), partitions: Vec::new(), assignment_epochs: Some(Vec::new()) }
    }
}

impl Structure for TaskIds {
    const LEAST: usize = 3;

    fn read(reader: &mut Reader, _version: i16) -> Result<Self, DecodeError> {
        let subtopology_id = reader.str(true)?;
        let partitions = reader.array(true, 4, |reader| reader.i32())?;
        let mut assignment_epochs = Some(Vec::new());
        reader.tagged(|reader, tag| {
            match tag {
                0 => assignment_epochs = reader.nullable_array(true, 4, |reader| reader.i32())?,
                _ => return Ok(false),
            }
            Ok(true)
        })?;
        Ok(Self { subtopology_id, partitions, assignment_epochs })
    }

    fn write<S: Sink>(&self, out: &mut S, _version: i16) -> Result<(), EncodeError> {
        out.str(&self.subtopology_id, true)?;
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
impl Message for StreamsGroupCurrentMemberAssignmentValue {
    const NAME: &'static str = "StreamsGroupCurrentMemberAssignmentValue";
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

impl Coordinator for StreamsGroupCurrentMemberAssignmentValue {
    const TYPE: i16 = 22;
}
