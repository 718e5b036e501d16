//! Credentials and addresses of a store.

use klamm_security::redaction::{Secrets, is_secret_name};
use klamm_types::decode_text;
use std::{collections::BTreeMap, fmt, fs, io, path::Path};

const PREFIXES: [&str; 3] = ["AWS_", "GOOGLE_", "AZURE_"];

/// Several names for one value.
pub(crate) const ENDPOINTS: &[&str] = &["AWS_ENDPOINT_URL", "AWS_ENDPOINT_URL_S3", "AWS_ENDPOINT"];
pub(crate) const REGIONS: &[&str] = &["AWS_REGION", "AWS_DEFAULT_REGION"];

/// A token belongs to its key.
const TOKENS: &[&str] = &["AWS_SESSION_TOKEN", "AWS_TOKEN"];

/// Values by the names of the stores' usual variables, such as `AWS_ACCESS_KEY_ID`.
#[derive(Clone, Default, PartialEq, Eq)]
pub struct Options(BTreeMap<String, String>);

impl Options {
    #[must_use]
    pub fn from_environment() -> Self {
        // A value from a Secret of Kubernetes is the content of a file.
        let text = std::env::vars_os()
            .filter_map(|(n, v)| Some((n.into_string().ok()?, decode_text(v.as_encoded_bytes()).ok()?)));
        let of_stores = text.filter(|(name, _)| PREFIXES.iter().any(|prefix| name.starts_with(prefix)));
        of_stores.fold(Self::default(), |options, (name, value)| options.with(name, value))
    }

    /// Adds the files of a folder, such as a mounted Secret. The name of a file is that of a variable. It also
    /// replaces the other names of an address, and the token of another key.
    pub fn with_folder(mut self, folder: impl AsRef<Path>) -> Result<Self, String> {
        let failed = |path: &Path, error| format!("cannot read {}: {error}", path.display());
        let folder = folder.as_ref();
        let mut files = Self::default();
        for entry in fs::read_dir(folder).map_err(|error| failed(folder, error))? {
            let entry = entry.map_err(|error| failed(folder, error))?;
            let (name, path) = (entry.file_name().to_string_lossy().into_owned(), entry.path());
            if !name.starts_with('.') && path.is_file() {
                files = files.with(name, read_text(&path).map_err(|error| failed(&path, error))?);
            }
        }

        if files.has_any(ENDPOINTS) {
            self.0.retain(|name, _| !ENDPOINTS.contains(&name.as_str()));
        }
        let key_ids = self.get("AWS_ACCESS_KEY_ID").zip(files.get("AWS_ACCESS_KEY_ID"));
        if key_ids.is_some_and(|(old, new)| old != new) {
            self.0.retain(|name, _| !TOKENS.contains(&name.as_str()));
        }
        self.0.extend(files.0);
        Ok(self)
    }

    /// An empty value changes nothing. White space around the value is dropped.
    #[must_use]
    pub fn with(mut self, name: impl AsRef<str>, value: impl AsRef<str>) -> Self {
        let value = value.as_ref().trim();
        if !value.is_empty() {
            self.0.insert(name.as_ref().to_ascii_uppercase().replace('-', "_"), value.to_owned());
        }
        self
    }

    #[must_use]
    pub fn get(&self, name: &str) -> Option<&str> {
        self.0.get(name).map(String::as_str)
    }

    #[must_use]
    pub fn without(mut self, names: &[&str]) -> Self {
        self.0.retain(|name, _| !names.contains(&name.as_str()));
        self
    }

    /// Returns true if the files of Amazon's tools may add keys and an address.
    #[must_use]
    pub fn has_profile(&self) -> bool {
        self.has_any(&crate::profile::VARIABLES)
    }

    #[must_use]
    pub fn has_any(&self, names: &[&str]) -> bool {
        names.iter().any(|name| self.0.contains_key(*name))
    }

    /// The options of one store that object_store knows.
    pub(crate) fn known<K: std::str::FromStr>(&self, prefix: &str) -> impl Iterator<Item = (K, &str)> {
        let own = self.0.iter().filter(move |(name, _)| name.starts_with(prefix));
        own.filter_map(|(name, value)| Some((name.to_ascii_lowercase().parse().ok()?, value.as_str())))
    }

    /// Removes the secrets from a message of another library.
    pub(crate) fn hide_in(&self, text: String) -> String {
        let mut secrets = Secrets::default();
        for (name, value) in &self.0 {
            // Google's variable holds a path, which the error for a missing file must name.
            if is_secret_name(name) && value.len() >= 8 && name != "GOOGLE_APPLICATION_CREDENTIALS" {
                secrets.add(value);
            }
        }
        secrets.hide_known(&text)
    }
}

pub(crate) fn read_text(file: &Path) -> io::Result<String> {
    decode_text(&fs::read(file)?).map_err(io::Error::other)
}

impl fmt::Debug for Options {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_set().entries(self.0.keys()).finish()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_secret_that_an_editor_has_saved_is_read() {
        let folder = std::env::temp_dir().join(format!("klamm-options-{}", std::process::id()));
        fs::create_dir_all(folder.join("..data")).unwrap();
        fs::write(folder.join("aws-secret-access-key"), "\u{feff}hunter2hunter2\r\n").unwrap();
        let options = Options::default().with("AWS_SECRET_ACCESS_KEY", "old").with_folder(&folder).unwrap();
        fs::write(folder.join("aws-secret-access-key"), b"caf\xe9").unwrap();
        let error = Options::default().with_folder(&folder).unwrap_err();
        assert!(error.contains("aws-secret-access-key: line 1 is not UTF-8"), "{error}");
        fs::remove_dir_all(folder).unwrap();
        assert_eq!(options.get("AWS_SECRET_ACCESS_KEY"), Some("hunter2hunter2"));
        assert_eq!(format!("{options:?}"), r#"{"AWS_SECRET_ACCESS_KEY"}"#);
        assert_eq!(options.hide_in("bad hunter2hunter2".to_owned()), "bad [hidden]");
    }
}
