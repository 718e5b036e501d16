//! Lines of `sasl.jaas.config`, for example `org.apache.kafka.common.security.plain.PlainLoginModule required username="a" ;`.

#[cfg(test)]
mod tests;
mod tokens;

use crate::Secret;
use std::collections::BTreeMap;
use tokens::{Token, Tokens};

/// A login module with its options.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct LoginModule {
    /// Java class of the module.
    pub class: String,
    /// Any option may be a password.
    pub options: BTreeMap<String, Secret<String>>,
}

/// The errors contain no part of the text, since a misplaced quote can turn a password into the name of an option.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum InvalidJaas {
    #[error(
        "no login module: begin with its class, for example org.apache.kafka.common.security.plain.PlainLoginModule"
    )]
    NoModule,
    #[error("the class of the login module must be followed by required, requisite, sufficient or optional")]
    NoControlFlag,
    #[error(
        "option {number} needs the form name=\"value\"; a value with other characters than letters needs quotes"
    )]
    InvalidOption {
        /// Place of the option, from 1.
        number: usize,
    },
    #[error("the login module does not end with a semicolon, or a quote is not closed")]
    NoSemicolon,
    #[error("only one login module is allowed: nothing may follow its semicolon")]
    SeveralModules,
}

impl LoginModule {
    /// Parses the line as Kafka does, with Java's `StreamTokenizer`.
    pub fn parse(text: &str) -> Result<Self, InvalidJaas> {
        let mut tokens = Tokens::new(text);
        let first = tokens.next().ok_or(InvalidJaas::NoModule)?;
        let module = parse_module(first, &mut tokens)?;
        if tokens.next().is_some() { Err(InvalidJaas::SeveralModules) } else { Ok(module) }
    }

    /// The value of an option. It may be a password.
    #[must_use]
    pub fn option(&self, name: &str) -> Option<&str> {
        self.options.get(name).map(|value| value.expose().as_str())
    }

    /// Returns true if the option is `true`, in any case of letters.
    #[must_use]
    pub fn flag(&self, name: &str) -> bool {
        self.option(name).is_some_and(|value| value.eq_ignore_ascii_case("true"))
    }
}

fn parse_module(first: Token, tokens: &mut Tokens) -> Result<LoginModule, InvalidJaas> {
    let Token::Text(class) = first else { return Err(InvalidJaas::NoModule) };
    match tokens.next() {
        Some(Token::Text(flag)) if is_control_flag(&flag) => {}
        _ => return Err(InvalidJaas::NoControlFlag),
    }
    let mut options = BTreeMap::new();
    for number in 1.. {
        let name = match tokens.next().ok_or(InvalidJaas::NoSemicolon)? {
            Token::Symbol(';') => break,
            Token::Text(name) => name,
            _ => return Err(InvalidJaas::InvalidOption { number }),
        };
        let (Some(Token::Symbol('=')), Some(Token::Text(value))) = (tokens.next(), tokens.next()) else {
            return Err(InvalidJaas::InvalidOption { number });
        };
        options.insert(name, Secret::new(value));
    }
    Ok(LoginModule { class, options })
}

fn is_control_flag(text: &str) -> bool {
    ["required", "requisite", "sufficient", "optional"].iter().any(|flag| flag.eq_ignore_ascii_case(text))
}
