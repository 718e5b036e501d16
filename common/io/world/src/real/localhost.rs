//! A listener for `localhost`. On most machines that name is both 127.0.0.1 and ::1, and clients pick either.

use super::network::RealNetwork;
use crate::{BoxFuture, Connection, Listener, Network};
use std::{
    io::{self, ErrorKind},
    net::{Ipv4Addr, Ipv6Addr, SocketAddr, UdpSocket},
};

/// For port 0 the system chooses a port that is free on 127.0.0.1, and that may be in use on ::1.
const ATTEMPTS_MAX: usize = 16;

struct BothFamilies {
    ipv4: Box<dyn Listener>,
    ipv6: Box<dyn Listener>,
}

pub(super) fn is_name(host: &str) -> bool {
    host.eq_ignore_ascii_case("localhost")
}

/// False if the kernel has no IPv6, or if it is switched off, as in many containers.
#[must_use]
pub fn has_ipv6_loopback() -> bool {
    UdpSocket::bind((Ipv6Addr::LOCALHOST, 0)).is_ok()
}

/// Fails if the port is in use on either address, because some clients would reach the other program.
pub(super) fn listen(port: u16) -> io::Result<Box<dyn Listener>> {
    let mut attempts = 1;
    loop {
        let ipv4 = RealNetwork.listen((Ipv4Addr::LOCALHOST, port).into())?;
        let address = SocketAddr::from((Ipv6Addr::LOCALHOST, ipv4.local_address()?.port()));

        match RealNetwork.listen(address) {
            Ok(ipv6) => return Ok(Box::new(BothFamilies { ipv4, ipv6 })),
            Err(error) if error.kind() != ErrorKind::AddrInUse && !has_ipv6_loopback() => return Ok(ipv4),
            Err(_) if port == 0 && attempts < ATTEMPTS_MAX => attempts += 1,
            Err(error) => return Err(io::Error::new(error.kind(), format!("{error} on {address}"))),
        }
    }
}

impl Listener for BothFamilies {
    fn accept(&mut self) -> BoxFuture<'_, io::Result<Connection>> {
        Box::pin(async {
            let mut connection = tokio::select! {
                accepted = self.ipv4.accept() => accepted?,
                accepted = self.ipv6.accept() => accepted?,
            };

            // ACLs and quotas for 127.0.0.1 must not depend on the address that a client happens to pick.
            if connection.peer.ip() == Ipv6Addr::LOCALHOST {
                connection.peer.set_ip(Ipv4Addr::LOCALHOST.into());
            }
            Ok(connection)
        })
    }

    fn local_address(&self) -> io::Result<SocketAddr> {
        self.ipv4.local_address()
    }
}
