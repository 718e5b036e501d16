//! Keys on elliptic curves. Java writes them without the public key, which rustls needs.

use crate::der::{BIT_STRING, INTEGER, OCTET_STRING, SEQUENCE, numbered, value};
use x509_parser::{
    asn1_rs::{Any, Class, FromDer, Tag},
    certificate::X509Certificate,
};

/// The object identifier of these keys, with tag and length.
const ELLIPTIC: &[u8] = &[6, 7, 0x2A, 0x86, 0x48, 0xCE, 0x3D, 2, 1];

/// Returns a key in PKCS#8 with the public key of its certificate. Other keys stay as they are.
pub fn with_public_key(key: Vec<u8>, certificate: &[u8]) -> Vec<u8> {
    completed(&key, certificate).unwrap_or(key)
}

/// Returns `None` if the key is of another kind or is complete.
fn completed(key: &[u8], certificate: &[u8]) -> Option<Vec<u8>> {
    let (_, info) = Any::from_der(key).ok()?;
    let (rest, version) = Any::from_der(info.data).ok()?;
    let (rest, algorithm) = Any::from_der(rest).ok()?;
    let (_, private_key) = Any::from_der(rest).ok()?;
    let (_, fields) =
        Any::from_der(private_key.data).ok().filter(|_| algorithm.data.starts_with(ELLIPTIC))?;
    let mut rest = fields.data;
    while !rest.is_empty() {
        let (after, field) = Any::from_der(rest).ok()?;
        if (field.class(), field.tag()) == (Class::ContextSpecific, Tag(1)) {
            return None;
        }
        rest = after;
    }
    let (_, certificate) = X509Certificate::from_der(certificate).ok()?;
    let point = value(BIT_STRING, &[&[0], &certificate.public_key().subject_public_key.data]);
    let private_key = value(SEQUENCE, &[fields.data, &value(numbered(1), &[&point])]);
    let parts = [
        value(INTEGER, &[version.data]),
        value(SEQUENCE, &[algorithm.data]),
        value(OCTET_STRING, &[&private_key]),
    ];
    Some(value(SEQUENCE, &parts.each_ref().map(Vec::as_slice)))
}
