//! Ports of the listeners for clients.

use super::addresses::Addresses;
use crate::local::{down_command, running_brokers};
use anyhow::{Context, anyhow, bail};
use klamm_plan::cluster::ValidatedCluster;
use klamm_types::BrokerId;
use std::{
    io::ErrorKind,
    net::{SocketAddr, TcpListener},
};

/// Distance between the ports of one broker and those of the next.
const PORTS_APART: u16 = 100;

/// The port of a broker for a listener of the Cluster resource.
pub fn local_port(port: i32, id: BrokerId) -> anyhow::Result<u16> {
    let port = i32::from(PORTS_APART) * id.0 + port;
    u16::try_from(port).map_err(|_| anyhow!("the port {port} of broker {id} is above 65535"))
}

/// Fails if another program uses one of the ports.
pub fn check_free(cluster: &ValidatedCluster, addresses: &Addresses) -> anyhow::Result<()> {
    for (_, id) in cluster.brokers() {
        for endpoint in addresses.endpoints(cluster, id)? {
            let address = SocketAddr::new(addresses.listen, endpoint.port);
            match TcpListener::bind(address) {
                Ok(_) => {}
                Err(error) if error.kind() == ErrorKind::AddrInUse => bail!(port_in_use(address.port())),
                Err(error) => {
                    return Err(error).with_context(|| format!("cannot listen on {address} (--listen)"));
                }
            }
        }
    }
    Ok(())
}

fn port_in_use(port: u16) -> String {
    match running_brokers().find(|broker| broker.serves(port)) {
        Some(broker) => format!(
            "port {port} is in use by a cluster with its data in {}; `{}` stops it",
            broker.data.display(),
            down_command(&broker.data)
        ),
        None => format!(
            "another program uses port {port}; a file of your own (-f) can set another port in `spec.listeners`"
        ),
    }
}
