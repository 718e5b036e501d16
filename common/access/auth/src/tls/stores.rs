//! Reads the key store and the trust store of a listener.

use super::{SslSettings, TlsError, read_file};
use klamm_certificates::{CertificateNames, KeyEntry, StoreError, StoreType, read_key, read_trusted};
use klamm_settings::keys;
use klamm_world::Disk;
use std::hash::{DefaultHasher, Hash, Hasher};

/// The content of the stores of a listener.
pub struct Stores {
    /// The private key with its certificates.
    pub key: Option<KeyEntry>,
    /// The trusted certificates.
    pub trusted: Vec<Vec<u8>>,
}

/// The settings of one store.
struct StoreNames {
    location: &'static str,
    kind: &'static str,
    password: &'static str,
    /// The settings with PEM text in place of a file.
    texts: &'static [&'static str],
}

const KEY_STORE: StoreNames = StoreNames {
    location: keys::SSL_KEYSTORE_LOCATION.name,
    kind: keys::SSL_KEYSTORE_TYPE.name,
    password: keys::SSL_KEYSTORE_PASSWORD.name,
    texts: &[keys::SSL_KEYSTORE_KEY.name, keys::SSL_KEYSTORE_CERTIFICATE_CHAIN.name],
};

const TRUST_STORE: StoreNames = StoreNames {
    location: keys::SSL_TRUSTSTORE_LOCATION.name,
    kind: keys::SSL_TRUSTSTORE_TYPE.name,
    password: keys::SSL_TRUSTSTORE_PASSWORD.name,
    texts: &[keys::SSL_TRUSTSTORE_CERTIFICATES.name],
};

/// A store that was read and not yet decoded.
struct Source {
    kind: StoreType,
    content: Vec<u8>,
    /// The setting, and the file if there is one.
    name: String,
}

impl Stores {
    /// Reads both stores.
    ///
    /// # Errors
    /// [`TlsError::Listener`] with the setting and the file.
    pub fn read(disk: &dyn Disk, settings: &SslSettings) -> Result<Self, TlsError> {
        let of_store = |name: String| move |error: StoreError| failure(settings, format!("{name}: {error}"));
        let key = source(disk, settings, &KEY_STORE)?.map(|Source { kind, content, name }| {
            let (password, key_password) =
                (settings.get(keys::SSL_KEYSTORE_PASSWORD.name), settings.get(keys::SSL_KEY_PASSWORD.name));
            read_key(&content, kind, password, key_password).map_err(of_store(name))
        });
        let trusted = source(disk, settings, &TRUST_STORE)?.map(|Source { kind, content, name }| {
            read_trusted(&content, kind, settings.get(keys::SSL_TRUSTSTORE_PASSWORD.name))
                .map_err(of_store(name))
        });
        Ok(Self { key: key.transpose()?, trusted: trusted.transpose()?.unwrap_or_default() })
    }

    /// The names in the certificate of this broker.
    #[must_use]
    pub fn names(&self) -> Option<CertificateNames> {
        CertificateNames::of(self.key.as_ref()?.chain.first()?)
    }
}

/// A number that changes with the content of the files.
pub fn version_of_files(disk: &dyn Disk, settings: &SslSettings) -> u64 {
    let mut hasher = DefaultHasher::new();
    for location in [KEY_STORE.location, TRUST_STORE.location] {
        settings.get(location).and_then(|path| read_file(disk, path).ok()).hash(&mut hasher);
    }
    hasher.finish()
}

/// Reads a store from its file or from its texts. `None` if neither is set.
fn source(disk: &dyn Disk, settings: &SslSettings, names: &StoreNames) -> Result<Option<Source>, TlsError> {
    let StoreNames { location, kind: kind_name, password, texts } = names;
    let kind = if settings.get(kind_name) == Some("PEM") { StoreType::Pem } else { StoreType::Java };
    let set: Vec<&str> = texts.iter().filter_map(|name| settings.get(name)).collect();
    let refuse = |reason: String| Err(failure(settings, reason));
    if kind == StoreType::Pem && settings.get(password).is_some() {
        return refuse(format!(
            "{password} does not apply to {kind_name}=PEM: an encrypted key needs ssl.key.password"
        ));
    }
    match settings.get(location) {
        None if set.is_empty() => Ok(None),
        None if kind != StoreType::Pem => {
            refuse(format!("{} can only be set with {kind_name}=PEM", texts.join(" and ")))
        }
        None if set.len() < texts.len() => refuse(format!("{} are needed together", texts.join(" and "))),
        None => Ok(Some(Source { kind, content: set.join("\n").into_bytes(), name: texts.join(" and ") })),
        Some(_) if !set.is_empty() => {
            refuse(format!("{location} and {} exclude each other", texts.join(", ")))
        }
        Some(path) => {
            let name = format!("{location}: {path}");
            match read_file(disk, path) {
                Ok(content) => Ok(Some(Source { kind, content, name })),
                Err(error) => refuse(format!("{name}: {error}")),
            }
        }
    }
}

pub fn failure(settings: &SslSettings, reason: String) -> TlsError {
    TlsError::Listener { listener: settings.listener.clone(), reason }
}
