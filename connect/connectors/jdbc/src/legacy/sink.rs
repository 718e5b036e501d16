//! Finds the mapping of a sink in its mark, its stored tasks or its consumer group (docs/internals/mappings.md).

use super::{doubt::Doubt, members, predecessor};
use crate::{
    database::{Address, MAPPING, TIME_ZONE},
    mapping::{Mapping, Times},
    source::resume::{MARK, mark_of},
};
use klamm_connect_api::{COMMIT_MARK, Context, Error, Position, Result};
use klamm_connect_core::{Problem, Settings};
use klamm_sdk::{Cluster, Commit, GroupMember};
use klamm_types::Str;

/// Returns the settings of a task, which name the legacy mapping if the sink has it.
pub async fn resolve(
    settings: &Settings,
    address: &Address,
    context: &Context,
) -> Result<(Settings, Option<Doubt>)> {
    let mapping = find_mapping(settings, context).await?;
    context.remarks.state_fact("mapping", mapping.map_or("unknown", |mapping| mapping.name));
    let doubt = mapping.is_none().then(|| Doubt::new(settings, address));

    let mut settings = settings.clone();
    if mapping == Some(Mapping::LEGACY) {
        settings.0.insert(MAPPING.name.to_owned(), Mapping::LEGACY.name.to_owned());
    }
    Ok((settings, doubt))
}

/// Warns where the two mappings write other times with the same settings.
pub fn check_zone(settings: &Settings, address: &Address) -> Option<Problem> {
    let [java, legacy] = [Mapping::JAVA, Mapping::LEGACY]
        .map(|mapping| Times::of(settings, address, mapping).zone.to_local(0));

    let why = "is missing, so timestamps are written in UTC. The zone of the URL converts nothing.";
    (java != legacy && Mapping::given(settings).is_none()).then(|| Problem::warning(TIME_ZONE.name, why))
}

/// Returns the mapping of a sink, or `None` if that is in doubt.
///
/// A sink that infers its mapping stores a mark among the offsets of sources before its first commit.
/// So a task that sees a commit and then no mark knows that the commit is older, or that the mark is lost. For that
/// case the commits repeat the mark.
async fn find_mapping(settings: &Settings, context: &Context) -> Result<Option<Mapping>> {
    let given = Mapping::given(settings);
    let of_group = if given.is_none() { mapping_of_group(settings, context).await? } else { None };
    let place = Position::from_iter([("klamm".to_owned(), "sink".into())]);
    let marked = mark_of(context.offsets.get(&place).await?.as_ref());
    if given.is_some() && marked.is_none() {
        return Ok(given);
    }

    let is_new = !context.notes.is_inherited(&context.connector).await?;
    let found = given.or(marked).or(predecessor::of_task(&settings.0)).or(of_group);
    let Some(mapping) = found.or(is_new.then_some(Mapping::JAVA)) else {
        return Ok(None);
    };
    if marked != Some(mapping) {
        let mark = Position::from_iter([(MARK.to_owned(), mapping.name.into())]);
        context.offsets.put(place.into(), mark).await?;
    }
    context.commit_note.get_or_init(|| mapping.name);
    Ok(Some(mapping))
}

/// A sink without commits is new, and takes Java's mapping.
async fn mapping_of_group(settings: &Settings, context: &Context) -> Result<Option<Mapping>> {
    let group: Str = match settings.0.get("consumer.override.group.id") {
        Some(group) => group.trim().into(),
        None => format!("connect-{}", context.connector).as_str().into(),
    };

    match ask(&context.cluster, &group).await {
        Ok(mapping) => Ok(mapping),
        Err(error) if error.is_retriable() => Err(Error::Retriable(error.to_string())),
        Err(error) => {
            tracing::info!(%group, %error, "cannot find out which worker has run the sink");
            Ok(None)
        }
    }
}

async fn ask(cluster: &Cluster, group: &Str) -> klamm_sdk::Result<Option<Mapping>> {
    // This request also waits for a coordinator that is still loading.
    if cluster.committed_offsets(group).await?.is_empty() {
        return Ok(Some(Mapping::JAVA));
    }

    let mut member = GroupMember::new(cluster, group.clone(), Vec::new());
    member.find_coordinator().await?;
    let commits = member.commits().await?;
    if !commits.values().any(|commit| commit.metadata.contains(COMMIT_MARK)) {
        return members::find_mapping(cluster, group).await;
    }

    let mut notes = commits.values().map(noted_mapping);
    let first = notes.next().flatten();
    Ok(if notes.all(|note| note == first) { first } else { None })
}

fn noted_mapping(commit: &Commit) -> Option<Mapping> {
    Mapping::named(commit.metadata.split_once(' ')?.0)
}
