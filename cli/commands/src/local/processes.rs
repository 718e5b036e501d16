//! Processes of this machine, read from `/proc`.

use super::{Companion, Folder, folder::STATE_FILE};
use anyhow::bail;
use klamm_types::BrokerId;
use rustix::process::{Pid, Signal, kill_process};
use std::{
    ffi::OsStr,
    os::unix::ffi::OsStrExt,
    path::PathBuf,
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

/// True for a broker that has given up its memory, but perhaps not yet its ports and the lock of its data.
pub fn is_exiting_broker(pid: u32) -> bool {
    let status = std::fs::read_to_string(format!("/proc/{pid}/status")).unwrap_or_default();
    let has_ended = status.contains("\nState:\tZ") && status.contains("\nThreads:\t1\n");
    status.starts_with("Name:\tklamm-broker\n") && !has_ended && arguments(pid).is_empty()
}

/// Stops all companions, or `only` one. Returns true if one was running. They stop before the brokers, which they need
/// to save their progress.
pub fn stop_companions(folder: &Folder, only: Option<&str>) -> anyhow::Result<bool> {
    stop(folder, Signal::TERM, || {
        let all = Companion::running(&folder.path).into_iter();
        all.filter(|one| only.is_none_or(|name| name == one.name)).map(|one| (one.name, one.pid)).collect()
    })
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

/// Sends the signal to the processes, and waits until `running` lists none.
fn stop(folder: &Folder, signal: Signal, running: impl Fn() -> Vec<(String, u32)>) -> anyhow::Result<bool> {
    let (processes, started) = (running(), Instant::now());
    for process in processes.iter().filter_map(|(_, pid)| Pid::from_raw(*pid as i32)) {
        let _ = kill_process(process, signal); // fails if the process has just exited
    }
    while let Some((name, pid)) = running().first() {
        if started.elapsed() > STOP_MAX {
            let path = folder.path.display();
            bail!("{name} (process {pid}) has not stopped within {STOP_MAX:?}; its log is in {path}");
        }
        std::thread::sleep(Duration::from_millis(20));
    }
    Ok(!processes.is_empty())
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
    let entries = std::fs::read_dir("/proc").into_iter().flatten().flatten();
    let pids = entries.filter_map(|entry| entry.file_name().to_str()?.parse().ok());
    let arguments = pids.filter_map(broker_arguments).flatten();
    arguments.filter(|path| path.ends_with("broker.yaml")).filter_map(|configuration| {
        let cluster = configuration.parent()?.parent()?; // DATA/CLUSTER/broker-ID/broker.yaml
        let data = cluster.join(STATE_FILE).exists().then(|| cluster.parent())??.to_owned();
        let cluster = cluster.file_name()?.to_string_lossy().into_owned();
        Some(RunningBroker { data, cluster, configuration })
    })
}
