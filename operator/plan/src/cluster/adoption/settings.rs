//! Compares the settings of a Kafka broker with those that Klamm would get. A shorter retention would delete records,
//! and a missing authorizer would let everybody in, so each difference is an obstacle.

use super::{Strimzi, listeners::KafkaListener, node::Node};
use crate::cluster::{ValidatedCluster, ValidatedPool};
use klamm_metadata::config::{ConfigDef, Support, broker_def};
use std::collections::{BTreeMap, BTreeSet};

type Settings = BTreeMap<String, String>;

/// Beginnings of the settings by which an operator connects its nodes, volumes and metrics. Other checks cover them.
const WIRING: &[&str] = &[
    "advertised.listeners",
    "broker.id",
    "broker.rack",
    "config.providers",
    "controller.listener.names",
    "controller.quorum.bootstrap.servers",
    "controller.quorum.voters",
    "cruise.control.",
    "inter.broker.listener.name",
    "kafka.metrics.reporters",
    "klamm.",
    "listener.security.protocol.map",
    "listeners",
    "log.dirs",
    "metadata.log.dir",
    "metric.reporters",
    "node.id",
    "process.roles",
    "prometheus.",
    "sasl.enabled.mechanisms",
    "ssl.endpoint.identification.algorithm",
    "super.users",
];

/// The same for the settings of a listener.
const LISTENER_WIRING: &[&str] =
    &["scram-sha-512.sasl.jaas.config", "ssl.allow.", "ssl.keystore.", "ssl.truststore."];

pub(super) fn obstacles(cluster: &ValidatedCluster, pool: &ValidatedPool, node: &Node<'_>) -> Vec<String> {
    let Some(ours) = pool.settings.get(&node.id) else { return vec![] };

    // A listener has the name of Klamm's with the same port. One without a counterpart is an obstacle by itself.
    let mut renamed = BTreeMap::new();
    for listener in KafkaListener::all(node) {
        let same = cluster.listeners.iter().find(|one| one.port == listener.port);
        renamed.extend(same.map(|same| (listener.name.to_lowercase(), same.name.as_str())));
    }

    let mut theirs = Settings::new();
    for (key, value) in &node.settings {
        let key = match of_listener(key) {
            None => Some(key.clone()),
            Some((name, setting)) => renamed.get(name).map(|name| format!("listener.name.{name}.{setting}")),
        };
        theirs.extend(key.map(|key| (key, value.clone())));
    }

    let is_compared = |key: &&String| match of_listener(key) {
        None => !is_wiring(key),
        Some((name, setting)) => {
            renamed.values().any(|one| *one == name)
                && !LISTENER_WIRING.iter().any(|one| setting.starts_with(one))
        }
    };
    let keys: BTreeSet<&String> = theirs.keys().chain(ours.keys()).filter(is_compared).collect();
    keys.into_iter().filter_map(|key| compare(key, &theirs, ours)).chain(super_users(&theirs, ours)).collect()
}

/// Returns the broker settings that have changed since the adoption. Kafka starts from its old files after a rollback,
/// and a resumed Strimzi also resets the dynamic settings.
pub(super) fn changed(cluster: &ValidatedCluster, strimzi: &Strimzi) -> Vec<String> {
    let mut changed: BTreeSet<String> = cluster.accepted.pinned.keys().cloned().collect();
    for node in Node::all(strimzi, &cluster.names).iter().flatten().filter(|node| node.roles().broker) {
        let Some(ours) = cluster.pools.iter().find_map(|pool| pool.settings.get(&node.id)) else { continue };

        let keys = node.settings.keys().chain(ours.keys());
        let keys = keys.filter(|key| of_listener(key).is_none() && !is_wiring(key));
        changed.extend(keys.filter(|key| compare(key, &node.settings, ours).is_some()).cloned());
    }
    changed.into_iter().collect()
}

fn is_wiring(key: &str) -> bool {
    WIRING.iter().any(|prefix| key.starts_with(prefix))
}

/// Splits `listener.name.<listener>.<setting>`.
fn of_listener(key: &str) -> Option<(&str, &str)> {
    key.strip_prefix("listener.name.")?.split_once('.')
}

fn compare(key: &str, theirs: &Settings, ours: &Settings) -> Option<String> {
    let unsupported =
        || format!("Kafka has the setting {key}, which Klamm does not support; remove it with Strimzi first");
    let Ok(definition) = broker_def(key) else {
        // Kafka ignores an unknown setting too, unless a plug-in reads it. One of a listener may be a limit or a rule.
        let matters = key.ends_with(".class") || key.ends_with(".class.name") || of_listener(key).is_some();
        return (matters && theirs.contains_key(key) && theirs.get(key) != ours.get(key)).then(unsupported);
    };

    let running = value(key, definition, theirs);
    let asked = value(key, definition, ours);
    let normal =
        |text: Option<&str>| text.filter(|one| !one.is_empty()).map(|one| definition.normal(&one.into()));
    if matches!(definition.support, Support::NoEffect(_)) || normal(running) == normal(asked) {
        return None;
    }

    Some(match (definition.name, running) {
        (_, Some(running)) if definition.check(running).is_err() => unsupported(),
        ("authorizer.class.name", _) => {
            let is_enabled = normal(running).is_some();
            format!("spec.authorization needs enabled: {is_enabled}, as Kafka has it")
        }
        ("ssl.principal.mapping.rules", Some("DEFAULT")) => {
            "the spec needs mtlsPrincipal: Subject, because the ACLs name the users as User:CN=<name>"
                .to_owned()
        }
        ("ssl.client.auth" | "sasl.enabled.mechanisms", _) => {
            let listener = of_listener(key).map_or("", |(name, _)| name);
            let running = running.unwrap_or_default();
            format!(
                "spec.listeners[{listener}].authentication differs from Kafka's {}={running}",
                definition.name
            )
        }
        (_, None) => {
            format!("spec.config: remove {key}, which Kafka runs without; change it after the adoption")
        }
        (_, Some(_)) if definition.is_sensitive() => format!("spec.config needs Kafka's value of {key}"),
        (_, Some(running)) => format!("spec.config needs {key}: {running:?}, as Kafka has it"),
    })
}

/// Returns the value in effect: that of the listener, else that of the broker, else the default.
fn value<'a>(key: &str, definition: &ConfigDef, settings: &'a Settings) -> Option<&'a str> {
    settings.get(key).or_else(|| settings.get(definition.name)).map(String::as_str).or(definition.default)
}

/// Strimzi's own programs are super users too. They do not connect to Klamm.
fn super_users(theirs: &Settings, ours: &Settings) -> Option<String> {
    let users = |settings: &Settings| -> BTreeSet<String> {
        let all = settings.get("super.users").map_or("", String::as_str).split(';').map(str::trim);
        all.filter(|user| !user.is_empty() && !user.ends_with(",O=io.strimzi")).map(str::to_owned).collect()
    };

    let running = users(theirs);
    (running != users(ours))
        .then(|| format!("spec.authorization needs superUsers: {:?}", Vec::from_iter(running)))
}
