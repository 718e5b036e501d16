//! Reloads the files of the `klamm.tls.*` settings, with which the members of a cluster connect to each other.

use super::{TlsError, certificates, connector::client_config, read, server_config};
use klamm_net::tls::{TlsAcceptor, TlsConnector};
use klamm_settings::{Key, Settings, keys};
use klamm_types::Str;
use klamm_world::Disk;
use parking_lot::{Mutex, MutexGuard};
use std::sync::Arc;

const CHAIN: Key<Option<Str>> = keys::KLAMM_TLS_CERTIFICATE_FILE;
const KEY: Key<Option<Str>> = keys::KLAMM_TLS_KEY_FILE;
const TRUST: Key<Option<Str>> = keys::KLAMM_TLS_TRUST_FILE;

/// The acceptors and connectors that use this node's certificate.
#[derive(Default)]
pub struct NodeCertificate(Mutex<State>);

#[derive(Default)]
struct State {
    acceptors: Vec<TlsAcceptor>,
    connectors: Vec<TlsConnector>,
    /// The content of the files at the last attempt, so that an error is logged once.
    files: Option<[Option<Vec<u8>>; 3]>,
    in_use: Vec<Vec<u8>>,
}

impl NodeCertificate {
    /// Keeps the configurations of these acceptors and connectors up to date.
    pub fn register(
        &self,
        acceptors: impl IntoIterator<Item = TlsAcceptor>,
        connectors: impl IntoIterator<Item = TlsConnector>,
    ) {
        let mut state = self.state();
        state.acceptors.extend(acceptors);
        state.connectors.extend(connectors);
        state.files = None; // they may have been created from older files
    }

    /// Returns the node's certificate chain and the trusted certificates, in DER form.
    #[must_use]
    pub fn in_use(&self) -> Vec<Vec<u8>> {
        self.state().in_use.clone()
    }

    /// Loads changed files. The present certificate stays if they are invalid.
    pub fn update(&self, disk: &dyn Disk, settings: &Settings) {
        let files = Some([CHAIN, KEY, TRUST].map(|setting| read(disk, settings, setting).ok()));
        let mut state = self.state();
        if state.files == files || state.acceptors.is_empty() && state.connectors.is_empty() {
            return;
        }
        let is_change = std::mem::replace(&mut state.files, files).is_some();
        match state.load(disk, settings) {
            Ok(()) if is_change => tracing::info!("new connections between nodes use the new certificates"),
            Ok(()) => {}
            Err(error) => tracing::error!(%error, "the present certificate stays in use"),
        }
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.0.lock()
    }
}

impl State {
    fn load(&mut self, disk: &dyn Disk, settings: &Settings) -> Result<(), TlsError> {
        // The list is read first, so that it is never newer than the configurations.
        let mut all = certificates(disk, settings, CHAIN)?;
        if settings.read(TRUST).is_some() {
            all.extend(certificates(disk, settings, TRUST)?);
        }
        let server = Arc::new(server_config(disk, settings)?);
        if !self.connectors.is_empty() {
            let client = Arc::new(client_config(disk, settings)?);
            self.connectors.iter().for_each(|connector| connector.set_config(Arc::clone(&client)));
        }
        self.acceptors.iter().for_each(|acceptor| acceptor.set_config(Arc::clone(&server)));
        self.in_use = all.iter().map(|certificate| certificate.to_vec()).collect();
        Ok(())
    }
}
