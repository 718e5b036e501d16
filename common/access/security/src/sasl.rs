//! Failures that all SASL mechanisms share.

use std::borrow::Cow;

/// A client could not be authenticated. The text is for the broker's log; [`AuthenticationError::for_client`] is for the client.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{text}")]
pub struct AuthenticationError {
    text: Cow<'static, str>,
    is_public: bool,
}

impl AuthenticationError {
    /// An error whose text the client receives.
    pub fn public(text: impl Into<Cow<'static, str>>) -> Self {
        Self { text: text.into(), is_public: true }
    }

    /// An error whose text stays in the broker.
    pub fn private(text: impl Into<Cow<'static, str>>) -> Self {
        Self { text: text.into(), is_public: false }
    }

    /// The error message of the response. As in Kafka, it does not tell whether the user exists.
    #[must_use]
    pub fn for_client(&self, mechanism: &str) -> String {
        if self.is_public {
            return self.text.to_string();
        }
        format!(
            "Authentication failed during authentication due to invalid credentials with SASL mechanism {mechanism}"
        )
    }
}

/// Decodes a `saslname` (RFC 5802 §5.1): ASCII, with `=2C` for a comma and `=3D` for an equals sign.
pub(crate) fn decode_name(name: &str) -> Option<String> {
    let mut decoded = String::new();
    for (index, part) in name.split('=').enumerate() {
        let plain = match index {
            0 => part,
            _ => {
                let (comma, equals) = (part.strip_prefix("2C"), part.strip_prefix("3D"));
                decoded.push(if comma.is_some() { ',' } else { '=' });
                comma.or(equals)?
            }
        };
        decoded.push_str(plain);
    }
    let is_valid = |byte: u8| (0x01..=0x7f).contains(&byte);
    (!name.is_empty() && !name.contains(',') && name.bytes().all(is_valid)).then_some(decoded)
}

/// Encodes a `saslname`.
pub(crate) fn encode_name(name: &str) -> String {
    name.replace('=', "=3D").replace(',', "=2C")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_escape_commas_and_equals_signs() {
        let check = |name: &str, expected: Option<&str>| {
            assert_eq!(decode_name(name).as_deref(), expected, "{name}");
            assert!(expected.is_none_or(|decoded| encode_name(decoded) == name));
        };
        check("alice", Some("alice"));
        check("=2Ca=3D=3D2C=2C", Some(",a==2C,"));
        for invalid in ["", "a,b", "a=b", "a=2c", "a=", "grün", "a\0"] {
            check(invalid, None);
        }
    }
}
