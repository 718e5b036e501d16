//! Settings from the environment, as the images of Apache Kafka, Confluent and Bitnami take them
//! (docs/guides/containers.md). A broker reads them only if it has no configuration file.

mod defaults;
mod secrets;
#[cfg(test)]
mod tests;

use anyhow::{Context, anyhow, ensure};
use klamm_broker_controller::InitialVoters;
use klamm_settings::{ConfigError, Settings, broker_def, elements, keys, parse_listeners, parse_properties};
use std::{collections::BTreeMap, io};

type Pairs = BTreeMap<String, String>;

/// The image sets this variable.
const IN_IMAGE: &str = "KLAMM_IN_IMAGE";
const BITNAMI: &str = "KAFKA_CFG_";
const CLUSTER_IDS: [&str; 3] = ["CLUSTER_ID", "KAFKA_KRAFT_CLUSTER_ID", "KAFKA_CLUSTER_ID"];
const INITIAL_CONTROLLERS: &str = "KAFKA_INITIAL_CONTROLLERS";

/// The places at which users of the other images mount their settings.
const MOUNTED_FILES: [&str; 3] = [
    "/mnt/shared/config/server.properties",
    "/bitnami/kafka/config/server.properties",
    "/opt/bitnami/kafka/config/server.properties",
];

pub struct Environment {
    variables: Pairs,
    read: fn(&str) -> io::Result<Vec<u8>>,
}

/// All that is needed to format and start a node.
pub struct Node {
    pub settings: Settings,
    pub cluster_id: Option<String>,
    pub voters: InitialVoters,
    /// Variables that have no effect, or another one than with Kafka. They contain no values.
    pub notes: Vec<String>,
}

impl Environment {
    /// The nodes of a new cluster have this id if none is set. It is fixed, because they must agree on it.
    pub const CLUSTER_ID: &str = "a2xhbW0tY29udGFpbmVycw";

    /// Returns `None` outside of the image, unless a variable sets a listener.
    pub fn of_process() -> Option<Self> {
        let this = Self::read_variables();
        let is_listeners = |name: &String| name.starts_with("KAFKA_") && name.ends_with("_LISTENERS");
        (this.get(IN_IMAGE).is_some() || this.variables.keys().any(is_listeners)).then_some(this)
    }

    /// Adds the logins of the JAAS file that `KAFKA_OPTS` names to the settings of a file that speaks of SASL.
    pub fn add_logins_of_process(pairs: &mut Pairs) -> anyhow::Result<()> {
        if !pairs.contains_key("listeners") || !pairs.keys().any(|name| name.contains("sasl.")) {
            return Ok(());
        }
        secrets::add_logins(&Self::read_variables(), pairs)
    }

    fn read_variables() -> Self {
        let text = |(name, value): (std::ffi::OsString, std::ffi::OsString)| {
            Some((name.into_string().ok()?, value.to_string_lossy().trim().to_owned()))
        };
        Self { variables: std::env::vars_os().filter_map(text).collect(), read: |file| std::fs::read(file) }
    }

    pub fn node(&self, overrides: &[(String, String)]) -> anyhow::Result<Node> {
        let (mut pairs, mut notes) = (self.mounted_settings()?, Vec::new());
        pairs.extend(self.settings());
        pairs.extend(overrides.iter().cloned());
        restore_listener_names(&mut pairs);
        secrets::add_stores(self, &mut pairs)?;
        defaults::add(self, &mut pairs, &mut notes)?;
        secrets::add_logins(self, &mut pairs)?;
        klamm_auth::providers::resolve(&mut pairs).map_err(|reason| anyhow!(reason))?;
        notes.extend(klamm_settings::kafka_file::adapt(&mut pairs));
        remove_unknown(&mut pairs, &mut notes);
        let settings = Settings::new(pairs).context("the KAFKA_ variables")?;
        let cluster_id = CLUSTER_IDS.iter().find_map(|name| self.get(name)).map(str::to_owned);
        Ok(Node { voters: self.voters(&settings)?, settings, cluster_id, notes })
    }

    fn get(&self, name: &str) -> Option<&str> {
        self.variables.get(name).map(String::as_str).filter(|value| !value.is_empty())
    }

    fn is_for_bitnami(&self) -> bool {
        self.variables.keys().any(|name| name.starts_with(BITNAMI))
    }

    fn mounted_settings(&self) -> anyhow::Result<Pairs> {
        for file in MOUNTED_FILES {
            match (self.read)(file) {
                Ok(content) => {
                    return parse_properties(&content).map_err(|reason| anyhow!("{file}: {reason}"));
                }
                Err(error) if error.kind() == io::ErrorKind::NotFound => {}
                Err(error) => return Err(error).with_context(|| format!("cannot read {file}")),
            }
        }
        Ok(Pairs::new())
    }

    /// Bitnami's variables come last, so they win. Its image skips empty values.
    fn settings(&self) -> impl Iterator<Item = (String, String)> {
        let is_setting = |name: &str| {
            !name.starts_with(BITNAMI) && !CLUSTER_IDS.contains(&name) && name != INITIAL_CONTROLLERS
        };
        let apache = self.variables.iter().filter(move |(name, _)| is_setting(name));
        let apache = apache.filter_map(|(name, value)| Some((name.strip_prefix("KAFKA_")?, value)));
        let bitnami = self.variables.iter().filter(|(_, value)| !value.is_empty());
        let bitnami = bitnami.filter_map(|(name, value)| Some((name.strip_prefix(BITNAMI)?, value)));
        apache.chain(bitnami).map(|(name, value)| {
            (name.to_lowercase().replace('_', ".").replace("...", "-").replace("..", "_"), value.clone())
        })
    }

    fn voters(&self, settings: &Settings) -> anyhow::Result<InitialVoters> {
        if let Some(list) = self.get(INITIAL_CONTROLLERS) {
            let own = format!("{}@", settings.node_id());
            return match elements(list).any(|voter| voter.starts_with(&own)) {
                true => InitialVoters::parse(settings, list).context(INITIAL_CONTROLLERS),
                false => Ok(InitialVoters::None),
            };
        }
        let voters = InitialVoters::default_for(settings)?;
        let has_peers = elements(&settings.read(keys::CONTROLLER_QUORUM_BOOTSTRAP_SERVERS)).count() > 1;
        ensure!(
            voters != InitialVoters::Standalone || !has_peers,
            "controller.quorum.bootstrap.servers names several controllers, and each would form a cluster of its own; \
             set KAFKA_CONTROLLER_QUORUM_VOTERS or {INITIAL_CONTROLLERS}"
        );
        Ok(voters)
    }
}

/// The underscore of a listener such as `SASL_SSL` has become a dot in the names of its settings.
fn restore_listener_names(pairs: &mut Pairs) {
    let listeners = pairs.get("listeners").cloned().unwrap_or_default();
    for listener in parse_listeners(&listeners).unwrap_or_default() {
        let name = listener.name.to_lowercase();
        let dotted = format!("listener.name.{}.", name.replace('_', "."));
        let restore = |(key, value): (String, String)| match key.strip_prefix(&dotted) {
            Some(setting) => (format!("listener.name.{name}.{setting}"), value),
            None => (key, value),
        };
        *pairs = std::mem::take(pairs).into_iter().map(restore).collect();
    }
}

/// Kafka ignores unknown settings, and many variables are for its scripts or the JVM. A known setting with an
/// unsupported value stays, and is refused.
fn remove_unknown(pairs: &mut Pairs, notes: &mut Vec<String>) {
    pairs.retain(|name, _| match broker_def(name) {
        Err(error) if matches!(error, ConfigError::Unknown { .. }) || name.contains("metrics.") => {
            notes.push(format!("ignored: {error}"));
            false
        }
        _ => true,
    });
}
