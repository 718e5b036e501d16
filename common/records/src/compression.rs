//! Compression codecs of Kafka's clients. Decompression has a limit, because a few bytes can expand to gigabytes.

use crate::Compression;
use klamm_types::{Buf, Bytes};
use std::io::{self, Read, Write};
use thiserror::Error;

/// Header of the framing of xerial's snappy-java: a magic, its version, and the oldest version that can read it.
const XERIAL_HEADER: [u8; 16] = *b"\x82SNAPPY\x00\x00\x00\x00\x01\x00\x00\x00\x01";
/// Length of the magic in [`XERIAL_HEADER`].
const XERIAL_MAGIC: usize = 8;
/// Block size of snappy-java.
const XERIAL_BLOCK_BYTES: usize = 32 * 1024;

#[derive(Clone, Debug, PartialEq, Eq, Error)]
pub enum CompressionError {
    /// The compression type is unknown.
    #[error("unknown compression type {0}; 0 to 4 are none, gzip, snappy, lz4 and zstd")]
    Unknown(i16),
    /// The output would exceed the limit.
    #[error("the decompressed data exceeds {0} bytes")]
    TooLarge(usize),
    #[error("the data is not valid {name}: {reason}")]
    Corrupt {
        /// Name of the expected compression.
        name: &'static str,
        /// Error of the decoder.
        reason: String,
    },
}

/// Compresses `bytes` in a format that Kafka's clients can read.
#[must_use]
pub fn compress(compression: Compression, bytes: &[u8]) -> Vec<u8> {
    let result = match compression {
        Compression::None => Ok(bytes.to_vec()),
        Compression::Gzip => {
            let mut encoder = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::default());
            encoder.write_all(bytes).and_then(|()| encoder.finish())
        }
        Compression::Snappy => snappy_compress(bytes),
        Compression::Lz4 => {
            // the default is independent blocks, the only kind that Kafka's Java client reads
            let mut encoder = lz4_flex::frame::FrameEncoder::new(Vec::new());
            encoder.write_all(bytes).and_then(|()| encoder.finish().map_err(io::Error::other))
        }
        Compression::Zstd => zstd::bulk::compress(bytes, zstd::DEFAULT_COMPRESSION_LEVEL),
    };
    result.expect("encoders fail only if their output fails, and a Vec cannot")
}

fn snappy_compress(bytes: &[u8]) -> io::Result<Vec<u8>> {
    let mut out = XERIAL_HEADER.to_vec();
    let mut encoder = snap::raw::Encoder::new();
    for block in bytes.chunks(XERIAL_BLOCK_BYTES) {
        let squeezed = encoder.compress_vec(block)?;
        out.extend_from_slice(&(squeezed.len() as u32).to_be_bytes());
        out.extend_from_slice(&squeezed);
    }
    Ok(out)
}

/// Decompresses to at most `limit_bytes`.
pub fn decompress(
    compression: Compression,
    bytes: &Bytes,
    limit_bytes: usize,
) -> Result<Bytes, CompressionError> {
    match compression {
        Compression::None if bytes.len() > limit_bytes => Err(CompressionError::TooLarge(limit_bytes)),
        Compression::None => Ok(bytes.clone()),
        // a gzip stream may have several members
        Compression::Gzip => {
            drain(compression, flate2::bufread::MultiGzDecoder::new(&bytes[..]), limit_bytes)
        }
        Compression::Snappy => snappy_decompress(bytes, limit_bytes),
        Compression::Lz4 => drain(compression, lz4_flex::frame::FrameDecoder::new(&bytes[..]), limit_bytes),
        Compression::Zstd => {
            let decoder = zstd::stream::read::Decoder::with_buffer(&bytes[..])
                .map_err(|error| corrupt_error(compression, &error))?;
            drain(compression, decoder, limit_bytes)
        }
    }
}

fn corrupt_error(compression: Compression, error: &dyn std::fmt::Display) -> CompressionError {
    CompressionError::Corrupt { name: compression.name(), reason: error.to_string() }
}

fn drain(
    compression: Compression,
    decoder: impl Read,
    limit_bytes: usize,
) -> Result<Bytes, CompressionError> {
    let mut out = Vec::new();
    decoder
        .take(limit_bytes as u64 + 1)
        .read_to_end(&mut out)
        .map_err(|error| corrupt_error(compression, &error))?;
    if out.len() > limit_bytes {
        return Err(CompressionError::TooLarge(limit_bytes));
    }
    Ok(out.into())
}

/// Decompresses xerial's framing, or a single block without framing, which some clients send.
fn snappy_decompress(bytes: &Bytes, limit_bytes: usize) -> Result<Bytes, CompressionError> {
    let mut out = Vec::new();
    if !bytes.starts_with(&XERIAL_HEADER[..XERIAL_MAGIC]) {
        snappy_block(bytes, limit_bytes, &mut out)?;
        return Ok(out.into());
    }
    let mut rest = &bytes[XERIAL_HEADER.len().min(bytes.len())..];
    while !rest.is_empty() {
        let length = rest.try_get_u32().unwrap_or(u32::MAX) as usize;
        if length > rest.len() {
            return Err(corrupt_error(Compression::Snappy, &"a block is truncated"));
        }
        let (block, after) = rest.split_at(length);
        snappy_block(block, limit_bytes, &mut out)?;
        rest = after;
    }
    Ok(out.into())
}

fn snappy_block(block: &[u8], limit_bytes: usize, out: &mut Vec<u8>) -> Result<(), CompressionError> {
    let corrupt = |error| corrupt_error(Compression::Snappy, &error);
    let length = snap::raw::decompress_len(block).map_err(corrupt)?;
    if length > limit_bytes.saturating_sub(out.len()) {
        return Err(CompressionError::TooLarge(limit_bytes));
    }
    let at = out.len();
    out.resize(at + length, 0);
    let count = snap::raw::Decoder::new().decompress(block, &mut out[at..]).map_err(corrupt)?;
    out.truncate(at + count);
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn decompression_has_a_limit() {
        let zeros = vec![0; 1 << 20];
        for compression in Compression::ALL {
            let squeezed = Bytes::from(compress(compression, &zeros));
            assert_eq!(
                decompress(compression, &squeezed, 1 << 20).as_deref(),
                Ok(&zeros[..]),
                "{compression:?}"
            );
            let error = decompress(compression, &squeezed, (1 << 20) - 1);
            assert_eq!(error, Err(CompressionError::TooLarge((1 << 20) - 1)), "{compression:?}");
        }
    }

    #[test]
    fn snappy_without_framing_is_supported() {
        let bare = snap::raw::Encoder::new().compress_vec(b"hello hello").expect("compresses");
        assert_eq!(decompress(Compression::Snappy, &bare.into(), 100).as_deref(), Ok(&b"hello hello"[..]));
    }

    #[test]
    fn invalid_data_is_rejected() {
        for compression in [Compression::Gzip, Compression::Snappy, Compression::Lz4, Compression::Zstd] {
            let garbage = Bytes::from_static(b"\x05garbage that no one wrote");
            assert!(matches!(decompress(compression, &garbage, 1000), Err(CompressionError::Corrupt { .. })));
        }
    }
}
