//! `klamm connect offsets`. A worker changes only the offsets of a stopped connector, so this stops it meanwhile.

use super::{Query, control::POLL_INTERVAL, query::Worker};
use crate::{
    input,
    output::{self, Format},
    place::Place,
    topics,
};
use anyhow::{Context, bail, ensure};
use clap::{ArgGroup, Args};
use klamm_connect_client::{Client, Target};
use klamm_http::{Method, client::Rules};
use klamm_plan::{connect::is_sink, table};
use klamm_sdk::Cluster;
use serde_json::{Value, json};
use std::{
    collections::BTreeSet,
    path::{Path, PathBuf},
    time::Duration,
};
use tokio::time::{Instant, sleep};

#[derive(Args)]
#[group(id = "offsets")]
#[command(group(ArgGroup::new("change").args(["to", "set", "reset"])))]
pub struct Arguments {
    /// Name of the connector
    name: String,
    /// Move a sink to start, end, or a time such as 2h, 2026-01-31T08:00:00Z or @MILLISECONDS
    #[arg(long, value_name = "TIME", value_parser = parse_place)]
    to: Option<Place>,
    /// Set the offsets in this file, which has the form that -o json prints; - is standard input
    #[arg(long, value_name = "FILE")]
    set: Option<PathBuf>,
    /// Delete all offsets, so that the connector begins as a new one does
    #[arg(long)]
    reset: bool,
    /// Make the change; the connector then repeats or skips records
    #[arg(long, requires = "change")]
    execute: bool,
    #[command(flatten)]
    query: Query,
}

fn parse_place(text: &str) -> Result<Place, String> {
    match Place::parse(text)? {
        Place::Offset(_) => {
            Err("write start, end or a time; --set takes an offset for each partition".to_owned())
        }
        place => Ok(place),
    }
}

pub async fn run(arguments: &Arguments) -> anyhow::Result<()> {
    let Arguments { name, query, .. } = arguments;
    let worker = query.worker_of(name).await?;
    let settings = &worker.connectors[name].info.config;
    ensure!(
        !settings.get("connector.class").is_some_and(|class| table::is_class(class)),
        "{name} writes a table, which keeps its offsets in its own commits"
    );

    let current = worker.client.offsets(name).await?;
    let new = match (arguments.to, &arguments.set) {
        (Some(place), _) => offsets_at(arguments, &worker, &current, place).await?,
        (_, Some(file)) => read(file).with_context(|| format!("--set {}", file.display()))?,
        _ if arguments.reset => {
            current.iter().map(|one| json!({"partition": one["partition"], "offset": null})).collect()
        }
        _ => return print(query.output, &current),
    };

    if !arguments.execute {
        print_change(query.output, &current, &new)?;
        output::progress("Nothing was changed. With --execute, the connector continues at the new offsets.");
        return Ok(());
    }
    change(arguments, &worker.client, &new).await?;
    print_change(query.output, &current, &new)?;
    output::progress("The connector has the new offsets.");
    Ok(())
}

fn read(file: &Path) -> anyhow::Result<Vec<Value>> {
    let mut document: Value = serde_json::from_str(&klamm_types::decode_text(&input::read(file)?)?)?;
    let is_valid = |one: &Value| one["partition"].is_object() && one.get("offset").is_some();

    match document.get_mut("offsets").map(Value::take) {
        Some(Value::Array(offsets)) if !offsets.is_empty() && offsets.iter().all(is_valid) => Ok(offsets),
        _ => bail!("it needs the form {{\"offsets\": [{{\"partition\": {{…}}, \"offset\": {{…}}}}]}}"),
    }
}

/// Covers the topics that the sink names, and those of which it has offsets.
async fn offsets_at(
    Arguments { name, query, .. }: &Arguments,
    worker: &Worker,
    current: &[Value],
    place: Place,
) -> anyhow::Result<Vec<Value>> {
    let settings = &worker.connectors[name].info.config;
    ensure!(
        is_sink(settings),
        "{name} is a source, whose offsets are no places in a topic; use --set or --reset"
    );
    let cluster = query.connection.cluster()?;
    check_same_cluster(&worker.url, &cluster).await?;

    let named = settings.get("topics").into_iter().flat_map(|list| list.split(',')).map(str::trim);
    let read = current.iter().filter_map(|one| one["partition"]["kafka_topic"].as_str());
    let mut partitions = Vec::new();
    for topic in named.chain(read).filter(|topic| !topic.is_empty()).collect::<BTreeSet<_>>() {
        partitions.extend(topics::find(&cluster, topic).await?.keys());
    }
    ensure!(!partitions.is_empty(), "{name} has not read any topic yet");

    let offsets = place.offsets(&cluster, &partitions).await?;
    let element = |((topic, index), offset): (klamm_sdk::PartitionKey, klamm_types::Offset)| {
        let partition = json!({"kafka_topic": topic.as_str(), "kafka_partition": index.0});
        json!({"partition": partition, "offset": {"kafka_offset": offset.0}})
    };
    Ok(offsets.into_iter().map(element).collect())
}

/// The offsets of a topic with the same name in another cluster would skip or repeat any number of records.
async fn check_same_cluster(url: &str, cluster: &Cluster) -> anyhow::Result<()> {
    let http =
        klamm_http::client::Client::new(Rules { request_max: Some(cluster.timeout()), ..Rules::default() });
    let reply = http.send(http.request(Method::GET, &format!("{url}/"))).await?;
    let about: Value = serde_json::from_slice(&reply.body).unwrap_or_default();

    let own = cluster.metadata(Some(&[])).await?.cluster_id;
    ensure!(
        own.is_some_and(|id| about["kafka_cluster_id"] == id.as_str()),
        "the worker does not report the id of these brokers' cluster; -b or --profile names the worker's cluster"
    );
    Ok(())
}

/// The connector gets its state back also after an error. One that has failed runs again.
async fn change(
    Arguments { name, reset, query, .. }: &Arguments,
    worker: &Client,
    new: &[Value],
) -> anyhow::Result<()> {
    let before = match worker.status(name).await?.connector.state.as_str() {
        "STOPPED" => Target::Stopped,
        "PAUSED" => Target::Paused,
        _ => Target::Running,
    };
    worker.set_target(name, Target::Stopped).await?;

    let changed = async {
        await_end_of_tasks(worker, name, query.connection.timeout()).await?;
        match reset {
            true => worker.reset_offsets(name).await?,
            false => worker.alter_offsets(name, &json!(new)).await?,
        }
        anyhow::Ok(())
    };
    let changed = changed.await;

    let restored = worker.set_target(name, before).await;
    changed.and(restored.with_context(|| format!("{name} has the new offsets, and is still stopped")))
}

async fn await_end_of_tasks(worker: &Client, name: &str, patience: Duration) -> anyhow::Result<()> {
    let deadline = Instant::now() + patience;
    while !(worker.info(name).await?.tasks.is_empty() && worker.status(name).await?.tasks.is_empty()) {
        ensure!(
            Instant::now() < deadline,
            "the tasks of {name} have not ended in time, so its offsets are unchanged"
        );
        sleep(POLL_INTERVAL).await;
    }
    Ok(())
}

fn print(format: Format, offsets: &[Value]) -> anyhow::Result<()> {
    if format == Format::Json {
        return output::json(&json!({"offsets": offsets}));
    }
    let rows: Vec<_> =
        offsets.iter().map(|one| vec![one["partition"].clone(), one["offset"].clone()]).collect();
    output::rows(format, &["PARTITION", "OFFSET"], &rows)
}

fn print_change(format: Format, current: &[Value], new: &[Value]) -> anyhow::Result<()> {
    let row = |one: &Value| {
        let old = current.iter().find(|old| old["partition"] == one["partition"]);
        vec![
            one["partition"].clone(),
            old.map_or(Value::Null, |old| old["offset"].clone()),
            one["offset"].clone(),
        ]
    };
    output::rows(format, &["PARTITION", "OLD", "NEW"], &new.iter().map(row).collect::<Vec<_>>())
}
