//! Types and times are those of Confluent's connector. Stored offsets, notes and commits can name another mapping, in
//! which keys and times differ. Such a connector stops until its user accepts that (docs/internals/connect.md).

use crate::database::{Address, Column, Connection, Failure, MAPPING, Session, SqlType, TableName};
use klamm_connect_api::{Context, Error, Position, Result};
use klamm_connect_core::{Properties, Settings};
use klamm_sdk::{Cluster, GroupMember};

pub const JAVA: &str = "java";
pub const LEGACY: &str = "legacy";
/// The entry of an offset that names its mapping. The Java connector ignores it, and writes its own offsets without it.
pub const MARK: &str = "klamm_mapping";

/// The entry of a sink's mark that says that it has never written a `TIMESTAMP` in the server's zone by default.
const HAS_INSTANTS: &str = "klamm_has_instants";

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
pub async fn check_sink(settings: &Settings, context: &Context, address: &Address) -> Result<Session> {
    let place = Position::from_iter([("klamm".to_owned(), "sink".into())]);
    let stored = context.offsets.get(&place).await?;
    let mark = mark_of(stored.as_ref());

    let commits = if mark.is_none() { commit_metadata(settings, context).await? } else { Vec::new() };
    check(settings, mark == Some(LEGACY) || commits.iter().any(|metadata| metadata.starts_with("legacy ")))?;

    let has_instants = stored.as_ref().map_or(commits.is_empty(), |stored| stored.contains_key(HAS_INSTANTS));
    if mark != Some(JAVA) {
        let mut marked = Position::from_iter([(MARK.to_owned(), JAVA.into())]);
        marked.extend(
            (has_instants && address.has_exact_instants()).then(|| (HAS_INSTANTS.to_owned(), true.into())),
        );
        context.offsets.put(place.into(), marked).await?;
    }

    Ok(match (address.has_exact_instants(), has_instants) {
        (false, _) => Session::Server,
        (true, true) => Session::Utc,
        (true, false) => Session::NewlyUtc,
    })
}

/// Fails if a sink would miss the rows that it has written, because the zone of its session moves their keys.
pub async fn check_sink_key(
    address: &Address,
    connection: &mut Connection,
    table: &TableName,
    columns: &[Column],
) -> Result<(), Failure> {
    if address.session == Session::NewlyUtc
        && let Some(column) = columns.iter().find(|column| column.is_key && column.kind == SqlType::Instant)
        && !is_utc(connection, "global").await?
    {
        return Err(Failure::other(format!(
            "the key {} of {table} is shifted by the server's time zone in the rows that this sink has written. Set \
             db.timezone=UTC to keep these keys and times. For the right ones, correct the rows, and add \
             sessionVariables=time_zone='+00:00' to the URL",
            column.name
        )));
    }
    Ok(())
}

/// True if MySQL's `global` or `session` zone is UTC in winter and in summer.
pub async fn is_utc(connection: &mut Connection, scope: &str) -> Result<bool, Failure> {
    let is_same = |time: &str| format!("CONVERT_TZ({time}, '+00:00', @@{scope}.time_zone) = {time}");
    let [winter, summer] = ["MAKEDATE(YEAR(NOW()), 10)", "MAKEDATE(YEAR(NOW()), 190)"].map(is_same);

    Ok(connection.text(&format!("SELECT CONCAT({winter} AND {summer})")).await? == "1")
}

async fn commit_metadata(settings: &Settings, context: &Context) -> Result<Vec<String>> {
    let group = match settings.0.get("consumer.override.group.id") {
        Some(group) => group.trim().to_owned(),
        None => format!("connect-{}", context.connector),
    };

    match ask(&context.cluster, &group).await {
        Err(error) if error.is_retriable() => Err(Error::Retriable(error.to_string())),
        // If the sink may not read its own group, it fails when it joins.
        answer => Ok(answer.unwrap_or_default()),
    }
}

async fn ask(cluster: &Cluster, group: &str) -> klamm_sdk::Result<Vec<String>> {
    // This request also waits for a coordinator that is still loading.
    if cluster.committed_offsets(&group.into()).await?.is_empty() {
        return Ok(Vec::new());
    }

    let mut member = GroupMember::new(cluster, group.into(), Vec::new());
    member.find_coordinator().await?;
    Ok(member.commits().await?.values().map(|commit| commit.metadata.to_string()).collect())
}
