//! The names of subjects and contexts.

use crate::{Code, Error};
use serde::{Deserialize, Serialize};
use std::{fmt, sync::Arc};

pub const DEFAULT_CONTEXT: &str = ".";

/// Its settings and its mode are the defaults of all contexts.
const GLOBAL_CONTEXT: &str = ".__GLOBAL";

/// The longest name, with its context. Record names and paths of Protobuf files are longer than names of topics.
const NAME_BYTES_MAX: usize = 1024;

/// A subject: `orders-value` in the default context, `:.test:orders-value` in another one.
///
/// Settings and modes also belong to names without a subject: `:.test:` is a context, and the empty name is the whole
/// registry.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(from = "String", into = "String")]
pub struct Subject(Arc<str>);

impl Subject {
    /// Reads a name. One without a context of its own belongs to `context`.
    pub fn within(context: &str, text: &str) -> Self {
        let (context, name) = split(text).unwrap_or((context, text));
        Self(if context == DEFAULT_CONTEXT { name.into() } else { format!(":{context}:{name}").into() })
    }

    pub fn as_str(&self) -> &str {
        &self.0
    }

    pub fn context(&self) -> &str {
        split(&self.0).map_or(DEFAULT_CONTEXT, |(context, _)| context)
    }

    /// The name without the context.
    pub fn name(&self) -> &str {
        split(&self.0).map_or(&self.0, |(_, name)| name)
    }

    /// The topic whose ACLs apply.
    pub fn topic(&self) -> &str {
        let name = self.name();
        name.strip_suffix("-value").or_else(|| name.strip_suffix("-key")).unwrap_or(name)
    }

    /// The names whose settings apply, from the most specific one.
    pub fn scopes(&self) -> [Self; 4] {
        let global = Self::within(GLOBAL_CONTEXT, "");
        let registry = if self.is_global() { global.clone() } else { Self::default() };
        [self.clone(), Self::within(self.context(), ""), registry, global]
    }

    fn is_global(&self) -> bool {
        self.context() == GLOBAL_CONTEXT && self.name().is_empty()
    }

    /// Returns true if `other` is this subject, or belongs to this context or registry.
    pub fn contains(&self, other: &Self) -> bool {
        self.0.is_empty()
            || self.is_global()
            || self == other
            || self.name().is_empty() && self.context() == other.context()
    }

    /// Refuses a name under which nothing new may be stored.
    pub fn check(&self) -> Result<(), Error> {
        let reason = if self.0.len() > NAME_BYTES_MAX {
            format!("it has more than {NAME_BYTES_MAX} bytes")
        } else if self.0.chars().any(char::is_control) {
            "it has a control character".to_owned()
        } else if self.name() == "*" || self.name().starts_with(":*:") {
            "* stands for all subjects or contexts".to_owned()
        } else if self.name().starts_with(":.") {
            "it has two contexts".to_owned()
        } else {
            return Ok(());
        };
        Err(Code::InvalidSubject.because(format!("The name of the subject is invalid: {reason}.")))
    }

    pub fn not_found(&self) -> Error {
        Code::SubjectNotFound.because(format!("Subject '{self}' not found."))
    }
}

/// Returns the context and the rest, if the text begins with a context.
fn split(text: &str) -> Option<(&str, &str)> {
    let rest = text.strip_prefix(':').filter(|rest| rest.starts_with('.'))?;
    Some(rest.split_once(':').unwrap_or((rest, "")))
}

impl From<String> for Subject {
    fn from(text: String) -> Self {
        Self::within(DEFAULT_CONTEXT, &text)
    }
}

impl From<Subject> for String {
    fn from(subject: Subject) -> Self {
        subject.as_str().to_owned()
    }
}

impl fmt::Display for Subject {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_has_a_context_and_a_topic() {
        for (within, text, expected) in [
            (".", "a-value", ["a-value", ".", "a"]),
            (".", ":.:a-key", ["a-key", ".", "a"]),
            (".", ":.x:a-key-value", [":.x:a-key-value", ".x", "a-key"]),
            (".x", "shop.Order", [":.x:shop.Order", ".x", "shop.Order"]),
            (".x", ":.:a", ["a", ".", "a"]),
            (".", ":.x", [":.x:", ".x", ""]),
            (".", ":a:b", [":a:b", ".", ":a:b"]),
        ] {
            let subject = Subject::within(within, text);
            assert_eq!([subject.as_str(), subject.context(), subject.topic()], expected);
        }
    }
}
