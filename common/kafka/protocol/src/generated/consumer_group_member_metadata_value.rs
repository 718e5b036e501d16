//! `ConsumerGroupMemberMetadataValue`: generated from the schema by `cargo xtask gen protocol`.

use crate::{
    Coordinator, DecodeError, EncodeError, Message, Reader, Size, Writer,
    message::{Structure, write},
    writer::{Fields as _, Sink},
};
use klamm_types::{Bytes, Str};
use std::ops::RangeInclusive;

/// Kafka's `ConsumerGroupMemberMetadataValue`, versions 0.
#[derive(Clone, Debug, PartialEq)]
pub struct ConsumerGroupMemberMetadataValue {
    pub instance_id: Option<Str>,
    pub rack_id: Option<Str>,
    pub client_id: Str,
    pub client_host: Str,
    pub subscribed_topic_names: Vec<Str>,
    pub subscribed_topic_regex: Option<Str>,
    pub rebalance_timeout_ms: i32,
    pub server_assignor: Option<Str>,

    /// Tag 0.
    pub classic_member_metadata: Option<ClassicMemberMetadata>,
}

impl Default for ConsumerGroupMemberMetadataValue {
    fn default() -> Self {
        Self {
            instance_id: None,
            rack_id: None,
            client_id: Str::default(),
            client_host: Str::default(),
            subscribed_topic_names: Vec::new(),
            subscribed_topic_regex: None,
            rebalance_timeout_ms: -1,
            server_assignor: None,
            classic_member_metadata: None,
        }
    }
}

impl Structure for ConsumerGroupMemberMetadataValue {
    const LEAST: usize = 12;

    fn read(reader: &mut Reader, version: i16) -> Result<Self, DecodeError> {
        let instance_id = reader.nullable_str(true)?;
        let rack_id = reader.nullable_str(true)?;
        let client_id = reader.str(true)?;
        let client_host = reader.str(true)?;
        let subscribed_topic_names = reader.array(true, 1, |reader| reader.str(true))?;
        let subscribed_topic_regex = reader.nullable_str(true)?;
        let rebalance_timeout_ms = reader.i32()?;
        let server_assignor = reader.nullable_str(true)?;
        let mut classic_member_metadata = None;
        reader.tagged(|reader, tag| {
            match tag {
                0 => {
                    classic_member_metadata =
                        reader.tagged_nullable(|reader| ClassicMemberMetadata::read(reader, version))?
                }
                _ => return Ok(false),
            }
            Ok(true)
        })?;
        Ok(Self {
            instance_id,
            rack_id,
            client_id,
            client_host,
            subscribed_topic_names,
            subscribed_topic_regex,
            rebalance_timeout_ms,
            server_assignor,
            classic_member_metadata,
        })
    }

    fn write<S: Sink>(&self, out: &mut S, version: i16) -> Result<(), EncodeError> {
        out.nullable_str(self.instance_id.as_ref(), true)?;
        out.nullable_str(self.rack_id.as_ref(), true)?;
        out.str(&self.client_id, true)?;
        out.str(&self.client_host, true)?;
        out.array(&self.subscribed_topic_names, true, |out, element| out.str(element, true))?;
        out.nullable_str(self.subscribed_topic_regex.as_ref(), true)?;
        out.i32(self.rebalance_timeout_ms)?;
        out.nullable_str(self.server_assignor.as_ref(), true)?;
        out.uvarint(u32::from(true));
        if true {
            out.tag(0, |out| {
                out.tagged_nullable(self.classic_member_metadata.as_ref(), |out, value| {
                    value.write(out, version)
                })
            })?;
            out.tagged_nullable(self.classic_member_metadata.as_ref(), |out, value| {
                value.write(out, version)
            })?;
        }
        Ok(())
    }
}
/// A part of `ConsumerGroupMemberMetadataValue`, versions 0.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct ClassicMemberMetadata {
    pub session_timeout_ms: i32,
    pub supported_protocols: Vec<ClassicProtocol>,
}

impl Structure for ClassicMemberMetadata {
    const LEAST: usize = 6;

    fn read(reader: &mut Reader, version: i16) -> Result<Self, DecodeError> {
        let session_timeout_ms = reader.i32()?;
        let supported_protocols =
            reader.array(true, ClassicProtocol::LEAST, |reader| ClassicProtocol::read(reader, version))?;
        reader.tagged(|_, _| Ok(false))?;
        Ok(Self { session_timeout_ms, supported_protocols })
    }

    fn write<S: Sink>(&self, out: &mut S, version: i16) -> Result<(), EncodeError> {
        out.i32(self.session_timeout_ms)?;
        out.array(&self.supported_protocols, true, |out, element| element.write(out, version))?;
        out.uvarint(0);
        Ok(())
    }
}
/// A part of `ConsumerGroupMemberMetadataValue`, versions 0.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct ClassicProtocol {
    pub name: Str,
    pub metadata: Bytes,
}

impl Structure for ClassicProtocol {
    const LEAST: usize = 3;

    fn read(reader: &mut Reader, _version: i16) -> Result<Self, DecodeError> {
        let name = reader.str(true)?;
        let metadata = reader.bytes(true)?;
        reader.tagged(|_, _| Ok(false))?;
        Ok(Self { name, metadata })
    }

    fn write<S: Sink>(&self, out: &mut S, _version: i16) -> Result<(), EncodeError> {
        out.str(&self.name, true)?;
        out.bytes(&self.metadata, true)?;
        out.uvarint(0);
        Ok(())
    }
}
impl Message for ConsumerGroupMemberMetadataValue {
    const NAME: &'static str = "ConsumerGroupMemberMetadataValue";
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

impl Coordinator for ConsumerGroupMemberMetadataValue {
    const TYPE: i16 = 5;
}
