//! `GetTelemetrySubscriptionsResponse`: generated from the schema by `cargo xtask gen protocol`.

use crate::{
    ApiKey, DecodeError, EncodeError, Message, Reader, Response, Size, Writer,
    message::{Structure, write},
    writer::{Fields as _, Sink},
};
use klamm_types::{Str, Uuid};
use std::ops::RangeInclusive;

/// Kafka's `GetTelemetrySubscriptionsResponse`, versions 0.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct GetTelemetrySubscriptionsResponse {
    pub throttle_time_ms: i32,
    pub error_code: i16,
    pub client_instance_id: Uuid,
    pub subscription_id: i32,
    pub accepted_compression_types: Vec<i8>,
    pub push_interval_ms: i32,
    pub telemetry_max_bytes: i32,
    pub delta_temporality: bool,
    pub requested_metrics: Vec<Str>,
}

impl Structure for GetTelemetrySubscriptionsResponse {
    const LEAST: usize = 38;

    fn read(reader: &mut Reader, _version: i16) -> Result<Self, DecodeError> {
        let throttle_time_ms = reader.i32()?;
        let error_code = reader.i16()?;
        let client_instance_id = reader.uuid()?;
        let subscription_id = reader.i32()?;
        let accepted_compression_types = reader.array(true, 1, |reader| reader.i8())?;
        let push_interval_ms = reader.i32()?;
        let telemetry_max_bytes = reader.i32()?;
        let delta_temporality = reader.bool()?;
        let requested_metrics = reader.array(true, 1, |reader| reader.str(true))?;
        reader.tagged(|_, _| Ok(false))?;
        Ok(Self {
            throttle_time_ms,
            error_code,
            client_instance_id,
            subscription_id,
            accepted_compression_types,
            push_interval_ms,
            telemetry_max_bytes,
            delta_temporality,
            requested_metrics,
        })
    }

    fn write<S: Sink>(&self, out: &mut S, _version: i16) -> Result<(), EncodeError> {
        out.i32(self.throttle_time_ms)?;
        out.i16(self.error_code)?;
        out.uuid(&self.client_instance_id)?;
        out.i32(self.subscription_id)?;
        out.array(&self.accepted_compression_types, true, |out, element| out.i8(*element))?;
        out.i32(self.push_interval_ms)?;
        out.i32(self.telemetry_max_bytes)?;
        out.bool(self.delta_temporality)?;
        out.array(&self.requested_metrics, true, |out, element| out.str(element, true))?;
        out.uvarint(0);
        Ok(())
    }
}
impl Message for GetTelemetrySubscriptionsResponse {
    const NAME: &'static str = "GetTelemetrySubscriptionsResponse";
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

impl Response for GetTelemetrySubscriptionsResponse {
    const KEY: ApiKey = ApiKey::GetTelemetrySubscriptions;

    fn throttle_time_ms(&mut self) -> Option<&mut i32> {
        Some(&mut self.throttle_time_ms)
    }
}
