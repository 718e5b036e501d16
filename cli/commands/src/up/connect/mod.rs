//! The Connectors and tables of a local cluster. They reach each kind of worker through its REST API.

mod changes;
mod declared;
mod definition;
mod rest;
mod spare;
mod status;
mod tables;
mod worker;

pub use declared::Declared;
pub use definition::Definition;
pub use spare::start_deferred;
pub use tables::local_tables;

use super::deployment::Deployment;
use crate::{connect::pending_build, output};
use anyhow::{Context, bail, ensure};
use clap::Args;
use definition::{Entry, Obstacle};
use klamm_operator_api::WorkerKind;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use worker::{Place, Process, Worker};

/// The names of the workers.
const MAIN: &str = "connect";
const TABLES: &str = "tables";
const EXTERNAL: &str = "external";

pub const DEFAULT_PORT: u16 = 8083;

/// By the name of the worker.
pub type Applied = BTreeMap<String, worker::Applied>;

#[derive(Args, Clone, Serialize, Deserialize)]
#[group(id = "connect-options")]
pub struct Options {
    /// Port of Kafka Connect; 0 is a free one, which is the default without a Connector or a table in the file
    #[arg(long, env = "KLAMM_UP_CONNECT_PORT", value_name = "PORT", default_value_t = DEFAULT_PORT)]
    pub connect_port: u16,
    #[arg(skip)]
    #[serde(default)]
    pub is_port_given: bool,
    /// Start no Kafka Connect, and give the Connectors and tables to the distributed worker at this address
    #[arg(long, env = "KLAMM_UP_CONNECT_URL", value_name = "URL", value_parser = parse_url)]
    connect_url: Option<String>,
    /// Start no Kafka Connect, and none of the Connectors and tables
    #[arg(long, env = "KLAMM_UP_NO_CONNECT", value_parser = clap::builder::FalseyValueParser::new())]
    no_connect: bool,
}

impl Options {
    pub fn url(&self) -> Option<&str> {
        self.connect_url.as_deref().filter(|url| !url.is_empty())
    }

    /// Two workers would run the same connectors, each from its own offsets.
    pub fn check_change(&self, before: &Self, applied: &Applied) -> anyhow::Result<()> {
        ensure!(
            self.url() == before.url() || applied.values().all(|worker| worker.connectors.is_empty()),
            "--connect-url cannot change while another worker has the connectors of the file and their offsets"
        );
        Ok(())
    }
}

/// An empty text is no address, as in a compose file whose variable is not set.
fn parse_url(text: &str) -> Result<String, &'static str> {
    let url = text.trim().trim_end_matches('/');
    let is_http =
        url.parse::<http::Uri>().is_ok_and(|uri| matches!(uri.scheme_str(), Some("http" | "https")));
    match url.is_empty() || (is_http && !url.contains('@')) {
        true => Ok(url.to_owned()),
        false => Err("it takes an address without credentials, such as http://connect:8083"),
    }
}

#[derive(Default)]
pub struct Outcome {
    /// The URL of the worker, if it answers.
    pub connectors: Option<String>,
    /// True if that worker forgets the connectors of the console when it stops.
    pub is_forgetful: bool,
    /// Set if the tables have a worker of their own.
    pub tables: Option<String>,
    /// A message for each connector that has failed or was refused.
    pub failures: Vec<String>,
}

/// Fails for what the workers of a running cluster would not take. Changes nothing.
pub async fn check(deployment: &Deployment) -> anyhow::Result<()> {
    if deployment.record.options.connect.no_connect || super::standby::is_standby(deployment).await? {
        return Ok(());
    }
    let mut entries = Entry::all(deployment)?;
    entries.retain(|entry| entry.obstacle.is_none());

    for mut worker in assign(deployment, entries).await? {
        if worker.is_idle(deployment).await {
            continue;
        }
        worker.entries.retain(|entry| entry.is_new);
        let titles: Vec<&str> = worker.entries.iter().map(|entry| entry.title.as_str()).collect();
        let context = if titles.is_empty() {
            "Kafka Connect".to_owned()
        } else {
            format!("the worker of {}", titles.join(", "))
        };
        if worker.must_start(deployment) {
            status::announce(&context, worker.check_start(deployment)).await.context(context)?;
        }
        if let Some(rest) = worker.current(deployment).await? {
            changes::check(deployment, &worker, &rest).await?;
        }
    }
    Ok(())
}

/// Gives the workers the connectors of the file, and prints those that run. The others do not stop the cluster.
pub async fn apply(deployment: &mut Deployment) -> anyhow::Result<Outcome> {
    let mut outcome = Outcome::default();
    let mut entries = Entry::all(deployment)?;
    for name in [MAIN, TABLES] {
        worker::note_crash(deployment, name);
        worker::recover(deployment, name, &entries)?;
    }

    super::standby::set_offsets_aside(deployment, MAIN).await?;
    if super::standby::is_standby(deployment).await? {
        for name in [MAIN, TABLES] {
            worker::stop(deployment, name, "because the cluster is a standby").await?;
        }
        for entry in &entries {
            output::progress(format_args!(
                "{} starts with the next `klamm up` after the promotion",
                entry.title
            ));
        }
        return Ok(outcome);
    }
    if deployment.record.options.connect.no_connect {
        for name in [MAIN, TABLES] {
            worker::stop(deployment, name, "because of --no-connect; --connect-port starts it again").await?;
        }
        if let Some(url) = deployment.record.options.connect.url() {
            output::progress(format_args!("--no-connect changes nothing in the worker at {url}"));
        }
        entries
            .iter()
            .for_each(|entry| output::progress(format_args!("--no-connect leaves out {}", entry.title)));
        return Ok(outcome);
    }
    let spec = deployment.wanted.manifest.cluster.spec.connect.as_ref();
    if deployment.record.options.connect.url().is_some() && spec.is_some_and(|spec| spec.config.is_some()) {
        output::progress("spec.connect.config has no effect on the worker of --connect-url");
    }

    for entry in &entries {
        match entry.obstacle {
            Some(Obstacle::NeedsKubernetes(field)) => {
                output::progress(entry.failure(format!("{field} needs Kubernetes")))
            }
            Some(Obstacle::Refused(cause)) => outcome.failures.push(entry.failure(cause)),
            None => {}
        }
    }
    entries.retain(|entry| entry.obstacle.is_none());

    for worker in assign(deployment, entries).await? {
        let is_idle = worker.is_idle(deployment).await;
        match serve(deployment, &worker).await {
            Ok(failures) => {
                let url = if worker.name == TABLES { &mut outcome.tables } else { &mut outcome.connectors };
                *url = Some(worker.url());
                outcome.failures.extend(failures);
            }
            Err(error) if is_idle => {
                output::progress(format_args!("the cluster has no Connect worker: {error:#}"))
            }
            Err(error) if worker.entries.is_empty() => {
                outcome.failures.push(format!("Kafka Connect: {error:#}"))
            }
            Err(error) => outcome.failures.extend(worker.entries.iter().map(|entry| entry.failure(&error))),
        }
    }
    outcome.is_forgetful = Process::running(deployment, MAIN).is_some_and(|one| one.kind == WorkerKind::Java);
    Ok(outcome)
}

/// Returns the failures of single connectors.
async fn serve(deployment: &mut Deployment, worker: &Worker) -> anyhow::Result<Vec<String>> {
    let rest = worker.open(deployment).await?;
    let refused = changes::apply(deployment, worker, &rest).await?;

    let accepted: Vec<&Entry> =
        worker.entries.iter().filter(|entry| !refused.contains_key(&entry.name)).collect();
    let failed = status::report(&rest, &deployment.client()?, &accepted).await?;
    let unsynced = changes::resync(&rest, &accepted).await;
    Ok(refused.into_values().chain(failed).chain(unsynced).collect())
}

/// Returns the workers that have something to do.
///
/// All Connectors share one worker, because two cannot share the file with the offsets. Tables keep no offsets there,
/// so they get a native worker on the next port if the Connectors need Java.
async fn assign(deployment: &Deployment, entries: Vec<Entry>) -> anyhow::Result<Vec<Worker>> {
    let options = &deployment.record.options.connect;
    let applied = &deployment.record.applied.connect;
    if let Some(url) = options.url() {
        let had_some = applied.get(EXTERNAL).is_some_and(|worker| !worker.connectors.is_empty());
        let is_needed = had_some || !entries.is_empty();
        return Ok(Vec::from_iter(is_needed.then(|| Worker {
            name: EXTERNAL,
            place: Place::Url(url.into()),
            entries,
        })));
    }

    if !entries.is_empty() || applied.values().any(|worker| !worker.carried.is_empty()) {
        pending_build::wait().await?;
    } else if spare::is_wanted(deployment)
        && let Err(error) = pending_build::wait().await
    {
        output::progress(error);
    }

    let (mut tables, mut others): (Vec<_>, Vec<_>) = entries.into_iter().partition(|entry| entry.is_table);
    let kind = choose_kind(deployment, &others).await?;
    if kind == WorkerKind::Native && Process::running(deployment, TABLES).is_none() {
        others.append(&mut tables);
    }

    let port = options.connect_port;
    let next_port = port.checked_add(1).unwrap_or(port - 1);
    let port = if others.is_empty() { spare::port(deployment)? } else { port };
    let mut workers = Vec::new();
    for (name, kind, port, entries) in
        [(TABLES, WorkerKind::Native, next_port, tables), (MAIN, kind, port, others)]
    {
        let is_carrying = applied.get(name).is_some_and(|worker| !worker.carried.is_empty());
        let process = Process::new(deployment, name, kind, port);
        let is_spare =
            name == MAIN && process.is_ok() && spare::is_wanted(deployment) && has_native_program();
        if !entries.is_empty() || is_carrying || is_spare || Process::running(deployment, name).is_some() {
            workers.push(Worker { name, place: Place::Own(process?), entries });
        }
    }
    Ok(workers)
}

/// A running worker keeps its kind, because the other one may lack the classes of its connectors. Only an empty
/// native one makes way.
async fn choose_kind(deployment: &Deployment, entries: &[Entry]) -> anyhow::Result<WorkerKind> {
    let asking_for_java = entries.iter().find(|entry| entry.worker == Some(WorkerKind::Java));
    if let Some(running) = Process::running(deployment, MAIN)
        && (running.kind == WorkerKind::Java || !worker::is_empty(deployment, MAIN).await)
    {
        if let (WorkerKind::Native, Some(entry)) = (running.kind, asking_for_java) {
            let down = deployment.folder.down_command();
            bail!("{} needs Java's worker, and the native one runs; `{down}` stops it", entry.title);
        }
        return Ok(running.kind);
    }
    if entries.is_empty() {
        return Ok(WorkerKind::Native);
    }

    let (asking, others): (Vec<_>, Vec<_>) =
        entries.iter().partition(|entry| entry.worker == Some(WorkerKind::Native));
    let asks_for_native = !asking.is_empty();
    let native =
        Process::new(deployment, MAIN, WorkerKind::Native, deployment.record.options.connect.connect_port)?;
    let needs_java = asking_for_java.is_some()
        || (!asks_for_native && !has_native_program())
        || crate::connect::needs_java(&native.draft(deployment, others)?, true).await
        || (asks_for_native && crate::connect::needs_java(&native.draft(deployment, asking)?, false).await);
    if needs_java && asks_for_native {
        output::progress("all Connectors go to Java's worker here, because one of them needs it");
    }
    Ok(if needs_java { WorkerKind::Java } else { WorkerKind::Native })
}

fn has_native_program() -> bool {
    let beside = klamm_world::real::platform::program_beside("klamm-worker");
    let name = beside.file_name().unwrap_or_default();
    let path = std::env::var_os("PATH").unwrap_or_default();
    beside.exists() || std::env::split_paths(&path).any(|folder| folder.join(name).exists())
}
