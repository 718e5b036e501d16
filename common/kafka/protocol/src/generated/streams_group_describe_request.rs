//! `StreamsGroupDescribeRequest`: generated from the schema by `cargo xtask gen protocol`.

use crate::{
    ApiKey, DecodeError, EncodeError, Message, Reader, Request, Size, Writer,
    message::{Structure, write},
    writer::{Fields as _, Sink},
};
use klamm_types::Str;
use std::ops::RangeInclusive;

/// Kafka's `StreamsGroupDescribeRequest`, versions 0–1.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct StreamsGroupDescribeRequest {
    pub group_ids: Vec<Str>,
    pub include_authorized_operations: bool,

    /// In versions 1.
    pub include_topology_description: bool,
}

impl Structure for StreamsGroupDescribeRequest {
    const LEAST: usize = 3;

    fn read(reader: &mut Reader, version: i16) -> Result<Self, DecodeError> {
        let group_ids = reader.array(true, 1, |reader| reader.str(true))?;
        let include_authorized_operations = reader.bool()?;
        let include_topology_description = if version >= 1 { reader.bool()? } else { false };
        reader.tagged(|_, _| Ok(false))?;
        Ok(Self { group_ids, include_authorized_operations, include_topology_description })
    }

    fn write<S: Sink>(&self, out: &mut S, version: i16) -> Result<(), EncodeError> {
        out.array(&self.group_ids, true, |out, element| out.str(element, true))?;
        out.bool(self.include_authorized_operations)?;
        if version >= 1 {
            out.bool(self.include_topology_description)?;
        }
        if version < 1 && self.include_topology_description {
            return Err(EncodeError::FieldAbsent {
                structure: "StreamsGroupDescribeRequest",
                field: "IncludeTopologyDescription",
                version,
            });
        }
        out.uvarint(0);
        Ok(())
    }
}
impl Message for StreamsGroupDescribeRequest {
    const NAME: &'static str = "StreamsGroupDescribeRequest";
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

impl Request for StreamsGroupDescribeRequest {
    const KEY: ApiKey = ApiKey::StreamsGroupDescribe;
    type Response = super::streams_group_describe_response::StreamsGroupDescribeResponse;
}
