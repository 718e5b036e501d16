//! Definitions of settings, and their values.

use std::{collections::BTreeMap, fmt, time::Duration};

pub type Properties = BTreeMap<String, String>;

/// The definition of a setting. Its default stands only here.
#[derive(Clone, Copy, Debug)]
pub struct Key {
    pub name: &'static str,
    pub kind: Type,
    pub default: Fallback,
    pub doc: &'static str,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Type {
    Boolean,
    /// The least and the greatest value.
    Int(i64, i64),
    Long(i64, i64),
    Double,
    String,
    /// One of these words, in any case.
    Choice(&'static [&'static str]),
    /// Separated by commas.
    List,
    Class,
    /// Its value appears in no message.
    Password,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Fallback {
    Required,
    None,
    Value(&'static str),
}

impl Key {
    #[must_use]
    pub const fn required(name: &'static str, kind: Type, doc: &'static str) -> Self {
        Self { name, kind, default: Fallback::Required, doc }
    }

    #[must_use]
    pub const fn optional(name: &'static str, kind: Type, doc: &'static str) -> Self {
        Self { name, kind, default: Fallback::None, doc }
    }

    #[must_use]
    pub const fn new(name: &'static str, kind: Type, default: &'static str, doc: &'static str) -> Self {
        Self { name, kind, default: Fallback::Value(default), doc }
    }

    /// Says what is wrong with a value, without repeating it.
    fn refusal(&self, value: &str) -> Option<String> {
        let one_of = |words: &[&str]| {
            let is_known = words.iter().any(|word| word.eq_ignore_ascii_case(value));
            (!is_known).then(|| format!("must be one of: {}", words.join(", ")))
        };
        match self.kind {
            Type::Boolean => one_of(&["true", "false"]),
            Type::Choice(words) => one_of(words),
            Type::Int(least, most) | Type::Long(least, most) => {
                let fits = value.parse().is_ok_and(|number: i64| (least..=most).contains(&number));
                (!fits).then(|| format!("must be a whole number from {least} to {most}"))
            }
            Type::Double => value.parse::<f64>().is_err().then(|| "must be a number".to_owned()),
            Type::String | Type::List | Type::Class | Type::Password => None,
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Severity {
    /// The connector does not start.
    Error,
    Warning,
    /// A warning that the other system cannot be used now. The connector starts, and waits for it.
    Outage,
}

/// Shown as `key: message`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Problem {
    pub severity: Severity,
    pub key: String,
    pub message: String,
}

impl Problem {
    #[must_use]
    pub fn error(key: impl Into<String>, message: impl Into<String>) -> Self {
        Self { severity: Severity::Error, key: key.into(), message: message.into() }
    }

    #[must_use]
    pub fn warning(key: impl Into<String>, message: impl Into<String>) -> Self {
        Self { severity: Severity::Warning, ..Self::error(key, message) }
    }

    #[must_use]
    pub fn outage(key: impl Into<String>, message: impl Into<String>) -> Self {
        Self { severity: Severity::Outage, ..Self::error(key, message) }
    }
}

impl fmt::Display for Problem {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.key, self.message)
    }
}

/// The settings of a connector, task, converter or transformation. The getters take the default for a value that
/// [`Settings::check`] refuses, so that further checks can run on the same settings.
#[derive(Clone, Default, PartialEq, Eq)]
pub struct Settings(pub Properties);

impl Settings {
    /// Reports missing settings, and values that do not have their type.
    #[must_use]
    pub fn check(&self, keys: &[Key]) -> Vec<Problem> {
        let problem = |key: &Key| match self.given(key) {
            Some(value) => key.refusal(value),
            None if key.default == Fallback::Required => Some(format!("is missing. {}", key.doc)),
            None => None,
        };
        keys.iter().filter_map(|key| Some(Problem::error(key.name, problem(key)?))).collect()
    }

    /// Kafka trims all values.
    #[must_use]
    pub fn given(&self, key: &Key) -> Option<&str> {
        self.0.get(key.name).map(|value| value.trim())
    }

    #[must_use]
    pub fn get(&self, key: &Key) -> Option<&str> {
        self.given(key).filter(|value| key.refusal(value).is_none()).or(match key.default {
            Fallback::Value(default) => Some(default),
            Fallback::Required | Fallback::None => None,
        })
    }

    /// Empty if it has no value.
    #[must_use]
    pub fn text(&self, key: &Key) -> &str {
        self.get(key).unwrap_or_default()
    }

    /// The word as the definition spells it.
    #[must_use]
    pub fn choice(&self, key: &Key) -> &'static str {
        let words = if let Type::Choice(words) = key.kind { words } else { &[] };
        words.iter().find(|word| word.eq_ignore_ascii_case(self.text(key))).copied().unwrap_or_default()
    }

    #[must_use]
    pub fn flag(&self, key: &Key) -> bool {
        self.text(key).eq_ignore_ascii_case("true")
    }

    /// 0 if it has no value.
    #[must_use]
    pub fn number(&self, key: &Key) -> i64 {
        self.text(key).parse().unwrap_or(0)
    }

    /// Zero for a negative value.
    #[must_use]
    pub fn millis(&self, key: &Key) -> Duration {
        Duration::from_millis(u64::try_from(self.number(key)).unwrap_or(0))
    }

    #[must_use]
    pub fn list(&self, key: &Key) -> Vec<&str> {
        self.text(key).split(',').map(str::trim).filter(|item| !item.is_empty()).collect()
    }

    /// The settings whose names begin with `prefix`, without it.
    #[must_use]
    pub fn below(&self, prefix: &str) -> Self {
        let strip =
            |(name, value): (&String, &String)| Some((name.strip_prefix(prefix)?.to_owned(), value.clone()));
        Self(self.0.iter().filter_map(strip).collect())
    }
}

/// Any value may be a secret.
impl fmt::Debug for Settings {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_set().entries(self.0.keys()).finish()
    }
}

impl<const N: usize> From<[(&str, &str); N]> for Settings {
    fn from(pairs: [(&str, &str); N]) -> Self {
        Self(pairs.into_iter().map(|(name, value)| (name.to_owned(), value.to_owned())).collect())
    }
}
