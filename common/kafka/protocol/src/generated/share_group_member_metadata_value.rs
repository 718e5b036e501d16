//! `ShareGroupMemberMetadataValue`: generated from the schema by `cargo xtask gen protocol`.

use crate::{
    Coordinator, DecodeError, EncodeError, Message, Reader, Size, Writer,
    message::{Structure, write},
    writer::{Fields as _, Sink},
};
use klamm_types::Str;
use std::ops::RangeInclusive;

/// Kafka's `ShareGroupMemberMetadataValue`, versions 0.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct ShareGroupMemberMetadataValue {
    pub rack_id: Option<Str>,
    pub client_id: Str,
    pub client_host: Str,
    pub subscribed_topic_names: Vec<Str>,
}

impl Structure for ShareGroupMemberMetadataValue {
    const LEAST: usize = 5;

    fn read(reader: &mut Reader, _version: i16) -> Result<Self, DecodeError> {
        let rack_id = reader.nullable_str(true)?;
        let client_id = reader.str(true)?;
        let client_host = reader.str(true)?;
        let subscribed_topic_names = reader.array(true, 1, |reader| reader.str(true))?;
        reader.tagged(|_, _| Ok(false))?;
        Ok(Self { rack_id, client_id, client_host, subscribed_topic_names })
    }

    fn write<S: Sink>(&self, out: &mut S, _version: i16) -> Result<(), EncodeError> {
        out.nullable_str(self.rack_id.as_ref(), true)?;
        out.str(&self.client_id, true)?;
        out.str(&self.client_host, true)?;
        out.array(&self.subscribed_topic_names, true, |out, element| out.str(element, true))?;
        out.uvarint(0);
        Ok(())
    }
}
impl Message for ShareGroupMemberMetadataValue {
    const NAME: &'static str = "ShareGroupMemberMetadataValue";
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

impl Coordinator for ShareGroupMemberMetadataValue {
    const TYPE: i16 = 10;
}
