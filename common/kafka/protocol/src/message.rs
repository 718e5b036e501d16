//! Traits of all messages. Only the generated code implements them.

use crate::{ApiKey, DecodeError, EncodeError, Reader, Size, Writer, writer::Sink};
use klamm_types::{Bytes, Chunk};
use std::{fmt::Debug, ops::RangeInclusive};

/// A structure of a message, with generated code to read and write it.
#[doc(hidden)]
pub trait Structure: Sized {
    /// Minimum encoded size in any version.
    const LEAST: usize;
    fn read(reader: &mut Reader, version: i16) -> Result<Self, DecodeError>;
    fn write<S: Sink>(&self, out: &mut S, version: i16) -> Result<(), EncodeError>;
}

/// A message of Kafka: a request, a response, a header or a record.
pub trait Message: Structure + Clone + Debug + Default + PartialEq + Send + Sync + 'static {
    /// Name of the message in Kafka, such as `MetadataRequest`.
    const NAME: &'static str;
    /// Versions that can be decoded and encoded.
    const VERSIONS: RangeInclusive<i16>;
    /// The first version with compact lengths and tagged fields (KIP-482); `i16::MAX` when there is none.
    const FLEXIBLE_FROM: i16;

    /// Decodes a message at the position of the reader. The bytes after it remain in the reader.
    fn decode(reader: &mut Reader, version: i16) -> Result<Self, DecodeError> {
        if !Self::VERSIONS.contains(&version) {
            return Err(DecodeError::UnknownVersion { message: Self::NAME, version });
        }
        Self::read(reader, version)
    }

    /// Appends the encoded message. After an error, the writer may contain a part of it.
    fn encode(&self, writer: &mut Writer, version: i16) -> Result<(), EncodeError>;

    /// Calculates the encoded size. Fails exactly when [`Message::encode`] fails.
    fn encoded_size(&self, version: i16) -> Result<Size, EncodeError>;

    /// Decodes a message that must fill `bytes` completely.
    fn from_bytes(bytes: Bytes, version: i16) -> Result<Self, DecodeError> {
        let mut reader = Reader::new(bytes);
        let message = Self::decode(&mut reader, version)?;
        reader.finish()?;
        Ok(message)
    }

    /// Encodes the message in memory. Fails if it contains records in a file.
    fn to_bytes(&self, version: i16) -> Result<Bytes, EncodeError> {
        let mut writer = Writer::with_room(self.encoded_size(version)?);
        self.encode(&mut writer, version)?;
        writer.finish_bytes()
    }

    /// Encodes the message as chunks, some of which may be in files.
    fn to_chunks(&self, version: i16) -> Result<Vec<Chunk>, EncodeError> {
        let mut writer = Writer::with_room(self.encoded_size(version)?);
        self.encode(&mut writer, version)?;
        Ok(writer.finish())
    }
}

pub trait Request: Message {
    const KEY: ApiKey;
    type Response: Response;
}

pub trait Response: Message {
    const KEY: ApiKey;

    /// The time for which the client must pause, if the response has a field for it.
    fn throttle_time_ms(&mut self) -> Option<&mut i32> {
        None
    }
}

/// A record of the metadata log (KIP-631).
pub trait Metadata: Message {
    /// Type of the record, as in its frame.
    const TYPE: u32;
}

/// Key or value of a record in `__consumer_offsets`.
pub trait Coordinator: Message {
    /// Type of the record. A key begins with it; a value begins with its version instead.
    const TYPE: i16;
}

pub(crate) fn write<M: Message, S: Sink>(message: &M, out: &mut S, version: i16) -> Result<(), EncodeError> {
    if !M::VERSIONS.contains(&version) {
        return Err(EncodeError::UnknownVersion { message: M::NAME, version });
    }
    message.write(out, version)
}
