//! `klamm down`: stops the clusters that `klamm up` has started or one of their brokers, and can delete their data.

use crate::{
    local::{
        DataFolder, Folder, ForeignProcess, Lock, down_command, running_clusters, stop_brokers, stop_cluster,
    },
    output,
};
use anyhow::{Context, bail, ensure};
use clap::Args;
use klamm_operator_api::Role;
use klamm_plan::cluster::choose_voters;
use klamm_types::BrokerId;
use std::collections::BTreeSet;

#[derive(Args)]
pub struct Arguments {
    #[command(flatten)]
    data: DataFolder,
    /// Also delete all records
    #[arg(long)]
    delete_data: bool,
    /// Stop only the broker with this id; `klamm up` brings it back
    #[arg(long, value_name = "ID", conflicts_with = "delete_data")]
    broker: Option<i32>,
    /// Kill that broker, to rehearse a crash: it hands over no partitions, and recovers its logs at the next start
    #[arg(long, requires = "broker", conflicts_with = "delete_data")]
    kill: bool,
}

pub async fn run(arguments: &Arguments) -> anyhow::Result<()> {
    let data = &arguments.data.path;
    let mut folders = Folder::all_in(data)?;
    if let Some(id) = arguments.broker {
        return stop_broker(folders, BrokerId(id), arguments).await;
    }

    let mut stopped = false;
    for folder in &mut folders {
        let lock = Lock::acquire(&folder.path).await?;
        folder.reload()?;
        if stop_cluster(folder)? {
            stopped = true;
            output::line(format_args!("stopped {}", folder.path.display()))?;
        }
        // A temporary cluster has deleted itself.
        if arguments.delete_data && folder.path.exists() {
            lock.delete_folder().with_context(|| folder.path.display().to_string())?;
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
    let others: BTreeSet<_> = running_clusters().map(|folder| folder.data().to_owned()).collect();
    others
        .iter()
        .try_for_each(|other| output::line(format_args!("`{}` stops the cluster there", down_command(other))))
}

async fn stop_broker(mut folders: Vec<Folder>, id: BrokerId, arguments: &Arguments) -> anyhow::Result<()> {
    let data = &arguments.data.path;
    folders.retain(Folder::is_up);
    let folder = match folders.as_mut_slice() {
        [folder] => folder,
        [] => bail!("no cluster is running with its data in {}", data.display()),
        _ => {
            bail!(
                "several clusters run in {}; --broker needs one with its own --data directory",
                data.display()
            )
        }
    };
    let _lock = Lock::acquire(&folder.path).await?;
    folder.reload()?;

    let ids: Vec<String> = folder.state.brokers.keys().map(i32::to_string).collect();
    ensure!(folder.node(id).is_ok(), "the cluster has no broker {id}, only {}", ids.join(", "));
    ensure!(
        folder.running().into_keys().ne([id.0]) || folder.is_temporary(),
        "broker {id} is the only one that runs; `{}` stops the cluster",
        down_command(data)
    );

    let victim = folder.running().remove(&id.0).filter(|_| arguments.kill);
    if let Some(pid) = victim {
        ensure!(
            ForeignProcess::find(pid).is_some_and(ForeignProcess::kill),
            "cannot kill broker {id} (process {pid})"
        );
    }

    let was_running = stop_brokers(folder, Some(id))?;
    if !has_majority(folder) {
        output::progress(
            "warning: the metadata quorum has no majority now, so no leader is elected and writes can fail",
        );
    }
    let state = match victim {
        Some(_) => "killed",
        None if was_running => "stopped",
        None => "was already stopped",
    };
    let up = down_command(data).replacen("down", "up", 1);
    output::line(format_args!("broker {id} {state}; `{up}` brings it back"))
}

/// Judges by the voters that `klamm up` chooses, because a quorum without a majority does not answer.
pub fn has_majority(folder: &Folder) -> bool {
    let brokers = &folder.state.brokers;
    let controllers = brokers.iter().filter(|(_, node)| node.has(Role::Controller));
    let eligible = controllers.map(|(id, _)| (BrokerId(*id), None)).collect();
    let initial = brokers.iter().filter(|(_, node)| node.votes).map(|(id, _)| BrokerId(*id)).collect();
    let voters = choose_voters(&eligible, &initial);

    let stopped = folder.stopped().iter().filter(|id| voters.contains(id)).count();
    2 * stopped < voters.len()
}
