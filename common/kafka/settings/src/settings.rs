//! The settings of a broker's configuration file, after validation.

use super::{
    ConfigError, ConfigErrors, Layers, broker_def, check::is_idle, effective::Values, elements,
    listener_checks::LISTENER_SETTINGS,
};
use crate::{Release, keys};
use klamm_types::Str;
use std::fmt;

static NONE: Values = Values::new();

/// The validated settings of a broker's configuration file.
#[derive(Clone, Default, PartialEq, Eq)]
pub struct Settings {
    values: Values,
    /// Versions that this broker supports. Only the simulation of upgrades sets it.
    pub release: &'static Release,
}

/// Writes only the names, because values can be passwords.
impl fmt::Debug for Settings {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_set().entries(self.values.keys()).finish()
    }
}

impl Settings {
    /// Validates each setting, then their combination.
    ///
    /// # Errors
    /// All problems at once.
    pub fn new<K: AsRef<str>, V: AsRef<str>>(
        pairs: impl IntoIterator<Item = (K, V)>,
    ) -> Result<Self, ConfigErrors> {
        let (mut values, mut errors) = (Values::new(), Vec::new());
        let mut invalid = Vec::new();
        for (name, value) in pairs {
            match parsed(name.as_ref(), value.as_ref()) {
                Ok(Some(value)) => drop(values.insert(Str::from(name.as_ref()), value)),
                Ok(None) => {}
                Err(error) => {
                    errors.push(error);
                    invalid.push(name.as_ref().to_owned());
                }
            }
        }
        let settings = Self { values, release: Release::THIS };
        let is_valid = |names: &[&str]| !invalid.iter().any(|one| names.contains(&one.as_str()));
        if is_valid(&["node.id", "broker.id"]) {
            errors.extend(settings.check_node_id());
        }
        if is_valid(LISTENER_SETTINGS) {
            errors.extend(settings.listener_errors());
        }
        errors.extend(settings.check_bucket());
        if errors.is_empty() { Ok(settings) } else { Err(ConfigErrors(errors)) }
    }

    fn check_node_id(&self) -> Option<ConfigError> {
        let definition = broker_def("node.id").expect("a test reads it");
        let older = u32::try_from(self.read(keys::BROKER_ID)).ok();
        match (self.read(keys::NODE_ID), older) {
            (None, None) => Some(ConfigError::Missing { name: definition.name, takes: definition.takes() }),
            (Some(node), Some(broker)) if node != broker => Some(ConfigError::Together(format!(
                "node.id is {node} and broker.id is {broker}: they must be equal"
            ))),
            _ => None,
        }
    }

    fn check_bucket(&self) -> Option<ConfigError> {
        let lacks_bucket =
            self.read(keys::REMOTE_LOG_STORAGE_SYSTEM_ENABLE) && self.read(keys::KLAMM_BUCKET_URL).is_none();
        let text = "remote.log.storage.system.enable=true needs klamm.bucket.url, such as s3://BUCKET/PREFIX";
        lacks_bucket.then(|| ConfigError::Together(text.to_owned()))
    }

    /// Gives a setting another default. `value` must be valid.
    pub fn set_default(&mut self, name: &'static str, value: &'static str) {
        self.values.entry(Str::from_static(name)).or_insert(Str::from_static(value));
    }

    /// The values that the file sets, for [`super::Layers::file`].
    #[must_use]
    pub fn values(&self) -> &Values {
        &self.values
    }

    /// The settings without dynamic ones.
    #[must_use]
    pub fn layers(&self) -> Layers<'_> {
        Layers { broker: &NONE, all_brokers: &NONE, file: &self.values }
    }

    /// `process.roles` contains `controller`.
    #[must_use]
    pub fn is_controller(&self) -> bool {
        elements(&self.read(keys::PROCESS_ROLES)).any(|role| role == "controller")
    }

    /// `process.roles` contains `broker`.
    #[must_use]
    pub fn is_broker(&self) -> bool {
        elements(&self.read(keys::PROCESS_ROLES)).any(|role| role == "broker")
    }

    /// `node.id`, or `broker.id` in older files.
    ///
    /// # Panics
    /// Never: [`Settings::new`] refuses a file without an id.
    #[must_use]
    pub fn node_id(&self) -> klamm_types::BrokerId {
        let id = self.values.get(keys::NODE_ID.name).or_else(|| self.values.get(keys::BROKER_ID.name));
        klamm_types::BrokerId(id.and_then(|id| id.parse().ok()).expect("checked when it was made"))
    }
}

/// Returns the normal form of a valid value, or `None` if the setting stays unset.
pub(crate) fn parsed(name: &str, value: &str) -> Result<Option<Str>, ConfigError> {
    let definition = match broker_def(name) {
        Err(_) if is_idle(name, value) => return Ok(None),
        found => found?,
    };
    // as in Kafka, an empty value leaves a setting unset if its default is null
    if definition.default.is_none() && definition.is_default(value) {
        return Ok(None);
    }
    let normal = definition.check(value).and_then(|()| definition.parse(value));
    Ok(Some(Str::from(normal.map_err(|error| error.of_listener(definition, name))?.to_string())))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn check(file: &[(&str, &str)], expected: &str) {
        let error =
            Settings::new(file.iter().copied()).map_or_else(|error| error.to_string(), |_| String::new());
        assert_eq!(error, expected);
    }

    #[test]
    fn contradicting_settings_are_rejected() {
        check(&[("node.id", "1")], "");
        check(&[], "node.id is missing: it takes a whole number from 0 to 2147483647");
        check(&[("broker.id", "-1")], "node.id is missing: it takes a whole number from 0 to 2147483647");
        check(&[("node.id", "1"), ("broker.id", "2")], "node.id is 1 and broker.id is 2: they must be equal");
        check(
            &[("node.id", "1"), ("advertised.listeners", "B://h:1")],
            "advertised.listeners contains B, which is not one of the listeners PLAINTEXT",
        );
        check(
            &[("node.id", "1"), ("listeners", "A://h:1")],
            "listener.security.protocol.map has no entry for the listener A: add A:PLAINTEXT or A:SSL",
        );
        let both = ("listeners", "PLAINTEXT://h:1,CONTROLLER://h:2");
        let map = ("listener.security.protocol.map", "PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT");
        check(&[("node.id", "1"), both], "");
        check(
            &[("node.id", "1"), both, ("listener.security.protocol.map", "PLAINTEXT:SSL")],
            "listener.security.protocol.map has no entry for the listener CONTROLLER: add CONTROLLER:PLAINTEXT or CONTROLLER:SSL",
        );
        check(
            &[("node.id", "1"), both, map, ("controller.listener.names", "VOTERS")],
            "controller.listener.names contains VOTERS, which is not one of the listeners PLAINTEXT, CONTROLLER",
        );
        check(
            &[("node.id", "1"), both, ("inter.broker.listener.name", "BROKERS")],
            "inter.broker.listener.name contains BROKERS, which is not one of the listeners PLAINTEXT, CONTROLLER",
        );
        check(
            &[("node.id", "1"), ("listeners", "CONTROLLER://h:1")],
            "listeners contains only controller listeners: add one for clients",
        );
        check(
            &[("node.id", "1"), ("log.dirs", "/a"), ("num.io.thread", "8")],
            "there is no broker setting num.io.thread; did you mean num.io.threads?",
        );
        check(
            &[("node.id", "1"), both, ("security.inter.broker.protocol", "SSL")],
            "security.inter.broker.protocol contains SSL, which is not one of the listeners PLAINTEXT, CONTROLLER",
        );
        let broker = ("process.roles", "broker");
        check(&[("node.id", "1"), broker, ("listeners", "PLAINTEXT://h:1")], "");
        check(
            &[("node.id", "1"), broker, both],
            "listeners contains CONTROLLER, which controller.listener.names reserves for controllers, but process.roles is broker",
        );
        check(
            &[("node.id", "1"), ("process.roles", "controller"), both],
            "listeners contains PLAINTEXT, which is not in controller.listener.names, but process.roles is controller",
        );
        check(&[("node.id", "1"), ("process.roles", "controller"), ("listeners", "CONTROLLER://h:2")], "");
    }

    #[test]
    fn older_files_have_a_broker_id() {
        assert_eq!(Settings::new([("broker.id", "7")]).expect("valid").node_id(), klamm_types::BrokerId(7));
    }

    #[test]
    fn all_problems_are_reported_at_once() {
        check(
            &[("num.partitions", "0"), ("colour", "red"), ("ssl.provider", "X"), ("listeners", "A://h:1")],
            "5 problems:\n\
             - num.partitions takes a whole number from 1 to 2147483647, not \"0\"\n\
             - there is no broker setting colour\n\
             - ssl.provider=X is not supported: it selects a part of Java, and Klamm uses rustls; remove it\n\
             - node.id is missing: it takes a whole number from 0 to 2147483647\n\
             - listener.security.protocol.map has no entry for the listener A: add A:PLAINTEXT or A:SSL",
        );
    }

    #[test]
    fn a_listener_can_have_its_own_value() {
        let name = "listener.name.plaintext.ssl.client.auth";
        let settings = Settings::new([("node.id", "1"), (name, "required")]).expect("valid");
        assert_eq!(settings.read(keys::SSL_CLIENT_AUTH), "none");
        let layers = settings.layers();
        assert_eq!(layers.listener_value("PLAINTEXT", "ssl.client.auth").as_deref(), Some("required"));
        assert_eq!(layers.listener_value("OTHER", "ssl.client.auth").as_deref(), Some("none"));
        check(
            &[("node.id", "1"), (name, "maybe")],
            "listener.name.plaintext.ssl.client.auth takes one of required, requested, none, not \"maybe\"",
        );
        let password = ("listener.name.a.ssl.keystore.passwort", "secret");
        check(
            &[("node.id", "1"), password],
            "listener.name.a.ssl.keystore.passwort is not supported: all listeners share the same value",
        );
    }

    #[test]
    fn unsupported_settings_may_have_their_defaults() {
        let node = ("node.id", "1");
        check(
            &[node, ("sasl.enabled.mechanisms", "GSSAPI"), ("remote.log.storage.system.enable", "False")],
            "",
        );
        check(&[node, ("listener.name.plaintext.ssl.client.auth", "none"), ("super.users", "")], "");
        check(&[node, ("ssl.endpoint.identification.algorithm", "")], "");
        check(&[node, ("listener.name.plaintext.num.io.threads", "8")], "");
        check(
            &[node, ("listener.name.plaintext.num.partitions", "9")],
            "listener.name.plaintext.num.partitions is not supported: all listeners share the same value",
        );
    }

    #[test]
    fn only_values_that_ask_for_something_stop_the_start() {
        let is_taken = |line: &str| Settings::new([("node.id", "1"), line.split_once('=').unwrap()]).is_ok();
        for line in [
            "group.coordinator.rebalance.protocols=classic,consumer",
            "group.coordinator.rebalance.protocols=share, streams, classic",
            "early.start.listeners=CONTROLLER",
            "log.local.retention.ms=1000",
            "listener.name.plaintext.num.network.threads=9",
            "rsm.config.bucket=a",
            "zookeeper.connection.timeout.ms=18000",
            "zookeeper.metadata.migration.enable=false",
            "ssl.provider=SunJSSE",
            "ssl.engine.factory.class=org.apache.kafka.common.security.ssl.DefaultSslEngineFactory",
            "listener.name.a.plain.sasl.login.class=org.apache.kafka.common.security.authenticator.DefaultLogin",
            "sasl.oauthbearer.assertion.claim.exp.seconds=60",
        ] {
            assert!(is_taken(line), "{line}");
        }
        for line in [
            "group.coordinator.rebalance.protocols=consumer",
            "group.coordinator.rebalance.protocols=classic,other",
            "early.start.listeners=CONTROLLER,PLAINTEXT",
            "remote.log.storage.system.enable=true",
            "listener.name.plaintext.num.network.threads=many",
            "listener.name.plaintext.principal.builder.class=com.example.Mine",
            "zookeeper.connect=a:2181",
            "zookeeper.metadata.migration.enable=true",
            "sasl.oauthbearer.jwt.retriever.class=com.example.Mine",
        ] {
            assert!(!is_taken(line), "{line}");
        }
    }
}
