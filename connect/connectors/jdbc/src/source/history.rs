//! What a topic says about its fields, for a table that has no note (docs/internals/connect.md).

use super::scan::OPTIONAL_PARAMETER;
use klamm_connect_api::{Context, Error, Result};
use klamm_sdk::{Cluster, Position, Reader, ReaderSettings};
use klamm_types::{Offset, Str};
use serde_json::Value as Json;

/// The records that are read at the end of each partition. Some may be tombstones, or the markers of transactions.
const TAIL: i64 = 16;

#[derive(Default)]
pub struct History {
    /// The topic has never had a record.
    pub is_empty: bool,
    /// From [`OPTIONAL_PARAMETER`] of the subject's latest version, or else of the last record.
    pub made_optional: Vec<String>,
}

impl History {
    pub async fn read(context: &Context, topic: &str) -> Result<Self> {
        let mut history = match read_last(&context.cluster, Str::from(topic)).await {
            Ok(history) if history.is_empty => return Ok(history),
            Ok(history) => history,
            Err(error) if error.is_retriable() => return Err(Error::Retriable(error.to_string())),
            Err(error) => {
                tracing::info!(%topic, %error, "cannot read the last record of the topic");
                Self::default()
            }
        };

        match context.schemas.of(topic).await {
            Ok(schemas) => {
                if let Some(latest) = schemas.last() {
                    history.made_optional =
                        names(latest.parameters.get(OPTIONAL_PARAMETER).map(String::as_str));
                }
            }
            Err(error @ Error::Retriable(_)) => return Err(error),
            Err(error) => tracing::info!(%topic, %error, "cannot read the schemas of the topic"),
        }
        Ok(history)
    }
}

fn names(parameter: Option<&str>) -> Vec<String> {
    parameter.and_then(|names| serde_json::from_str(names).ok()).unwrap_or_default()
}

/// Only the records of `JsonConverter` have their schema.
async fn read_last(cluster: &Cluster, topic: Str) -> klamm_sdk::Result<History> {
    let mut history = History { is_empty: true, ..History::default() };
    let metadata = cluster.metadata(Some(&[topic])).await?;
    let Some(topic) = metadata.topics.first() else { return Ok(history) };
    let partitions = topic.keys();
    let starts = cluster.offsets(&partitions, Position::Start).await?;

    let mut reader =
        Reader::new(cluster, ReaderSettings { read_committed: false, ..ReaderSettings::default() });
    for (partition, end) in cluster.offsets(&partitions, Position::End).await? {
        let from = Offset(end.0 - TAIL).max(starts.get(&partition).copied().unwrap_or(end));
        history.is_empty &= end.0 == 0;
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

            let envelope: Json = serde_json::from_slice(&value).unwrap_or_default();
            history.made_optional = names(envelope["schema"]["parameters"][OPTIONAL_PARAMETER].as_str());
        }
    }
    Ok(history)
}
