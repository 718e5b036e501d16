//! Gives columns to the fields that only an Avro key has, such as the `customer_id` of an aggregate.

use super::{Values, avro};
use crate::rows::Typed;
use klamm_connect_api::{Error, Result};
use klamm_connect_columns::{Datum, Shape, Slot};
use klamm_registry_formats::{Reader, Schema};
use std::sync::Arc;

/// Random bytes can look like any number of schema ids.
const MOST_IDS: usize = 256;
const KEPT_SHAPES: usize = 16;

pub struct KeyReader {
    schema: Schema,
    fields: Arc<[Slot]>,
    /// The fields of recent values, without and with those of the key.
    joined: Vec<[Arc<[Slot]>; 2]>,
}

impl Values {
    /// A key that is no Avro record of the topic's key subject stays in `_kafka_key` alone.
    pub async fn key_reader(&mut self, topic: &str, key: &[u8]) -> Result<Option<&mut KeyReader>> {
        let [0, a, b, c, d, ..] = key else { return Ok(None) };
        let id = i32::from_be_bytes([*a, *b, *c, *d]);

        if !self.keys.contains_key(&id) && self.keys.len() < MOST_IDS {
            // The table may have no right to that subject.
            let schema = match self.key_schema(topic, id).await {
                Err(Error::Fatal(_) | Error::Data(_)) => None,
                found => found?,
            };
            self.keys.insert(id, schema.and_then(KeyReader::new));
        }

        Ok(self.keys.get_mut(&id).and_then(Option::as_mut))
    }
}

impl KeyReader {
    fn new(schema: Schema) -> Option<Self> {
        let Reader::Avro(model) = schema.reader() else { return None };
        let Shape::Struct(fields) = avro::shape(model) else { return None };

        Some(Self { schema, fields, joined: Vec::new() })
    }

    pub fn read(&self, key: &[u8]) -> Option<Datum<'static>> {
        let [_, _, _, _, _, payload @ ..] = key else { return None };
        let Reader::Avro(model) = self.schema.reader() else { return None };

        let mut key = avro::read(model, payload).ok()?;
        Shape::Struct(self.fields.clone()).apply(&mut key);
        Some(key)
    }

    /// Adds the fields that the value lacks, if the table `takes` one of them.
    pub fn join(&mut self, key: &[u8], row: &mut Typed<'_>, takes: impl Fn(&str) -> bool) {
        let (Shape::Struct(slots), Datum::Object(members)) = (&mut row.shape, &mut row.value) else { return };
        let is_new = |field: &&Slot| slots.iter().all(|slot| !slot.name.eq_ignore_ascii_case(&field.name));

        let at = self.joined.iter().position(|[own, _]| Arc::ptr_eq(own, slots)).unwrap_or_else(|| {
            let all = slots.iter().chain(self.fields.iter().filter(is_new)).cloned().collect();
            self.joined.insert(0, [slots.clone(), all]);
            self.joined.truncate(KEPT_SHAPES);
            0
        });
        let all = &self.joined[at][1];
        let added = &all[slots.len()..];

        if added.iter().flat_map(|slot| slot.aliases.iter().chain([&slot.name])).any(|name| takes(name))
            && let Some(mut key) = self.read(key)
        {
            members.extend(
                added.iter().filter_map(|slot| Some((slot.name.clone().into(), key.take(&slot.name)?))),
            );
            *slots = all.clone();
        }
    }
}
