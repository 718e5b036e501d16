//! Kafka's configuration providers (KIP-421). A value such as `${env:PASSWORD}` comes from outside of the configuration file.
//! Programs call this at their start. It reads the real environment and files, so simulated code must not.

use klamm_settings::parse_properties;
use klamm_types::decode_text;
use std::{collections::BTreeMap, path::Path};

const SETTING: &str = "config.providers";
const PACKAGE: &str = "org.apache.kafka.common.config.provider.";

#[derive(Clone, Copy)]
enum Provider {
    /// `${NAME:VARIABLE}`
    Environment,
    /// `${NAME:FILE:KEY}`, for a `.properties` file.
    File,
    /// `${NAME:FOLDER:FILE}`, for the whole content of a file.
    Directory,
}

/// Replaces the references in all values, and removes the settings of the providers.
///
/// # Errors
/// The setting and the reason, without a value.
pub fn resolve(pairs: &mut BTreeMap<String, String>) -> Result<(), String> {
    let names = pairs.remove(SETTING).unwrap_or_default();
    let mut providers = BTreeMap::new();
    for name in names.split(',').map(str::trim).filter(|name| !name.is_empty()) {
        let setting = format!("{SETTING}.{name}.class");
        // Kafka ignores a name without a class.
        let Some(class) = pairs.remove(&setting) else { continue };
        providers.insert(name, Provider::of_class(&class).map_err(|reason| format!("{setting}: {reason}"))?);
    }
    for (setting, value) in pairs {
        *value = replace(value, &providers).map_err(|reason| format!("{setting}: {reason}"))?;
    }
    Ok(())
}

/// A reference without the name of a provider stays text.
fn replace(mut rest: &str, providers: &BTreeMap<&str, Provider>) -> Result<String, String> {
    let mut text = String::new();
    while let Some((before, from_reference)) = rest.split_once("${")
        && let Some((reference, after)) = from_reference.split_once('}')
    {
        text += before;
        text += &match reference.split_once(':').and_then(|(name, place)| Some((providers.get(name)?, place)))
        {
            Some((provider, place)) => provider.read(place)?,
            None => format!("${{{reference}}}"),
        };
        rest = after;
    }
    Ok(text + rest)
}

/// Splits `PATH:KEY` or `KEY`. On Windows, the colon of a drive belongs to the path.
#[must_use]
pub fn split_place(place: &str) -> (&str, &str) {
    let has_drive = cfg!(windows) && matches!(place.as_bytes(), [_, b':', b'/' | b'\\', ..]);

    match place.match_indices(':').nth(usize::from(has_drive)) {
        Some((colon, _)) => (&place[..colon], &place[colon + 1..]),
        None => ("", place),
    }
}

impl Provider {
    fn of_class(class: &str) -> Result<Self, String> {
        match class.trim().strip_prefix(PACKAGE) {
            Some("EnvVarConfigProvider") => Ok(Self::Environment),
            Some("FileConfigProvider") => Ok(Self::File),
            Some("DirectoryConfigProvider") => Ok(Self::Directory),
            _ => Err(format!(
                "Klamm has only {PACKAGE}EnvVarConfigProvider, FileConfigProvider and DirectoryConfigProvider"
            )),
        }
    }

    fn read(self, place: &str) -> Result<String, String> {
        let (path, key) = split_place(place);
        let read = |file: &Path| std::fs::read(file).map_err(|error| format!("{}: {error}", file.display()));
        match self {
            Self::Environment => {
                std::env::var(key).map_err(|_| format!("the environment variable {key} is not set"))
            }
            Self::File => {
                let pairs = parse_properties(&read(Path::new(path))?);
                let value = pairs.map_err(|reason| format!("{path}: {reason}"))?.remove(key);
                value.ok_or_else(|| format!("{path} has no key {key}"))
            }
            Self::Directory => decode_text(&read(&Path::new(path).join(key))?)
                .map_err(|error| format!("{path}/{key}: {error}")),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn check(class: &str, value: &str, expected: Result<&str, &str>) {
        let class = format!("{PACKAGE}{class}ConfigProvider");
        let pairs = [(SETTING, "p, unused"), ("config.providers.p.class", &class), ("a", value)];
        let mut pairs = pairs.map(|(key, value)| (key.to_owned(), value.to_owned())).into();
        match (resolve(&mut pairs), expected) {
            (Ok(()), Ok(expected)) => assert_eq!(pairs, [("a".to_owned(), expected.to_owned())].into()),
            (outcome, expected) => assert!(outcome.unwrap_err().contains(expected.unwrap_err()), "{value}"),
        }
    }

    #[test]
    fn references_are_replaced() {
        let folder = std::env::temp_dir().join(format!("klamm-providers-{}", std::process::id()));
        std::fs::create_dir_all(&folder).unwrap();
        std::fs::write(folder.join("f"), "\u{feff}key = ${p:value}\r\n").unwrap();
        let path = folder.display();
        check("EnvVar", "<${p:CARGO_PKG_NAME}>${p:CARGO_PKG_NAME}", Ok("<klamm-auth>klamm-auth"));
        check("EnvVar", "${other:A} ${A} ${p:", Ok("${other:A} ${A} ${p:"));
        check("EnvVar", "${p:KLAMM_UNSET}", Err("a: the environment variable KLAMM_UNSET is not set"));
        check("File", &format!("${{p:{path}/f:key}}"), Ok("${p:value}"));
        check("File", &format!("${{p:{path}/f:other}}"), Err("has no key other"));
        check("Directory", &format!("${{p:{path}:f}}"), Ok("key = ${p:value}\r\n"));
        check("Directory", &format!("${{p:{path}:g}}"), Err("No such file"));
        check("Vault", "", Err("config.providers.p.class: Klamm has only"));
        std::fs::remove_dir_all(folder).unwrap();
    }
}
