//! `klamm topics restore` and `klamm topics --deleted`.

use crate::{
    backup::{iso, parse_past_time},
    output::{self, Format},
};
use anyhow::{Context, bail, ensure};
use clap::Args;
use klamm_client::ClientError;
use klamm_protocol::ErrorCode;
use klamm_sdk::{Cluster, RestoreOutcome, RestoreRequest};
use klamm_types::{Str, Wall};
use serde_json::json;
use std::time::Duration;

/// The brokers report a restore of offsets as overdue before this time.
const OFFSETS_WAIT: Duration = Duration::from_secs(60);

#[derive(Args)]
pub struct Arguments {
    topic: String,
    /// Time such as 2027-01-31T09:30:00Z, or 10m (ago) [default: a deleted topic as it last was, else the latest]
    #[arg(long, value_parser = parse_past_time)]
    time: Option<i64>,
    /// Id of the deleted topic, from `klamm topics --deleted` [default: the most recently deleted one]
    #[arg(long, conflicts_with = "time", allow_hyphen_values = true)]
    id: Option<String>,
    /// Restore a copy with this name, without consumer group offsets [default: its own name]
    #[arg(long = "as", value_name = "NAME")]
    name: Option<String>,
    /// Replace the topic that has the name now; that one stays restorable
    #[arg(long, conflicts_with = "name")]
    replace: bool,
    /// Restore even if the backup is known to lack records
    #[arg(long)]
    accept_loss: bool,
    /// Leave out the offsets of consumer groups, share groups and sinks
    #[arg(long)]
    no_offsets: bool,
}

pub async fn run(cluster: &Cluster, arguments: &Arguments, format: Format) -> anyhow::Result<()> {
    let former = &arguments.topic;
    let name = arguments.name.as_ref().unwrap_or(former);
    let mut request = RestoreRequest {
        topic: former.as_str().into(),
        new_name: arguments.name.as_deref().map(Str::from),
        id: arguments.id.clone(),
        time: arguments.time.map(Wall),
        accepts_loss: arguments.accept_loss,
        skips_offsets: arguments.no_offsets,
        ..RestoreRequest::default()
    };

    let mut result = cluster.restore_topic(&request).await;
    // A producer may recreate the topic at any moment, so the id is looked up only when the name is taken.
    if arguments.replace
        && result.as_ref().is_err_and(|error| error.code() == Some(ErrorCode::TopicAlreadyExists))
    {
        request.replaces = cluster.find_topic(&request.topic).await?.map(|live| live.id.to_string());
        result = cluster.restore_topic(&request).await;
    }

    let outcome = match result {
        Err(ClientError::Refused { code: ErrorCode::TopicAlreadyExists, .. }) if arguments.replace => {
            bail!(
                "the topic {name} has just been created again, and nothing was restored; repeat the command"
            )
        }
        Err(ClientError::Refused { code: ErrorCode::TopicAlreadyExists, .. }) => {
            bail!(
                "the topic {name} exists; --as names the restored one differently, and --replace replaces it"
            )
        }
        Err(ClientError::Refused { code, message, .. }) => {
            bail!("cannot restore {former}: {}", message.as_deref().unwrap_or(code.message()))
        }
        result => result?,
    };
    finish(cluster, &request, &outcome).await?;

    let time = iso(outcome.time);
    let document = json!({
        "topic": name,
        "from": former,
        "time": time,
        "id": outcome.id.to_string(),
        "offsets": outcome.has_offsets,
        "replaced": request.replaces,
        "warnings": outcome.warnings,
    });
    output::done(format, format!("topic {name} restored, as {former} was at {time}"), &document)
}

/// Says what became of the replaced topic and of the groups, and waits until consumers can read.
pub async fn finish(
    cluster: &Cluster,
    request: &RestoreRequest,
    outcome: &RestoreOutcome,
) -> anyhow::Result<()> {
    let name = &request.topic;
    outcome.warnings.iter().for_each(|warning| output::progress(format_args!("warning: {warning}")));
    if let Some(id) = &request.replaces {
        output::progress(format_args!(
            "to get the records of the replaced topic: klamm topics restore {name} --id {id} --as {name}-replaced"
        ));
    }

    if !outcome.has_offsets {
        output::progress("no consumer group offsets are restored: groups start at their auto.offset.reset");
        return Ok(());
    }

    let id = outcome.id.to_string();
    let deadline = tokio::time::Instant::now() + OFFSETS_WAIT;
    loop {
        let restored = cluster.topic_restores().await.map(|all| all.unwrap_or_default().restored);
        let waits_for = match restored.map(|all| all.into_iter().find(|topic| topic.id == id)) {
            Ok(Some(topic)) => topic.waits_for,
            Ok(None) => Some("the brokers to learn of it".to_owned()),
            Err(error) => Some(format!("a broker ({error})")),
        };
        let Some(waits_for) = waits_for else { break };

        ensure!(
            tokio::time::Instant::now() < deadline,
            "topic {name} is restored, but its group offsets still wait for {waits_for}; the brokers keep trying, and \
             `klamm doctor` names the cause"
        );
        tokio::time::sleep(Duration::from_millis(200)).await;
    }

    output::progress(
        "consumer groups, share groups and sinks continue at their offsets in the restore point",
    );
    Ok(())
}

pub async fn list_deleted(cluster: &Cluster, format: Format) -> anyhow::Result<()> {
    let all = cluster.topic_restores().await?;
    let all = all.context("this cluster does not list deleted topics: it is Apache Kafka")?;
    ensure!(all.has_backup, "this cluster has no backup, so it keeps no deleted topics; give it a bucket");

    let mut rows = Vec::new();
    for topic in all.deleted {
        let time = topic.deleted_at.map(|time| iso(Wall(time)));
        let cause = if topic.is_replaced { "replaced" } else { "deleted" };
        rows.push(vec![
            json!(topic.name),
            json!(topic.id),
            json!(topic.partitions),
            json!(time),
            json!(cause),
        ]);
    }
    output::rows(format, &["TOPIC", "ID", "PARTITIONS", "DELETED", "CAUSE"], &rows)
}
