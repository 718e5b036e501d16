//! The Kafka listeners of the configuration. All are bound early in the start. Controller listeners serve at once, the others when the
//! broker is unfenced.

pub mod connection_limits;
pub mod dynamic;

use crate::{listeners::connection_limits::limit_connections, state::host_info::HostInfo};
use klamm_auth::{
    session::{AuthenticationSettingsError, ListenerAuthentication},
    tls::{self, SslSettings, Stores, TlsError},
};
use klamm_metadata::Endpoint;
use klamm_net::{
    Budget, ConnectionQuota, Counters, Limits, ListenerContext, LoginLimits, ShutdownSignal, tls::TlsAcceptor,
};
use klamm_settings::{Settings, elements, keys, parse_listeners};
use klamm_types::Str;
use klamm_world::{Listener, World};
use std::{io, net::SocketAddr, sync::Arc};

/// The maximum number of requests of one connection that are in progress.
const UNANSWERED_MAX: usize = 64;

/// Nodes have their own memory budget on each listener, so that clients cannot delay heartbeats, votes and replication.
/// It is one part in this many of the clients' budget, up to a maximum.
const NODE_SHARE: usize = 8;
const NODE_BYTES_MAX: usize = 32 << 20;

/// Connections of clients may use one part in this many of the limit of open files. The cache of files takes a quarter.
const CLIENT_FILES_SHARE: u64 = 2;

/// The same for an inter-broker listener, which clients may use too.
const BROKER_FILES_SHARE: u64 = 8;

/// The reason why the listeners cannot be created.
#[derive(Debug, thiserror::Error)]
pub enum ListenError {
    /// The address cannot be bound.
    #[error("cannot listen on {address} (listeners, {name}): {error}")]
    Bind { name: String, address: String, error: io::Error },
    /// The host name of a listener has no address.
    #[error("cannot resolve {host} (listeners, {name}): {error}")]
    Host { name: String, host: String, error: io::Error },
    /// The certificates cannot be used.
    #[error(transparent)]
    Tls(#[from] TlsError),
    /// Clients cannot be authenticated.
    #[error(transparent)]
    Authentication(#[from] AuthenticationSettingsError),
}

/// A bound listener that does not accept connections yet.
pub struct BoundListener {
    /// The state that its connections share.
    pub context: Arc<ListenerContext>,
    pub socket: Box<dyn Listener>,
    /// The bound address.
    pub address: SocketAddr,
    /// The advertised address.
    pub endpoint: Endpoint,
    /// True if it is one of `controller.listener.names`.
    pub controller: bool,
    /// True if its certificate is that of `klamm.tls.certificate.file`, which only members of the cluster use.
    pub for_members: bool,
    pub authentication: ListenerAuthentication,
}

/// Binds all listeners. A listener without a host in `advertised.listeners` and `listeners` advertises the host's name.
///
/// # Errors
/// See [`ListenError`].
pub async fn bind(
    world: &World,
    settings: &Settings,
    budget: &Budget,
    host_info: &HostInfo,
    shutdown: &ShutdownSignal,
) -> Result<Vec<BoundListener>, ListenError> {
    bind_selected(world, settings, budget, host_info, shutdown, None).await
}

/// The host of this node in `controller.quorum.voters`. A voter stores the address that it advertises in the metadata
/// log. The name of its machine would not do there: a container gets a new one each time that it is created.
fn voter_host(settings: &Settings) -> Option<String> {
    let (voters, own) = (settings.read(keys::CONTROLLER_QUORUM_VOTERS), format!("{}@", settings.node_id()));
    let (host, _port) = elements(&voters).find_map(|voter| voter.strip_prefix(&own))?.rsplit_once(':')?;
    Some(host.trim_matches(['[', ']']).to_owned()).filter(|host| host != "localhost" && host != "127.0.0.1")
}

/// Binds the listener of this name, or all listeners.
pub(crate) async fn bind_selected(
    world: &World,
    settings: &Settings,
    budget: &Budget,
    host_info: &HostInfo,
    shutdown: &ShutdownSignal,
    name: Option<&str>,
) -> Result<Vec<BoundListener>, ListenError> {
    let text = settings.read(keys::LISTENERS);
    let advertised = settings.read(keys::ADVERTISED_LISTENERS).unwrap_or_default();
    let advertised = parse_listeners(&advertised).unwrap_or_default();
    let controllers = settings.read(keys::CONTROLLER_LISTENER_NAMES);
    let mut node_tls: Option<TlsAcceptor> = None;
    let mut bound = Vec::new();
    let listeners = parse_listeners(&text).unwrap_or_default();
    let names: Vec<&str> = listeners.iter().map(|listener| listener.name).collect();
    let quota = |share: u64| ConnectionQuota::new(host_info.files_max / share);
    // controller listeners have a quota of their own, which the cache of files gives way to
    let [of_clients, of_brokers, of_controllers] =
        [CLIENT_FILES_SHARE, BROKER_FILES_SHARE, CLIENT_FILES_SHARE].map(quota);
    for listener in listeners.into_iter().filter(|listener| name.is_none_or(|name| name == listener.name)) {
        let controller = elements(&controllers).any(|name| name == listener.name);
        let connections = match is_internal(settings, &names, listener.name) {
            true if controller => &of_controllers,
            true => &of_brokers,
            false => &of_clients,
        };
        let protocol = settings.listener_protocol(listener.name);
        let own_tls = own_tls(world, settings, listener.name)?;
        let for_members = protocol.has_tls() && own_tls.is_none();
        if for_members && node_tls.is_none() {
            node_tls = Some(tls::acceptor(world.disk.as_ref(), settings)?);
        }
        let authentication = ListenerAuthentication::of(world, settings.layers(), listener.name, protocol)?;
        let host = if listener.host.is_empty() { "0.0.0.0" } else { listener.host };
        let address = world.network.resolve(host, listener.port).await.map_err(|error| {
            ListenError::Host { name: listener.name.to_owned(), host: host.to_owned(), error }
        })?;
        let bind =
            |error| ListenError::Bind { name: listener.name.to_owned(), address: address.to_string(), error };
        let socket = world.network.listen_as(host, address).map_err(bind)?;
        let address = socket.local_address().map_err(bind)?;
        let advertised = advertised.iter().find(|one| one.name == listener.name);
        let as_voter = voter_host(settings).filter(|_| controller).unwrap_or_default();
        let host = [advertised.map_or("", |one| one.host), listener.host, &as_voter, &host_info.hostname];
        let host =
            host.into_iter().find(|host| !matches!(*host, "" | "0.0.0.0" | "::")).unwrap_or("localhost");
        let port = advertised.map_or(0, |one| one.port);
        bound.push(BoundListener {
            context: Arc::new(ListenerContext {
                name: Str::from(listener.name),
                protocol,
                tls: own_tls.or_else(|| node_tls.clone().filter(|_| for_members)),
                limits: limits(settings, budget, connections, host_info),
                counters: Arc::new(Counters::default()),
                shutdown: shutdown.clone(),
            }),
            endpoint: Endpoint {
                listener: Str::from(listener.name),
                host: Str::from(host),
                port: if port == 0 { address.port() } else { port },
                security_protocol: protocol.code(),
            },
            controller,
            for_members,
            authentication,
            socket,
            address,
        });
    }
    let layers = settings.layers();
    let contexts: Vec<_> = bound.iter().map(|one| Arc::clone(&one.context)).collect();
    limit_connections(world, settings, layers, &contexts).await;
    Ok(bound)
}

/// The TLS configuration of a listener with Kafka's `ssl.*` settings. `None` for a listener without TLS or with the certificate of
/// `klamm.tls.certificate.file`.
fn own_tls(world: &World, settings: &Settings, name: &str) -> Result<Option<TlsAcceptor>, TlsError> {
    let Some(ssl) = SslSettings::own(settings, name) else { return Ok(None) };
    let stores = Stores::read(world.disk.as_ref(), &ssl)?;
    Ok(Some(TlsAcceptor::new(Arc::new(tls::ssl_server_config(&ssl, &stores)?))))
}

/// Returns true if only nodes use the listener `name`: controllers, or brokers if there is another listener for clients.
pub(crate) fn is_internal(settings: &Settings, names: &[&str], name: &str) -> bool {
    let controllers = settings.read(keys::CONTROLLER_LISTENER_NAMES);
    let controller = |name: &str| elements(&controllers).any(|controller| controller == name);
    let brokers = settings.named_inter_broker_listener().unwrap_or_default();
    let others = names.iter().any(|one| *one != name && !controller(one));
    controller(name) || (brokers == *name && others)
}

fn limits(
    settings: &Settings,
    budget: &Budget,
    connections: &ConnectionQuota,
    host_info: &HostInfo,
) -> Limits {
    Limits {
        frame_bytes_max: settings.read(keys::SOCKET_REQUEST_MAX_BYTES) as usize,
        connections: connections.clone(),
        unanswered_max: UNANSWERED_MAX,
        idle_max: settings.read(keys::CONNECTIONS_MAX_IDLE_MS),
        budget: budget.clone(),
        node_budget: Budget::new((budget.total_bytes() / NODE_SHARE).min(NODE_BYTES_MAX)),
        login: login_limits(settings, host_info),
    }
}

fn login_limits(settings: &Settings, host_info: &HostInfo) -> LoginLimits {
    let connections =
        u64::from(settings.read(keys::MAX_CONNECTIONS)).min(host_info.files_max / CLIENT_FILES_SHARE);
    LoginLimits::new(settings.read(keys::SASL_SERVER_MAX_RECEIVE_SIZE) as usize, connections)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_static_voter_keeps_the_host_by_which_the_others_know_it() {
        let check = |voters: &str, expected: Option<&str>| {
            let settings = Settings::new([("node.id", "1"), ("controller.quorum.voters", voters)]);
            assert_eq!(voter_host(&settings.expect("they are valid")).as_deref(), expected);
        };
        check("11@a:9093,1@b:9093", Some("b"));
        check("1@[fd00::1]:9093", Some("fd00::1"));
        check("1@localhost:9093", None); // brokers on other machines need the host's name
        check("2@a:9093", None);
    }

    #[test]
    fn listeners_for_nodes_are_internal() {
        let check = |brokers: &str, names: &[&str], internal: &[&str]| {
            let listeners: Vec<_> =
                names.iter().enumerate().map(|(port, name)| format!("{name}://127.0.0.1:{port}")).collect();
            let protocols: Vec<_> = names.iter().map(|name| format!("{name}:PLAINTEXT")).collect();
            let settings = Settings::new([
                ("node.id", "1"),
                ("listeners", &listeners.join(",")),
                ("listener.security.protocol.map", &protocols.join(",")),
                ("inter.broker.listener.name", brokers),
            ]);
            let settings = settings.expect("they are valid");
            let found: Vec<_> =
                names.iter().copied().filter(|name| is_internal(&settings, names, name)).collect();
            assert_eq!(found, internal);
        };
        check("", &["PLAIN", "CONTROLLER"], &["CONTROLLER"]);
        check("PLAIN", &["PLAIN", "CONTROLLER"], &["CONTROLLER"]);
        check("BROKERS", &["PLAIN", "BROKERS", "CONTROLLER"], &["BROKERS", "CONTROLLER"]);
    }
}
