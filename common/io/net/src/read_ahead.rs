//! Large reads for a reader that asks for little at a time. rustls asks for 4 KiB, which would cost four system calls
//! for each TLS record.

use klamm_world::ByteStream;
use std::{
    cell::Cell,
    io,
    pin::{Pin, pin},
    task::{Context, Poll},
};
use tokio::io::{AsyncRead, AsyncReadExt, ReadBuf};

/// The most that a connection holds outside of the memory budget. An idle connection holds nothing.
const READ_BYTES: usize = 64 << 10;

thread_local! {
    /// An empty buffer for the next read of any connection.
    static SPARE: Cell<Vec<u8>> = const { Cell::new(Vec::new()) };
}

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
            let mut bytes = SPARE.take();
            bytes.reserve_exact(READ_BYTES);
            if pin!(this.stream.read_buf(&mut bytes)).poll(context)?.is_pending() {
                SPARE.set(bytes);
                return Poll::Pending;
            }
            this.bytes = bytes;
        }
        let end = this.bytes.len().min(this.taken + buffer.remaining());
        buffer.put_slice(&this.bytes[this.taken..end]);
        this.taken = end;
        if end == this.bytes.len() {
            this.bytes.clear();
            this.taken = 0;
            SPARE.set(std::mem::take(&mut this.bytes));
        }
        Poll::Ready(Ok(()))
    }
}
