//! What a topic says about the connector that has filled it (ADR 67).
//!
//! The Java connector and Klamm at 309b13e5 wrote offsets with the same bytes. Their records differ in two ways: only
//! Java has certain required fields, and only its batches are [foreign](is_foreign).

use crate::style::Style;
use klamm_connect_api::{Context, Error, Result, is_foreign};
use klamm_connect_core::{Schema, Settings};
use klamm_connect_transforms::Chain;
use klamm_sdk::{Cluster, Position, Reader, ReaderSettings};
use klamm_types::{Offset, Str};
use serde_json::Value as Json;
use std::collections::BTreeMap;

/// The records that are read at the end of each partition. Some may be tombstones, or the markers of transactions.
const TAIL: i64 = 16;

/// Says for the name of each field whether it is optional.
type Fields = BTreeMap<String, bool>;

#[derive(Debug)]
pub enum History {
    /// The topic has never had a record.
    Empty,
    /// The records have expired, or the connector may not read them. Their subject may still have these versions.
    Unreadable(Vec<Fields>),
    Last {
        /// As `JsonConverter` describes them. Other formats give none.
        fields: Fields,
        producer: Style,
    },
}

impl History {
    pub const UNKNOWN: Self = Self::Unreadable(Vec::new());

    pub async fn read(settings: &Settings, context: &Context, topic: &str) -> Result<Self> {
        let Some(topic) = Chain::new(settings).ok().and_then(|chain| chain.route(topic)) else {
            return Ok(Self::UNKNOWN);
        };

        match read_last(&context.cluster, Str::from(&*topic)).await {
            Ok(Self::Unreadable(_)) => {}
            Ok(history) => return Ok(history),
            Err(error) if error.is_retriable() => return Err(Error::Retriable(error.to_string())),
            Err(error) => tracing::info!(%topic, %error, "cannot read the last record of the topic"),
        }

        match context.schemas.of(&topic).await {
            Ok(versions) => Ok(Self::Unreadable(versions.iter().map(|schema| fields_of(schema)).collect())),
            Err(error @ Error::Retriable(_)) => Err(error),
            Err(error) => {
                tracing::info!(%topic, %error, "cannot read the schemas of the topic");
                Ok(Self::UNKNOWN)
            }
        }
    }

    /// The style that the fields of the last record show. The arguments are the table's schemas in both.
    pub fn style_of_fields(&self, java: &Schema, legacy: &Schema) -> Option<Style> {
        let Self::Last { fields, .. } = self else { return None };
        style_of(fields, java, legacy)
    }

    /// A subject does not tell which version was used last, so all must agree.
    pub fn style_of_subject(&self, java: &Schema, legacy: &Schema) -> Option<Style> {
        let Self::Unreadable(versions) = self else { return None };

        let mut styles = versions.iter().filter_map(|fields| style_of(fields, java, legacy));
        let first = styles.next()?;
        styles.all(|style| style == first).then_some(first)
    }

    pub fn style_of_producer(&self) -> Option<Style> {
        if let Self::Last { producer, .. } = self { Some(*producer) } else { None }
    }
}

fn style_of(fields: &Fields, java: &Schema, legacy: &Schema) -> Option<Style> {
    let mut style = None;
    for (java, legacy) in java.fields().iter().zip(legacy.fields()) {
        let Some(is_optional) = fields.get(&java.name) else { continue };
        if legacy.schema.optional && !java.schema.optional {
            if !is_optional {
                return Some(Style::Java);
            }
            style = Some(Style::Legacy);
        }
    }
    style
}

fn fields_of(schema: &Schema) -> Fields {
    schema.fields().iter().map(|field| (field.name.clone(), field.schema.optional)).collect()
}

fn fields_of_envelope(value: &[u8]) -> Fields {
    let document: Json = serde_json::from_slice(value).unwrap_or_default();
    let fields = document["schema"]["fields"].as_array().into_iter().flatten();

    fields
        .filter_map(|field| Some((field["field"].as_str()?.to_owned(), field["optional"] != false)))
        .collect()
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
            history = History::UNKNOWN;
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
            let is_ours = batch.is_some_and(|batch| !is_foreign(batch));
            history = History::Last {
                fields: fields_of_envelope(&value),
                producer: if is_ours { Style::Legacy } else { Style::Java },
            };
        }
    }
    Ok(history)
}
