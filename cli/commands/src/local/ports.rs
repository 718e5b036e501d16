//! Free ports that no other `klamm` takes, even while nothing listens on them (docs/internals/local-clusters.md).

use anyhow::{Context, anyhow};
use std::{
    collections::BTreeMap,
    io,
    net::{IpAddr, Ipv4Addr, Ipv6Addr, TcpListener, UdpSocket},
    ops::Range,
    sync::{Mutex, PoisonError},
};

/// Lower ports belong to well-known services. The system gives higher ones to outgoing connections.
const PORTS: Range<u16> = 10_000..32_768;
const ATTEMPTS_MAX: u16 = 1000;

static CLAIMS: Mutex<BTreeMap<u16, UdpSocket>> = Mutex::new(BTreeMap::new());

/// True if a server on this address is announced as `localhost`.
pub fn serves_localhost(address: IpAddr) -> bool {
    address.is_unspecified() || address == Ipv4Addr::LOCALHOST
}

/// The host of a listener for `--listen`. That of `localhost` accepts both 127.0.0.1 and ::1.
pub fn listener_host(address: IpAddr) -> String {
    if address == Ipv4Addr::LOCALHOST { "localhost".to_owned() } else { address.to_string() }
}

/// The value of `listeners` with which either kind of Connect worker serves `localhost`. For that name, Java would
/// bind only one address.
pub fn worker_listeners(port: u16) -> String {
    // With this option in JAVA_TOOL_OPTIONS or a similar variable, a JVM cannot bind ::1.
    let is_ipv4_only =
        std::env::vars_os().any(|(_, text)| text.to_string_lossy().contains("preferIPv4Stack=true"));

    if klamm_world::real::has_ipv6_loopback() && !is_ipv4_only {
        format!("http://127.0.0.1:{port},http://[::1]:{port}")
    } else {
        format!("http://127.0.0.1:{port}")
    }
}

/// Fails if a server cannot listen there, or if clients of `localhost` could reach another program through ::1.
pub fn probe(host: IpAddr, port: u16) -> io::Result<()> {
    TcpListener::bind((host, port))?;
    if serves_localhost(host) && klamm_world::real::has_ipv6_loopback() {
        TcpListener::bind((Ipv6Addr::LOCALHOST, port))?;
    }
    Ok(())
}

/// True for the ports that [`free_ports`] has claimed in this process.
pub fn is_own_claim(port: u16) -> bool {
    CLAIMS.lock().unwrap_or_else(PoisonError::into_inner).contains_key(&port)
}

/// Claims a TCP port among all processes of `klamm`, by binding the UDP port with its number.
pub fn claim(port: u16) -> io::Result<UdpSocket> {
    UdpSocket::bind((Ipv4Addr::LOCALHOST, port))
}

/// Returns a port of 127.0.0.1, which stays claimed until this process ends.
pub fn free_port() -> anyhow::Result<u16> {
    free_ports(Ipv4Addr::LOCALHOST.into(), &[0])
}

/// Claims ports at these offsets from the returned one, until this process ends.
///
/// The choice is random, so that the clients of a cluster that has just ended do not reach the next one.
pub fn free_ports(host: IpAddr, offsets: &[u16]) -> anyhow::Result<u16> {
    let span = offsets.iter().max().copied().unwrap_or_default();
    let choices = (PORTS.end - PORTS.start).saturating_sub(span).max(ATTEMPTS_MAX);

    let mut last_error = anyhow!("none was tried");
    for _ in 0..ATTEMPTS_MAX {
        let first = PORTS.start + fastrand::u16(..choices);
        match claim_if_free(host, first, offsets) {
            Ok(claims) => {
                CLAIMS.lock().unwrap_or_else(PoisonError::into_inner).extend(claims);
                return Ok(first);
            }
            Err(error) => last_error = error,
        }
    }
    Err(last_error.context(format!("cannot find a free port on {host}")))
}

/// The claim comes first: a trial of another cluster's port could make its broker fail to listen.
fn claim_if_free(host: IpAddr, first: u16, offsets: &[u16]) -> anyhow::Result<Vec<(u16, UdpSocket)>> {
    let mut claims = Vec::new();
    for offset in offsets {
        let port = first.checked_add(*offset).context("a port would be above 65535")?;
        claims.push((port, claim(port)?));
        probe(host, port)?;
    }
    Ok(claims)
}

#[cfg(test)]
mod tests {
    use super::*;

    const HOST: IpAddr = IpAddr::V4(Ipv4Addr::LOCALHOST);

    #[test]
    fn neither_claimed_nor_used_ports_are_free() {
        let first = free_ports(HOST, &[0, 100]).unwrap();
        let server = TcpListener::bind((HOST, 0)).unwrap();

        for port in [first, first + 100, server.local_addr().unwrap().port()] {
            assert!(claim_if_free(HOST, port, &[0]).is_err(), "{port}");
        }
    }
}
