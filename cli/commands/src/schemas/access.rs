//! The way to a registry: its URL, or the Kafka connection.

use crate::connection::Connection;
use anyhow::anyhow;
use clap::Args;
use klamm_protocol::ErrorCode;
use klamm_registry_client::{Credentials, Error, Http, Reply, Transport};
use klamm_sdk::Cluster;
use std::{collections::BTreeMap, time::Duration};

pub type Registry = klamm_registry_client::Registry<Way>;

#[derive(Args)]
#[group(id = "registry-address")]
pub struct Address {
    /// URLs of the schema registry, separated by commas [default: schema.registry.url of the profile or
    /// --command-config, else through the brokers]
    #[arg(long, env = "KLAMM_REGISTRY", value_name = "URL", global = true, hide_env_values = true)]
    registry: Option<String>,
}

pub enum Way {
    Http(Box<Http>),
    Kafka(Cluster),
}

impl Transport for Way {
    async fn send(&mut self, method: &str, target: &str, body: Vec<u8>) -> Result<Reply, Error> {
        let sent = match self {
            Way::Http(http) => return http.send(method, target, body).await,
            Way::Kafka(cluster) => Transport::send(&mut &*cluster, method, target, body).await,
        };
        let refused = |status, message: &str| Err(Error::Refused { status, message: message.to_owned() });
        match sent {
            Err(Error::Kafka(error)) if error.code() == Some(ErrorCode::ClusterAuthorizationFailed) => {
                refused(403, "only a super user reaches the registry through the brokers; set --registry URL")
            }
            // Other brokers do not know the request.
            Ok(Reply { status: 501, .. }) => refused(501, NO_REGISTRY),
            Err(Error::Kafka(error)) if error.code() == Some(ErrorCode::InvalidRequest) => {
                refused(501, NO_REGISTRY)
            }
            other => other,
        }
    }
}

const NO_REGISTRY: &str =
    "the brokers have no schema registry; turn it on, or name another one with --registry URL";

impl Address {
    /// Returns false if the way leads through the brokers.
    pub fn is_named(&self, connection: &Connection) -> anyhow::Result<bool> {
        Ok(self.registry.is_some() || connection.properties()?.contains_key("schema.registry.url"))
    }

    pub fn open(&self, connection: &Connection) -> anyhow::Result<Registry> {
        let properties = connection.properties()?;
        match self.registry.as_ref().or(properties.get("schema.registry.url")) {
            // Kafka's settings may be incomplete in a file that is used only for the registry.
            Some(url) => over_http(url, &properties, connection.settings().ok(), connection.timeout()),
            None => over_kafka(connection),
        }
    }

    /// Returns `None` if no registry is named on the command line or in a profile, and the brokers have none. A file
    /// that other clients share can name any registry, and that alone must not change how records are printed.
    pub async fn open_if_present(&self, connection: &Connection) -> anyhow::Result<Option<Registry>> {
        let is_in_profile =
            connection.is_profile() && connection.properties()?.contains_key("schema.registry.url");
        if self.registry.is_none() && !is_in_profile {
            match over_kafka(connection)?.mode("").await {
                Err(error) if error.is_off() => return Ok(None),
                Err(error @ Error::Kafka(_)) => return Err(error.into()),
                _ => {}
            }
        }
        self.open(connection).map(Some)
    }
}

fn over_kafka(connection: &Connection) -> anyhow::Result<Registry> {
    Ok(klamm_registry_client::Registry(Way::Kafka(connection.cluster()?)))
}

/// `properties` are those of Confluent's serializers. Without TLS settings of its own, the registry has Kafka's.
/// Without credentials it gets the OAuth token of `kafka`, unless only Kafka's connections are encrypted.
pub fn over_http(
    url: &str,
    properties: &BTreeMap<String, String>,
    kafka: Option<klamm_client::Settings>,
    timeout: Duration,
) -> anyhow::Result<Registry> {
    let own = properties
        .iter()
        .filter_map(|(name, value)| Some((name.strip_prefix("schema.registry.")?.to_owned(), value.clone())));
    let mut settings = properties.clone();
    let own: BTreeMap<String, String> = own.collect();
    for store in ["ssl.truststore.", "ssl.keystore."] {
        if own.keys().any(|name| name.starts_with(store)) {
            settings.retain(|name, _| !name.starts_with(store));
        }
    }
    settings.extend(own);
    let tls = klamm_auth::client_tls::config(&settings, klamm_world::real::world().disk.as_ref())
        .map_err(|reason| anyhow!(reason))?;
    let secret = |name: &str| settings.get(name).map(|value| value.trim().to_owned());
    let credentials = secret("bearer.auth.token").map(Credentials::Bearer);
    let credentials = credentials.or_else(|| secret("basic.auth.user.info").map(Credentials::Basic));
    let http = Http::new(url, tls, credentials.as_ref(), timeout)?;

    let login = klamm_auth::registry_login::parse(&settings).map_err(|reason| anyhow!(reason))?;
    let login = login.or_else(|| kafka.filter(|kafka| http.has_tls() || kafka.tls.is_none())?.login);
    let http = http.with_token_of(&klamm_world::real::world(), login);
    Ok(klamm_registry_client::Registry(Way::Http(Box::new(http))))
}
