//! `ConsumerGroupRegularExpressionValue`: generated from the schema by `cargo xtask gen protocol`.

use crate::{
    Coordinator, DecodeError, EncodeError, Message, Reader, Size, Writer,
    message::{Structure, write},
    writer::{Fields as _, Sink},
};
use klamm_types::Str;
use std::ops::RangeInclusive;

/// Kafka's `ConsumerGroupRegularExpressionValue`, versions 0.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct ConsumerGroupRegularExpressionValue {
    pub topics: Vec<Str>,
    pub version: i64,
    pub timestamp: i64,
}

impl Structure for ConsumerGroupRegularExpressionValue {
    const LEAST: usize = 18;

    fn read(reader: &mut Reader, _version: i16) -> Result<Self, DecodeError> {
        let topics = reader.array(true, 1, |reader| reader.str(true))?;
        let version_ = reader.i64()?;
        let timestamp = reader.i64()?;
        reader.tagged(|_, _| Ok(false))?;
        Ok(Self { topics, version: version_, timestamp })
    }

    fn write<S: Sink>(&self, out: &mut S, _version: i16) -> Result<(), EncodeError> {
        out.array(&self.topics, true, |out, element| out.str(element, true))?;
        out.i64(self.version)?;
        out.i64(self.timestamp)?;
        out.uvarint(0);
        Ok(())
    }
}
impl Message for ConsumerGroupRegularExpressionValue {
    const NAME: &'static str = "ConsumerGroupRegularExpressionValue";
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

impl Coordinator for ConsumerGroupRegularExpressionValue {
    const TYPE: i16 = 16;
}
