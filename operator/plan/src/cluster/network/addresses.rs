//! The addresses that brokers advertise. Kubernetes chooses those of external listeners: node ports, nodes and load balancers.
//!
//! A broker reads its addresses at its start. It advertises its internal Service while the external address is unknown, and the operator
//! restarts it when an address has changed.

use super::node_addresses;
use crate::{
    Kind, Reason, Refusal,
    cluster::{
        Observed, Outcome, Step, ValidatedCluster, ValidatedListener, ValidatedPool, Wait, conflict, port,
        status::problem::age_millis,
    },
    resources,
};
use klamm_metadata::config::parse_listeners;
use klamm_operator_api::{Address, ListenerStatus, ListenerType, Role};
use klamm_types::BrokerId;
use std::collections::BTreeMap;

/// Environment variables of a broker whose address depends on its node.
pub(crate) const NODE_NAME: &str = "KLAMM_NODE_NAME";
pub(crate) const NODE_IP: &str = "KLAMM_NODE_IP";

/// Time for which changes of pods wait for the address of a new load balancer.
const PENDING_MAX_MILLIS: u64 = 300_000;

pub(crate) struct Node {
    name: String,
    ip: String,
}

/// The addresses of one broker.
pub(crate) struct BrokerAddresses<'a> {
    cluster: &'a ValidatedCluster,
    observed: &'a Observed,
    pool: &'a ValidatedPool,
    id: BrokerId,
}

impl<'a> BrokerAddresses<'a> {
    pub(crate) fn new(
        cluster: &'a ValidatedCluster,
        observed: &'a Observed,
        pool: &'a ValidatedPool,
        id: BrokerId,
    ) -> Self {
        Self { cluster, observed, pool, id }
    }

    /// Returns the settings for the broker's configuration file. The broker takes its node from the environment.
    pub(crate) fn settings(&self) -> BTreeMap<String, String> {
        let mut settings = self.pool.settings.get(&self.id).cloned().unwrap_or_default();
        let [name, ip] = [NODE_NAME, NODE_IP].map(|variable| format!("${{pod:{variable}}}"));
        settings.insert("advertised.listeners".to_owned(), self.advertised_listeners(&Node { name, ip }));
        if self.pool.roles.broker && self.cluster.listeners.iter().any(ValidatedListener::depends_on_node) {
            settings.insert("config.providers".to_owned(), "pod".to_owned());
            let class = "org.apache.kafka.common.config.provider.EnvVarConfigProvider";
            settings.insert("config.providers.pod.class".to_owned(), class.to_owned());
        }
        settings
    }

    /// Returns true if the running broker advertises other addresses than it would after a restart.
    pub(in crate::cluster) fn are_outdated(&self) -> bool {
        let running = self
            .observed
            .brokers
            .get(&self.id)
            .and_then(|one| one.as_ref().ok()?.advertised_listeners.as_ref());
        let (Some(running), Some(node)) = (running, self.node()) else { return false };
        parse_listeners(running) != parse_listeners(&self.advertised_listeners(&node))
    }

    fn advertised_listeners(&self, node: &Node) -> String {
        let internal = self.cluster.node_host(&self.pool.name, self.id);
        if !self.pool.roles.broker {
            return format!("CONTROLLER://{internal}:{}", port::CONTROLLER);
        }
        let listeners = self.cluster.listeners.iter().map(|listener| {
            let (host, port) =
                self.address(listener, Some(node)).unwrap_or_else(|| (internal.clone(), listener.port));
            format!("{}://{}", listener.name.to_uppercase(), host_and_port(&host, port))
        });
        listeners.chain([format!("BROKERS://{internal}:{}", port::BROKERS)]).collect::<Vec<_>>().join(",")
    }

    /// Returns `None` while Kubernetes has not chosen a part of the address.
    pub(crate) fn address(&self, listener: &ValidatedListener, node: Option<&Node>) -> Option<(String, i32)> {
        let names = &self.cluster.names;
        let service_name = self.cluster.external_service(&listener.name, Some(self.id));
        let service = self.observed.external_services.get(&service_name);
        let own = listener.own_address(self.id).cloned().unwrap_or_default();
        let host = match (own.host.as_ref().or(listener.advertised.host.as_ref()), listener.kind) {
            (Some(pattern), _) => {
                let host = pattern.replace("{id}", &self.id.to_string()).replace("{pod}", &self.pod());
                if host.contains("{node}") { host.replace("{node}", &node?.name) } else { host }
            }
            (None, _) if listener.advertised.node_address.is_some() => {
                node_addresses::host(self.observed, listener, self.id)?
            }
            (None, ListenerType::Nodeport) => node?.ip.clone(),
            (None, ListenerType::Loadbalancer) => service?.ingress.clone()?,
            (None, ListenerType::ClusterIp) => names.host(&service_name),
            (None, _) => self.cluster.client_host(&self.pod()),
        };
        let port = match (own.port.or(listener.advertised.port), listener.kind) {
            (Some(port), _) => port,
            (None, ListenerType::Nodeport) => service?.node_port?,
            (None, ListenerType::Sni) => port::GATEWAY,
            (None, _) => listener.port,
        };
        Some((host, port))
    }

    fn node(&self) -> Option<Node> {
        let pod = self.observed.pods.get(&self.id)?;
        Some(Node { name: pod.node.clone()?, ip: pod.node_ip.clone()? })
    }

    fn pod(&self) -> String {
        self.cluster.names.broker(&self.pool.name, self.id)
    }
}

fn host_and_port(host: &str, port: i32) -> String {
    if host.contains(':') { format!("[{host}]:{port}") } else { format!("{host}:{port}") }
}

pub(in crate::cluster) fn previous_status<'a>(
    observed: &'a Observed,
    listener: &ValidatedListener,
) -> Option<&'a ListenerStatus> {
    observed.cluster.status.as_ref()?.listeners.as_ref()?.iter().find(|status| status.name == listener.name)
}

/// Returns the known addresses of all brokers. A broker without a pod keeps its last address, so that a restart changes neither the
/// certificate nor the Secrets of Users.
pub(in crate::cluster) fn of_brokers(
    cluster: &ValidatedCluster,
    observed: &Observed,
    listener: &ValidatedListener,
) -> Vec<Address> {
    let previous = previous_status(observed, listener).and_then(|status| status.addresses.as_ref());
    let address = |(pool, id): (&ValidatedPool, BrokerId)| {
        let addresses = BrokerAddresses::new(cluster, observed, pool, id);
        let broker = (!listener.has_default_address()).then_some(id.0);
        match addresses.address(listener, addresses.node().as_ref()) {
            Some((host, port)) => Some(Address { broker, host, port }),
            None => previous?.iter().find(|one| one.broker == broker && listener.depends_on_node()).cloned(),
        }
    };
    cluster.with_role(Role::Broker).filter_map(address).collect()
}

/// Returns the hosts and ports for the clients' bootstrap.servers.
pub(in crate::cluster) fn bootstrap(
    cluster: &ValidatedCluster,
    observed: &Observed,
    listener: &ValidatedListener,
) -> Vec<(String, i32)> {
    let names = &cluster.names;
    let service_name = cluster.external_service(&listener.name, None);
    let service = observed.external_services.get(&service_name);
    let brokers = of_brokers(cluster, observed, listener).into_iter();
    let mut all: Vec<_> = match listener.kind {
        ListenerType::Sni => {
            let port = listener.advertised.port.unwrap_or(port::GATEWAY);
            Vec::from_iter(listener.advertised.bootstrap_host.clone().map(|host| (host, port)))
        }
        _ if listener.advertised != Default::default() || !cluster.has_bootstrap_service(listener) => {
            brokers.map(|one| (one.host, one.port)).collect()
        }
        ListenerType::Nodeport => brokers.filter_map(|one| Some((one.host, service?.node_port?))).collect(),
        ListenerType::Loadbalancer => {
            Vec::from_iter(service.and_then(|one| Some((one.ingress.clone()?, listener.port))))
        }
        ListenerType::ClusterIp => vec![(names.host(&service_name), listener.port)],
        ListenerType::Internal => vec![(names.host(&names.bootstrap()), listener.port)],
    };
    all.sort();
    all.dedup();
    all
}

/// Returns the addresses of the bootstrap Service. Clients may begin there, even if the status names other servers.
pub(in crate::cluster) fn of_bootstrap_service(
    cluster: &ValidatedCluster,
    observed: &Observed,
    listener: &ValidatedListener,
) -> Vec<String> {
    let service = observed.external_services.get(&cluster.external_service(&listener.name, None));
    let ingress = service.and_then(|service| service.ingress.clone());
    let options = listener.own_options(None);

    ingress
        .into_iter()
        .chain(options.load_balancer_ip)
        .chain(options.external_ips.into_iter().flatten())
        .collect()
}

/// Returns true if clients get the address of this Service's load balancer. A bootstrap Service has no broker.
fn needs_ingress(listener: &ValidatedListener, broker: Option<BrokerId>) -> bool {
    let has_own_host = match broker {
        Some(id) => listener.own_address(id).is_some_and(|own| own.host.is_some()),
        None => listener.advertised.brokers.is_some(),
    };

    listener.kind == ListenerType::Loadbalancer && listener.advertised.host.is_none() && !has_own_host
}

pub(in crate::cluster) fn bootstrap_servers(
    cluster: &ValidatedCluster,
    observed: &Observed,
    listener: &ValidatedListener,
) -> String {
    let all = bootstrap(cluster, observed, listener);
    all.iter().map(|(host, port)| host_and_port(host, *port)).collect::<Vec<_>>().join(",")
}

/// Waits for the addresses of new Services, and deletes the Services that no broker advertises any more, and a
/// NetworkPolicy that is switched off.
pub(in crate::cluster) fn phase(
    cluster: &ValidatedCluster,
    observed: &Observed,
    is_rolling: bool,
) -> Outcome {
    let mut outcome = Outcome { refusals: node_addresses::refusals(cluster, observed), ..Outcome::default() };
    outcome.steps.extend(super::peers::removal(cluster, observed));
    let mut unused = observed.external_services.clone();
    let mut overdue = vec![];
    for (listener, broker) in resources::external_services(cluster) {
        let broker = broker.map(|(_, id)| id);
        let name = cluster.external_service(&listener.name, broker);
        let needs_ingress = needs_ingress(listener, broker);
        match unused.remove(&name) {
            None if conflict::is_foreign(observed, Kind::Service, &name) => {}
            Some(service) if !needs_ingress || service.ingress.is_some() => {}
            Some(service) if age_millis(observed, &service.created) >= PENDING_MAX_MILLIS => {
                overdue.push(name)
            }
            _ => outcome.wait_for(Wait::ServiceAddress { service: name }),
        }
    }
    if !overdue.is_empty() {
        let message = format!(
            "no load balancer has given an address to these Services: {}. `kubectl describe service` shows the cause; the listener \
             type nodeport needs no load balancer",
            overdue.join(", ")
        );
        outcome.refusals.push(Refusal::new(Reason::AddressPending, message));
    }
    if !is_rolling {
        let unused = unused.into_iter().filter(|(_, service)| !service.terminating);
        outcome.steps.extend(unused.map(|(name, service)| Step::DeleteService { name, uid: service.uid }));
    }
    outcome
}
