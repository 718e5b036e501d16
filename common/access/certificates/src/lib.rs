//! Reads the key stores and trust stores of Kafka's `ssl.*` settings: PEM, PKCS#12 and JKS. Decides
//! whether a certificate is trusted.
//!
//! Errors never contain a password or a part of a key.

mod der;
mod elliptic_key;
mod encrypted_key;
mod jks;
mod names;
mod pem;
mod pkcs12;
mod signing_key;
mod store;
mod subject;
mod trust;

pub use names::CertificateNames;
pub use signing_key::SigningKey;
pub use store::{KeyEntry, StoreError, StoreType, read_key, read_trusted};
pub use trust::{Certificate, Curve, Hash, Problem, Refusal, Role, Scheme, TrustStore};
