//! The connection to the registry, and the schemas that came from it.

use super::{
    CACHE_MAX, LOGIN, TOKEN, URL,
    codec::{Codec, Options},
};
use bytes::Bytes;
use klamm_connect_api::{Error, Result};
use klamm_connect_core::{Data, DataError, Problem, Settings};
use klamm_registry_client::{self as client, Credentials, Http, Registry};
use klamm_registry_formats::framing::{self, SchemaId};
use std::{collections::HashMap, time::Duration};

const IDLE_MAX: Duration = Duration::from_secs(30);

/// Reads records of all three formats by the id of their schema.
pub struct Registered {
    pub(super) registry: Registry<Http>,
    pub(super) options: Options,
    codecs: HashMap<SchemaId, Result<Codec, DataError>>,
}

/// Only an answer about the schema itself makes a record bad. Otherwise `errors.tolerance=all` would skip all records
/// during an outage, or while the login is wrong.
pub(super) fn classify(error: client::Error) -> Error {
    match (&error, error.status()) {
        (client::Error::Reference(_), _) | (_, Some(404 | 409 | 422)) => {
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
        let own =
            Settings(settings.0.clone().into_iter().chain(settings.below("schema.registry.").0).collect());
        let tls = klamm_auth::client_tls::config(&own.0, klamm_world::real::world().disk.as_ref())
            .map_err(|reason| vec![Problem::error("schema.registry.ssl", reason)])?;
        let secret = |key| own.get(key).filter(|text| !text.is_empty()).map(str::to_owned);
        let credentials = secret(&TOKEN).map(Credentials::Bearer).or(secret(&LOGIN).map(Credentials::Basic));
        let http = Http::new(settings.text(&URL), tls, credentials.as_ref(), IDLE_MAX)
            .map_err(|error| vec![Problem::error(URL.name, error.to_string())])?;
        Ok(Self { registry: Registry(http), options: Options::of(settings), codecs: HashMap::new() })
    }

    pub async fn decode(&mut self, bytes: &Bytes) -> Result<Data> {
        let framed = framing::read(None, bytes).map_err(|_| {
            DataError("the record has no schema id, so no serializer of the registry wrote it".to_owned())
        })?;
        let options = self.options;
        Ok(self.codec(framed.id).await?.read(&framed.payload(), options)?)
    }

    pub(super) async fn codec(&mut self, id: SchemaId) -> Result<&mut Codec> {
        if !self.codecs.contains_key(&id) {
            let codec = self.fetch(id).await?;
            if self.codecs.len() >= CACHE_MAX {
                self.codecs.clear();
            }
            self.codecs.insert(id, codec);
        }
        let codec = self.codecs.get_mut(&id).expect("it was there or was just inserted");
        codec.as_mut().map_err(|error| DataError(format!("schema {id}: {error}")).into())
    }

    async fn fetch(&mut self, id: SchemaId) -> Result<Result<Codec, DataError>> {
        let definition = match id {
            SchemaId::Id(id) => self.registry.by_id(id, None).await,
            SchemaId::Guid(_) => self.registry.by_guid(&id.to_string()).await,
        };
        let definition = definition
            .map_err(classify)?
            .ok_or_else(|| DataError(format!("the registry has no schema {id}")))?;
        let imports = self.registry.imports("", &definition).await.map_err(classify)?;
        Ok(Codec::new(definition.format(), &definition.schema, &imports, self.options))
    }
}
