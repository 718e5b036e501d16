//! Options of all commands that connect to a cluster.

pub mod broker_pod;
mod overrides;
mod stored_login;

pub use stored_login::StoredLogin;

use crate::profiles;
use anyhow::{Context, anyhow};
use clap::Args;
use klamm_auth::ClientSettings;
use klamm_client::{ClientError, Login, Settings};
use klamm_sdk::Cluster;
use klamm_types::Str;
use std::{
    collections::BTreeMap,
    io::ErrorKind,
    path::{Path, PathBuf},
    sync::{Arc, OnceLock},
    time::Duration,
};

/// The first three brokers of `klamm up`, of which any may be stopped.
const DEFAULT_BOOTSTRAP: &str = "localhost:9092,localhost:9192,localhost:9292";

const DEFAULT_PORT: u16 = 9092;

const DEFAULT_TIMEOUT_SECONDS: u64 = 15;

pub type Properties = BTreeMap<String, String>;

// The variables are not read by clap, because `--profile` ranks between them and the other options.
#[derive(Args)]
pub struct Connection {
    /// Addresses of one or more brokers: host:port, separated by commas [env: KLAMM_BOOTSTRAP] [default:
    /// localhost:9092,localhost:9192,localhost:9292]
    #[arg(long, short = 'b', aliases = ["bootstrap-server", "brokers"], value_name = "ADDRESSES", global = true)]
    bootstrap: Option<String>,
    /// Time, in seconds or such as 2m, after which a request fails
    #[arg(long, default_value_t = DEFAULT_TIMEOUT_SECONDS, value_name = "SECONDS", global = true)]
    #[arg(value_parser = crate::duration::seconds_in(1..=3600))]
    timeout: u64,
    /// File with settings of Kafka's clients: bootstrap.servers, security.protocol, sasl.* and ssl.* [env:
    /// KLAMM_COMMAND_CONFIG]
    #[arg(long, aliases = ["consumer.config", "producer.config"], value_name = "FILE", global = true)]
    command_config: Option<PathBuf>,
    /// Cluster that `klamm profiles add` has saved [env: KLAMM_PROFILE]
    #[arg(long, value_name = "PROFILE", global = true, conflicts_with = "command_config")]
    #[arg(value_parser = profiles::parse_name)]
    profile: Option<String>,
    /// Setting of the connection, named as in that file or by kcat; can be given several times
    #[arg(long, short = 'X', aliases = ["consumer-property", "producer-property"], global = true)]
    #[arg(value_name = "NAME=VALUE")]
    command_property: Vec<String>,
    #[arg(skip)]
    source: OnceLock<Source>,
    /// A file such as `<(…)` can be read only once.
    #[arg(skip)]
    properties: OnceLock<Properties>,
}

#[derive(Debug, Default, PartialEq, Eq)]
struct Source {
    bootstrap: Option<String>,
    file: Option<PathBuf>,
    profile: Option<String>,
}

impl Source {
    /// A profile that is not named on the command line applies only if nothing else names a cluster. Otherwise its
    /// password would go to other brokers.
    fn choose(options: Source, variables: Source) -> Source {
        if options.profile.is_some() {
            return options;
        }
        let (bootstrap, file) = (options.bootstrap.or(variables.bootstrap), options.file.or(variables.file));
        let profile = variables.profile.filter(|_| bootstrap.is_none() && file.is_none());
        Source { bootstrap, file, profile }
    }
}

impl Connection {
    /// The connection of `--profile NAME` without further options.
    pub fn of_profile(name: &str) -> Self {
        Self {
            bootstrap: None,
            timeout: DEFAULT_TIMEOUT_SECONDS,
            command_config: None,
            profile: Some(name.to_owned()),
            command_property: Vec::new(),
            source: OnceLock::new(),
            properties: OnceLock::new(),
        }
    }

    fn source(&self) -> &Source {
        self.source.get_or_init(|| {
            let variable = |name| std::env::var_os(name).filter(|value| !value.is_empty());
            let text = |name| variable(name).map(|value| value.to_string_lossy().into_owned());
            let Self { bootstrap, command_config, profile, .. } = self;
            // `properties` reports what is wrong with them.
            let mut overrides = overrides::parse(&self.command_property).unwrap_or_default();
            let mut source = Source::choose(
                Source {
                    bootstrap: bootstrap.clone().or(overrides.remove(overrides::BOOTSTRAP)),
                    file: command_config.clone(),
                    profile: profile.clone(),
                },
                Source {
                    bootstrap: text("KLAMM_BOOTSTRAP"),
                    file: variable("KLAMM_COMMAND_CONFIG").map(PathBuf::from),
                    profile: text("KLAMM_PROFILE").or_else(profiles::current),
                },
            );
            source.file = source.profile.as_deref().map(profiles::file).or(source.file);
            source
        })
    }

    /// The file of `--command-config` or of the profile.
    pub fn command_config(&self) -> Option<&Path> {
        self.source().file.as_deref()
    }

    pub fn is_profile(&self) -> bool {
        self.source().profile.is_some()
    }

    /// The settings in [`Connection::command_config`] and of `-X`.
    pub fn properties(&self) -> anyhow::Result<Properties> {
        if let Some(properties) = self.properties.get() {
            return Ok(properties.clone());
        }
        if let Some(name) = &self.source().profile {
            profiles::check_exists(name)?;
        }
        let mut read = self.command_config().map(read_properties).transpose()?.unwrap_or_default();
        let overrides = overrides::parse(&self.command_property)?;
        if *self.source() == Source::default() && !overrides.contains_key("security.protocol") {
            read.extend(broker_pod::properties()?.into_iter().flatten());
        }
        read.extend(overrides);
        Ok(self.properties.get_or_init(|| read).clone())
    }

    /// Addresses such as `a:9092,b:9092`.
    pub fn bootstrap(&self) -> anyhow::Result<String> {
        let named = self.source().bootstrap.clone().or(self.properties()?.remove("bootstrap.servers"));
        Ok(named.unwrap_or_else(|| DEFAULT_BOOTSTRAP.to_owned()))
    }

    pub fn timeout(&self) -> Duration {
        Duration::from_secs(self.timeout)
    }

    pub fn settings(&self) -> anyhow::Result<Settings> {
        let origin = if self.source().bootstrap.is_some() { "--bootstrap" } else { "bootstrap.servers" };
        let bootstrap =
            parse_bootstrap(&self.bootstrap()?).map_err(|reason| anyhow!("{origin}: {reason}"))?;
        let properties = self.properties()?;
        let ClientSettings { tls, login } = match self.command_config() {
            _ if properties.contains_key(klamm_oidc::ISSUER_URL) => self.single_sign_on(&properties)?,
            Some(file) => settings_of(file, &properties)?,
            None => settings_of(Path::new("-X"), &properties)?,
        };
        let client_id = Str::from(properties.get("client.id").map_or("klamm", |id| id.trim()));
        Ok(Settings { bootstrap, tls, login, client_id, timeout: self.timeout() })
    }

    fn single_sign_on(&self, properties: &Properties) -> anyhow::Result<ClientSettings> {
        let remedy =
            "single sign-on needs a profile; `klamm profiles add NAME --command-config FILE` saves one";
        let login = StoredLogin::new(self.source().profile.as_deref().context(remedy)?, properties)?;

        let disk = klamm_world::real::world().disk;
        let tls =
            login.has_tls.then(|| klamm_auth::client_tls::connector(properties, disk.as_ref())).transpose();
        Ok(ClientSettings {
            tls: tls.map_err(|reason| anyhow!(reason))?,
            login: Some(Login::bearer(Arc::new(login))),
        })
    }

    pub fn cluster(&self) -> anyhow::Result<Cluster> {
        Ok(Cluster::new(klamm_world::real::world(), self.settings()?))
    }
}

/// True if a command has failed because nothing listens at the bootstrap addresses, which are those of `klamm up`.
pub fn lacks_local_cluster(error: &anyhow::Error) -> bool {
    let cause = error.chain().find_map(|cause| match cause.downcast_ref() {
        Some(klamm_registry_client::Error::Kafka(error)) => Some(error),
        _ => cause.downcast_ref::<ClientError>(),
    });
    let Some(ClientError::Unreachable { brokers, error }) = cause else { return false };
    let ClientError::Io { error, .. } = error.as_ref() else { return false };

    let is_default = |address: &str| DEFAULT_BOOTSTRAP.split(',').any(|default| default == address);
    // The second is the error for ::1 on a machine without IPv6.
    matches!(error.kind(), ErrorKind::ConnectionRefused | ErrorKind::AddrNotAvailable)
        && brokers.replace("127.0.0.1", "localhost").split(", ").all(is_default)
}

/// Like Kafka's clients, it ignores a protocol before an address, as in `SASL_SSL://host:9093`. Like kcat, it
/// takes a host without a port.
pub fn parse_bootstrap(text: &str) -> Result<Vec<(String, u16)>, String> {
    let complete = |one: &str| {
        let one = one.rsplit("://").next().unwrap_or(one).trim();
        let is_host =
            one.ends_with(']') || (!one.contains(':') && !one.bytes().all(|byte| byte.is_ascii_digit()));
        if is_host { format!("{one}:{DEFAULT_PORT}") } else { one.to_owned() }
    };
    let addresses: Vec<String> = text.trim_end_matches([',', ' ']).split(',').map(complete).collect();
    Settings::parse_bootstrap(&addresses.join(","))
}

/// Reads a file of Kafka's clients as it is written.
pub fn read_unresolved(file: &Path) -> anyhow::Result<Properties> {
    let content = std::fs::read(file).with_context(|| format!("cannot read {}", file.display()))?;
    klamm_settings::parse_properties(&content).map_err(|reason| anyhow!("{}: {reason}", file.display()))
}

/// Reads a file of Kafka's clients, with the values of its `config.providers`.
pub fn read_properties(file: &Path) -> anyhow::Result<Properties> {
    let mut properties = read_unresolved(file)?;
    klamm_auth::providers::resolve(&mut properties)
        .map_err(|reason| anyhow!("{}: {reason}", file.display()))?;
    Ok(properties)
}

fn settings_of(file: &Path, properties: &Properties) -> anyhow::Result<ClientSettings> {
    ClientSettings::of(properties, klamm_world::real::world().disk.as_ref())
        .map_err(|reason| anyhow!("{}: {reason}", file.display()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_profile_never_mixes_with_another_cluster_by_itself() {
        let source = |parts: [&str; 3]| {
            let [bootstrap, file, profile] = parts.map(|part| (!part.is_empty()).then(|| part.to_owned()));
            Source { bootstrap, file: file.map(PathBuf::from), profile }
        };
        let check = |options, variables, expected| {
            assert_eq!(Source::choose(source(options), source(variables)), source(expected));
        };
        check(["", "", ""], ["", "", "now"], ["", "", "now"]);
        check(["b", "", ""], ["", "", "now"], ["b", "", ""]);
        check(["", "", ""], ["", "f", "now"], ["", "f", ""]);
        check(["b", "", ""], ["other", "f", ""], ["b", "f", ""]);
        check(["", "", "named"], ["b", "f", "now"], ["", "", "named"]);
    }

    #[test]
    fn addresses_may_have_a_protocol() {
        let expected = vec![("a".to_owned(), 1), ("::1".to_owned(), 2)];
        assert_eq!(parse_bootstrap("SASL_SSL://a:1, [::1]:2, "), Ok(expected));
    }

    #[test]
    fn a_host_has_kafkas_port() {
        assert_eq!(parse_bootstrap("a,[::1]"), Ok(vec![("a".to_owned(), 9092), ("::1".to_owned(), 9092)]));
        for wrong in ["", "9092", "a:", "a,,b"] {
            assert!(parse_bootstrap(wrong).is_err(), "{wrong}");
        }
    }
}
