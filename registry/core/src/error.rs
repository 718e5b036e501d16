//! The errors of the REST API.

use serde_json::json;

/// Confluent's `error_code`. Its first three digits are the status of HTTP.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Code {
    BadRequest = 400,
    Unauthenticated = 401,
    UnknownPath = 404,
    UnknownMethod = 405,
    RequestTimeout = 408,
    RequestTooLarge = 413,
    Off = 501,
    Forbidden = 40301,
    SubjectNotFound = 40401,
    VersionNotFound = 40402,
    SchemaNotFound = 40403,
    SubjectSoftDeleted = 40404,
    SubjectNotSoftDeleted = 40405,
    VersionSoftDeleted = 40406,
    VersionNotSoftDeleted = 40407,
    ConfigNotFound = 40408,
    ModeNotFound = 40409,
    Incompatible = 40901,
    InvalidSchema = 42201,
    InvalidVersion = 42202,
    InvalidLevel = 42203,
    InvalidMode = 42204,
    NotPermitted = 42205,
    Referenced = 42206,
    InvalidSubject = 42208,
    SchemaTooLarge = 42209,
    InvalidRuleSet = 42210,
    ContextNotEmpty = 42211,
    Unavailable = 50001,
    /// A write may or may not have happened.
    UnknownOutcome = 50002,
}

#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{message}")]
pub struct Error {
    pub code: Code,
    pub message: String,
}

impl Code {
    pub fn because(self, message: impl Into<String>) -> Error {
        Error { code: self, message: message.into() }
    }

    #[must_use]
    pub fn status(self) -> u16 {
        let code = self as u16;
        if code < 1000 { code } else { code / 100 }
    }
}

impl Error {
    #[must_use]
    pub fn to_json(&self) -> String {
        json!({"error_code": self.code as u16, "message": self.message}).to_string()
    }
}
