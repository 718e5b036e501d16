//! Reads stores that keytool and openssl have written (`stores/make.sh`). All have the same key and certificates.

use klamm_certificates::{StoreError, StoreType, read_key, read_trusted};
use std::path::Path;

const STORE: Option<&str> = Some("store-password");
const KEY: Option<&str> = Some("key-password");
const WRONG: Option<&str> = Some("wrong");

#[expect(clippy::disallowed_methods, reason = "tests read files of the crate")]
fn file(name: &str) -> Vec<u8> {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/stores").join(name);
    std::fs::read(path).expect("stores/make.sh has written it")
}

fn kind(name: &str) -> StoreType {
    if name.ends_with(".pem") { StoreType::Pem } else { StoreType::Java }
}

/// The secret number of a key on the curve P-256. Java writes the rest of the key in another form than OpenSSL.
fn secret(key: &[u8]) -> &[u8] {
    const BEFORE: &[u8] = &[2, 1, 1, 4, 32];
    let start =
        key.windows(BEFORE.len()).position(|window| window == BEFORE).expect("it is a key on the curve");
    &key[start + BEFORE.len()..][..32]
}

#[test]
fn each_type_of_key_store_has_the_same_key_and_chain() {
    let plain = read_key(&file("plain.pem"), StoreType::Pem, None, None).expect("it is not encrypted");
    assert_eq!(plain.chain.len(), 2);
    let check = |name: &str, password: Option<&str>, key_password: Option<&str>| {
        let entry = read_key(&file(name), kind(name), password, key_password);
        let entry = entry.unwrap_or_else(|error| panic!("{name}: {error}"));
        assert_eq!(secret(&entry.key), secret(&plain.key), "{name}");
        assert_eq!(entry.chain, plain.chain, "{name}");
        let wrong = if key_password.is_some() { (password, WRONG) } else { (WRONG, None) };
        let error = read_key(&file(name), kind(name), wrong.0, wrong.1).expect_err("the password is wrong");
        assert_eq!(error, StoreError::WrongPassword, "{name}");
        let error = read_key(&file(name), kind(name), None, None).expect_err("there is no password");
        assert_eq!(error, StoreError::NoPassword, "{name}");
    };
    check("aes.pem", None, KEY);
    check("3des.pem", None, KEY);
    check("openssl.p12", STORE, None);
    check("openssl-legacy.p12", STORE, None);
    check("keytool.p12", STORE, None);
    check("keytool-legacy.p12", STORE, None);
    check("keytool.jks", STORE, KEY);
}

#[test]
fn each_type_of_trust_store_has_the_same_certificate() {
    let expected = read_trusted(&file("trust.pem"), StoreType::Pem, None).expect("it is a certificate");
    assert_eq!(expected.len(), 1);
    let check = |name: &str, password: Option<&str>| {
        assert_eq!(read_trusted(&file(name), kind(name), password).as_ref(), Ok(&expected), "{name}");
    };
    check("keytool-trust.p12", STORE);
    check("openssl-trust.p12", STORE);
    check("keytool-trust.jks", STORE);
    check("keytool-trust.jks", None); // certificates in JKS are not encrypted
}

/// Java's `TrustManagerFactory` finds the same certificates in these files.
#[test]
fn a_key_store_trusts_its_own_certificate_and_not_its_chain() {
    let chain = read_trusted(&file("plain.pem"), StoreType::Pem, None).expect("it has two certificates");
    let (own, authority) = (&chain[0], &chain[1]);
    let check = |name: &str, expected: &[&Vec<u8>]| {
        let trusted = read_trusted(&file(name), kind(name), STORE).expect(name);
        assert!(
            trusted.len() == expected.len() && expected.iter().all(|one| trusted.contains(one)),
            "{name}"
        );
    };
    check("openssl.p12", &[own]);
    check("openssl-legacy.p12", &[own]);
    check("keytool-legacy.p12", &[own]);
    check("keytool.p12", &[own, authority]); // keytool has also imported the authority
    check("keytool.jks", &[own, authority]);
}

#[test]
fn errors_say_what_is_missing() {
    let check = |name: &str, content: &[u8], expected: &str| {
        let error = read_key(content, kind(name), STORE, None).expect_err("it has no key");
        assert_eq!(error.to_string(), expected, "{name}");
    };
    check("trust.pem", &file("trust.pem"), "it contains no private key");
    check("keytool-trust.jks", &file("keytool-trust.jks"), "it contains no private key");
    check("keytool-trust.p12", &file("keytool-trust.p12"), "it contains no private key");
    check("keytool.jks", &file("keytool.jks")[..100], "the password is wrong, or the file is damaged");
    check("empty", b"", "it is damaged: it is neither a JKS nor a PKCS#12 file");
    check("plain.pem as JKS", &file("plain.pem"), "it is damaged: it is neither a JKS nor a PKCS#12 file");
    let store = file("keytool.jks");
    for length in 0..store.len() {
        assert!(read_trusted(&store[..length], StoreType::Java, None).is_err(), "{length} bytes of it");
    }
}
