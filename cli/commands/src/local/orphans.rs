//! Recognizes processes whose supervisor was killed, or cannot be reached from this network namespace.
//!
//! Their ids are in the cluster's files, and `/proc` tells whether an id still means the same process. Other systems
//! have no such directory, so nothing is found there.

use std::{
    fs,
    path::{Path, PathBuf},
};

/// The start of a process in clock ticks since the boot. `None` if it has ended, even if nobody has waited for it.
pub fn start_time(pid: u32) -> Option<u64> {
    let status = read(pid, "stat");
    let mut fields = status.rsplit_once(") ")?.1.split(' '); // from the third field on; the start is the 22nd
    fields.next().filter(|state| *state != "Z")?;
    fields.nth(18)?.parse().ok()
}

/// After a reboot, or in a copy of the directory, the id may belong to a broker of another cluster.
pub fn is_broker(pid: u32, home: &Path) -> bool {
    let status = read(pid, "status");
    let has_ended = status.contains("\nState:\tZ") && status.contains("\nThreads:\t1\n");
    if has_ended || !status.starts_with("Name:\tklamm-broker\n") {
        return false;
    }

    // An exiting broker loses its arguments before its ports and the lock of its data.
    let Some(file) = read(pid, "cmdline").split_terminator('\0').next_back().map(PathBuf::from) else {
        return true;
    };
    let own = home.join("broker.yaml");
    let is_moved = !file.exists() && file.iter().rev().take(3).eq(own.iter().rev().take(3));
    is_moved || own.canonicalize().is_ok_and(|own| own == file)
}

fn read(pid: u32, name: &str) -> String {
    let bytes = cfg!(target_os = "linux").then(|| fs::read(format!("/proc/{pid}/{name}")).ok()).flatten();
    String::from_utf8_lossy(&bytes.unwrap_or_default()).into_owned()
}
