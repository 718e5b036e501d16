//! Ports of the listeners for clients.

use super::{addresses::Addresses, broker::read_settings, options::Options};
use crate::local::{
    Folder, down_command, pause,
    ports::{free_ports, probe},
    running_clusters,
};
use anyhow::{Context, anyhow, bail};
use klamm_operator_api::Role;
use klamm_plan::cluster::ValidatedCluster;
use klamm_types::BrokerId;
use std::{
    io::{self, ErrorKind},
    net::{Ipv4Addr, SocketAddr},
    time::{Duration, Instant},
};

/// Distance between the ports of one broker and those of the next.
const PORTS_APART: u16 = 100;

/// The time that a cluster gets to end after its directory was deleted.
const RELEASE_MAX: Duration = Duration::from_secs(2);

/// The port of a broker for a listener of the Cluster resource.
pub fn local_port(port: i32, id: BrokerId) -> anyhow::Result<u16> {
    let port = i32::from(PORTS_APART) * id.0 + port;
    u16::try_from(port).map_err(|_| anyhow!("the port {port} of broker {id} is above 65535"))
}

/// Replaces each port 0 in the options. The record then has the real ports for later calls.
pub fn choose_free(options: &mut Options, cluster: &ValidatedCluster) -> anyhow::Result<()> {
    let listen = options.addresses.listen;
    let brokers: Vec<BrokerId> = cluster.with_role(Role::Broker).map(|(_, id)| id).collect();

    if options.addresses.port == Some(0) {
        let mut offsets = Vec::new();
        for id in &brokers {
            offsets.extend(options.addresses.endpoints(cluster, *id)?.iter().map(|endpoint| endpoint.port));
        }
        options.addresses.port = Some(free_ports(listen, &offsets)?);
    }

    let registries: Vec<u16> = (0..).step_by(PORTS_APART.into()).take(brokers.len()).collect();
    for (port, host, offsets) in [
        (&mut options.registry.registry_port, listen, registries),
        (&mut options.console.console_port, listen, vec![0]),
        (&mut options.connect.connect_port, Ipv4Addr::LOCALHOST.into(), vec![0, 1]), // a worker of each kind
    ] {
        if *port == 0 {
            *port = free_ports(host, &offsets)?;
        }
    }
    Ok(())
}

/// True if the port is among the listeners of the broker's last start.
pub fn is_own(folder: &Folder, id: BrokerId, port: u16) -> bool {
    let listeners = read_settings(folder, id).ok().and_then(|mut settings| settings.remove("listeners"));
    listeners.is_some_and(|list| list.split(',').any(|listener| listener.ends_with(&format!(":{port}"))))
}

/// Fails if another program uses one of the ports. `running` is the folder of the cluster, if that runs.
pub fn check_free(
    cluster: &ValidatedCluster,
    addresses: &Addresses,
    running: Option<&Folder>,
) -> anyhow::Result<()> {
    for (_, id) in cluster.with_role(Role::Broker) {
        for endpoint in addresses.endpoints(cluster, id)? {
            if running.is_some_and(|folder| is_own(folder, id, endpoint.port)) {
                continue;
            }
            let address = SocketAddr::new(addresses.listen, endpoint.port);
            match wait_until_free(address) {
                Ok(()) => {}
                Err(error) if error.kind() == ErrorKind::AddrInUse => bail!(port_in_use(address.port())),
                Err(error) => {
                    return Err(error).with_context(|| format!("cannot listen on {address} (--listen)"));
                }
            }
        }
    }
    Ok(())
}

fn wait_until_free(address: SocketAddr) -> io::Result<()> {
    let began = Instant::now();
    loop {
        match probe(address.ip(), address.port()) {
            Err(error) if error.kind() == ErrorKind::AddrInUse && began.elapsed() < RELEASE_MAX => {
                std::thread::sleep(pause(began));
            }
            outcome => return outcome,
        }
    }
}

fn port_in_use(port: u16) -> String {
    let has_port = |folder: &Folder| {
        let mut brokers = folder.state.brokers.iter();
        brokers.any(|(id, node)| node.pid.is_some() && is_own(folder, BrokerId(*id), port))
    };
    match running_clusters().find(has_port) {
        Some(folder) => format!(
            "port {port} is in use by the cluster {} with its data in {}; a file with that name changes it, \
             and `{}` stops it",
            folder.path.file_name().unwrap_or_default().display(),
            folder.data().display(),
            down_command(folder.data())
        ),
        None => format!(
            "another process uses port {port}; --port or `spec.listeners` in a file (-f) sets another port"
        ),
    }
}
