//! `StreamsGroupHeartbeatResponse`: generated from the schema by `cargo xtask gen protocol`.

use crate::{
    ApiKey, DecodeError, EncodeError, Message, Reader, Response, Size, Writer,
    message::{Structure, write},
    writer::{Fields as _, Sink},
};
use klamm_types::Str;
use std::ops::RangeInclusive;

/// Kafka's `StreamsGroupHeartbeatResponse`, versions 0–1.
#[derive(Clone, Debug, PartialEq)]
pub struct StreamsGroupHeartbeatResponse {
    pub throttle_time_ms: i32,
    pub error_code: i16,
    pub error_message: Option<Str>,
    pub member_id: Str,
    pub member_epoch: i32,
    pub heartbeat_interval_ms: i32,

    /// In versions 0.
    pub acceptable_recovery_lag_legacy: i32,
    pub task_offset_interval_ms: i32,

    /// In versions 1.
    pub acceptable_recovery_lag: i64,
    pub status: Option<Vec<Status>>,
    pub active_tasks: Option<Vec<TaskIds>>,
    pub standby_tasks: Option<Vec<TaskIds>>,
    pub warmup_tasks: Option<Vec<TaskIds>>,

    /// In versions 1.
    pub topology_description_required: bool,
    pub endpoint_information_epoch: i32,
    pub partitions_by_user_endpoint: Option<Vec<EndpointToPartitions>>,
}

impl Default for StreamsGroupHeartbeatResponse {
    fn default() -> Self {
        Self {
            throttle_time_ms: 0,
            error_code: 0,
            error_message: None,
            member_id: Str::default(),
            member_epoch: 0,
            heartbeat_interval_ms: 0,
            acceptable_recovery_lag_legacy: 0,
            task_offset_interval_ms: 0,
            acceptable_recovery_lag: -1,
            status: Some(Vec::new()),
            active_tasks: None,
            standby_tasks: None,
            warmup_tasks: None,
            topology_description_required: false,
            endpoint_information_epoch: 0,
            partitions_by_user_endpoint: None,
        }
    }
}

impl Structure for StreamsGroupHeartbeatResponse {
    const LEAST: usize = 34;

    fn read(reader: &mut Reader, version: i16) -> Result<Self, DecodeError> {
        let throttle_time_ms = reader.i32()?;
        let error_code = reader.i16()?;
        let error_message = reader.nullable_str(true)?;
        let member_id = reader.str(true)?;
        let member_epoch = reader.i32()?;
        let heartbeat_interval_ms = reader.i32()?;
        let acceptable_recovery_lag_legacy = if version <= 0 { reader.i32()? } else { 0 };
        let task_offset_interval_ms = reader.i32()?;
        let acceptable_recovery_lag = if version >= 1 { reader.i64()? } else { -1 };
        let status = reader.nullable_array(true, Status::LEAST, |reader| Status::read(reader, version))?;
        let active_tasks =
            reader.nullable_array(true, TaskIds::LEAST, |reader| TaskIds::read(reader, version))?;
        let standby_tasks =
            reader.nullable_array(true, TaskIds::LEAST, |reader| TaskIds::read(reader, version))?;
        let warmup_tasks =
            reader.nullable_array(true, TaskIds::LEAST, |reader| TaskIds::read(reader, version))?;
        let topology_description_required = if version >= 1 { reader.bool()? } else { false };
        let endpoint_information_epoch = reader.i32()?;
        let partitions_by_user_endpoint =
            reader.nullable_array(true, EndpointToPartitions::LEAST, |reader| {
                EndpointToPartitions::read(reader, version)
            })?;
        reader.tagged(|_, _| Ok(false))?;
        Ok(Self {
            throttle_time_ms,
            error_code,
            error_message,
            member_id,
            member_epoch,
            heartbeat_interval_ms,
            acceptable_recovery_lag_legacy,
            task_offset_interval_ms,
            acceptable_recovery_lag,
            status,
            active_tasks,
            standby_tasks,
            warmup_tasks,
            topology_description_required,
            endpoint_information_epoch,
            partitions_by_user_endpoint,
        })
    }

    fn write<S: Sink>(&self, out: &mut S, version: i16) -> Result<(), EncodeError> {
        out.i32(self.throttle_time_ms)?;
        out.i16(self.error_code)?;
        out.nullable_str(self.error_message.as_ref(), true)?;
        out.str(&self.member_id, true)?;
        out.i32(self.member_epoch)?;
        out.i32(self.heartbeat_interval_ms)?;
        if version <= 0 {
            out.i32(self.acceptable_recovery_lag_legacy)?;
        }
        out.i32(self.task_offset_interval_ms)?;
        if version >= 1 {
            out.i64(self.acceptable_recovery_lag)?;
        }
        out.nullable_array(self.status.as_ref(), true, |out, element| element.write(out, version))?;
        out.nullable_array(self.active_tasks.as_ref(), true, |out, element| element.write(out, version))?;
        out.nullable_array(self.standby_tasks.as_ref(), true, |out, element| element.write(out, version))?;
        out.nullable_array(self.warmup_tasks.as_ref(), true, |out, element| element.write(out, version))?;
        if version >= 1 {
            out.bool(self.topology_description_required)?;
        }
        out.i32(self.endpoint_information_epoch)?;
        out.nullable_array(self.partitions_by_user_endpoint.as_ref(), true, |out, element| {
            element.write(out, version)
        })?;
        if version > 0 && self.acceptable_recovery_lag_legacy != 0 {
            return Err(EncodeError::FieldAbsent {
                structure: "StreamsGroupHeartbeatResponse",
                field: "AcceptableRecoveryLagLegacy",
                version,
            });
        }
        if version < 1 && self.topology_description_required {
            return Err(EncodeError::FieldAbsent {
                structure: "StreamsGroupHeartbeatResponse",
                field: "TopologyDescriptionRequired",
                version,
            });
        }
        out.uvarint(0);
        Ok(())
    }
}
/// A part of `StreamsGroupHeartbeatResponse`, versions 0–1.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct EndpointToPartitions {
    pub user_endpoint: Endpoint,
    pub active_partitions: Vec<TopicPartition>,
    pub standby_partitions: Vec<TopicPartition>,
}

impl Structure for EndpointToPartitions {
    const LEAST: usize = 7;

    fn read(reader: &mut Reader, version: i16) -> Result<Self, DecodeError> {
        let user_endpoint = Endpoint::read(reader, version)?;
        let active_partitions =
            reader.array(true, TopicPartition::LEAST, |reader| TopicPartition::read(reader, version))?;
        let standby_partitions =
            reader.array(true, TopicPartition::LEAST, |reader| TopicPartition::read(reader, version))?;
        reader.tagged(|_, _| Ok(false))?;
        Ok(Self { user_endpoint, active_partitions, standby_partitions })
    }

    fn write<S: Sink>(&self, out: &mut S, version: i16) -> Result<(), EncodeError> {
        self.user_endpoint.write(out, version)?;
        out.array(&self.active_partitions, true, |out, element| element.write(out, version))?;
        out.array(&self.standby_partitions, true, |out, element| element.write(out, version))?;
        out.uvarint(0);
        Ok(())
    }
}
/// A part of `StreamsGroupHeartbeatResponse`, versions 0–1.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Status {
    pub status_code: i8,
    pub status_detail: Str,
}

impl Structure for Status {
    const LEAST: usize = 3;

    fn read(reader: &mut Reader, _version: i16) -> Result<Self, DecodeError> {
        let status_code = reader.i8()?;
        let status_detail = reader.str(true)?;
        reader.tagged(|_, _| Ok(false))?;
        Ok(Self { status_code, status_detail })
    }

    fn write<S: Sink>(&self, out: &mut S, _version: i16) -> Result<(), EncodeError> {
        out.i8(self.status_code)?;
        out.str(&self.status_detail, true)?;
        out.uvarint(0);
        Ok(())
    }
}
/// A part of `StreamsGroupHeartbeatResponse`, versions 0–1.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct TopicPartition {
    pub topic: Str,
    pub partitions: Vec<i32>,
}

impl Structure for TopicPartition {
    const LEAST: usize = 3;

    fn read(reader: &mut Reader, _version: i16) -> Result<Self, DecodeError> {
        let topic = reader.str(true)?;
        let partitions = reader.array(true, 4, |reader| reader.i32())?;
        reader.tagged(|_, _| Ok(false))?;
        Ok(Self { topic, partitions })
    }

    fn write<S: Sink>(&self, out: &mut S, _version: i16) -> Result<(), EncodeError> {
        out.str(&self.topic, true)?;
        out.array(&self.partitions, true, |out, element| out.i32(*element))?;
        out.uvarint(0);
        Ok(())
    }
}
/// A part of `StreamsGroupHeartbeatResponse`, versions 0–1.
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
/// A part of `StreamsGroupHeartbeatResponse`, versions 0–1.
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
impl Message for StreamsGroupHeartbeatResponse {
    const NAME: &'static str = "StreamsGroupHeartbeatResponse";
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

impl Response for StreamsGroupHeartbeatResponse {
    const KEY: ApiKey = ApiKey::StreamsGroupHeartbeat;

    fn throttle_time_ms(&mut self) -> Option<&mut i32> {
        Some(&mut self.throttle_time_ms)
    }
}
