//! `--property`: the settings of the formatter of `kafka-console-consumer`.

use super::{
    codecs::Type,
    layout::{Piece, Template},
};
use clap::ValueEnum;

/// The fields in the order of Kafka's line.
const FIELDS: [&str; 6] = ["timestamp", "partition", "offset", "headers", "key", "value"];

#[derive(Clone, Debug)]
pub enum Property {
    Print(&'static str, bool),
    KeySeparator(String),
    LineSeparator(String),
    KeyDeserializer(Type),
    ValueDeserializer(Type),
}

#[derive(Debug, thiserror::Error)]
pub enum BadProperty {
    #[error("klamm has Kafka's deserializers of numbers, text and bytes")]
    Deserializer,
    #[error(
        "klamm has print.{}, key.separator, line.separator, key.deserializer and value.deserializer; --format prints \
         other layouts",
        FIELDS.join(", print.")
    )]
    Name,
}

impl Property {
    pub fn parse(text: &str) -> Result<Self, BadProperty> {
        let (name, value) = text.split_once('=').unwrap_or((text, ""));
        if let Some(field) = FIELDS.into_iter().find(|field| name.strip_prefix("print.") == Some(*field)) {
            return Ok(Self::Print(field, value.trim().eq_ignore_ascii_case("true")));
        }

        let chosen = || Type::from_str(value.trim(), true).map_err(|_| BadProperty::Deserializer);
        match name {
            "key.separator" => Ok(Self::KeySeparator(value.to_owned())),
            "line.separator" => Ok(Self::LineSeparator(value.to_owned())),
            "key.deserializer" => Ok(Self::KeyDeserializer(chosen()?)),
            "value.deserializer" => Ok(Self::ValueDeserializer(chosen()?)),
            _ => Err(BadProperty::Name),
        }
    }
}

/// Returns `None` if a line is the value alone.
pub fn template(properties: &[Property]) -> Option<Template> {
    let mut printed = vec!["value"];
    let mut separator = "\t";
    let mut end = "\n";
    for property in properties {
        match property {
            Property::Print(field, true) => printed.push(*field),
            Property::Print(field, false) => printed.retain(|other| other != field),
            Property::KeySeparator(text) => separator = if text == r"\t" { "\t" } else { text },
            Property::LineSeparator(text) => end = text,
            Property::KeyDeserializer(_) | Property::ValueDeserializer(_) => {}
        }
    }

    let text = |text: &str| Piece::Text(text.to_owned());
    let fields = FIELDS.into_iter().filter(|field| printed.contains(field)).map(|field| match field {
        "timestamp" => vec![Piece::KafkaTime],
        "partition" => vec![text("Partition:"), Piece::Partition],
        "offset" => vec![text("Offset:"), Piece::Offset],
        "headers" => vec![Piece::KafkaHeaders],
        "key" => vec![Piece::Key],
        _ => vec![Piece::Value],
    });
    let mut pieces = fields.collect::<Vec<_>>().join(&text(separator));
    pieces.push(text(end));
    (pieces != [Piece::Value, text("\n")]).then_some(Template(pieces))
}
