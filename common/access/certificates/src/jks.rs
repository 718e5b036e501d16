//! JKS, the older format of keytool.
//!
//! All numbers are big endian. The file has a magic number, a version, the number of entries, the entries and a SHA-1 checksum, which
//! the password is a part of. Certificates are not encrypted, keys are.

use crate::{KeyEntry, StoreError};
use sha1::{Digest, Sha1};
use x509_parser::asn1_rs::{Any, FromDer};

const MAGIC: [u8; 4] = [0xFE, 0xED, 0xFE, 0xED];
/// The magic number of JCEKS, a format that Java has for secret keys.
const JCEKS: [u8; 4] = [0xCE, 0xCE, 0xCE, 0xCE];
const CHECKSUM_TEXT: &[u8] = b"Mighty Aphrodite";
const DIGEST_BYTES: usize = 20;

const PRIVATE_KEY: u32 = 1;
const TRUSTED_CERTIFICATE: u32 = 2;

enum Entry<'a> {
    Key { encrypted: &'a [u8], chain: Vec<Vec<u8>> },
    Trusted(Vec<u8>),
}

pub fn is_jks(store: &[u8]) -> bool {
    store.starts_with(&MAGIC) || store.starts_with(&JCEKS)
}

/// Returns the first private key.
pub fn read_key(
    store: &[u8],
    password: Option<&str>,
    key_password: Option<&str>,
) -> Result<KeyEntry, StoreError> {
    let entries = entries(store, password)?;
    let found = entries.into_iter().find_map(|entry| match entry {
        Entry::Key { encrypted, chain } => Some((encrypted, chain)),
        Entry::Trusted(_) => None,
    });
    let (encrypted, chain) = found.ok_or(StoreError::NoKey)?;
    let key = decrypt(encrypted, key_password.ok_or(StoreError::NoPassword)?)?;
    Ok(KeyEntry { key, chain })
}

/// Returns the trusted certificates, and the first certificate of each key.
pub fn read_trusted(store: &[u8], password: Option<&str>) -> Result<Vec<Vec<u8>>, StoreError> {
    let trusted = entries(store, password)?.into_iter().filter_map(|entry| match entry {
        Entry::Trusted(certificate) => Some(certificate),
        Entry::Key { chain, .. } => chain.into_iter().next(),
    });
    Ok(trusted.collect())
}

/// Returns all entries. As in Java, the checksum is only verified with a password.
fn entries<'a>(store: &'a [u8], password: Option<&str>) -> Result<Vec<Entry<'a>>, StoreError> {
    if store.starts_with(&JCEKS) {
        return Err(StoreError::Unsupported("it is a JCEKS file: convert it with `keytool -importkeystore`"));
    }
    let (content, checksum) =
        store.split_last_chunk::<DIGEST_BYTES>().ok_or(StoreError::Damaged("the file is too short"))?;
    if let Some(password) = password
        && digest(&[&java_bytes(password), CHECKSUM_TEXT, content]) != *checksum
    {
        return Err(StoreError::WrongPassword);
    }
    let mut reader = Reader(content);
    reader.take(MAGIC.len())?;
    let version = reader.number()?;
    let count = reader.number()?;
    (0..count).map(|_| reader.entry(version)).collect()
}

struct Reader<'a>(&'a [u8]);

impl<'a> Reader<'a> {
    fn take(&mut self, length: usize) -> Result<&'a [u8], StoreError> {
        let (taken, rest) =
            self.0.split_at_checked(length).ok_or(StoreError::Damaged("the file is too short"))?;
        self.0 = rest;
        Ok(taken)
    }

    fn number(&mut self) -> Result<u32, StoreError> {
        Ok(self.take(4)?.iter().fold(0, |number, byte| number << 8 | u32::from(*byte)))
    }

    fn text(&mut self) -> Result<&'a [u8], StoreError> {
        let length = self.take(2)?.iter().fold(0, |length, byte| length << 8 | usize::from(*byte));
        self.take(length)
    }

    fn bytes(&mut self) -> Result<&'a [u8], StoreError> {
        let length = self.number()? as usize;
        self.take(length)
    }

    fn entry(&mut self, version: u32) -> Result<Entry<'a>, StoreError> {
        const TIMESTAMP_BYTES: usize = 8;
        let kind = self.number()?;
        let _alias = self.text()?;
        self.take(TIMESTAMP_BYTES)?;
        match kind {
            PRIVATE_KEY => {
                let encrypted = self.bytes()?;
                let count = self.number()?;
                let chain = (0..count).map(|_| self.certificate(version)).collect::<Result<_, _>>()?;
                Ok(Entry::Key { encrypted, chain })
            }
            TRUSTED_CERTIFICATE => self.certificate(version).map(Entry::Trusted),
            _ => Err(StoreError::Damaged("it has an entry of an unknown kind")),
        }
    }

    fn certificate(&mut self, version: u32) -> Result<Vec<u8>, StoreError> {
        if version >= 2 {
            let _type = self.text()?;
        }
        self.bytes().map(<[u8]>::to_vec)
    }
}

/// Decrypts a key. The file contains it as a salt, the key combined with a stream of digests, and a digest of the key.
fn decrypt(encrypted: &[u8], password: &str) -> Result<Vec<u8>, StoreError> {
    const DAMAGED: StoreError = StoreError::Damaged("its private key is incomplete");
    let password = java_bytes(password);
    let content = protected_content(encrypted).ok_or(DAMAGED)?;
    let (salt, rest) = content.split_at_checked(DIGEST_BYTES).ok_or(DAMAGED)?;
    let (hidden, check) = rest.split_last_chunk::<DIGEST_BYTES>().ok_or(DAMAGED)?;
    let mut key = hidden.to_vec();
    let mut previous = salt.to_vec();
    for block in key.chunks_mut(DIGEST_BYTES) {
        previous = digest(&[&password, &previous]).to_vec();
        block.iter_mut().zip(&previous).for_each(|(byte, mask)| *byte ^= mask);
    }
    if digest(&[&password, &key]) == *check { Ok(key) } else { Err(StoreError::WrongPassword) }
}

/// The octet string in an `EncryptedPrivateKeyInfo`. The algorithm before it is always that of JKS.
fn protected_content(encrypted: &[u8]) -> Option<&[u8]> {
    let (_, info) = Any::from_der(encrypted).ok()?;
    let (rest, _algorithm) = Any::from_der(info.data).ok()?;
    Any::from_der(rest).ok().map(|(_, content)| content.data)
}

/// A password as Java's characters, of two bytes each.
fn java_bytes(password: &str) -> Vec<u8> {
    password.encode_utf16().flat_map(u16::to_be_bytes).collect()
}

fn digest(parts: &[&[u8]]) -> [u8; DIGEST_BYTES] {
    let mut digest = Sha1::new();
    parts.iter().for_each(|part| digest.update(part));
    digest.finalize().into()
}
