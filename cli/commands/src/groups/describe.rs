//! `klamm groups describe`.

use super::{check_complete, discarded, explain, find, history::note_trends, note_blocked, seconds};
use crate::output::{self, Format};
use anyhow::bail;
use klamm_sdk::Cluster;
use klamm_types::Str;
use serde_json::Value;

const HEADERS: [&str; 7] = ["GROUP", "TOPIC", "PARTITION", "COMMITTED", "END", "LAG", "SECONDS"];

/// Describes one group, or all.
pub async fn run(
    cluster: &Cluster,
    group: Option<Str>,
    shows_state: bool,
    format: Format,
) -> anyhow::Result<()> {
    let is_single = group.is_some();
    let (groups, silent) = match group {
        Some(group) => (vec![group], Vec::new()),
        None => {
            let (all, silent) = cluster.groups_and_silent_brokers().await?;
            (all.into_iter().map(|group| group.id).collect(), silent)
        }
    };

    match shows_state {
        true => states(cluster, &groups, format).await?,
        false => offsets(cluster, &groups, is_single, format).await?,
    }
    if is_single {
        discarded::note(cluster, &groups[0]).await;
    }
    note_trends(&klamm_observer::group_trends(cluster).await, &groups);
    check_complete(&silent)
}

async fn states(cluster: &Cluster, groups: &[Str], format: Format) -> anyhow::Result<()> {
    let mut rows = Vec::new();
    for group in groups {
        let found = find(cluster, group).await?;
        rows.push(vec![group.as_str().into(), found.state.as_str().into(), found.members.len().into()]);
    }
    output::rows(format, &["GROUP", "STATE", "MEMBERS"], &rows)
}

/// The table of a single group has no column for its name.
async fn offsets(cluster: &Cluster, groups: &[Str], is_single: bool, format: Format) -> anyhow::Result<()> {
    let first = usize::from(is_single);
    let mut rows = Vec::new();
    let mut unknown = Vec::new();
    for (group, waiting) in klamm_observer::lags(cluster, groups).await? {
        let waiting = waiting.map_err(|error| explain(&group, error))?;
        if is_single && waiting.lag.partitions.is_empty() && waiting.lag.unknown.is_empty() {
            find(cluster, &group).await?;
        }

        note_blocked(&group, &waiting);
        if !waiting.uncommitted.is_empty() {
            output::progress(output::escape(&format!(
                "The lag of group {group} is unknown: it has never committed"
            )));
        }

        for lag in &waiting.lag.partitions {
            let row: [Value; 7] = [
                group.as_str().into(),
                lag.topic.as_str().into(),
                lag.partition.0.into(),
                lag.committed.0.into(),
                lag.end.0.into(),
                lag.messages.into(),
                seconds(lag.age),
            ];
            rows.push(row[first..].to_vec());
        }
        unknown.extend(waiting.lag.unknown);
    }

    output::rows(format, &HEADERS[first..], &rows)?;
    match unknown.first() {
        Some((topic, index)) => {
            let count = output::counted(unknown.len(), "partition");
            bail!("no leader answers for {count}, first {topic}-{index}; `klamm cluster health` shows more")
        }
        None => Ok(()),
    }
}
