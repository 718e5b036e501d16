//! The facts about a copy that only the other connectors of the cluster can give.

use super::notes;
use crate::worker::Worker;
use klamm_connect_api::{Direction, keys};
use klamm_connect_core::{Settings, common};
use klamm_connect_transforms::Course;
use klamm_types::Str;
use std::collections::{BTreeMap, BTreeSet};

fn text<'a>(settings: &'a Settings, name: &str) -> Option<&'a str> {
    settings.0.get(name).map(|value| value.trim())
}

/// True if another source writes the first of `topics`, or another sink writes further topics to the same table.
pub fn has_other_writer(worker: &Worker, copy: &notes::Place, sink: &Settings, topics: &[Str]) -> bool {
    let connectors = worker.configs.read().connectors().clone();
    let table = jdbc_table(sink, &topics[0]);

    connectors.iter().filter(|(name, _)| **name != copy.source && **name != copy.sink).any(
        |(name, config)| {
            let used = worker.statuses.read().topics.get(name).cloned().unwrap_or_default();
            if worker.plugins.of(config).is_ok_and(|plugin| plugin.about().direction == Direction::Source) {
                return used.contains(&*topics[0]);
            }

            let other = worker.settings.providers.resolve(config).0;
            let mut read = used.iter().map(String::as_str).chain(other.list(&common::TOPICS));
            table.is_some()
                && read.any(|topic| {
                    topics.iter().all(|own| **own != *topic) && jdbc_table(&other, topic) == table
                })
        },
    )
}

/// Returns the tables that feed each of these topics. A source that cannot list its tables has none.
pub async fn find_feeds(worker: &Worker, topics: &[&String]) -> BTreeMap<String, BTreeSet<notes::Place>> {
    let connectors = worker.configs.read().connectors().clone();
    let mut feeds: BTreeMap<String, BTreeSet<_>> = BTreeMap::new();

    for (name, config) in &connectors {
        let used = worker.statuses.read().topics.get(name).cloned().unwrap_or_default();
        let may_feed = used.is_empty() || topics.iter().any(|topic| used.contains(*topic));
        let is_source =
            worker.plugins.of(config).is_ok_and(|plugin| plugin.about().direction == Direction::Source);
        if !is_source
            || !may_feed
            || !keys::repairs_unasked(&worker.settings.providers.resolve(config).0, false)
        {
            continue;
        }

        let Ok(source) = worker.resolve(name, name, config) else { continue };
        let Ok(Some(mut reader)) = source.plugin.table_reader(&source.settings, &source.context).await else {
            continue;
        };
        for table in reader.list().await.unwrap_or_default() {
            if let Ok(Course { topic, .. }) = Course::of(&source.settings, &table.topic) {
                feeds.entry(topic).or_default().insert(notes::Place::new(name, &table.name));
            }
        }
    }
    feeds
}

/// Returns the database, the schema and the table, as a JDBC sink's settings spell them. A lakehouse table has only
/// one writer.
fn jdbc_table(sink: &Settings, topic: &str) -> Option<[String; 3]> {
    let mut url = text(sink, "connection.url")?.split(['?', '&']);
    let database = url.next()?;
    let schema = url.find_map(|option| option.strip_prefix("currentSchema=")).unwrap_or("public");

    let format = text(sink, "table.name.format").unwrap_or("${topic}");
    let (schema, format) = format.rsplit_once('.').unwrap_or((schema, format));
    let routed = Course::of(sink, topic).map_or_else(|_| topic.to_owned(), |course| course.topic);

    Some(
        [database, schema, format]
            .map(|part| part.replace("${topic}", &routed).replace(['"', '`'], "").to_lowercase()),
    )
}

/// True if an SMT rewrites deletes to rows, and no tombstones follow them.
pub fn has_soft_deletes(worker: &Worker, source: &str, sink: &Settings) -> bool {
    let Some(config) = worker.configs.read().connectors().get(source).cloned() else { return false };
    let source = worker.settings.providers.resolve(&config).0;
    let rewrites = |(name, value): (&String, &String)| {
        name.starts_with("transforms.")
            && name.ends_with(".handling.mode")
            && value.to_lowercase().contains("rewrite")
    };

    text(&source, "tombstones.on.delete").is_some_and(|flag| flag.eq_ignore_ascii_case("false"))
        && source.0.iter().chain(&sink.0).any(rewrites)
}

/// Returns the writers of this cluster's deleted connectors. An unknown writer may be a shard in another cluster.
pub fn former_writers(worker: &Worker) -> BTreeSet<String> {
    let board = notes::read(worker);
    let connectors = worker.configs.read().connectors().clone();

    let mut writers = BTreeSet::from_iter(board.writers.iter().map(|place| place.table.clone()));
    for place in board.writers.iter().filter(|place| connectors.contains_key(&place.source)) {
        writers.remove(&place.table);
    }
    writers
}
