//! Keeps the offsets of a sink that is paused, stopped or failed.
//!
//! Brokers delete the offsets of a group that has been empty for `offsets.retention.minutes`, and a commit does not
//! restart that time. So the connector's job joins an empty group now and then, and leaves at once. It does not stay,
//! because only an empty group lets users alter its offsets.

use crate::{job::Run, settings::clients::error};
use klamm_connect_api::{Direction, Result};
use klamm_protocol::ErrorCode;
use klamm_sdk::{Cluster, ConfigResource, GroupMember};
use klamm_types::Str;
use std::{collections::BTreeSet, time::Duration};
use tokio::time::sleep;

/// A quarter of the shortest retention, so that several attempts may fail.
const INTERVAL_MIN: Duration = Duration::from_secs(15);
const INTERVAL_MAX: Duration = Duration::from_secs(3600);

pub async fn keep_offsets(run: &Run) {
    let name = &run.job.connector;

    loop {
        sleep(INTERVAL_MIN).await;
        // The connector's status has this error.
        let Ok(resolved) = run.worker.resolve(name, name, &run.spec.config) else { continue };
        if resolved.plugin.about().direction == Direction::Source {
            return;
        }

        let group = run.worker.group_of(name, &resolved.settings);
        let error = loop {
            if let Err(error) = renew(run, &resolved.context.cluster, &group).await {
                break error;
            }
            sleep(INTERVAL_MIN).await;
        };
        tracing::warn!(%error, "the retention of the sink's offsets is not renewed");
    }
}

async fn renew(run: &Run, cluster: &Cluster, group: &Str) -> Result<()> {
    if !is_empty(cluster, group).await? {
        return Ok(());
    }
    sleep(interval(cluster, group).await?.saturating_sub(INTERVAL_MIN)).await;

    let offsets = cluster.committed_offsets(group).await.map_err(error)?;
    if offsets.is_empty() || !is_empty(cluster, group).await? {
        return Ok(());
    }

    // The offsets of a topic to which no member subscribes would count from their commit.
    let topics = BTreeSet::from_iter(offsets.into_keys().map(|(topic, _)| topic));
    let mut member = GroupMember::new(cluster, group.clone(), Vec::from_iter(topics));

    // A request that alters the offsets waits meanwhile, and is not refused because of the member.
    let _editing = run.worker.editing.lock().await;
    // It leaves also if the job ends now, because the tasks would wait for it.
    let visit = tokio::spawn(async move { member.join().await.and(member.leave().await) });
    visit.await.unwrap_or(Ok(())).map_err(error)
}

async fn is_empty(cluster: &Cluster, group: &Str) -> Result<bool> {
    match cluster.describe_group(group).await {
        Err(cause) if cause.code() == Some(ErrorCode::GroupIdNotFound) => Ok(false),
        found => Ok(found.map_err(error)?.members.is_empty()),
    }
}

/// A user who may not describe the broker gets the longest one.
async fn interval(cluster: &Cluster, group: &Str) -> Result<Duration> {
    let broker = ConfigResource::Broker(cluster.coordinator(group).await.map_err(error)?);
    let entries = match cluster.configs(&broker).await {
        Err(cause) if cause.is_retriable() => return Err(error(cause)),
        found => found.unwrap_or_default(),
    };

    let entry = entries.iter().find(|entry| entry.name == "offsets.retention.minutes");
    let minutes = entry.and_then(|entry| entry.value.as_deref()?.parse::<u32>().ok());
    Ok(minutes.map_or(INTERVAL_MAX, |minutes| INTERVAL_MAX.min(INTERVAL_MIN * minutes)))
}
