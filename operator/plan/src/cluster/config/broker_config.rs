//! The configuration of the brokers.

use super::security_config::protocol;
use crate::cluster::{
    Names, Roles, ValidatedListener, ValidatedStorage, ValidatedVolume, adoption::node_host, names::port,
    quorum::roles, validated::broker_ids,
};
use klamm_metadata::decide::{DEFAULT_MIN_IN_SYNC, DEFAULT_REPLICAS};
use klamm_operator_api::{ClusterSpec, Pool, Role};
use klamm_types::BrokerId;
use std::collections::BTreeMap;

/// Mount path of the data volume.
pub const DATA_FOLDER: &str = "/var/lib/klamm";
/// Mount path of the ConfigMap and the Secrets.
pub const CONFIG_FOLDER: &str = "/etc/klamm";

/// Addresses at which a broker looks for the metadata quorum when it starts for the first time. The list has names of single brokers,
/// because a broker could reach itself through a common name. Later the broker knows the quorum, so a longer list needs no restart.
pub(crate) const BOOTSTRAP_SERVERS: &str = "controller.quorum.bootstrap.servers";

/// A new broker asks this many controllers for the quorum leader.
const BOOTSTRAP_SERVERS_MAX: usize = 9;

/// What the settings of a node need to know of the others.
pub(crate) struct Peers {
    /// Hosts of the first controllers. They begin with the first voter of a new quorum.
    controllers: Vec<String>,
    brokers: usize,
}

impl Peers {
    pub(crate) fn new(names: &Names, spec: &ClusterSpec, pools: &[Pool]) -> Self {
        let mut hosts = BTreeMap::new();
        for pool in pools.iter().filter(|pool| Roles::of(pool).controller) {
            // Nodes that are only controllers come first, so that the list has them when the quorum moves there.
            let is_broker = Roles::of(pool).broker;
            hosts
                .extend(broker_ids(pool).map(|id| ((is_broker, id), node_host(names, spec, &pool.name, id))));
        }

        Self {
            controllers: hosts.into_values().take(BOOTSTRAP_SERVERS_MAX).collect(),
            brokers: roles::count(pools, Role::Broker),
        }
    }
}

/// Returns the settings of one broker. Settings of the operator override the spec, and the spec overrides the defaults.
pub(crate) fn settings(
    host: &str,
    pool: &Pool,
    id: BrokerId,
    listeners: &[ValidatedListener],
    storage: &ValidatedStorage,
    config: &BTreeMap<String, String>,
    peers: &Peers,
) -> BTreeMap<String, String> {
    let roles = Roles::of(pool);
    let all = listeners
        .iter()
        .map(|one| (one.name.to_uppercase(), one.port, protocol(one.tls, one.authentication)));
    let own = [("BROKERS".to_owned(), port::BROKERS, "SSL")];
    let of_broker: Vec<_> = all.chain(own).collect();
    let of_controller = vec![("CONTROLLER".to_owned(), port::CONTROLLER, "SSL")];

    // A node also needs the protocols of the listeners to which it only connects.
    let known = [of_broker.clone(), of_controller.clone()].concat();
    let advertised = if roles.broker { of_broker } else { of_controller };
    let bound = if roles == Roles::BOTH { &known } else { &advertised };

    let mut settings: BTreeMap<String, String> =
        [("auto.create.topics.enable".to_owned(), "false".to_owned())].into();
    if peers.brokers >= DEFAULT_REPLICAS {
        settings.insert("min.insync.replicas".to_owned(), DEFAULT_MIN_IN_SYNC.to_string());
        // Topics with one replica would not accept writes with `min.insync.replicas=2`.
        settings.insert("default.replication.factor".to_owned(), DEFAULT_REPLICAS.to_string());
    }
    settings.extend(config.clone());
    let mut set = |key: &str, value: String| settings.insert(key.to_owned(), value);
    set("advertised.listeners", joined(&advertised, |(name, port, _)| format!("{name}://{host}:{port}")));
    set("controller.listener.names", "CONTROLLER".to_owned());
    set(BOOTSTRAP_SERVERS, joined(&peers.controllers, |host| format!("{host}:{}", port::CONTROLLER)));
    set("inter.broker.listener.name", "BROKERS".to_owned());
    set("klamm.control.listener", format!("0.0.0.0:{}", port::CONTROL));
    set("klamm.http.listener", format!("0.0.0.0:{}", port::HTTP));
    set("klamm.tls.certificate.file", format!("{CONFIG_FOLDER}/broker-{}.crt", id.0));
    set("klamm.tls.key.file", format!("{CONFIG_FOLDER}/broker-{}.key", id.0));
    set("klamm.tls.trust.file", format!("{CONFIG_FOLDER}/certs/ca.crt"));
    set("listener.security.protocol.map", joined(&known, |(name, _, protocol)| format!("{name}:{protocol}")));
    set("listeners", joined(bound, |(name, port, _)| format!("{name}://:{port}")));
    set("log.dirs", joined(&storage.volumes, ValidatedVolume::log_directory));
    if storage.volumes.len() > 1 {
        set("metadata.log.dir", storage.metadata_volume().log_directory());
    }
    set("node.id", id.0.to_string());
    set("process.roles", roles.setting().to_owned());
    settings
}

fn joined<T>(all: &[T], text: impl Fn(&T) -> String) -> String {
    all.iter().map(text).collect::<Vec<_>>().join(",")
}

/// Formats the settings as YAML. Each value is a quoted JSON string, which is also valid YAML.
#[must_use]
pub fn yaml(settings: &BTreeMap<String, String>) -> String {
    let line =
        |(key, value): (&String, &String)| format!("{key}: {}\n", serde_json::Value::from(value.as_str()));
    settings.iter().map(line).collect()
}
