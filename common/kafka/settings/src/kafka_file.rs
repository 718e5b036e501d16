//! Makes a `server.properties` that starts Apache Kafka acceptable to [`crate::Settings`].
//!
//! Kafka ignores unknown names, and checks many values only when it uses them. Such settings are removed, each with a
//! note. A plug-in stays and is refused, and so does a rule of security that Klamm could not enforce.

use crate::{
    ConfigError, Kind, Support, broker_def, check::listener_setting, elements, keys, parse_listeners,
    settings::parsed,
};
use std::collections::BTreeMap;

type Pairs = BTreeMap<String, String>;

/// Settings of Kafka 3.9, and those that have taken their place.
const REPLACED: [(&str, &[&str]); 2] = [
    ("delegation.token.master.key", &["delegation.token.secret.key"]),
    (
        "log.message.timestamp.difference.max.ms",
        &["log.message.timestamp.before.max.ms", "log.message.timestamp.after.max.ms"],
    ),
];

/// Kafka 3.9 allows smaller segments.
const SEGMENT_BYTES_MIN: u32 = 1 << 20;

/// Returns a note for each setting that it removes or changes. No note contains a secret.
pub fn adapt(pairs: &mut Pairs) -> Vec<String> {
    let mut notes = Vec::new();
    replace_old_settings(pairs, &mut notes);
    remove_idle_listeners(pairs, &mut notes);

    let file = pairs.clone();
    pairs.retain(|name, value| match parsed(name, value) {
        Err(error) if may_ignore(&file, name, &error) => {
            notes.push(format!("ignored: {error}"));
            false
        }
        _ => true,
    });
    notes
}

/// The settings that have replaced a broker setting of Kafka 3.9.
#[must_use]
pub fn successors(name: &str) -> Option<&'static [&'static str]> {
    REPLACED.iter().find(|(old, _)| *old == name).map(|(_, successors)| *successors)
}

fn replace_old_settings(pairs: &mut Pairs, notes: &mut Vec<String>) {
    for (old, successors) in REPLACED {
        let Some(value) = pairs.remove(old) else { continue };
        for name in successors {
            pairs.entry((*name).to_owned()).or_insert_with(|| value.clone());
        }
        notes.push(format!("{old} is taken as {}", successors.join(" and ")));
    }

    if let Some(value) = pairs.get_mut("log.segment.bytes")
        && value.trim().parse().is_ok_and(|bytes: u32| bytes < SEGMENT_BYTES_MIN)
    {
        *value = SEGMENT_BYTES_MIN.to_string();
        notes.push(format!("log.segment.bytes is raised to its minimum, {SEGMENT_BYTES_MIN}"));
    }
}

fn remove_idle_listeners(pairs: &mut Pairs, notes: &mut Vec<String>) {
    let controllers = value_of(pairs, keys::CONTROLLER_LISTENER_NAMES.name);
    let is_for_controllers = |name: &str| elements(&controllers).any(|one| one == name);

    let early = keys::EARLY_START_LISTENERS.name;
    if !elements(&value_of(pairs, early)).all(is_for_controllers) {
        pairs.remove(early);
        notes.push(format!("ignored: {early}, because only controller listeners open early"));
    }

    // the file of a controller is often a copy of a broker's
    let advertised = keys::ADVERTISED_LISTENERS.name;
    if value_of(pairs, keys::PROCESS_ROLES.name) == "CONTROLLER"
        && let Some(list) = pairs.get_mut(advertised)
    {
        let (own, others): (Vec<_>, Vec<_>) = elements(list).partition(|one| {
            one.split_once("://").is_none_or(|(name, _)| is_for_controllers(&name.to_uppercase()))
        });
        if !others.is_empty() {
            notes.push(format!("ignored: {} in {advertised} of a controller", others.join(",")));
            *list = own.join(",");
        }
    }
}

fn may_ignore(file: &Pairs, name: &str, error: &ConfigError) -> bool {
    let (listener, setting) =
        listener_setting(name).map_or((None, name), |(one, setting)| (Some(one), setting));
    if setting.starts_with("klamm.") {
        return false;
    }
    if listener.is_some_and(|listener| !is_used(file, listener)) {
        return true;
    }

    let Ok(definition) = broker_def(setting) else {
        return match setting {
            "zookeeper.connect" => !value_of(file, keys::PROCESS_ROLES.name).is_empty(),
            "zookeeper.metadata.migration.enable" => false,
            _ => true,
        };
    };
    if setting.starts_with("sasl.") {
        return !needs_sasl_setting(file, listener, setting);
    }
    if definition.kind == Kind::Class
        || ["ssl.", "security."].iter().any(|prefix| setting.starts_with(prefix))
    {
        return false;
    }
    // what is left tunes the broker; an invalid value of a setting that works stops Kafka too
    let is_not_served = matches!(error, ConfigError::NotServed { .. } | ConfigError::ValueNotServed { .. });
    let names_class = setting.contains(".class");
    (is_not_served && !names_class) || matches!(definition.support, Support::NoEffect(_))
}

fn needs_sasl_setting(file: &Pairs, listener: Option<&str>, setting: &str) -> bool {
    let listeners = match (listener, setting) {
        (Some(listener), _) => listener.to_uppercase(),
        (None, "sasl.mechanism.controller.protocol") => value_of(file, keys::CONTROLLER_LISTENER_NAMES.name),
        (None, "sasl.mechanism.inter.broker.protocol") => {
            let names = [keys::INTER_BROKER_LISTENER_NAME.name, keys::SECURITY_INTER_BROKER_PROTOCOL.name];
            names.map(|name| value_of(file, name)).join(",")
        }
        (None, _) => used_listeners(file),
    };

    let map = value_of(file, keys::LISTENER_SECURITY_PROTOCOL_MAP.name);
    elements(&listeners).any(|listener| {
        let mapped =
            elements(&map).filter_map(|pair| pair.split_once(':')).find(|(name, _)| name.trim() == listener);
        mapped.map_or(listener, |(_, protocol)| protocol.trim()).starts_with("SASL_")
    })
}

fn is_used(file: &Pairs, listener: &str) -> bool {
    elements(&used_listeners(file)).any(|one| one.eq_ignore_ascii_case(listener))
}

/// The names of the listeners that the node opens or connects to, as a list.
fn used_listeners(file: &Pairs) -> String {
    let listeners = value_of(file, keys::LISTENERS.name);
    let controllers = value_of(file, keys::CONTROLLER_LISTENER_NAMES.name);
    let own = parse_listeners(&listeners).unwrap_or_default().into_iter().map(|one| one.name);
    own.chain([controllers.as_str()]).collect::<Vec<_>>().join(",")
}

/// The value in upper case. Lists of listeners have their defaults.
fn value_of(file: &Pairs, name: &str) -> String {
    let has_default = [keys::LISTENERS.name, keys::CONTROLLER_LISTENER_NAMES.name].contains(&name);
    let default = broker_def(name).ok().and_then(|definition| definition.default).filter(|_| has_default);
    file.get(name).map(String::as_str).or(default).unwrap_or_default().trim().to_uppercase()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{ConfigErrors, Settings, parse_properties_text};

    const BROKER: &str = "node.id=1\nprocess.roles=broker\nlisteners=PLAINTEXT://:1,SASL_SSL://:2\n";

    fn start(lines: &str) -> (Result<Settings, ConfigErrors>, Vec<String>) {
        let mut pairs = parse_properties_text(&format!("{BROKER}{lines}")).unwrap();
        let notes = adapt(&mut pairs);
        (Settings::new(pairs), notes)
    }

    #[test]
    fn what_starts_kafka_without_a_plug_in_is_taken_and_named() {
        for lines in [
            "inter.broker.protocol.version=3.9",
            "confluent.license=secret",
            "zookeeper.connect=a:2181",
            "sasl.mechanism.inter.broker.protocol=PLAINTEXT",
            "sasl.mechanism.controller.protocol=",
            "offsets.topic.compression.codec=3",
            "early.start.listeners=PLAINTEXT",
            "config.providers.env.param.allowlist.pattern=.*",
            "listener.name.plaintext.num.partitions=9",
            "listener.name.sasl_ssl.ssl.keystore.passwort=secret",
            "listener.name.gone.plain.sasl.server.callback.handler.class=com.example.Mine",
            "log.segment.bytes=1000",
            "delegation.token.master.key=secret",
            "advertised.listeners=PLAINTEXT://a:1\nprocess.roles=controller\nlisteners=CONTROLLER://:3",
        ] {
            let (settings, notes) = start(lines);
            let name = lines.split_once('=').unwrap().0;
            assert!(settings.is_ok(), "{lines}: {settings:?}");
            assert!(notes.len() == 1 && notes[0].contains(name), "{lines}: {notes:?}");
            assert!(!notes[0].replace("secret.key", "").contains("secret"), "{notes:?}");
        }
    }

    #[test]
    fn plug_ins_and_invalid_values_are_still_refused() {
        for lines in [
            "authorizer.class.name=com.example.Mine",
            "create.topic.policy.class.name=com.example.Mine",
            "replica.selector.class=com.example.Mine",
            "security.providers=com.example.Mine",
            "listener.name.sasl_ssl.principal.builder.class=com.example.Mine",
            "listener.name.sasl_ssl.plain.sasl.server.callback.handler.class=com.example.Mine",
            "sasl.enabled.mechanisms=AWS_MSK_IAM",
            "sasl.mechanism.inter.broker.protocol=MINE\ninter.broker.listener.name=sasl_ssl",
            "zookeeper.metadata.migration.enable=true",
            "remote.log.storage.system.enable=true",
            "num.partitions=many",
            "klamm.durabilty=fsync",
        ] {
            assert!(start(lines).0.is_err(), "{lines}");
        }
    }

    #[test]
    fn an_old_name_gives_way_to_its_successor() {
        let lines = "log.message.timestamp.difference.max.ms=5\nlog.message.timestamp.after.max.ms=7";
        let settings = start(lines).0.unwrap();
        assert_eq!(settings.values()["log.message.timestamp.before.max.ms"], "5");
        assert_eq!(settings.values()["log.message.timestamp.after.max.ms"], "7");
    }
}
