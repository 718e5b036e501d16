//! Spells the key of an upsert with the other versions of its schema.
//!
//! A serialized number can begin like a schema id. So an id counts only if the topic's key subject has it.

use super::{Digest, Form, Forms, digest};
use crate::{rows::Need, values::avro};
use klamm_connect_columns::{Datum, Primitive, Shape, Slot, json};
use klamm_registry_formats::{Reader, Schema, framing};
use std::{
    collections::{BTreeSet, HashMap},
    sync::Arc,
};

/// The magic byte and the schema id.
const PREFIX_BYTES: usize = 5;

#[derive(Default)]
pub struct KeySchemas {
    /// `None` for an id that the subject does not have.
    versions: HashMap<i32, Option<KeySchema>>,
    /// The forms in which a key could not be spelled, so that their rows may be doubled.
    pub unmatched: BTreeSet<usize>,
}

struct KeySchema {
    schema: Schema,
    /// Only for Avro. The payloads of the other formats do not depend on the version.
    shape: Option<Shape>,
}

enum Spelling {
    Same(Vec<u8>),
    /// No key of that form means the same.
    None,
    Unknown,
}

impl KeySchemas {
    pub fn insert(&mut self, id: i32, schema: Option<Schema>) {
        let version = schema.map(|schema| {
            let shape =
                if let Reader::Avro(model) = schema.reader() { Some(avro::shape(model)) } else { None };
            KeySchema { schema, shape }
        });
        self.versions.insert(id, version);
    }

    /// Returns the digests that the key has in the other forms of the table.
    pub fn spell(&mut self, forms: &mut Forms, key: &[u8]) -> Result<Vec<Digest>, Need> {
        let Some(own) = forms.of_record(key) else { return Ok(Vec::new()) };
        if matches!(&forms.all[own], Form::Registered(id) if matches!(self.versions.get(id), Some(None))) {
            return Ok(Vec::new());
        }

        let mut digests = Vec::new();
        for (number, other) in forms.others(own) {
            match self.spell_as(&forms.all[own], other, key, forms)? {
                Spelling::Same(key) => digests.push(digest(&[&key])),
                Spelling::None => {}
                Spelling::Unknown => self.unmatched.extend([number]),
            }
        }
        Ok(digests)
    }

    fn spell_as(&self, own: &Form, other: &Form, key: &[u8], forms: &Forms) -> Result<Spelling, Need> {
        let version = |id: &i32| self.versions.get(id).ok_or(Need::KeySchema(*id));

        Ok(match (own, other) {
            (Form::Registered(from), Form::Registered(id)) => match (version(from)?, version(id)?) {
                (Some(from), Some(to)) => from.convert(&key[PREFIX_BYTES..], to, *id, forms),
                _ => Spelling::None,
            },
            (Form::Enveloped(from), Form::Enveloped(to)) if from.name != to.name => Spelling::None,
            (Form::Enveloped(from), Form::Enveloped(to)) if from.types == to.types => {
                Spelling::Same([to.prefix.as_bytes(), &key[from.prefix.len()..]].concat())
            }
            (Form::Enveloped(from), Form::Enveloped(to)) => {
                forms.rename_key(key, from, to).map_or(Spelling::Unknown, Spelling::Same)
            }
            _ => Spelling::Unknown,
        })
    }
}

impl KeySchema {
    fn convert(&self, payload: &[u8], to: &Self, id: i32, forms: &Forms) -> Spelling {
        if self.schema.format() != to.schema.format() {
            return Spelling::Unknown;
        }
        // A subject without a compatibility rule can have the keys of different entities.
        if self.simple_name() != to.simple_name() {
            return Spelling::Unknown;
        }
        if self.shape.is_none() {
            return Spelling::Same(framing::write(id, payload));
        }

        // The way back proves that no value was lost: a field that only this version has must have its default.
        let converted = self.encode_as(payload, to, forms);
        let back = converted.as_ref().and_then(|converted| to.encode_as(converted, self, forms));
        match converted.zip(back) {
            Some((converted, back)) if back == payload => Spelling::Same(framing::write(id, &converted)),
            Some(_) => Spelling::None,
            // The value is too large for the narrower type.
            None if self.outline(forms) == to.outline(forms) => Spelling::None,
            None => Spelling::Unknown,
        }
    }

    /// As in Avro's schema resolution, the namespace does not count.
    fn simple_name(&self) -> Option<String> {
        let is_named = self.shape.is_none() || !self.slots().is_empty();
        Some(self.schema.record_name().filter(|_| is_named)?.rsplit('.').next()?.to_owned())
    }

    fn slots(&self) -> Arc<[Slot]> {
        if let Some(Shape::Struct(slots)) = &self.shape { slots.clone() } else { Arc::default() }
    }

    /// The names of the fields with their types, of which all exact numbers count as one.
    fn outline(&self, forms: &Forms) -> HashMap<String, Shape> {
        let widest = |shape: &Shape| match shape {
            Shape::Plain(Primitive::Int) | Shape::Decimal { .. } => Shape::Plain(Primitive::Long),
            other => other.clone(),
        };

        match &self.shape {
            Some(Shape::Struct(slots)) => slots
                .iter()
                .map(|slot| (forms.current_name(&slot.name).to_owned(), widest(&slot.shape)))
                .collect(),
            other => other.iter().map(|shape| (String::new(), widest(shape))).collect(),
        }
    }

    /// Leaves out the fields that `to` lacks. Its further fields get their defaults.
    fn encode_as(&self, payload: &[u8], to: &Self, forms: &Forms) -> Option<Vec<u8>> {
        let text = self.schema.to_json(payload).ok()?;
        let slots = to.slots();
        if slots.is_empty() {
            return to.schema.from_json(&text, None).ok();
        }

        let key = json::parse(text.as_bytes()).ok()?;
        let own = self.slots();
        let member = |slot: &Slot| {
            let is_renamed =
                |other: &&Slot| other.aliases.contains(&slot.name) || slot.aliases.contains(&other.name);
            let value =
                forms.value(&key, &slot.name).or_else(|| key.get(&own.iter().find(is_renamed)?.name))?;
            Some((slot.name.clone().into(), value.clone()))
        };
        let projected = Datum::Object(slots.iter().filter_map(member).collect());
        to.schema.from_json(&projected.to_string(), None).ok()
    }
}
