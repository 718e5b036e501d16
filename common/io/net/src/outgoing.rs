//! The responses of a connection that are ready at the same time. They share a system call, a TLS record and a packet.

use crate::{Counters, limits::count, send::send_all};
use futures::future::{FusedFuture, FutureExt, maybe_done};
use klamm_types::{Chunk, chunks_len};
use klamm_world::ByteSink;
use std::{
    future::poll_fn,
    io,
    pin::pin,
    task::{Poll, ready},
};

/// One TLS record. No budget counts these bytes.
const GATHERED_BYTES_MAX: usize = 16 << 10;

pub(crate) struct Outgoing<'a> {
    sink: &'a mut dyn ByteSink,
    counters: &'a Counters,
    chunks: Vec<Chunk>,
    bytes: usize,
}

impl<'a> Outgoing<'a> {
    pub(crate) fn new(sink: &'a mut dyn ByteSink, counters: &'a Counters) -> Self {
        Self { sink, counters, chunks: Vec::new(), bytes: 0 }
    }

    /// Adds a response. A small one is sent by the next call of [`Self::flush`] or [`Self::flush_unless_ready`].
    pub(crate) async fn push(&mut self, mut response: Vec<Chunk>) -> io::Result<()> {
        self.bytes += chunks_len(&response);
        if self.chunks.is_empty() {
            self.chunks = response;
        } else {
            self.chunks.append(&mut response);
        }

        if self.bytes >= GATHERED_BYTES_MAX { self.flush().await } else { Ok(()) }
    }

    pub(crate) async fn flush(&mut self) -> io::Result<()> {
        let chunks = std::mem::take(&mut self.chunks);
        if !chunks.is_empty() {
            send_all(self.sink, &chunks).await?;
            count(&self.counters.sent_bytes, std::mem::take(&mut self.bytes) as u64);
        }
        Ok(())
    }

    /// Returns the result of `next`. If that must wait, the gathered responses do not wait with it.
    ///
    /// `next` goes on during the flush. It may have a place in the queue of a lock by then, which a client that does not
    /// read would keep forever.
    pub(crate) async fn flush_unless_ready<T>(&mut self, next: impl Future<Output = T>) -> io::Result<T> {
        let (mut next, mut flush) = (pin!(maybe_done(next)), pin!(self.flush().fuse()));
        let mut has_waited = false;

        poll_fn(|context| {
            has_waited |= next.as_mut().poll(context).is_pending();
            if has_waited && !flush.is_terminated() {
                ready!(flush.as_mut().poll(context))?;
            }
            next.as_mut().take_output().map_or(Poll::Pending, |output| Poll::Ready(Ok(output)))
        })
        .await
    }
}
