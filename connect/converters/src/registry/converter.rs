//! Chooses the subject and the schema with which a record is written.
//!
//! Confluent's text gives PostgreSQL's plain `numeric` a precision that Avro forbids, so without `klamm.mapping` there
//! is a valid text too. The id of a key's schema is part of its bytes, and so chooses its partition. Therefore:
//!
//! 1. Of the texts that the subject has, the later version counts.
//! 2. If it has neither, the valid one is registered.
//! 3. If the subject refuses that as incompatible, Confluent's is registered.
//!
//! A Protobuf value has a second text too, in which fields are `optional`. It is also registered after Confluent's.

use super::settings::{self, REGISTERS, Selection, Source, Strategy};
use super::{Registered, client::classify};
use crate::options::{Mapping, Options};
use crate::{avro, bad, fit, json_schema, protobuf};
use async_trait::async_trait;
use bytes::Bytes;
use klamm_connect_api::{Converter, Error, Result, Surroundings};
use klamm_connect_core::{Data, DataError, Distortion, Distortions, Problem, SchemaRef, Settings};
use klamm_registry_client::{Definition, LATEST};
use klamm_registry_formats::framing::{self, Part, SchemaId};
use klamm_registry_formats::{Format, Schema};
use std::{collections::HashMap, time::Instant};

/// The choices are forgotten when there are so many.
const CHOICES_MAX: usize = 1000;

pub struct RegistryConverter {
    format: Format,
    part: Part,
    selection: Selection,
    client: Registered,
    /// The id for each topic and schema.
    choices: HashMap<String, Vec<(Option<SchemaRef>, i32)>>,
    choice_count: usize,
    emptied: Instant,
    /// Protobuf must tell null from 0. A key keeps its schema, and so its bytes.
    keeps_null: bool,
    distortions: Distortions,
}

fn definition(parsed: &Schema) -> Definition {
    let schema_type = (parsed.format() != Format::Avro).then(|| parsed.format().to_string());
    Definition { schema: parsed.text().to_owned(), schema_type, ..Definition::default() }
}

impl RegistryConverter {
    pub fn new(format: Format, settings: &Settings, is_key: bool) -> Result<Self, Vec<Problem>> {
        let part = if is_key { Part::Key } else { Part::Value };
        Ok(Self {
            format,
            part,
            selection: Selection::of(settings, part),
            client: Registered::with_options(settings, settings::options(settings, is_key))?,
            choices: HashMap::new(),
            choice_count: 0,
            emptied: Instant::now(),
            keeps_null: !is_key && !settings::has_chosen_nulls(settings),
            distortions: Distortions::default(),
        })
    }

    async fn choice(&mut self, topic: &str, schema: &Option<SchemaRef>) -> Result<i32> {
        if self.choice_count >= CHOICES_MAX
            || self.selection.lifetime.is_some_and(|time| self.emptied.elapsed() >= time)
        {
            self.choices.clear();
            self.choice_count = 0;
            self.emptied = Instant::now();
        }

        let address =
            |schema: &Option<SchemaRef>| schema.as_ref().map(|schema| SchemaRef::as_ptr(schema).addr());
        let mut known = self.choices.get(topic).into_iter().flatten();
        if let Some((_, choice)) = known.find(|(one, _)| address(one) == address(schema) || one == schema) {
            return Ok(*choice);
        }

        let choice = self.ask(topic, schema.as_ref()).await?;
        self.choices.entry(topic.to_owned()).or_default().push((schema.clone(), choice));
        self.choice_count += 1;
        Ok(choice)
    }

    async fn ask(&mut self, topic: &str, schema: Option<&SchemaRef>) -> Result<i32> {
        if self.client.options.mapping == Mapping::WithLength {
            return Err(Error::Fatal(format!(
                "with klamm.mapping=legacy a converter only reads. Set {}.converter.klamm.mapping=java. Keys can then \
                 change, so give a compacted topic a new name",
                self.part.name()
            )));
        }
        if let Source::Id(id) = self.selection.source {
            return Ok(id);
        }

        let subject = self.subject(topic, schema)?;
        let absent = || {
            Error::Fatal(format!(
                "the subject {subject} does not have the schema, and {} is false; register it, and restart the task",
                REGISTERS.name
            ))
        };
        if self.selection.source == Source::Latest {
            let latest = self.client.registry.version(&subject, LATEST).await.map_err(classify)?;
            return Ok(latest.ok_or_else(absent)?.id);
        }

        let candidates = self.candidates(schema)?;
        let must_upgrade = self.format == Format::Protobuf && self.selection.source == Source::Register;
        let wanted = if must_upgrade { &candidates[..1] } else { &candidates[..] };
        match self.find(&subject, wanted).await.map_err(classify)? {
            Some(choice) => Ok(choice),
            None if self.selection.source == Source::LookUp => Err(absent()),
            None => {
                let registered = self.register(&subject, &candidates).await;
                registered.map_err(|error| classify(error).during(format_args!("subject {subject}")))
            }
        }
    }

    /// Returns one or two texts, with Confluent's last.
    fn candidates(&self, schema: Option<&SchemaRef>) -> Result<Vec<Schema>, DataError> {
        let options = self.client.options;
        let mut candidates = vec![self.export(schema, options)?];

        let better = match self.format {
            Format::Avro if options.mapping == Mapping::Auto => {
                Some(Options { repairs_precision: true, ..options })
            }
            Format::Protobuf if self.keeps_null => Some(Options { marks_optional: true, ..options }),
            _ => None,
        };
        if let Some(Ok(valid)) = better.map(|better| self.export(schema, better))
            && valid.text() != candidates[0].text()
        {
            candidates.insert(0, valid);
        }
        Ok(candidates)
    }

    async fn find(
        &mut self,
        subject: &str,
        candidates: &[Schema],
    ) -> Result<Option<i32>, klamm_registry_client::Error> {
        let mut found = Vec::new();
        for candidate in candidates {
            let version =
                self.client.registry.find(subject, &definition(candidate), self.selection.normalizes).await?;
            found.extend(version);
        }
        if let Some(later) = found.iter().max_by_key(|stored| stored.version) {
            return Ok(Some(later.id));
        }

        // Other registries tell spellings of one schema apart, such as relative and full names in Protobuf.
        let Some(latest) = self.client.registry.version(subject, LATEST).await? else { return Ok(None) };
        let Ok(stored) = latest.definition.parse(&Default::default()) else { return Ok(None) };
        Ok(candidates.iter().any(|one| one.text() == stored.text()).then_some(latest.id))
    }

    async fn register(
        &mut self,
        subject: &str,
        mut candidates: &[Schema],
    ) -> Result<i32, klamm_registry_client::Error> {
        loop {
            let candidate = candidates.split_off_first().expect("the last one ends the loop");
            match self
                .client
                .registry
                .register(subject, definition(candidate), None, self.selection.normalizes)
                .await
            {
                Err(error) if error.is_incompatible() && !candidates.is_empty() => {}
                answer => return Ok(answer?.id),
            }
        }
    }

    fn export(&self, schema: Option<&SchemaRef>, options: Options) -> Result<Schema, DataError> {
        let Some(schema) = schema else {
            return bad(
                "the record has no schema; use JsonConverter, or use.latest.version without auto.register.schemas",
            );
        };

        let text = match self.format {
            Format::Avro => avro::export(schema, options)?,
            Format::Protobuf => protobuf::export(schema, options)?,
            Format::Json => json_schema::export(schema, options)?,
        };
        super::parse(self.format, &text)
    }

    fn subject(&self, topic: &str, schema: Option<&SchemaRef>) -> Result<String, DataError> {
        match self.selection.strategy {
            Strategy::Topic => Ok(self.part.subject(topic)),
            Strategy::Record => self.record_name(schema),
            Strategy::TopicRecord => Ok(format!("{topic}-{}", self.record_name(schema)?)),
        }
    }

    fn record_name(&self, schema: Option<&SchemaRef>) -> Result<String, DataError> {
        if let (Format::Protobuf, Some((name, _))) =
            (self.format, schema.and_then(|one| protobuf::wrapper(one)))
        {
            return Ok(format!("google.protobuf.{name}"));
        }

        let required = schema.map(|schema| schema.as_ref().clone().optional(false).shared());
        let name = self.export(required.as_ref(), self.client.options)?.record_name();
        name.map_or_else(|| bad("the strategy of subjects needs a struct with a name"), Ok)
    }
}

#[async_trait]
impl Converter for RegistryConverter {
    fn take_distortions(&mut self) -> Distortions {
        self.distortions.0.retain(|(one, _)| self.keeps_null || *one != Distortion::NullAsZero);
        std::mem::take(&mut self.distortions)
    }

    async fn encode(&mut self, topic: &str, data: &Data) -> Result<Option<Bytes>> {
        self.distortions.0.clear();
        if data.value.is_null() {
            return Ok(None);
        }

        let id = self.choice(topic, &data.schema).await?;
        let options = self.client.options;

        let codec = match self.client.codec("", self.part, SchemaId::Id(id)).await {
            // The settings or the registry have chosen this id, and not the record.
            Err(Error::Data(DataError(cause))) => return Err(Error::Fatal(cause)),
            found => found?,
        };
        if codec.has_rules {
            return Err(Error::Fatal(format!("the schema {id} has rules, which only Java's worker applies")));
        }

        let mut out = framing::write(id, &[]);
        codec.write(data, options, &mut out, &mut self.distortions)?;

        if let (Format::Avro, Source::Latest | Source::Id(_)) = (self.format, &self.selection.source)
            && let Some(registered) = codec.root()
        {
            fit::find_undeclared(&data.value, &registered, &mut self.distortions);
        }
        Ok(Some(out.into()))
    }

    async fn decode(&mut self, topic: &str, bytes: Option<&Bytes>) -> Result<Data> {
        self.decode_fetched(topic, bytes, Surroundings { header: &|_| None }).await
    }

    async fn decode_fetched(
        &mut self,
        topic: &str,
        bytes: Option<&Bytes>,
        surroundings: Surroundings<'_>,
    ) -> Result<Data> {
        self.distortions.0.clear();
        let Some(bytes) = bytes else { return Ok(Data::default()) };
        let has_subject = matches!(self.selection.strategy, Strategy::Topic);
        self.client.read(topic, self.part, has_subject, surroundings, bytes, &mut self.distortions).await
    }

    async fn registered(&mut self, topic: &str) -> Result<Vec<SchemaRef>> {
        // Protobuf has no required fields. With other settings, people or other topics choose the schemas.
        if self.format == Format::Protobuf
            || self.selection.source != Source::Register
            || !matches!(self.selection.strategy, Strategy::Topic)
        {
            return Ok(Vec::new());
        }

        let subject = self.part.subject(topic);
        let mut schemas = Vec::new();
        for number in self.client.registry.versions(&subject, false).await.map_err(classify)? {
            if let Some(version) = self.client.registry.version(&subject, number).await.map_err(classify)? {
                schemas.extend(self.client.codec(topic, self.part, SchemaId::Id(version.id)).await?.root());
            }
        }
        Ok(schemas)
    }
}
