//! The worker that runs without a Connector in any file, so that the console can create connectors
//! (docs/internals/local-clusters.md).

use super::{
    DEFAULT_PORT, MAIN, has_native_program,
    worker::{Process, is_free},
};
use crate::{local::ports::free_port, up::deployment::Deployment};

/// Whoever can create connectors reads and writes the files of this user, and is the admin in Kafka. So a cluster with
/// logins, or with a console on the network, gets this worker only on request.
pub fn is_wanted(deployment: &Deployment) -> bool {
    let options = &deployment.record.options;
    let console = deployment.wanted.manifest.cluster.spec.console.as_ref();
    let has_forms =
        !options.console.no_console && console.is_none_or(|console| console.read_only != Some(true));
    let has_other_worker = deployment.record.origin.connect.is_some();
    let is_private = options.addresses.listen.is_loopback() && !options.secure;

    has_forms && !has_other_worker && (is_private || options.connect.is_port_given) && has_native_program()
}

/// It leaves the default port to `klamm connect`, which people start after the cluster.
pub fn port(deployment: &Deployment) -> anyhow::Result<u16> {
    let options = &deployment.record.options.connect;
    if options.is_port_given {
        return Ok(options.connect_port);
    }
    if let Some(running) = Process::running(deployment, MAIN) {
        return Ok(running.port);
    }

    match deployment.record.applied.connect.get(MAIN).and_then(|worker| worker.process.as_ref()) {
        Some(last) if last.port != DEFAULT_PORT && is_free(last.port) => Ok(last.port),
        _ => free_port(),
    }
}
