//! The SASL mechanisms.

use crate::{oauth, plain, scram};

const GSSAPI: &str = "GSSAPI";

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Mechanism {
    Plain,
    Scram(scram::Mechanism),
    OAuthBearer,
    Gssapi,
}

impl Mechanism {
    /// The mechanism with this name in Kafka's `sasl.mechanism`.
    #[must_use]
    pub fn from_name(name: &str) -> Option<Self> {
        match name {
            plain::MECHANISM => Some(Mechanism::Plain),
            oauth::MECHANISM => Some(Mechanism::OAuthBearer),
            GSSAPI => Some(Mechanism::Gssapi),
            _ => scram::Mechanism::from_name(name).map(Mechanism::Scram),
        }
    }

    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Mechanism::Plain => plain::MECHANISM,
            Mechanism::Scram(mechanism) => mechanism.name(),
            Mechanism::OAuthBearer => oauth::MECHANISM,
            Mechanism::Gssapi => GSSAPI,
        }
    }
}
