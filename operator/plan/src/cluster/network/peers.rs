//! The sources that the NetworkPolicies admit to the ports for clients.

use crate::{
    Kind,
    cluster::{
        Accepted, Names, Observed, Step, ValidatedCluster, ValidatedListener, access::has_tenants, registry,
    },
};
use klamm_operator_api::{ClusterSpec, IpBlock, Peer, Selector, SelectorExpression, SelectorOperator};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use std::collections::BTreeMap;

/// A port of the brokers that only some sources may reach.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct RestrictedPort {
    pub(crate) port: i32,
    pub(crate) peers: Vec<Peer>,
    /// A hash of the encryption, login and authorization behind the port. `None` while brokers may differ in them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    security: Option<String>,
}

/// Returns false if the operator creates no NetworkPolicies.
#[must_use]
pub fn has_network_policies(spec: &ClusterSpec) -> bool {
    spec.network_policy.as_ref().and_then(|policy| policy.enabled).unwrap_or(true)
}

/// Returns the peers of a listener without `authentication`: the Cluster's namespace and those of its tenants.
pub(in crate::cluster) fn own_namespaces(spec: &ClusterSpec) -> Vec<Peer> {
    let mut peers = vec![Peer { pod_selector: Some(Selector::default()), ..Peer::default() }];

    if has_tenants(spec) {
        let tenants = SelectorExpression {
            key: "kubernetes.io/metadata.name".to_owned(),
            operator: SelectorOperator::In,
            values: Some(spec.tenants.iter().flatten().map(|tenant| tenant.namespace.clone()).collect()),
        };
        let selector = Selector { match_expressions: Some(vec![tenants]), ..Selector::default() };
        peers.push(Peer { namespace_selector: Some(selector), ..Peer::default() });
    }
    peers
}

/// Returns the list that stands for all sources.
pub(in crate::cluster) fn everybody() -> Vec<Peer> {
    let network = |cidr: &str| Peer {
        ip_block: Some(IpBlock { cidr: cidr.to_owned(), except: None }),
        ..Peer::default()
    };
    let pods = Peer { namespace_selector: Some(Selector::default()), ..Peer::default() };

    vec![pods, network("0.0.0.0/0"), network("::/0")]
}

/// Returns the sources that may read metrics, or `None` for all. Metrics name the topics and groups of all tenants.
pub(crate) fn of_metrics(spec: &ClusterSpec, is_shared: bool) -> Option<Vec<Peer>> {
    match spec.network_policy.as_ref().and_then(|policy| policy.metrics_peers.clone()) {
        Some(peers) => Some(peers).filter(|peers| *peers != everybody()),
        None => is_shared.then(Vec::new),
    }
}

/// Returns the ports that are not open to all.
///
/// A policy changes at once, but a broker keeps its ports and their security until its restart. So a port of the
/// `accepted` spec keeps its peers if it is removed, or if its security changes: the new peers may rely on a login that
/// the brokers do not ask for yet. [`release`] ends this.
pub(in crate::cluster) fn restricted_ports(
    spec: &ClusterSpec,
    listeners: &[ValidatedListener],
    accepted: Option<&Accepted>,
) -> Vec<RestrictedPort> {
    let mut current: Vec<_> = listeners.iter().map(|one| (one.port, one, one.peers.as_ref())).collect();
    if let Some(listener) = registry::listener(spec, listeners) {
        // With the same login, the registry should not be open to more sources than its listener.
        let own = spec.network_policy.as_ref().and_then(|policy| policy.registry_peers.as_ref());
        current.push((registry::PORT, listener, own.or(listener.peers.as_ref())));
    }

    let mut ports = BTreeMap::new();
    let mut securities = BTreeMap::new();
    for (port, listener, peers) in current {
        let mut text = json!([listener.tls, listener.authentication, spec.authorization]).to_string();
        if port == registry::PORT && registry::produces(spec) {
            text.push_str("produce");
        }
        let security = crate::hash(&text);
        if let Some(peers) = peers {
            ports.insert(
                port,
                RestrictedPort { port, peers: peers.clone(), security: Some(security.clone()) },
            );
        }
        securities.insert(port, security);
    }

    for former in accepted.iter().flat_map(|accepted| &accepted.restricted_ports) {
        if former.security.is_none() || former.security.as_ref() != securities.get(&former.port) {
            ports.insert(former.port, RestrictedPort { security: None, ..former.clone() });
        }
    }

    // Former peers of the registry may only have been trusted with schemas.
    let writers = registry::listener(spec, listeners).filter(|_| registry::produces(spec));
    if let Some((port, writers)) =
        ports.get_mut(&registry::PORT).zip(writers.and_then(|one| one.peers.as_ref()))
    {
        port.peers.retain(|peer| writers.contains(peer));
    }

    ports.into_values().collect()
}

/// Gives each port the peers of the spec. Every broker must have the settings of that spec.
pub(in crate::cluster) fn release(cluster: &ValidatedCluster, accepted: &mut Accepted) {
    accepted.restricted_ports = restricted_ports(&cluster.accepted.spec, &cluster.listeners, None);
}

pub(crate) fn operator_peer(namespace: &str) -> Value {
    json!({
        "namespaceSelector": { "matchLabels": { "kubernetes.io/metadata.name": namespace } },
        "podSelector": { "matchLabels": { "app.kubernetes.io/name": "klamm-operator" } },
    })
}

/// Returns the ingress rule for one port. Brokers, workers, the console and the operator are clients of each other, so
/// it admits them too.
pub(crate) fn rule(names: &Names, operator_namespace: &str, port: i32, peers: &[Peer]) -> Value {
    let own = json!({ "podSelector": { "matchLabels": { "klamm.dev/cluster": names.cluster } } });
    let from = peers.iter().map(|peer| json!(peer)).chain([own, operator_peer(operator_namespace)]);

    json!({ "ports": [{ "port": port, "protocol": "TCP" }], "from": Vec::from_iter(from) })
}

/// Deletes the brokers' policy after it was switched off.
pub(in crate::cluster) fn removal(cluster: &ValidatedCluster, observed: &Observed) -> Option<Step> {
    let policy = observed.objects.get(&(Kind::NetworkPolicy, cluster.names.cluster.clone()))?;
    let uid = policy.dependent.clone().filter(|_| !has_network_policies(&cluster.accepted.spec))?;

    Some(Step::DeleteNetworkPolicy { uid })
}
