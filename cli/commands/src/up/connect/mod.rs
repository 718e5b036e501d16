//! The Connectors and tables of a local cluster. They reach each kind of worker through its REST API.

mod changes;
mod declared;
mod definition;
mod expected;
mod offsets;
mod placement;
mod rest;
mod secrets;
mod spare;
mod status;
mod tables;
mod upgrade;
mod worker;

pub use declared::Declared;
pub use expected::Expected;
pub use spare::start_deferred;
pub use tables::local_tables;

use super::deployment::Deployment;
use crate::output;
use anyhow::{Context, bail, ensure};
use clap::Args;
use definition::Entry;
use placement::Placement;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use worker::{Process, Worker};

/// The names of the workers.
pub const NATIVE: &str = "connect";
pub const JAVA: &str = "connect-java";
const EXTERNAL: &str = "external";

pub const DEFAULT_PORT: u16 = 8083;

/// By the name of the worker.
pub type Applied = BTreeMap<String, worker::Applied>;

#[derive(Args, Clone, Serialize, Deserialize)]
#[group(id = "connect-options")]
pub struct Options {
    /// Port of Kafka Connect, and the next one for a second worker; 0 is a free one, which is the default without a
    /// Connector or a table in the files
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
    /// The name and the URL of each worker that answers, in the order of their ports.
    pub workers: Vec<(&'static str, String)>,
    /// True if a worker forgets the connectors of the console when it stops.
    pub is_forgetful: bool,
    /// A message for each connector that has failed or was refused.
    pub failures: Vec<String>,
}

/// Fails for what the workers of a running cluster would not take. Changes nothing.
pub async fn check(deployment: &Deployment) -> anyhow::Result<()> {
    if deployment.record.options.connect.no_connect || super::standby::is_standby(deployment).await? {
        return Ok(());
    }
    let mut entries = Entry::all(deployment);
    for entry in entries.iter().filter(|entry| entry.is_new) {
        if let Some(obstacle) = &entry.obstacle {
            bail!("{}: {obstacle}", entry.title);
        }
    }
    entries.retain(|entry| entry.obstacle.is_none());
    secrets::write(deployment, &entries)?;
    changes::check_owners(deployment, &entries).await?;

    for mut worker in Placement::new(deployment, entries).await?.workers(deployment).await? {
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
    let mut entries = Entry::all(deployment);
    deployment.record.applied.expected = Expected::default();
    upgrade::run(deployment, &entries).await?;
    for name in [NATIVE, JAVA] {
        worker::note_crash(deployment, name);
        worker::recover(deployment, name, &entries)?;
    }

    super::standby::set_offsets_aside(deployment, NATIVE).await?;
    if super::standby::is_standby(deployment).await? {
        for name in [NATIVE, JAVA] {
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
        for name in [NATIVE, JAVA] {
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

    deployment.record.applied.expected = Expected::new(&entries);
    deployment.save()?;
    for entry in &entries {
        outcome.failures.extend(entry.obstacle.as_ref().map(|obstacle| entry.failure(obstacle)));
    }
    entries.retain(|entry| entry.obstacle.is_none());

    if let Err(error) = serve_all(deployment, entries, &mut outcome).await {
        outcome.failures.push(format!("Kafka Connect: {error:#}"));
    }
    deployment.record.applied.expected.is_due = true;
    outcome.is_forgetful = Process::running(deployment, JAVA).is_some();
    Ok(outcome)
}

async fn serve_all(
    deployment: &mut Deployment,
    entries: Vec<Entry>,
    outcome: &mut Outcome,
) -> anyhow::Result<()> {
    secrets::write(deployment, &entries)?;
    let placement = Placement::new(deployment, entries).await?;
    placement.make_moves(deployment).await?;
    let workers = placement.workers(deployment).await?;

    // All stops come first, because one worker may get the port of the other.
    for name in [NATIVE, JAVA] {
        match workers.iter().find(|worker| worker.name == name) {
            Some(worker) if !worker.must_start(deployment) => {}
            Some(_) => worker::stop(deployment, name, "whose settings have changed").await?,
            None if worker::is_empty(deployment, name).await => {
                worker::stop(deployment, name, "which has no connectors").await?;
            }
            None => {}
        }
    }

    for worker in workers {
        let is_idle = worker.is_idle(deployment).await;
        match serve(deployment, &worker).await {
            Ok(failures) => {
                outcome.failures.extend(failures);
                if worker.name == JAVA && worker.is_idle(deployment).await {
                    worker::stop(deployment, JAVA, "which has no connectors").await?;
                } else {
                    outcome.workers.push((worker.name, worker.url()));
                }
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
    secrets::delete_unused(deployment)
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
