//! The classes of converters.

use crate::registry::{self, RegistryConverter};
use crate::{
    Expectation,
    json::{self, JsonConverter},
    plain::{self, Plain},
};
use async_trait::async_trait;
use bytes::Bytes;
use klamm_connect_api::{Converter, Result};
use klamm_connect_core::{
    Data, DataError, Distortions, Key, Kind, Problem, Settings, misspelled_class, nearest, resolve_class,
};
use klamm_registry_formats::Format;

pub struct Class {
    pub names: &'static [&'static str],
    pub keys: &'static [Key],
    build: Build,
}

impl Class {
    /// Reports the settings that only Java's class has.
    pub(crate) fn java_only(&self, settings: &Settings) -> Vec<Problem> {
        match self.build {
            Build::Plain(kind) if kind() == Kind::String => plain::java_only(settings),
            Build::Registry(_) => registry::settings::java_only(settings),
            _ => Vec::new(),
        }
    }

    pub(crate) fn expectation(&self, settings: &Settings) -> Expectation {
        match self.build {
            Build::Registry(_) => Expectation::SchemaId,
            Build::Json if json::needs_envelopes(settings) => Expectation::Envelope,
            Build::Json => Expectation::Json,
            Build::Plain(_) => Expectation::Scalar,
            Build::Guessing => Expectation::Unknown,
        }
    }
}

/// Returns true if any converter has the setting.
pub(crate) fn is_known(setting: &str) -> bool {
    registry::settings::is_known(setting)
        || ALL.iter().flat_map(|class| class.keys).any(|key| key.name == setting)
}

enum Build {
    Plain(fn() -> Kind),
    Guessing,
    Json,
    Registry(Format),
}

/// A converter that needs no registry.
pub(crate) trait Local: Send {
    fn encode(&mut self, data: &Data, found: &mut Distortions) -> Result<Option<Bytes>, DataError>;
    fn decode(&mut self, bytes: Option<&Bytes>, found: &mut Distortions) -> Result<Data, DataError>;
}

const fn plain(names: &'static [&'static str], kind: fn() -> Kind) -> Class {
    Class { names, keys: &[], build: Build::Plain(kind) }
}

const fn registered(names: &'static [&'static str], format: Format) -> Class {
    Class { names, keys: registry::settings::KEYS, build: Build::Registry(format) }
}

/// The first converts only headers, and the last three do not convert them.
const ALL: &[Class] = &[
    Class {
        names: &["org.apache.kafka.connect.storage.SimpleHeaderConverter"],
        keys: &[],
        build: Build::Guessing,
    },
    Class {
        keys: plain::KEYS,
        ..plain(&["org.apache.kafka.connect.storage.StringConverter"], || Kind::String)
    },
    plain(&["org.apache.kafka.connect.converters.ByteArrayConverter"], || Kind::Bytes),
    plain(&["org.apache.kafka.connect.converters.BooleanConverter"], || Kind::Boolean),
    plain(&["org.apache.kafka.connect.converters.ShortConverter"], || Kind::Int16),
    plain(&["org.apache.kafka.connect.converters.IntegerConverter"], || Kind::Int32),
    plain(&["org.apache.kafka.connect.converters.LongConverter"], || Kind::Int64),
    plain(&["org.apache.kafka.connect.converters.FloatConverter"], || Kind::Float32),
    plain(&["org.apache.kafka.connect.converters.DoubleConverter"], || Kind::Float64),
    Class { names: &["org.apache.kafka.connect.json.JsonConverter"], keys: json::KEYS, build: Build::Json },
    registered(&["io.confluent.connect.avro.AvroConverter"], Format::Avro),
    registered(&["io.confluent.connect.protobuf.ProtobufConverter"], Format::Protobuf),
    registered(&["io.confluent.connect.json.JsonSchemaConverter"], Format::Json),
];
pub const CONVERTERS: &[Class] = ALL.split_at(1).1;
pub const HEADER_CONVERTERS: &[Class] = ALL.split_at(ALL.len() - 3).0;

#[must_use]
pub fn find(class: &str) -> Option<&'static Class> {
    ALL.iter().find(|one| resolve_class(class, one.names, "Converter"))
}

/// The class of which `name` is a misspelling. Outside of Kafka's packages, another package means another class.
pub(crate) fn meant(name: &str) -> Option<&'static str> {
    let names = || ALL.iter().flat_map(|class| class.names).copied().filter(|one| *one != name);
    let has_same_end = |one: &&str| one.rsplit('.').next() == name.rsplit('.').next();
    let misplaced = names().find(has_same_end).filter(|_| name.starts_with("org.apache.kafka.connect."));
    let misspelled = || misspelled_class(name, names(), "Converter").filter(|_| find(name).is_none());
    misplaced.or_else(|| nearest(name, names())).or_else(misspelled)
}

/// A problem with the class has an empty key.
fn checked(
    name: &str,
    classes: &'static [Class],
    settings: &Settings,
) -> Result<&'static Class, Vec<Problem>> {
    let Some(class) = classes.iter().find(|one| resolve_class(name, one.names, "Converter")) else {
        let message = match meant(name) {
            Some(meant) => format!("is unknown; did you mean {meant}?"),
            None => format!("only Java's worker can have the class {name} here"),
        };
        return Err(vec![Problem::error("", message)]);
    };

    let mut problems = class.java_only(settings);
    problems.retain(Problem::is_java_only);
    if problems.is_empty() {
        problems = settings.check(class.keys);
    }
    if problems.is_empty() { Ok(class) } else { Err(problems) }
}

fn local(class: &Class, settings: &Settings, is_key: bool) -> Result<HeaderConverter, Vec<Problem>> {
    let local: Box<dyn Local> = match class.build {
        Build::Plain(kind) => Box::new(Plain::new(kind(), settings)),
        Build::Json => Box::new(JsonConverter::new(settings, is_key).map_err(|problem| vec![problem])?),
        _ => Box::new(plain::Guessing),
    };
    Ok(HeaderConverter { local, distortions: Distortions::default() })
}

/// `settings` are those below `key.converter.` or `value.converter.`.
pub fn converter(class: &str, settings: &Settings, is_key: bool) -> Result<Box<dyn Converter>, Vec<Problem>> {
    let class = checked(class, CONVERTERS, settings)?;
    match class.build {
        Build::Registry(format) => Ok(Box::new(RegistryConverter::new(format, settings, is_key)?)),
        _ => Ok(Box::new(local(class, settings, is_key)?)),
    }
}

pub struct HeaderConverter {
    local: Box<dyn Local>,
    distortions: Distortions,
}

impl HeaderConverter {
    pub fn new(class: &str, settings: &Settings) -> Result<Self, Vec<Problem>> {
        local(checked(class, HEADER_CONVERTERS, settings)?, settings, false)
    }

    pub fn encode(&mut self, data: &Data) -> Result<Option<Bytes>, DataError> {
        self.distortions.0.clear();
        self.local.encode(data, &mut self.distortions)
    }

    pub fn decode(&mut self, bytes: Option<&Bytes>) -> Result<Data, DataError> {
        self.distortions.0.clear();
        self.local.decode(bytes, &mut self.distortions)
    }
}

/// Each converter of headers also converts keys and values.
#[async_trait]
impl Converter for HeaderConverter {
    fn take_distortions(&mut self) -> Distortions {
        std::mem::take(&mut self.distortions)
    }

    async fn encode(&mut self, _topic: &str, data: &Data) -> Result<Option<Bytes>> {
        Ok(HeaderConverter::encode(self, data)?)
    }

    async fn decode(&mut self, _topic: &str, bytes: Option<&Bytes>) -> Result<Data> {
        Ok(HeaderConverter::decode(self, bytes)?)
    }
}
