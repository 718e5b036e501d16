//! Compression as a stream, in formats that all of Kafka's clients read.

use crate::{Compression, CompressionError, compression::XERIAL_HEADER};
use flate2::write::GzEncoder;
use lz4_flex::frame::{BlockSize, FrameEncoder, FrameInfo};
use std::io::{self, Write};

/// Block size of snappy-java.
const XERIAL_BLOCK_BYTES: usize = 32 * 1024;

/// A window of 2 MiB, as at the default level. The tables of the highest levels grow with it, to hundreds of MiB.
const ZSTD_WINDOW_LOG: u32 = 21;

const INFALLIBLE: &str = "encoders fail only if their output fails, and a Vec cannot";

/// A compression with its level.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Encoding {
    pub compression: Compression,
    /// The level of gzip or zstd. `None` is the default.
    pub level: Option<i32>,
}

impl From<Compression> for Encoding {
    fn from(compression: Compression) -> Self {
        Self { compression, level: None }
    }
}

enum Sink {
    Plain(Vec<u8>),
    Gzip(Box<GzEncoder<Vec<u8>>>),
    Snappy(Box<Xerial>),
    Lz4(Box<FrameEncoder<Vec<u8>>>),
    Zstd(zstd::Encoder<'static, Vec<u8>>),
}

pub(crate) struct Encoder {
    sink: Sink,
    output_bytes_max: usize,
}

impl Encoder {
    /// `input_bytes` must be exact. It lets zstd fit its tables to a small input, and tell the size to readers.
    pub(crate) fn new(encoding: Encoding, input_bytes: usize, output_bytes_max: usize) -> Self {
        let sink = match encoding.compression {
            Compression::None => Sink::Plain(Vec::with_capacity(input_bytes.min(output_bytes_max))),
            Compression::Gzip => {
                let level =
                    encoding.level.and_then(|level| u32::try_from(level).ok()).filter(|level| *level <= 9);
                let level = level.map_or_else(flate2::Compression::default, flate2::Compression::new);
                Sink::Gzip(Box::new(GzEncoder::new(Vec::new(), level)))
            }
            Compression::Snappy => Sink::Snappy(Box::new(Xerial {
                encoder: snap::raw::Encoder::new(),
                block: Vec::new(),
                out: XERIAL_HEADER.to_vec(),
            })),
            // the default is independent blocks, the only kind that Kafka's Java client reads
            Compression::Lz4 => {
                let info = FrameInfo::new().block_size(BlockSize::Max64KB);
                Sink::Lz4(Box::new(FrameEncoder::with_frame_info(info, Vec::new())))
            }
            Compression::Zstd => {
                Sink::Zstd(zstd_encoder(encoding.level, input_bytes).expect("zstd clamps levels"))
            }
        };
        Self { sink, output_bytes_max }
    }

    /// Fails as soon as the output exceeds its limit.
    pub(crate) fn write(&mut self, bytes: &[u8]) -> Result<(), CompressionError> {
        let written = match &mut self.sink {
            Sink::Plain(out) => out.write_all(bytes).map(|()| out.len()),
            Sink::Gzip(encoder) => encoder.write_all(bytes).map(|()| encoder.get_ref().len()),
            Sink::Snappy(encoder) => encoder.write_all(bytes).map(|()| encoder.out.len()),
            Sink::Lz4(encoder) => encoder.write_all(bytes).map(|()| encoder.get_ref().len()),
            Sink::Zstd(encoder) => encoder.write_all(bytes).map(|()| encoder.get_ref().len()),
        };
        check_size(written.expect(INFALLIBLE), self.output_bytes_max)
    }

    pub(crate) fn finish(self) -> Result<Vec<u8>, CompressionError> {
        let out = match self.sink {
            Sink::Plain(out) => Ok(out),
            Sink::Gzip(encoder) => encoder.finish(),
            Sink::Snappy(mut encoder) => encoder.end_block().map(|()| encoder.out),
            Sink::Lz4(encoder) => encoder.finish().map_err(io::Error::other),
            Sink::Zstd(encoder) => encoder.finish(),
        };
        let out = out.expect(INFALLIBLE);
        check_size(out.len(), self.output_bytes_max).map(|()| out)
    }
}

fn check_size(bytes: usize, max: usize) -> Result<(), CompressionError> {
    if bytes > max { Err(CompressionError::Output(max)) } else { Ok(()) }
}

fn zstd_encoder(level: Option<i32>, input_bytes: usize) -> io::Result<zstd::Encoder<'static, Vec<u8>>> {
    let mut encoder = zstd::Encoder::new(Vec::new(), level.unwrap_or(zstd::DEFAULT_COMPRESSION_LEVEL))?;
    encoder.window_log(ZSTD_WINDOW_LOG)?;
    encoder.set_pledged_src_size(Some(input_bytes as u64))?;
    Ok(encoder)
}

/// Snappy in the framing of xerial's snappy-java.
struct Xerial {
    encoder: snap::raw::Encoder,
    block: Vec<u8>,
    out: Vec<u8>,
}

impl Xerial {
    fn write_all(&mut self, mut bytes: &[u8]) -> io::Result<()> {
        while !bytes.is_empty() {
            let (piece, rest) = bytes.split_at(bytes.len().min(XERIAL_BLOCK_BYTES - self.block.len()));
            self.block.extend_from_slice(piece);
            bytes = rest;
            if self.block.len() == XERIAL_BLOCK_BYTES {
                self.end_block()?;
            }
        }
        Ok(())
    }

    fn end_block(&mut self) -> io::Result<()> {
        if !self.block.is_empty() {
            let compressed = self.encoder.compress_vec(&self.block)?;
            self.out.extend_from_slice(&(compressed.len() as u32).to_be_bytes());
            self.out.extend_from_slice(&compressed);
            self.block.clear();
        }
        Ok(())
    }
}

/// Compresses `bytes` at the default level.
#[must_use]
pub fn compress(compression: Compression, bytes: &[u8]) -> Vec<u8> {
    let mut encoder = Encoder::new(compression.into(), bytes.len(), usize::MAX);
    encoder.write(bytes).and_then(|()| encoder.finish()).expect("the output has no limit")
}
