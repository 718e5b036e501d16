//! Finds the controllers of a cluster that was restored into another Kubernetes namespace.
//!
//! The metadata log has the addresses of the voters, and only a leader can change them. A node that is only a controller
//! advertises `SERVICE.NAMESPACE.svc`, so the voters of a copy would ask those of the original for their votes, and
//! never elect a leader. Once they have one, each of them updates its address in the log.

use crate::quorum_lane::Address;

/// Returns the bootstrap server that has the same Service name as `host`, but lies in `namespace`. That is the namespace
/// of this node's certificate. A host that is a bootstrap server itself stays as it is, like all others.
pub(super) fn own_host<'a>(host: &'a str, port: u16, namespace: &str, bootstrap: &'a [Address]) -> &'a str {
    let configured = |host: &str| bootstrap.iter().find(|one| one.host == *host && one.port == port);

    match Vec::from_iter(host.split('.'))[..] {
        [service, _, "svc"] if configured(host).is_none() => {
            configured(&format!("{service}.{namespace}.svc")).map_or(host, |own| &own.host)
        }
        _ => host,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_configured_controller_replaces_its_original() {
        let bootstrap = ["a-0.copy.svc", "b.copy.svc", "b.east.svc"].map(|host| Address {
            host: host.into(),
            port: 9090,
            listener: "CONTROLLER".into(),
        });
        let host_for = |host, port| own_host(host, port, "copy", &bootstrap);

        assert_eq!(host_for("a-0.shop.svc", 9090), "a-0.copy.svc");
        assert_eq!(host_for("a-0.shop.svc", 9091), "a-0.shop.svc");
        for host in ["a-0.copy.svc", "a-1.shop.svc", "b.east.svc", "a-0", "a-0.example.com"] {
            assert_eq!(host_for(host, 9090), host);
        }
    }
}
