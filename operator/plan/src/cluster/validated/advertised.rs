//! Checks of the addresses that a spec gives to the brokers. Each must lead to one broker.

use super::{ValidatedListener, limits::invalid, node_ids::ids};
use crate::{Refusal, cluster::port, labels::is_domain};
use klamm_operator_api::{BrokerAddress, ListenerType, Pool};
use klamm_types::BrokerId;
use std::{
    collections::{BTreeMap, BTreeSet},
    net::IpAddr,
};

const PLACEHOLDERS: [&str; 3] = ["{id}", "{pod}", "{node}"];

/// Pools of controllers have no replicas in `pools`.
pub(super) fn check(listeners: &[ValidatedListener], pools: &[Pool]) -> Result<(), Refusal> {
    let brokers: Vec<BrokerId> = pools.iter().flat_map(ids).collect();

    let mut routes = BTreeSet::new();
    for listener in listeners {
        check_entries(listener)
            .and_then(|()| check_distinct(listener, &brokers))
            .and_then(|()| check_routes(listener, &brokers, &mut routes))
            .map_err(|error| invalid(format!("spec.listeners[{}].advertised{error}", listener.name)))?;
    }

    Ok(())
}

/// An entry may name a broker that does not exist, so that it can come before the broker and stay after it.
fn check_entries(listener: &ValidatedListener) -> Result<(), String> {
    let mut seen = BTreeSet::new();
    for BrokerAddress { id, host, port } in listener.advertised.brokers.iter().flatten() {
        let error = match host {
            _ if !seen.insert(id) => "the broker is named twice",
            None if port.is_none() => "set host, port or both",
            Some(host) if !is_host(host) => "host must be an IP address or a host name, without a port",
            Some(host) if listener.kind == ListenerType::Sni && !is_server_name(host) => {
                "host must be a host name in lower case for the type sni"
            }
            _ => continue,
        };
        return Err(format!(".brokers[{id}]: {error}"));
    }

    Ok(())
}

/// Compares the addresses that the spec decides alone. Kubernetes gives each Service another address or node port.
fn check_distinct(listener: &ValidatedListener, brokers: &[BrokerId]) -> Result<(), String> {
    let mut addresses = BTreeMap::new();
    for id in brokers {
        let Some(address) = fixed_host(listener, *id).zip(fixed_port(listener, *id)) else { continue };
        if let Some(other) = addresses.insert(address, id) {
            return Err(format!(
                ": the brokers {other} and {id} would have the same address; put {{id}} into the host, or give each \
                 broker its own host or port in advertised.brokers"
            ));
        }
    }

    Ok(())
}

/// A Gateway sends all clients of one name and port to one route, whichever listener they have meant.
fn check_routes(
    listener: &ValidatedListener,
    brokers: &[BrokerId],
    routes: &mut BTreeSet<(String, Option<i32>)>,
) -> Result<(), String> {
    let Some(bootstrap) = listener.advertised.bootstrap_host.clone() else { return Ok(()) };

    let mut own = vec![(bootstrap, listener.advertised.port.or(Some(port::GATEWAY)))];
    for id in brokers {
        let host = fixed_host(listener, *id)
            .ok_or_else(|| format!(": broker {id} has no host, which the type sni needs"))?;
        own.push((host, fixed_port(listener, *id)));
    }

    // The routes of one listener have the same Gateway, so other ports do not tell them apart.
    let mut hosts = BTreeSet::new();
    match own.into_iter().find(|route| !hosts.insert(route.0.clone()) || !routes.insert(route.clone())) {
        Some((host, _)) => Err(format!(": two routes would have the host {host}")),
        None => Ok(()),
    }
}

/// Returns a text that is the same for two brokers only if their hosts are.
fn fixed_host(listener: &ValidatedListener, id: BrokerId) -> Option<String> {
    let own = listener.own_address(id).and_then(|own| own.host.as_ref());
    let pattern = own.or(listener.advertised.host.as_ref()).filter(|host| !host.contains("{node}"))?;

    Some(pattern.to_ascii_lowercase().replace("{id}", &id.to_string()).replace("{pod}", &format!("{{{id}}}")))
}

fn fixed_port(listener: &ValidatedListener, id: BrokerId) -> Option<i32> {
    let default = match listener.kind {
        ListenerType::Nodeport => listener.own_options(Some(id)).node_port,
        ListenerType::Sni => Some(port::GATEWAY),
        _ => Some(listener.port),
    };

    listener.own_address(id).and_then(|own| own.port).or(listener.advertised.port).or(default)
}

pub(super) fn is_server_name(host: &str) -> bool {
    is_domain(host) && host.parse::<IpAddr>().is_err()
}

pub(super) fn is_host_pattern(pattern: &str) -> bool {
    is_host(&PLACEHOLDERS.iter().fold(pattern.to_owned(), |host, placeholder| host.replace(placeholder, "1")))
}

fn is_host(host: &str) -> bool {
    let is_label =
        |label: &str| !label.is_empty() && label.chars().all(|c| c.is_ascii_alphanumeric() || c == '-');
    host.parse::<IpAddr>().map_or_else(|_| host.split('.').all(is_label), |address| !address.is_unspecified())
}
