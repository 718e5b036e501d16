//! Ports for listeners that start later.

use std::{
    io,
    net::{Ipv4Addr, TcpListener},
    sync::atomic::{AtomicU16, Ordering},
};

/// Lower ports belong to well-known services, such as Kafka.
const FIRST: u16 = 10_000;
/// First port that the kernel assigns by itself, unless it is configured otherwise (ip(7), `ip_local_port_range`).
const EPHEMERAL: u16 = 32_768;

/// Returns a port of 127.0.0.1 on which a program can listen later, even repeatedly. No program listens on it now,
/// and no other call in this process returns it. A port that was found by binding port 0 is not suitable, because the
/// kernel may assign it to any connection once it is released.
///
/// Fails if all ports are in use.
pub fn unused_port() -> io::Result<u16> {
    static CALLS: AtomicU16 = AtomicU16::new(0);
    // parallel processes start at distant ports
    let process = std::process::id().wrapping_mul(251);
    let span = EPHEMERAL - FIRST;
    for _ in 0..span {
        let call = u32::from(CALLS.fetch_add(1, Ordering::Relaxed));
        let port = FIRST + u16::try_from((process.wrapping_add(call)) % u32::from(span)).unwrap_or_default();
        if TcpListener::bind((Ipv4Addr::LOCALHOST, port)).is_ok() {
            return Ok(port);
        }
    }
    Err(io::Error::new(io::ErrorKind::AddrInUse, format!("no port from {FIRST} to {EPHEMERAL} is free")))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ports_are_unique_and_not_ephemeral() {
        let ports: std::collections::BTreeSet<u16> = (0..100).map(|_| unused_port().unwrap()).collect();
        assert_eq!(ports.len(), 100);
        assert!(ports.iter().all(|port| (FIRST..EPHEMERAL).contains(port)));
    }
}
