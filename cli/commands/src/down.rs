//! `klamm down`: stops the clusters that `klamm up` has started, and deletes their data on request.

use crate::{
    local::{DataFolder, Folder, down_command, running_brokers},
    output,
};
use anyhow::{Context, bail};
use clap::Args;
use rustix::process::{Pid, Signal, kill_process};
use std::{
    collections::BTreeSet,
    time::{Duration, Instant},
};

const STOP_MAX: Duration = Duration::from_secs(60);

#[derive(Args)]
pub struct Arguments {
    #[command(flatten)]
    data: DataFolder,
    /// Also delete all records
    #[arg(long)]
    delete_data: bool,
}

pub fn run(arguments: &Arguments) -> anyhow::Result<()> {
    let data = &arguments.data.path;
    let mut folders = Vec::new();
    match std::fs::read_dir(data) {
        Ok(entries) => {
            for entry in entries {
                folders.extend(Folder::read(&entry?.path())?); // other folders are never touched
            }
        }
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => {}
        Err(error) => return Err(error).with_context(|| data.display().to_string()),
    }
    let mut stopped = false;
    for folder in &folders {
        if !folder.running().is_empty() {
            stop(folder)?;
            stopped = true;
            output::line(format_args!("stopped {}", folder.path.display()))?;
        }
        if arguments.delete_data {
            std::fs::remove_dir_all(&folder.path).with_context(|| folder.path.display().to_string())?;
            output::line(format_args!("deleted {}", folder.path.display()))?;
        }
    }
    if arguments.delete_data {
        let _ = std::fs::remove_dir(data); // fails if it has other files
    }
    if stopped || (arguments.delete_data && !folders.is_empty()) {
        return Ok(());
    }
    output::line(format_args!("no cluster is running with its data in {}", data.display()))?;
    let others: BTreeSet<_> = running_brokers().map(|broker| broker.data).collect();
    others
        .iter()
        .try_for_each(|other| output::line(format_args!("`{}` stops the cluster there", down_command(other))))
}

fn stop(folder: &Folder) -> anyhow::Result<()> {
    for process in folder.running().into_values().filter_map(|pid| Pid::from_raw(pid as i32)) {
        let _ = kill_process(process, Signal::TERM); // fails if the process has just exited
    }
    let started = Instant::now();
    while let Some((id, pid)) = folder.running().into_iter().next() {
        if started.elapsed() > STOP_MAX {
            bail!(
                "broker {id} (process {pid}) has not stopped within {STOP_MAX:?}; its log is in {}",
                folder.path.display()
            );
        }
        std::thread::sleep(Duration::from_millis(20));
    }
    Ok(())
}
