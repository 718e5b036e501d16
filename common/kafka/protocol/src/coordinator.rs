//! Keys and values of records in `__consumer_offsets`. A key begins with its type, a value with its version. Both
//! prefixes have two bytes.

use crate::{Coordinator, DecodeError, EncodeError, Reader, Writer};
use klamm_types::Bytes;

/// Returns the type of a key. It determines the messages of key and value.
pub fn key_type(key: &Bytes) -> Result<i16, DecodeError> {
    Reader::new(key.clone()).i16()
}

pub fn encode_key<K: Coordinator>(key: &K) -> Result<Bytes, EncodeError> {
    encode_with_prefix(key, K::TYPE, 0)
}

/// Decodes a key. Fails if it has another type than `K`.
pub fn decode_key<K: Coordinator>(key: Bytes) -> Result<K, DecodeError> {
    let mut reader = Reader::new(key);
    let kind = reader.i16()?;
    if kind != K::TYPE {
        return Err(DecodeError::UnknownRecord { kind: i64::from(kind) });
    }
    decode_rest(reader, 0)
}

pub fn encode_value<V: Coordinator>(value: &V, version: i16) -> Result<Bytes, EncodeError> {
    encode_with_prefix(value, version, version)
}

/// Decodes a value, in the version that its first two bytes contain.
pub fn decode_value<V: Coordinator>(value: Bytes) -> Result<V, DecodeError> {
    let mut reader = Reader::new(value);
    let version = reader.i16()?;
    decode_rest(reader, version)
}

fn encode_with_prefix<M: Coordinator>(message: &M, prefix: i16, version: i16) -> Result<Bytes, EncodeError> {
    let mut size = message.encoded_size(version)?;
    size.copied += 2;
    let mut writer = Writer::with_room(size);
    writer.put_i16(prefix);
    message.encode(&mut writer, version)?;
    writer.finish_bytes()
}

fn decode_rest<M: Coordinator>(mut reader: Reader, version: i16) -> Result<M, DecodeError> {
    let message = M::decode(&mut reader, version)?;
    reader.finish()?;
    Ok(message)
}
