//! The topic in the id `topic+partition+offset`, if a transformation renames topics.
//!
//! The Java connector takes the new name, so two topics that get the same name overwrite each other's documents. Klamm
//! at 309b13e5 took the topic that was read. A record that is repeated must find its document, so an index keeps the
//! form that it has. An empty index gets Java's form if that provably loses nothing.

use crate::client::Client;
use klamm_connect_api::Result;
use klamm_connect_core::{Settings, common, pattern::Pattern};
use klamm_connect_transforms::Chain;
use serde_json::json;
use std::collections::BTreeSet;

const SAMPLE: usize = 100;

pub async fn has_routed_ids(
    client: &mut Client,
    settings: &Settings,
    index: &str,
    routed: &str,
) -> Result<bool> {
    if merges_topics(settings, routed) {
        return Ok(false);
    }

    let reply = client.post(&[index, "_search"], &json!({"size": SAMPLE, "_source": false})).await?;
    let answer = reply.json_if_readable()?;
    let ids = answer["hits"]["hits"].as_array().into_iter().flatten().filter_map(|hit| hit["_id"].as_str());
    let topics: Vec<_> = ids.filter_map(|id| Some(id.split_once(['+', '@'])?.0)).collect();

    if topics.is_empty() {
        return Ok(!settings.list(&common::TOPICS).is_empty());
    }
    Ok(topics.iter().all(|topic| *topic == routed))
}

/// Returns true if the settings show that records of two topics can get one name.
fn merges_topics(settings: &Settings, routed: &str) -> bool {
    let topics = settings.list(&common::TOPICS);
    let names: BTreeSet<_> = topics.iter().map(|topic| Chain::new(settings).ok()?.route(topic)).collect();
    let routes_by_field = settings.0.keys().any(|name| name.ends_with(".route.by.field"));
    let pattern = Pattern::new(common::TOPICS_REGEX.name, settings.text(&common::TOPICS_REGEX));

    names.len() < topics.len()
        || (routes_by_field && topics.len() > 1)
        || pattern.and_then(|pattern| pattern.matches(routed)).unwrap_or(true)
}
