//! TCP.

use super::{localhost, platform};
use crate::{BoxFuture, ByteSink, Connection, Listener, Network};
use klamm_types::FileSlice;
use std::{
    io,
    net::{Ipv4Addr, Ipv6Addr, SocketAddr},
    pin::Pin,
    task::{Context, Poll, ready},
};
use tokio::{
    io::AsyncWrite,
    net::{TcpListener, TcpStream, lookup_host, tcp::OwnedWriteHalf},
};

/// Maximum number of connections that wait to be accepted. After a restart all clients reconnect, and must not be
/// refused.
const BACKLOG: i32 = 1024;

pub(super) struct RealNetwork;

struct RealListener {
    listener: TcpListener,
    /// The requested host, and the actual port.
    address: SocketAddr,
}

struct RealSink(OwnedWriteHalf);

impl Network for RealNetwork {
    fn listen(&self, address: SocketAddr) -> io::Result<Box<dyn Listener>> {
        let listener = listen(address)?;
        let address = SocketAddr::new(address.ip(), listener.local_addr()?.port());
        Ok(Box::new(RealListener { listener, address }))
    }

    fn listen_as(&self, host: &str, address: SocketAddr) -> io::Result<Box<dyn Listener>> {
        if localhost::is_name(host) { localhost::listen(address.port()) } else { self.listen(address) }
    }

    fn resolve(&self, host: &str, port: u16) -> BoxFuture<'static, io::Result<SocketAddr>> {
        if localhost::is_name(host) {
            // A minimal image may have no hosts file.
            return Box::pin(std::future::ready(Ok((Ipv4Addr::LOCALHOST, port).into())));
        }

        let host = host.to_owned();
        Box::pin(async move {
            let addresses: Vec<SocketAddr> = lookup_host((host.as_str(), port)).await?.collect();
            // as in Java, an IPv4 address is preferred
            let preferred = addresses.iter().find(|address| address.is_ipv4()).or(addresses.first());
            preferred.copied().ok_or_else(|| io::Error::new(io::ErrorKind::NotFound, "it has no address"))
        })
    }

    fn connect(&self, host: &str, port: u16) -> BoxFuture<'static, io::Result<Connection>> {
        let host = host.to_owned();
        Box::pin(async move {
            let mut addresses: Vec<SocketAddr> = lookup_host((host.as_str(), port)).await?.collect();
            if cfg!(windows) {
                // `localhost` is ::1 first, and Windows takes two seconds to report that nothing listens there.
                addresses.sort_by_key(SocketAddr::is_ipv6);
            }

            connection(TcpStream::connect(&addresses[..]).await?)
        })
    }
}

/// Listens on an address. As in Java, `0.0.0.0` stands for all addresses, also those of IPv6 if the host has it.
///
/// # Errors
/// Fails if the address is in use or does not belong to this host.
pub fn listen(address: SocketAddr) -> io::Result<TcpListener> {
    let socket = bind(address)?;
    socket.listen(BACKLOG)?;
    TcpListener::from_std(socket.into())
}

fn bind(address: SocketAddr) -> io::Result<socket2::Socket> {
    let bind_to = |address: SocketAddr| {
        let domain = socket2::Domain::for_address(address);
        let socket = socket2::Socket::new(domain, socket2::Type::STREAM, None)?;
        socket.set_nonblocking(true)?;

        // A restarted broker must get its port while old connections are closing. Windows allows that anyway, and there
        // the option would take the port of a program that runs.
        socket.set_reuse_address(cfg!(unix))?;
        if address.is_ipv6() {
            socket.set_only_v6(false)?;
        }
        socket.bind(&address.into())?;
        io::Result::Ok(socket)
    };
    if address.ip().is_unspecified() {
        return match bind_to((Ipv6Addr::UNSPECIFIED, address.port()).into()) {
            // Other systems would give us the IPv4 half of a port on which another broker listens.
            Err(error) if cfg!(target_os = "linux") || error.kind() != io::ErrorKind::AddrInUse => {
                bind_to(address)
            }
            bound => bound,
        };
    }
    bind_to(address)
}

impl Listener for RealListener {
    fn accept(&mut self) -> BoxFuture<'_, io::Result<Connection>> {
        Box::pin(async {
            let (stream, _) = self.listener.accept().await?;
            connection(stream)
        })
    }

    fn local_address(&self) -> io::Result<SocketAddr> {
        Ok(self.address)
    }
}

fn connection(stream: TcpStream) -> io::Result<Connection> {
    stream.set_nodelay(true)?; // responses are written as a whole, so that there is nothing to wait for
    let mut peer = stream.peer_addr()?;
    peer.set_ip(peer.ip().to_canonical()); // an IPv4 client of a dual-stack socket
    let (stream, sink) = stream.into_split();
    Ok(Connection { peer, stream: Box::new(stream), sink: Box::new(RealSink(sink)) })
}

impl AsyncWrite for RealSink {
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

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        pieces: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.0).poll_write_vectored(context, pieces)
    }

    fn is_write_vectored(&self) -> bool {
        true
    }
}

impl ByteSink for RealSink {
    fn poll_send_file(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
        slice: &FileSlice,
    ) -> Poll<io::Result<usize>> {
        let stream: &TcpStream = self.0.as_ref();
        loop {
            ready!(stream.poll_write_ready(context))?;
            match platform::send_file(stream, slice) {
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => {}
                Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
                done => return Poll::Ready(done),
            }
        }
    }

    fn set_cork(&mut self, cork: bool) {
        platform::set_cork(self.0.as_ref(), cork);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The sockets do not listen, so nobody can connect to them.
    #[test]
    fn only_the_wildcard_covers_both_families() {
        let has_ipv6 = socket2::Socket::new(socket2::Domain::IPV6, socket2::Type::STREAM, None).is_ok();
        let covers_both = |host: [u8; 4]| bind((host, 0).into()).unwrap().only_v6().is_ok_and(|only| !only);
        assert_eq!((covers_both([0, 0, 0, 0]), covers_both([127, 0, 0, 1])), (has_ipv6, false));
    }
}
