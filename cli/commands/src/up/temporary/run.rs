//! `klamm run`: runs a command beside a temporary cluster.

use super::{TemporaryCluster, defaults};
use crate::{
    Exit,
    local::{DATA_VARIABLE, DataFolder, ForeignProcess, Supervisor},
    output,
    up::{
        self,
        endpoints::Endpoints,
        options::{Given, Options},
        overrides,
        security::ADMIN,
    },
};
use anyhow::{Context, anyhow};
use clap::{Arg, Args};
use klamm_world::real::platform::{self, Shutdown};
use std::{
    ffi::OsString,
    fs::File,
    io::ErrorKind,
    path::{Path, PathBuf},
};
use tokio::process::Command;

const TOKEN_VARIABLE: &str = "KLAMM_CONNECT_TOKEN_FILE";

/// The exit codes of a shell.
const NOT_EXECUTABLE: i32 = 126;
const NOT_FOUND: i32 = 127;

#[derive(Args)]
#[command(mut_args(adapt_option))]
pub struct Arguments {
    // It comes first, because the other fields take their values out of clap's matches.
    #[command(flatten)]
    given: Given,
    /// YAML file or directory with Topics, Schemas, Users, Connectors or a Cluster, as for `kubectl apply`; can be
    /// given several times
    #[arg(long, short, value_name = "FILE")]
    file: Vec<PathBuf>,
    #[command(flatten)]
    options: Options,
    #[command(flatten)]
    overrides: overrides::Options,
    /// The command and its arguments. It gets KAFKA_BOOTSTRAP_SERVERS, KLAMM_BOOTSTRAP and SCHEMA_REGISTRY_URL
    #[arg(required = true, trailing_var_arg = true)]
    command: Vec<OsString>,
}

/// A temporary cluster reads no variables, and has other defaults than the help of `klamm up` names.
fn adapt_option(option: Arg) -> Arg {
    let option = option.env(None::<&'static str>);
    let help = match option.get_id().as_str() {
        "brokers" => "Number of brokers [default: that of the file's Cluster, else 1]",
        "port" => {
            "Port of broker 0; each further broker adds 100, each further listener 1 [default: free ports]"
        }
        "registry_port" => "Port of the schema registry; each further broker adds 100 [default: free ports]",
        "connect_port" => "Port of Kafka Connect [default: a free one]",
        "console_port" => "Start the web console on this port; 0 is a free one",
        "secure" => {
            "Clients connect over TLS and authenticate; KLAMM_COMMAND_CONFIG names a file with their settings"
        }
        _ => return option,
    };

    let takes_value = option.get_action().takes_values();
    option.help(help).hide_default_value(takes_value)
}

pub async fn run(arguments: Arguments) -> anyhow::Result<()> {
    let manifest = defaults::manifest(&arguments.file)?;
    let options = up::Arguments {
        given: arguments.given,
        file: arguments.file,
        options: arguments.options,
        overrides: arguments.overrides,
        temporary: true,
        detach: false,
        start_broker: None,
        output: output::Format::Table,
        unset: Vec::new(),
        keep_features: false,
        data: DataFolder { path: PathBuf::new() }, // the cluster chooses it
    };

    let mut shutdown = Shutdown::listen()?;
    let cluster = TemporaryCluster::create(&manifest)?;

    let started = tokio::select! {
        signal = shutdown.requested() => Err(anyhow!("{signal} has stopped the start of the cluster")),
        started = cluster.start(options, manifest) => started,
    };
    if let Ok(Endpoints { console_url: Some(url), .. }) = &started {
        output::progress(format_args!("the console is at {url}"));
    }

    let code =
        async { execute(command(&arguments.command, &started?)?, &cluster.path, shutdown).await }.await;

    if let Err(error) = cluster.delete() {
        output::progress(format_args!("klamm: {error:#}"));
    }
    match code? {
        0 => Ok(()),
        code => Err(Exit(code).into()),
    }
}

fn command(words: &[OsString], endpoints: &Endpoints) -> anyhow::Result<Command> {
    let (program, arguments) = words.split_first().context("the command is missing")?;
    let mut command = platform::command(program);
    command.args(arguments);

    command.env("KLAMM_BOOTSTRAP", &endpoints.bootstrap_servers);
    command.env("KAFKA_BOOTSTRAP_SERVERS", &endpoints.bootstrap_servers);
    command.env("SCHEMA_REGISTRY_URL", endpoints.registry_url.as_deref().unwrap_or_default());
    command.env(DATA_VARIABLE, &endpoints.data_dir);

    // The caller's values belong to another cluster.
    command.env_remove("KLAMM_REGISTRY").env_remove("KLAMM_CONNECT").env_remove("KLAMM_COMMAND_CONFIG");
    command.envs(endpoints.connect_url.as_ref().map(|url| ("KLAMM_CONNECT", url)));
    command
        .env_remove(TOKEN_VARIABLE)
        .envs(endpoints.connect_token_file.as_ref().map(|file| (TOKEN_VARIABLE, file)));
    command.envs(endpoints.users.get(ADMIN).map(|admin| ("KLAMM_COMMAND_CONFIG", &admin.client_properties)));

    Ok(command.into())
}

/// Returns the exit code. After a signal the cluster stays until the command has finished its own cleanup.
async fn execute(mut command: Command, cluster: &Path, mut shutdown: Shutdown) -> anyhow::Result<i32> {
    let mut child = match command.kill_on_drop(true).spawn() {
        Ok(child) => child,
        Err(error) => {
            let program = command.as_std().get_program().display();
            output::progress(format_args!("klamm: cannot start {program}: {error}"));
            return Ok(if error.kind() == ErrorKind::NotFound { NOT_FOUND } else { NOT_EXECUTABLE });
        }
    };
    let pid = child.id().context("the command has no process id")?;
    Supervisor::adopt(cluster, pid)?;

    // It stays empty without a signal, so that a Gradle daemon outlives a normal run.
    let mut interrupted = Vec::new();
    let status = loop {
        tokio::select! {
            status = child.wait() => break status?,
            signal = shutdown.requested() => {
                // A terminal sends Ctrl-C to the command too, and a second signal would interrupt its cleanup.
                let is_from_terminal = cfg!(windows) || (signal == "SIGINT" && File::open("/dev/tty").is_ok());
                if !is_from_terminal {
                    interrupted.extend(ForeignProcess::find(pid).into_iter().flat_map(ForeignProcess::tree));
                    platform::terminate(pid);
                }
            }
        }
    };

    ForeignProcess::stop_all(interrupted); // shells and npm do not pass a signal on to all of them
    Ok(platform::exit_code(status))
}
