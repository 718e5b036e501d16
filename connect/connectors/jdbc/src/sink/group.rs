//! Finds the mapping of a sink in its consumer group (ADR 67).

use super::members;
use crate::style::Style;
use klamm_connect_api::{COMMIT_MARK, Context, Error, Result};
use klamm_connect_core::Settings;
use klamm_sdk::{Cluster, Commit, GroupMember};
use klamm_types::Str;

/// A sink without commits is new, and takes Java's style.
pub async fn find_style(settings: &Settings, context: &Context) -> Result<Option<Style>> {
    let group: Str = match settings.0.get("consumer.override.group.id") {
        Some(group) => group.trim().into(),
        None => format!("connect-{}", context.connector).as_str().into(),
    };

    match ask(&context.cluster, &group).await {
        Ok(style) => Ok(style),
        Err(error) if error.is_retriable() => Err(Error::Retriable(error.to_string())),
        Err(error) => {
            tracing::info!(%group, %error, "cannot find out which worker has run the sink");
            Ok(None)
        }
    }
}

async fn ask(cluster: &Cluster, group: &Str) -> klamm_sdk::Result<Option<Style>> {
    // This request also waits for a coordinator that is still loading.
    if cluster.committed_offsets(group).await?.is_empty() {
        return Ok(Some(Style::Java));
    }

    let mut member = GroupMember::new(cluster, group.clone(), Vec::new());
    member.find_coordinator().await?;
    let commits = member.commits().await?;
    if !commits.values().any(|commit| commit.metadata.contains(COMMIT_MARK)) {
        return members::find_style(cluster, group).await;
    }

    let mut notes = commits.values().map(noted_style);
    let first = notes.next().flatten();
    Ok(if notes.all(|note| note == first) { first } else { None })
}

fn noted_style(commit: &Commit) -> Option<Style> {
    Style::named(commit.metadata.split_once(' ')?.0)
}
