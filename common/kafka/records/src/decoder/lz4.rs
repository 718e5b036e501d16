//! The frame format of LZ4. The library's reader of frames does not fit: it allocates its buffers for each frame, and
//! accepts linked blocks and a missing end, which Kafka's Java client cannot read.

use super::{Fault, corrupt, room};
use std::hash::Hasher;
use twox_hash::XxHash32;

const MAGIC: u32 = 0x184d_2204;
const BLOCK_CHECKSUMS: u8 = 0x10;
const CONTENT_SIZE: u8 = 0x08;
const CONTENT_CHECKSUM: u8 = 0x04;
/// The other flags: version 1, independent blocks, no dictionary.
const FIXED_FLAGS: u8 = 0x60;
/// The bit of a block's size that marks it as uncompressed.
const STORED: u32 = 1 << 31;
/// One byte of a block extends a match by at most this many bytes.
const RATIO_MAX: usize = 255;

enum Stage {
    Header,
    Blocks,
    End,
}

pub(super) struct Frame<'a> {
    rest: &'a [u8],
    stage: Stage,
    flags: u8,
    block_bytes_max: usize,
    declared_bytes: Option<u64>,
    content_bytes: u64,
    content_hash: XxHash32,
}

impl<'a> Frame<'a> {
    pub(super) fn new(bytes: &'a [u8]) -> Self {
        Self {
            rest: bytes,
            stage: Stage::Header,
            flags: 0,
            block_bytes_max: 0,
            declared_bytes: None,
            content_bytes: 0,
            content_hash: XxHash32::with_seed(0),
        }
    }

    /// Decodes the next block that is not empty, and returns its size. Returns 0 at the end.
    pub(super) fn decode(&mut self, chunk: &mut Vec<u8>, memory_bytes: usize) -> Result<usize, Fault> {
        loop {
            match self.stage {
                Stage::Header => self.read_header()?,
                Stage::Blocks => match u32::from_le_bytes(self.array()?) {
                    0 => self.read_end()?,
                    size => match self.read_block(size, chunk, memory_bytes)? {
                        0 => {}
                        count => return Ok(count),
                    },
                },
                Stage::End => return Ok(0),
            }
        }
    }

    fn take(&mut self, bytes: usize) -> Result<&'a [u8], Fault> {
        self.rest.split_off(..bytes).ok_or_else(|| corrupt("the frame is truncated"))
    }

    fn array<const N: usize>(&mut self) -> Result<[u8; N], Fault> {
        Ok(self.take(N)?.try_into().expect("N bytes were taken"))
    }

    fn read_header(&mut self) -> Result<(), Fault> {
        if u32::from_le_bytes(self.array()?) != MAGIC {
            return Err(corrupt("it does not begin with a frame"));
        }
        let descriptor = self.rest;
        let [flags, block_size] = self.array()?;
        if flags & !(BLOCK_CHECKSUMS | CONTENT_SIZE | CONTENT_CHECKSUM) != FIXED_FLAGS {
            return Err(corrupt("the frame must have version 1, independent blocks and no dictionary"));
        }
        if !matches!(block_size, 0x40 | 0x50 | 0x60 | 0x70) {
            return Err(corrupt("the frame has an unknown block size"));
        }
        if flags & CONTENT_SIZE != 0 {
            self.declared_bytes = Some(u64::from_le_bytes(self.array()?));
        }
        let hash = XxHash32::oneshot(0, &descriptor[..descriptor.len() - self.rest.len()]);
        if self.array()? != [(hash >> 8) as u8] {
            return Err(corrupt("the checksum of the frame's header is wrong"));
        }
        (self.flags, self.block_bytes_max) = (flags, 1 << (8 + 2 * (block_size >> 4)));
        self.stage = Stage::Blocks;
        Ok(())
    }

    fn read_block(&mut self, size: u32, chunk: &mut Vec<u8>, memory_bytes: usize) -> Result<usize, Fault> {
        let block = self.take((size & !STORED) as usize)?;
        if block.is_empty() || block.len() > self.block_bytes_max {
            return Err(corrupt("a block is empty or larger than the frame allows"));
        }
        if self.flags & BLOCK_CHECKSUMS != 0
            && u32::from_le_bytes(self.array()?) != XxHash32::oneshot(0, block)
        {
            return Err(corrupt("the checksum of a block is wrong"));
        }
        let is_stored = size & STORED != 0;
        let most = if is_stored { block.len() } else { self.block_bytes_max.min(block.len() * RATIO_MAX) };
        if most > memory_bytes {
            return Err(Fault::Memory);
        }
        let out = room(chunk, most);
        let count = if is_stored {
            out.copy_from_slice(block);
            block.len()
        } else {
            lz4_flex::block::decompress_into(block, out).map_err(corrupt)?
        };
        self.content_bytes += count as u64;
        if self.flags & CONTENT_CHECKSUM != 0 {
            self.content_hash.write(&out[..count]);
        }
        Ok(count)
    }

    fn read_end(&mut self) -> Result<(), Fault> {
        if self.flags & CONTENT_CHECKSUM != 0
            && u32::from_le_bytes(self.array()?) != self.content_hash.finish_32()
        {
            return Err(corrupt("the checksum of the content is wrong"));
        }
        // the reference library takes a size of 0 for an unknown one
        if self.declared_bytes.is_some_and(|declared| declared != 0 && declared != self.content_bytes) {
            return Err(corrupt("the content has another size than the frame's header says"));
        }
        if !self.rest.is_empty() {
            return Err(corrupt("bytes follow the frame"));
        }
        self.stage = Stage::End;
        Ok(())
    }
}
