//! GSSAPI (RFC 4752) with the Kerberos library of MIT. The library reads files and asks the KDC itself, so its calls may block.

mod client;
mod credentials;
mod server;

pub(super) use client::KerberosClient;
pub(super) use server::{KerberosExchange, KerberosServer};

/// The offer and the choice of a security layer: none, and therefore no buffer size. Kafka leaves encryption to TLS.
const NO_SECURITY_LAYER: [u8; 4] = [1, 0, 0, 0];

/// The text of an error. It is made at once, because the library keeps its details only on the thread of the call.
pub(super) struct KerberosError(pub String);

impl<T: std::fmt::Display> From<T> for KerberosError {
    fn from(error: T) -> Self {
        // the text can contain names from a client's ticket
        Self(error.to_string().replace(char::is_control, " "))
    }
}
