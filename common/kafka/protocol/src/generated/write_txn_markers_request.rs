//! `WriteTxnMarkersRequest`: generated from the schema by `cargo xtask gen protocol`.

use crate::{
    ApiKey, DecodeError, EncodeError, Message, Reader, Request, Size, Writer,
    message::{Structure, write},
    writer::{Fields as _, Sink},
};
use klamm_types::Str;
use std::ops::RangeInclusive;

/// Kafka's `WriteTxnMarkersRequest`, versions 1–2.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct WriteTxnMarkersRequest {
    pub markers: Vec<WritableTxnMarker>,
}

impl Structure for WriteTxnMarkersRequest {
    const LEAST: usize = 2;

    fn read(reader: &mut Reader, version: i16) -> Result<Self, DecodeError> {
        let markers = reader
            .array(true, WritableTxnMarker::LEAST, |reader| WritableTxnMarker::read(reader, version))?;
        reader.tagged(|_, _| Ok(false))?;
        Ok(Self { markers })
    }

    fn write<S: Sink>(&self, out: &mut S, version: i16) -> Result<(), EncodeError> {
        out.array(&self.markers, true, |out, element| element.write(out, version))?;
        out.uvarint(0);
        Ok(())
    }
}
/// A part of `WriteTxnMarkersRequest`, versions 1–2.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct WritableTxnMarker {
    pub producer_id: i64,
    pub producer_epoch: i16,
    pub transaction_result: bool,
    pub topics: Vec<WritableTxnMarkerTopic>,
    pub coordinator_epoch: i32,

    /// In versions 2.
    pub transaction_version: i8,
}

impl Structure for WritableTxnMarker {
    const LEAST: usize = 17;

    fn read(reader: &mut Reader, version: i16) -> Result<Self, DecodeError> {
        let producer_id = reader.i64()?;
        let producer_epoch = reader.i16()?;
        let transaction_result = reader.bool()?;
        let topics = reader.array(true, WritableTxnMarkerTopic::LEAST, |reader| {
            WritableTxnMarkerTopic::read(reader, version)
        })?;
        let coordinator_epoch = reader.i32()?;
        let transaction_version = if version >= 2 { reader.i8()? } else { 0 };
        reader.tagged(|_, _| Ok(false))?;
        Ok(Self {
            producer_id,
            producer_epoch,
            transaction_result,
            topics,
            coordinator_epoch,
            transaction_version,
        })
    }

    fn write<S: Sink>(&self, out: &mut S, version: i16) -> Result<(), EncodeError> {
        out.i64(self.producer_id)?;
        out.i16(self.producer_epoch)?;
        out.bool(self.transaction_result)?;
        out.array(&self.topics, true, |out, element| element.write(out, version))?;
        out.i32(self.coordinator_epoch)?;
        if version >= 2 {
            out.i8(self.transaction_version)?;
        }
        out.uvarint(0);
        Ok(())
    }
}
/// A part of `WriteTxnMarkersRequest`, versions 1–2.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct WritableTxnMarkerTopic {
    pub name: Str,
    pub partition_indexes: Vec<i32>,
}

impl Structure for WritableTxnMarkerTopic {
    const LEAST: usize = 3;

    fn read(reader: &mut Reader, _version: i16) -> Result<Self, DecodeError> {
        let name = reader.str(true)?;
        let partition_indexes = reader.array(true, 4, |reader| reader.i32())?;
        reader.tagged(|_, _| Ok(false))?;
        Ok(Self { name, partition_indexes })
    }

    fn write<S: Sink>(&self, out: &mut S, _version: i16) -> Result<(), EncodeError> {
        out.str(&self.name, true)?;
        out.array(&self.partition_indexes, true, |out, element| out.i32(*element))?;
        out.uvarint(0);
        Ok(())
    }
}
impl Message for WriteTxnMarkersRequest {
    const NAME: &'static str = "WriteTxnMarkersRequest";
    const VERSIONS: RangeInclusive<i16> = 1..=2;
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

impl Request for WriteTxnMarkersRequest {
    const KEY: ApiKey = ApiKey::WriteTxnMarkers;
    type Response = super::write_txn_markers_response::WriteTxnMarkersResponse;
}
