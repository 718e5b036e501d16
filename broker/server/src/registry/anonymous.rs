//! Decides whether a caller without credentials may produce over HTTP.
//!
//! A listener without a login is often kept from others by its address or by a firewall, while the registry is not.

use crate::listeners::BoundListener;
use klamm_settings::{Settings, keys};
use std::net::SocketAddr;

pub(super) fn has_login(settings: &Settings, listener: &BoundListener) -> bool {
    let client_auth = settings.layers().listener_value(&listener.context.name, keys::SSL_CLIENT_AUTH.name);
    let needs_certificate = client_auth.is_some_and(|value| value.trim().eq_ignore_ascii_case("required"));

    listener.authentication.has_sasl() || (listener.context.tls.is_some() && needs_certificate)
}

/// `name` and `bound` are those of the registry's Kafka listener. `is_ambiguous` says that the registry has that one
/// only by default, although another one has a login.
pub(super) fn refusal(
    name: &str,
    bound: SocketAddr,
    registry: Option<SocketAddr>,
    is_ambiguous: bool,
) -> Option<String> {
    let is_as_narrow = |registry: SocketAddr| registry.ip() == bound.ip() || registry.ip().is_loopback();
    if !bound.ip().is_unspecified() && !registry.is_some_and(is_as_narrow) {
        return Some(format!(
            "The listener {name} has no login, and is bound to another address than klamm.registry.listener. Bind both \
             to the same, or name a listener with a login in klamm.registry.security.listener."
        ));
    }

    is_ambiguous.then(|| {
        format!(
            "The broker has a listener with a login, but the registry uses {name}, which has none. Name the listener \
             for HTTP in klamm.registry.security.listener."
        )
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_registry_reaches_no_further_than_its_listener() {
        let address = |ip: &str| SocketAddr::new(ip.parse().unwrap(), 1);
        for (listener, registry, is_refused) in [
            ("127.0.0.1", "0.0.0.0", true),
            ("192.0.2.1", "::", true),
            ("192.0.2.1", "192.0.2.2", true),
            ("192.0.2.1", "192.0.2.1", false),
            ("192.0.2.1", "127.0.0.1", false),
            ("0.0.0.0", "192.0.2.2", false),
        ] {
            let refusal = refusal("A", address(listener), Some(address(registry)), false);
            assert_eq!(refusal.is_some(), is_refused, "{listener} {registry}");
        }
    }
}
