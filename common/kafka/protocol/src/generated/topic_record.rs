//! `TopicRecord`: generated from the schema by `cargo xtask gen protocol`.

use crate::{
    DecodeError, EncodeError, Message, Metadata, Reader, Size, Writer,
    message::{Structure, write},
    writer::{Fields as _, Sink},
};
use klamm_types::{Str, Uuid};
use std::ops::RangeInclusive;

/// Kafka's `TopicRecord`, versions 0.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct TopicRecord {
    pub name: Str,
    pub topic_id: Uuid,
}

impl Structure for TopicRecord {
    const LEAST: usize = 18;

    fn read(reader: &mut Reader, _version: i16) -> Result<Self, DecodeError> {
        let name = reader.str(true)?;
        let topic_id = reader.uuid()?;
        reader.tagged(|_, _| Ok(false))?;
        Ok(Self { name, topic_id })
    }

    fn write<S: Sink>(&self, out: &mut S, _version: i16) -> Result<(), EncodeError> {
        out.str(&self.name, true)?;
        out.uuid(&self.topic_id)?;
        out.uvarint(0);
        Ok(())
    }
}
impl Message for TopicRecord {
    const NAME: &'static str = "TopicRecord";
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

impl Metadata for TopicRecord {
    const TYPE: u32 = 2;
}
