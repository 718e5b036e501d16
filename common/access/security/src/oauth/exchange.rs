//! The server's side of an exchange.

use super::{InvalidToken, Message, Token};
use crate::AuthenticationError;
use std::collections::BTreeMap;

/// State of the server between the messages of a client.
#[derive(Clone, Debug, Default)]
pub struct Exchange {
    /// The error that the client has not yet confirmed.
    error: Option<String>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Answer {
    /// The client is authenticated.
    Accepted { token: Token, extensions: BTreeMap<String, String> },
    /// The exchange continues with this error, which the client confirms (RFC 7628 §3.2.3).
    Refused { error: String, reason: InvalidToken },
}

/// The message that confirms an error.
pub const CONFIRMATION: &[u8] = b"\x01";

impl Exchange {
    /// Answers a message. `validate` receives the token.
    pub fn receive(
        &mut self,
        message: &[u8],
        validate: impl FnOnce(&str) -> Result<Token, InvalidToken>,
    ) -> Result<Answer, AuthenticationError> {
        // any message ends the exchange, so that a connection can try one token only
        if let Some(error) = self.error.take() {
            return Err(AuthenticationError::public(error));
        }
        let message = Message::parse(message)?;
        let token = match validate(message.token.expose()) {
            Ok(token) => token,
            Err(reason) => {
                let error = reason.to_json();
                self.error = Some(error.clone());
                return Ok(Answer::Refused { error, reason });
            }
        };
        if message.authorization_id.is_some_and(|id| id != token.user) {
            return Err(AuthenticationError::public(
                "Authentication failed: the authorization id differs from the principal of the token",
            ));
        }
        Ok(Answer::Accepted { token, extensions: message.extensions })
    }
}
