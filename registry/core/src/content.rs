//! What an id stands for: a schema with its references, metadata and rules.

use klamm_registry_formats::Format;
use md5::{Digest, Md5};
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};
use std::{
    collections::{BTreeMap, BTreeSet},
    fmt,
};

/// The property of the metadata that repeats the number of the version.
pub const VERSION_PROPERTY: &str = "confluent:version";

/// Metadata or a rule set. Clients apply them; the registry keeps them as they are.
pub type Object = Map<String, Value>;

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Reference {
    pub name: String,
    /// Without a context of its own, it is in that of the schema.
    pub subject: String,
    pub version: i32,
}

#[derive(Clone, Debug, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Content {
    #[serde(rename = "schemaType")]
    pub format: Format,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub references: Vec<Reference>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub metadata: Option<Box<Object>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub rule_set: Option<Box<Object>>,
    pub schema: String,
}

/// Names a content in all contexts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct Guid(pub [u8; 16]);

impl Content {
    /// The MD5 of everything but the format, which is also how Confluent derives a GUID. It only finds candidates:
    /// contents are compared before they share an id or a GUID.
    pub fn fingerprint(&self) -> Guid {
        let mut hash = Md5::new_with_prefix(&self.schema);
        for reference in &self.references {
            hash.update(&reference.name);
            hash.update(&reference.subject);
            hash.update(reference.version.to_be_bytes());
        }
        self.metadata.iter().chain(&self.rule_set).for_each(|object| hash_object(&mut hash, object));
        Guid(hash.finalize().into())
    }

    pub fn set_version_property(&mut self, version: i32) {
        let property = serde_json::json!({"properties": {VERSION_PROPERTY: version.to_string()}});
        self.metadata = merge([self.metadata.as_deref(), property.as_object(), None]);
    }

    /// The metadata without [`VERSION_PROPERTY`], and without the properties if they are empty then.
    pub fn metadata_of_user(&self) -> Object {
        let mut metadata = self.metadata.as_deref().cloned().unwrap_or_default();
        if let Some(Value::Object(properties)) = metadata.get_mut("properties") {
            properties.remove(VERSION_PROPERTY);
            if properties.is_empty() {
                metadata.remove("properties");
            }
        }
        metadata
    }

    /// A property of the metadata.
    pub fn property(&self, name: &str) -> Option<&str> {
        self.metadata.as_ref()?.get("properties")?.get(name)?.as_str()
    }
}

/// Sorts the keys, because their order in a map depends on the features of `serde_json`.
fn hash_object(hash: &mut Md5, object: &Object) {
    for (key, value) in object.iter().collect::<BTreeMap<_, _>>() {
        hash.update(key);
        hash_value(hash, value);
    }
}

fn hash_value(hash: &mut Md5, value: &Value) {
    match value {
        Value::Object(object) => hash_object(hash, object),
        Value::Array(items) => items.iter().for_each(|item| hash_value(hash, item)),
        other => hash.update(other.to_string()),
    }
}

/// Merges metadata or rule sets. Later ones win: in maps by key, and in lists of rules by name.
pub fn merge(layers: [Option<&Object>; 3]) -> Option<Box<Object>> {
    let mut layers = layers.into_iter().flatten();
    let mut merged = layers.next()?.clone();
    for (key, upper) in layers.flatten() {
        match (merged.get_mut(key), upper) {
            (Some(Value::Object(lower)), Value::Object(upper)) => lower.extend(upper.clone()),
            (Some(Value::Array(lower)), Value::Array(upper)) => {
                let name = |item: &Value| item.get("name").unwrap_or(item).to_string();
                let replaced: BTreeSet<String> = upper.iter().map(name).collect();
                lower.retain(|old| !replaced.contains(&name(old)));
                lower.extend(upper.iter().cloned());
            }
            (_, Value::Null) => {}
            _ => drop(merged.insert(key.clone(), upper.clone())),
        }
    }
    Some(Box::new(merged))
}

impl Guid {
    /// The GUID to try if this one stands for another content.
    pub fn next(self) -> Self {
        Self(Md5::digest(self.0).into())
    }
}

impl TryFrom<String> for Guid {
    type Error = &'static str;

    fn try_from(text: String) -> Result<Self, Self::Error> {
        let digits = text.replace('-', "");
        let is_valid = digits.len() == 32 && digits.bytes().all(|digit| digit.is_ascii_hexdigit());
        let number = u128::from_str_radix(&digits, 16).ok().filter(|_| is_valid);
        number.map(|number| Self(number.to_be_bytes())).ok_or("a GUID has 32 hexadecimal digits")
    }
}

impl From<Guid> for String {
    fn from(guid: Guid) -> Self {
        guid.to_string()
    }
}

impl fmt::Display for Guid {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let hex = format!("{:032x}", u128::from_be_bytes(self.0));
        write!(f, "{}-{}-{}-{}-{}", &hex[..8], &hex[8..12], &hex[12..16], &hex[16..20], &hex[20..])
    }
}
