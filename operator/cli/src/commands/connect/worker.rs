//! The process of a standalone worker.

use super::{
    http::Http,
    jars::{self, Jars},
    java, settings,
};
use crate::{local::write_secret, output};
use anyhow::{Context, bail};
use hyper::Uri;
use rustix::process::{Pid, Signal, kill_process};
use std::{
    path::{Path, PathBuf},
    time::Duration,
};
use tokio::{
    process::{Child, Command},
    signal::unix::{SignalKind, signal},
};

const CLASS: &str = "org.apache.kafka.connect.cli.ConnectStandalone";
const DEFAULT_LISTENER: &str = "http://localhost:8083";
/// Interval between two readiness checks.
const READINESS_INTERVAL: Duration = Duration::from_millis(500);

/// Runs a worker until it ends. SIGINT and SIGTERM end it.
pub async fn run(file: &Path, connectors: &[PathBuf]) -> anyhow::Result<()> {
    let worker = settings::read(file)?;
    let java = java::find()?;
    let cache = cache()?;
    let jars = jars::find(&cache).await?;
    let url = rest_url(worker.get("listeners").map_or("", String::as_str));
    let folder = WorkerFolder::create(&cache, &url)?;
    let mut arguments = vec![folder.path.join("worker.properties")];
    write_secret(&arguments[0], &settings::write(&worker))?;
    for (index, connector) in connectors.iter().enumerate() {
        arguments.push(settings::copy_connector(connector, index, &folder.path)?);
    }
    let mut command = command(&java, &jars, &folder)?;
    let mut child = command.arg(CLASS).args(arguments).spawn().with_context(|| java.display().to_string())?;
    let status = tokio::select! {
        status = wait(&mut child) => status?,
        () = report_readiness(&url) => wait(&mut child).await?,
    };
    // Java ends with 128 and the signal's number after a signal.
    match status.code() {
        Some(0 | 130 | 143) => Ok(()),
        _ => bail!("the worker has failed ({status}); its log is above"),
    }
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
        let port = klamm_world::real::unused_port()?;
        let rules = folder.write("jmx.yaml", include_str!("jmx.yaml"))?;
        command.arg(format!("-javaagent:{}=127.0.0.1:{port}:{}", agent.display(), rules.display()));
        folder.write(METRICS_PORT, &port.to_string())?;
    }
    command.arg("-cp").arg(&jars.class_path);
    Ok(command)
}

/// Waits for the end of the process. Ctrl-C reaches it without help.
async fn wait(child: &mut Child) -> anyhow::Result<std::process::ExitStatus> {
    let (mut terminate, mut interrupt) = (signal(SignalKind::terminate())?, signal(SignalKind::interrupt())?);
    loop {
        tokio::select! {
            status = child.wait() => return Ok(status?),
            _ = interrupt.recv() => {}
            _ = terminate.recv() => {
                if let Some(pid) = child.id().and_then(|pid| Pid::from_raw(pid as i32)) {
                    let _ = kill_process(pid, Signal::TERM); // fails if the process has just ended
                }
            }
        }
    }
}

/// Prints a message when the worker answers.
async fn report_readiness(url: &str) {
    let Ok(http) = Http::new() else { return std::future::pending().await };
    while http.get(url).await.is_err() {
        tokio::time::sleep(READINESS_INTERVAL).await;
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
    let set = |variable: &str| std::env::var_os(variable).filter(|path| !path.is_empty()).map(PathBuf::from);
    let cache = set("XDG_CACHE_HOME").or_else(|| Some(set("HOME")?.join(".cache")));
    Ok(cache.context("neither HOME nor XDG_CACHE_HOME is set")?.join("klamm"))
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

    /// Each worker of a machine has another port.
    fn path(cache: &Path, url: &str) -> anyhow::Result<PathBuf> {
        let uri: Uri = url.parse().with_context(|| format!("{url} is no address"))?;
        Ok(cache.join("workers").join(uri.port_u16().unwrap_or(8083).to_string()))
    }

    fn write(&self, name: &str, text: &str) -> anyhow::Result<PathBuf> {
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
