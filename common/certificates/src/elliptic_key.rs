//! Keys on elliptic curves. Java writes them without the public key, which rustls needs.

use crate::der::{BIT_STRING, INTEGER, OCTET_STRING, SEQUENCE, numbered, split, value};
use x509_parser::prelude::{FromDer, X509Certificate};

/// The object identifier of these keys, with tag and length.
const ELLIPTIC: &[u8] = &[6, 7, 0x2A, 0x86, 0x48, 0xCE, 0x3D, 2, 1];

/// Returns a key in PKCS#8 with the public key of its certificate. Other keys stay as they are.
pub fn with_public_key(key: Vec<u8>, certificate: &[u8]) -> Vec<u8> {
    completed(&key, certificate).unwrap_or(key)
}

/// Returns `None` if the key is of another kind or is complete.
fn completed(key: &[u8], certificate: &[u8]) -> Option<Vec<u8>> {
    let (_, info, _) = split(key)?;
    let (_, version, rest) = split(info)?;
    let (_, algorithm, rest) = split(rest)?;
    let (_, private_key, _) = split(rest)?;
    let (_, fields, _) = split(private_key).filter(|_| algorithm.starts_with(ELLIPTIC))?;
    let mut rest = fields;
    while !rest.is_empty() {
        let (tag, _, after) = split(rest)?;
        if tag == numbered(1) {
            return None;
        }
        rest = after;
    }
    let (_, certificate) = X509Certificate::from_der(certificate).ok()?;
    let point = value(BIT_STRING, &[&[0], &certificate.public_key().subject_public_key.data]);
    let private_key = value(SEQUENCE, &[fields, &value(numbered(1), &[&point])]);
    let parts =
        [value(INTEGER, &[version]), value(SEQUENCE, &[algorithm]), value(OCTET_STRING, &[&private_key])];
    Some(value(SEQUENCE, &parts.each_ref().map(Vec::as_slice)))
}
