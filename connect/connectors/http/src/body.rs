//! The body of a request.

use crate::keys;
use bytes::Bytes;
use klamm_connect_converters::json::{self, Style};
use klamm_connect_core::{Data, DataError, Key, Problem, Settings, Value, java};
use klamm_pattern::{MissingGroup, Pattern, Profile, Refusal, Replacement, Scope};

const JSON: &str = "application/json";
const TEXT: &str = "text/plain; charset=UTF-8";
const BINARY: &str = "application/octet-stream";

#[derive(Clone, Copy, PartialEq, Eq)]
enum Format {
    /// Strings and bytes stay as they are, and other values become JSON.
    Natural,
    /// Java's `toString`, as in `Struct{id=1}`. The regular expressions for Confluent's connector expect it.
    Java,
    Json,
}

/// The value of one record.
pub struct Content {
    bytes: Bytes,
    media_type: &'static str,
}

pub struct Bodies {
    format: Format,
    style: Style,
    replacements: Vec<Replacement>,
    /// The prefix, the separator and the suffix, if the user has set one of them.
    frame: Option<[String; 3]>,
    /// JSON without a frame is in an array.
    has_arrays: bool,
}

impl Bodies {
    pub fn new(settings: &Settings) -> Result<Self, Problem> {
        let replacements = replacements(settings)?;
        let format = match settings.choice(&keys::FORMAT) {
            "json" => Format::Json,
            "" if replacements.is_empty() => Format::Natural,
            _ => Format::Java,
        };

        // Kafka trims settings, which would leave nothing of a line end.
        let given = |key: &Key| {
            let text = settings.0.get(key.name)?;
            Some(if text.trim().is_empty() { text.as_str() } else { text.trim() })
                .filter(|text| !text.is_empty())
        };
        let separator =
            given(&keys::SEPARATOR).or(given(&keys::MISSPELLED_SEPARATOR)).filter(|text| *text != ",");
        let (prefix, suffix) = (given(&keys::PREFIX), given(&keys::SUFFIX));
        let frame = prefix.or(separator).or(suffix).map(|_| {
            [prefix.unwrap_or_default(), separator.unwrap_or(","), suffix.unwrap_or_default()]
                .map(str::to_owned)
        });

        let has_batches = settings.number(&keys::BATCH_SIZE) > 1;
        let has_arrays = if format == Format::Json { settings.flag(&keys::AS_ARRAY) } else { has_batches };
        if format == Format::Json && (frame.is_some() || !replacements.is_empty()) {
            let message = "cannot be json with batch.prefix, batch.separator, batch.suffix or regex.patterns";
            return Err(Problem::error(keys::FORMAT.name, message));
        }
        if has_batches && !has_arrays {
            return Err(Problem::error(keys::AS_ARRAY.name, "can be false only if batch.max.size is 1"));
        }

        let style =
            Style { numeric_decimals: settings.choice(&keys::DECIMALS) == "NUMERIC", ..Style::default() };
        Ok(Self { format, style, replacements, frame, has_arrays })
    }

    pub fn content(&self, data: &Data) -> Result<Content, DataError> {
        let (bytes, media_type) = match (self.format, &data.value) {
            (Format::Natural | Format::Java, Value::Bytes(bytes)) if self.replacements.is_empty() => {
                (bytes.clone(), BINARY)
            }
            (Format::Java, value) | (Format::Natural, value @ Value::String(_)) => {
                let replace = |text: String, one: &Replacement| one.apply(&text);
                let text = self.replacements.iter().try_fold(java::text(value), replace);
                let refusal =
                    |_| DataError(format!("{} takes too many steps for the value", keys::PATTERNS.name));
                (text.map_err(refusal)?.into(), TEXT)
            }
            (Format::Natural | Format::Json, _) => {
                let mut out = Vec::new();
                json::write(data, self.style, &mut out)?;
                (out.into(), JSON)
            }
        };
        Ok(Content { bytes, media_type })
    }

    /// Returns the body and its default `Content-Type`.
    pub fn join(&self, contents: &[Content]) -> (Bytes, &'static str) {
        let is_json = contents.iter().all(|content| content.media_type == JSON);
        let ([prefix, separator, suffix], media_type) = match (&self.frame, contents) {
            (Some(frame), _) => (frame.each_ref().map(String::as_str), TEXT),
            _ if is_json && self.has_arrays => (["[", ",", "]"], JSON),
            (None, [only]) => return (only.bytes.clone(), only.media_type),
            (None, _) => (["", ",", ""], TEXT),
        };

        let parts: Vec<&[u8]> = contents.iter().map(|content| &content.bytes[..]).collect();
        let joined = parts.join(separator.as_bytes());
        ([prefix.as_bytes(), &joined, suffix.as_bytes()].concat().into(), media_type)
    }
}

fn replacements(settings: &Settings) -> Result<Vec<Replacement>, Problem> {
    let (patterns, texts) = (settings.text(&keys::PATTERNS), settings.text(&keys::REPLACEMENTS));
    if patterns.is_empty() {
        return Ok(Vec::new());
    }
    if texts.contains("${key}") || texts.contains("${topic}") {
        return Err(Problem::feature_needs_java(keys::REPLACEMENTS.name, "${key} or ${topic} in it"));
    }

    let separator = settings.text(&keys::PATTERN_SEPARATOR);
    if patterns.split(separator).count() != texts.split(separator).count() {
        return Err(Problem::error(keys::REPLACEMENTS.name, "needs one text for each of regex.patterns"));
    }

    let build = |(pattern, text): (&str, &str)| {
        Replacement::new(Pattern::new(pattern, Profile::CONNECT)?, text, Scope::All, MissingGroup::Refused)
    };
    let all: Result<_, Refusal> = patterns.split(separator).zip(texts.split(separator)).map(build).collect();
    all.map_err(|refusal| match refusal {
        Refusal::NeedsJava(feature) => Problem::feature_needs_java(keys::PATTERNS.name, feature),
        Refusal::Invalid(_) => Problem::error(keys::PATTERNS.name, refusal.to_string()),
        Refusal::InvalidReplacement(_) => Problem::error(keys::REPLACEMENTS.name, refusal.to_string()),
    })
}
