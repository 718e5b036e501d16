//! `klamm up`: runs the brokers of a Cluster resource as processes of this machine.
//!
//! The operator's plan (`klamm-plan`) validates the resources and decides about settings and topics, as on Kubernetes.
//! A call takes the lock of the cluster's folder, and then starts the cluster or changes the running one
//! (docs/internals/local-clusters.md).

mod addresses;
pub mod broker;
mod brokers;
mod bucket;
mod change;
mod connect;
mod console;
mod contents;
mod deployment;
mod endpoints;
pub(crate) mod features;
mod groups;
mod growth;
mod inheritance;
pub mod logs;
mod managed;
mod manifest;
mod oauth;
mod options;
mod overrides;
mod ports;
mod ready;
mod record;
mod registry;
mod retention;
mod rollout;
pub mod sample;
mod schemas;
mod security;
mod settings;
mod standby;
mod start;
pub mod status;
pub mod temporary;
mod topics;
mod unfinished;
mod wanted;
mod watch;
mod workers;

pub use connect::Expected;
pub use workers::{WorkerAddress, token_for, workers_in, workers_of};

use crate::{
    local::{Companion, DataFolder, Folder, Lock, stop_orphans},
    output,
};
use anyhow::{Context, anyhow, ensure};
use clap::Args;
use klamm_client::Settings;
use klamm_operator_api::{Cluster, ClusterSpec};
use klamm_plan::cluster::{Defaults, ValidatedCluster};
use klamm_types::{BrokerId, Str};
use manifest::Manifest;
use security::Security;
use std::{
    path::{Path, PathBuf},
    time::Duration,
};

const BROKERS_MAX: u8 = 9;

/// The first port of the cluster that starts without a file.
const DEFAULT_PORT: u16 = 9092;

#[derive(Args)]
pub struct Arguments {
    // It comes first, because the other fields take their values out of clap's matches.
    #[command(flatten)]
    given: options::Given,
    /// YAML files, or directories of them, with a Cluster, its Topics, Schemas, Connectors, Secrets and ConsumerGroups,
    /// as for `kubectl apply`; - is standard input. A running cluster takes their changes [default: the last files,
    /// else three brokers and the topic hello]
    #[arg(long, short, value_name = "FILE", num_args = 1..)]
    file: Vec<PathBuf>,
    /// Return as soon as the cluster is ready, and leave it running until `klamm down`
    #[arg(long, short)]
    detach: bool,
    /// Start a cluster for a test: one broker on free ports, without a console. It is deleted when the parent process
    /// ends, or a pipe on standard input
    #[arg(long, conflicts_with = "detach")]
    temporary: bool,
    /// Start only this broker of the running cluster, after `klamm down --broker`
    #[arg(long, value_name = "ID", conflicts_with_all = ["set", "unset", "topic"])]
    start_broker: Option<i32>,
    /// Format of the addresses; json is one line
    #[arg(long, short, value_enum, default_value = "table", value_name = "FORMAT")]
    output: output::Format,
    #[command(flatten)]
    options: options::Options,
    #[command(flatten)]
    overrides: overrides::Options,
    /// Remove a setting of an earlier --set, which otherwise stays with the data
    #[arg(long, value_name = "NAME", conflicts_with = "temporary")]
    unset: Vec<String>,
    /// Leave the feature levels of existing data as they are, so that an older version can still open it
    #[arg(long)]
    keep_features: bool,
    #[command(flatten)]
    data: DataFolder,
}

pub async fn run(arguments: Arguments) -> anyhow::Result<()> {
    if let Some(id) = arguments.start_broker {
        return start_broker(&arguments, BrokerId(id)).await;
    }
    if arguments.temporary {
        return temporary::serve(arguments).await;
    }

    note_ignored_variables();
    let file = (!arguments.file.is_empty()).then(|| Manifest::read(&arguments.file)).transpose()?;
    let path = match &file {
        Some(manifest) => {
            check_name(manifest)?;
            check_is_not_beside_temporary(manifest, &arguments.data.path)?;
            arguments.data.path.join(manifest.name())
        }
        None => default_folder(&arguments.data.path)?,
    };

    let lock = Lock::acquire(&path).await?;
    stop_orphans(&path)?;
    match Folder::read(&path)?.filter(Folder::is_up) {
        Some(folder) => {
            change::run(&arguments, file, folder).await?;
            drop(lock);
            crate::connect::pending_build::outlast().await;
            Ok(())
        }
        None => start::run(&arguments, file, &path, lock).await,
    }
}

async fn start_broker(arguments: &Arguments, id: BrokerId) -> anyhow::Result<()> {
    let options = serde_json::json!(arguments.options);
    let has_options = arguments.given.typed.iter().any(|id| options.get(id).is_some());
    ensure!(
        !has_options && !arguments.temporary && arguments.file.is_empty(),
        "--start-broker changes nothing else"
    );

    let data = &arguments.data.path;
    let path = default_folder(data)?;
    let _lock = Lock::acquire(&path).await?;
    let folder = Folder::read(&klamm_world::real::platform::canonical(&path)?)?.filter(Folder::is_up);
    let mut folder =
        folder.with_context(|| format!("no cluster is running with its data in {}", data.display()))?;

    brokers::revive_one(&mut folder, id).await
}

/// The name becomes a path.
fn check_name(manifest: &Manifest) -> anyhow::Result<()> {
    validate_cluster(&Cluster::new(manifest.name(), ClusterSpec::default())).map(drop)
}

/// A second cluster in that directory would outlive its data.
fn check_is_not_beside_temporary(manifest: &Manifest, data: &Path) -> anyhow::Result<()> {
    let name = manifest.name();
    let mut neighbours = Folder::all_in(data).unwrap_or_default().into_iter();
    ensure!(
        neighbours.all(|folder| folder.path.ends_with(name) || !folder.is_temporary()),
        "{} belongs to a temporary cluster that is not named {name}; --data sets another directory",
        data.display()
    );
    Ok(())
}

/// Without a file, a call means the running cluster that is temporary or has lost a broker, else the one on the default
/// port, else one that has lost another process.
fn default_folder(data: &Path) -> anyhow::Result<PathBuf> {
    // A neighbour that cannot be read, such as lost+found of a volume, must not prevent the start.
    let mut running = Folder::all_in(data).unwrap_or_default();
    running.retain(Folder::is_up);

    let incomplete = running.iter().find(|folder| folder.is_temporary() || !folder.stopped().is_empty());
    match incomplete
        .or_else(|| running.iter().find(|folder| ports::is_own(folder, BrokerId(0), DEFAULT_PORT)))
        .or_else(|| running.iter().find(|folder| !Companion::ended(&folder.path).is_empty()))
    {
        Some(folder) => Ok(folder.path.clone()),
        None => Ok(data.join(Manifest::quickstart()?.name())),
    }
}

/// People who come from another image expect its variables to work. Their values may be secrets.
fn note_ignored_variables() {
    let names = std::env::vars_os().filter_map(|(name, _)| name.into_string().ok());
    let mut names: Vec<String> = names.filter(|name| name.starts_with("KAFKA_")).collect();
    names.sort();
    if !names.is_empty() && std::env::var_os("KLAMM_IN_IMAGE").is_some() {
        output::progress(format_args!(
            "warning: `klamm up` ignores {}; pass settings with --set or in spec.config of a file (-f), or start \
             the image without a command",
            names.join(", ")
        ));
    }
}

fn validate(manifest: &Manifest) -> anyhow::Result<ValidatedCluster> {
    validate_cluster(&manifest.cluster)
}

fn validate_cluster(cluster: &Cluster) -> anyhow::Result<ValidatedCluster> {
    let defaults = Defaults {
        assigned_ids: false,
        version: env!("CARGO_PKG_VERSION").to_owned(),
        registry: String::new(),
        namespace: String::new(),
        brokers_max: BROKERS_MAX.into(),
    };
    let cluster = ValidatedCluster::new(cluster, &cluster.spec, None, &defaults)
        .map_err(|refusal| anyhow!("{}", refusal.message))?;
    settings::check_local(&cluster)?;
    Ok(cluster)
}

fn admin_settings(folder: &Folder) -> anyhow::Result<Settings> {
    Ok(Settings {
        bootstrap: folder.internal_addresses().collect(),
        tls: None,
        login: Security::login_in(&folder.path)?,
        client_id: Str::from_static("klamm-up"),
        timeout: Duration::from_secs(15),
    })
}
