//! Frames of Zstandard (RFC 8878).

use super::{Fault, corrupt};
use zstd::zstd_safe::{DCtx, InBuffer, OutBuffer, ResetDirective, get_error_name};

/// The flag of a frame whose window is its whole content.
const SINGLE_SEGMENT: u8 = 0x20;

pub(super) struct Frames<'a> {
    rest: &'a [u8],
    /// `None` between two frames.
    frame: Option<Frame>,
}

struct Frame {
    window_bytes: u64,
    content_bytes: u64,
}

impl<'a> Frames<'a> {
    pub(super) fn new(bytes: &'a [u8]) -> Self {
        Self { rest: bytes, frame: None }
    }

    /// Decodes the next bytes, and returns their number. Returns 0 at the end.
    pub(super) fn decode(
        &mut self,
        context: &mut DCtx<'_>,
        out: &mut [u8],
        memory_bytes: usize,
    ) -> Result<usize, Fault> {
        let failed = |code| corrupt(get_error_name(code));
        loop {
            let frame = match &mut self.frame {
                Some(frame) => frame,
                None if self.rest.is_empty() => return Ok(0),
                none => {
                    context.reset(ResetDirective::SessionOnly).map_err(failed)?; // an earlier batch may have failed
                    none.insert(Frame { window_bytes: window_bytes(self.rest), content_bytes: 0 })
                }
            };
            let (mut input, mut output) = (InBuffer::around(self.rest), OutBuffer::around(&mut *out));
            let wanted = context.decompress_stream(&mut output, &mut input).map_err(failed)?;
            let (read, count) = (input.pos(), output.pos());
            self.rest = &self.rest[read..];
            frame.content_bytes += count as u64;
            // Encoders that stream declare a large window for any content. Only the part that is written takes memory.
            if frame.window_bytes.min(frame.content_bytes) > memory_bytes as u64 {
                return Err(Fault::Memory);
            }
            if wanted == 0 {
                self.frame = None;
            } else if read == 0 && count == 0 {
                return Err(corrupt("a frame is truncated"));
            }
            if count > 0 {
                return Ok(count);
            }
        }
    }
}

/// The window in the header of a frame (section 3.1.1.1.2).
fn window_bytes(frame: &[u8]) -> u64 {
    match frame {
        [_, _, _, _, flags, window, ..] if flags & SINGLE_SEGMENT == 0 => {
            let base = 1u64 << (10 + (window >> 3));
            base + base / 8 * u64::from(window & 7)
        }
        _ => u64::MAX,
    }
}
