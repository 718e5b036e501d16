//! Keeps other sites from using the console through a visitor's browser.
//!
//! A console without logins trusts whoever reaches its port, and a browser reaches it for any site. There are two ways:
//!
//! 1. The site lets its own name resolve to the console's address (DNS rebinding). The browser then sends that name as
//!    `Host`. An IP address and `localhost` cannot be rebound, so only other names need a permission.
//! 2. The site sends a request to the console's real address. The browser names the sender in `Sec-Fetch-Site`, or in
//!    `Origin` where the address is neither HTTPS nor loopback. A page cannot forge either header.

use std::net::{Ipv4Addr, Ipv6Addr};

/// The headers of a request that name its sender.
#[derive(Clone, Copy, Debug, Default)]
pub struct Sender<'a> {
    pub host: Option<&'a str>,
    pub origin: Option<&'a str>,
    /// `Sec-Fetch-Site`
    pub site: Option<&'a str>,
    /// `Sec-Fetch-Dest`
    pub destination: Option<&'a str>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Purpose {
    /// Shows a page. A link on another site may lead here.
    View,
    /// Changes something, or starts a stream or a download.
    Act,
}

#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub enum Refusal {
    #[error("The console does not answer to this host name. Start it with --allow-host NAME.")]
    Host,
    #[error("The request comes from another site.")]
    Site,
}

pub fn check(sender: Sender<'_>, purpose: Purpose, allowed_hosts: &[String]) -> Result<(), Refusal> {
    let host = sender.host.filter(|host| is_allowed(host, allowed_hosts)).ok_or(Refusal::Host)?;
    let is_foreign = match (sender.site, sender.origin) {
        (Some(site), _) => !matches!(site, "same-origin" | "none"),
        (None, Some(origin)) => origin.split_once("://").is_none_or(|(_, at)| !at.eq_ignore_ascii_case(host)),
        (None, None) => false,
    };
    let is_link = purpose == Purpose::View && sender.destination == Some("document");
    if is_foreign && !is_link { Err(Refusal::Site) } else { Ok(()) }
}

fn is_allowed(host: &str, allowed: &[String]) -> bool {
    let name = split_port(host).0.to_ascii_lowercase();
    let in_brackets = name.strip_prefix('[').and_then(|rest| rest.strip_suffix(']'));
    name.parse::<Ipv4Addr>().is_ok()
        || in_brackets.is_some_and(|address| address.parse::<Ipv6Addr>().is_ok())
        || name == "localhost"
        || name.ends_with(".localhost")
        || allowed.iter().any(|one| one == "*" || split_port(one.trim()).0.eq_ignore_ascii_case(&name))
}

pub fn split_port(host: &str) -> (&str, Option<u16>) {
    let split = host.rsplit_once(':').and_then(|(name, port)| Some((name, Some(port.parse().ok()?))));
    split.unwrap_or((host, None))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_names_that_nobody_can_rebind_are_accepted() {
        let accepts = |host| {
            check(Sender { host, ..Sender::default() }, Purpose::View, &["Console.example".into()]).is_ok()
        };
        for host in
            ["localhost:3030", "LOCALHOST", "a.localhost", "10.1.2.3:80", "[::1]:1", "console.example:8"]
        {
            assert!(accepts(Some(host)), "{host}");
        }
        for host in ["other.example", "localhost.other.example", "127.0.0.1.other.example", "xlocalhost", ""]
        {
            assert!(!accepts(Some(host)), "{host}");
        }
        assert!(!accepts(None));
    }

    #[test]
    fn other_sites_may_only_link_to_pages() {
        let accepts = |purpose, origin, site, destination| {
            check(Sender { host: Some("localhost:3030"), origin, site, destination }, purpose, &[]).is_ok()
        };
        assert!(accepts(Purpose::Act, None, None, None));
        assert!(accepts(Purpose::Act, Some("http://localhost:3030"), None, None));
        assert!(accepts(Purpose::Act, Some("https://proxy.example"), Some("same-origin"), None));
        assert!(accepts(Purpose::View, None, Some("cross-site"), Some("document")));
        assert!(!accepts(Purpose::View, None, Some("cross-site"), Some("image")));
        assert!(!accepts(Purpose::Act, None, Some("cross-site"), Some("document")));
        assert!(!accepts(Purpose::Act, Some("http://localhost:8080"), Some("same-site"), None));
        assert!(!accepts(Purpose::Act, Some("http://localhost:8080"), None, None));
        assert!(!accepts(Purpose::Act, Some("null"), None, None));
    }
}
