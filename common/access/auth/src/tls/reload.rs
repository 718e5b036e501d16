//! New certificates while the broker runs, because a setting or the content of a file has changed. Open connections stay.

use super::{
    SslSettings, Stores, TlsError, own_certificate::try_stores, ssl_client_config, ssl_server_config,
    stores::version_of_files,
};
use klamm_certificates::CertificateNames;
use klamm_net::tls::{TlsAcceptor, TlsConnector};
use klamm_settings::{Layers, keys};
use klamm_types::Str;
use klamm_world::Disk;
use parking_lot::Mutex;
use rustls::ServerConfig;
use std::sync::Arc;
use tokio::sync::Notify;

/// The listeners whose certificates come from Kafka's `ssl.*` settings.
pub struct ListenerCertificates {
    listeners: Vec<Listener>,
    /// Wakes the task after a change of settings.
    changed: Notify,
}

/// A listener whose certificate can be replaced.
pub struct Listener {
    name: Str,
    acceptor: TlsAcceptor,
    connector: Option<TlsConnector>,
    present: Mutex<Present>,
}

#[derive(Clone, Default)]
struct Present {
    /// The settings and the version of the files that were read last, also if they cannot be used.
    seen: Option<(SslSettings, u64)>,
    /// The names in the certificate in use.
    names: Option<CertificateNames>,
    /// Nodes connect to the listener, and its trust store accepts its certificate. New stores must keep it so.
    trusts_itself: bool,
    in_use: Vec<Vec<u8>>,
}

impl Listener {
    /// Creates a listener. `connector` is for connections to the same listener of other nodes.
    #[must_use]
    pub fn new(name: Str, acceptor: TlsAcceptor, connector: Option<TlsConnector>) -> Self {
        Self { name, acceptor, connector, present: Mutex::default() }
    }
}

impl ListenerCertificates {
    /// Creates the certificates of these listeners. Nothing is read yet.
    #[must_use]
    pub fn new(listeners: Vec<Listener>) -> Self {
        Self { listeners, changed: Notify::new() }
    }

    /// Returns true if no listener has `ssl.*` settings.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.listeners.is_empty()
    }

    /// Returns the certificate chains and the trusted certificates of all listeners, in DER form.
    #[must_use]
    pub fn in_use(&self) -> Vec<Vec<u8>> {
        let of_listener = |one: &Listener| one.present.lock().in_use.clone();
        self.listeners.iter().flat_map(of_listener).collect()
    }

    /// Waits for [`ListenerCertificates::notify`].
    pub async fn changed(&self) {
        self.changed.notified().await;
    }

    /// Makes the broker read changed settings now.
    pub fn notify(&self) {
        self.changed.notify_one();
    }

    /// Reads the stores whose settings or files have changed. If they cannot be used, the present certificate stays.
    pub fn update(&self, disk: &dyn Disk, layers: Layers<'_>) {
        for listener in &self.listeners {
            let settings = SslSettings::of(layers, &listener.name);
            let seen = Some((settings.clone(), version_of_files(disk, &settings)));
            let mut present = listener.present.lock();
            if present.seen == seen {
                continue;
            }
            let is_first = present.seen.is_none();
            present.seen = seen;
            match load(disk, listener, &settings, &present) {
                Ok(stores) => {
                    present.names = stores.names();
                    present.trusts_itself =
                        listener.connector.is_some() && try_stores(&settings, &stores).is_ok();
                    let chain = stores.key.iter().flat_map(|key| &key.chain);
                    present.in_use = chain.chain(&stores.trusted).cloned().collect();
                    if !is_first {
                        tracing::info!(listener = %listener.name, "new connections use the new certificate");
                    }
                }
                Err(error) => tracing::error!(%error, "the present certificate stays in use"),
            }
        }
    }

    /// Checks settings that are not in force yet.
    ///
    /// # Errors
    /// [`TlsError::Listener`].
    pub fn check(&self, disk: &dyn Disk, layers: Layers<'_>) -> Result<(), TlsError> {
        self.listeners.iter().try_for_each(|listener| {
            let settings = SslSettings::of(layers, &listener.name);
            let present = listener.present.lock().clone();
            read(disk, &settings, &present).map(drop)
        })
    }
}

/// Reads the stores and uses them.
fn load(
    disk: &dyn Disk,
    listener: &Listener,
    settings: &SslSettings,
    present: &Present,
) -> Result<Stores, TlsError> {
    let (stores, server) = read(disk, settings, present)?;
    if let Some(connector) = &listener.connector {
        connector.set_config(Arc::new(ssl_client_config(settings, &stores)?));
    }
    listener.acceptor.set_config(Arc::new(server));
    Ok(stores)
}

/// Reads the stores, and checks that they can replace the present ones.
fn read(
    disk: &dyn Disk,
    settings: &SslSettings,
    present: &Present,
) -> Result<(Stores, ServerConfig), TlsError> {
    let stores = Stores::read(disk, settings)?;
    let server = ssl_server_config(settings, &stores)?;
    if present.trusts_itself {
        try_stores(settings, &stores)?;
    }
    if let (Some(present), Some(new)) = (&present.names, stores.names()) {
        let [dn_changes, san_changes] = [keys::SSL_ALLOW_DN_CHANGES.name, keys::SSL_ALLOW_SAN_CHANGES.name]
            .map(|name| settings.flag(name));
        let allowed = present.check_replacement(&new, dn_changes, san_changes);
        allowed.map_err(|reason| TlsError::Listener { listener: settings.listener.clone(), reason })?;
    }
    Ok((stores, server))
}
