//! The files with the settings of the worker and its connectors. Java reads a `.properties` file as Latin-1 and takes a byte order mark for a
//! part of the first name, so the worker gets copies that are plain ASCII.

use crate::local::write_secret;
use anyhow::{Context, anyhow, ensure};
use klamm_plan::connect::properties;
use klamm_settings::parse_properties;
use klamm_types::decode_text;
use rustix::fs::{Access, access};
use std::{
    collections::BTreeMap,
    path::{Path, PathBuf},
};

pub fn read(file: &Path) -> anyhow::Result<BTreeMap<String, String>> {
    parse_properties(&content(file)?).map_err(|reason| anyhow!("{}: {reason}", file.display()))
}

fn content(file: &Path) -> anyhow::Result<Vec<u8>> {
    std::fs::read(file).with_context(|| format!("cannot read {}", file.display()))
}

/// Copies the settings of a connector into `folder`. Returns the new file.
pub fn copy_connector(file: &Path, index: usize, folder: &Path) -> anyhow::Result<PathBuf> {
    let (extension, text) = connector_text(&content(file)?).with_context(|| file.display().to_string())?;
    let copy = folder.join(format!("connector-{index}.{extension}"));
    write_secret(&copy, &text)?;
    Ok(copy)
}

/// The extension and the text of the copy. As for Kafka's worker, the content decides and not the name of the file.
fn connector_text(content: &[u8]) -> anyhow::Result<(&'static str, String)> {
    if let Some(text) = decode_text(content).ok().filter(|text| text.trim_start().starts_with('{')) {
        // the worker would read invalid JSON as properties, and complain of a missing name
        serde_json::from_str::<serde_json::Value>(&text).context("it is no valid JSON")?;
        return Ok(("json", text));
    }
    Ok(("properties", properties(&parse_properties(content).map_err(|reason| anyhow!("{reason}"))?)))
}

/// Keeps the REST API on the loopback interface, unless the settings name listeners. Kafka's default is all
/// interfaces, and the API lets anybody read and write files through the file connectors. Returns a warning if the
/// settings ask for that.
pub fn confine_rest_api(worker: &mut BTreeMap<String, String>) -> Option<String> {
    let listeners = worker.entry("listeners".to_owned()).or_default();
    if listeners.trim().is_empty() {
        "http://127.0.0.1:8083".clone_into(listeners);
    }
    let is_local =
        |listener: &&str| ["://127.", "://localhost:", "://[::1]"].iter().any(|host| listener.contains(host));
    let open = worker["listeners"].split(',').find(|one| !is_local(one))?.trim();
    let is_guarded = ["rest.extension.classes", "listeners.https.ssl.client.auth"]
        .iter()
        .any(|key| worker.contains_key(*key));
    (!is_guarded).then(|| {
        format!("warning: the REST API at {open} has no login, and lets others read and write the files of this user")
    })
}

/// A worker that cannot write its offsets only logs that. Its sources then send everything again after each restart.
pub fn check_offset_file(worker: &BTreeMap<String, String>) -> anyhow::Result<()> {
    const KEY: &str = "offset.storage.file.filename";
    // only the worker can resolve a reference
    let Some(name) = worker.get(KEY).map(|name| name.trim()).filter(|name| !name.contains("${")) else {
        return Ok(());
    };
    let file = Path::new(".").join(name);
    ensure!(!file.is_dir(), "{KEY}={name} is a folder; name a file");
    let written = if file.exists() { &file } else { file.parent().unwrap_or(&file) };
    access(written, Access::WRITE_OK)
        .with_context(|| format!("{KEY}={name}: the offsets cannot be saved in {}", written.display()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn written_settings_are_read_unchanged() {
        let check = |name: &str, value: &str| {
            let settings = BTreeMap::from([(name.to_owned(), value.to_owned())]);
            let text = properties(&settings);
            assert!(text.is_ascii());
            assert_eq!(parse_properties(text.as_bytes()), Ok(settings), "{text}");
        };
        check("plugin.path", "/opt/plugins, C:\\x");
        check("a b:c=d", " leading\ttab\r\n#x!");
        check("name", "Grüße 🦀");
        check("empty", "");
    }

    #[test]
    fn the_content_of_a_connector_decides_its_format() {
        let extension = |text: &str| connector_text(text.as_bytes()).map(|(extension, _)| extension);
        assert_eq!(extension("\u{feff}\r\n {\"name\": \"a\"}").unwrap(), "json");
        assert_eq!(extension("name={a}").unwrap(), "properties");
        assert!(format!("{:#}", extension("{\n\"name\": \"a\",}").unwrap_err()).contains("line 2"));
    }

    #[test]
    fn the_rest_api_is_local_unless_the_settings_open_it() {
        let check = |text: &str, listeners: &str, warns: bool| {
            let mut worker = parse_properties(text.as_bytes()).unwrap();
            assert_eq!(confine_rest_api(&mut worker).is_some(), warns, "{text}");
            assert_eq!(worker["listeners"], listeners);
        };
        check("", "http://127.0.0.1:8083", false);
        check("listeners=", "http://127.0.0.1:8083", false);
        check("listeners=http://localhost:1", "http://localhost:1", false);
        check("listeners=http://localhost:1,http://:2", "http://localhost:1,http://:2", true);
        check("listeners=http://:2\nrest.extension.classes=A", "http://:2", false);
    }

    #[test]
    fn the_offset_file_must_be_writable() {
        let is_taken = |name: &str| {
            check_offset_file(&[("offset.storage.file.filename".to_owned(), name.to_owned())].into()).is_ok()
        };
        let folder = std::env::temp_dir().display().to_string();
        assert!(is_taken(&format!("{folder}/klamm-new.offsets")) && is_taken("${env:OFFSETS}"));
        assert!(!is_taken(&folder) && !is_taken("C:/kafka/logs/connect.offsets"));
    }
}
