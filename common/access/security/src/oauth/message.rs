//! The first message of a client (RFC 7628 §3.1).

use crate::{
    AuthenticationError, Secret,
    sasl::{decode_name, encode_name},
};
use std::collections::BTreeMap;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Message {
    pub token: Secret<String>,
    pub authorization_id: Option<String>,
    /// Further values, which Kafka accepts unchecked (KIP-342).
    pub extensions: BTreeMap<String, String>,
}

const SEPARATOR: char = '\x01';
const TOKEN_KEY: &str = "auth";

impl Message {
    pub fn parse(message: &[u8]) -> Result<Self, AuthenticationError> {
        let invalid = || AuthenticationError::private("the first message of the client is invalid");
        std::str::from_utf8(message).ok().and_then(Self::read).ok_or_else(invalid)
    }

    fn read(text: &str) -> Option<Self> {
        let (authorization_id, rest) = text.strip_prefix("n,")?.split_once(',')?;
        let authorization_id = match authorization_id {
            "" => None,
            name => Some(decode_name(name.strip_prefix("a=")?)?),
        };
        let pairs = rest.strip_prefix(SEPARATOR)?.strip_suffix(SEPARATOR)?;
        if !pairs.ends_with(SEPARATOR) {
            return None;
        }
        let pairs = pairs.split_terminator(SEPARATOR).map(read_pair);
        let mut extensions = pairs.collect::<Option<BTreeMap<_, _>>>()?;
        let token = Secret::new(read_token(&extensions.remove(TOKEN_KEY)?)?.to_owned());
        Some(Self { token, authorization_id, extensions })
    }

    /// The message that a client sends.
    #[must_use]
    pub fn write(&self) -> String {
        let id =
            self.authorization_id.as_ref().map(|id| format!("a={}", encode_name(id))).unwrap_or_default();
        let mut text = format!("n,{id},{SEPARATOR}{TOKEN_KEY}=Bearer {}{SEPARATOR}", self.token.expose());
        for (name, value) in &self.extensions {
            text.push_str(&format!("{name}={value}{SEPARATOR}"));
        }
        text.push(SEPARATOR);
        text
    }
}

fn read_pair(pair: &str) -> Option<(String, String)> {
    let (name, value) = pair.split_once('=')?;
    let is_name = !name.is_empty() && name.bytes().all(|byte| byte.is_ascii_alphabetic());
    let is_value =
        !value.is_empty() && value.bytes().all(|byte| matches!(byte, b' '..=b'~' | b'\t' | b'\r' | b'\n'));
    (is_name && is_value).then(|| (name.to_owned(), value.to_owned()))
}

/// Reads `Bearer TOKEN`.
fn read_token(value: &str) -> Option<&str> {
    let (scheme, token) = value.split_once(' ')?;
    let token = token.trim_start_matches(' ');
    let body = token.trim_end_matches('=');
    let is_token = !body.is_empty()
        && body.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_~+/.".contains(&byte));
    (scheme.eq_ignore_ascii_case("bearer") && is_token).then_some(token)
}
