//! Finds the controllers of a cluster that was restored into another Kubernetes namespace.
//!
//! The metadata log has the addresses of the voters, and only a leader can change them. A node that is only a
//! controller advertises `SERVICE.NAMESPACE.svc`, so the voters of a copy would ask those of the original for their
//! votes, and never elect a leader. Once they have one, each of them updates its address in the log.

use crate::quorum_lane::Address;

/// The move of this voter to another namespace. Only its own two addresses prove a restore. Those of the others do not,
/// because a cluster that spans namespaces may use one Service name in all of them.
pub(super) struct Move<'a> {
    from: &'a str,
    to: &'a str,
}

impl<'a> Move<'a> {
    /// Compares the address that the log has for this voter with the one that it advertises.
    pub fn between(stored: &'a Address, advertised: &'a Address) -> Option<Self> {
        let (_, from) = service_and_namespace(stored)?;
        let (_, to) = service_and_namespace(advertised)?;

        (from != to).then_some(Self { from, to })
    }

    /// Returns the bootstrap server that the voter at `stored` has become by the same move. A voter whose address is
    /// still a bootstrap server has not moved.
    pub fn new_address<'b>(&self, stored: &Address, bootstrap: &'b [Address]) -> Option<&'b Address> {
        let (service, namespace) = service_and_namespace(stored)?;
        let configured =
            |host: &str| bootstrap.iter().find(|one| one.host == *host && one.port == stored.port);
        if namespace != self.from || configured(&stored.host).is_some() {
            return None;
        }

        configured(&format!("{service}.{}.svc", self.to))
    }
}

fn service_and_namespace(address: &Address) -> Option<(&str, &str)> {
    address.host.strip_suffix(".svc")?.split_once('.')
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(host: &str, port: u16) -> Address {
        Address { host: host.into(), port, listener: "CONTROLLER".into() }
    }

    #[test]
    fn only_a_voter_in_another_namespace_has_moved() {
        let has_moved =
            |stored, advertised| Move::between(&at(stored, 9090), &at(advertised, 9090)).is_some();

        assert!(has_moved("a.shop.svc", "a.copy.svc"));
        assert!(!has_moved("a.shop.svc", "a.shop.svc"));
        assert!(!has_moved("a", "a.copy.svc"));
        assert!(!has_moved("a.east.example", "a.west.example"));
    }

    #[test]
    fn only_a_configured_controller_replaces_its_original() {
        let bootstrap = ["a-0.copy.svc", "b.copy.svc", "b.shop.svc"].map(|host| at(host, 9090));
        let new_address = |stored| Move { from: "shop", to: "copy" }.new_address(&stored, &bootstrap);

        assert_eq!(new_address(at("a-0.shop.svc", 9090)), Some(&bootstrap[0]));
        assert_eq!(new_address(at("a-0.shop.svc", 9091)), None);
        for host in ["a-0.copy.svc", "a-0.east.svc", "a-1.shop.svc", "b.shop.svc", "a-0", "a-0.shop.example"]
        {
            assert_eq!(new_address(at(host, 9090)), None, "{host}");
        }
    }
}
