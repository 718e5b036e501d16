//! The process of a worker.

use super::{
    Arguments,
    choice::{self, Choice, Kind},
    classes, debezium,
    guard::Guard,
    jars::{self, Jars},
    java,
    settings::{self, Files},
    spelling,
};
use crate::{local::write_secret, output};
use anyhow::{Context, bail, ensure};
use futures::future::join_all;
use http::Uri;
use klamm_connect_client::Client;
use klamm_connect_core::file::File;
use klamm_plan::connect::properties;
use klamm_world::real::platform::{self, Shutdown};
use std::{
    path::{Path, PathBuf},
    process::Stdio,
    time::Duration,
};
use tokio::{
    net::TcpStream,
    process::{Child, Command},
    time::timeout,
};

const STANDALONE: &str = "org.apache.kafka.connect.cli.ConnectStandalone";
const DISTRIBUTED: &str = "org.apache.kafka.connect.cli.ConnectDistributed";
const DEFAULT_LISTENER: &str = "http://localhost:8083";
const DEFAULT_BROKER: &str = "localhost:9092";
const CONNECT_MAX: Duration = Duration::from_secs(10);
/// Interval between two readiness checks.
const READINESS_INTERVAL: Duration = Duration::from_millis(500);

/// A worker that is ready to start.
struct Prepared {
    command: Command,
    kind: Kind,
    url: String,
    /// The connectors that it gets through its REST API.
    posted: Vec<File>,
    _folder: Option<WorkerFolder>,
}

/// Runs a worker until it ends, or until this process is asked to shut down.
pub async fn run(file: &Path, arguments: &Arguments) -> anyhow::Result<()> {
    let mut shutdown = Shutdown::listen()?;
    let prepared = tokio::select! {
        prepared = prepare(file, arguments) => prepared?,
        cause = shutdown.requested() => bail!("stopped before the worker has started: {cause}"),
    };
    let Some(mut worker) = prepared else { return Ok(()) };

    // The worker inherits the variable, and so ends with this pipe. In a terminal, a source may read the input.
    if platform::is_supervised() {
        worker.command.stdin(Stdio::piped());
    }
    #[cfg(unix)]
    if worker.kind == Kind::Java {
        close_new_files();
    }
    let child = worker.command.spawn();
    let child = child.with_context(|| format!("cannot start the {} worker", name_of(worker.kind)))?;

    let mut ended = std::pin::pin!(wait(child, worker.kind, shutdown));
    tokio::select! {
        outcome = &mut ended => outcome,
        () = report_readiness(&worker.url, worker.kind, &worker.posted) => ended.await,
    }
}

/// Closes the files of this process and its children to the accounts outside of their group. Klamm's own programs
/// choose the mode of each file, and open those in a shared directory, but Java's plug-ins follow only the umask.
#[cfg(unix)]
fn close_new_files() {
    use rustix::{fs::Mode, process::umask};

    let inherited = umask(Mode::RWXG | Mode::RWXO);
    umask(inherited | Mode::RWXO);
}

fn name_of(kind: Kind) -> &'static str {
    if kind == Kind::Native { "native" } else { "Java" }
}

/// Checks the files, and downloads what the worker needs. Returns `None` if only the check is wanted.
async fn prepare(file: &Path, arguments: &Arguments) -> anyhow::Result<Option<Prepared>> {
    let (connectors, only_check) = (arguments.connectors.as_slice(), arguments.check);
    let mut files = Files::read(file, connectors)?;
    let exposure = settings::confine_rest_api(&mut files.worker.settings.0);
    let url = rest_url(&files.worker.settings.0["listeners"]);
    let mut paths = [&[file.to_owned()], connectors].concat();
    let choice = choice::choose(arguments.kind, &files, &paths, only_check).await?;
    let name = name_of(choice.kind);
    output::progress(format_args!("taking the {name} worker: {}", choice.reason));
    let guard = match choice.kind {
        Kind::Java => Guard::take_over(&mut files.worker.settings.0, &url)?,
        Kind::Native => None,
    };
    exposure.into_iter().for_each(output::progress);
    let plugins =
        (choice.kind == Kind::Java).then(|| debezium::Missing::find(&mut files, &arguments.debezium));
    if let Some(plugins) = &plugins {
        classes::report_missing(&mut files, |class| plugins.may_bring(class), only_check);
    }
    let is_valid = report(&choice, &files, only_check);
    let java = (choice.kind == Kind::Java).then(java::find).transpose()?;
    if !only_check {
        check_addresses(&mut files.worker, &url).await?;
    }
    ensure!(is_valid, "the files have errors; they are listed above");
    if only_check {
        output::progress("the check has found no error");
        return Ok(None);
    }
    if let Some(plugins) = plugins {
        plugins.install(&mut files.worker, &cache()?).await?;
    }
    let stays_standalone = files.keep_standalone();
    if stays_standalone {
        output::progress(
            "warning: the worker stays standalone, because it has offsets in offset.storage.file.filename",
        );
    }
    // The native worker reads the files themselves, so that its messages have their lines.
    let folder =
        (java.is_some() || stays_standalone).then(|| WorkerFolder::create(&cache()?, &url)).transpose()?;
    if let Some(folder) = &folder {
        paths = folder.copy(&files)?;
    }
    let mut posted = Vec::new();
    let mut command = match java.as_deref().zip(folder.as_ref()) {
        Some((java, folder)) => {
            let mut command = command(java, &jars::find(&cache()?).await?, folder)?;
            if let Some(guard) = guard {
                command.arg(guard.java_option(folder)?);
                guard.start()?;
            }
            if files.is_distributed() {
                paths.truncate(1);
                posted = std::mem::take(&mut files.connectors);
            }
            command.arg(if files.is_distributed() { DISTRIBUTED } else { STANDALONE });
            command
        }
        None => Command::new(choice::native_program()),
    };
    command.args(paths);

    Ok(Some(Prepared { command, kind: choice.kind, url, posted, _folder: folder }))
}

/// Prints the problems of the files, and returns false if one is an error. A native worker that starts prints its
/// warnings itself.
fn report(choice: &Choice, files: &Files, only_check: bool) -> bool {
    if choice.kind == Kind::Java {
        files.all().flat_map(File::report).for_each(output::progress);
        return !files.all().any(File::has_errors);
    }
    if only_check || !choice.is_accepted {
        choice.report.iter().for_each(output::progress);
    }
    choice.is_accepted
}

async fn check_addresses(worker: &mut File, url: &str) -> anyhow::Result<()> {
    check_brokers(
        worker.settings.0.entry("bootstrap.servers".to_owned()).or_insert_with(|| DEFAULT_BROKER.to_owned()),
    )
    .await?;
    if accepts_connections(url).await {
        bail!(
            "{url} is in use; stop the other worker, or set another port with `listeners` in {}",
            worker.name
        );
    }
    Ok(())
}

fn command(java: &Path, jars: &Jars, folder: &WorkerFolder) -> anyhow::Result<Command> {
    let mut command = Command::new(java);
    let or_default = |variable: &str, default: String| match java::options(variable) {
        options if options.is_empty() => vec![default.into()],
        options => options,
    };
    let log = folder.write("log4j2.properties", include_str!("log4j2.properties"))?;
    command
        .args(or_default("KAFKA_HEAP_OPTS", "-Xmx2G".to_owned()))
        .args(or_default("KAFKA_LOG4J_OPTS", format!("-Dlog4j2.configurationFile={}", log.display())))
        .args(java::options("KAFKA_OPTS"));
    if let Some(agent) = &jars.agent {
        let port = crate::local::ports::free_port()?;
        let rules = folder.write("jmx.yaml", include_str!("jmx.yaml"))?;
        command.arg(format!("-javaagent:{}=127.0.0.1:{port}:{}", agent.display(), rules.display()));
        folder.write(METRICS_PORT, &port.to_string())?;
    }
    let own_jars = std::env::var("CLASSPATH").ok().filter(|path| !path.is_empty());
    let class_path: Vec<String> = own_jars.into_iter().chain([jars.class_path.clone()]).collect();
    command.arg("-cp").arg(class_path.join(if cfg!(windows) { ";" } else { ":" }));
    Ok(command)
}

/// Waits for the end of the process, and passes requests to shut down on to it.
async fn wait(mut child: Child, kind: Kind, mut shutdown: Shutdown) -> anyhow::Result<()> {
    let mut pipe = child.stdin.take(); // `Child::wait` would close it

    let status = loop {
        tokio::select! {
            status = child.wait() => break status?,
            _ = shutdown.requested() => drop(pipe.take()),
        }

        // Java ignores the pipe, and on Windows only a terminal's Ctrl-C can ask it to end.
        if cfg!(windows) && kind == Kind::Java && platform::is_supervised() {
            return Ok(child.kill().await?);
        }
        if let Some(pid) = child.id() {
            platform::terminate(pid);
        }
    };

    // Java ends with 128 and the signal's number after a signal.
    match status.code() {
        Some(0 | 130 | 143) => Ok(()),
        _ => bail!("the worker has failed ({status}); its log is above"),
    }
}

async fn accepts_connections(address: &str) -> bool {
    let address = address.rsplit("://").next().unwrap_or(address).trim();
    matches!(timeout(CONNECT_MAX, TcpStream::connect(address)).await, Ok(Ok(_)))
}

/// Without a broker, the worker would log warnings for a minute and end with a time-out.
async fn check_brokers(servers: &str) -> anyhow::Result<()> {
    let is_reference = servers.contains("${"); // only the worker can resolve it
    if !is_reference && !join_all(servers.split(',').map(accepts_connections)).await.contains(&true) {
        bail!("no broker answers at {servers} (bootstrap.servers); `klamm up` starts a cluster");
    }
    Ok(())
}

/// Kafka's distributed worker takes connectors only through its REST API. One that exists gets the new settings.
async fn post(worker: &Client, file: &File) -> anyhow::Result<()> {
    let settings = &file.settings.0;
    let name = settings.get("name").map_or("", |name| name.trim());
    let state = serde_json::from_value(file.initial_state.as_deref().map(str::to_uppercase).into());
    let state = state.context("initial_state")?;

    match worker.create(name, settings, state).await {
        Err(error) if error.status() == Some(409) => Ok(worker.put_config(name, settings).await?),
        created => Ok(created?),
    }
}

/// Creates the connectors of `posted` and prints a message when the worker answers.
async fn report_readiness(url: &str, kind: Kind, posted: &[File]) {
    // `listeners` can be a reference, which only the worker resolves.
    let worker = match Client::at(url) {
        Ok(worker) => worker,
        Err(error) => return output::progress(format_args!("warning: listeners: {error}")),
    };
    while worker.check_health().await.is_err() {
        tokio::time::sleep(READINESS_INTERVAL).await;
    }
    for file in posted {
        if let Err(error) = post(&worker, file).await {
            output::progress(format_args!("{}: error: the connector does not run: {error:#}", file.name));
        }
    }
    if kind == Kind::Java {
        spelling::report(&worker).await;
    }
    let option = if url == DEFAULT_LISTENER { String::new() } else { format!(" --url {url}") };
    output::progress(format_args!(
        "\nThe worker is ready. `klamm connect status{option}` shows its tasks, and Ctrl-C stops it.\n"
    ));
}

/// Returns the address for REST requests from this machine.
fn rest_url(listeners: &str) -> String {
    let first = listeners.split(',').next().unwrap_or_default().trim();
    let Some((scheme, address)) = first.split_once("://") else { return DEFAULT_LISTENER.to_owned() };
    let (host, port) = address.rsplit_once(':').unwrap_or((address, "8083"));
    let host = if ["", "0.0.0.0", "[::]", "127.0.0.1"].contains(&host) { "localhost" } else { host };
    format!("{}://{host}:{port}", scheme.to_lowercase())
}

fn cache() -> anyhow::Result<PathBuf> {
    platform::cache_directory().context("neither HOME nor XDG_CACHE_HOME is set")
}

const METRICS_PORT: &str = "metrics-port";

/// Files of a running worker, which only their owner can read.
pub struct WorkerFolder {
    path: PathBuf,
}

impl WorkerFolder {
    fn create(cache: &Path, url: &str) -> anyhow::Result<Self> {
        let this = Self { path: Self::path(cache, url)? };
        std::fs::create_dir_all(&this.path).with_context(|| this.path.display().to_string())?;
        Ok(this)
    }

    /// Each worker of a machine has another address.
    fn path(cache: &Path, url: &str) -> anyhow::Result<PathBuf> {
        let uri: Uri = rest_url(url).parse().with_context(|| format!("{url} is not a valid URL"))?;
        Ok(cache.join("workers").join(format!(
            "{}-{}",
            uri.host().unwrap_or_default(),
            uri.port_u16().unwrap_or_default()
        )))
    }

    /// Returns the copies, first that of the worker.
    fn copy(&self, files: &Files) -> anyhow::Result<Vec<PathBuf>> {
        let connectors = files.connectors.iter().map(settings::connector_text).enumerate();
        let connectors = connectors
            .map(|(index, (extension, text))| self.write(&format!("connector-{index}.{extension}"), &text));
        [self.write("worker.properties", &properties(&files.worker.settings.0))]
            .into_iter()
            .chain(connectors)
            .collect()
    }

    pub(super) fn write(&self, name: &str, text: &str) -> anyhow::Result<PathBuf> {
        let file = self.path.join(name);
        write_secret(&file, text)?;
        Ok(file)
    }

    /// Returns the port of the metrics of the worker with this REST address.
    pub fn metrics_port(url: &str) -> Option<u16> {
        let path = Self::path(&cache().ok()?, url).ok()?;
        std::fs::read_to_string(path.join(METRICS_PORT)).ok()?.parse().ok()
    }
}

impl Drop for WorkerFolder {
    fn drop(&mut self) {
        let _ = std::fs::remove_dir_all(&self.path); // a later worker overwrites the files
    }
}

#[cfg(test)]
mod tests {
    use super::rest_url;

    #[test]
    fn rest_address_is_that_of_the_first_listener() {
        let check =
            |listeners: &str, expected: &str| assert_eq!(rest_url(listeners), expected, "{listeners}");
        check("", "http://localhost:8083");
        check("HTTP://:8084", "http://localhost:8084");
        check("http://0.0.0.0:8085,https://:9999", "http://localhost:8085");
        check(" https://worker.example:8443", "https://worker.example:8443");
    }
}
