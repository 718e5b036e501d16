//! `StreamsGroupTargetAssignmentMemberValue`: generated from the schema by `cargo xtask gen protocol`.

use crate::{
    Coordinator, DecodeError, EncodeError, Message, Reader, Size, Writer,
    message::{Structure, write},
    writer::{Fields as _, Sink},
};
use klamm_types::Str;
use std::ops::RangeInclusive;

/// Kafka's `StreamsGroupTargetAssignmentMemberValue`, versions 0.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct StreamsGroupTargetAssignmentMemberValue {
    pub active_tasks: Vec<TaskIds>,
    pub standby_tasks: Vec<TaskIds>,
    pub warmup_tasks: Vec<TaskIds>,
}

impl Structure for StreamsGroupTargetAssignmentMemberValue {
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
/// A part of `StreamsGroupTargetAssignmentMemberValue`, versions 0.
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
impl Message for StreamsGroupTargetAssignmentMemberValue {
    const NAME: &'static str = "StreamsGroupTargetAssignmentMemberValue";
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

impl Coordinator for StreamsGroupTargetAssignmentMemberValue {
    const TYPE: i16 = 21;
}
