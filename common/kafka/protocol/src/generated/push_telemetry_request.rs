//! `PushTelemetryRequest`: generated from the schema by `cargo xtask gen protocol`.

use crate::{
    ApiKey, DecodeError, EncodeError, Message, Reader, Request, Size, Writer,
    message::{Structure, write},
    writer::{Fields as _, Sink},
};
use klamm_types::{Bytes, Uuid};
use std::ops::RangeInclusive;

/// Kafka's `PushTelemetryRequest`, versions 0.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct PushTelemetryRequest {
    pub client_instance_id: Uuid,
    pub subscription_id: i32,
    pub terminating: bool,
    pub compression_type: i8,
    pub metrics: Bytes,
}

impl Structure for PushTelemetryRequest {
    const LEAST: usize = 24;

    fn read(reader: &mut Reader, _version: i16) -> Result<Self, DecodeError> {
        let client_instance_id = reader.uuid()?;
        let subscription_id = reader.i32()?;
        let terminating = reader.bool()?;
        let compression_type = reader.i8()?;
        let metrics = reader.bytes(true)?;
        reader.tagged(|_, _| Ok(false))?;
        Ok(Self { client_instance_id, subscription_id, terminating, compression_type, metrics })
    }

    fn write<S: Sink>(&self, out: &mut S, _version: i16) -> Result<(), EncodeError> {
        out.uuid(&self.client_instance_id)?;
        out.i32(self.subscription_id)?;
        out.bool(self.terminating)?;
        out.i8(self.compression_type)?;
        out.bytes(&self.metrics, true)?;
        out.uvarint(0);
        Ok(())
    }
}
impl Message for PushTelemetryRequest {
    const NAME: &'static str = "PushTelemetryRequest";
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

impl Request for PushTelemetryRequest {
    const KEY: ApiKey = ApiKey::PushTelemetry;
    type Response = super::push_telemetry_response::PushTelemetryResponse;
}
