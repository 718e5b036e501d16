//! Encodes JSON with a registered schema.

use crate::{
    connection::Connection,
    schemas::{self, Address, Registry},
};
use anyhow::Context;
pub use klamm_registry_formats::framing::Part;
use klamm_registry_formats::{
    Schema,
    framing::{self, SchemaId},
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
    #[command(flatten)]
    address: Address,
}

pub struct Encoders<'a> {
    options: &'a Options,
    connection: &'a Connection,
    /// The topic and the part have the encoder that the options name, or that of a schema id in JSON input.
    known: BTreeMap<(Str, Part, Option<i32>), Encoder>,
}

pub struct Encoder {
    id: i32,
    schema: Schema,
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
        Self { options, connection, known: BTreeMap::new() }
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

    pub fn encode(&self, json: &[u8]) -> anyhow::Result<Vec<u8>> {
        let json = str::from_utf8(json).context("JSON must be UTF-8")?;
        Ok(framing::write(self.id, &self.schema.from_json(json, self.message.as_deref())?))
    }
}
