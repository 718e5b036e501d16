//! Verifies signatures. ring does it where it can. RustCrypto adds P-521, ECDSA with SHA-512, and RSA-PSS with any
//! length of the salt: OpenSSL up to 3.0 uses the longest that fits.

use super::Problem;
use p256::ecdsa::signature::hazmat::PrehashVerifier;
use ring::signature::{self as by_ring, UnparsedPublicKey, VerificationAlgorithm};
use rsa::{BoxedUint, Pss};
use sha2::{Digest, Sha256, Sha384, Sha512};
use x509_parser::{
    asn1_rs::{FromDer, Oid},
    public_key::RSAPublicKey,
    signature_algorithm::RsaSsaPssParams,
    x509::{AlgorithmIdentifier, SubjectPublicKeyInfo},
};

const RSA_BITS_MIN: usize = 2048;
const RSA_BITS_MAX: usize = 8192;

const RSA: &str = "1.2.840.113549.1.1.1";
const RSA_PSS: &str = "1.2.840.113549.1.1.10";
const MGF1: &str = "1.2.840.113549.1.1.8";
const ELLIPTIC: &str = "1.2.840.10045.2.1";
const ED25519: &str = "1.3.101.112";
const SHA1: &str = "1.3.14.3.2.26";

/// RSA with MD2, MD5 and SHA-1, which has two identifiers, and ECDSA with SHA-1.
const WEAK: &[&str] = &[
    "1.2.840.113549.1.1.2",
    "1.2.840.113549.1.1.4",
    "1.2.840.113549.1.1.5",
    "1.3.14.3.2.29",
    "1.2.840.10045.4.1",
];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Hash {
    Sha256,
    Sha384,
    Sha512,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Curve {
    P256,
    P384,
    P521,
}

/// The algorithm of a signature.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Scheme {
    RsaPkcs1(Hash),
    RsaPss { hash: Hash, salt_bytes: u16 },
    Ecdsa(Hash),
    Ed25519,
}

/// A public key that is strong enough.
pub(super) enum PublicKey<'a> {
    Rsa { der: &'a [u8], modulus: &'a [u8], exponent: &'a [u8] },
    Elliptic(Curve, &'a [u8]),
    Ed25519(&'a [u8]),
}

impl<'a> PublicKey<'a> {
    pub fn of(info: &'a SubjectPublicKeyInfo<'_>) -> Result<Self, Problem> {
        let bytes: &[u8] = &info.subject_public_key.data;
        let parameter = info.algorithm.parameters.as_ref().and_then(|one| Oid::try_from(one).ok());
        let parameter = parameter.map(|one| one.to_id_string());
        match (info.algorithm.algorithm.to_id_string().as_str(), parameter.as_deref()) {
            (RSA | RSA_PSS, _) => Self::rsa(bytes),
            (ELLIPTIC, Some("1.2.840.10045.3.1.7")) => Ok(Self::Elliptic(Curve::P256, bytes)),
            (ELLIPTIC, Some("1.3.132.0.34")) => Ok(Self::Elliptic(Curve::P384, bytes)),
            (ELLIPTIC, Some("1.3.132.0.35")) => Ok(Self::Elliptic(Curve::P521, bytes)),
            (ED25519, _) => Ok(Self::Ed25519(bytes)),
            _ => Err(Problem::UnsupportedKey),
        }
    }

    fn rsa(der: &'a [u8]) -> Result<Self, Problem> {
        let (_, RSAPublicKey { modulus, exponent }) =
            RSAPublicKey::from_der(der).map_err(|_| Problem::Malformed)?;
        let modulus = &modulus[modulus.iter().take_while(|byte| **byte == 0).count()..];
        match modulus.len() * 8 {
            bits if bits < RSA_BITS_MIN => Err(Problem::WeakKey(bits)),
            bits if bits > RSA_BITS_MAX || exponent.len() > size_of::<u64>() => Err(Problem::UnsupportedKey),
            _ => Ok(Self::Rsa { der, modulus, exponent }),
        }
    }

    pub fn curve(&self) -> Option<Curve> {
        match self {
            Self::Elliptic(curve, _) => Some(*curve),
            Self::Rsa { .. } | Self::Ed25519(_) => None,
        }
    }

    pub fn verify(&self, scheme: Scheme, message: &[u8], signature: &[u8]) -> bool {
        let (Self::Rsa { der: bytes, .. } | Self::Elliptic(_, bytes) | Self::Ed25519(bytes)) = *self;
        if let Some(algorithm) = self.algorithm_of_ring(scheme) {
            return UnparsedPublicKey::new(algorithm, bytes).verify(message, signature).is_ok();
        }
        match (self, scheme) {
            (Self::Rsa { modulus, exponent, .. }, Scheme::RsaPss { hash, salt_bytes }) => {
                let [modulus, exponent] =
                    [modulus, exponent].map(|one| BoxedUint::from_be_slice_vartime(one));
                let key = rsa::PublicKey::new(modulus, exponent);
                key.and_then(|key| verify_pss(&key, hash, salt_bytes.into(), message, signature)).is_ok()
            }
            (Self::Elliptic(curve, point), Scheme::Ecdsa(hash)) => {
                verify_ecdsa(*curve, point, &hash.of(message), signature).is_ok()
            }
            _ => false,
        }
    }

    fn algorithm_of_ring(&self, scheme: Scheme) -> Option<&'static dyn VerificationAlgorithm> {
        use {Curve::*, Hash::*, Scheme::*};
        let algorithm: &'static dyn VerificationAlgorithm = match (self, scheme) {
            (Self::Rsa { .. }, RsaPkcs1(Sha256)) => &by_ring::RSA_PKCS1_2048_8192_SHA256,
            (Self::Rsa { .. }, RsaPkcs1(Sha384)) => &by_ring::RSA_PKCS1_2048_8192_SHA384,
            (Self::Rsa { .. }, RsaPkcs1(Sha512)) => &by_ring::RSA_PKCS1_2048_8192_SHA512,
            (Self::Rsa { .. }, RsaPss { hash: Sha256, salt_bytes: 32 }) => &by_ring::RSA_PSS_2048_8192_SHA256,
            (Self::Rsa { .. }, RsaPss { hash: Sha384, salt_bytes: 48 }) => &by_ring::RSA_PSS_2048_8192_SHA384,
            (Self::Rsa { .. }, RsaPss { hash: Sha512, salt_bytes: 64 }) => &by_ring::RSA_PSS_2048_8192_SHA512,
            (Self::Elliptic(P256, _), Ecdsa(Sha256)) => &by_ring::ECDSA_P256_SHA256_ASN1,
            (Self::Elliptic(P256, _), Ecdsa(Sha384)) => &by_ring::ECDSA_P256_SHA384_ASN1,
            (Self::Elliptic(P384, _), Ecdsa(Sha256)) => &by_ring::ECDSA_P384_SHA256_ASN1,
            (Self::Elliptic(P384, _), Ecdsa(Sha384)) => &by_ring::ECDSA_P384_SHA384_ASN1,
            (Self::Ed25519(_), Ed25519) => &by_ring::ED25519,
            _ => return None,
        };
        Some(algorithm)
    }
}

fn verify_pss(
    key: &rsa::PublicKey,
    hash: Hash,
    salt_bytes: usize,
    message: &[u8],
    signature: &[u8],
) -> rsa::Result<()> {
    let digest = hash.of(message);
    match hash {
        Hash::Sha256 => key.verify(Pss::<Sha256>::new_with_salt(salt_bytes), &digest, signature),
        Hash::Sha384 => key.verify(Pss::<Sha384>::new_with_salt(salt_bytes), &digest, signature),
        Hash::Sha512 => key.verify(Pss::<Sha512>::new_with_salt(salt_bytes), &digest, signature),
    }
}

fn verify_ecdsa(
    curve: Curve,
    point: &[u8],
    digest: &[u8],
    signature: &[u8],
) -> Result<(), p256::ecdsa::Error> {
    macro_rules! verify_with {
        ($library:ident, $digest:expr) => {
            $library::ecdsa::VerifyingKey::from_sec1_bytes(point)?
                .verify_prehash($digest, &$library::ecdsa::Signature::from_der(signature)?)
        };
    }
    match curve {
        Curve::P256 => verify_with!(p256, digest),
        Curve::P384 => verify_with!(p384, digest),
        // The digest is a number. Leading zeros make that of SHA-256 long enough for the library.
        Curve::P521 => verify_with!(p521, &[&[0; 64][digest.len()..], digest].concat()),
    }
}

impl Hash {
    fn of(self, message: &[u8]) -> Vec<u8> {
        match self {
            Self::Sha256 => Sha256::digest(message).to_vec(),
            Self::Sha384 => Sha384::digest(message).to_vec(),
            Self::Sha512 => Sha512::digest(message).to_vec(),
        }
    }
}

/// The scheme with which a certificate is signed.
pub(super) fn scheme_of(algorithm: &AlgorithmIdentifier<'_>) -> Result<Scheme, Problem> {
    Ok(match algorithm.algorithm.to_id_string().as_str() {
        "1.2.840.113549.1.1.11" => Scheme::RsaPkcs1(Hash::Sha256),
        "1.2.840.113549.1.1.12" => Scheme::RsaPkcs1(Hash::Sha384),
        "1.2.840.113549.1.1.13" => Scheme::RsaPkcs1(Hash::Sha512),
        "1.2.840.10045.4.3.2" => Scheme::Ecdsa(Hash::Sha256),
        "1.2.840.10045.4.3.3" => Scheme::Ecdsa(Hash::Sha384),
        "1.2.840.10045.4.3.4" => Scheme::Ecdsa(Hash::Sha512),
        ED25519 => Scheme::Ed25519,
        RSA_PSS => return pss_scheme(algorithm),
        weak if WEAK.contains(&weak) => return Err(Problem::WeakSignature),
        other => return Err(Problem::UnsupportedSignature(other.to_owned())),
    })
}

fn pss_scheme(algorithm: &AlgorithmIdentifier<'_>) -> Result<Scheme, Problem> {
    let parameters = algorithm.parameters.as_ref().and_then(|one| RsaSsaPssParams::try_from(one).ok());
    let parameters = parameters.ok_or(Problem::Malformed)?;
    let name = parameters.hash_algorithm_oid().to_id_string();
    let hash = match name.as_str() {
        "2.16.840.1.101.3.4.2.1" => Hash::Sha256,
        "2.16.840.1.101.3.4.2.2" => Hash::Sha384,
        "2.16.840.1.101.3.4.2.3" => Hash::Sha512,
        SHA1 => return Err(Problem::WeakSignature),
        _ => return Err(Problem::UnsupportedSignature(name)),
    };
    let mask = parameters.mask_gen_algorithm().map_err(|_| Problem::Malformed)?;
    if mask.mgf.to_id_string() != MGF1 || mask.hash.to_id_string() != name {
        return Err(Problem::UnsupportedSignature("RSA-PSS with two different hashes".to_owned()));
    }
    let salt_bytes = parameters.salt_length().try_into().map_err(|_| Problem::Malformed)?;
    Ok(Scheme::RsaPss { hash, salt_bytes })
}
