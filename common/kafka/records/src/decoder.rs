//! Decompression as a stream, in chunks. It refuses data that one of Kafka's clients would not read whole.

mod lz4;
mod snappy;
mod zstandard;

use crate::{Compression, CompressionError};
use flate2::bufread::GzDecoder;
use std::{fmt, io::Read};

/// Size of a chunk of gzip and zstd: one block of zstd, which fits into the cache of a core.
const CHUNK_BYTES: usize = 128 << 10;

/// Limits for reading the records of one batch.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct DecodeLimits {
    /// Decompressed size of the records. It bounds the time.
    pub records_bytes: usize,
    /// Size of each part that must be in memory as a whole: a block of snappy or lz4, the used part of the window of
    /// zstd, and a key.
    pub memory_bytes: usize,
}

impl DecodeLimits {
    /// The limits for batches in a log: Kafka's clients count sizes in 31 bits, and refuse larger windows of zstd.
    pub const WIDEST: Self = Self { records_bytes: i32::MAX as usize, memory_bytes: 128 << 20 };
}

/// Buffers and state for decompression. One decoder serves many batches without allocating again.
#[derive(Default)]
pub struct Decoder {
    chunk: Vec<u8>,
    zstd: Option<zstd::zstd_safe::DCtx<'static>>,
    decompressed_bytes: u64,
}

impl Decoder {
    /// The bytes that this decoder has produced so far, as a measure of its work.
    #[must_use]
    pub fn decompressed_bytes(&self) -> u64 {
        self.decompressed_bytes
    }
}

impl fmt::Debug for Decoder {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Decoder").finish_non_exhaustive()
    }
}

/// Why a codec cannot produce its next chunk.
enum Fault {
    Corrupt(String),
    /// It needs more than [`DecodeLimits::memory_bytes`].
    Memory,
}

fn corrupt(reason: impl fmt::Display) -> Fault {
    Fault::Corrupt(reason.to_string())
}

/// Returns the first `bytes` of the buffer. It never shrinks, because growing it again would fill it with zeros.
fn room(buffer: &mut Vec<u8>, bytes: usize) -> &mut [u8] {
    if buffer.len() < bytes {
        *buffer = vec![0; bytes];
    }
    &mut buffer[..bytes]
}

/// A stream may have only one member: librdkafka skips the records of further ones without an error.
fn decode_gzip(member: &mut GzDecoder<&[u8]>, out: &mut [u8]) -> Result<usize, Fault> {
    match member.read(out).map_err(corrupt)? {
        0 if !member.get_ref().is_empty() => Err(corrupt("bytes follow the first member")),
        count => Ok(count),
    }
}

enum Source<'a> {
    Plain(&'a [u8]),
    Gzip(Box<GzDecoder<&'a [u8]>>),
    Snappy(snappy::Blocks<'a>),
    Lz4(lz4::Frame<'a>),
    Zstd(zstandard::Frames<'a>),
}

/// The decompressed bytes of one batch. Uncompressed bytes are a single chunk, and are not copied.
pub(crate) struct Chunks<'a> {
    source: Source<'a>,
    compression: Compression,
    decoder: &'a mut Decoder,
    limits: DecodeLimits,
    /// The unread part of the current chunk.
    at: usize,
    end: usize,
    total_bytes: usize,
}

impl<'a> Chunks<'a> {
    pub(crate) fn new(
        compression: Compression,
        bytes: &'a [u8],
        decoder: &'a mut Decoder,
        limits: DecodeLimits,
    ) -> Self {
        let (source, end) = match compression {
            Compression::None => (Source::Plain(bytes), bytes.len()),
            Compression::Gzip => (Source::Gzip(Box::new(GzDecoder::new(bytes))), 0),
            Compression::Snappy => (Source::Snappy(snappy::Blocks::new(bytes)), 0),
            Compression::Lz4 => (Source::Lz4(lz4::Frame::new(bytes)), 0),
            Compression::Zstd => (Source::Zstd(zstandard::Frames::new(bytes)), 0),
        };
        Self { source, compression, decoder, limits, at: 0, end, total_bytes: end }
    }

    pub(crate) fn limits(&self) -> DecodeLimits {
        self.limits
    }

    /// The size of all chunks so far.
    pub(crate) fn total_bytes(&self) -> usize {
        self.total_bytes
    }

    /// Returns the unread bytes of the current chunk, or else the next chunk. They are empty only at the end.
    #[inline]
    pub(crate) fn peek(&mut self) -> Result<&[u8], CompressionError> {
        if self.at == self.end {
            self.decode()?;
        }
        let chunk = if let Source::Plain(bytes) = self.source { bytes } else { &self.decoder.chunk[..] };
        Ok(&chunk[self.at..self.end])
    }

    /// Moves past bytes that [`Chunks::peek`] has returned.
    #[inline]
    pub(crate) fn advance(&mut self, bytes: usize) {
        self.at += bytes;
    }

    /// Passes the next bytes to `sink` in pieces, at most `bytes` of them. Returns their number.
    pub(crate) fn copy(
        &mut self,
        bytes: usize,
        mut sink: impl FnMut(&[u8]) -> Result<(), CompressionError>,
    ) -> Result<usize, CompressionError> {
        let mut left = bytes;
        while left > 0 {
            let chunk = self.peek()?;
            let count = chunk.len().min(left);
            if count == 0 {
                break;
            }
            sink(&chunk[..count])?;
            self.advance(count);
            left -= count;
        }
        Ok(bytes - left)
    }

    fn decode(&mut self) -> Result<(), CompressionError> {
        let (Decoder { chunk, zstd, decompressed_bytes }, memory) =
            (&mut *self.decoder, self.limits.memory_bytes);
        let decoded = match &mut self.source {
            Source::Plain(_) => return Ok(()),
            Source::Gzip(member) => decode_gzip(member, room(chunk, CHUNK_BYTES)),
            Source::Snappy(blocks) => blocks.decode(chunk, memory),
            Source::Lz4(frame) => frame.decode(chunk, memory),
            Source::Zstd(frames) => {
                frames.decode(zstd.get_or_insert_default(), room(chunk, CHUNK_BYTES), memory)
            }
        };
        let count = decoded.map_err(|fault| match fault {
            Fault::Corrupt(reason) => CompressionError::Corrupt { name: self.compression.name(), reason },
            Fault::Memory => CompressionError::Memory(memory),
        })?;
        (self.at, self.end) = (0, count);
        self.total_bytes += count;
        *decompressed_bytes += count as u64;
        if self.total_bytes > self.limits.records_bytes {
            return Err(CompressionError::TooLarge(self.limits.records_bytes));
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests;
