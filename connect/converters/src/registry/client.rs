//! The connection to the registry, and the schemas that came from it.

use super::{
    codec::Codec,
    settings::{self, LOGIN, SUBJECT_PREFIX, TOKEN, URL},
    transport::{Confined, Verified},
};
use crate::options::Options;
use klamm_auth::registry_login;
use klamm_connect_api::{Error, Result, Surroundings};
use klamm_connect_core::{Data, DataError, Distortions, Problem, Settings};
use klamm_registry_client::{self as client, Credentials, Decoder, Http, Registry};
use klamm_registry_formats::framing::{self, Part, SchemaId};
use std::{collections::BTreeSet, time::Duration};

const IDLE_MAX: Duration = Duration::from_secs(30);

/// Reads records of all three formats by the id of their schema.
pub struct Registered {
    pub(super) registry: Registry<Confined<Verified>>,
    pub(super) options: Options,
    codecs: Decoder<Result<Codec, DataError>>,
    /// The topics of which the registry has shown that it has their schemas.
    known_topics: BTreeSet<String>,
}

/// No error of the registry makes a record bad. Otherwise `errors.tolerance=all` would skip all records during an
/// outage, while the login is wrong, or after a schema was refused.
pub(super) fn classify(error: client::Error) -> Error {
    match (&error, error.status()) {
        (client::Error::Reference(_) | client::Error::Unreadable(_), _) => {
            Error::Fatal(format!("the registry: {error}"))
        }
        (_, Some(409)) if error.to_string().contains("property-missing-in-open-model") => {
            Error::Fatal(format!(
                "the registry refuses a new field in an open JSON Schema. Set \
             value.converter.object.additional.properties=false (key.converter for a key), set the subject's \
             compatibility level to NONE, and restart the task. Restore the level after the next record. {error}"
            ))
        }
        (_, Some(409)) => Error::Fatal(format!(
            "the registry refuses the schema: {error}. Make the schema compatible, or change the subject's \
             compatibility level, and restart the task"
        )),
        (_, Some(401 | 403)) => {
            Error::Fatal(format!("the registry refuses the credentials ({}): {error}", LOGIN.name))
        }
        (_, None | Some(408 | 429 | 500..)) => {
            Error::Retriable(format!("the registry is not available: {error}"))
        }
        _ => Error::Fatal(format!("the registry: {error}")),
    }
}

impl Registered {
    pub fn new(settings: &Settings) -> Result<Self, Vec<Problem>> {
        Self::with_options(settings, settings::options(settings, false))
    }

    pub(super) fn with_options(settings: &Settings, options: Options) -> Result<Self, Vec<Problem>> {
        let own =
            Settings(settings.0.clone().into_iter().chain(settings.below("schema.registry.").0).collect());
        let tls = klamm_auth::client_tls::config(&own.0, klamm_world::real::world().disk.as_ref())
            .map_err(|reason| vec![Problem::error("schema.registry.ssl", reason)])?;
        let secret = |key| own.get(key).filter(|text| !text.is_empty()).map(str::to_owned);
        let credentials = secret(&TOKEN).map(Credentials::Bearer).or(secret(&LOGIN).map(Credentials::Basic));
        let http = Http::new(settings.text(&URL), tls, credentials.as_ref(), IDLE_MAX)
            .map_err(|error| vec![Problem::error(URL.name, error.to_string())])?;
        let login = registry_login::parse(&own.0)
            .map_err(|reason| vec![Problem::error(registry_login::TOKEN_URL, reason)])?;
        let inner = Verified(http.with_token_of(&klamm_world::real::world(), login));
        Ok(Self {
            registry: Registry(Confined { inner, prefix: settings.text(&SUBJECT_PREFIX).to_owned() }),
            options,
            codecs: Decoder::default(),
            known_topics: BTreeSet::new(),
        })
    }

    /// Returns what `prepare` has made of a schema, for a sink that reads the records itself.
    pub async fn find<'a, P>(
        &mut self,
        schemas: &'a mut Decoder<P>,
        topic: &str,
        part: Part,
        id: SchemaId,
        prepare: fn(&client::Definition, Result<klamm_registry_formats::Schema, client::Unreadable>) -> P,
    ) -> Result<&'a mut P> {
        let found =
            schemas.get(&mut self.registry, topic, part, id, prepare).await.or_else(none_if_invalid)?;
        if found.is_some() {
            self.trust_for(topic);
        } else if !self.known_topics.contains(topic) {
            self.require_subject(topic, part, id, "If it is right, register any schema under that subject")
                .await?;
        }
        found.ok_or_else(|| DataError(format!("the registry has no schema {id}")).into())
    }

    /// From now on, an unknown id in this topic is the fault of its record.
    pub fn trust_for(&mut self, topic: &str) {
        if !self.known_topics.contains(topic) {
            self.known_topics.insert(topic.to_owned());
        }
    }

    /// Returns the schema with this id if the subject has it. For a user without access, the subject has none.
    pub async fn version_of(
        &mut self,
        subject: &str,
        id: i32,
    ) -> Result<Option<klamm_registry_formats::Schema>> {
        // A lookup by id also finds the schemas of other subjects.
        let search = async {
            for number in self.registry.versions(subject, true).await?.into_iter().rev() {
                if let Some(version) =
                    self.registry.version(subject, number).await?.filter(|one| one.id == id)
                {
                    return Ok(Some(version.definition));
                }
            }
            Ok::<_, client::Error>(None)
        };
        let definition = match search.await {
            Ok(Some(definition)) => definition,
            Ok(None) | Err(client::Error::Refused { status: 403, .. }) => return Ok(None),
            Err(error) => return Err(classify(error)),
        };

        match self.registry.parse(subject, &definition).await.map_err(classify) {
            Err(Error::Data(_)) => Ok(None),
            parsed => parsed.map(Some),
        }
    }

    /// `has_subject` says that the schemas of a topic are in the subject with its name.
    pub(super) async fn read(
        &mut self,
        topic: &str,
        part: Part,
        has_subject: bool,
        surroundings: Surroundings<'_>,
        bytes: &[u8],
        found: &mut Distortions,
    ) -> Result<Data> {
        let header = (surroundings.header)(part.header());
        let framed = framing::read(header.as_deref(), bytes).map_err(|_| {
            DataError("the record has no schema id, so no serializer of the registry wrote it".to_owned())
        })?;
        if has_subject && !self.known_topics.contains(topic) {
            if self.look_up(topic, part, framed.id).await?.is_none() {
                let otherwise = format!(
                    "If it is right and the schemas have other subjects, set the converter's \
                     {}.subject.name.strategy to io.confluent.kafka.serializers.subject.RecordNameStrategy",
                    part.name()
                );
                self.require_subject(topic, part, framed.id, &otherwise).await?;
            }
            self.trust_for(topic);
        }

        let options = self.options;
        let codec = self.codec(topic, part, framed.id).await?;
        codec.read(&framed.payload(), options, found)
    }

    /// An unknown id is the fault of the record only in a registry that knows the topic. Another one is the wrong
    /// registry, or has not got its schemas yet.
    async fn require_subject(
        &mut self,
        topic: &str,
        part: Part,
        id: SchemaId,
        otherwise: &str,
    ) -> Result<()> {
        let subject = part.subject(topic);
        match self.registry.versions(&subject, true).await {
            Ok(versions) if !versions.is_empty() => Ok(()),
            Err(error) if error.status() != Some(403) => Err(classify(error)),
            _ => Err(Error::Retriable(format!(
                "the registry shows neither the schema {id} nor the subject {subject}; check {}. {otherwise}",
                URL.name
            ))),
        }
    }

    pub(super) async fn codec(&mut self, topic: &str, part: Part, id: SchemaId) -> Result<&mut Codec> {
        let found = self.look_up(topic, part, id).await?;
        let codec = found.ok_or_else(|| DataError(format!("the registry has no schema {id}")))?;
        codec.as_mut().map_err(|error| DataError(format!("schema {id}: {error}")).into())
    }

    async fn look_up(
        &mut self,
        topic: &str,
        part: Part,
        id: SchemaId,
    ) -> Result<Option<&mut Result<Codec, DataError>>> {
        let options = self.options;
        let found = self.codecs.get(&mut self.registry, topic, part, id, |definition, parsed| {
            Codec::new(definition, parsed, options)
        });
        found.await.or_else(none_if_invalid)
    }
}

/// The bytes of a bad record can give an id that no schema can have.
fn none_if_invalid<T>(error: client::Error) -> Result<Option<T>> {
    if error.status() == Some(422) { Ok(None) } else { Err(classify(error)) }
}
