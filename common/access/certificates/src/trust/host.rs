//! The hosts for which a server's certificate is valid.

use super::{Certificate, Problem, Refusal};
use std::net::IpAddr;
use x509_parser::extensions::GeneralName;

impl Certificate<'_> {
    /// Checks that this certificate is for `host`. As in Java, the common name counts if no alternative name is a DNS
    /// name, and an IP address must be an alternative name.
    ///
    /// # Errors
    /// [`Problem::OtherHost`].
    pub fn check_host(&self, host: &str) -> Result<(), Refusal> {
        let (mut names, mut addresses) = (Vec::from_iter(self.common_host()), Vec::new());
        for name in self.alternative_names() {
            match name {
                GeneralName::DNSName(name) => names.push((*name).to_owned()),
                GeneralName::IPAddress(bytes) => addresses.extend(address(bytes)),
                _ => {}
            }
        }
        let is_valid = match host.parse::<IpAddr>() {
            Ok(host) => addresses.contains(&host),
            Err(_) => names.iter().any(|pattern| matches_host(pattern, host)),
        };
        let names = names.iter().map(|name| format!("DNS:{name}"));
        let names: Vec<String> =
            names.chain(addresses.iter().map(|address| format!("IP:{address}"))).collect();
        self.require(is_valid, Problem::OtherHost { host: host.to_owned(), names: names.join(", ") })
    }
}

fn address(bytes: &[u8]) -> Option<IpAddr> {
    <[u8; 4]>::try_from(bytes)
        .map(IpAddr::from)
        .or_else(|_| <[u8; 16]>::try_from(bytes).map(IpAddr::from))
        .ok()
}

/// The first label of a pattern may contain one `*`, if a domain follows: `*.example.com`, `kafka-*.example.com`.
pub(super) fn matches_host(pattern: &str, host: &str) -> bool {
    let pattern = pattern.to_ascii_lowercase();
    let host = host.strip_suffix('.').unwrap_or(host).to_ascii_lowercase();
    let (Some((wild, domain)), Some((label, host_domain))) = (pattern.split_once('.'), host.split_once('.'))
    else {
        return pattern == host;
    };
    let has_label = match wild.split_once('*') {
        Some((start, end)) => label.strip_prefix(start).is_some_and(|rest| rest.ends_with(end)),
        None => wild == label,
    };
    has_label && domain == host_domain
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_wildcard_stands_for_a_part_of_the_first_label() {
        for (pattern, host, expected) in [
            ("localhost", "LocalHost", true),
            ("a.example", "a.example.", true),
            ("a.example", "b.example", false),
            ("*.example.com", "a.example.com", true),
            ("*.example.com", "a.b.example.com", false),
            ("*.example.com", "example.com", false),
            ("kafka-*.svc", "kafka-0.svc", true),
            ("kafka-*.svc", "other-0.svc", false),
            ("ab*ba.svc", "aba.svc", false),
            ("a.*.com", "a.b.com", false),
            ("*", "localhost", false),
            ("*.", "localhost.", false),
        ] {
            assert_eq!(matches_host(pattern, host), expected, "{pattern} for {host}");
        }
    }
}
