//! Encodes JSON with a registered schema.

use super::{
    ids::{self, Ids},
    json::{Field, Headers},
    times,
};
use crate::{
    connection::Connection,
    schemas::{self, Address, Registry},
};
use anyhow::Context;
pub use klamm_registry_formats::framing::Part;
use klamm_registry_formats::{
    Reader, Schema,
    framing::{self, SchemaId},
    json::parse_record,
};
use klamm_types::Str;
use std::collections::BTreeMap;

#[derive(clap::Args)]
#[group(id = "encoding")]
pub struct Options {
    /// Read each value as JSON, and encode it with this schema; a file is registered first [default: TOPIC-value]
    #[arg(long, value_name = "SUBJECT[:VERSION] or FILE", num_args = 0..=1, default_missing_value = "")]
    schema: Option<String>,
    /// The same for keys [default: TOPIC-key]
    #[arg(long, value_name = "SUBJECT[:VERSION] or FILE", num_args = 0..=1, default_missing_value = "")]
    #[arg(requires = "keys")]
    key_schema: Option<String>,
    /// Protobuf message of the values [default: the first of the schema]
    #[arg(long, value_name = "NAME", requires = "schema")]
    message: Option<String>,
    /// Leave the schema ids in lines of JSON as they are, whatever they mean in this cluster's registry
    #[arg(long, requires = "json")]
    keep_schema_ids: bool,
    #[command(flatten)]
    pub address: Address,
}

pub struct Encoders<'a> {
    options: &'a Options,
    connection: &'a Connection,
    /// The topic and the part have the encoder that the options name, or that of a schema id in JSON input.
    known: BTreeMap<(Str, Part, Option<i32>), Encoder>,
    ids: Ids<'a>,
}

pub struct Encoder {
    id: i32,
    pub schema: Schema,
    message: Option<String>,
}

impl Options {
    fn schema(&self, part: Part) -> Option<&str> {
        if part == Part::Key { self.key_schema.as_deref() } else { self.schema.as_deref() }
    }

    pub fn has_schema(&self, part: Part) -> bool {
        self.schema(part).is_some()
    }
}

impl<'a> Encoders<'a> {
    pub fn new(options: &'a Options, connection: &'a Connection) -> Self {
        Self { options, connection, known: BTreeMap::new(), ids: Ids::new(&options.address, connection) }
    }

    /// Returns the key or the value of a line of JSON. A header that names its schema changes with it.
    pub async fn field_bytes(
        &mut self,
        topic: &Str,
        part: Part,
        field: &Field<'_>,
        is_exported: bool,
        headers: &mut Headers,
    ) -> anyhow::Result<Option<Vec<u8>>> {
        let has_schema = field.schema.is_some() || self.options.has_schema(part);
        if let Some(json) = field.document().filter(|_| has_schema) {
            // Readers would prefer such a header to the id in the new bytes.
            headers.retain(|(name, _)| name != part.header());
            return self.encode_field(topic, part, field, json, is_exported).await;
        }

        let Some(mut bytes) = field.bytes()? else { return Ok(None) };
        if !self.options.keep_schema_ids && field.format.is_none() {
            self.translate_id(topic, part, field, &mut bytes, headers).await?;
        }
        Ok(Some(bytes))
    }

    async fn encode_field(
        &mut self,
        topic: &Str,
        part: Part,
        field: &Field<'_>,
        json: &str,
        is_exported: bool,
    ) -> anyhow::Result<Option<Vec<u8>>> {
        let is_chosen = self.options.has_schema(part) || self.options.keep_schema_ids;
        let Some(id) = field.schema.filter(|_| !is_chosen) else {
            return self.encode(topic, part, field.schema, json.as_bytes()).await;
        };

        if let Some(hash) = &field.schema_hash {
            let id = match self.ids.find(topic, part, SchemaId::Id(id), hash).await? {
                SchemaId::Id(found) => found,
                SchemaId::Guid(_) => id,
            };
            return self.encode(topic, part, Some(id), json.as_bytes()).await;
        }

        // An export of an earlier version has no fingerprint. Its own schema at least gives the same JSON back.
        let Some(encoder) = self.get(topic, part, Some(id)).await? else { return Ok(None) };
        let bytes = encoder.encode(json.as_bytes())?;
        if is_exported && !ids::is_same_json(&encoder.decode(&bytes)?, json) {
            return Err(ids::other_schema(SchemaId::Id(id)));
        }
        self.ids.report_unproven(part, SchemaId::Id(id));
        Ok(Some(bytes))
    }

    async fn translate_id(
        &mut self,
        topic: &Str,
        part: Part,
        field: &Field<'_>,
        bytes: &mut Vec<u8>,
        headers: &mut Headers,
    ) -> anyhow::Result<()> {
        let pairs = headers.iter().map(|(name, value)| (name.as_bytes(), value.as_deref()));
        let framed = framing::find(part, pairs, bytes);
        let Some(hash) = &field.schema_hash else {
            let Some(framed) = framed else { return Ok(()) };
            return self.ids.check_unproven(topic, part, framed, field.meaning()).await;
        };

        let name = part.name();
        let old = framed
            .with_context(|| format!("the line has {name}SchemaHash, but its {name} has no schema id"))?
            .id;
        if let SchemaId::Id(new) = self.ids.find(topic, part, old, hash).await? {
            let header = headers.iter_mut().rfind(|(name, _)| name == part.header());
            ids::replace(header.and_then(|(_, value)| value.as_mut()).unwrap_or(bytes), old, new);
        }
        Ok(())
    }

    /// Encodes with the schema that the options name, or else with that of `id`.
    pub async fn encode(
        &mut self,
        topic: &Str,
        part: Part,
        id: Option<i32>,
        json: &[u8],
    ) -> anyhow::Result<Option<Vec<u8>>> {
        let encoded = self.get(topic, part, id).await?.map(|encoder| encoder.encode(json)).transpose();
        if part == Part::Key { encoded.context("the key") } else { encoded }
    }

    /// Returns the encoder that the options name, or else that of `id`.
    pub async fn get(
        &mut self,
        topic: &Str,
        part: Part,
        id: Option<i32>,
    ) -> anyhow::Result<Option<&Encoder>> {
        let name = self.options.schema(part);
        let key = (topic.clone(), part, id.filter(|_| name.is_none()));
        if !self.known.contains_key(&key) {
            let subject = part.subject(topic);
            let registry = || self.options.address.open(self.connection);
            let encoder = match (name, id) {
                (Some(name), _) => {
                    let message = self.options.message.clone().filter(|_| part == Part::Value);
                    Encoder::new(&mut registry()?, name, &subject, message).await?
                }
                (None, Some(id)) => {
                    let mut registry = registry()?;
                    let definition = registry.of_record(&subject, SchemaId::Id(id)).await?;
                    let missing =
                        || format!("the registry has no schema with the id {id}; --schema names another");
                    let schema = registry.parse(&subject, &definition.with_context(missing)?).await?;
                    Encoder { id, schema, message: None }
                }
                (None, None) => return Ok(None),
            };
            self.known.insert(key.clone(), encoder);
        }
        Ok(self.known.get(&key))
    }
}

impl Encoder {
    async fn new(
        registry: &mut Registry,
        name: &str,
        default: &str,
        message: Option<String>,
    ) -> anyhow::Result<Self> {
        let version = schemas::fetch_or_register(registry, name, default).await?;
        let schema = registry.parse(&version.subject, &version.definition).await?;
        Ok(Self { id: version.id, schema, message })
    }

    fn decode(&self, bytes: &[u8]) -> anyhow::Result<String> {
        Ok(self.schema.to_json(&framing::read(None, bytes)?.payload())?)
    }

    fn encode(&self, json: &[u8]) -> anyhow::Result<Vec<u8>> {
        let json = str::from_utf8(json).context("JSON must be UTF-8")?;
        let mut payload = self.schema.from_json(json, self.message.as_deref());

        // Most records have numbers for their times, and need no second reading.
        if payload.is_err()
            && let (Reader::Avro(model), Ok(parsed)) = (self.schema.reader(), parse_record(json))
        {
            let with_numbers = times::rewrite(model, &times::branches(model, model.root), &parsed);
            payload = self.schema.from_json(&with_numbers, self.message.as_deref());
        }
        Ok(framing::write(self.id, &payload?))
    }
}
