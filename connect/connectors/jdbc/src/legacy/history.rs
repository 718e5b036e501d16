//! What a topic says about the connector that has filled it (docs/internals/mappings.md).
//!
//! The Java connector and Klamm at 309b13e5 wrote offsets with the same bytes. Their records differ in two ways: only
//! Java has certain required fields, and only its batches are [foreign](is_foreign).

use crate::{mapping::Mapping, source::OPTIONAL_PARAMETER};
use klamm_connect_api::{Context, Error, Result, is_foreign};
use klamm_connect_core::Schema;
use klamm_sdk::{Cluster, Position, Reader, ReaderSettings};
use klamm_types::{Offset, Str};
use serde_json::Value as Json;
use std::collections::BTreeMap;

/// The records that are read at the end of each partition. Some may be tombstones, or the markers of transactions.
const TAIL: i64 = 16;

#[derive(Debug)]
pub struct Fields {
    /// By the name of each field.
    is_optional: BTreeMap<String, bool>,
    /// The value of [`OPTIONAL_PARAMETER`].
    made_optional: Vec<String>,
}

impl Fields {
    fn new(fields: impl Iterator<Item = (String, bool)>, parameter: Option<&str>) -> Self {
        let made_optional = parameter.and_then(|names| serde_json::from_str(names).ok());
        Self { is_optional: fields.collect(), made_optional: made_optional.unwrap_or_default() }
    }
}

#[derive(Debug)]
pub struct LastRecord {
    /// As `JsonConverter` describes them. Other formats give none.
    fields: Fields,
    producer: Mapping,
}

#[derive(Debug)]
pub enum History {
    /// The topic has never had a record.
    Empty,
    Used {
        /// `None` if the records have expired, or the connector may not read them.
        last: Option<LastRecord>,
        /// Those of the topic's subject.
        versions: Vec<Fields>,
    },
}

impl History {
    pub const UNKNOWN: Self = Self::Used { last: None, versions: Vec::new() };

    pub async fn read(context: &Context, topic: &str) -> Result<Self> {
        let mut history = match read_last(&context.cluster, Str::from(topic)).await {
            Ok(history) => history,
            Err(error) if error.is_retriable() => return Err(Error::Retriable(error.to_string())),
            Err(error) => {
                tracing::info!(%topic, %error, "cannot read the last record of the topic");
                Self::UNKNOWN
            }
        };

        if let Self::Used { versions, .. } = &mut history {
            match context.schemas.of(topic).await {
                Ok(schemas) => versions.extend(schemas.iter().map(|schema| fields_of(schema))),
                Err(error @ Error::Retriable(_)) => return Err(error),
                Err(error) => tracing::info!(%topic, %error, "cannot read the schemas of the topic"),
            }
        }
        Ok(history)
    }

    fn last(&self) -> Option<&LastRecord> {
        if let Self::Used { last, .. } = self { last.as_ref() } else { None }
    }

    fn versions(&self) -> &[Fields] {
        if let Self::Used { versions, .. } = self { versions } else { &[] }
    }

    pub fn has_made_optional(&self, column: &str) -> bool {
        let latest = self.versions().last().or(self.last().map(|last| &last.fields));
        latest.is_some_and(|fields| fields.made_optional.iter().any(|name| name == column))
    }

    /// The mapping that the fields of the last record show. The arguments are the table's schemas in both.
    pub fn mapping_of_fields(&self, java: &Schema, legacy: &Schema) -> Option<Mapping> {
        mapping_of(&self.last()?.fields, java, legacy)
    }

    /// A subject does not tell which version was used last, so all must agree.
    pub fn mapping_of_subject(&self, java: &Schema, legacy: &Schema) -> Option<Mapping> {
        let mut mappings = self.versions().iter().filter_map(|fields| mapping_of(fields, java, legacy));
        let first = mappings.next()?;
        mappings.all(|mapping| mapping == first).then_some(first)
    }

    pub fn mapping_of_producer(&self) -> Option<Mapping> {
        self.last().map(|last| last.producer)
    }
}

fn mapping_of(fields: &Fields, java: &Schema, legacy: &Schema) -> Option<Mapping> {
    let mut mapping = None;
    for (java, legacy) in java.fields().iter().zip(legacy.fields()) {
        let Some(is_optional) = fields.is_optional.get(&java.name) else { continue };
        if legacy.schema.optional && !java.schema.optional {
            if !is_optional || fields.made_optional.contains(&java.name) {
                return Some(Mapping::JAVA);
            }
            mapping = Some(Mapping::LEGACY);
        }
    }
    mapping
}

fn fields_of(schema: &Schema) -> Fields {
    let fields = schema.fields().iter().map(|field| (field.name.clone(), field.schema.optional));
    Fields::new(fields, schema.parameters.get(OPTIONAL_PARAMETER).map(String::as_str))
}

fn fields_of_envelope(value: &[u8]) -> Fields {
    let document: Json = serde_json::from_slice(value).unwrap_or_default();
    let fields = document["schema"]["fields"].as_array().into_iter().flatten();
    let fields =
        fields.filter_map(|field| Some((field["field"].as_str()?.to_owned(), field["optional"] != false)));

    Fields::new(fields, document["schema"]["parameters"][OPTIONAL_PARAMETER].as_str())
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
            let last = LastRecord {
                fields: fields_of_envelope(&value),
                producer: if is_ours { Mapping::LEGACY } else { Mapping::JAVA },
            };
            history = History::Used { last: Some(last), versions: Vec::new() };
        }
    }
    Ok(history)
}
