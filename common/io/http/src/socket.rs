//! A socket of tokio as a listener of `World`, for programs that bind by rules of their own.

use klamm_types::FileSlice;
use klamm_world::{BoxFuture, ByteSink, Connection, Listener};
use std::{
    io,
    net::SocketAddr,
    pin::Pin,
    task::{Context, Poll},
};
use tokio::{
    io::AsyncWrite,
    net::{TcpListener, tcp::OwnedWriteHalf},
};

pub struct Socket<'a>(pub &'a TcpListener);

impl Listener for Socket<'_> {
    fn accept(&mut self) -> BoxFuture<'_, io::Result<Connection>> {
        Box::pin(async {
            let (stream, peer) = self.0.accept().await?;
            let _ = stream.set_nodelay(true); // fails if the peer has gone
            let (stream, sink) = stream.into_split();
            Ok(Connection { peer, stream: Box::new(stream), sink: Box::new(Sink(sink)) })
        })
    }

    fn local_address(&self) -> io::Result<SocketAddr> {
        self.0.local_addr()
    }
}

struct Sink(OwnedWriteHalf);

impl AsyncWrite for Sink {
    fn poll_write(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.0).poll_write(context, bytes)
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.0).poll_flush(context)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.0).poll_shutdown(context)
    }
}

impl ByteSink for Sink {
    /// Only Kafka's protocol sends ranges of files.
    fn poll_send_file(self: Pin<&mut Self>, _: &mut Context<'_>, _: &FileSlice) -> Poll<io::Result<usize>> {
        Poll::Ready(Err(io::ErrorKind::Unsupported.into()))
    }
}
