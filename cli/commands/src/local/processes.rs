//! Starts and stops the processes of a cluster. The caller has its lock.

use super::{
    Companion, Folder, pause,
    supervisor::{
        self,
        protocol::{self, Process, Request, STOP_MAX},
    },
};
use anyhow::ensure;
use klamm_types::BrokerId;
use klamm_world::real::platform;
use std::{path::Path, process::Command, time::Instant};

pub const BROKER_PREFIX: &str = "broker ";

pub fn broker_name(id: i32) -> String {
    format!("{BROKER_PREFIX}{id}")
}

pub fn start_broker(folder: &Path, id: BrokerId, command: &Command, log: &Path) -> anyhow::Result<u32> {
    supervisor::start(folder, &broker_name(id.0), command, log)
}

/// The last process that the supervisor has started for a broker.
pub fn broker_process(folder: &Path, id: BrokerId) -> Option<Process> {
    supervisor::processes(folder).remove(&broker_name(id.0))
}

/// Stops all processes and their supervisor. Returns true if one of the former was running.
pub fn stop_cluster(folder: &mut Folder) -> anyhow::Result<bool> {
    let had_companions = stop_companions(folder, None)?; // they need the brokers to save their progress
    let had_brokers = stop_brokers(folder, None)?;

    let exited = protocol::send(&folder.path, &Request::Exit);
    // From another network namespace, only the signals arrive. An idle supervisor then exits by itself.
    if had_companions || had_brokers { Ok(true) } else { exited.map(|_| false) }
}

/// Waits for the brokers of a killed supervisor. They are shutting down, and must not pass for a running cluster.
pub fn stop_orphans(path: &Path) -> anyhow::Result<()> {
    let Some(folder) = Folder::read(path)?.filter(|folder| !folder.has_supervisor()) else { return Ok(()) };
    let orphans = || folder.running().into_iter().map(|(id, pid)| (broker_name(id), pid)).collect();

    stop(path, orphans).map(drop)
}

/// Stops all companions, or `only` one. Returns true if one was running.
pub fn stop_companions(folder: &Folder, only: Option<&str>) -> anyhow::Result<bool> {
    let is_chosen = |one: &Companion| only.is_none_or(|name| name == one.name);
    let was_running = stop(&folder.path, || {
        let chosen = Companion::running(&folder.path).into_iter().filter(is_chosen);
        chosen.map(|one| (one.name, one.pid)).collect()
    })?;

    Companion::ended(&folder.path).into_iter().filter(is_chosen).for_each(Companion::forget);
    Ok(was_running)
}

/// Stops all brokers, or `only` one, so that nobody takes it for a crash. Returns true if one was running.
pub fn stop_brokers(folder: &mut Folder, only: Option<BrokerId>) -> anyhow::Result<bool> {
    let was_running = stop(&folder.path, || {
        let chosen = folder.running().into_iter().filter(|(id, _)| only.is_none_or(|only| only.0 == *id));
        chosen.map(|(id, pid)| (broker_name(id), pid)).collect()
    })?;

    for id in only.map_or_else(|| folder.stopped(), |id| vec![id]) {
        // It fails on a full disk, and `klamm down --delete-data` must go on then. The id is checked at each use.
        let _ = folder.set_pid(id, None);
    }
    Ok(was_running)
}

/// Asks the processes that `running` lists to stop, all at once, and waits until it lists none.
fn stop(folder: &Path, running: impl Fn() -> Vec<(String, u32)>) -> anyhow::Result<bool> {
    let chosen = running();
    if chosen.is_empty() {
        return Ok(false);
    }

    let names = chosen.iter().map(|(name, _)| name.clone()).collect();
    let children = protocol::send(folder, &Request::Stop(names)).unwrap_or_default();
    for (name, pid) in running() {
        if children.get(&name).is_none_or(|child| child.pid != pid) {
            platform::terminate(pid);
        }
    }

    let began = Instant::now();
    while let Some((name, pid)) = running().first() {
        ensure!(
            began.elapsed() < STOP_MAX,
            "{name} (process {pid}) has not stopped within {STOP_MAX:?}; its log is in {}",
            folder.display()
        );
        std::thread::sleep(pause(began));
    }
    Ok(true)
}
