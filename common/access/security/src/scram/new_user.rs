//! Users that exist from the start of a cluster, as `kafka-storage format --add-scram` takes them.

use super::{Credential, Mechanism, UnacceptableCredential, messages::BASE64};
use base64::Engine as _;
use std::collections::BTreeMap;

/// A user with a credential.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NewUser {
    pub name: String,
    pub mechanism: Mechanism,
    pub credential: Credential,
}

/// The text is no user. The error contains no part of its value, which may be the password.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum InvalidNewUser {
    #[error("write the user as SCRAM-SHA-256=[name=NAME,password=PASSWORD]")]
    Syntax,
    #[error("the mechanism must be SCRAM-SHA-256 or SCRAM-SHA-512")]
    Mechanism,
    #[error("{0} is missing")]
    Missing(&'static str),
    #[error("{0} is invalid")]
    Invalid(&'static str),
    #[error("there are only name, password, saltedpassword, salt and iterations")]
    UnknownField,
    #[error(transparent)]
    Unacceptable(#[from] UnacceptableCredential),
}

impl NewUser {
    /// Reads a text such as `SCRAM-SHA-256=[name=alice,password=secret]`. It may contain `iterations`, and the base64 values `salt` and
    /// `saltedpassword`. `random` becomes the salt if there is none.
    ///
    /// # Errors
    /// [`InvalidNewUser`].
    pub fn parse(text: &str, random: &[u8]) -> Result<Self, InvalidNewUser> {
        let (mechanism, rest) = text.trim().split_once('=').ok_or(InvalidNewUser::Syntax)?;
        let mechanism = Mechanism::from_name(mechanism).ok_or(InvalidNewUser::Mechanism)?;
        let fields = rest.strip_prefix('[').and_then(|rest| rest.strip_suffix(']'));
        let fields = fields.ok_or(InvalidNewUser::Syntax)?.split(',').map(field);
        let mut fields = fields.collect::<Option<BTreeMap<&str, &str>>>().ok_or(InvalidNewUser::Syntax)?;
        let name = fields.remove("name").filter(|name| !name.is_empty());
        let name = name.ok_or(InvalidNewUser::Missing("name"))?.to_owned();
        let bytes = |name, value: &str| BASE64.decode(value).map_err(|_| InvalidNewUser::Invalid(name));
        let salt = fields.remove("salt").map(|salt| bytes("salt", salt)).transpose()?;
        let iterations = fields.remove("iterations").map_or(Ok(*Mechanism::ITERATIONS.start()), str::parse);
        let iterations = iterations.map_err(|_| InvalidNewUser::Invalid("iterations"))?;
        let (password, salted) = (fields.remove("password"), fields.remove("saltedpassword"));
        if !fields.is_empty() {
            return Err(InvalidNewUser::UnknownField);
        }
        let credential = match (password, salted) {
            (Some(password), _) => {
                let salt = salt.as_deref().unwrap_or(random);
                Credential::from_password(mechanism, password, salt, iterations)?
            }
            (None, Some(salted)) => {
                let salt = salt.ok_or(InvalidNewUser::Missing("salt"))?;
                let salted = bytes("saltedpassword", salted)?;
                Credential::from_salted_password(mechanism, &salted, &salt, iterations)?
            }
            (None, None) => return Err(InvalidNewUser::Missing("password")),
        };
        Ok(Self { name, mechanism, credential })
    }
}

/// Splits a name from its value, which may be in quotation marks.
fn field(text: &str) -> Option<(&str, &str)> {
    let (name, value) = text.split_once('=')?;
    let quoted = value.strip_prefix('"').and_then(|value| value.strip_suffix('"'));
    Some((name, quoted.unwrap_or(value)))
}

#[cfg(test)]
mod tests {
    use super::*;

    const RANDOM: &[u8] = b"0123456789abcdef";

    #[test]
    fn users_have_the_credential_of_their_password() {
        let check = |text: &str, mechanism: Mechanism, salt: &[u8], iterations| {
            let credential = Credential::from_password(mechanism, "secret", salt, iterations).unwrap();
            let expected = NewUser { name: "alice".to_owned(), mechanism, credential };
            assert_eq!(NewUser::parse(text, RANDOM), Ok(expected), "{text}");
        };
        check("SCRAM-SHA-256=[name=alice,password=secret]", Mechanism::Sha256, RANDOM, 4096);
        check(" SCRAM-SHA-512=[name=\"alice\",password=\"secret\"]", Mechanism::Sha512, RANDOM, 4096);
        let text = "SCRAM-SHA-256=[iterations=8192,salt=c2FsdA==,name=alice,password=secret]";
        check(text, Mechanism::Sha256, b"salt", 8192);
        let salted = BASE64.encode(Mechanism::Sha256.salted_password("secret", b"salt", 4096));
        let text = format!("SCRAM-SHA-256=[name=alice,salt=c2FsdA==,saltedpassword={salted}]");
        check(&text, Mechanism::Sha256, b"salt", 4096);
    }

    #[test]
    fn invalid_users_are_refused_without_their_password() {
        let check = |text: &str, expected: InvalidNewUser| {
            let error = NewUser::parse(text, RANDOM).unwrap_err();
            assert_eq!(error, expected, "{text}");
            assert!(!error.to_string().contains("secret"), "{error}");
        };
        check("secret", InvalidNewUser::Syntax);
        check("MD5=[name=alice,password=secret]", InvalidNewUser::Mechanism);
        check("SCRAM-SHA-256=name=alice,password=secret", InvalidNewUser::Syntax);
        check("SCRAM-SHA-256=[name=alice,secret]", InvalidNewUser::Syntax);
        check("SCRAM-SHA-256=[password=secret]", InvalidNewUser::Missing("name"));
        check("SCRAM-SHA-256=[name=alice]", InvalidNewUser::Missing("password"));
        check("SCRAM-SHA-256=[name=alice,saltedpassword=secret]", InvalidNewUser::Missing("salt"));
        check("SCRAM-SHA-256=[name=alice,password=a,secret=b]", InvalidNewUser::UnknownField);
        check(
            "SCRAM-SHA-256=[name=alice,password=a,iterations=secret]",
            InvalidNewUser::Invalid("iterations"),
        );
        let few = "SCRAM-SHA-256=[name=alice,password=secret,iterations=1]";
        check(few, InvalidNewUser::Unacceptable(UnacceptableCredential::TooFewIterations));
    }
}
