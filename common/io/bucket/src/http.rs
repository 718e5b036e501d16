//! The HTTP client for stores and for connectors.

use reqwest::{Certificate, ClientBuilder};
use std::{path::Path, time::Duration};

const SYSTEM_AUTHORITIES: [&str; 2] =
    ["/etc/ssl/certs/ca-certificates.crt", "/etc/pki/tls/certs/ca-bundle.crt"];

/// It trusts the authorities of the system or of `SSL_CERT_FILE`, and Mozilla's in an image without them.
pub fn http_client() -> ClientBuilder {
    // reqwest takes the provider of the process. The call fails if there is one already.
    let _ = rustls::crypto::ring::default_provider().install_default();
    let builder = ClientBuilder::new()
        .user_agent(concat!("klamm/", env!("CARGO_PKG_VERSION")))
        .connect_timeout(Duration::from_secs(10))
        .tcp_keepalive(Duration::from_secs(30));
    let has_authorities = std::env::var_os("SSL_CERT_FILE").is_some()
        || SYSTEM_AUTHORITIES.iter().any(|file| Path::new(file).exists());
    if has_authorities {
        return builder;
    }
    let mozilla = webpki_root_certs::TLS_SERVER_ROOT_CERTS.iter();
    builder.tls_certs_merge(mozilla.filter_map(|root| Certificate::from_der(root).ok()))
}
