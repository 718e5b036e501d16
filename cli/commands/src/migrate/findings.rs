//! The obstacles to the exchange and the differences after it, with their remedies.

use super::{
    dynamic, oauth,
    observe::{Node, Observed},
};
use klamm_sdk::{ConfigEntry, ConfigSource};
use klamm_settings::{
    ConfigDef, ConfigError, Kind, METADATA_VERSION, METADATA_VERSION_3_7, METADATA_VERSION_4_4, Release,
    Support, broker_def, group_def, kafka_file, keys,
    migration::{KAFKA_TIMEOUTS, Program, Stage},
    parse_listeners, topic_def,
};
use std::collections::{BTreeMap, BTreeSet};

/// The highest `metadata.version` of Kafka 3.9.
const KAFKA_3_9: i16 = 21;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Effect {
    Stops,
    Changes,
}

const DEFAULT_DURABILITY: &str = "after `klamm migrate finish`, acks=all waits for the disk if one rack has \
    min.insync.replicas of a partition's replicas, which adds a few milliseconds and limits bursts to the disk's rate; \
    three racks with min.insync.replicas=2 avoid that, and so does klamm.durability=replicated in the brokers' files";

/// Each finding with the nodes, topics or groups that have it.
#[derive(Debug, Default)]
pub struct Findings(pub BTreeMap<(Effect, String), BTreeSet<String>>);

impl Findings {
    pub fn of(observed: &Observed) -> Self {
        let mut findings = Self::default();
        if matches!(observed.stage, None | Some(Stage::Trial)) {
            findings.check_rollback(observed);
        }
        findings.check_flushes(observed);

        let is_all_klamm = observed.nodes.values().all(|node| node.program == Some(Program::Klamm));
        if !is_all_klamm || observed.stage == Some(Stage::Trial) {
            findings.add(Effect::Changes, "cluster", DEFAULT_DURABILITY);
        }
        if is_all_klamm {
            return findings;
        }

        findings.check_cluster(observed);
        for (id, node) in observed.nodes.iter().filter(|(_, node)| node.program != Some(Program::Klamm)) {
            let place = format!("node {id}");
            findings.check_version(&place, node);
            findings.check_set_values(&place, &node.settings);
            findings.check_defaults(&place, &node.settings);
            if oauth::lacks_issuer(&node.settings) {
                findings.add(Effect::Stops, &place, oauth::LACKS_ISSUER);
            }
        }
        findings.check_topics(observed);
        findings.check_groups(observed);
        findings
    }

    pub fn add(&mut self, effect: Effect, place: &str, text: impl Into<String>) {
        self.0.entry((effect, text.into())).or_default().insert(place.to_owned());
    }

    pub fn count(&self, effect: Effect) -> usize {
        self.0.keys().filter(|(other, _)| *other == effect).count()
    }

    fn check_cluster(&mut self, observed: &Observed) {
        let mut add = |effect, text: &str| self.add(effect, "cluster", text);
        if observed.active_controller.is_none() {
            return add(Effect::Stops, "the metadata is in ZooKeeper: migrate to KRaft with Kafka 3.9 first");
        }

        if observed.features.level(METADATA_VERSION) < METADATA_VERSION_3_7 {
            add(
                Effect::Stops,
                "metadata.version is below 3.7-IV4: run `kafka-features upgrade --metadata 3.9`",
            );
        }
        if let Err(newer) = Release::THIS.check(&observed.features) {
            add(Effect::Stops, &newer.to_string());
        }
        if observed.nodes.values().filter(|node| node.is_controller).count() < 3 {
            add(
                Effect::Changes,
                "the quorum has no majority while one controller is down: keep that step short",
            );
        }
        add(
            Effect::Changes,
            "there is no JMX: dashboards and alerts need klamm.http.listener and klamm.metrics.kafka.names=true",
        );
        add(
            Effect::Changes,
            "with klamm.metrics.kafka.names, stop kafka_exporter after the last broker, or sums double",
        );
    }

    fn check_rollback(&mut self, observed: &Observed) {
        let is_synced = |entry: &ConfigEntry| {
            entry.name == keys::KLAMM_DURABILITY.name && entry.value.as_deref() == Some("fsync")
        };
        if observed.stage.is_some() && observed.topic_settings.values().flatten().any(is_synced) {
            let text = "Kafka does not read the journal of topics that wait for the disk: after a power cut, start \
                        Klamm and wait until its replicas are in sync before a rollback";
            self.add(Effect::Changes, "cluster", text);
        }

        for (id, node) in &observed.nodes {
            for name in dynamic::longer_retention(node) {
                let text = format!(
                    "on a rollback, Kafka can delete records before it has loaded the dynamic {name}: put the same \
                     value into the file"
                );
                self.add(Effect::Changes, &format!("node {id}"), text);
            }
        }
    }

    /// An earlier version has begun the migration, or Kafka's controller has refused the setting.
    fn check_flushes(&mut self, observed: &Observed) {
        let name = keys::KLAMM_FLUSH_PERIODIC.name;
        let mut of_brokers = observed.nodes.values().flat_map(|node| &node.settings);
        if !of_brokers
            .any(|entry| entry.name == name && entry.source == ConfigSource::Default && !entry.sensitive)
        {
            return;
        }

        let is_interval = |entry: &ConfigEntry| {
            let limit = entry.value.as_ref().and_then(|value| value.parse().ok());
            ["flush.messages", "flush.ms"].contains(&entry.name.as_str())
                && limit.is_some_and(|limit| (2..i64::MAX).contains(&limit))
        };
        for (topic, _) in
            observed.topic_settings.iter().filter(|(_, settings)| settings.iter().any(is_interval))
        {
            let text = format!(
                "a flush interval syncs each write: for periodic flushes, run `klamm cluster config --set {name}=true`"
            );
            self.add(Effect::Changes, &format!("topic {topic}"), text);
        }
    }

    fn check_version(&mut self, place: &str, node: &Node) {
        let Some(program @ Program::Kafka(level)) = node.program else { return };
        if level < KAFKA_3_9 {
            self.add(Effect::Stops, place, format!("{program} is too old: upgrade it to 3.9 or later first"));
        } else if level > METADATA_VERSION_4_4 {
            self.add(
                Effect::Stops,
                place,
                format!("{program} is newer than this Klamm knows: upgrade Klamm"),
            );
        } else if level == KAFKA_3_9 {
            self.add(
                Effect::Changes,
                place,
                "clients older than Kafka 2.1 stop working, as with Kafka 4: upgrade them",
            );
        }
    }

    /// Applies the rules of a start to the values that the broker shows. It hides secrets and unknown settings.
    fn check_set_values(&mut self, place: &str, settings: &[ConfigEntry]) {
        let set = settings.iter().filter(|entry| entry.source != ConfigSource::Default);
        let mut pairs: BTreeMap<_, _> = set
            .filter_map(|entry| Some((entry.name.to_string(), entry.value.as_ref()?.to_string())))
            .collect();
        for entry in settings.iter().filter(|entry| dynamic::is_dynamic(entry)) {
            if let Some(text) = dynamic::difference(entry) {
                self.add(Effect::Changes, place, text);
                pairs.remove(entry.name.as_str());
            }
        }
        for note in kafka_file::adapt(&mut pairs) {
            self.add(Effect::Changes, place, note);
        }

        let advertised = pairs.get("advertised.listeners").or(pairs.get("listeners"));
        if advertised
            .and_then(|list| parse_listeners(list))
            .is_some_and(|all| all.iter().any(|one| one.host.is_empty()))
        {
            let text = "a listener without a host advertises the output of `hostname`, which may lack the domain: set \
                        the host in advertised.listeners";
            self.add(Effect::Changes, place, text);
        }

        for (name, value) in &pairs {
            let definition = broker_def(name);
            let is_on = value.eq_ignore_ascii_case("true");
            if name == "remote.log.storage.system.enable" && is_on {
                self.add(
                    Effect::Stops,
                    place,
                    format!("{name} loads Kafka's plug-ins for tiered storage: remove it"),
                );
            } else if name == "zookeeper.metadata.migration.enable" && is_on {
                self.add(
                    Effect::Stops,
                    place,
                    "the migration from ZooKeeper is not finished: finish it first",
                );
            } else if let Ok(definition) = definition {
                match (definition.check(value), definition.change_from_kafka(name, value)) {
                    (Err(error), _) => self.add(Effect::Stops, place, error.to_string()),
                    (Ok(()), Some(text)) => self.add(Effect::Changes, place, text),
                    _ => {}
                }
            }
        }
    }

    fn check_defaults(&mut self, place: &str, settings: &[ConfigEntry]) {
        for entry in settings.iter().filter(|entry| entry.source == ConfigSource::Default) {
            let (Ok(definition), Some(value)) = (broker_def(&entry.name), &entry.value) else { continue };
            let Some(default) = definition.default.filter(|_| !definition.is_default(value)) else {
                continue;
            };
            let name = definition.name;

            // Kafka shows its node id as broker.id, and lists of Java's classes and protocols
            let is_comparable =
                !matches!(definition.kind, Kind::List | Kind::Class | Kind::String) && name != "broker.id";
            if KAFKA_TIMEOUTS.iter().any(|(key, _)| key.name == name)
                || name == "broker.heartbeat.interval.ms"
            {
                let text = "a silent active controller is replaced within 0.6 s once Kafka's last node is gone: where \
                            nodes stall for longer, set controller.quorum.fetch.timeout.ms on all nodes";
                self.add(Effect::Changes, "cluster", text);
            } else if is_comparable && matches!(definition.support, Support::Yes) {
                let text =
                    format!("the default of {name} is {default}, not {value}: set it to keep the old value");
                self.add(Effect::Changes, place, text);
            }
        }
    }

    fn check_topics(&mut self, observed: &Observed) {
        for topic in &observed.metadata.topics {
            let place = format!("topic {}", topic.name);
            let Some(settings) = observed.topic_settings.get(&topic.name) else {
                self.add(
                    Effect::Stops,
                    &place,
                    "the settings cannot be read: give this user DescribeConfigs",
                );
                continue;
            };

            let minimum = settings.iter().find(|entry| entry.name == "min.insync.replicas");
            let minimum = minimum.and_then(|entry| entry.value.as_ref()?.parse().ok()).unwrap_or(1);
            if topic.partitions.iter().any(|one| one.replicas.len() <= minimum) {
                let text =
                    "producers wait while one broker is down: use more replicas than min.insync.replicas";
                self.add(Effect::Changes, &place, text);
            }
            for entry in settings.iter().filter(|entry| entry.source == ConfigSource::Topic) {
                self.check_topic_setting(&place, &entry.name, entry.value.as_deref().unwrap_or_default());
            }
        }
    }

    fn check_groups(&mut self, observed: &Observed) {
        for (group, settings) in &observed.group_settings {
            let place = format!("group {group}");
            let Some(settings) = settings else {
                self.add(
                    Effect::Changes,
                    &place,
                    "the settings were not checked: give this user DescribeConfigs",
                );
                continue;
            };

            for entry in settings.iter().filter(|entry| entry.source == ConfigSource::Group) {
                let value = entry.value.as_deref().unwrap_or_default();
                if let Some(text) = difference(group_def(&entry.name), &entry.name, value) {
                    self.add(Effect::Changes, &place, text);
                }
            }
        }
    }

    fn check_topic_setting(&mut self, place: &str, name: &str, value: &str) {
        if name == "remote.storage.enable" && value.eq_ignore_ascii_case("true") {
            let text = "Klamm cannot read Kafka's tiered storage: mirror the topic, or switch tiering off";
            return self.add(Effect::Stops, place, text);
        }

        let change = match (topic_def(name), kafka_file::successors(&format!("log.{name}"))) {
            (Err(_), Some(of_brokers)) => {
                let names: Vec<_> = of_brokers.iter().map(|one| one.trim_start_matches("log.")).collect();
                Some(format!("{name} has no effect: set {} instead", names.join(" and ")))
            }
            (definition, _) => difference(definition, name, value),
        };
        if let Some(text) = change {
            self.add(Effect::Changes, place, text);
        }
    }
}

/// Describes what changes for a setting of a topic or a group.
fn difference(definition: Result<&ConfigDef, ConfigError>, name: &str, value: &str) -> Option<String> {
    match definition.and_then(|definition| definition.check(value).map(|()| definition)) {
        Ok(definition) => definition.change_from_kafka(name, value),
        Err(ConfigError::Unknown { .. }) => Some(format!("{name} has no effect: delete it")),
        Err(error) => Some(format!("{error}: change it")),
    }
}
