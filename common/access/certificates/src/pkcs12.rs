//! PKCS#12, the format of keytool and `openssl pkcs12`.

use crate::{KeyEntry, StoreError};
use p12_keystore::{Certificate, KeyStore, Pkcs12Archive, Pkcs12ImportPolicy, error::Error};

/// Returns the first private key, in the order of the aliases.
pub fn read_key(store: &[u8], password: Option<&str>) -> Result<KeyEntry, StoreError> {
    let store = KeyStore::from_pkcs12(store, password.unwrap_or_default(), Pkcs12ImportPolicy::Strict)
        .map_err(|error| reason(&error, password))?;
    let (_, entry) = store.private_key_chain().ok_or(StoreError::NoKey)?;
    let chain = entry.certs().iter().map(|one| one.as_der().to_vec()).collect();
    Ok(KeyEntry { key: entry.key().as_der().to_vec(), chain })
}

/// Returns the certificates that keytool has marked as trusted, and the certificate of each key. As in Java, the
/// authorities in the chain of a key are not among them.
///
/// Java trusts nothing in a file without keys and marks, which `openssl pkcs12 -nokeys` writes. Such a file has no other
/// purpose than trust, so all its certificates count.
pub fn read_trusted(store: &[u8], password: Option<&str>) -> Result<Vec<Vec<u8>>, StoreError> {
    let archive = Pkcs12Archive::from_pkcs12(store, password.unwrap_or_default())
        .map_err(|error| reason(&error, password))?;
    let of_keys = archive.keys.iter().filter_map(|key| match &key.local_key_id {
        Some(id) => archive.certs.iter().find(|one| one.local_key_id.as_deref() == Some(id.as_ref())),
        None => archive.certs.first().filter(|_| archive.keys.len() == 1),
    });
    let is_unmarked = archive.keys.is_empty() && archive.certs.iter().all(|one| !one.trusted);
    let trusted = archive.certs.iter().filter(|one| one.trusted || is_unmarked).chain(of_keys);
    Ok(trusted.map(|one| Certificate::as_der(&one.cert).to_vec()).collect())
}

pub fn reason(error: &Error, password: Option<&str>) -> StoreError {
    match error {
        Error::MacError(_) | Error::UnpadError | Error::Pkcs5Error(_) | Error::InvalidPrivateKey => {
            match password {
                Some(_) => StoreError::WrongPassword,
                None => StoreError::NoPassword,
            }
        }
        Error::UnsupportedEncryptionScheme | Error::UnsupportedMacAlgorithm => StoreError::Unsupported(
            "its encryption is not supported: write it again with a current keytool or openssl",
        ),
        _ => StoreError::Damaged("it is neither a JKS nor a PKCS#12 file"),
    }
}
