//! The client of an HTTP connection.

use crate::Registry;
use klamm_auth::{
    session::{Client, HttpCredentials, ListenerAuthentication},
    tls::check_certificate,
};
use klamm_net::Peer;
use klamm_security::Secret;
use klamm_types::Mono;
use parking_lot::Mutex;
use std::{sync::Arc, time::Duration};

/// The time for which a connection's credentials are not checked again. The check of a password takes milliseconds.
const TRUST_MAX: Duration = Duration::from_secs(30);

pub(crate) struct ConnectionLogin {
    pub peer: Arc<Peer>,
    /// The client by its certificate, or the anonymous one. It counts only on a listener without SASL.
    of_connection: Client,
    last: Mutex<Option<Accepted>>,
}

struct Accepted {
    header: Secret<Vec<u8>>,
    client: Client,
    until: Mono,
}

impl ConnectionLogin {
    pub fn new(peer: Peer, of_connection: Client) -> Self {
        Self { peer: Arc::new(peer), of_connection, last: Mutex::default() }
    }

    /// Each request must have the header `Authorization`: a proxy may send those of many clients on one connection.
    pub async fn client(
        &self,
        registry: &Registry,
        authentication: &ListenerAuthentication,
        header: Option<&[u8]>,
    ) -> Option<Client> {
        if !authentication.has_sasl() {
            return check_certificate(&*registry.host, &self.peer).ok().map(|()| self.of_connection.clone());
        }
        let (header, now) = (header?, registry.now());
        if let Some(last) =
            self.last.lock().as_ref().filter(|last| now < last.until && last.header.matches(header))
        {
            return Some(last.client.clone());
        }
        let credentials = HttpCredentials::parse(header)?;
        let login =
            Box::pin(authentication.log_in_over_http(&*registry.host, credentials, self.peer.address.ip()))
                .await?;
        let until = login.expires.into_iter().fold(now.plus(TRUST_MAX), Mono::min);
        *self.last.lock() =
            Some(Accepted { header: Secret::new(header.to_vec()), client: login.client.clone(), until });
        Some(login.client)
    }
}
