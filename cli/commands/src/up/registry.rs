//! The schema registry of a local cluster.

use super::{
    addresses::{Addresses, address, listener_address},
    broker::{is_formatted, read_settings},
    ports::local_port,
};
use crate::{
    local::{
        Folder,
        ports::{claim, is_own_claim, probe, serves_localhost},
    },
    output,
};
use clap::Args;
use klamm_operator_api::Role;
use klamm_plan::cluster::ValidatedCluster;
use klamm_types::BrokerId;
use serde::{Deserialize, Serialize};
use std::{
    collections::BTreeMap,
    io::ErrorKind,
    net::{IpAddr, UdpSocket},
    sync::Arc,
};

#[derive(Args, Clone, Serialize, Deserialize)]
#[group(id = "registry-options")]
pub struct Options {
    /// Port of the schema registry on the first broker; each further broker adds 100, and 0 finds free ports
    #[arg(long, env = "KLAMM_UP_REGISTRY_PORT", value_name = "PORT", default_value_t = 8081)]
    pub registry_port: u16,
    /// Start no schema registry; the topic _schemas is then free for another one
    #[arg(long, env = "KLAMM_UP_NO_REGISTRY", value_parser = clap::builder::FalseyValueParser::new())]
    pub no_registry: bool,
}

#[derive(Clone, Debug)]
pub struct Registry {
    addresses: Addresses,
    has_tls: bool,
    ports: BTreeMap<BrokerId, u16>,
    /// The first broker binds the port some time after the check. A second `klamm up` must not take it meanwhile.
    _claim: Option<Arc<UdpSocket>>,
}

impl Registry {
    /// Returns `None` if the registry is off. A taken port turns it off, because the other program may be a registry
    /// that uses `_schemas`.
    pub fn new(
        options: &Options,
        cluster: &ValidatedCluster,
        addresses: &Addresses,
        has_tls: bool,
    ) -> Option<Self> {
        if options.no_registry {
            return None;
        }
        let claim = claim(options.registry_port);
        let port = options.registry_port;
        if claim.as_ref().is_err_and(|error| error.kind() == ErrorKind::AddrInUse && !is_own_claim(port))
            || !is_free(port, cluster, addresses)
        {
            output::progress(format_args!(
                "port {port} is not free, so the cluster has no schema registry; --registry-port sets another port"
            ));
            return None;
        }
        let ports = free_ports(options, cluster, addresses);
        Some(Self { addresses: addresses.clone(), has_tls, ports, _claim: claim.ok().map(Arc::new) })
    }

    /// The registry of a running cluster. Its brokers keep their ports, and new ones get free ports.
    pub fn of_running(
        folder: &Folder,
        options: &super::options::Options,
        cluster: &ValidatedCluster,
    ) -> anyhow::Result<Option<Self>> {
        let mut ports = free_ports(&options.registry, cluster, &options.addresses);
        for (id, port) in ports.iter_mut().filter(|(id, _)| is_formatted(folder, **id)) {
            let Some(listener) = read_settings(folder, *id)?.remove("klamm.registry.listener") else {
                return Ok(None);
            };
            *port = listener.rsplit(':').next().unwrap_or_default().parse()?;
        }
        Ok(Some(Self { addresses: options.addresses.clone(), has_tls: options.secure, ports, _claim: None }))
    }

    /// The addresses at all brokers, separated by commas.
    pub fn urls(&self) -> String {
        self.urls_at(&self.addresses.hosts()[0])
    }

    /// The same for programs on this machine, which may not reach the advertised host.
    pub fn local_urls(&self) -> String {
        if serves_localhost(self.addresses.listen) { self.urls_at("localhost") } else { self.urls() }
    }

    /// The same with the last advertised host, which in compose is the one for other containers.
    pub fn remote_urls(&self) -> String {
        self.urls_at(&self.addresses.hosts().pop().unwrap_or_default())
    }

    fn urls_at(&self, host: &str) -> String {
        let scheme = if self.has_tls { "https" } else { "http" };
        let known = self.ports.values().filter(|port| **port != 0);
        known.map(|port| format!("{scheme}://{}", address(host, *port))).collect::<Vec<_>>().join(",")
    }

    /// The value of `klamm.registry.listener`.
    pub fn address(&self, listen: IpAddr, id: BrokerId) -> String {
        listener_address(listen, self.ports.get(&id).copied().unwrap_or(0))
    }
}

/// Each broker needs the registry, since any may lead its topic. Port 0 is one that the system chooses.
fn free_ports(
    options: &Options,
    cluster: &ValidatedCluster,
    addresses: &Addresses,
) -> BTreeMap<BrokerId, u16> {
    let ports = (0..).map(|index| local_port(options.registry_port.into(), BrokerId(index)).ok());
    let ports = ports.map(|port| port.filter(|port| is_free(*port, cluster, addresses)).unwrap_or(0));
    cluster.with_role(Role::Broker).map(|(_, id)| id).zip(ports).collect()
}

fn is_free(port: u16, cluster: &ValidatedCluster, addresses: &Addresses) -> bool {
    let mut endpoints =
        cluster.with_role(Role::Broker).flat_map(|(_, id)| addresses.endpoints(cluster, id)).flatten();
    endpoints.all(|endpoint| endpoint.port != port) && probe(addresses.listen, port).is_ok()
}
