//! Types and times are those of Confluent's connector. Stored offsets, notes and commits can name another mapping, in
//! which keys and times differ. Such a connector stops until its user accepts that (docs/internals/connect.md).

use crate::database::MAPPING;
use klamm_connect_api::{Context, Error, Position, Result};
use klamm_connect_core::{Properties, Settings};
use klamm_sdk::{Cluster, GroupMember};

pub const JAVA: &str = "java";
pub const LEGACY: &str = "legacy";
/// The entry of an offset that names its mapping. The Java connector ignores it, and writes its own offsets without it.
pub const MARK: &str = "klamm_mapping";

pub fn mark_of(offset: Option<&Position>) -> Option<&str> {
    offset?.get(MARK)?.as_str()
}

pub fn is_chosen(settings: &Settings) -> bool {
    settings.choice(&MAPPING) == JAVA
}

/// The settings that each task needs. Without them, a worker of f4136dd8 in the group takes it for one with [`LEGACY`].
pub fn task_settings() -> Properties {
    Properties::from([("task.earlier.mapping".to_owned(), "unknown".to_owned())])
}

pub fn check(settings: &Settings, has_run_as_legacy: bool) -> Result<()> {
    if is_chosen(settings) || !(has_run_as_legacy || settings.choice(&MAPPING) == LEGACY) {
        return Ok(());
    }
    Err(Error::Fatal(
        "the connector has the legacy mapping of types and times, which this version lacks. Set klamm.mapping=java to \
         continue at its offsets. Keys and times can then change, so give a compacted topic a new name"
            .to_owned(),
    ))
}

/// A sink has its mark among the offsets of sources. Its commits count only if that is lost.
pub async fn check_sink(settings: &Settings, context: &Context) -> Result<()> {
    let place = Position::from_iter([("klamm".to_owned(), "sink".into())]);
    let stored = context.offsets.get(&place).await?;
    let mark = mark_of(stored.as_ref());

    let has_run_as_legacy = match mark {
        Some(mark) => mark == LEGACY,
        None => has_legacy_commit(settings, context).await?,
    };
    check(settings, has_run_as_legacy)?;

    if mark != Some(JAVA) {
        context.offsets.put(place.into(), Position::from_iter([(MARK.to_owned(), JAVA.into())])).await?;
    }
    Ok(())
}

async fn has_legacy_commit(settings: &Settings, context: &Context) -> Result<bool> {
    let group = match settings.0.get("consumer.override.group.id") {
        Some(group) => group.trim().to_owned(),
        None => format!("connect-{}", context.connector),
    };

    match ask(&context.cluster, &group).await {
        Err(error) if error.is_retriable() => Err(Error::Retriable(error.to_string())),
        // If the sink may not read its own group, it fails when it joins.
        answer => Ok(answer.unwrap_or(false)),
    }
}

async fn ask(cluster: &Cluster, group: &str) -> klamm_sdk::Result<bool> {
    // This request also waits for a coordinator that is still loading.
    if cluster.committed_offsets(&group.into()).await?.is_empty() {
        return Ok(false);
    }

    let mut member = GroupMember::new(cluster, group.into(), Vec::new());
    member.find_coordinator().await?;
    Ok(member.commits().await?.values().any(|commit| commit.metadata.starts_with("legacy ")))
}
