//! The worker that runs without a Connector in any file, so that the console can create connectors
//! (docs/internals/local-clusters.md).

use super::{
    DEFAULT_PORT, NATIVE,
    worker::{Process, is_free},
};
use crate::{
    connect::pending_build,
    local::{Lock, ports::free_port},
    output,
    up::{deployment::Deployment, ready::Style, record::Record},
};
use serde_json::json;

/// Whoever can create connectors reads and writes the files of this user, and is the admin in Kafka. So a cluster with
/// logins, or with a console on the network, gets this worker only on request.
pub fn is_wanted(deployment: &Deployment) -> bool {
    let options = &deployment.record.options;
    let console = deployment.wanted.manifest.cluster.spec.console.as_ref();
    let has_forms =
        !options.console.no_console && console.is_none_or(|console| console.read_only != Some(true));
    let has_other_worker = deployment.record.origin.connect.is_some();
    let is_private = options.addresses.listen.is_loopback() && !options.secure;

    has_forms
        && !has_other_worker
        && (is_private || options.connect.is_port_given)
        && !deployment.defers_spare
}

/// It leaves the default port to `klamm connect`, which people start after the cluster.
pub fn port(deployment: &Deployment) -> anyhow::Result<u16> {
    let options = &deployment.record.options.connect;
    if options.is_port_given {
        return Ok(options.connect_port);
    }
    if let Some(running) = Process::running(deployment, NATIVE) {
        return Ok(running.port);
    }

    match deployment.record.applied.connect.get(NATIVE).and_then(|worker| worker.process.as_ref()) {
        Some(last) if last.port != DEFAULT_PORT && is_free(last.port) => Ok(last.port),
        _ => free_port(),
    }
}

/// Starts the worker when its program is built, and restarts the console with its address. `record` is what the caller
/// has left in the folder.
pub async fn start_deferred(deployment: &mut Deployment, record: Option<Record>) -> anyhow::Result<()> {
    let was_deferred = std::mem::take(&mut deployment.defers_spare);
    let options = &deployment.record.options.connect;
    if !was_deferred || options.no_connect || options.url().is_some() || !is_wanted(deployment) {
        return Ok(());
    }
    pending_build::wait().await?;

    // A `klamm up` that has changed the cluster meanwhile defers nothing, and its changes must stay.
    let _lock = Lock::acquire(&deployment.folder.path).await?;
    let is_unchanged = json!(Record::read(&deployment.folder.path)?) == json!(record);
    if !is_unchanged || !deployment.folder.has_supervisor() || Process::running(deployment, NATIVE).is_some()
    {
        return Ok(());
    }

    deployment.folder.reload()?;
    Box::pin(deployment.serve(Style::Silent)).await?;
    if let Some(worker) = Process::running(deployment, NATIVE) {
        output::progress(format_args!("the Connect worker is at http://localhost:{}", worker.port));
    }
    Ok(())
}
