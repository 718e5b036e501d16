//! Turns keys and values that name a registered schema into JSON. All other bytes stay as they are.

use super::{Arguments, Output};
use crate::{
    output,
    schemas::{self, Registry},
};
use klamm_records::Record;
use klamm_registry_formats::{
    Schema,
    framing::{self, KEY_HEADER, SchemaId, VALUE_HEADER},
};
use klamm_types::Str;
use std::collections::{BTreeMap, BTreeSet};

/// Binary numbers can look like ids, and each new one costs a request. After this many in vain, none is looked up.
const UNKNOWN_IDS_MAX: usize = 1000;

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Part {
    Key,
    Value,
}

pub struct Decoded {
    pub json: String,
    /// With `-o json`, the id of the schema if `klamm produce` gets the same bytes from it and the JSON.
    pub reversible_id: Option<i32>,
}

pub struct Decoder<'a> {
    arguments: &'a Arguments,
    /// Opened for the first record with an id. The inner `None` means that there is no registry.
    registry: Option<Option<Registry>>,
    schemas: BTreeMap<(Str, Part, SchemaId), Option<Schema>>,
    unknown_ids: [usize; 2],
    reported: BTreeSet<SchemaId>,
}

impl<'a> Decoder<'a> {
    pub fn new(arguments: &'a Arguments) -> Self {
        let registry = arguments.raw.then_some(None);
        Self { arguments, registry, schemas: BTreeMap::new(), unknown_ids: [0; 2], reported: BTreeSet::new() }
    }

    /// Returns the key and the value, if they have a schema.
    pub async fn decode(&mut self, topic: &Str, record: &Record) -> [Option<Decoded>; 2] {
        let mut decoded = [None, None];
        if matches!(self.registry, Some(None)) {
            return decoded;
        }
        for (part, data, header) in
            [(Part::Key, &record.key, KEY_HEADER), (Part::Value, &record.value, VALUE_HEADER)]
        {
            let Some(data) = data else { continue };
            let header = record.headers.iter().rfind(|one| *one.key == *header.as_bytes());
            let header = header.and_then(|one| one.value.as_deref());
            // Most records end here, without the cost of an error.
            if header.is_none() && data.first().is_none_or(|first| *first > 1) {
                continue;
            }
            if let Ok(framed) = framing::read(header, data) {
                decoded[part as usize] = self.decode_part(topic, part, &framed, data).await;
            }
        }
        decoded
    }

    async fn decode_part(
        &mut self,
        topic: &Str,
        part: Part,
        framed: &framing::Framed<'_>,
        data: &[u8],
    ) -> Option<Decoded> {
        let id = framed.id;
        let key = (topic.clone(), part, id);
        if !self.schemas.contains_key(&key) {
            if matches!(id, SchemaId::Id(..=0)) || self.unknown_ids[part as usize] == UNKNOWN_IDS_MAX {
                return None;
            }
            let schema = self.fetch(topic, part, id).await.unwrap_or_else(|error| {
                self.report(id, &format!("{error:#}"));
                // Each further id would wait for the same error.
                self.unknown_ids[part as usize] += UNKNOWN_IDS_MAX / 10;
                None
            });
            let unknown = &mut self.unknown_ids[part as usize];
            *unknown = UNKNOWN_IDS_MAX.min(*unknown + usize::from(schema.is_none()));
            self.schemas.insert(key.clone(), schema);
        }
        let schema = self.schemas[&key].clone()?;
        let json = schema.to_json(&framed.payload()).map_err(|bad| self.report(id, &bad.to_string())).ok()?;
        let is_reversible =
            |id| schema.from_json(&json, None).is_ok_and(|payload| framing::write(id, &payload) == data);
        let reversible_id = match id {
            SchemaId::Id(id) if self.arguments.output == Some(Output::Json) && is_reversible(id) => Some(id),
            _ => None,
        };
        Some(Decoded { json, reversible_id })
    }

    async fn fetch(&mut self, topic: &str, part: Part, id: SchemaId) -> anyhow::Result<Option<Schema>> {
        let Arguments { address, connection, .. } = self.arguments;
        if self.registry.is_none() {
            self.registry = Some(address.open_if_present(connection).await?);
        }
        let Some(Some(registry)) = &mut self.registry else { return Ok(None) };
        let subject = format!("{topic}-{}", if part == Part::Key { "key" } else { "value" });
        schemas::parse_by_id(registry, &subject, id).await
    }

    fn report(&mut self, id: SchemaId, reason: &str) {
        if self.reported.insert(id) {
            output::progress(format_args!(
                "klamm: a record with the schema id {id} is printed as it is: {reason}"
            ));
        }
    }
}
