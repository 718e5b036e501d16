//! Probes a listener of this node at its bound address, and reads the certificates that it presents.

use super::probes::PROBE_MAX;
use crate::{Host, Process};
use klamm_auth::tls::read_server_chain;
use klamm_certificates::Certificate;
use klamm_client::Connection;
use klamm_evidence::{ListenerCertificate, ProbeResult};
use klamm_net::QuotaExceeded;
use klamm_types::Str;
use std::{
    io,
    net::{IpAddr, Ipv4Addr, Ipv6Addr},
};

const CLIENT_ID: &str = "klamm-probe";
const SUBJECT_CHARS_MAX: usize = 200;

/// Forgets the dynamic listeners that were removed.
pub(super) fn open_names(broker: &dyn Host) -> Vec<String> {
    let mut listeners = broker.monitor().listeners.lock();

    for (name, _) in listeners.extract_if(.., |_, listener| listener.context.shutdown.is_closing()) {
        broker.metrics().health.set_certificate_expiry(&name, None);
    }
    listeners.keys().cloned().collect()
}

pub(super) async fn probe(broker: &dyn Host, status: &dyn Process, name: &str) -> ProbeResult {
    let Some(listener) = broker.monitor().listeners.lock().get(name).cloned() else {
        return ProbeResult::Passed;
    };
    let hosts = local_addresses(listener.address.ip());

    // A probe that a limit refuses would raise the alert about refused clients.
    match listener.context.limits.connections.acquire(hosts[0]).map(drop) {
        Ok(()) => {}
        Err(error @ QuotaExceeded::Total(_)) => return ProbeResult::Failed(error.to_string()),
        Err(QuotaExceeded::PerAddress(_)) => {
            return ProbeResult::Unknown(format!("raise max.connections.per.ip.overrides for {}", hosts[0]));
        }
    }

    let mut errors = Vec::new();
    for host in hosts {
        let deadline = broker.now().plus(PROBE_MAX);
        let connecting = connect(broker, host, listener.address.port(), listener.context.tls.is_some());

        match broker.world().deadline(deadline, connecting).await {
            Ok(Ok(chain)) => {
                record_certificates(broker, status, name, &chain);
                return ProbeResult::Passed;
            }
            Ok(Err(error)) => errors.push(error.to_string()),
            Err(_) => return ProbeResult::Failed("a local connection timed out".to_owned()),
        }
    }
    ProbeResult::Failed(errors.join("; "))
}

/// A socket on `[::]` usually accepts IPv4 too, and many containers have no `::1`.
fn local_addresses(bound: IpAddr) -> Vec<IpAddr> {
    match bound {
        IpAddr::V4(Ipv4Addr::UNSPECIFIED) => vec![Ipv4Addr::LOCALHOST.into()],
        IpAddr::V6(Ipv6Addr::UNSPECIFIED) => vec![Ipv4Addr::LOCALHOST.into(), Ipv6Addr::LOCALHOST.into()],
        own => vec![own],
    }
}

/// Goes as far as it can without credentials: to ApiVersions, or to the certificate chain, which it returns.
async fn connect(broker: &dyn Host, host: IpAddr, port: u16, has_tls: bool) -> io::Result<Vec<Vec<u8>>> {
    let world = broker.world();
    let host = host.to_string();
    if has_tls {
        return read_server_chain(world.network.connect(&host, port).await?).await;
    }

    let opened = Connection::open(world, (&host, port), None, Str::from_static(CLIENT_ID), PROBE_MAX).await;
    opened.map(|_| Vec::new()).map_err(io::Error::other)
}

fn record_certificates(broker: &dyn Host, status: &dyn Process, name: &str, chain: &[Vec<u8>]) {
    let mut path: Vec<_> = chain.iter().flat_map(|der| Certificate::parse(der)).collect();
    let Some(issuer) = path.last().map(Certificate::issuer) else { return };

    // A truststore often has expired CAs that nobody uses, and after a renewal two with the same name.
    let known = status.certificates();
    let issuers = known.iter().flat_map(|der| Certificate::parse(der)).filter(|one| one.subject() == issuer);
    path.extend(issuers.max_by_key(|one| *one.validity().end()));

    let describe = |certificate: &Certificate<'_>| ListenerCertificate {
        listener: name.to_owned(),
        subject: certificate.subject().chars().take(SUBJECT_CHARS_MAX).collect(),
        not_before: *certificate.validity().start(),
        not_after: *certificate.validity().end(),
    };

    if let Some(listener) = broker.monitor().listeners.lock().get_mut(name) {
        listener.certificates = path.iter().map(describe).collect();

        let expiry = listener.certificates.iter().map(|one| one.not_after).min();
        broker.metrics().health.set_certificate_expiry(name, expiry);
    }
}
