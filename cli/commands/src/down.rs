//! `klamm down`: stops the clusters that `klamm up` has started, and deletes their data on request.

use crate::{
    local::{DataFolder, Folder, down_command, running_brokers, stop_brokers, stop_companions},
    output,
};
use anyhow::Context;
use clap::Args;
use std::collections::BTreeSet;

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
        let had_companions = stop_companions(folder)?;
        if stop_brokers(folder)? || had_companions {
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
