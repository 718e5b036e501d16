//! The query and the body of a request.

use crate::{
    Code, Error,
    config::{Config, Mode},
    query::{Filter, Options, view::Shape},
    resolve::Submission,
    store::Wanted,
    subject::{DEFAULT_CONTEXT, Subject},
};
use klamm_registry_formats::Level;
use klamm_types::decode_text;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};
use std::borrow::Cow;

/// Metadata and rules must stay readable within the JSON of records and of forwarded commands, which adds levels.
const DEPTH_MAX: usize = 32;

pub struct Parameters<'a> {
    pairs: Vec<(Cow<'a, str>, Cow<'a, str>)>,
    body: &'a [u8],
    /// The context of names that have none.
    pub context: String,
}

impl<'a> Parameters<'a> {
    pub fn new(query: &'a str, body: &'a [u8]) -> Self {
        Self {
            pairs: form_urlencoded::parse(query.as_bytes()).collect(),
            body,
            context: DEFAULT_CONTEXT.to_owned(),
        }
    }

    fn all(&self, name: &str) -> impl Iterator<Item = &str> {
        self.pairs.iter().filter(move |(key, _)| key == name).map(|(_, value)| &**value)
    }

    pub fn text(&self, name: &str) -> Option<&str> {
        self.all(name).next()
    }

    /// Python sends `True`.
    pub fn flag(&self, name: &str) -> bool {
        self.text(name).is_some_and(|value| value.eq_ignore_ascii_case("true"))
    }

    /// A negative number stands for the default.
    fn count(&self, name: &str) -> Result<Option<usize>, Error> {
        let number = self.text(name).map(str::parse::<i64>).transpose();
        let number =
            number.map_err(|_| Code::BadRequest.because(format!("{name} must be a whole number.")))?;
        Ok(number.and_then(|number| number.try_into().ok()))
    }

    /// An answer that ignored one of these parameters would be wrong.
    pub fn refuse_unsupported(&self) -> Result<(), Error> {
        let flag = ["deletedAsNegative", "recursive"].into_iter().find(|name| self.flag(name));
        let filter = self.text("ruleType").filter(|text| !text.is_empty()).map(|_| "ruleType");
        flag.or(filter).map_or(Ok(()), |name| Err(unsupported(name)))
    }

    pub fn subject(&self, name: &str) -> Subject {
        Subject::within(&self.context, name)
    }

    pub fn options(&self, bare: bool) -> Result<Options, Error> {
        let format = self.text("format").unwrap_or_default().to_ascii_lowercase();
        Ok(Options {
            deleted: self.flag("deleted"),
            deleted_only: self.flag("deletedOnly"),
            shape: Shape { serialized: format == "serialized", resolved: format == "resolved", bare },
            with_max_id: self.flag("fetchMaxId"),
            offset: self.count("offset")?.unwrap_or(0),
            limit: self.count("limit")?,
        })
    }

    /// `default` is the prefix of a request without one. `:*:` stands for all contexts.
    pub fn filter(&self, default: &str) -> Filter {
        let prefix = self.text("subjectPrefix").unwrap_or(default);
        let name = prefix.strip_prefix(":*:");
        Filter {
            prefix: self.subject(name.unwrap_or(prefix)),
            in_all_contexts: name.is_some() && self.context == DEFAULT_CONTEXT,
            latest_only: self.flag("latestOnly"),
            with_aliases: self.flag("aliases"),
        }
    }

    pub fn properties(&self) -> Vec<(String, String)> {
        self.all("key")
            .zip(self.all("value"))
            .map(|(key, value)| (key.to_owned(), value.to_owned()))
            .collect()
    }

    fn json<T: DeserializeOwned>(&self) -> Result<T, Error> {
        let value: Value =
            serde_json::from_str(&decode_text(self.body).map_err(malformed)?).map_err(malformed)?;
        if depth(&value) > DEPTH_MAX {
            return Err(malformed(format!("it has more than {DEPTH_MAX} levels")));
        }
        serde_json::from_value(value).map_err(malformed)
    }

    pub fn submission(&self) -> Result<Box<Submission>, Error> {
        let body: Value = self.json()?;
        for name in ["schemaTagsToAdd", "schemaTagsToRemove"] {
            if body[name].as_array().is_some_and(|tags| !tags.is_empty()) {
                return Err(unsupported(name));
            }
        }

        let sent = Submission {
            normalize: self.flag("normalize"),
            ..serde_json::from_value(body).map_err(malformed)?
        };
        let lists = sent.rule_set.iter().flat_map(|set| set.values()).filter_map(Value::as_array);
        if lists.flatten().any(|rule| rule.get("name").and_then(Value::as_str).is_none_or(str::is_empty)) {
            return Err(Code::InvalidRuleSet.because("Each rule needs a name."));
        }
        Ok(Box::new(sent))
    }

    pub fn config(&self) -> Result<Box<Config>, Error> {
        let mut fields: serde_json::Map<String, Value> = self.json()?;
        for (name, only) in [("compatibilityPolicy", "STRICT"), ("validateFields", "false")] {
            let given = fields.get(name).filter(|value| !value.is_null());
            if given.is_some_and(|value| !value.to_string().trim_matches('"').eq_ignore_ascii_case(only)) {
                return Err(unsupported(&format!("{name} with another value than {only}")));
            }
        }

        let names = [fields.remove("compatibility"), fields.remove("compatibilityLevel")];
        let level = names.into_iter().flatten().find(|name| !name.is_null()).map(|name| {
            let levels = Level::ALL.map(|level| level.name()).join(", ");
            let invalid = Code::InvalidLevel
                .because(format!("Invalid compatibility level. Valid values are {levels}."));
            name.as_str().and_then(|name| name.trim().parse().ok()).ok_or(invalid)
        });
        let config = serde_json::from_value(fields.into()).map_err(malformed)?;
        Ok(Box::new(Config { compatibility_level: level.transpose()?, ..config }))
    }

    pub fn cleared_settings(&self) -> Result<Vec<String>, Error> {
        let fields: serde_json::Map<String, Value> = self.json()?;
        let names = fields.into_iter().filter(|(_, value)| value.is_null()).map(|(name, _)| name);
        Ok(names
            .map(|name| if name == "compatibility" { "compatibilityLevel".to_owned() } else { name })
            .collect())
    }

    pub fn mode(&self) -> Result<Mode, Error> {
        let name =
            self.json::<Value>()?.get("mode").and_then(Value::as_str).map(|name| name.trim().to_uppercase());
        let text = "Invalid mode. Valid values are READWRITE, READONLY, READONLY_OVERRIDE and IMPORT.";
        serde_json::from_value(json!(name)).map_err(|_| Code::InvalidMode.because(text))
    }
}

pub fn version(text: &str) -> Result<Wanted, Error> {
    match text.trim().parse() {
        Ok(number @ 1..) => Ok(Wanted::Number(number)),
        Ok(-1) => Ok(Wanted::Latest),
        _ if text.trim().eq_ignore_ascii_case("latest") => Ok(Wanted::Latest),
        _ => Err(Code::InvalidVersion.because("A version is a number from 1 to 2147483647, or latest.")),
    }
}

fn depth(value: &Value) -> usize {
    match value {
        Value::Array(items) => 1 + items.iter().map(depth).max().unwrap_or(0),
        Value::Object(fields) => 1 + fields.values().map(depth).max().unwrap_or(0),
        _ => 0,
    }
}

fn unsupported(what: &str) -> Error {
    Code::NotPermitted.because(format!("Klamm's registry does not support {what}."))
}

fn malformed(error: impl std::fmt::Display) -> Error {
    Code::BadRequest.because(format!("The body of the request is malformed: {error}"))
}
