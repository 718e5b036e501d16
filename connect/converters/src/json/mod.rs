//! JsonConverter, and Connect's data as JSON text.

mod envelope;
pub(crate) mod read;
mod types;
pub(crate) mod write;

pub use types::{KEY_TYPES_HEADER, TypesHeader, VALUE_TYPES_HEADER, lacks_schemas, read_with};
pub use write::{Style, write};

use crate::{bad, classes::Local, refused};
use bytes::Bytes;
use klamm_connect_core::{
    Data, DataError, Defaults, Distortion, Distortions, Key, Kind, Problem, Schema, SchemaRef, Settings, Type,
};
use klamm_registry_formats::json::{Json, Order, parse_like_jackson};
use std::{collections::HashMap, sync::Arc};

const ENVELOPES: Key =
    Key::new("schemas.enable", Type::Boolean, "true", "Each record has `schema` and `payload`.");
const CACHE: Key =
    Key::new("schemas.cache.size", Type::Int(0, i32::MAX as i64), "1000", "How many schemas are kept.");
const CONTENT: Key =
    Key::optional("schema.content", Type::String, "The schema of all records that a sink reads.");
pub(crate) const DECIMALS: Key =
    Key::new("decimal.format", Type::Choice(&["BASE64", "NUMERIC"]), "BASE64", "How decimals are written.");
pub(crate) const KEYS: &[Key] = &[ENVELOPES, CACHE, CONTENT, DECIMALS, Defaults::KEY];

/// The two converters of JSON differ in maps and unions.
#[derive(Clone, Copy)]
pub(crate) struct Dialect {
    pub style: Style,
    /// An entry is an object with `key` and `value`, unless the keys are required strings. A union has no braces.
    pub is_confluent: bool,
    /// See [`crate::json_schema::UNTYPED`].
    pub has_untyped: bool,
}

impl Dialect {
    pub fn kafka(style: Style) -> Self {
        Self { style, is_confluent: false, has_untyped: false }
    }

    /// Returns true if a map with these keys is an object, and not an array of entries.
    pub fn has_names(self, keys: &Schema) -> bool {
        keys.kind == Kind::String && !(self.is_confluent && keys.optional)
    }
}

/// As for Kafka, an empty text is null.
pub(crate) fn parse(bytes: &[u8]) -> Result<Json, DataError> {
    if bytes.starts_with(&[0]) {
        return bad("it is not JSON; it looks like a record with a schema of the registry");
    }

    let text = str::from_utf8(bytes).or_else(|_| bad("it is not JSON, because it is not UTF-8"))?;
    let text = text.strip_prefix('\u{feff}').unwrap_or(text);
    if text.trim_ascii().is_empty() { Ok(Json::Null) } else { parse_like_jackson(text).map_err(refused) }
}

/// True if the JSON has the escape of half a surrogate pair, which is read as `?`. JavaScript writes one for a cut emoji.
fn has_half_pair(mut rest: &[u8]) -> bool {
    let has_escapes = rest.contains(&b'\\');
    // Each other character counts as the unit 0.
    let units = std::iter::from_fn(|| {
        let (length, unit) = match rest {
            [b'\\', b'u', digits @ ..] => {
                (6, u16::from_str_radix(str::from_utf8(digits.get(..4)?).ok()?, 16).ok()?)
            }
            [b'\\', _, ..] => (2, 0),
            [_, ..] => (1, 0),
            [] => return None,
        };
        rest = &rest[length..];
        Some(unit)
    });
    has_escapes && char::decode_utf16(units).any(|letter| letter.is_err())
}

pub(crate) fn needs_envelopes(settings: &Settings) -> bool {
    settings.flag(&ENVELOPES) && settings.text(&CONTENT).is_empty()
}

pub(crate) struct JsonConverter {
    has_envelopes: bool,
    dialect: Dialect,
    fixed: Option<SchemaRef>,
    /// The schemas of records that were read, by their text.
    read: HashMap<String, SchemaRef>,
    /// The text before the payload of the last record, and its schema.
    last: Option<(String, SchemaRef)>,
    cache_size: usize,
    /// The schemas that were written last, with their text.
    written: Vec<(SchemaRef, Vec<u8>)>,
}

impl JsonConverter {
    pub fn new(settings: &Settings, is_key: bool) -> Result<Self, Problem> {
        let dialect = Dialect::kafka(Style::of(settings, is_key));
        let content = settings.get(&CONTENT).filter(|text| !text.is_empty());
        let fixed = content.map(|text| envelope::read(&parse(text.as_bytes())?, dialect)).transpose();
        Ok(Self {
            has_envelopes: settings.flag(&ENVELOPES),
            dialect,
            fixed: fixed.map_err(|error| Problem::error(CONTENT.name, error.0))?,
            read: HashMap::new(),
            last: None,
            cache_size: settings.number(&CACHE) as usize,
            written: Vec::new(),
        })
    }

    fn schema_text(&mut self, schema: &SchemaRef) -> Result<&[u8], DataError> {
        let same = self.written.iter().position(|(known, _)| Arc::ptr_eq(known, schema));
        let known = same.or_else(|| self.written.iter().position(|(known, _)| known == schema));
        if known.is_none() {
            let mut text = Vec::new();
            envelope::write(schema, None, self.dialect, &mut text)?;
            self.written.truncate(self.cache_size.min(256));
            self.written.insert(0, (schema.clone(), text));
        }
        Ok(&self.written[known.unwrap_or(0)].1)
    }

    fn schema_of(&mut self, json: &Json) -> Result<Option<SchemaRef>, DataError> {
        if json.as_object().is_none() {
            return if matches!(json, Json::Null) { Ok(None) } else { bad("the schema is not an object") };
        }

        let text = json.print(Order::AsWritten);
        let beginning = format!("{{\"schema\":{text},\"payload\":");
        let known = self.read.get(&text).cloned();
        if known.is_none() && self.read.len() >= self.cache_size {
            self.read.clear();
        }

        let schema = known.map_or_else(|| envelope::read(json, self.dialect), Ok)?;
        self.read.insert(text, schema.clone());
        self.last = Some((beginning, schema.clone()));
        Ok(Some(schema))
    }

    /// The schema is most of an envelope, and seldom changes. This parses only the payload.
    fn split_like_last(&self, bytes: &[u8]) -> Option<(&SchemaRef, Json)> {
        let (beginning, schema) = self.last.as_ref()?;
        let payload = bytes.strip_prefix(beginning.as_bytes())?.strip_suffix(b"}")?;
        Some((schema, parse_like_jackson(str::from_utf8(payload).ok()?).ok()?))
    }
}

impl Local for JsonConverter {
    fn encode(&mut self, data: &Data, _: &mut Distortions) -> Result<Option<Bytes>, DataError> {
        if data.schema.is_none() && data.value.is_null() {
            return Ok(None);
        }
        let mut out = Vec::with_capacity(256);
        if self.has_envelopes {
            out.extend(b"{\"schema\":");
            out.extend(data.schema.as_ref().map_or(Ok(&b"null"[..]), |schema| self.schema_text(schema))?);
            out.extend(b",\"payload\":");
        }
        write(data, self.dialect.style, &mut out)?;
        out.extend(self.has_envelopes.then_some(b'}'));
        Ok(Some(out.into()))
    }

    fn decode(&mut self, bytes: Option<&Bytes>, found: &mut Distortions) -> Result<Data, DataError> {
        let Some(bytes) = bytes else { return Ok(Data::default()) };
        found.add_if(has_half_pair(bytes), Distortion::ReplacedCharacter);
        if let Some((schema, payload)) = self.split_like_last(bytes) {
            return Ok(Data::new(schema, read::value(Some(schema), &payload, self.dialect, found)?));
        }

        let json = parse(bytes)?;
        let (schema, payload) = match (json.get("schema"), json.get("payload")) {
            _ if !self.has_envelopes => return Ok(Data::schemaless(read::schemaless(json, found))),
            _ if self.fixed.is_some() => (self.fixed.clone(), &json),
            (Some(schema), Some(payload)) if json.members().len() == 2 => (self.schema_of(schema)?, payload),
            _ => {
                return bad("JsonConverter with schemas.enable=true expects only \"schema\" and \"payload\"");
            }
        };
        Ok(Data { value: read::value(schema.as_ref(), payload, self.dialect, found)?, schema })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn half_of_a_surrogate_pair_is_a_replaced_character() {
        let mut converter =
            JsonConverter::new(&Settings::from([("schemas.enable", "false")]), false).unwrap();
        for (text, is_replaced) in [
            (r#""a\ud83db""#, true),
            (r#""\ude00""#, true),
            (r#"["\ud83d","\ude00"]"#, true),
            (r#""\ud83d\uDE00 \u00fc""#, false),
            (r#""\\ud83d""#, false),
        ] {
            let (mut found, mut expected) = (Distortions::default(), Distortions::default());
            expected.add_if(is_replaced, Distortion::ReplacedCharacter);
            converter.decode(Some(&Bytes::from(text)), &mut found).unwrap();
            assert_eq!(found.0, expected.0, "{text}");
        }
    }

    #[test]
    fn a_record_is_read_alike_after_any_other() {
        let ends = ["1}", " 2 } ", "300}", "}", "1}}", r#"1,"x":2}"#, r#"1,"schema":{"type":"int16"}}"#];
        let records = ends.map(|end| Bytes::from(format!(r#"{{"schema":{{"type":"int8"}},"payload":{end}"#)));

        let mut used = JsonConverter::new(&Settings::default(), false).unwrap();
        for record in records.iter().chain(&records) {
            let mut new = JsonConverter::new(&Settings::default(), false).unwrap();
            let found = &mut Distortions::default();
            assert_eq!(used.decode(Some(record), found), new.decode(Some(record), found));
            assert!(used.last.is_some());
        }
    }
}
