//! `spec.registry`: the brokers' settings, the port and the status. A Cluster without the field gets none of them.

use super::{ValidatedCluster, ValidatedListener, access::has_login, validated::listeners_or_default};
use crate::{Reason, Refusal};
use klamm_operator_api::{AuthenticationType, ClusterSpec, Listener, RegistryStatus};
use serde_json::{Value, json};
use std::collections::BTreeMap;

const PORT_NAME: &str = "registry";
pub(super) const PORT: i32 = 8081;

const ADDRESS: &str = "klamm.registry.listener";
const SECURITY: &str = "klamm.registry.security.listener";
const PRODUCE: &str = "klamm.http.produce.enable";

pub(super) fn produces(spec: &ClusterSpec) -> bool {
    spec.registry.as_ref().is_some_and(|registry| registry.produce == Some(true))
}

/// The listener whose security the registry uses.
pub(crate) fn listener<'a>(
    spec: &ClusterSpec,
    listeners: &'a [ValidatedListener],
) -> Option<&'a ValidatedListener> {
    let name = &spec.registry.as_ref()?.listener;
    listeners.iter().find(|one| name.as_ref().is_none_or(|name| *name == one.name))
}

/// Returns the spec with the name of the registry's listener, if that is not the first one.
///
/// The list of listeners is a map for Kubernetes, so its order must not change a running registry. The registry keeps
/// the listener that it has in the `accepted` spec. If that is removed, it keeps at least its login.
pub(super) fn keep_listener(spec: &ClusterSpec, accepted: Option<&ClusterSpec>) -> ClusterSpec {
    let mut spec = spec.clone();
    let listeners = spec.listeners.as_deref().unwrap_or_default();
    let registry = spec.registry.as_mut().filter(|registry| registry.listener.is_none());
    let Some((registry, former)) = registry.zip(accepted.and_then(former_listener)) else { return spec };

    let same = listeners.iter().find(|one| one.name == former.name);
    let with_login = listeners.iter().find(|one| has_login(one)).filter(|_| has_login(&former));
    if let Some(kept) = same.or(with_login).filter(|kept| kept.name != listeners[0].name) {
        registry.listener = Some(kept.name.clone());
    }

    spec
}

fn former_listener(accepted: &ClusterSpec) -> Option<Listener> {
    let name = &accepted.registry.as_ref()?.listener;
    listeners_or_default(accepted).into_iter().find(|one| name.as_ref().is_none_or(|name| *name == one.name))
}

pub(super) fn add_settings(
    config: &mut BTreeMap<String, String>,
    spec: &ClusterSpec,
    listeners: &[ValidatedListener],
) -> Result<(), Refusal> {
    if let Some(key) = [ADDRESS, SECURITY, PRODUCE].into_iter().find(|key| config.contains_key(*key)) {
        let message = format!("spec.config: the operator sets {key}; use spec.registry instead");
        return Err(Refusal::new(Reason::InvalidConfig, message));
    }
    let Some(registry) = &spec.registry else { return Ok(()) };
    let invalid = |message: String| Err(Refusal::new(Reason::InvalidSpec, message));
    let Some(listener) = listener(spec, listeners) else {
        let name = registry.listener.as_deref().unwrap_or_default();
        return invalid(format!("spec.registry.listener: the Cluster has no listener {name}"));
    };
    if listener.authentication == AuthenticationType::Gssapi {
        let name = &listener.name;
        return invalid(format!(
            "spec.registry.listener: {name} has Kerberos, which the registry lacks; name another one"
        ));
    }
    if listeners.iter().any(|one| one.name == PORT_NAME) {
        return invalid(format!("spec.registry needs the name of the listener {PORT_NAME} for its port"));
    }
    config.insert(ADDRESS.to_owned(), format!("0.0.0.0:{PORT}"));
    config.insert(SECURITY.to_owned(), listener.name.to_uppercase());
    if produces(spec) {
        check_writers(spec, listener)?;
        config.insert(PRODUCE.to_owned(), "true".to_owned());
    }
    Ok(())
}

/// Whoever reaches the port can then write like a client of the listener.
fn check_writers(spec: &ClusterSpec, listener: &ValidatedListener) -> Result<(), Refusal> {
    let own = spec.network_policy.as_ref().and_then(|policy| policy.registry_peers.as_ref());
    let Some((own, of_listener)) = own.zip(listener.peers.as_ref()) else { return Ok(()) };
    let Some(index) = own.iter().position(|peer| !of_listener.contains(peer)) else { return Ok(()) };

    let message = format!(
        "spec.registry.produce: networkPolicy.registryPeers[{index}] could produce, but is no peer of the listener {}; \
         add it to the listener's networkPolicyPeers, or remove it",
        listener.name
    );
    Err(Refusal::new(Reason::InvalidSpec, message))
}

/// A node that is only a controller serves no registry. The setting tells it to protect the registry's topic.
pub(super) fn add_controller_settings(config: &mut BTreeMap<String, String>, spec: &ClusterSpec) {
    config.extend(spec.registry.iter().map(|_| (ADDRESS.to_owned(), format!("127.0.0.1:{PORT}"))));
}

fn scheme(listener: &ValidatedListener) -> &'static str {
    if listener.tls { "https" } else { "http" }
}

/// The name and the number of the pods' port.
pub(crate) fn port(cluster: &ValidatedCluster) -> Option<(&'static str, i32)> {
    cluster.accepted.spec.registry.as_ref().map(|_| (PORT_NAME, PORT))
}

/// Its target is the name, so that it leads only to pods that have been restarted with the registry.
pub(crate) fn service_port(cluster: &ValidatedCluster) -> Option<Value> {
    let scheme = scheme(listener(&cluster.accepted.spec, &cluster.listeners)?);
    Some(
        json!({ "name": PORT_NAME, "port": PORT, "targetPort": PORT_NAME, "protocol": "TCP", "appProtocol": scheme }),
    )
}

pub(crate) fn status(cluster: &ValidatedCluster) -> Option<RegistryStatus> {
    let listener = listener(&cluster.accepted.spec, &cluster.listeners)?;
    let host = cluster.names.host(&cluster.names.bootstrap());
    Some(RegistryStatus {
        url: format!("{}://{host}:{PORT}", scheme(listener)),
        listener: listener.name.clone(),
    })
}
