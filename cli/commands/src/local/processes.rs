//! Broker processes of this machine, read from `/proc`.

use super::folder::STATE_FILE;
use std::{ffi::OsStr, os::unix::ffi::OsStrExt, path::PathBuf};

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
        text.contains(&format!("localhost:{port},"))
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
