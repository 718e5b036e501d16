//! Why a schema gives no records.

use klamm_connect_core::{Key, Problem};
use std::fmt::Display;

#[derive(Debug)]
pub enum Unusable {
    Invalid(String),
    /// The text names a feature of the Java connector.
    NeedsJava(String),
}

pub fn invalid(reason: impl Display) -> Unusable {
    Unusable::Invalid(reason.to_string())
}

impl Unusable {
    pub fn in_field(mut self, name: &str) -> Self {
        let (Self::Invalid(text) | Self::NeedsJava(text)) = &mut self;
        *text = format!("field {name}: {text}");
        self
    }

    pub fn into_problem(self, key: &Key) -> Problem {
        match self {
            Self::Invalid(reason) => Problem::error(key.name, reason),
            Self::NeedsJava(feature) => Problem::feature_needs_java(key.name, &feature),
        }
    }
}
