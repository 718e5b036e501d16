//! Remembers that a topic was created again or got more partitions, or that the log of a partition was cut.
//!
//! An index from before that has versions of other records, for ever. The worker reports the event only once, and not
//! at all if the group's offsets went with the topic. So the sink keeps notes among the offsets of sources.
//! A restore needs no note, because each record has its generation.

use crate::client::Client;
use klamm_connect_api::{
    Context, Error, Gap, Origin, Position, Result, SourceOffsets, Start, TopicPartition,
};
use klamm_types::Str;
use serde_json::Value as Json;

const TOPIC_ID: &str = "topic_id";
const PARTITIONS: &str = "partitions";
/// The time at which a task noticed the event, in milliseconds since 1970.
const TIME: &str = "renewed_at";
/// The lost records had lower offsets. It is unknown for a whole topic.
const END: &str = "lost_end";

fn now() -> Json {
    Json::from(std::time::UNIX_EPOCH.elapsed().map_or(0, |time| time.as_millis() as i64))
}

fn place_of_topic(topic: &str) -> Position {
    Position::from_iter([("klamm_topic".to_owned(), Json::from(topic))])
}

/// The places of the notes for the topic and for the partition.
fn places((topic, index): &TopicPartition) -> [Position; 2] {
    let of_topic = place_of_topic(topic);
    let mut of_partition = of_topic.clone();
    of_partition.insert("partition".to_owned(), Json::from(*index));
    [of_topic, of_partition]
}

/// It must return before the worker commits the start.
pub async fn note(notes: &dyn SourceOffsets, partition: &TopicPartition, start: &Start) -> Result<()> {
    let [of_topic, of_partition] = places(partition);

    let id = Json::from(start.at.log.topic.as_str());
    let known = notes.get(&of_topic).await?.unwrap_or_default();
    if known.get(TOPIC_ID) != Some(&id) {
        let mut note = Position::from_iter([(TOPIC_ID.to_owned(), id)]);
        if !known.is_empty() || start.gap == Some(Gap::Recreated) {
            note.insert(TIME.to_owned(), now());
        }
        notes.put(of_topic.into(), note).await?;
    }

    if let Some(Gap::Forked { from } | Gap::Rewound { from }) = start.gap {
        let known = notes.get(&of_partition).await?.unwrap_or_default();
        let end = known.get(END).and_then(Json::as_i64).unwrap_or(0).max(from);
        let note = Position::from_iter([(TIME.to_owned(), now()), (END.to_owned(), Json::from(end))]);
        notes.put(of_partition.into(), note).await?;
    }
    Ok(())
}

/// More partitions move keys, also between the old ones. That can happen before the worker sees them.
pub async fn note_partitions(context: &Context, topic: &str) -> Result<()> {
    let metadata = context.cluster.metadata(Some(&[Str::from(topic)])).await;
    let metadata = metadata.map_err(|error| Error::Retriable(format!("cannot describe {topic}: {error}")))?;
    let count = metadata.topics.first().map_or(0, |topic| topic.partitions.len() as u64);

    let place = place_of_topic(topic);
    let mut note = context.offsets.get(&place).await?.unwrap_or_default();
    let known = note.get(PARTITIONS).and_then(Json::as_u64);
    // A broker whose metadata is behind shows fewer.
    if count <= known.unwrap_or(0) {
        return Ok(());
    }

    note.insert(PARTITIONS.to_owned(), Json::from(count));
    if known.is_some() {
        note.insert(TIME.to_owned(), now());
    }
    context.offsets.put(place.into(), note).await
}

/// Returns the version below which a document of the index can be from a lost record, or from another partition.
pub async fn lost_end(
    notes: &dyn SourceOffsets,
    client: &mut Client,
    origin: &Origin,
    index: &str,
) -> Result<i64> {
    // Nothing tells how far the source of a restore had got.
    if origin.generation != 0
        && creation_time(client, index).await?.is_none_or(|created| created < origin.generation)
    {
        return Ok(i64::MAX);
    }

    let mut end = 0_i64;
    for place in places(&origin.partition) {
        let note = notes.get(&place).await?.unwrap_or_default();
        let Some(time) = note.get(TIME).and_then(Json::as_i64) else { continue };
        if creation_time(client, index).await?.is_none_or(|created| created < time) {
            end = end.max(note.get(END).and_then(Json::as_i64).unwrap_or(i64::MAX));
        }
    }
    Ok(end)
}

/// For an alias, that of its oldest index.
async fn creation_time(client: &mut Client, name: &str) -> Result<Option<i64>> {
    let answer = client.get(&[name, "_settings"]).await?.json_if_readable()?;
    let indices = answer.as_object().into_iter().flatten();
    let times = indices.filter_map(|(_, index)| index["settings"]["index"]["creation_date"].as_str());
    Ok(times.filter_map(|time| time.parse::<i64>().ok()).min())
}
