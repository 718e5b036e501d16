//! TLS and logins with Kafka's settings, for listeners and for clients. The mechanisms themselves are pure, in
//! `common/access/security`.
//!
//! [`ClientSettings`] reads a `client.properties`. [`session`] authenticates the clients of a listener against the
//! [`session::Accounts`] of the program. [`tls`] builds the configurations of rustls.

mod client_settings;
pub mod client_tls;
mod msk_iam;
pub mod providers;
pub mod registry_login;
pub mod session;
pub mod tls;

pub use client_settings::{ClientSettings, follow_password};
