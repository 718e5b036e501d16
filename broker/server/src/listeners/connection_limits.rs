//! The limits of connections in force, for all listeners.

use crate::listeners::is_internal;
use futures::future::join_all;
use klamm_net::{ConnectionLimits, ListenerContext};
use klamm_security::quota::IpLimits;
use klamm_settings::{Layers, Settings, keys, parse_address_limits};
use klamm_world::World;
use std::{collections::HashMap, net::IpAddr, sync::Arc, time::Duration};

/// The longest wait for the addresses of the hosts in `max.connections.per.ip.overrides`.
const RESOLVE_MAX: Duration = Duration::from_secs(1);

/// Applies the settings to the listeners. As in Kafka, `max.connection.creation.rate` does not limit connections between nodes if they have a
/// listener of their own.
pub(crate) async fn limit_connections(
    world: &World,
    settings: &Settings,
    layers: Layers<'_>,
    listeners: &[Arc<ListenerContext>],
) {
    let number = |key| u64::from(layers.read::<u32>(key));
    let limits = ConnectionLimits {
        max: number(keys::MAX_CONNECTIONS),
        per_address_max: number(keys::MAX_CONNECTIONS_PER_IP),
        overrides: overrides(world, layers).await,
        rate: number(keys::MAX_CONNECTION_CREATION_RATE),
    };
    let names: Vec<&str> = listeners.iter().map(|listener| listener.name.as_str()).collect();
    for listener in listeners {
        let rate = if is_internal(settings, &names, &listener.name) { u64::MAX } else { limits.rate };
        listener.limits.connections.set_limits(ConnectionLimits { rate, ..limits.clone() });
    }
}

/// Applies the quotas for new connections to the listeners of clients.
pub(crate) fn limit_address_rates(
    settings: &Settings,
    limits: &IpLimits,
    listeners: &[Arc<ListenerContext>],
) {
    let names: Vec<&str> = listeners.iter().map(|listener| listener.name.as_str()).collect();
    for listener in listeners.iter().filter(|listener| !is_internal(settings, &names, &listener.name)) {
        listener.limits.connections.set_address_rates(limits.clone());
    }
}

/// The limits of single addresses. Hosts are resolved once, as in Kafka.
async fn overrides(world: &World, layers: Layers<'_>) -> HashMap<IpAddr, u64> {
    let value = layers.read(keys::MAX_CONNECTIONS_PER_IP_OVERRIDES);
    let deadline = world.clock.now().mono.plus(RESOLVE_MAX);
    let limits = parse_address_limits(&value).unwrap_or_default().into_iter();
    let resolved = limits.map(|(host, max)| async move {
        if let Ok(address) = host.parse() {
            return Some((address, max));
        }
        let found = world.deadline(deadline, world.network.resolve(host, 0)).await;
        match found {
            Ok(Ok(address)) => Some((address.ip(), max)),
            _ => {
                tracing::warn!(host, "the host has no address now: its limit of connections has no effect (max.connections.per.ip.overrides)");
                None
            }
        }
    });
    join_all(resolved).await.into_iter().flatten().collect()
}
