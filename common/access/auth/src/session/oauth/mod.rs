//! OAUTHBEARER with Kafka's settings (KIP-255, KIP-768): the broker's side, the client's side, and their requests to the issuer.

mod client;
mod credentials;
mod endpoint;
mod keys;
mod server;

pub(super) use client::OAuthClient;
pub(super) use server::OAuthServer;
pub use server::OAuthStatus;
