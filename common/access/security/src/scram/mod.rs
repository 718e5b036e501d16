//! SCRAM-SHA-256 and SCRAM-SHA-512 (RFC 5802, RFC 7677), for server and client.
//!
//! The exchange has four messages: client first, server first, client final, server final.

mod client;
mod credential;
mod messages;
mod new_user;
mod server;
#[cfg(test)]
mod tests;

use ring::{digest, hmac, pbkdf2};

pub use client::{Client, ServerCheck};
pub use credential::{Credential, UnacceptableCredential};
pub use messages::ClientFirst;
pub use new_user::{InvalidNewUser, NewUser};
pub use server::Exchange;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[repr(i8)]
pub enum Mechanism {
    Sha256 = 1,
    Sha512 = 2,
}

impl Mechanism {
    const ALL: [Mechanism; 2] = [Mechanism::Sha256, Mechanism::Sha512];

    /// Least and greatest number of iterations of a new credential.
    pub const ITERATIONS: std::ops::RangeInclusive<i32> = 4096..=16384;

    /// Name in the SASL handshake.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Mechanism::Sha256 => "SCRAM-SHA-256",
            Mechanism::Sha512 => "SCRAM-SHA-512",
        }
    }

    #[must_use]
    pub fn from_name(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|one| one.name() == name)
    }

    /// Number in requests and metadata records.
    #[must_use]
    pub fn code(self) -> i8 {
        self as i8
    }

    #[must_use]
    pub fn from_code(code: i8) -> Option<Self> {
        Self::ALL.into_iter().find(|one| one.code() == code)
    }

    fn hmac(self, key: &[u8], text: &[u8]) -> Vec<u8> {
        let algorithm = match self {
            Mechanism::Sha256 => hmac::HMAC_SHA256,
            Mechanism::Sha512 => hmac::HMAC_SHA512,
        };
        hmac::sign(&hmac::Key::new(algorithm, key), text).as_ref().to_vec()
    }

    fn digest(self) -> &'static digest::Algorithm {
        match self {
            Mechanism::Sha256 => &digest::SHA256,
            Mechanism::Sha512 => &digest::SHA512,
        }
    }

    fn pbkdf2(self) -> pbkdf2::Algorithm {
        match self {
            Mechanism::Sha256 => pbkdf2::PBKDF2_HMAC_SHA256,
            Mechanism::Sha512 => pbkdf2::PBKDF2_HMAC_SHA512,
        }
    }
}

/// Text of a nonce, which must be random for each exchange.
#[must_use]
pub fn nonce(random: [u8; 16]) -> String {
    format!("{:032x}", u128::from_be_bytes(random))
}

fn xor(one: &[u8], other: &[u8]) -> Vec<u8> {
    one.iter().zip(other).map(|(one, other)| one ^ other).collect()
}
