//! Encrypted private keys in PEM files. PKCS#12 contains them in the same form, so the reader of PKCS#12 decrypts them.

use crate::{
    StoreError,
    der::{OCTET_STRING, SEQUENCE, numbered, value},
    pkcs12,
};
use p12_keystore::Pkcs12Archive;

/// Object identifiers with tag and length: data of PKCS#7, and an encrypted key in PKCS#12.
const DATA: &[u8] = &[6, 9, 0x2A, 0x86, 0x48, 0x86, 0xF7, 0x0D, 1, 7, 1];
const ENCRYPTED_KEY: &[u8] = &[6, 11, 0x2A, 0x86, 0x48, 0x86, 0xF7, 0x0D, 1, 12, 10, 1, 2];

const VERSION: &[u8] = &[2, 1, 3];

/// Decrypts a key of the form `EncryptedPrivateKeyInfo` (PKCS#8).
pub fn decrypt(key: &[u8], password: Option<&str>) -> Result<Vec<u8>, StoreError> {
    let password = password.ok_or(StoreError::NoPassword)?;
    let archive = Pkcs12Archive::from_pkcs12(&archive_of(key), password);
    let archive = archive.map_err(|error| pkcs12::reason(&error, Some(password)))?;
    let key = archive.keys.first().ok_or(StoreError::Damaged("its key is not in PKCS#8"))?;
    Ok(key.key.as_der().to_vec())
}

/// Creates a PKCS#12 file without a checksum that contains only this key.
fn archive_of(key: &[u8]) -> Vec<u8> {
    let data = |content: &[u8]| {
        let content = value(numbered(0), &[&value(OCTET_STRING, &[content])]);
        value(SEQUENCE, &[DATA, &content])
    };
    let bag = value(SEQUENCE, &[ENCRYPTED_KEY, &value(numbered(0), &[key])]);
    let bags = value(SEQUENCE, &[&bag]);
    let safes = value(SEQUENCE, &[&data(&bags)]);
    value(SEQUENCE, &[VERSION, &data(&safes)])
}
