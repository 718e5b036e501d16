//! The documents of the REST API.

use std::collections::BTreeMap;

use klamm_registry_formats::{Import, Schema};
use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::Unreadable;

/// The number that stands for the latest version of a subject.
pub const LATEST: i32 = -1;

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Definition {
    pub schema: String,
    /// `None` is Avro.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub schema_type: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub references: Option<Vec<Reference>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub metadata: Option<Value>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub rule_set: Option<Value>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Reference {
    pub name: String,
    pub subject: String,
    pub version: i32,
}

/// A version of a subject.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Registered {
    pub subject: String,
    pub version: i32,
    pub id: i32,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub guid: Option<String>,
    #[serde(flatten)]
    pub definition: Definition,
}

impl Definition {
    /// `imports` is the answer of [`crate::Registry::imports`].
    pub fn parse(&self, imports: &BTreeMap<String, String>) -> Result<Schema, Unreadable> {
        let imports: Vec<Import<'_>> = imports.iter().map(|(name, text)| Import { name, text }).collect();
        Ok(Schema::parse(self.format().parse()?, &self.schema, &imports)?)
    }

    pub fn format(&self) -> &str {
        self.schema_type.as_deref().unwrap_or("AVRO")
    }
}

impl Reference {
    /// A reference without a context is in the context of the subject that has it.
    pub fn subject_from(&self, referrer: &str) -> String {
        if self.subject.starts_with(":.") {
            self.subject.clone()
        } else {
            [context_of(referrer), &self.subject].concat()
        }
    }
}

/// Returns the prefix `:.name:` of a subject, or nothing in the default context.
pub fn context_of(subject: &str) -> &str {
    let end = subject.strip_prefix(":.").and_then(|rest| rest.find(':')).filter(|end| *end > 0);
    end.map_or("", |end| &subject[..end + 3])
}
