//! Encoding of metadata records: the version of the frame, the type of the record, its version, and the record
//! (KIP-631).

use crate::{DecodeError, EncodeError, MetadataRecord, Reader, Writer};
use klamm_types::Bytes;

const FRAME_VERSION: u32 = 1;
/// Maximum size of the frame: three numbers of at most five bytes.
const FRAME_ROOM: usize = 15;

impl MetadataRecord {
    /// Encodes the value of a record in the metadata log.
    pub fn to_value(&self, version: i16) -> Result<Bytes, EncodeError> {
        let unknown = EncodeError::UnknownVersion { message: self.name(), version };
        let number = u32::try_from(version).map_err(|_| unknown)?;
        let mut size = self.size(version)?;
        size.copied += FRAME_ROOM;
        let mut writer = Writer::with_room(size);
        writer.put_uvarint(FRAME_VERSION);
        writer.put_uvarint(self.kind());
        writer.put_uvarint(number);
        self.write(&mut writer, version)?;
        writer.finish_bytes()
    }

    /// Decodes the value of a record in the metadata log. `newest` returns the newest supported version of a record
    /// type.
    pub fn from_value(value: Bytes, newest: impl Fn(u32) -> i16) -> Result<Self, DecodeError> {
        let mut reader = Reader::new(value);
        let number = |reader: &mut Reader, message| {
            let number = reader.uvarint()?;
            i16::try_from(number).map_err(|_| DecodeError::UnknownVersion { message, version: i16::MAX })
        };
        let frame = number(&mut reader, "the frame of a metadata record")?;
        if u32::from(frame.cast_unsigned()) != FRAME_VERSION {
            let message = "the frame of a metadata record";
            return Err(DecodeError::UnknownVersion { message, version: frame });
        }
        let kind = reader.uvarint()?;
        let version = number(&mut reader, "a metadata record")?;
        if version > newest(kind) {
            return Err(DecodeError::UnknownVersion { message: "a metadata record", version });
        }
        let record = Self::read(&mut reader, kind, version)?;
        reader.finish()?;
        Ok(record)
    }
}
