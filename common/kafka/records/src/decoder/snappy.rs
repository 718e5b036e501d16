//! Snappy in the framing of xerial's snappy-java, or a single block without framing, which some clients send.

use super::{Fault, corrupt, room};
use crate::compression::{XERIAL_HEADER, XERIAL_MAGIC};
use klamm_types::Buf;

/// Three bytes of a block copy at most 64.
const RATIO_MAX: usize = 22;

pub(super) struct Blocks<'a> {
    rest: &'a [u8],
    /// True after the header of the framing.
    is_framed: bool,
}

impl<'a> Blocks<'a> {
    pub(super) fn new(bytes: &'a [u8]) -> Self {
        Self { rest: bytes, is_framed: false }
    }

    /// Decodes the next block that is not empty, and returns its size. Returns 0 at the end.
    pub(super) fn decode(&mut self, chunk: &mut Vec<u8>, memory_bytes: usize) -> Result<usize, Fault> {
        while let Some(block) = self.next_block()? {
            let length = snap::raw::decompress_len(block).map_err(corrupt)?;
            if length > block.len() * RATIO_MAX {
                return Err(corrupt("a block claims more bytes than it can hold"));
            }
            if length > memory_bytes {
                return Err(Fault::Memory);
            }
            let count = snap::raw::Decoder::new().decompress(block, room(chunk, length)).map_err(corrupt)?;
            if count > 0 {
                return Ok(count);
            }
        }
        Ok(0)
    }

    fn next_block(&mut self) -> Result<Option<&'a [u8]>, Fault> {
        let truncated = || corrupt("a block is truncated");
        if !self.is_framed && self.rest.starts_with(&XERIAL_HEADER[..XERIAL_MAGIC]) {
            let mut versions =
                &self.rest.split_off(..XERIAL_HEADER.len()).ok_or_else(truncated)?[XERIAL_MAGIC..];
            if versions.get_i32() < 1 {
                return Err(corrupt("the framing has a version below 1"));
            }
            self.is_framed = true;
        }
        if self.rest.is_empty() {
            return Ok(None);
        }
        let length = match self.is_framed {
            true => self.rest.try_get_u32().map_err(|_| truncated())? as usize,
            false => self.rest.len(),
        };
        self.rest.split_off(..length).map(Some).ok_or_else(truncated)
    }
}
