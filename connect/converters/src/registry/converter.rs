//! Chooses the subject and the schema with which a record is written.

use super::{
    CACHE_MAX, ID, KEY_STRATEGY, LATEST, LATEST_SECONDS, NORMALIZES, REGISTERS, Registered, VALUE_STRATEGY,
    client::classify, codec,
};
use async_trait::async_trait;
use bytes::Bytes;
use klamm_connect_api::{Converter, Result};
use klamm_connect_core::{Data, DataError, Problem, SchemaRef, Settings};
use klamm_registry_client::Definition;
use klamm_registry_formats::{
    Format,
    framing::{self, SchemaId},
};
use std::{collections::HashMap, time::Instant};

pub struct RegistryConverter {
    format: Format,
    settings: Settings,
    is_key: bool,
    client: Registered,
    /// The id for each topic and schema.
    ids: HashMap<String, Vec<(Option<SchemaRef>, i32)>>,
    id_count: usize,
    emptied: Instant,
    /// In seconds.
    lifetime: Option<u64>,
}

impl RegistryConverter {
    pub fn new(format: Format, settings: &Settings, is_key: bool) -> Result<Self, Vec<Problem>> {
        Ok(Self {
            format,
            settings: settings.clone(),
            is_key,
            client: Registered::new(settings)?,
            ids: HashMap::new(),
            id_count: 0,
            emptied: Instant::now(),
            lifetime: settings.number(&LATEST_SECONDS).try_into().ok(),
        })
    }

    async fn id(&mut self, topic: &str, schema: &Option<SchemaRef>) -> Result<i32> {
        if self.id_count >= CACHE_MAX
            || self.lifetime.is_some_and(|seconds| self.emptied.elapsed().as_secs() >= seconds)
        {
            (self.ids, self.id_count, self.emptied) = (HashMap::new(), 0, Instant::now());
        }
        let address =
            |schema: &Option<SchemaRef>| schema.as_ref().map(|schema| SchemaRef::as_ptr(schema).addr());
        let mut known = self.ids.get(topic).into_iter().flatten();
        if let Some((_, id)) = known.find(|(one, _)| address(one) == address(schema) || one == schema) {
            return Ok(*id);
        }
        let id = self.ask(topic, schema.as_ref()).await?;
        self.ids.entry(topic.to_owned()).or_default().push((schema.clone(), id));
        self.id_count += 1;
        Ok(id)
    }

    async fn ask(&mut self, topic: &str, schema: Option<&SchemaRef>) -> Result<i32> {
        let (registers, normalizes) = (self.settings.flag(&REGISTERS), self.settings.flag(&NORMALIZES));
        if let (false, id @ 0..) = (registers, self.settings.number(&ID)) {
            return Ok(id as i32);
        }
        let subject = self.subject(topic, schema)?;
        let found = if !registers && self.settings.flag(&LATEST) {
            self.client.registry.version(&subject, klamm_registry_client::LATEST).await
        } else {
            let schema_type = (self.format != Format::Avro).then(|| self.format.to_string());
            let definition = Definition {
                schema: self.parsed(schema)?.text().to_owned(),
                schema_type,
                ..Definition::default()
            };
            match registers {
                true => self.client.registry.register(&subject, definition, None, normalizes).await.map(Some),
                false => self.client.registry.find(&subject, &definition, normalizes).await,
            }
        };
        let absent = || {
            DataError(format!(
                "the subject {subject} does not have the schema, and {} is false",
                REGISTERS.name
            ))
        };
        Ok(found.map_err(classify)?.ok_or_else(absent)?.id)
    }

    fn parsed(&self, schema: Option<&SchemaRef>) -> Result<klamm_registry_formats::Schema, DataError> {
        let Some(schema) = schema else {
            return crate::bad(
                "the record has no schema; use JsonConverter, or use.latest.version without auto.register.schemas",
            );
        };
        codec::parse(self.format, &self.client.options.export(self.format, schema)?, &Default::default())
    }

    fn subject(&self, topic: &str, schema: Option<&SchemaRef>) -> Result<String, DataError> {
        let name = || {
            let name = self
                .parsed(schema.map(|schema| schema.as_ref().clone().optional(false).shared()).as_ref())?
                .record_name();
            name.ok_or_else(|| DataError("the strategy of subjects needs a struct with a name".to_owned()))
        };
        match self
            .settings
            .choice(if self.is_key { &KEY_STRATEGY } else { &VALUE_STRATEGY })
            .rsplit('.')
            .next()
        {
            Some("RecordNameStrategy") => name(),
            Some("TopicRecordNameStrategy") => Ok(format!("{topic}-{}", name()?)),
            _ => Ok(format!("{topic}-{}", if self.is_key { "key" } else { "value" })),
        }
    }
}

#[async_trait]
impl Converter for RegistryConverter {
    async fn encode(&mut self, topic: &str, data: &Data) -> Result<Option<Bytes>> {
        if data.value.is_null() {
            return Ok(None);
        }
        let (id, options) = (self.id(topic, &data.schema).await?, self.client.options);
        let mut out = framing::write(id, &[]);
        self.client.codec(SchemaId::Id(id)).await?.write(data, options, &mut out)?;
        Ok(Some(out.into()))
    }

    async fn decode(&mut self, _topic: &str, bytes: Option<&Bytes>) -> Result<Data> {
        let Some(bytes) = bytes else { return Ok(Data::default()) };
        self.client.decode(bytes).await
    }
}
