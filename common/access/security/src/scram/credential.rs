//! The keys that a broker stores in place of a password.

use super::Mechanism;
use crate::Secret;
use ring::{digest, pbkdf2};
use std::num::NonZeroU32;

/// Keys of a user for one mechanism. The password cannot be computed from them.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Credential {
    pub salt: Secret<Vec<u8>>,
    pub stored_key: Secret<Vec<u8>>,
    pub server_key: Secret<Vec<u8>>,
    pub iterations: i32,
}

/// Kafka's error code is `UNACCEPTABLE_CREDENTIAL`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum UnacceptableCredential {
    #[error("Too few iterations: the credential needs at least 4096")]
    TooFewIterations,
    #[error("Too many iterations: the credential may have at most 16384")]
    TooManyIterations,
}

impl Credential {
    /// Computes the keys from a password. The salt must be random.
    pub fn from_password(
        mechanism: Mechanism,
        password: &str,
        salt: &[u8],
        iterations: i32,
    ) -> Result<Self, UnacceptableCredential> {
        check(iterations)?;
        let salted = mechanism.salted_password(password, salt, iterations);
        Self::from_salted_password(mechanism, &salted, salt, iterations)
    }

    /// Computes the keys from a salted password, which `AlterUserScramCredentials` contains.
    pub fn from_salted_password(
        mechanism: Mechanism,
        salted_password: &[u8],
        salt: &[u8],
        iterations: i32,
    ) -> Result<Self, UnacceptableCredential> {
        check(iterations)?;
        Ok(Self {
            salt: Secret::new(salt.to_vec()),
            stored_key: Secret::new(mechanism.stored_key(&mechanism.client_key(salted_password))),
            server_key: Secret::new(mechanism.server_key(salted_password)),
            iterations,
        })
    }

    /// Returns true if the keys were computed from this salted password.
    pub(crate) fn matches(&self, mechanism: Mechanism, salted_password: &[u8]) -> bool {
        self.stored_key.matches(&mechanism.stored_key(&mechanism.client_key(salted_password)))
    }
}

fn check(iterations: i32) -> Result<(), UnacceptableCredential> {
    if iterations < *Mechanism::ITERATIONS.start() {
        Err(UnacceptableCredential::TooFewIterations)
    } else if iterations > *Mechanism::ITERATIONS.end() {
        Err(UnacceptableCredential::TooManyIterations)
    } else {
        Ok(())
    }
}

/// The keys of RFC 5802 §3. Kafka does not normalise passwords (SASLprep).
impl Mechanism {
    /// The salted password that clients send to set a credential.
    #[must_use]
    pub fn salted_password(self, password: &str, salt: &[u8], iterations: i32) -> Vec<u8> {
        let iterations = u32::try_from(iterations).ok().and_then(NonZeroU32::new).unwrap_or(NonZeroU32::MIN);
        let mut salted = vec![0; self.digest().output_len()];
        pbkdf2::derive(self.pbkdf2(), iterations, salt, password.as_bytes(), &mut salted);
        salted
    }

    pub(super) fn client_key(self, salted_password: &[u8]) -> Vec<u8> {
        self.hmac(salted_password, b"Client Key")
    }

    pub(super) fn stored_key(self, client_key: &[u8]) -> Vec<u8> {
        digest::digest(self.digest(), client_key).as_ref().to_vec()
    }

    pub(super) fn server_key(self, salted_password: &[u8]) -> Vec<u8> {
        self.hmac(salted_password, b"Server Key")
    }
}
