//! Tells a repeated record from one that meets the document of another record.
//!
//! Ids and versions come from offsets. A topic that is created again, or restored, gives the same offsets to other
//! records, so a conflict alone does not prove that the server has a record.

use crate::{
    action::{Action, Operation},
    answer::Conflict,
    client::Client,
};
use klamm_client::Position;
use klamm_connect_api::{Error, Result, TopicPartition};
use klamm_sdk::Cluster;
use klamm_types::{PartitionIndex, Str};
use serde_json::{Value as Json, json};
use std::collections::{BTreeMap, BTreeSet};

/// Returns for each action of a data stream whether the document with its id has its content.
pub async fn are_stored(client: &mut Client, conflicts: &[(&Action, &Conflict)]) -> Result<Vec<bool>> {
    let wanted: Vec<_> = conflicts
        .iter()
        .map(|(action, conflict)| json!({"_index": conflict.index, "_id": action.id}))
        .collect();
    let found = client.post(&["_mget"], &json!({"docs": wanted})).await?.json_if_readable()?;

    let answers = conflicts.iter().enumerate().map(|(position, (action, _))| {
        let own = serde_json::from_slice(action.document());
        own.is_ok_and(|own| contains(&found["docs"][position]["_source"], &own))
    });
    Ok(answers.collect())
}

/// Returns for each action whether its document is as this action or a later one of the list would leave it.
pub async fn are_applied(client: &mut Client, actions: &[&Action]) -> Result<Vec<bool>> {
    if actions.is_empty() {
        return Ok(Vec::new());
    }
    let wanted: Vec<_> =
        actions.iter().map(|action| json!({"_index": action.index, "_id": action.id})).collect();
    let found = client.post(&["_mget"], &json!({"docs": wanted})).await?.json_if_readable()?;

    let mut current = BTreeSet::new();
    let mut answers = vec![false; actions.len()];
    for (position, action) in actions.iter().enumerate().rev() {
        let stored = &found["docs"][position];
        let is_current = match action.operation {
            Operation::Delete => stored["found"].as_bool() == Some(false),
            _ => serde_json::from_slice::<Json>(action.document()).is_ok_and(|own| stored["_source"] == own),
        };
        if is_current {
            current.insert((&action.index, &action.id));
        }
        answers[position] = current.contains(&(&action.index, &action.id));
    }
    Ok(answers)
}

/// An ingest pipeline may have added fields.
fn contains(stored: &Json, own: &Json) -> bool {
    match own {
        Json::Object(members) => {
            stored.is_object() && members.iter().all(|(name, value)| contains(&stored[name], value))
        }
        _ => stored == own,
    }
}

/// Returns for each version whether a record of its partition can have written it.
pub async fn are_in_log(cluster: &Cluster, versions: &[(&TopicPartition, Option<i64>)]) -> Result<Vec<bool>> {
    let keys: BTreeMap<_, _> = versions
        .iter()
        .map(|(partition, _)| (*partition, (Str::from(&*partition.0), PartitionIndex(partition.1))))
        .collect();
    let ends = cluster.offsets(&Vec::from_iter(keys.values().cloned()), Position::End).await;
    let ends = ends.map_err(|error| Error::Restart(format!("cannot read the end of the topic: {error}")))?;

    let answers = versions.iter().map(|(partition, version)| {
        ends.get(&keys[partition]).zip(*version).is_none_or(|(end, version)| version < end.0)
    });
    Ok(answers.collect())
}
