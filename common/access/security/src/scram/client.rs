//! The client's side of an exchange.

use super::{
    Mechanism,
    messages::{BASE64, ServerFirst},
    xor,
};
use crate::{AuthenticationError, Secret, sasl::encode_name};
use base64::Engine as _;

/// A client that waits for the first message of the server.
#[derive(Debug)]
pub struct Client {
    mechanism: Mechanism,
    password: Secret<String>,
    nonce: String,
    /// The first message without its header.
    bare: String,
}

/// The expected signature of the server, which proves that the server knows the user's credential.
#[derive(Debug)]
pub struct ServerCheck(Secret<Vec<u8>>);

/// Header of the first message: no channel binding, and no authorization id.
const HEADER: &str = "n,,";

impl Client {
    /// `user` is the id of a delegation token if `is_token` is true.
    #[must_use]
    pub fn new(
        mechanism: Mechanism,
        user: &str,
        password: Secret<String>,
        is_token: bool,
        nonce: String,
    ) -> Self {
        let extension = if is_token { ",tokenauth=true" } else { "" };
        let bare = format!("n={},r={nonce}{extension}", encode_name(user));
        Self { mechanism, password, nonce, bare }
    }

    #[must_use]
    pub fn first_message(&self) -> String {
        format!("{HEADER}{}", self.bare)
    }

    /// Returns the final message of the client for the first message of the server.
    pub fn answer(self, message: &[u8]) -> Result<(ServerCheck, String), AuthenticationError> {
        let text = std::str::from_utf8(message).unwrap_or_default();
        let server = ServerFirst::read(text)
            .ok_or_else(|| AuthenticationError::private("the first message of the server is invalid"))?;
        if !server.nonce.starts_with(&self.nonce) {
            return Err(AuthenticationError::private("the server answered with another nonce"));
        }
        if server.iterations < *Mechanism::ITERATIONS.start() {
            return Err(AuthenticationError::private("the server asked for too few iterations"));
        }
        let without_proof = format!("c={},r={}", BASE64.encode(HEADER), server.nonce);
        let signed = format!("{},{text},{without_proof}", self.bare);
        let mechanism = self.mechanism;
        let salted = mechanism.salted_password(self.password.expose(), &server.salt, server.iterations);
        let client_key = mechanism.client_key(&salted);
        let signature = mechanism.hmac(&mechanism.stored_key(&client_key), signed.as_bytes());
        let expected = mechanism.hmac(&mechanism.server_key(&salted), signed.as_bytes());
        let proof = BASE64.encode(xor(&client_key, &signature));
        Ok((ServerCheck(Secret::new(expected)), format!("{without_proof},p={proof}")))
    }
}

impl ServerCheck {
    /// Verifies the final message of the server.
    pub fn verify(&self, message: &[u8]) -> Result<(), AuthenticationError> {
        let text = std::str::from_utf8(message).unwrap_or_default();
        let signature = text.strip_prefix("v=").and_then(|rest| BASE64.decode(rest.split(',').next()?).ok());
        match signature {
            Some(signature) if self.0.matches(&signature) => Ok(()),
            _ => Err(AuthenticationError::private("the server did not prove that it knows the user")),
        }
    }
}
