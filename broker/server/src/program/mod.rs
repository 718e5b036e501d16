//! The program `klamm-broker`: reads the configuration and runs a broker until SIGTERM. Exit codes: 0 success, 1 failure, 2 wrong usage.

mod check;
mod config;
mod export;
mod log_filter;
mod release_version;
mod stores;

use crate::{HostInfo, start_with_stores};
use anyhow::{Context, anyhow, bail};
use clap::{Args, Parser, Subcommand};
use config::environment::{Environment, Node};
use export::{Export, LogLayer};
use klamm_broker_controller::{self as controller, InitialVoters};
use klamm_security::scram::NewUser;
use klamm_settings::Settings;
use klamm_storage::LogDir;
use klamm_world::{
    World,
    real::{
        self,
        platform::{self, Shutdown},
    },
};
use release_version::ReleaseVersion;
use std::{io::IsTerminal, path::PathBuf, process::ExitCode};
use tracing_subscriber::{layer::SubscriberExt, util::SubscriberInitExt};

/// The error numbers of a missing file. Windows has a second one for a missing folder.
const NOT_FOUND: &[i32] = if cfg!(windows) { &[2, 3] } else { &[2] };

const DEFAULT_CONFIG: &str = "/etc/klamm/broker.yaml";

/// A Kafka broker.
#[derive(Parser)]
#[command(name = "klamm-broker", version)]
struct Arguments {
    #[command(subcommand)]
    command: Option<Command>,
    /// The configuration file: flat Kafka keys, .properties or YAML [default: /etc/klamm/broker.yaml, else the KAFKA_
    /// variables of Kafka's images]
    #[arg(long, short, global = true, value_name = "FILE")]
    config: Option<PathBuf>,
    /// A setting that replaces that of the file; may be repeated
    #[arg(long = "override", global = true, value_name = "KEY=VALUE", value_parser = setting)]
    overrides: Vec<(String, String)>,
    /// Log as JSON
    #[arg(long, global = true, env = "KLAMM_LOG_JSON")]
    log_json: bool,
}

#[derive(Subcommand)]
enum Command {
    /// Format the log directories for a node of a cluster
    Format {
        /// The cluster's id [default: that of a formatted directory, else a new one]
        #[arg(long)]
        cluster_id: Option<String>,
        #[command(flatten)]
        voters: FormatVoters,
        /// A user of a new cluster: SCRAM-SHA-256=[name=alice,password=secret]; may be repeated
        #[arg(long, short = 'S', value_name = "USER")]
        add_scram: Vec<String>,
        /// Give a new cluster only the feature levels of this release of Apache Kafka, so that its nodes can join
        #[arg(long, short, value_name = "VERSION")]
        release_version: Option<ReleaseVersion>,
        /// Then run the broker without fsync, for `klamm up --temporary`
        #[arg(long, hide = true, requires = "cluster_id", conflicts_with_all = ["add_scram", "release_version"])]
        temporary: bool,
    },
    /// Print what would stop or change at a start, as JSON for `klamm migrate check`
    #[command(hide = true)]
    Check,
}

/// The initial voters of the metadata quorum.
#[derive(Args)]
#[group(multiple = false)]
struct FormatVoters {
    /// Make this node the only voter of a new cluster [default for a controller]
    #[arg(long)]
    standalone: bool,
    /// The voters of a new cluster; format each of them with the same list: id@host:port:directoryId,…
    #[arg(long, value_name = "VOTERS", requires = "cluster_id")]
    initial_controllers: Option<String>,
    /// Join the cluster with that id, without a vote [default for a node that is only a broker]
    #[arg(long, requires = "cluster_id")]
    no_initial_controllers: bool,
}

impl FormatVoters {
    fn initial(&self, settings: &Settings, node: Option<&Node>) -> anyhow::Result<InitialVoters> {
        match &self.initial_controllers {
            Some(list) => Ok(InitialVoters::parse(settings, list)?),
            None if self.no_initial_controllers => Ok(InitialVoters::None),
            None if self.standalone => Ok(InitialVoters::Standalone),
            None => {
                Ok(node
                    .map_or_else(|| InitialVoters::default_for(settings), |node| Ok(node.voters.clone()))?)
            }
        }
    }
}

/// Runs the program with the arguments of this process.
pub fn main() -> ExitCode {
    real::panics::abort();
    platform::prepare_terminal();
    let arguments = Arguments::parse();
    let log_export = LogLayer::default();
    let filtered = tracing_subscriber::registry().with(log_filter::layer()).with(log_export.clone());
    let log = tracing_subscriber::fmt::layer()
        .with_writer(std::io::stderr)
        .with_ansi(std::io::stderr().is_terminal());
    if arguments.log_json {
        filtered.with(log.json()).init()
    } else {
        filtered.with(log).init()
    }
    match run(arguments, &log_export) {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("klamm-broker: {error:#}");
            ExitCode::FAILURE
        }
    }
}

fn setting(text: &str) -> Result<(String, String), String> {
    let (key, value) = text.split_once('=').ok_or("it takes KEY=VALUE, such as broker.rack=a")?;
    Ok((key.trim().to_owned(), value.trim().to_owned()))
}

fn run(arguments: Arguments, log_export: &LogLayer) -> anyhow::Result<()> {
    // for `cargo xtask faults --mutant`; release builds have no seeded bugs
    if let Some(name) = std::env::var("KLAMM_SEEDED_BUG").ok().filter(|_| cfg!(debug_assertions)) {
        let mutant = crate::mutants::find(&name).with_context(|| format!("no seeded bug is named {name}"))?;
        mutant.enable_in_process();
        tracing::warn!(name, "this broker runs with a seeded bug");
    }
    if matches!(arguments.command, Some(Command::Check)) {
        let mut notes = Vec::new();
        let settings = read_file(&arguments, &mut notes);
        println!("{}", check::report(settings, &notes)?);
        return Ok(());
    }

    let has_file = arguments.config.is_some() || std::path::Path::new(DEFAULT_CONFIG).exists();
    let environment = Environment::of_process().filter(|_| !has_file);
    let node = environment.map(|environment| environment.node(&arguments.overrides)).transpose()?;
    let mut notes = Vec::new();
    let settings =
        node.as_ref().map_or_else(|| read_file(&arguments, &mut notes), |node| Ok(node.settings.clone()));
    notes.iter().for_each(|note| tracing::warn!("{note}"));
    let mut settings = settings?;
    let files_max = platform::raise_open_files();
    let runtime = real::runtime()?;
    let done = runtime.block_on(async {
        match arguments.command {
            Some(Command::Format { cluster_id: Some(cluster_id), voters, temporary: true, .. }) => {
                real::disable_fsync();
                settings.set_default(klamm_settings::keys::KLAMM_DURABILITY.name, "replicated");
                tracing::info!("this broker is temporary, and does not sync its files");

                let initial = voters.initial(&settings, None)?;
                controller::format_with_users(&real::world(), &settings, &cluster_id, &initial, &[])?;
                serve(settings, files_max, log_export, false).await
            }
            Some(Command::Format { cluster_id, voters, add_scram, release_version, .. }) => {
                settings.release = release_version.map_or(settings.release, ReleaseVersion::release);
                format(&settings, cluster_id, &voters.initial(&settings, node.as_ref())?, &add_scram)
            }
            _ => {
                node.as_ref().map(format_once).transpose()?;
                check::folders(&settings)?;
                serve(settings, files_max, log_export, node.is_some()).await
            }
        }
    });

    // The process ends now. A drop would wait for a disk that hangs, and a shutdown could take the timers away from the
    // metadata thread in the middle of a poll.
    std::mem::forget(runtime);
    done
}

fn read_file(arguments: &Arguments, notes: &mut Vec<String>) -> anyhow::Result<Settings> {
    let path = arguments.config.clone().unwrap_or_else(|| DEFAULT_CONFIG.into());
    let file = path.display().to_string();
    let content = std::fs::read(&path).with_context(|| format!("cannot read {file} (--config)"))?;
    Ok(config::parse(&file, &content, &arguments.overrides, notes)?)
}

/// Formats the directories that are new, as Kafka's images do at each start.
fn format_once(node: &Node) -> anyhow::Result<()> {
    node.notes.iter().for_each(|note| tracing::warn!("{note}"));
    let directory = controller::metadata_directory(&node.settings);
    let formatted = || {
        let known = LogDir::identity(real::world().disk.as_ref(), &directory)?;
        let default = known.is_none().then(|| Environment::CLUSTER_ID.to_owned());
        format(&node.settings, node.cluster_id.clone().or(default), &node.voters, &[])
    };
    formatted().map_err(|error| match format!("{error:#}").contains("Permission denied") {
        true => error
            .context("the volume or file belongs to another user; set `user` of the container to its owner"),
        false => error,
    })
}

/// Refuses settings that a start would refuse.
fn check_start(settings: &Settings) -> anyhow::Result<()> {
    let checked = check::without_tasks(|world| check::logins_and_certificates(world, settings))?;
    let missing = || NOT_FOUND.iter().map(|number| std::io::Error::from_raw_os_error(*number).to_string());
    match checked {
        // key stores are often mounted only for the start
        Err(error) if missing().any(|text| format!("{error:#}").contains(&text)) => {
            eprintln!("klamm-broker: a start needs a file that is missing now: {error:#}");
            Ok(())
        }
        checked => checked,
    }
}

fn format(
    settings: &Settings,
    cluster_id: Option<String>,
    initial: &InitialVoters,
    users: &[String],
) -> anyhow::Result<()> {
    check_start(settings)?;
    let world = real::world();
    let user = |text: &String| NewUser::parse(text, &world.uuid().0).context("--add-scram");
    let users: Vec<NewUser> = users.iter().map(user).collect::<anyhow::Result<_>>()?;
    // Without --cluster-id a formatted directory keeps its cluster.
    let known = LogDir::identity(world.disk.as_ref(), &controller::metadata_directory(settings))?;
    let cluster_id = match cluster_id.or_else(|| known.map(|meta| meta.cluster_id)) {
        Some(id) => id,
        None if *initial == InitialVoters::None => {
            bail!("this node joins an existing cluster: --cluster-id is needed")
        }
        None if *initial != InitialVoters::Standalone => {
            bail!("controller.quorum.voters names other nodes: format all of them with the same --cluster-id")
        }
        None => controller::random_id(&world).to_string(),
    };
    let formatted = controller::format_with_users(&world, settings, &cluster_id, initial, &users)?;
    for directory in &formatted {
        println!("formatted {} for cluster {cluster_id}, node {}", directory.display(), settings.node_id());
    }
    if formatted.is_empty() {
        println!("already formatted for cluster {cluster_id}");
        if !users.is_empty() {
            println!("--add-scram has no effect now; set passwords with kafka-configs");
        }
    }
    Ok(())
}

async fn serve(
    settings: Settings,
    files_max: u64,
    log_export: &LogLayer,
    replaces_image: bool,
) -> anyhow::Result<()> {
    let host_info =
        HostInfo { memory_bytes: platform::memory_limit_bytes(), hostname: platform::hostname(), files_max };
    let world = real::world();
    let export = Export::start(&world, &settings, &host_info.hostname, log_export)?;
    let result = run_broker(world, settings, &host_info, export.as_ref(), replaces_image).await;
    if let Some(export) = export {
        export.finish(log_export, result.as_ref().err()).await;
    }
    result
}

/// Kafka and earlier versions left their files open to all accounts.
fn close_log_directories(settings: &Settings) {
    for path in controller::directories(settings).iter().filter(|path| path.join("meta.properties").exists())
    {
        if let Err(error) = platform::close_directory(path) {
            tracing::warn!(path = %path.display(), %error, "other accounts may read this log directory");
        }
    }
}

async fn run_broker(
    world: World,
    settings: Settings,
    host_info: &HostInfo,
    export: Option<&Export>,
    replaces_image: bool,
) -> anyhow::Result<()> {
    close_log_directories(&settings);
    let (id, stores) = (settings.node_id(), stores::of(&settings));
    let mut shutdown = Shutdown::listen()?;
    let mut running = tokio::select! {
        biased;
        _ = shutdown.requested() => return Ok(()),
        running = start_with_stores(world, settings, host_info, stores) => running?,
    };
    log_filter::connect(&running.broker.node.loggers);
    if let Some(export) = export {
        export.attach(&running);
    }
    for (listener, address) in &running.addresses {
        tracing::info!(%listener, %address, "listening");
    }
    if replaces_image {
        // Testcontainers and scripts wait for one of these texts, so the level of the log must not hide them.
        println!(
            "ready: [KafkaServer id={id}] started; Kafka Server started; Transitioning from RECOVERY to RUNNING"
        );
    }
    tokio::select! {
        biased;
        cause = shutdown.requested() => tracing::info!("stopping: {cause}"),
        Some(reason) = running.failed.recv() => return Err(anyhow!("{reason}")),
    }
    tokio::select! {
        biased;
        clean = running.stop() => match clean {
            true => tracing::info!("stopped cleanly"),
            false => bail!("stopped before all logs were flushed: the next start recovers them"),
        },
        signal = shutdown.repeated() => bail!("a second {signal}: stopped at once"),
    }
    Ok(())
}
