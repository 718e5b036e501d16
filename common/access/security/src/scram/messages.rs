//! The messages of an exchange (RFC 5802 §7), as strict as Kafka reads them.

use crate::{AuthenticationError, sasl::decode_name};
use base64::{
    Engine as _,
    alphabet::STANDARD,
    engine::{GeneralPurpose, general_purpose::PAD},
};

/// Base64 with padding. As in Java, unused bits at the end are ignored.
pub(super) static BASE64: GeneralPurpose =
    GeneralPurpose::new(&STANDARD, PAD.with_decode_allow_trailing_bits(true));

/// First message of a client.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ClientFirst {
    /// Name of the user, or id of the delegation token.
    pub user: String,
    /// The user names a delegation token (KIP-48).
    pub is_token: bool,
    pub(super) authorization_id: Option<String>,
    pub(super) nonce: String,
    /// The message without its header, as both sides sign it.
    pub(super) bare: String,
}

pub(super) struct ServerFirst {
    pub nonce: String,
    pub salt: Vec<u8>,
    pub iterations: i32,
}

pub(super) struct ClientFinal<'a> {
    pub nonce: &'a str,
    pub proof: Vec<u8>,
    /// The message without its proof, as both sides sign it.
    pub without_proof: &'a str,
}

impl ClientFirst {
    pub fn parse(message: &[u8]) -> Result<Self, AuthenticationError> {
        let invalid = || AuthenticationError::private("the first message of the client is invalid");
        std::str::from_utf8(message).ok().and_then(Self::read).ok_or_else(invalid)
    }

    fn read(text: &str) -> Option<Self> {
        let (authorization_id, bare) = text.strip_prefix("n,")?.split_once(',')?;
        let authorization_id = match authorization_id {
            "" => None,
            name => Some(decode_name(name.strip_prefix("a=")?)?),
        };
        let mut attributes = bare.split(',');
        let user = decode_name(attributes.next()?.strip_prefix("n=")?)?;
        let nonce = read_nonce(attributes.next()?)?.to_owned();
        let mut is_token = false;
        for extension in attributes {
            let (name, value) = read_extension(extension)?;
            if name == "tokenauth" {
                is_token = value.eq_ignore_ascii_case("true");
            }
        }
        Some(Self { user, is_token, authorization_id, nonce, bare: bare.to_owned() })
    }
}

impl ServerFirst {
    pub fn read(text: &str) -> Option<Self> {
        let mut attributes = text.split(',');
        let nonce = read_nonce(attributes.next()?)?.to_owned();
        let salt = BASE64.decode(attributes.next()?.strip_prefix("s=")?).ok()?;
        let iterations = attributes.next()?.strip_prefix("i=")?.parse().ok()?;
        attributes.try_for_each(|one| read_extension(one).map(drop))?;
        Some(Self { nonce, salt, iterations })
    }

    pub fn write(&self) -> String {
        format!("r={},s={},i={}", self.nonce, BASE64.encode(&self.salt), self.iterations)
    }
}

impl<'a> ClientFinal<'a> {
    pub fn read(text: &'a str) -> Option<Self> {
        let (without_proof, proof) = text.rsplit_once(",p=")?;
        let mut attributes = without_proof.split(',');
        // Kafka does not compare the channel binding with the header of the first message
        BASE64.decode(attributes.next()?.strip_prefix("c=")?).ok()?;
        let nonce = read_nonce(attributes.next()?)?;
        attributes.try_for_each(|one| read_extension(one).map(drop))?;
        Some(Self { nonce, proof: BASE64.decode(proof).ok()?, without_proof })
    }
}

fn read_nonce(attribute: &str) -> Option<&str> {
    let nonce = attribute.strip_prefix("r=")?;
    (!nonce.is_empty() && nonce.bytes().all(|byte| byte.is_ascii_graphic())).then_some(nonce)
}

fn read_extension(attribute: &str) -> Option<(&str, &str)> {
    let (name, value) = attribute.split_once('=')?;
    let is_name = !name.is_empty() && name.bytes().all(|byte| byte.is_ascii_alphabetic());
    let is_value = !value.is_empty() && value.bytes().all(|byte| (0x01..=0x7f).contains(&byte));
    (is_name && is_value).then_some((name, value))
}
