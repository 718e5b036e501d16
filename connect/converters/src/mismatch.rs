//! Recognises a record in another format than its converter reads, and names the converter that fits.

use crate::{find, json};
use klamm_connect_core::{DataError, Settings};
use klamm_records::Record;
use klamm_registry_formats::{
    framing::{self, Part},
    json::Json,
};

const ADVICE: &str = "If the whole topic is like that, set ";

/// The format that a converter reads.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Expectation {
    SchemaId,
    /// JSON with `schema` and `payload`.
    Envelope,
    Json,
    /// Strings, bytes and numbers have no form that proves a mistake, and no fields.
    Scalar,
    Unknown,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Format {
    SchemaId,
    Envelope,
    PlainJson,
    Text,
}

/// A key or a value that its converter certainly rejects.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Mismatch {
    part: Part,
    found: Format,
}

impl Expectation {
    /// `settings` are those below `key.converter.` or `value.converter.`.
    #[must_use]
    pub fn of(class: &str, settings: &Settings) -> Self {
        find(class).map_or(Self::Unknown, |class| class.expectation(settings))
    }

    /// Returns `None` also for null, and for damaged or unknown bytes, which no other converter would read.
    #[must_use]
    pub fn mismatch(self, part: Part, record: &Record) -> Option<Mismatch> {
        let bytes = if part == Part::Key { record.key.as_deref() } else { record.value.as_deref() }?;
        let headers = record.headers.iter().map(|header| (&header.key[..], header.value.as_deref()));
        let has_schema_id = framing::find(part, headers, bytes).is_some();
        let parsed = json::parse(bytes).ok();
        let is_envelope = parsed.as_ref().is_some_and(|json| {
            json.members().len() == 2 && json.get("schema").is_some() && json.get("payload").is_some()
        });

        let fits = match self {
            Self::SchemaId => has_schema_id,
            Self::Envelope => is_envelope,
            Self::Json => parsed.is_some(),
            Self::Scalar | Self::Unknown => true,
        };
        let found = match parsed {
            _ if fits => return None,
            _ if has_schema_id => Format::SchemaId,
            _ if is_envelope => Format::Envelope,
            Some(Json::Object(_) | Json::Array(_) | Json::String(_)) => Format::PlainJson,
            // The keys `42` and `a42` have the same writer.
            _ => is_text(bytes).then_some(Format::Text)?,
        };
        Some(Mismatch { part, found })
    }
}

/// Broken JSON is no text.
fn is_text(bytes: &[u8]) -> bool {
    str::from_utf8(bytes).is_ok_and(|text| {
        !text.trim_start().starts_with(['{', '['])
            && !text.contains(|letter: char| letter.is_control() && !letter.is_whitespace())
    })
}

impl Mismatch {
    #[must_use]
    pub fn is_text(self) -> bool {
        self.found == Format::Text
    }

    #[must_use]
    pub fn is_plain_json(self) -> bool {
        self.found == Format::PlainJson
    }

    /// Continues "the value is …".
    #[must_use]
    pub fn format(self) -> &'static str {
        match self.found {
            Format::SchemaId => "Avro, Protobuf or JSON Schema with a schema id of the registry",
            Format::Envelope => "JSON with \"schema\" and \"payload\"",
            Format::PlainJson => "plain JSON",
            Format::Text => "plain text",
        }
    }

    /// Returns the settings that read it. Each of the registry's converters reads all three formats.
    #[must_use]
    pub fn remedy(self) -> String {
        const JSON: &str = "org.apache.kafka.connect.json.JsonConverter";
        let key = format!("{}.converter", self.part.name());

        match self.found {
            Format::SchemaId => {
                format!("{key}=io.confluent.connect.avro.AvroConverter and {key}.schema.registry.url")
            }
            Format::Envelope => format!("{key}={JSON} and {key}.schemas.enable=true"),
            Format::PlainJson => format!("{key}={JSON} and {key}.schemas.enable=false"),
            Format::Text => format!("{key}=org.apache.kafka.connect.storage.StringConverter"),
        }
    }

    /// Adds the remedy to the converter's error.
    #[must_use]
    pub fn explain(self, error: &DataError) -> DataError {
        DataError(match (self.part, self.found) {
            // Such a value is mostly a stray one in a topic of another format, and is best skipped.
            (Part::Value, Format::Text) => format!("{error}. Only StringConverter reads plain text"),
            (part, _) => {
                format!("{error}. The {} is {}. {ADVICE}{}", part.name(), self.format(), self.remedy())
            }
        })
    }
}

/// Returns true if the remedy for the error is another converter.
#[must_use]
pub fn names_converter(error: &DataError) -> bool {
    error.0.contains(ADVICE)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::converter;
    use bytes::Bytes;
    use klamm_types::{Offset, Wall};

    const AVRO: &[u8] = b"\0\0\0\0\x07\x02";
    const ENVELOPE: &[u8] = br#"{"schema":{"type":"int8"},"payload":1}"#;
    const PLAIN: &[u8] = br#"{"id":1}"#;

    #[tokio::test]
    async fn only_a_record_that_the_converter_rejects_names_another() {
        let plain = [("schemas.enable", "false")];
        let fixed = [("schema.content", r#"{"type":"int8"}"#)];
        let registry = [("schema.registry.url", "http://127.0.0.1:1")];
        let envelopes = [("schemas.enable", "true")];

        for (class, own, bytes, expected) in [
            ("Json", envelopes, AVRO, Some("AvroConverter")),
            ("Json", envelopes, PLAIN, Some("schemas.enable=false")),
            ("Json", envelopes, &b"42"[..], Some("StringConverter")),
            ("Json", envelopes, ENVELOPE, None),
            ("Json", envelopes, &b"{broken"[..], None),
            ("Json", plain, AVRO, Some("AvroConverter")),
            ("Json", plain, &b"ann"[..], Some("StringConverter")),
            ("Json", plain, &b"42"[..], None),
            ("Json", plain, ENVELOPE, None),
            ("Json", fixed, &b"1"[..], None),
            ("Avro", registry, PLAIN, Some("schemas.enable=false")),
            ("Protobuf", registry, ENVELOPE, Some("schemas.enable=true")),
            ("Avro", registry, AVRO, None),
            ("Avro", registry, &b"\0\0\0\x01"[..], None),
            ("String", plain, AVRO, None),
        ] {
            let (settings, bytes) = (Settings::from(own), Bytes::from_static(bytes));
            let value = Some(bytes.clone());
            let record =
                Record { offset: Offset(0), timestamp: Wall(0), key: None, value, headers: Vec::new() };
            let remedy =
                Expectation::of(class, &settings).mismatch(Part::Value, &record).map(Mismatch::remedy);

            assert_eq!(remedy.is_some(), expected.is_some(), "{class} {bytes:?}");
            if let Some((remedy, expected)) = remedy.zip(expected) {
                assert!(remedy.contains(expected), "{remedy}");
                assert!(converter(class, &settings, false).unwrap().decode("t", Some(&bytes)).await.is_err());
            }
        }
    }
}
