//! The client with which a node reaches the source.

use crate::state::{Broker, Node, protection};
use klamm_auth::{ClientSettings, follow_password};
use klamm_client::ClientError;
use klamm_metadata::{
    Image,
    decide::{
        Protection,
        standby::{Role, SourceAddress},
    },
};
use klamm_sdk::Cluster;
use klamm_settings::{Settings, keys, parse_properties};
use klamm_standby::BadPattern;
use klamm_types::{Mono, Str};
use klamm_world::Disk;
use parking_lot::Mutex;
use std::{collections::BTreeMap, path::Path, sync::Arc, time::Duration};

const TIMEOUT: Duration = Duration::from_secs(15);

/// A failing client is replaced this often, so that it gets a new user and new certificates.
const RENEW_AFTER: Duration = Duration::from_secs(20);

#[derive(Debug, thiserror::Error)]
pub(super) enum SourceError {
    #[error("this cluster has no source: name one with `klamm standby rejoin --to HOST:PORT`")]
    NotSet,
    #[error("the settings for the source cannot be used: {0}")]
    Settings(#[from] SettingsError),
    #[error("the source cannot be read: {0}")]
    Client(#[from] ClientError),
    #[error(
        "the address of the source leads to the cluster {found}, not to {expected}; `klamm standby rejoin` follows \
         another one"
    )]
    OtherCluster { found: Str, expected: Str },
    #[error("the address of the source leads to this cluster itself")]
    OwnCluster,
    #[error("{0}")]
    Unprotected(String),
    #[error("the source has no topic ids, which need Kafka 3.1 or later")]
    NoTopicIds,
    #[error("the standby may not describe {0} in the source")]
    Denied(Str),
    #[error("{0} has no leader in the source")]
    NoLeader(String),
    #[error("the brokers of the source do not agree on {0}")]
    Disagreement(Str),
}

#[derive(Debug, thiserror::Error)]
pub(crate) enum SettingsError {
    #[error(transparent)]
    Pattern(#[from] BadPattern),
    #[error("{}: {reason}", keys::KLAMM_STANDBY_BOOTSTRAP_SERVERS.name)]
    Addresses { reason: String },
    #[error("{path}: the file does not exist")]
    NoFile { path: Str },
    #[error("{path}: {source}")]
    Unreadable { path: Str, source: std::io::Error },
    #[error("{path}: {reason}")]
    Credentials { path: Str, reason: String },
}

#[derive(Default)]
pub(super) struct Source {
    /// With the time of its creation, and its addresses.
    client: Mutex<Option<(Mono, Str, Cluster)>>,
}

pub(super) fn configured(settings: &Settings) -> Option<Str> {
    settings.read(keys::KLAMM_STANDBY_BOOTSTRAP_SERVERS).filter(|text| !text.trim().is_empty())
}

pub(super) fn addresses(broker: &Broker) -> Option<Str> {
    SourceAddress::of(&broker.metadata.image(), configured(&broker.node.settings).unwrap_or_default())
}

pub(super) async fn connect(node: &Node, addresses: &str) -> Result<Cluster, SourceError> {
    let bootstrap = parse_addresses(addresses)?;
    let ClientSettings { tls, login } = read_credentials(node).await?;
    let client_id = format!("{}{}", super::CLIENT_ID_PREFIX, node.id).into();

    let settings = klamm_client::Settings { bootstrap, tls, login, client_id, timeout: TIMEOUT };
    Ok(Cluster::new(node.world.clone(), settings))
}

pub(super) fn parse_addresses(text: &str) -> Result<Vec<(String, u16)>, SettingsError> {
    klamm_client::Settings::parse_bootstrap(text).map_err(|reason| SettingsError::Addresses { reason })
}

impl Source {
    pub(super) async fn client(&self, broker: &Broker) -> Result<Cluster, SourceError> {
        let addresses = addresses(broker).ok_or(SourceError::NotSet)?;
        let known = self.client.lock().clone();
        if let Some((.., client)) = known.filter(|(_, known, _)| *known == addresses) {
            return Ok(client);
        }

        let client = connect(&broker.node, &addresses).await?;
        *self.client.lock() = Some((broker.node.now(), addresses, client.clone()));
        Ok(client)
    }

    pub(super) fn note_failure(&self, now: Mono) {
        self.client.lock().take_if(|(created, ..)| now.since(*created) > RENEW_AFTER);
    }
}

/// Returns true if the source has never answered, so nothing is copied yet.
pub(super) fn is_unknown(image: &Image) -> bool {
    Role::of(image).is_some_and(|role| role.source_cluster.is_empty())
}

/// What the credentials say about the source. A file that cannot be read gives no access to it either.
pub(super) async fn protection(node: &Node) -> Protection {
    let Some(path) = credentials_file(node) else { return Protection::default() };
    let disk = Arc::clone(&node.world.disk);

    let read = move || klamm_storage::read_file(disk.as_ref(), Path::new(path.as_str()));
    node.world
        .blocking(read)
        .await
        .ok()
        .flatten()
        .map(|content| Protection::of_client(&content))
        .unwrap_or_default()
}

pub(super) fn check_protection(node: &Node, source: Protection) -> Result<(), String> {
    let consent = keys::KLAMM_STANDBY_ACCEPT_OPEN;
    if node.settings.read(consent) {
        return Ok(());
    }
    protection::of(&node.settings).check(source, node.settings.is_broker(), consent.name)
}

fn credentials_file(node: &Node) -> Option<Str> {
    node.settings.read(keys::KLAMM_STANDBY_CLIENT_PROPERTIES_FILE).filter(|path| !path.is_empty())
}

async fn read_credentials(node: &Node) -> Result<ClientSettings, SettingsError> {
    let Some(path) = credentials_file(node) else { return Ok(ClientSettings::default()) };
    let disk = Arc::clone(&node.world.disk);

    let read = move || {
        let first = read_properties(disk.as_ref(), &path)?;
        let ClientSettings { tls, login } = ClientSettings::of(&first, disk.as_ref())
            .map_err(|reason| SettingsError::Credentials { path: path.clone(), reason })?;

        let again = Box::new(move || read_properties(disk.as_ref(), &path).ok());
        Ok(ClientSettings { tls, login: login.map(|login| follow_password(login, &first, again)) })
    };
    node.world.blocking(read).await
}

fn read_properties(disk: &dyn Disk, path: &Str) -> Result<BTreeMap<String, String>, SettingsError> {
    let path = path.clone();
    match klamm_storage::read_file(disk, Path::new(path.as_str())) {
        Ok(Some(content)) => {
            parse_properties(&content).map_err(|reason| SettingsError::Credentials { path, reason })
        }
        Ok(None) => Err(SettingsError::NoFile { path }),
        Err(source) => Err(SettingsError::Unreadable { path, source }),
    }
}
