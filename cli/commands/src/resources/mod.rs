//! The resources in a YAML file, read as strictly as `kubectl apply` reads them.

mod lines;

use anyhow::{anyhow, bail};
use serde::{Serialize, de::DeserializeOwned};
use serde_json::{Value, json};
use serde_saphyr::{Options, Spanned};
use std::path::{Path, PathBuf};

/// The most resources in one file.
const DOCUMENTS_MAX: usize = 100_000;

/// The most keys and values in one file: a hundred for each resource.
const NODES_MAX: usize = 100 * DOCUMENTS_MAX;

type FieldError = serde_path_to_error::Error<serde_json::Error>;

/// One document of a file.
pub struct Resource<'a> {
    value: Value,
    /// Its first line, counted from 1.
    line: usize,
    /// Its lines.
    text: Vec<&'a str>,
}

/// Returns the file itself, or the manifests in a folder, as `kubectl apply -f` takes them.
pub fn files(path: &Path) -> std::io::Result<Vec<PathBuf>> {
    if !path.is_dir() {
        return Ok(vec![path.to_owned()]);
    }

    let mut files =
        std::fs::read_dir(path)?.map(|entry| Ok(entry?.path())).collect::<std::io::Result<Vec<_>>>()?;
    files.retain(|file| {
        file.extension()
            .is_some_and(|end| ["json", "yaml", "yml"].iter().any(|one| end.eq_ignore_ascii_case(one)))
    });
    files.sort();
    Ok(files)
}

/// Like [`parse`], whose message quotes the lines around an error. These may have a password.
pub fn parse_secret(text: &str) -> anyhow::Result<Vec<Resource<'_>>> {
    parse(text).map_err(|error| {
        let location = error.downcast_ref::<serde_saphyr::Error>().and_then(serde_saphyr::Error::location);
        let place = location.map(|location| format!("line {}: ", location.line())).unwrap_or_default();
        anyhow!("{place}this is not valid YAML, repeats a key, or is too large")
    })
}

/// Returns the documents that are not empty.
pub fn parse(text: &str) -> anyhow::Result<Vec<Resource<'_>>> {
    let documents: Vec<Spanned<Value>> = serde_saphyr::from_multiple_with_options(text, options())?;
    let mut lines: Vec<&str> = text.lines().collect();
    let mut resources = Vec::new();
    for mut document in documents.into_iter().rev().filter(|document| !document.value.is_null()) {
        let line = (document.referenced.line() as usize).max(1);
        let text = lines.split_off(lines.len().min(line - 1));
        restore_integers(&mut document.value);
        resources.push(Resource { value: document.value, line, text });
    }
    resources.reverse();
    Ok(resources)
}

/// Helm prints whole numbers from a million on as `1.048576e+07`, and kubectl sends them as integers. Beyond 2^53 their
/// digits are lost, so these stay floats and are refused.
fn restore_integers(value: &mut Value) {
    const EXACT: std::ops::Range<f64> = 1e6..9_007_199_254_740_992.0;

    match value {
        Value::Object(members) => members.values_mut().for_each(restore_integers),
        Value::Array(items) => items.iter_mut().for_each(restore_integers),
        _ => {
            if let Some(number) =
                value.as_f64().filter(|one| EXACT.contains(&one.abs()) && one.fract() == 0.0)
            {
                *value = json!(number as i64);
            }
        }
    }
}

/// Reads a resource, or a value that contains one. Each other way to read it compiles all its types once more.
pub fn from_json<T: DeserializeOwned>(value: &Value) -> Result<T, FieldError> {
    serde_path_to_error::deserialize(value)
}

fn options() -> Options {
    serde_saphyr::options! {
        budget: serde_saphyr::budget! { max_documents: DOCUMENTS_MAX, max_nodes: NODES_MAX, max_events: 2 * NODES_MAX },
    }
}

impl Resource<'_> {
    pub fn into_value(self) -> Value {
        self.value
    }

    pub fn api_version(&self) -> &str {
        self.value["apiVersion"].as_str().unwrap_or_default()
    }

    pub fn has_spec_field(&self, name: &str) -> bool {
        !self.value["spec"][name].is_null()
    }

    pub fn kind(&self) -> &str {
        self.value["kind"].as_str().unwrap_or_default()
    }

    pub fn name(&self) -> &str {
        self.value["metadata"]["name"].as_str().unwrap_or_default()
    }

    /// Reads the resource. A field that `T` lacks is an error, since a misspelt one would silently get its default.
    pub fn read<T: DeserializeOwned + Serialize>(&self) -> anyhow::Result<T> {
        let read: T = from_json(&self.value).map_err(|error| self.locate(&error))?;
        self.check_fields(&json!(read))?;
        Ok(read)
    }

    fn check_fields(&self, parsed: &Value) -> anyhow::Result<()> {
        let kind = self.kind();
        let name = self.name();
        for (field, written) in
            self.value.as_object().into_iter().flatten().filter(|(field, _)| *field != "status")
        {
            if let Some(path) = unknown_field(written, &parsed[field]) {
                bail!("line {}: {kind} {name}: a {kind} has no field {field}{path}", self.line);
            }
        }
        Ok(())
    }

    /// Values have no lines, so the text is read once more.
    fn locate(&self, error: &FieldError) -> anyhow::Error {
        let line = lines::find(&self.text.join("\n"), error.path()).unwrap_or(1);
        anyhow!(
            "line {}: {} {}: {}",
            self.line + line.saturating_sub(1),
            self.kind(),
            self.name(),
            error.inner()
        )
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
