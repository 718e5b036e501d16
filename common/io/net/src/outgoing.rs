//! The responses of a connection that are ready at the same time. They share a system call, a TLS record and a packet.

use crate::{Counters, limits::count, send::send_all};
use futures::future::{join, poll_immediate};
use klamm_types::{Chunk, chunks_len};
use klamm_world::ByteSink;
use std::{io, pin::pin};

/// One TLS record. No budget counts these bytes.
const GATHERED_BYTES_MAX: usize = 16 << 10;

pub(crate) struct Outgoing<'a> {
    sink: &'a mut dyn ByteSink,
    counters: &'a Counters,
    chunks: Vec<Chunk>,
}

impl<'a> Outgoing<'a> {
    pub(crate) fn new(sink: &'a mut dyn ByteSink, counters: &'a Counters) -> Self {
        Self { sink, counters, chunks: Vec::new() }
    }

    /// Adds a response. A small one is sent by the next call of [`Self::flush`] or [`Self::flush_unless_ready`].
    pub(crate) async fn push(&mut self, mut response: Vec<Chunk>) -> io::Result<()> {
        if self.chunks.is_empty() {
            self.chunks = response;
        } else {
            self.chunks.append(&mut response);
        }

        if chunks_len(&self.chunks) >= GATHERED_BYTES_MAX { self.flush().await } else { Ok(()) }
    }

    pub(crate) async fn flush(&mut self) -> io::Result<()> {
        let chunks = std::mem::take(&mut self.chunks);
        if !chunks.is_empty() {
            send_all(self.sink, &chunks).await?;
            count(&self.counters.sent_bytes, chunks_len(&chunks) as u64);
        }
        Ok(())
    }

    /// Returns the result of `next`. If that must wait, the gathered responses do not wait with it.
    ///
    /// `next` goes on during the flush. It may have a place in the queue of a lock by then, which a client that does
    /// not read would keep forever. It also finishes if the flush fails, so that no request is left half done.
    pub(crate) async fn flush_unless_ready<T>(&mut self, next: impl Future<Output = T>) -> io::Result<T> {
        let mut next = pin!(next);
        if self.chunks.is_empty() {
            return Ok(next.await);
        }
        if let Some(output) = poll_immediate(next.as_mut()).await {
            return Ok(output);
        }

        let (flushed, output) = join(self.flush(), next).await;
        flushed.map(|()| output)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures::{FutureExt, channel::oneshot};
    use klamm_types::{Bytes, FileSlice};
    use std::{
        cell::Cell,
        future::pending,
        io::IoSlice,
        pin::Pin,
        task::{Context, Poll},
    };

    enum Socket {
        /// Has the bytes of each write.
        Open(Vec<Vec<u8>>),
        Full,
        Reset,
    }

    impl tokio::io::AsyncWrite for Socket {
        fn poll_write(
            self: Pin<&mut Self>,
            context: &mut Context<'_>,
            bytes: &[u8],
        ) -> Poll<io::Result<usize>> {
            self.poll_write_vectored(context, &[IoSlice::new(bytes)])
        }

        fn poll_write_vectored(
            mut self: Pin<&mut Self>,
            _: &mut Context<'_>,
            pieces: &[IoSlice<'_>],
        ) -> Poll<io::Result<usize>> {
            let bytes = Vec::from_iter(pieces.iter().flat_map(|piece| piece.iter().copied()));
            match &mut *self {
                Self::Open(writes) => writes.push(bytes.clone()),
                Self::Full => return Poll::Pending,
                Self::Reset => return Poll::Ready(Err(io::ErrorKind::ConnectionReset.into())),
            }
            Poll::Ready(Ok(bytes.len()))
        }

        fn poll_flush(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
            Poll::Ready(Ok(()))
        }

        fn poll_shutdown(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
            Poll::Ready(Ok(()))
        }
    }

    impl ByteSink for Socket {
        fn poll_send_file(
            self: Pin<&mut Self>,
            _: &mut Context<'_>,
            _: &FileSlice,
        ) -> Poll<io::Result<usize>> {
            unreachable!("the responses are in memory")
        }
    }

    fn response(text: &'static str) -> Vec<Chunk> {
        vec![Chunk::Bytes(Bytes::from_static(text.as_bytes()))]
    }

    #[test]
    fn ready_responses_share_a_write_that_does_not_wait_for_the_next() {
        let (mut socket, counters) = (Socket::Open(Vec::new()), Counters::default());
        let mut outgoing = Outgoing::new(&mut socket, &counters);

        let writing = async {
            for text in ["a", "b"] {
                let ready = outgoing.flush_unless_ready(async { response(text) }).await?;
                outgoing.push(ready).await?;
            }
            outgoing.flush_unless_ready(pending::<()>()).await
        };

        assert!(writing.now_or_never().is_none());
        assert!(matches!(socket, Socket::Open(writes) if writes == [b"ab"]));
    }

    #[test]
    fn a_request_finishes_although_the_response_before_it_cannot_be_sent() {
        for (mut socket, fails) in [(Socket::Full, false), (Socket::Reset, true)] {
            let (counters, is_finished) = (Counters::default(), Cell::new(false));
            let mut outgoing = Outgoing::new(&mut socket, &counters);
            outgoing.push(response("a")).now_or_never().unwrap().unwrap();

            let (go_on, waiting) = oneshot::channel();
            let request = async { is_finished.set(waiting.await.is_ok()) };
            let mut writing = pin!(outgoing.flush_unless_ready(request));
            assert!(writing.as_mut().now_or_never().is_none());

            go_on.send(()).unwrap();
            assert_eq!(writing.now_or_never().is_some_and(|result| result.is_err()), fails);
            assert!(is_finished.get());
        }
    }
}
