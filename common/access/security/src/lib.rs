//! Authentication and authorization of clients, with the semantics of Apache Kafka: principals, ACLs, the SASL mechanisms PLAIN,
//! SCRAM and OAUTHBEARER, JAAS lines, and client quotas.
//!
//! This crate does no I/O and reads no clock. Time and random bytes are arguments. Secrets never appear in `Debug` output or in
//! errors.

pub mod acl;
pub mod delegation;
pub mod jaas;
mod mechanism;
pub mod oauth;
pub mod plain;
pub mod principal;
pub mod quota;
pub mod redaction;
mod sasl;
pub mod scram;
mod secret;
#[cfg(test)]
mod tests;

pub use mechanism::Mechanism;
pub use principal::Principal;
pub use sasl::AuthenticationError;
pub use secret::Secret;
