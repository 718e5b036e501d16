//! The content of a store, regardless of its type.

use crate::{elliptic_key::with_public_key, jks, pem, pkcs12};
use std::fmt;

/// The type of a store in `ssl.keystore.type` and `ssl.truststore.type`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StoreType {
    /// JKS or PKCS#12. Java reads both with either type, and keytool has written PKCS#12 by default since Java 9.
    Java,
    Pem,
}

/// A private key with its certificates, in DER.
#[derive(Clone, PartialEq, Eq)]
pub struct KeyEntry {
    /// A key in PKCS#8. From PEM also PKCS#1 or SEC 1.
    pub key: Vec<u8>,
    /// The certificate of the key, then those of its authorities.
    pub chain: Vec<Vec<u8>>,
}

impl fmt::Debug for KeyEntry {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("KeyEntry").field("certificates", &self.chain.len()).finish_non_exhaustive()
    }
}

/// The reason why a store cannot be used.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum StoreError {
    #[error("the password is wrong, or the file is damaged")]
    WrongPassword,
    #[error("it is encrypted, and its password is missing")]
    NoPassword,
    #[error("it contains no private key")]
    NoKey,
    #[error("it contains no certificate")]
    NoCertificate,
    #[error("it is damaged: {0}")]
    Damaged(&'static str),
    #[error("{0}")]
    Unsupported(&'static str),
}

/// Returns the first private key of a store. `key_password` is that of the key, and by default that of the store.
///
/// # Errors
/// See [`StoreError`].
pub fn read_key(
    store: &[u8],
    kind: StoreType,
    password: Option<&str>,
    key_password: Option<&str>,
) -> Result<KeyEntry, StoreError> {
    let entry = match kind {
        StoreType::Pem => {
            let sections = pem::sections(store)?;
            KeyEntry { key: pem::private_key(&sections, key_password)?, chain: pem::certificates(&sections) }
        }
        StoreType::Java if jks::is_jks(store) => jks::read_key(store, password, key_password.or(password))?,
        StoreType::Java => pkcs12::read_key(store, password.or(key_password))?,
    };
    let certificate = entry.chain.first().ok_or(StoreError::NoCertificate)?;
    let key = with_public_key(entry.key, certificate);
    Ok(KeyEntry { key, chain: entry.chain })
}

/// Returns the trusted certificates of a store.
///
/// # Errors
/// See [`StoreError`].
pub fn read_trusted(
    store: &[u8],
    kind: StoreType,
    password: Option<&str>,
) -> Result<Vec<Vec<u8>>, StoreError> {
    let certificates = match kind {
        StoreType::Pem => pem::certificates(&pem::sections(store)?),
        StoreType::Java if jks::is_jks(store) => jks::read_trusted(store, password)?,
        StoreType::Java => pkcs12::read_trusted(store, password)?,
    };
    if certificates.is_empty() { Err(StoreError::NoCertificate) } else { Ok(certificates) }
}
