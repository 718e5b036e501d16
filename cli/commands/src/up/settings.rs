//! Settings of a local broker: those that the operator would give it, with local addresses and folders and without TLS.

use super::{
    addresses::{Addresses, Endpoint, address, listener_address},
    inheritance,
    options::Options,
    registry::Registry,
    security::Security,
};
use crate::local::Folder;
use anyhow::{anyhow, ensure};
use klamm_operator_api::{AuthenticationType, Role};
use klamm_plan::cluster::ValidatedCluster;
use klamm_types::BrokerId;
use std::{collections::BTreeMap, net::Ipv4Addr, path::Path};

/// The connections that the brokers accept from clients.
#[derive(Clone, Debug)]
pub struct Access {
    pub addresses: Addresses,
    /// Set by `--secure`.
    pub security: Option<Security>,
    /// Set by `--no-secure`.
    accepts_open: bool,
    pub registry: Option<Registry>,
}

impl Access {
    pub fn open(folder: &Folder, options: &Options, registry: Option<Registry>) -> anyhow::Result<Self> {
        let security = options.secure.then(|| Security::open(&folder.path, options)).transpose()?;
        Ok(Self { addresses: options.addresses.clone(), security, accepts_open: options.no_secure, registry })
    }

    /// Writes the file for the clients of a secured cluster.
    pub fn write_client_settings(&self) -> anyhow::Result<()> {
        let urls = self.registry.as_ref().map(Registry::urls);
        self.security.iter().try_for_each(|security| security.write_client_settings(urls.as_deref()))
    }
}

pub const QUORUM_SERVERS: &str = "controller.quorum.bootstrap.servers";

/// Settings that only brokers on Kubernetes have.
const KUBERNETES_ONLY: [&str; 6] = [
    "klamm.control.listener",
    "klamm.registry.listener",
    "klamm.tls.certificate.file",
    "klamm.tls.key.file",
    "klamm.tls.trust.file",
    "metadata.log.dir",
];

/// Refuses the fields that need the operator's Secrets and Services.
pub fn check_local(cluster: &ValidatedCluster) -> anyhow::Result<()> {
    const REMEDY: &str = "`klamm up --secure` starts a local cluster with TLS, authentication and ACLs";
    ensure!(cluster.accepted.spec.adopt.is_none(), "spec.adopt needs Kubernetes; {REMEDY}");
    ensure!(cluster.accepted.spec.certificates.is_none(), "spec.certificates needs Kubernetes; {REMEDY}");
    for listener in &cluster.listeners {
        ensure!(
            listener.has_default_address()
                && !listener.tls
                && matches!(listener.authentication, AuthenticationType::None | AuthenticationType::Oauth),
            "spec.listeners[{}]: type, advertised, tls.certificateRef and the authentication mtls or gssapi \
             need Kubernetes; {REMEDY}",
            listener.name
        );
    }

    let has_oauth = cluster.listeners.iter().any(|one| one.authentication == AuthenticationType::Oauth);
    let authorization = cluster.accepted.spec.authorization.as_ref();
    ensure!(
        has_oauth || authorization.is_none_or(|one| one.enabled != Some(true)),
        "spec.authorization.superUsers needs Kubernetes; {REMEDY}"
    );
    Ok(())
}

/// Without `--secure`, the brokers and `klamm up` are anonymous, so an authorizer could lock them out.
pub fn lockout_warning(cluster: &ValidatedCluster) -> Option<&'static str> {
    let denies_all = |settings: &BTreeMap<String, String>| {
        let value = |name: &str| settings.get(name).map_or("", |value| value.trim());
        !value("authorizer.class.name").is_empty()
            && !value("super.users").contains("User:ANONYMOUS")
            && !value("allow.everyone.if.no.acl.found").eq_ignore_ascii_case("true")
    };

    cluster.pools.iter().flat_map(|pool| pool.settings.values()).any(denies_all).then_some(
        "warning: authorizer.class.name locks out all clients and the other brokers; also set \
         super.users=User:ANONYMOUS or allow.everyone.if.no.acl.found=true, or use --secure",
    )
}

pub fn produces_over_http(cluster: &ValidatedCluster) -> bool {
    cluster.accepted.spec.registry.as_ref().and_then(|registry| registry.produce).unwrap_or(true)
}

/// Returns the settings of broker `id`, which has its files in `home` and accepts clients as `access` says.
pub fn broker_settings(
    cluster: &ValidatedCluster,
    id: BrokerId,
    folder: &Folder,
    home: &Path,
    access: &Access,
) -> anyhow::Result<BTreeMap<String, String>> {
    let node = folder.node(id)?;
    let ports = node.ports;
    let settings = cluster.pools.iter().find_map(|pool| pool.settings.get(&id));
    let mut settings = settings.cloned().ok_or_else(|| anyhow!("the Cluster has no broker {id}"))?;
    settings.retain(|key, _| !KUBERNETES_ONLY.contains(&key.as_str()));

    // After a start, the broker that was ready first leads all partitions. Kafka's default would leave it so for five
    // minutes.
    settings.entry("leader.imbalance.check.interval.seconds".to_owned()).or_insert_with(|| "3".to_owned());

    if access.accepts_open {
        settings.extend(inheritance::CONSENTS.map(|name| (name.to_owned(), "true".to_owned())));
    }

    let listen = access.addresses.listen;
    let endpoints = if node.has(Role::Broker) { access.addresses.endpoints(cluster, id)? } else { vec![] };
    let (clients, brokers) = match &access.security {
        Some(security) => {
            let names = endpoints.iter().map(|endpoint| endpoint.name.as_str());
            security.configure(&mut settings, names.clone());
            super::oauth::configure(cluster, &mut settings, names.chain(["BROKERS"]));
            (Security::CLIENTS, Security::BROKERS)
        }
        None => ("PLAINTEXT", "PLAINTEXT"),
    };
    let (mut listeners, mut advertised, mut protocols) = (vec![], vec![], vec![]);
    for Endpoint { name, host, port } in &endpoints {
        listeners.push(format!("{name}://{}", listener_address(listen, *port)));
        advertised.push(format!("{name}://{}", address(host, *port)));
        protocols.push(format!("{name}:{clients}"));
    }
    let between_brokers = format!("BROKERS://127.0.0.1:{}", ports.brokers);
    let of_controller = format!("CONTROLLER://127.0.0.1:{}", ports.controller);
    advertised.push(if node.has(Role::Broker) { between_brokers.clone() } else { of_controller.clone() });
    listeners.extend(node.has(Role::Broker).then_some(between_brokers));
    listeners.extend(node.has(Role::Controller).then_some(of_controller));
    protocols.extend([format!("BROKERS:{brokers}"), format!("CONTROLLER:{brokers}")]);

    // Any controller may become a voter later.
    let nodes = folder.state.brokers.values().filter(|node| node.has(Role::Controller));
    let controllers: Vec<_> = nodes.map(|node| format!("127.0.0.1:{}", node.ports.controller)).collect();

    let mut set = |key: &str, value: String| settings.insert(key.to_owned(), value);
    set("listeners", listeners.join(","));
    set("advertised.listeners", advertised.join(","));
    set("listener.security.protocol.map", protocols.join(","));
    set(QUORUM_SERVERS, controllers.join(","));
    set("klamm.http.listener", format!("127.0.0.1:{}", ports.http));
    set("log.dirs", home.join("data").display().to_string());
    if let Some(registry) = &access.registry {
        // A controller serves no registry. The setting tells it to protect the registry's topic.
        let listen = if node.has(Role::Broker) { listen } else { Ipv4Addr::LOCALHOST.into() };
        set("klamm.registry.listener", registry.address(listen, id));
        if node.has(Role::Broker) && produces_over_http(cluster) {
            set("klamm.http.produce.enable", "true".to_owned());
        }

        // Other machines may use names that are not known here. Compose's cluster is not meant for them.
        let hosts = access.addresses.hosts();
        if access.addresses.listen.is_loopback() || hosts[0] == "127.0.0.1" {
            settings.entry("klamm.registry.allowed.hosts".to_owned()).or_insert_with(|| hosts.join(","));
        }
    }
    Ok(settings)
}
