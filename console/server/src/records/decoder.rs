//! Turns keys and values that name a registered schema into JSON. All other bytes stay as they are.

use crate::{
    layout::Answer,
    problem::Problem,
    registry::{self, Registry},
    visit::Visit,
};
use hyper::StatusCode;
use klamm_console_core::search::Search;
use klamm_records::Record;
use klamm_registry_formats::{
    Schema,
    framing::{self, KEY_HEADER, SchemaId, VALUE_HEADER},
};
use klamm_types::{Bytes, Str};
use std::collections::BTreeMap;

/// Binary numbers can look like ids, and each new one costs a request. After this many in vain, none is looked up.
const UNKNOWN_IDS_MAX: usize = 50;

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Part {
    Key,
    Value,
}

impl Part {
    pub fn name(self) -> &'static str {
        if self == Part::Key { "key" } else { "value" }
    }

    pub fn of(self, record: &Record) -> Option<&Bytes> {
        if self == Part::Key { record.key.as_ref() } else { record.value.as_ref() }
    }
}

/// A record whose key and value are JSON if they have a schema.
pub struct Decoded {
    pub record: Record,
    /// The schemas of key and value, such as `Avro 12`.
    pub schemas: [Option<Str>; 2],
    /// The bytes of those parts in the log.
    pub encoded: [Option<Bytes>; 2],
}

pub struct Decoder {
    topic: Str,
    registry: Registry,
    schemas: BTreeMap<(Part, SchemaId), Option<(Schema, Str)>>,
    unknown_ids: [usize; 2],
    /// The first reason why a record with a schema id stays undecoded.
    pub problem: Option<Problem>,
}

impl Decoder {
    pub fn new(visit: &Visit) -> Answer<Self> {
        let (topic, registry) = (visit.name.clone(), registry::open(visit)?);
        Ok(Self { topic, registry, schemas: BTreeMap::new(), unknown_ids: [0; 2], problem: None })
    }

    pub async fn decode(&mut self, mut record: Record) -> Decoded {
        let (mut schemas, mut encoded) = ([None, None], [None, None]);
        for (part, header) in [(Part::Key, KEY_HEADER), (Part::Value, VALUE_HEADER)] {
            let header = record.headers.iter().rfind(|one| *one.key == *header.as_bytes());
            let header = header.and_then(|one| one.value.as_deref());
            let Some(Ok(framed)) = part.of(&record).map(|data| framing::read(header, data)) else { continue };
            if !self.schemas.contains_key(&(part, framed.id)) {
                Box::pin(self.learn(part, framed.id)).await;
            }
            let Some(Some((schema, label))) = self.schemas.get(&(part, framed.id)) else { continue };
            if let Ok(json) = schema.to_json(&framed.payload()) {
                let bytes = if part == Part::Key { &mut record.key } else { &mut record.value };
                encoded[part as usize] = bytes.replace(json.into());
                schemas[part as usize] = Some(label.clone());
            }
        }
        Decoded { record, schemas, encoded }
    }

    async fn learn(&mut self, part: Part, id: SchemaId) {
        if matches!(id, SchemaId::Id(..=0)) || self.unknown_ids[part as usize] >= UNKNOWN_IDS_MAX {
            return;
        }
        let found = self.fetch(part, id).await.unwrap_or_else(|problem| {
            if problem.status.is_server_error() {
                self.unknown_ids = [UNKNOWN_IDS_MAX; 2]; // each further id would wait for the same error
            }
            if problem.status != StatusCode::NOT_IMPLEMENTED {
                let message = format!("Records with the schema id {id} are not decoded. {}", problem.message);
                self.problem.get_or_insert(Problem { message, ..problem });
            }
            None
        });
        self.unknown_ids[part as usize] += usize::from(found.is_none());
        self.schemas.insert((part, id), found);
    }

    async fn fetch(&mut self, part: Part, id: SchemaId) -> Answer<Option<(Schema, Str)>> {
        let (registry, subject) = (&mut self.registry, format!("{}-{}", self.topic, part.name()));
        let definition = match id {
            SchemaId::Guid(_) => registry.by_guid(&id.to_string()).await?,
            // other strategies name the subject after the record
            SchemaId::Id(id) => match registry.by_id(id, Some(&subject)).await? {
                None => registry.by_id(id, None).await?,
                found => found,
            },
        };
        let Some(definition) = definition else { return Ok(None) };
        let label = format!("{} {id}", crate::pages::schemas::format_name(definition.format()));
        Ok(Some((registry::parse(registry, &subject, &definition).await?, label.into())))
    }
}

impl Decoded {
    /// Returns the size in the log.
    pub fn size(&self, part: Part) -> f64 {
        self.encoded[part as usize].as_ref().or(part.of(&self.record)).map_or(0, Bytes::len) as f64
    }

    /// Searches the key, the value, and the names and values of the headers.
    pub fn matches(&self, search: &mut Option<Search>) -> bool {
        let Record { key, value, headers, .. } = &self.record;
        let of_headers = headers.iter().flat_map(|header| [&header.key].into_iter().chain(&header.value));
        let mut all = key.iter().chain(value).chain(of_headers);
        search.as_mut().is_none_or(|search| all.any(|bytes| search.matches(bytes)))
    }
}
