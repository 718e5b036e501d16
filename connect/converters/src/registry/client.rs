//! The connection to the registry, and the schemas that came from it.

use super::{
    codec::Codec,
    settings::{self, LOGIN, TOKEN, URL},
};
use crate::options::{Mapping, Options};
use klamm_connect_api::{Error, Result, Surroundings};
use klamm_connect_core::{Data, DataError, Problem, Settings};
use klamm_registry_client::{self as client, Credentials, Decoder, Http, Registry};
use klamm_registry_formats::framing::{self, Part, SchemaId};
use std::time::Duration;

const IDLE_MAX: Duration = Duration::from_secs(30);

/// Reads records of all three formats by the id of their schema.
pub struct Registered {
    pub(super) registry: Registry<Http>,
    pub(super) options: Options,
    codecs: Decoder<Result<Codec, DataError>>,
}

/// Only an answer about the schema itself makes a record bad. Otherwise `errors.tolerance=all` would skip all records
/// during an outage, or while the login is wrong.
pub(super) fn classify(error: client::Error) -> Error {
    match (&error, error.status()) {
        (client::Error::Reference(_) | client::Error::Unreadable(_), _) | (_, Some(404 | 409 | 422)) => {
            DataError(format!("the registry: {error}")).into()
        }
        (_, Some(401 | 403)) => {
            Error::Fatal(format!("the registry refuses the login ({}): {error}", LOGIN.name))
        }
        (_, None | Some(408 | 429 | 500..)) => {
            Error::Retriable(format!("the registry is not available: {error}"))
        }
        _ => Error::Fatal(format!("the registry: {error}")),
    }
}

impl Registered {
    pub fn new(settings: &Settings) -> Result<Self, Vec<Problem>> {
        Self::with_options(settings, settings::options(settings))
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
        Ok(Self { registry: Registry(http), options, codecs: Decoder::default() })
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
        let found = schemas.get(&mut self.registry, topic, part, id, prepare).await.map_err(classify)?;
        found.ok_or_else(|| DataError(format!("the registry has no schema {id}")).into())
    }

    pub(super) async fn read(
        &mut self,
        topic: &str,
        part: Part,
        surroundings: Surroundings<'_>,
        bytes: &[u8],
    ) -> Result<Data> {
        let header = (surroundings.header)(part.header());
        let framed = framing::read(header.as_deref(), bytes).map_err(|_| {
            DataError("the record has no schema id, so no serializer of the registry wrote it".to_owned())
        })?;
        let options = self.options;
        let codec = self.codec(topic, part, framed.id).await?;
        let payload = framed.payload();

        if options.mapping == Mapping::Auto {
            codec.check_length(topic, &payload, surroundings.is_foreign)?;
        }
        codec.read(&payload, options)
    }

    pub(super) async fn codec(&mut self, topic: &str, part: Part, id: SchemaId) -> Result<&mut Codec> {
        let options = self.options;
        let found = self.codecs.get(&mut self.registry, topic, part, id, |definition, parsed| {
            Codec::new(definition, parsed, options)
        });
        let codec = found
            .await
            .map_err(classify)?
            .ok_or_else(|| DataError(format!("the registry has no schema {id}")))?;
        codec.as_mut().map_err(|error| DataError(format!("schema {id}: {error}")).into())
    }
}
