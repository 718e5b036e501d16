//! Large reads for a reader that asks for little at a time. rustls asks for 4 KiB, which would cost four system calls
//! for each TLS record.

use klamm_world::ByteStream;
use std::{
    io,
    pin::{Pin, pin},
    task::{Context, Poll, ready},
};
use tokio::io::{AsyncRead, AsyncReadExt, ReadBuf};

/// The most that a connection holds outside of the memory budget. An idle connection holds nothing.
const READ_BYTES: usize = 64 << 10;

pub(crate) struct ReadAhead {
    stream: Box<dyn ByteStream>,
    bytes: Vec<u8>,
    /// The number of `bytes` that the reader has got.
    taken: usize,
}

impl ReadAhead {
    pub(crate) fn new(stream: Box<dyn ByteStream>) -> Self {
        Self { stream, bytes: Vec::new(), taken: 0 }
    }
}

impl AsyncRead for ReadAhead {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let this = &mut *self;
        if this.bytes.is_empty() {
            let mut bytes = Vec::with_capacity(READ_BYTES);
            ready!(pin!(this.stream.read_buf(&mut bytes)).poll(context))?;
            this.bytes = bytes;
        }
        let end = this.bytes.len().min(this.taken + buffer.remaining());
        buffer.put_slice(&this.bytes[this.taken..end]);
        this.taken = end;
        if end == this.bytes.len() {
            (this.bytes, this.taken) = (Vec::new(), 0);
        }
        Poll::Ready(Ok(()))
    }
}
