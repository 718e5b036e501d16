//! Public keys of the issuer: a JSON Web Key Set (RFC 7517).

use super::{
    InvalidToken,
    token::{BASE64, Parts},
};
use base64::Engine as _;
use p521::ecdsa::{Signature, VerifyingKey, signature::Verifier};
use ring::digest;
use ring::signature::{
    self, RsaParameters, RsaPublicKeyComponents, UnparsedPublicKey, VerificationAlgorithm,
};
use serde_json::{Map, Value};

/// The fields that name a key by a digest of its certificate (RFC 7515 §4.1.7, §4.1.8).
static THUMBPRINTS: [(&str, &digest::Algorithm); 2] =
    [("x5t", &digest::SHA1_FOR_LEGACY_USE_ONLY), ("x5t#S256", &digest::SHA256)];

/// Keys that can verify signatures. Keys of other kinds are left out.
#[derive(Clone, Debug, Default)]
pub struct KeySet(Vec<Key>);

#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("the text is not a JSON Web Key Set, an object with the list \"keys\"")]
pub struct InvalidKeySet;

#[derive(Clone, Debug)]
struct Key {
    id: Option<String>,
    /// In the order of [`THUMBPRINTS`].
    thumbprints: [Option<Vec<u8>>; 2],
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
    /// ring lacks this curve.
    P521,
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
        let thumbprints = THUMBPRINTS.map(|(name, _)| decode(token.header.get(name)?.as_str()?));
        let key = self
            .select(field("kid")?, &thumbprints, algorithm, &verification)
            .ok_or(InvalidToken::UnknownKey)?;
        let is_valid = verification.verify(&key.public, token.signed.as_bytes(), &token.signature);
        is_valid.then_some(()).ok_or(InvalidToken::WrongSignature)
    }

    /// Selects the key with the id of the token, or any key of the right kind if the token names none. If several are
    /// left, the thumbprints of the token decide, then the algorithm and the curve.
    fn select(
        &self,
        id: Option<&str>,
        thumbprints: &[Option<Vec<u8>>; 2],
        algorithm: &str,
        verification: &Verification,
    ) -> Option<&Key> {
        let has_id = |key: &&Key| id.is_none() || key.id.as_deref() == id;
        let mut keys: Vec<&Key> =
            self.0.iter().filter(|key| verification.has_kind(&key.public)).filter(has_id).collect();
        for (index, wanted) in thumbprints.iter().enumerate().filter(|(_, wanted)| wanted.is_some()) {
            if keys.iter().any(|key| key.thumbprints[index] == *wanted) {
                keys.retain(|key| key.thumbprints[index] == *wanted);
            } else if keys.len() > 1 {
                keys.retain(|key| key.thumbprints[index].is_none());
            }
        }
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
        let bytes = |name| decode(text(name)?);
        let verifies = |operations: &Vec<Value>| operations.iter().any(|one| one == "verify");
        let operations = key.get("key_ops").and_then(Value::as_array);
        if text("use").is_some_and(|purpose| purpose != "sig") || !operations.is_none_or(verifies) {
            return None;
        }
        let public = match text("kty")? {
            "RSA" => {
                PublicKey::Rsa { modulus: without_zeros(bytes("n")?), exponent: without_zeros(bytes("e")?) }
            }
            "EC" => {
                let name = text("crv")?;
                let coordinate = |field| coordinate(bytes(field)?, name);
                // an uncompressed point (SEC 1 §2.3.3)
                let point = [vec![4], coordinate("x")?, coordinate("y")?].concat();
                PublicKey::Curve { name: name.to_owned(), point }
            }
            "OKP" => PublicKey::Curve { name: text("crv")?.to_owned(), point: bytes("x")? },
            _ => return None,
        };
        let certificate = key.get("x5c").and_then(|chain| decode(chain.get(0)?.as_str()?));
        let thumbprints = THUMBPRINTS.map(|(name, hash)| {
            bytes(name).or_else(|| Some(digest::digest(hash, certificate.as_ref()?).as_ref().to_vec()))
        });
        Some(Self {
            id: text("kid").map(str::to_owned),
            thumbprints,
            algorithm: text("alg").map(str::to_owned),
            public,
        })
    }
}

/// Decodes Base64 with either alphabet and with line breaks, as Kafka's library does.
fn decode(text: &str) -> Option<Vec<u8>> {
    let digits: String = text.split_ascii_whitespace().collect();
    BASE64.decode(digits.replace('+', "-").replace('/', "_")).ok()
}

/// Gives a coordinate the length of its curve. Some issuers drop leading zeros, and some add one as a sign.
fn coordinate(number: Vec<u8>, curve: &str) -> Option<Vec<u8>> {
    let length: usize = match curve {
        "P-256" => 32,
        "P-384" => 48,
        "P-521" => 66,
        _ => return None,
    };
    let digits = without_zeros(number);
    Some([vec![0; length.checked_sub(digits.len())?], digits].concat())
}

fn without_zeros(number: Vec<u8>) -> Vec<u8> {
    number.into_iter().skip_while(|byte| *byte == 0).collect()
}

impl Verification {
    /// Algorithms of RFC 7518 and RFC 8037, except those with a shared secret.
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
            "ES512" => Self::P521,
            "EdDSA" => Self::Curve("Ed25519", &signature::ED25519),
            _ => return None,
        })
    }

    fn has_kind(&self, key: &PublicKey) -> bool {
        matches!(
            (self, key),
            (Self::Rsa(_), PublicKey::Rsa { .. }) | (Self::Curve(..) | Self::P521, PublicKey::Curve { .. })
        )
    }

    fn has_curve(&self, key: &PublicKey) -> bool {
        match (self, key) {
            (Self::Curve(curve, _), PublicKey::Curve { name, .. }) => curve == name,
            (Self::P521, PublicKey::Curve { name, .. }) => name == "P-521",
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
            (Self::P521, PublicKey::Curve { point, .. }) => VerifyingKey::from_sec1_bytes(point)
                .and_then(|key| key.verify(signed, &Signature::from_slice(signature)?))
                .is_ok(),
            _ => false,
        }
    }
}
