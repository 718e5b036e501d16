//! Finds the controllers of a cluster that was restored into another Kubernetes namespace.
//!
//! The metadata log has the addresses of the voters, and only a leader can change them. A node that is only a
//! controller advertises `SERVICE.NAMESPACE.svc`, so the voters of a copy would ask those of the original for their
//! votes, and never elect a leader. Once they have one, each of them updates its address in the log.

use crate::quorum_lane::Address;

/// Returns the bootstrap server that has the Service name of `stored`, but lies in `namespace`. That is the namespace
/// of this node's certificate.
///
/// A cluster that spans namespaces may use one Service name in all of them. So a bootstrap server is never replaced,
/// and none replaces an address while the log has it among those of the `other_voters`.
pub(super) fn own_address<'a>(
    stored: &Address,
    namespace: &str,
    bootstrap: &'a [Address],
    mut other_voters: impl Iterator<Item = Address>,
) -> Option<&'a Address> {
    let [service, _, "svc"] = Vec::from_iter(stored.host.split('.'))[..] else { return None };
    let configured = |host: &str| bootstrap.iter().find(|one| one.host == *host && one.port == stored.port);
    if configured(&stored.host).is_some() {
        return None;
    }

    let own = configured(&format!("{service}.{namespace}.svc"))?;
    other_voters.all(|other| other.host != own.host).then_some(own)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_configured_controller_replaces_its_original() {
        let at = |host: &str, port| Address { host: host.into(), port, listener: "CONTROLLER".into() };
        let bootstrap = ["a-0.copy.svc", "b.copy.svc", "b.east.svc", "c.copy.svc"].map(|host| at(host, 9090));
        let own = |stored| own_address(&stored, "copy", &bootstrap, [at("c.copy.svc", 9090)].into_iter());

        assert_eq!(own(at("a-0.shop.svc", 9090)), Some(&bootstrap[0]));
        assert_eq!(own(at("a-0.shop.svc", 9091)), None);
        for host in ["a-0.copy.svc", "a-1.shop.svc", "b.east.svc", "c.east.svc", "a-0", "a-0.example.com"] {
            assert_eq!(own(at(host, 9090)), None, "{host}");
        }
    }
}
