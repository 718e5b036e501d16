//! The resources in a YAML file, read as strictly as `kubectl apply` reads them.

use anyhow::{anyhow, bail};
use serde::{Serialize, de::DeserializeOwned};
use serde_json::{Value, json};
use serde_saphyr::{Options, Spanned};

/// The most resources in one file.
const DOCUMENTS_MAX: usize = 100_000;

/// The most keys and values in one file: a hundred for each resource.
const NODES_MAX: usize = 100 * DOCUMENTS_MAX;

/// One document of a file.
pub struct Resource<'a> {
    value: Value,
    /// Its first line, counted from 1.
    line: usize,
    /// Its lines.
    text: Vec<&'a str>,
}

/// Returns the documents that are not empty.
pub fn parse(text: &str) -> anyhow::Result<Vec<Resource<'_>>> {
    let documents: Vec<Spanned<Value>> = serde_saphyr::from_multiple_with_options(text, options())?;
    let mut lines: Vec<&str> = text.lines().collect();
    let mut resources = Vec::new();
    for document in documents.into_iter().rev().filter(|document| !document.value.is_null()) {
        let line = (document.referenced.line() as usize).max(1);
        let text = lines.split_off(lines.len().min(line - 1));
        resources.push(Resource { value: document.value, line, text });
    }
    resources.reverse();
    Ok(resources)
}

fn options() -> Options {
    serde_saphyr::options! {
        budget: serde_saphyr::budget! { max_documents: DOCUMENTS_MAX, max_nodes: NODES_MAX, max_events: 2 * NODES_MAX },
    }
}

impl Resource<'_> {
    pub fn api_version(&self) -> &str {
        self.value["apiVersion"].as_str().unwrap_or_default()
    }

    pub fn kind(&self) -> &str {
        self.value["kind"].as_str().unwrap_or_default()
    }

    pub fn name(&self) -> &str {
        self.value["metadata"]["name"].as_str().unwrap_or_default()
    }

    /// Reads the resource. A field that `T` lacks is an error, since a misspelt one would silently get its default.
    pub fn read<T: DeserializeOwned + Serialize>(&self) -> anyhow::Result<T> {
        let (kind, name) = (self.kind(), self.name());
        let read: T = serde_json::from_value(self.value.clone())
            .map_err(|error| anyhow!("line {}: {kind} {name}: {error}", self.line_of_error::<T>()))?;
        let parsed = json!(read);
        for (field, written) in
            self.value.as_object().into_iter().flatten().filter(|(field, _)| *field != "status")
        {
            if let Some(path) = unknown_field(written, &parsed[field]) {
                bail!("line {}: {kind} {name}: a {kind} has no field {field}{path}", self.line);
            }
        }
        Ok(read)
    }

    /// Values have no lines, so the text is read once more, now as a `T`.
    fn line_of_error<T: DeserializeOwned>(&self) -> usize {
        let error = serde_saphyr::from_multiple_with_options::<T>(&self.text.join("\n"), options()).err();
        let line = error.and_then(|error| error.location()).map_or(1, |place| place.line() as usize);
        self.line + line.saturating_sub(1)
    }
}

/// Returns the path of a field that the parser has dropped.
fn unknown_field(written: &Value, parsed: &Value) -> Option<String> {
    match written {
        Value::Null => None,
        _ if parsed.is_null() => Some(String::new()),
        Value::Object(fields) => fields
            .iter()
            .find_map(|(name, value)| Some(format!(".{name}{}", unknown_field(value, &parsed[name])?))),
        Value::Array(items) => items
            .iter()
            .enumerate()
            .find_map(|(at, item)| Some(format!("[{at}]{}", unknown_field(item, &parsed[at])?))),
        _ => None,
    }
}
