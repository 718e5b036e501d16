//! The files with the settings of the worker and its connectors. Java reads a `.properties` file as Latin-1 and takes a byte order mark for a
//! part of the first name, so the worker gets copies that are plain ASCII.

use crate::local::write_secret;
use anyhow::{Context, anyhow};
use klamm_plan::connect::properties;
use klamm_settings::parse_properties;
use klamm_types::decode_text;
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
    let is_json = file.extension().is_some_and(|extension| extension.eq_ignore_ascii_case("json"));
    let (extension, text) = match is_json {
        true => ("json", decode_text(&content(file)?).with_context(|| file.display().to_string())?),
        false => ("properties", properties(&read(file)?)),
    };
    let copy = folder.join(format!("connector-{index}.{extension}"));
    write_secret(&copy, &text)?;
    Ok(copy)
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
}
