//! The server's side of an exchange.

use super::{
    ClientFirst, Credential, Mechanism,
    messages::{BASE64, ClientFinal, ServerFirst},
    xor,
};
use crate::AuthenticationError;
use base64::Engine as _;

/// An exchange that waits for the final message of the client.
#[derive(Debug)]
pub struct Exchange {
    mechanism: Mechanism,
    credential: Credential,
    /// Nonces of client and server.
    nonce: String,
    /// The first messages of both sides, as both sign them.
    first_messages: String,
}

impl Exchange {
    /// Returns the exchange and the first message of the server. `credential` belongs to the user or token that `client` names, and
    /// is `None` if there is none.
    pub fn start(
        mechanism: Mechanism,
        client: &ClientFirst,
        credential: Option<&Credential>,
        server_nonce: &str,
    ) -> Result<(Self, String), AuthenticationError> {
        let credential =
            credential.ok_or_else(|| AuthenticationError::private("the user has no credential"))?;
        if client.authorization_id.as_ref().is_some_and(|id| *id != client.user) {
            return Err(AuthenticationError::public(
                "Authentication failed: Client requested an authorization id that is different from username",
            ));
        }
        if credential.iterations < *Mechanism::ITERATIONS.start() {
            return Err(AuthenticationError::private("the credential has too few iterations"));
        }
        let nonce = format!("{}{server_nonce}", client.nonce);
        let salt = credential.salt.expose().clone();
        let first = ServerFirst { nonce: nonce.clone(), salt, iterations: credential.iterations }.write();
        let first_messages = format!("{},{first}", client.bare);
        Ok((Self { mechanism, credential: credential.clone(), nonce, first_messages }, first))
    }

    /// Verifies the proof of the client. Returns the final message of the server.
    pub fn finish(self, message: &[u8]) -> Result<String, AuthenticationError> {
        let text = std::str::from_utf8(message).ok();
        let client = text.and_then(ClientFinal::read);
        let client = client
            .ok_or_else(|| AuthenticationError::private("the final message of the client is invalid"))?;
        if client.nonce != self.nonce {
            return Err(AuthenticationError::private("the final message of the client has another nonce"));
        }
        let signed = format!("{},{}", self.first_messages, client.without_proof);
        let signature = self.mechanism.hmac(self.credential.stored_key.expose(), signed.as_bytes());
        let stored_key = self.mechanism.stored_key(&xor(&signature, &client.proof));
        if client.proof.len() != signature.len() || !self.credential.stored_key.matches(&stored_key) {
            return Err(AuthenticationError::private("the password is wrong"));
        }
        let signature = self.mechanism.hmac(self.credential.server_key.expose(), signed.as_bytes());
        Ok(format!("v={}", BASE64.encode(signature)))
    }
}
