//! Public keys of the issuer: a JSON Web Key Set (RFC 7517).

use super::{
    InvalidToken,
    token::{BASE64, Parts},
};
use base64::Engine as _;
use ring::signature::{
    self, RsaParameters, RsaPublicKeyComponents, UnparsedPublicKey, VerificationAlgorithm,
};
use serde_json::{Map, Value};

/// Keys that can verify signatures. Keys of other kinds are left out.
#[derive(Clone, Debug, Default)]
pub struct KeySet(Vec<Key>);

#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("the text is not a JSON Web Key Set, an object with the list \"keys\"")]
pub struct InvalidKeySet;

#[derive(Clone, Debug)]
struct Key {
    id: Option<String>,
    algorithm: Option<String>,
    public: PublicKey,
}

#[derive(Clone, Debug)]
enum PublicKey {
    Rsa { modulus: Vec<u8>, exponent: Vec<u8> },
    Curve { name: String, point: Vec<u8> },
}

enum Verification {
    Rsa(&'static RsaParameters),
    Curve(&'static str, &'static dyn VerificationAlgorithm),
}

impl KeySet {
    pub fn parse(text: &str) -> Result<Self, InvalidKeySet> {
        let set: Map<String, Value> = serde_json::from_str(text).map_err(|_| InvalidKeySet)?;
        let keys = set.get("keys").and_then(Value::as_array).ok_or(InvalidKeySet)?;
        Ok(Self(keys.iter().filter_map(|key| Key::read(key.as_object()?)).collect()))
    }

    pub(super) fn verify(&self, token: &Parts) -> Result<(), InvalidToken> {
        let field = |name| {
            token.header.get(name).map(|value| value.as_str().ok_or(InvalidToken::Malformed)).transpose()
        };
        let algorithm = field("alg")?.ok_or(InvalidToken::Malformed)?;
        // extensions that must be understood: there are none
        if token.header.contains_key("crit") {
            return Err(InvalidToken::Malformed);
        }
        let verification = Verification::of(algorithm).ok_or(InvalidToken::WrongSignature)?;
        let key = self.select(field("kid")?, algorithm, &verification).ok_or(InvalidToken::UnknownKey)?;
        let is_valid = verification.verify(&key.public, token.signed.as_bytes(), &token.signature);
        is_valid.then_some(()).ok_or(InvalidToken::WrongSignature)
    }

    /// Selects the key with the id of the token, or any key of the right kind if the token names none. As in Kafka, the algorithm and the
    /// curve matter only if several keys are left.
    fn select(&self, id: Option<&str>, algorithm: &str, verification: &Verification) -> Option<&Key> {
        let has_id = |key: &&Key| id.is_none() || key.id.as_deref() == id;
        let mut keys: Vec<&Key> =
            self.0.iter().filter(|key| verification.has_kind(&key.public)).filter(has_id).collect();
        if keys.len() > 1 {
            keys.retain(|key| key.algorithm.as_ref().is_none_or(|one| one == algorithm));
        }
        if keys.len() > 1 {
            keys.retain(|key| verification.has_curve(&key.public));
        }
        keys.first().copied()
    }
}

impl Key {
    fn read(key: &Map<String, Value>) -> Option<Self> {
        let text = |name| key.get(name).and_then(Value::as_str);
        let bytes = |name| BASE64.decode(text(name)?).ok();
        let verifies = |operations: &Vec<Value>| operations.iter().any(|one| one == "verify");
        let operations = key.get("key_ops").and_then(Value::as_array);
        if text("use").is_some_and(|purpose| purpose != "sig") || !operations.is_none_or(verifies) {
            return None;
        }
        let public = match text("kty")? {
            "RSA" => {
                PublicKey::Rsa { modulus: without_zeros(bytes("n")?), exponent: without_zeros(bytes("e")?) }
            }
            "EC" => PublicKey::Curve {
                name: text("crv")?.to_owned(),
                // an uncompressed point (SEC 1 §2.3.3)
                point: [vec![4], bytes("x")?, bytes("y")?].concat(),
            },
            "OKP" => PublicKey::Curve { name: text("crv")?.to_owned(), point: bytes("x")? },
            _ => return None,
        };
        Some(Self { id: text("kid").map(str::to_owned), algorithm: text("alg").map(str::to_owned), public })
    }
}

fn without_zeros(number: Vec<u8>) -> Vec<u8> {
    number.into_iter().skip_while(|byte| *byte == 0).collect()
}

impl Verification {
    /// Algorithms of RFC 7518 and RFC 8037, except ES512, and except those with a shared secret.
    fn of(algorithm: &str) -> Option<Self> {
        Some(match algorithm {
            "RS256" => Self::Rsa(&signature::RSA_PKCS1_2048_8192_SHA256),
            "RS384" => Self::Rsa(&signature::RSA_PKCS1_2048_8192_SHA384),
            "RS512" => Self::Rsa(&signature::RSA_PKCS1_2048_8192_SHA512),
            "PS256" => Self::Rsa(&signature::RSA_PSS_2048_8192_SHA256),
            "PS384" => Self::Rsa(&signature::RSA_PSS_2048_8192_SHA384),
            "PS512" => Self::Rsa(&signature::RSA_PSS_2048_8192_SHA512),
            "ES256" => Self::Curve("P-256", &signature::ECDSA_P256_SHA256_FIXED),
            "ES384" => Self::Curve("P-384", &signature::ECDSA_P384_SHA384_FIXED),
            "EdDSA" => Self::Curve("Ed25519", &signature::ED25519),
            _ => return None,
        })
    }

    fn has_kind(&self, key: &PublicKey) -> bool {
        matches!(
            (self, key),
            (Self::Rsa(_), PublicKey::Rsa { .. }) | (Self::Curve(..), PublicKey::Curve { .. })
        )
    }

    fn has_curve(&self, key: &PublicKey) -> bool {
        match (self, key) {
            (Self::Curve(curve, _), PublicKey::Curve { name, .. }) => curve == name,
            _ => true,
        }
    }

    fn verify(&self, key: &PublicKey, signed: &[u8], signature: &[u8]) -> bool {
        match (self, key) {
            (Self::Rsa(parameters), PublicKey::Rsa { modulus, exponent }) => {
                RsaPublicKeyComponents { n: modulus, e: exponent }
                    .verify(parameters, signed, signature)
                    .is_ok()
            }
            (Self::Curve(curve, algorithm), PublicKey::Curve { name, point }) => {
                curve == name && UnparsedPublicKey::new(*algorithm, point).verify(signed, signature).is_ok()
            }
            _ => false,
        }
    }
}
