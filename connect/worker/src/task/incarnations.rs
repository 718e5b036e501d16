//! Tells a recreated topic from the earlier one with its name, whose offsets it uses again.
//!
//! The first id that a sink has seen for a name is noted, and keeps the plain name. All connectors share the note,
//! because one can take over the table of another.

use klamm_connect_api::{Logs, Notes, Position, Result};
use std::{collections::BTreeMap, sync::Arc};

/// Returns the [incarnation](klamm_connect_api::Origin::incarnation) of each topic.
pub async fn find(notes: &Notes, logs: &Logs) -> Result<BTreeMap<Arc<str>, Option<Arc<str>>>> {
    let mut found = BTreeMap::new();
    for ((topic, _), log) in logs {
        // A restore can change the id, and must not change the names of the restored records.
        let id = &log.ancestors.first().map_or(&*log.id, |(oldest, _)| oldest).topic;
        if id.is_empty() || found.contains_key(topic) {
            continue;
        }

        let key = Position::from_iter([("first id of topic".to_owned(), topic.to_string().into())]);
        let own = Position::from_iter([("id".to_owned(), id.as_str().into())]);
        let first = notes.get(&key).await?;
        found.insert(
            topic.clone(),
            first.as_ref().is_some_and(|first| *first != own).then(|| id.as_str().into()),
        );
        if first.is_none() {
            notes.put(key, own).await?;
        }
    }
    Ok(found)
}
