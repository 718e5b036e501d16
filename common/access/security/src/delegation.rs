//! The secrets of delegation tokens (KIP-48). They are computed from the token's id, and never stored.

use crate::{
    Secret,
    scram::{Credential, Mechanism},
};
use base64::{Engine as _, engine::general_purpose::STANDARD};
use ring::hmac;

/// The value of `delegation.token.secret.key`.
#[derive(Clone, Debug)]
pub struct TokenKey(Secret<hmac::Key>);

impl TokenKey {
    #[must_use]
    pub fn new(secret: &str) -> Self {
        Self(Secret::new(hmac::Key::new(hmac::HMAC_SHA512, secret.as_bytes())))
    }

    #[must_use]
    pub fn hmac(&self, token_id: &str) -> Secret<Vec<u8>> {
        Secret::new(hmac::sign(self.0.expose(), token_id.as_bytes()).as_ref().to_vec())
    }

    /// The SCRAM credential of a token, whose password is its HMAC in Base64. This takes milliseconds.
    #[must_use]
    pub fn credential(&self, token_id: &str, mechanism: Mechanism) -> Credential {
        let password = STANDARD.encode(self.hmac(token_id).expose());
        // the id is random, so it serves as the salt
        Credential::from_password(mechanism, &password, token_id.as_bytes(), *Mechanism::ITERATIONS.start())
            .expect("the number of iterations is in the range")
    }
}
