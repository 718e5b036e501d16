//! Kafka's messages: from common/kafka/protocol/schema to Rust (common/kafka/protocol/src/generated).
//!
//! klamm-schema reads the schema. `fields`, `structure` and `message` generate Rust for one message, `api` the lists of all messages,
//! `docs` the page, and `json` the JSON of the records of internal topics.

mod api;
pub(super) mod docs;
mod fields;
mod json;
mod message;
mod names;
mod structure;

use std::io::Write as _;
use std::path::Path;
use std::process::Stdio;

use anyhow::{Context, Result, bail};

use super::{File, Generated};
use crate::shell;
use klamm_tools::schema::read_schema;

const GENERATED: &str = "common/kafka/protocol/src/generated";

pub fn generate() -> Result<Generated> {
    let messages = read_schema()?;
    let folder = Path::new(GENERATED);
    let mut rust: Vec<(String, String)> =
        messages.iter().map(|message| (names::module(&message.name), message::rust(message))).collect();
    rust.push(("api_key".into(), api::keys(&messages)));
    rust.push(("metadata_record".into(), api::metadata_records(&messages)));
    rust.push(("mod".into(), api::modules(&messages)));
    let formatted = |(name, text): (String, String)| -> Result<File> {
        Ok((folder.join(format!("{name}.rs")), rustfmt(&text).with_context(|| name.clone())?))
    };
    let files = rust.into_iter().map(formatted).collect::<Result<Vec<_>>>()?;
    Ok(Generated { files, folder: Some(folder.to_owned()) })
}

pub fn generate_json() -> Result<Generated> {
    let text = rustfmt(&json::rust(&read_schema()?))?;
    Ok(Generated { files: vec![("console/core/src/decoders/generated.rs".into(), text)], folder: None })
}

fn rustfmt(text: &str) -> Result<String> {
    let mut child = shell::command("rustfmt")
        .args(["--edition", "2024", "--emit", "stdout"])
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .spawn()
        .context("rustfmt could not be started")?;
    // rustfmt reads its whole input before it writes, so the pipes cannot block each other
    child.stdin.take().context("rustfmt has no input")?.write_all(text.as_bytes())?;
    let output = child.wait_with_output()?;
    if !output.status.success() {
        bail!("rustfmt failed on:\n{text}");
    }
    Ok(String::from_utf8(output.stdout)?)
}
