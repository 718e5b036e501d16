//! JsonConverter, and Connect's data as JSON text.

mod envelope;
pub(crate) mod read;
pub(crate) mod tree;
pub(crate) mod write;

pub use write::{Style, write};

use crate::{bad, classes::Local};
use bytes::Bytes;
use klamm_connect_core::{Data, DataError, Key, Problem, SchemaRef, Settings, Type};
use std::{collections::HashMap, sync::Arc};
use tree::Json;

const ENVELOPES: Key =
    Key::new("schemas.enable", Type::Boolean, "true", "Each record has `schema` and `payload`.");
const CACHE: Key =
    Key::new("schemas.cache.size", Type::Int(0, i32::MAX as i64), "1000", "How many schemas are kept.");
const CONTENT: Key =
    Key::optional("schema.content", Type::String, "The schema of all records that a sink reads.");
pub(crate) const DECIMALS: Key =
    Key::new("decimal.format", Type::Choice(&["BASE64", "NUMERIC"]), "BASE64", "How decimals are written.");
pub(crate) const DEFAULTS: Key =
    Key::new("replace.null.with.default", Type::Boolean, "true", "The default of a field stands for null.");
pub(crate) const KEYS: &[Key] = &[ENVELOPES, CACHE, CONTENT, DECIMALS, DEFAULTS];

pub(crate) struct JsonConverter {
    has_envelopes: bool,
    style: Style,
    fixed: Option<SchemaRef>,
    /// The schemas of records that were read, by their text.
    read: HashMap<String, SchemaRef>,
    cache_size: usize,
    /// The schemas that were written last, with their text.
    written: Vec<(SchemaRef, Vec<u8>)>,
}

impl JsonConverter {
    pub fn new(settings: &Settings) -> Result<Self, Problem> {
        let style = Style::of(settings);
        let content = settings.get(&CONTENT).filter(|text| !text.is_empty());
        let fixed =
            content.map(|text| envelope::read(&tree::parse(text.as_bytes())?, style.defaults)).transpose();
        Ok(Self {
            has_envelopes: settings.flag(&ENVELOPES),
            style,
            fixed: fixed.map_err(|error| Problem::error(CONTENT.name, error.0))?,
            read: HashMap::new(),
            cache_size: settings.number(&CACHE) as usize,
            written: Vec::new(),
        })
    }

    fn schema_text(&mut self, schema: &SchemaRef) -> Result<&[u8], DataError> {
        let same = self.written.iter().position(|(known, _)| Arc::ptr_eq(known, schema));
        let known = same.or_else(|| self.written.iter().position(|(known, _)| known == schema));
        if known.is_none() {
            let mut text = Vec::new();
            envelope::write(schema, None, self.style, &mut text)?;
            self.written.truncate(self.cache_size.min(256));
            self.written.insert(0, (schema.clone(), text));
        }
        Ok(&self.written[known.unwrap_or(0)].1)
    }

    fn schema_of(&mut self, json: &Json) -> Result<Option<SchemaRef>, DataError> {
        let Json::Object(_, text) = json else {
            return if matches!(json, Json::Null) { Ok(None) } else { bad("the schema is no object") };
        };
        if let Some(known) = self.read.get(*text) {
            return Ok(Some(known.clone()));
        }
        let schema = envelope::read(json, self.style.defaults)?;
        if self.read.len() >= self.cache_size {
            self.read.clear();
        }
        self.read.insert((*text).to_owned(), schema.clone());
        Ok(Some(schema))
    }
}

impl Local for JsonConverter {
    fn encode(&mut self, data: &Data) -> Result<Option<Bytes>, DataError> {
        if data.schema.is_none() && data.value.is_null() {
            return Ok(None);
        }
        let mut out = Vec::with_capacity(256);
        if self.has_envelopes {
            out.extend(b"{\"schema\":");
            out.extend(data.schema.as_ref().map_or(Ok(&b"null"[..]), |schema| self.schema_text(schema))?);
            out.extend(b",\"payload\":");
        }
        write(data, self.style, &mut out)?;
        out.extend(self.has_envelopes.then_some(b'}'));
        Ok(Some(out.into()))
    }

    fn decode(&mut self, bytes: Option<&Bytes>) -> Result<Data, DataError> {
        let Some(bytes) = bytes else { return Ok(Data::default()) };
        let json = tree::parse(bytes)?;
        let (schema, payload) = match (json.get("schema"), json.get("payload")) {
            _ if !self.has_envelopes => (None, &json),
            _ if self.fixed.is_some() => (self.fixed.clone(), &json),
            (Some(schema), Some(payload)) if json.members().len() == 2 => (self.schema_of(schema)?, payload),
            _ => {
                return bad(
                    "JsonConverter expects only \"schema\" and \"payload\"; for plain JSON set schemas.enable=false",
                );
            }
        };
        Ok(Data { value: read::value(schema.as_ref(), payload, self.style.defaults)?, schema })
    }
}
