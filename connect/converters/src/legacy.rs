//! The mapping of 309b13e5, the last version that gave it to new subjects (docs/internals/mappings.md). It must not
//! change, because topics have keys in it. Apart from those topics, only Avro files need this module: they keep the
//! names of earlier ones.

use crate::{
    bad,
    options::{Mapping, Options},
};
use klamm_connect_api::{Error, Result};
use klamm_connect_core::DataError;
use klamm_registry_formats::{Format, Schema, framing::Part};

/// The differences from Confluent's converters. No other mapping has any of them.
#[derive(Clone, Copy, Default)]
pub struct Quirks {
    /// A character that is no ASCII letter or digit becomes `_`, whatever the settings are.
    pub has_ascii_names: bool,
    /// Nested messages, map entries and repeated records without a namespace do not keep their schema's name.
    pub generates_names: bool,
    /// Applies to the members of a JSON schema, and to the imports of Protobuf.
    pub sorts_text: bool,
    /// Parameters that begin with `avro` are not exported, and `connect.default` is not imported.
    pub omits_avro_properties: bool,
    /// In Avro only an empty array can be a default.
    pub omits_array_defaults: bool,
    /// The default of the registered schema replaces null, also in an optional field.
    pub takes_registered_defaults: bool,
    /// A record that is one Avro decimal begins with its length.
    pub prefixes_decimals: bool,
    /// JSON has the maps and unions of Kafka's `JsonConverter`, and an empty struct has `properties`.
    pub has_kafka_json: bool,
    /// A value that does not fit the registered schema is rounded, wrapped around or dropped.
    pub is_lossy: bool,
    /// A record that is one wrapper stays a struct, and an unknown enum value is its number.
    pub reads_raw_protobuf: bool,
    /// Applies to Protobuf's dates before 1582.
    pub is_gregorian: bool,
    /// Applies to the rules of a schema, and to the settings that need Java's worker.
    pub ignores_java_features: bool,
}

const QUIRKS: Quirks = Quirks {
    has_ascii_names: true,
    generates_names: true,
    sorts_text: true,
    omits_avro_properties: true,
    omits_array_defaults: true,
    takes_registered_defaults: true,
    prefixes_decimals: true,
    has_kafka_json: true,
    is_lossy: true,
    reads_raw_protobuf: true,
    is_gregorian: true,
    ignores_java_features: true,
};

impl Options {
    /// Returns what release 309b13e5 made of the same settings. It ignored most of them.
    pub fn legacy(self) -> Self {
        let Self { style, omits_metadata, marks_optional, validates, keeps_untyped_as_json, .. } = self;
        Self {
            mapping: Mapping::Legacy,
            quirks: QUIRKS,
            style,
            omits_metadata,
            marks_optional,
            validates,
            keeps_untyped_as_json,
            ..Self::default()
        }
    }
}

/// The options for the second text that a subject may have, unless the user has chosen a mapping.
pub fn rival(options: Options, part: Part) -> Option<Options> {
    (options.mapping == Mapping::Auto).then(|| match part {
        Part::Key => options.legacy(),
        // A setting such as wrapper.for.nullables must take effect for values, even if it changes their id.
        Part::Value => Options { mapping: Mapping::Legacy, quirks: QUIRKS, ..options },
    })
}

/// The options for an id that 309b13e5 may have used. A key keeps its bytes, and JSON the maps of its schema.
pub fn continued(options: Options, format: Format, part: Part) -> Options {
    let stays = !options.is_java() && (part == Part::Key || format == Format::Json);
    if stays { options.legacy() } else { options }
}

/// The text of a JSON schema has sorted members, and numbers as this library spells them.
pub fn sort_json(text: &str) -> Result<String, DataError> {
    let mut document: serde_json::Value =
        text.parse().or_else(|error| bad(format!("the schema is not valid: {error}")))?;
    document.sort_all_objects();
    Ok(document.to_string())
}

#[derive(Default)]
pub struct Lengths {
    has_warned: bool,
}

impl Lengths {
    /// A whole decimal that begins with its length is another number for Confluent, which writes one in 256 of its own
    /// with such bytes. Only a record that 309b13e5 can have produced is read with the length
    /// (docs/internals/mappings.md).
    pub fn check(
        &mut self,
        schema: Option<&Schema>,
        topic: &str,
        payload: &[u8],
        is_foreign: bool,
    ) -> Result<()> {
        const REMEDY: &str =
            "set the converter's klamm.mapping=java if Confluent's serializers write this topic, else legacy";

        let needs_look = is_foreign || !self.has_warned;
        if !needs_look || schema.and_then(|schema| schema.other_reading(payload)).is_none() {
            return Ok(());
        }
        if is_foreign {
            return Err(Error::Fatal(format!(
                "the record is one decimal whose first byte can be a length or a digit, and no native worker has \
                 produced it; {REMEDY}"
            )));
        }

        tracing::warn!(
            topic,
            "a record that is one decimal is read with a length, as an earlier Klamm wrote it; {REMEDY}"
        );
        self.has_warned = true;
        Ok(())
    }
}
