//! Processes of this machine, read from `/proc`.

use super::{Companion, Folder, folder::STATE_FILE};
use anyhow::bail;
use klamm_types::BrokerId;
use rustix::process::{Pid, Signal, kill_process};
use std::{
    collections::BTreeSet,
    ffi::OsStr,
    os::unix::ffi::OsStrExt,
    path::{Path, PathBuf},
    time::{Duration, Instant},
};

const STOP_MAX: Duration = Duration::from_secs(60);

/// The start of a process in clock ticks since the boot. `None` if it has ended, even if nobody has waited for it.
pub fn start_time(pid: u32) -> Option<u64> {
    let status = std::fs::read_to_string(format!("/proc/{pid}/stat")).ok()?;
    let mut fields = status.rsplit_once(") ")?.1.split(' '); // from the third field on; the start is the 22nd
    fields.next().filter(|state| *state != "Z")?;
    fields.nth(18)?.parse().ok()
}

/// A process in the group of `leader` that writes to its log. The id of the group alone may have passed to others.
pub fn heir(leader: u32, log: &Path) -> Option<u32> {
    let log = log.canonicalize().ok()?;
    all_pids().find(|pid| {
        group(*pid) == Some(leader)
            && std::fs::read_link(format!("/proc/{pid}/fd/2")).is_ok_and(|file| file == log)
    })
}

fn group(pid: u32) -> Option<u32> {
    let status = std::fs::read_to_string(format!("/proc/{pid}/stat")).ok()?;
    status.rsplit_once(") ")?.1.split(' ').nth(2)?.parse().ok()
}

fn all_pids() -> impl Iterator<Item = u32> {
    let entries = std::fs::read_dir("/proc").into_iter().flatten().flatten();
    entries.filter_map(|entry| entry.file_name().to_str()?.parse().ok())
}

/// True for a broker that has given up its memory, but perhaps not yet its ports and the lock of its data.
pub fn is_exiting_broker(pid: u32) -> bool {
    let status = std::fs::read_to_string(format!("/proc/{pid}/status")).unwrap_or_default();
    let has_ended = status.contains("\nState:\tZ") && status.contains("\nThreads:\t1\n");
    status.starts_with("Name:\tklamm-broker\n") && !has_ended && arguments(pid).is_empty()
}

/// Stops all companions, or `only` one. Returns true if one was running. They stop before the brokers, which they need
/// to save their progress.
pub fn stop_companions(folder: &Folder, only: Option<&str>) -> anyhow::Result<bool> {
    let is_chosen = |one: &Companion| only.is_none_or(|name| name == one.name);
    let was_running = stop(folder, Signal::TERM, || {
        Companion::running(&folder.path)
            .into_iter()
            .filter(is_chosen)
            .map(|one| (one.name, one.pid))
            .collect()
    })?;

    Companion::ended(&folder.path).into_iter().filter(is_chosen).for_each(Companion::forget);
    Ok(was_running)
}

/// Stops all brokers, or `only` one, so that no supervisor starts them again. Returns true if one was running.
pub fn stop_brokers(folder: &mut Folder, only: Option<BrokerId>) -> anyhow::Result<bool> {
    let was_running = stop(folder, Signal::TERM, || brokers(folder, only))?;
    for id in only.map_or_else(|| folder.stopped(), |id| vec![id]) {
        // It fails on a full disk, and `klamm down --delete-data` must go on then. The id is checked at each use.
        let _ = folder.set_pid(id, None);
    }
    Ok(was_running)
}

pub fn kill_brokers(folder: &Folder) -> anyhow::Result<()> {
    stop(folder, Signal::KILL, || brokers(folder, None)).map(drop)
}

fn brokers(folder: &Folder, only: Option<BrokerId>) -> Vec<(String, u32)> {
    let chosen = folder.running().into_iter().filter(|(id, _)| only.is_none_or(|only| only.0 == *id));
    chosen.map(|(id, pid)| (format!("broker {id}"), pid)).collect()
}

/// Sends the signal once to each process that `running` lists, until it lists none.
fn stop(folder: &Folder, signal: Signal, running: impl Fn() -> Vec<(String, u32)>) -> anyhow::Result<bool> {
    let started = Instant::now();
    let mut signalled = BTreeSet::new();
    loop {
        let processes = running();
        let Some((name, pid)) = processes.first() else { return Ok(!signalled.is_empty()) };
        let new = processes.iter().filter(|(_, pid)| signalled.insert(*pid));
        for process in new.filter_map(|(_, pid)| Pid::from_raw(*pid as i32)) {
            let _ = kill_process(process, signal); // fails if the process has just exited
        }

        if started.elapsed() > STOP_MAX {
            let path = folder.path.display();
            bail!("{name} (process {pid}) has not stopped within {STOP_MAX:?}; its log is in {path}");
        }
        std::thread::sleep(Duration::from_millis(20));
    }
}

/// The program and its arguments. Empty once the process has ended, even if nobody has waited for it.
pub fn arguments(pid: u32) -> Vec<PathBuf> {
    let line = std::fs::read(format!("/proc/{pid}/cmdline")).unwrap_or_default();
    let Some(line) = line.strip_suffix(&[0]) else { return Vec::new() };
    line.split(|byte| *byte == 0).map(|argument| PathBuf::from(OsStr::from_bytes(argument))).collect()
}

/// Arguments of a process, if it is a `klamm-broker`: the process id may have passed to another program.
pub fn broker_arguments(pid: u32) -> Option<Vec<PathBuf>> {
    let arguments = arguments(pid);
    arguments.first()?.ends_with("klamm-broker").then_some(arguments)
}

/// A broker of `klamm up`.
pub struct RunningBroker {
    /// Data folder of its cluster.
    pub data: PathBuf,
    /// Name of its cluster.
    pub cluster: String,
    configuration: PathBuf,
}

impl RunningBroker {
    /// True if clients connect to this port.
    pub fn serves(&self, port: u16) -> bool {
        // the list of advertised listeners ends with the one between brokers, so a comma follows
        let text = std::fs::read_to_string(&self.configuration).unwrap_or_default();
        text.contains(&format!(":{port},"))
    }
}

/// Finds the brokers of all clusters that `klamm up` runs on this machine.
pub fn running_brokers() -> impl Iterator<Item = RunningBroker> {
    let arguments = all_pids().filter_map(broker_arguments).flatten();
    arguments.filter(|path| path.ends_with("broker.yaml")).filter_map(|configuration| {
        let cluster = configuration.parent()?.parent()?; // DATA/CLUSTER/broker-ID/broker.yaml
        let data = cluster.join(STATE_FILE).exists().then(|| cluster.parent())??.to_owned();
        let cluster = cluster.file_name()?.to_string_lossy().into_owned();
        Some(RunningBroker { data, cluster, configuration })
    })
}
