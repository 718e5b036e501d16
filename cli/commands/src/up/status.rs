//! `klamm status`: what runs in a cluster of `klamm up`, and where.

use super::{
    admin_settings,
    connect::{JAVA, NATIVE},
    record::Record,
    security::Security,
};
use crate::{
    doctor::{Workers, announce},
    local::{Companion, DataFolder, Folder, running_clusters, shell_word},
    output::{self, Colour, Format},
};
use anyhow::{Context, bail};
use clap::Args;
use klamm_advice::{Activity, Health, Recent, State};
use klamm_connect_client::{Client, Expand};
use klamm_sdk::Cluster;
use serde_json::{Value, json};
use std::{collections::BTreeMap, sync::Arc, time::Duration};

/// The schema registry is part of the brokers, and has no process.
pub const REGISTRY: &str = "registry";

const HEADERS: [&str; 5] = ["NAME", "KIND", "STATE", "PID", "WHERE"];
const ANSWER_MAX: Duration = Duration::from_secs(5);

#[derive(Args)]
pub struct Arguments {
    #[command(flatten)]
    data: DataFolder,
    /// Output format
    #[arg(long, short = 'o', value_enum, default_value_t = Format::Table)]
    output: Format,
}

pub async fn run(arguments: &Arguments) -> anyhow::Result<()> {
    let data = &arguments.data.path;
    let mut folders = Folder::all_in(data)?;
    folders.retain(Folder::is_up);
    if folders.is_empty() {
        let remedy = match running_clusters().next() {
            Some(other) => format!("`klamm status --data {}` shows another one", shell_word(other.data())),
            None => "`klamm up` starts one".to_owned(),
        };
        bail!("no cluster is running with its data in {}; {remedy}", data.display());
    }

    let mut documents = Vec::new();
    for folder in folders {
        let record = Record::read(&folder.path)?.context("the cluster is starting")?;
        let observed = observe(&folder).await.map(Arc::new);
        let mut rows = processes(&folder, &record);
        if let Ok(state) = &observed {
            rows.extend(connectors(&folder, &record, state).await?);
        }

        let health = match observed {
            Ok(state) => Recent::default().advise(&state).health,
            Err(error) => Health { summary: format!("No broker answers: {error:#}."), ..failing() },
        };
        let name = folder.path.file_name().unwrap_or_default().to_string_lossy();
        let directory = std::path::absolute(&folder.path)?.display().to_string();
        if arguments.output == Format::Json {
            let parts = output::objects(&HEADERS, &rows);
            documents
                .push(json!({"cluster": name, "directory": directory, "health": health, "parts": parts}));
            continue;
        }

        output::progress(format_args!("The cluster {name} has its data in {directory}"));
        announce(&health);
        output::rows_in_colour(Format::Table, &HEADERS, &rows, |index| {
            matches!(rows[index][2].as_str(), Some("exited" | "failed")).then_some(Colour::Red)
        })?;
    }
    if arguments.output == Format::Json { output::json(&documents.into()) } else { Ok(()) }
}

fn failing() -> Health {
    Health { status: klamm_advice::Status::Failing, ..Health::default() }
}

async fn observe(folder: &Folder) -> anyhow::Result<State> {
    let settings = klamm_client::Settings { timeout: ANSWER_MAX, ..admin_settings(folder)? };
    let cluster = Cluster::new(klamm_world::real::world(), settings);

    let mut state = klamm_observer::observe_briefly(&cluster, crate::cluster::health::BRIEF).await?;
    Workers::local(folder.data().to_owned()).observe(&cluster, &mut state).await?;
    Ok(state)
}

fn processes(folder: &Folder, record: &Record) -> Vec<Vec<Value>> {
    let addresses = &record.applied.addresses;
    let row = |name: &str, kind: &str, state: &str, pid: Option<u32>| {
        vec![json!(name), json!(kind), json!(state), json!(pid), json!(addresses.get(name))]
    };

    let mut rows = Vec::new();
    let running = folder.running();
    for (id, node) in &folder.state.brokers {
        let kind = if node.has(klamm_operator_api::Role::Broker) { "broker" } else { "controller" };
        let state = match (running.get(id), node.pid) {
            (Some(_), _) => "running",
            (None, Some(_)) => "exited",
            (None, None) => "stopped",
        };
        rows.push(row(&format!("broker-{id}"), kind, state, running.get(id).copied()));
    }
    if addresses.contains_key(REGISTRY) {
        let state = if running.is_empty() { "stopped" } else { "running" };
        rows.push(row(REGISTRY, "schema registry", state, None));
    }

    let mut companions = Companion::all(&folder.path);
    companions.sort_by(|one, other| one.name.cmp(&other.name));
    for companion in companions {
        let kind = match companion.name.as_str() {
            NATIVE => "native worker",
            JAVA => "Java worker",
            other => other,
        };
        let pid = companion.is_running().then_some(companion.pid);
        rows.push(row(&companion.name, kind, if pid.is_some() { "running" } else { "exited" }, pid));
    }
    rows
}

/// Returns the worker of each connector that one has, by its name in `klamm logs` or its URL.
pub(super) async fn workers_of_connectors(
    folder: &Folder,
    record: &Record,
) -> anyhow::Result<BTreeMap<String, String>> {
    let mut found = BTreeMap::new();
    for (name, worker) in &record.applied.connect {
        // This is all that is known of a worker that does not answer.
        let place = record.options.connect.url().unwrap_or(name);
        found.extend(worker.connectors.keys().map(|connector| (connector.clone(), place.to_owned())));

        let Some(process) = worker.process.as_ref().filter(|_| Companion::find(&folder.path, name).is_some())
        else {
            continue;
        };
        let client = Client::at(&format!("http://127.0.0.1:{}", process.port))?
            .with_credentials(Some(Security::worker_token(&folder.path)?));
        if let Ok(Ok(listed)) = tokio::time::timeout(ANSWER_MAX, client.list(Expand::Info)).await {
            found.extend(listed.into_keys().map(|connector| (connector, name.clone())));
        }
    }
    Ok(found)
}

async fn connectors(folder: &Folder, record: &Record, state: &State) -> anyhow::Result<Vec<Vec<Value>>> {
    let workers = workers_of_connectors(folder, record).await?;
    let expected = &record.applied.expected.connectors;
    let mut all: BTreeMap<_, _> =
        expected.iter().map(|(name, is_table)| (name, (*is_table, "unknown"))).collect();

    for (name, connector) in &state.connect.connectors {
        let state = match connector.activity {
            Activity::Failed => "failed",
            Activity::Retrying => "waiting",
            Activity::Starting => "starting",
            Activity::Stopped => "stopped",
            Activity::Paused => "paused",
            Activity::Running => "running",
        };
        all.insert(name, (connector.is_table, state));
    }

    let row = |(name, (is_table, state)): (&String, (bool, &str))| {
        let kind = if is_table { "table" } else { "connector" };
        vec![json!(name), json!(kind), json!(state), Value::Null, json!(workers.get(name))]
    };
    Ok(all.into_iter().map(row).collect())
}
