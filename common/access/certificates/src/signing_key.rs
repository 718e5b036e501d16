//! A private key without a certificate, which signs JSON Web Tokens.

use crate::{StoreError, pem};
use p256::ecdsa::{Signature, signature::Signer};
use ring::{rand::SystemRandom, rsa::KeyPair, signature::RSA_PKCS1_SHA256};
use x509_parser::asn1_rs::{Any, FromDer, Tag};

/// The object identifier of the curve P-256, with tag and length.
const P256: &[u8] = &[6, 8, 0x2A, 0x86, 0x48, 0xCE, 0x3D, 3, 1, 7];

const UNSUPPORTED: StoreError =
    StoreError::Unsupported("its key is neither an RSA key of 2048 to 4096 bits nor one on the curve P-256");

pub enum SigningKey {
    Rsa(Box<KeyPair>),
    /// Not ring's, because Java writes these keys without the public key that ring needs.
    P256(Box<p256::ecdsa::SigningKey>),
}

impl SigningKey {
    /// Reads the first private key of a PEM text: PKCS#8, which may be encrypted, PKCS#1 or SEC 1.
    ///
    /// # Errors
    /// See [`StoreError`].
    pub fn from_pem(text: &[u8], password: Option<&str>) -> Result<Self, StoreError> {
        let key = pem::private_key(&pem::sections(text)?, password)?;
        if let Ok(pair) = KeyPair::from_pkcs8(&key).or_else(|_| KeyPair::from_der(&key)) {
            return Ok(Self::Rsa(Box::new(pair)));
        }
        let key = p256_scalar(&key).and_then(|scalar| p256::ecdsa::SigningKey::from_slice(scalar).ok());
        key.map(|key| Self::P256(Box::new(key))).ok_or(UNSUPPORTED)
    }

    /// The name of the signature in RFC 7518.
    #[must_use]
    pub fn algorithm(&self) -> &'static str {
        match self {
            Self::Rsa(_) => "RS256",
            Self::P256(_) => "ES256",
        }
    }

    /// # Errors
    /// The parts of an RSA key do not fit together.
    pub fn sign(&self, message: &[u8]) -> Result<Vec<u8>, StoreError> {
        match self {
            Self::Rsa(pair) => {
                let mut signature = vec![0; pair.public().modulus_len()];
                // ring asks for a source of randomness, and does not use it with this padding
                let signed = pair.sign(&RSA_PKCS1_SHA256, &SystemRandom::new(), message, &mut signature);
                signed.map(|()| signature).map_err(|_| StoreError::Damaged("its key cannot sign"))
            }
            Self::P256(key) => Ok(Signer::<Signature>::sign(&**key, message).to_bytes().to_vec()),
        }
    }
}

/// Returns the secret number of a key on P-256. Both formats begin with a version. PKCS#8 continues with the curve and
/// a key in SEC 1, and SEC 1 with the number and the curve.
fn p256_scalar(key: &[u8]) -> Option<&[u8]> {
    let (second, third) = second_and_third(key)?;
    if second.tag() == Tag::Sequence {
        let (_, inner) = Any::from_der(third.data).ok()?;
        let (rest, _version) = Any::from_der(inner.data).ok()?;
        return second.data.ends_with(P256).then_some(Any::from_der(rest).ok()?.1.data);
    }
    (third.data == P256).then_some(second.data)
}

fn second_and_third(sequence: &[u8]) -> Option<(Any<'_>, Any<'_>)> {
    let (_, sequence) = Any::from_der(sequence).ok()?;
    let (rest, _) = Any::from_der(sequence.data).ok()?;
    let (rest, second) = Any::from_der(rest).ok()?;
    Some((second, Any::from_der(rest).ok()?.1))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::der::{INTEGER, OCTET_STRING, SEQUENCE, numbered, value};
    use base64::{Engine, prelude::BASE64_STANDARD};

    const ELLIPTIC: &[u8] = &[6, 7, 0x2A, 0x86, 0x48, 0xCE, 0x3D, 2, 1];
    const SECP256K1: &[u8] = &[6, 5, 0x2B, 0x81, 4, 0, 10];

    fn signature(der: &[u8]) -> Result<Vec<u8>, StoreError> {
        let text = format!(
            "-----BEGIN PRIVATE KEY-----\n{}\n-----END PRIVATE KEY-----",
            BASE64_STANDARD.encode(der)
        );
        SigningKey::from_pem(text.as_bytes(), None)?.sign(b"claims")
    }

    #[test]
    fn a_key_on_p256_needs_no_public_key() {
        let numbers = [value(INTEGER, &[&[1]]), value(OCTET_STRING, &[&[7; 32]])].concat();
        let sec1 = |curve: &[u8]| value(SEQUENCE, &[&numbers, &value(numbered(0), &[curve])]);
        let pkcs8 = |curve: &[u8]| {
            let key = value(OCTET_STRING, &[&value(SEQUENCE, &[&numbers])]);
            value(SEQUENCE, &[&value(INTEGER, &[&[0]]), &value(SEQUENCE, &[ELLIPTIC, curve]), &key])
        };
        assert_eq!(signature(&sec1(P256)).unwrap(), signature(&pkcs8(P256)).unwrap());
        assert_eq!(
            [signature(&sec1(SECP256K1)), signature(&pkcs8(SECP256K1))],
            [Err(UNSUPPORTED), Err(UNSUPPORTED)]
        );
    }

    #[test]
    fn an_encrypted_key_needs_its_password() {
        let read = |password| SigningKey::from_pem(include_bytes!("../tests/stores/aes.pem"), password);
        assert_eq!(read(Some("key-password")).map(|key| key.algorithm()), Ok("ES256"));
        assert_eq!(
            [read(None).err(), read(Some("a")).err()],
            [Some(StoreError::NoPassword), Some(StoreError::WrongPassword)]
        );
    }
}
