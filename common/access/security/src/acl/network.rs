//! Networks in CIDR notation, as the hosts of ACLs.
//!
//! Libraries refuse some spellings that Kafka stores, such as leading zeros. An ACL that denies such a network must
//! hold after a migration too.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

#[derive(Clone, Copy, Debug)]
pub(super) struct Network {
    /// The bits after the prefix may have any value.
    address: IpAddr,
    prefix_bits: u32,
}

impl Network {
    pub(super) fn parse(text: &str) -> Option<Self> {
        let (address, prefix) = text.split_once('/')?;
        if address.contains(':') {
            let prefix_bits =
                prefix.parse::<i32>().ok().filter(|bits| (0..=128).contains(bits))?.unsigned_abs();
            Some(Self { address: parse_v6(address)?.into(), prefix_bits })
        } else {
            let prefix_bits = parse_decimal(prefix, 2).filter(|bits| *bits <= 32)?.into();
            Some(Self { address: parse_v4(address)?.into(), prefix_bits })
        }
    }

    /// `host` is an address or a subnet. No network has addresses of both families, not even `::/0`.
    pub(super) fn contains(self, host: &str) -> bool {
        let single = host.parse().ok().map(|address| Self { address, prefix_bits: Ipv6Addr::BITS });
        let Some(inner) = single.or_else(|| Self::parse(host)) else { return false };

        let equal_bits = match (self.address, inner.address) {
            (IpAddr::V4(own), IpAddr::V4(other)) => (own.to_bits() ^ other.to_bits()).leading_zeros(),
            (IpAddr::V6(own), IpAddr::V6(other)) => (own.to_bits() ^ other.to_bits()).leading_zeros(),
            _ => return false,
        };
        equal_bits.min(inner.prefix_bits) >= self.prefix_bits
    }
}

fn parse_decimal(text: &str, digits_max: usize) -> Option<u8> {
    text.parse().ok().filter(|_| text.len() <= digits_max && !text.starts_with('+'))
}

fn parse_v4(text: &str) -> Option<Ipv4Addr> {
    let mut parts = text.split('.');
    let mut octet = || parse_decimal(parts.next()?, 3);
    let address = Ipv4Addr::new(octet()?, octet()?, octet()?, octet()?);
    parts.next().is_none().then_some(address)
}

/// Java allows brackets and a zone, and takes `::ffff:10.0.0.1` for an address of IPv4.
fn parse_v6(text: &str) -> Option<Ipv6Addr> {
    let text = text.strip_prefix('[').and_then(|rest| rest.strip_suffix(']')).unwrap_or(text);
    let text = text.split_once('%').map_or(text, |(address, _)| address);
    text.parse::<Ipv6Addr>().ok().filter(|address| address.to_ipv4_mapped().is_none())
}
