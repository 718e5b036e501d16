//! Processes of this machine, read from `/proc`.

use super::{Companion, Folder, folder::STATE_FILE};
use anyhow::bail;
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

/// Returns true if a companion was running. They stop before the brokers, which they need to save their progress.
pub fn stop_companions(folder: &Folder) -> anyhow::Result<bool> {
    stop(folder, || Companion::running(&folder.path).into_iter().map(|one| (one.name, one.pid)).collect())
}

/// Returns true if a broker was running.
pub fn stop_brokers(folder: &Folder) -> anyhow::Result<bool> {
    stop(folder, || folder.running().into_iter().map(|(id, pid)| (format!("broker {id}"), pid)).collect())
}

/// Sends SIGTERM to the processes, and waits until `running` lists none.
fn stop(folder: &Folder, running: impl Fn() -> Vec<(String, u32)>) -> anyhow::Result<bool> {
    let (processes, started) = (running(), Instant::now());
    for process in processes.iter().filter_map(|(_, pid)| Pid::from_raw(*pid as i32)) {
        let _ = kill_process(process, Signal::TERM); // fails if the process has just exited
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

/// Arguments of a process, if it is a `klamm-broker`: the process id may have passed to another program.
pub fn broker_arguments(pid: u32) -> Option<Vec<PathBuf>> {
    // empty once the process has ended, even if nobody has waited for it, as in a container without an init
    let line = std::fs::read(format!("/proc/{pid}/cmdline")).ok()?;
    let arguments = line.split(|byte| *byte == 0).map(|argument| PathBuf::from(OsStr::from_bytes(argument)));
    let arguments: Vec<_> = arguments.collect();
    arguments.first()?.ends_with("klamm-broker").then_some(arguments)
}

/// A broker of `klamm up`.
pub struct RunningBroker {
    /// Data folder of its cluster.
    pub data: PathBuf,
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
        Some(RunningBroker { data, configuration })
    })
}
