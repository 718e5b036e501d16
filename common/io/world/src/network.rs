//! Sockets: byte streams that can also send ranges of files.

use crate::BoxFuture;
use klamm_types::FileSlice;
use std::{
    io,
    net::SocketAddr,
    pin::Pin,
    task::{Context, Poll},
};
use tokio::io::{AsyncRead, AsyncWrite};

pub trait Network: Send + Sync {
    /// Listens on `address`. Port 0 selects a free port.
    fn listen(&self, address: SocketAddr) -> io::Result<Box<dyn Listener>>;
    /// Listens on `address`, to which `host` resolves. For `localhost`, the real network also listens on ::1.
    fn listen_as(&self, _host: &str, address: SocketAddr) -> io::Result<Box<dyn Listener>> {
        self.listen(address)
    }
    /// Resolves `host`, a name or an address, to an address on which [`Network::listen`] can listen.
    fn resolve(&self, host: &str, port: u16) -> BoxFuture<'static, io::Result<SocketAddr>>;
    /// Connects to `host:port`. `host` is a name or an address.
    fn connect(&self, host: &str, port: u16) -> BoxFuture<'static, io::Result<Connection>>;
}

/// A listening socket. Dropping it closes it.
pub trait Listener: Send {
    /// Waits for the next connection.
    fn accept(&mut self) -> BoxFuture<'_, io::Result<Connection>>;
    fn local_address(&self) -> io::Result<SocketAddr>;
}

/// An open connection, with its two directions as separate objects. Dropping both closes it.
pub struct Connection {
    pub peer: SocketAddr,
    pub stream: Box<dyn ByteStream>,
    pub sink: Box<dyn ByteSink>,
}

/// Bytes from the peer.
pub trait ByteStream: AsyncRead + Send + Unpin {}
impl<T: AsyncRead + Send + Unpin> ByteStream for T {}

/// Bytes to the peer.
pub trait ByteSink: AsyncWrite + Send + Unpin {
    /// Sends at most `slice.length` bytes of a file, and returns their number. It is 0 only if the file is shorter.
    fn poll_send_file(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
        slice: &FileSlice,
    ) -> Poll<io::Result<usize>>;
    /// While `cork` is true, the socket may delay data (`TCP_CORK`), so that a response of several pieces becomes one
    /// packet and wakes the peer once.
    fn set_cork(&mut self, _cork: bool) {}
}
