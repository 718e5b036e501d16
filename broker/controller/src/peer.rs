//! Connections to other nodes of the cluster, with the protocol of the listener and this node's certificate.

use klamm_auth::{
    session::NodeLogin,
    tls::{self, SslSettings, Stores, TlsError},
};
use klamm_client::{ClientError, Connection, TlsConnector};
use klamm_settings::{Layers, Settings, elements, keys};
use klamm_types::Str;
use klamm_world::World;
use std::{collections::BTreeMap, io, sync::Arc, time::Duration};

/// The longest time for a TCP connection. It takes one round trip, so a new attempt loses nothing, and finds a node that
/// has moved to another address.
const CONNECT_MAX: Duration = Duration::from_secs(2);

/// The longest time for the TLS handshake, and for each request that opens a connection. The other node is there, and
/// a new attempt would start over.
const HANDSHAKE_MAX: Duration = Duration::from_secs(10);

/// Opens connections to other nodes. Cheap to clone.
#[derive(Clone)]
pub struct Peers {
    world: World,
    settings: Settings,
    inter_broker_listener: Str,
    client_id: Str,
    /// By the name of the listener.
    tls: BTreeMap<Str, TlsConnector>,
    logins: Arc<BTreeMap<Str, NodeLogin>>,
    request_max: Duration,
}

impl Peers {
    /// Reads this node's certificates for the listeners of the brokers and of the controllers that have TLS.
    ///
    /// # Errors
    /// [`TlsError`].
    pub fn new(world: &World, settings: &Settings) -> Result<Self, TlsError> {
        let controllers = settings.read(keys::CONTROLLER_LISTENER_NAMES);
        let brokers = settings.inter_broker_listener();
        let (mut tls, mut logins) = (BTreeMap::new(), BTreeMap::new());
        for name in elements(&controllers).chain(settings.is_broker().then_some(brokers.as_str())) {
            if settings.listener_protocol(name).has_tls() {
                tls.insert(Str::from(name), connector(world, settings, name)?);
            }
            if settings.listener_protocol(name).has_sasl() {
                logins.insert(Str::from(name), NodeLogin::new(settings, name));
            }
        }
        Ok(Self {
            world: world.clone(),
            settings: settings.clone(),
            inter_broker_listener: brokers,
            client_id: Str::from(format!("broker-{}", settings.node_id()).as_str()),
            tls,
            logins: Arc::new(logins),
            request_max: settings.read(keys::REQUEST_TIMEOUT_MS),
        })
    }

    /// The TLS configuration for a listener of other nodes.
    pub fn tls(&self, listener: &str) -> Option<&TlsConnector> {
        self.tls.get(listener)
    }

    /// The reasons why the file's credentials for other nodes are unusable. A node that is alone starts without them.
    #[must_use]
    pub fn login_errors(&self) -> Vec<String> {
        self.logins.values().filter_map(|login| login.of_file().err().cloned()).collect()
    }

    /// Applies changed dynamic settings to the logins of new connections.
    pub fn update_logins(&self, layers: Layers<'_>) {
        self.logins.values().for_each(|login| login.update(&self.settings, layers));
    }

    pub fn connectors_with_node_certificate(&self) -> impl Iterator<Item = TlsConnector> {
        let of_node = self.tls.iter().filter(|(name, _)| SslSettings::own(&self.settings, name).is_none());
        of_node.map(|(_, connector)| connector.clone())
    }

    /// The listener for requests between brokers.
    #[must_use]
    pub fn inter_broker_listener(&self) -> Str {
        self.inter_broker_listener.clone()
    }

    /// Connects to a listener of another node. Requests time out after `request.timeout.ms`, unless the caller sets another limit
    /// ([`Connection::with_timeout`]).
    ///
    /// # Errors
    /// [`ClientError`]; `Io` with `InvalidInput` if the listener's protocol is not supported.
    pub async fn connect(&self, listener: &str, host: &str, port: u16) -> Result<Connection, ClientError> {
        let invalid = |reason: String| ClientError::Io {
            broker: format!("{host}:{port}"),
            error: io::Error::new(io::ErrorKind::InvalidInput, reason),
        };
        let tls = self.tls.get(listener);
        if tls.is_none() && self.settings.listener_protocol(listener).has_tls() {
            return Err(invalid(format!("{listener} speaks SSL and is no listener between nodes")));
        }
        let open = || {
            let client_id = self.client_id.clone();
            Connection::open_within(&self.world, (host, port), tls, client_id, CONNECT_MAX, HANDSHAKE_MAX)
        };
        let mut connection = open().await?;
        if let Some(login) = self.logins.get(listener) {
            let of_file = login.of_file().map_err(|reason| invalid(reason.clone()));
            let logged_in = match login.dynamic() {
                None => connection.log_in(of_file?).await,
                Some(dynamic) => match (connection.log_in(&dynamic).await, of_file) {
                    // a node with old metadata needs a connection to learn the present dynamic settings
                    (Err(error), Ok(of_file)) if !error.is_retriable() => {
                        connection = open().await?;
                        connection.log_in(of_file).await
                    }
                    (result, _) => result,
                },
            };
            // an OAuth issuer or a KDC may return, so its failure must not end the registration of this broker
            logged_in.map_err(|error| match error {
                ClientError::Login(reason) => invalid(reason),
                other => other,
            })?;
        }
        let release = self.settings.release;
        Ok(connection.within(|key, served| release.limit(key, served)).with_timeout(self.request_max))
    }
}

/// The connector for a listener with TLS.
fn connector(world: &World, settings: &Settings, listener: &str) -> Result<TlsConnector, TlsError> {
    let disk = world.disk.as_ref();
    let Some(ssl) = SslSettings::own(settings, listener) else { return tls::connector(disk, settings) };
    let config = tls::ssl_client_config(&ssl, &Stores::read(disk, &ssl)?)?;
    Ok(TlsConnector::new(Arc::new(config)))
}
