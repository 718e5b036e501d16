//! What a topic says about the connector that has filled it (ADR 67).
//!
//! The Java connector and Klamm at 309b13e5 wrote offsets with the same bytes. Their records differ in two ways: only
//! Java has certain required fields, and Klamm always wrote with a producer id and without transactions. Kafka's
//! worker has no producer id unless its settings ask for one.

use crate::style::Style;
use klamm_client::Position;
use klamm_connect_api::{Error, Result};
use klamm_connect_core::{Schema, Settings};
use klamm_connect_transforms::Chain;
use klamm_sdk::{Cluster, Reader, ReaderSettings};
use klamm_types::{Offset, Str};
use serde_json::Value as Json;

/// The records that are read at the end of each partition. Some may be tombstones, or the markers of transactions.
const TAIL: i64 = 16;

#[derive(Debug)]
pub enum History {
    /// The topic has never had a record.
    Empty,
    /// The records have expired, or the connector may not read them.
    Unknown,
    Last {
        /// As `JsonConverter` describes them. Other formats give none.
        fields: Vec<Json>,
        producer: Style,
    },
}

impl History {
    pub async fn read(settings: &Settings, cluster: &Cluster, topic: &str) -> Result<Self> {
        let Some(topic) = Chain::new(settings).ok().and_then(|chain| chain.route(topic)) else {
            return Ok(Self::Unknown);
        };

        match read_last(cluster, Str::from(&*topic)).await {
            Ok(history) => Ok(history),
            Err(error) if error.is_retriable() => Err(Error::Retriable(error.to_string())),
            Err(error) => {
                tracing::info!(%topic, %error, "cannot read the last record of the topic");
                Ok(Self::Unknown)
            }
        }
    }

    /// The style that the fields of the last record show. The arguments are the table's schemas in both.
    pub fn style_of_fields(&self, java: &Schema, legacy: &Schema) -> Option<Style> {
        let Self::Last { fields, .. } = self else { return None };

        let mut style = None;
        for (java, legacy) in java.fields().iter().zip(legacy.fields()) {
            let Some(found) = fields.iter().find(|field| field["field"] == java.name) else { continue };
            if legacy.schema.optional && !java.schema.optional {
                if found["optional"] == false {
                    return Some(Style::Java);
                }
                style = Some(Style::Legacy);
            }
        }
        style
    }

    pub fn style_of_producer(&self) -> Option<Style> {
        if let Self::Last { producer, .. } = self { Some(*producer) } else { None }
    }
}

async fn read_last(cluster: &Cluster, topic: Str) -> klamm_sdk::Result<History> {
    let metadata = cluster.metadata(Some(&[topic])).await?;
    let Some(topic) = metadata.topics.first() else { return Ok(History::Empty) };
    let partitions = topic.keys();
    let starts = cluster.offsets(&partitions, Position::Start).await?;

    let mut history = History::Empty;
    let mut reader =
        Reader::new(cluster, ReaderSettings { read_committed: false, ..ReaderSettings::default() });
    for (partition, end) in cluster.offsets(&partitions, Position::End).await? {
        let from = Offset(end.0 - TAIL).max(starts.get(&partition).copied().unwrap_or(end));
        if end.0 > 0 {
            history = History::Unknown;
        }
        if from < end {
            reader.assign(partition, from, Some(end));
        }
    }

    let mut latest = i64::MIN;
    while !reader.is_finished() {
        let Some(fetched) = reader.next().await? else { continue };
        for record in fetched.records() {
            let record = record?;
            let Some(value) = record.value.filter(|_| record.timestamp.0 >= latest) else { continue };
            latest = record.timestamp.0;

            let batch = fetched
                .batches()
                .iter()
                .map(|batch| batch.header())
                .rfind(|batch| batch.base_offset <= record.offset);
            let is_ours =
                batch.is_some_and(|batch| batch.producer_id.0 >= 0 && !batch.attributes.is_transactional());
            let document: Json = serde_json::from_slice(&value).unwrap_or_default();
            history = History::Last {
                fields: document["schema"]["fields"].as_array().cloned().unwrap_or_default(),
                producer: if is_ours { Style::Legacy } else { Style::Java },
            };
        }
    }
    Ok(history)
}
