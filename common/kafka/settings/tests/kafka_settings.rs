//! Compares the table of settings with that of Apache Kafka 4.4.0. `kafka-settings.tsv` has a line for each of Kafka's
//! settings, without the internal one of topics: the place where it can be set, its name, its type and its default,
//! or `-` without one.

use klamm_settings::{ConfigDef, ConfigError, Settings, broker_def, topic_def};

struct KafkaSetting {
    place: &'static str,
    name: &'static str,
    kind: &'static str,
    default: Option<&'static str>,
}

fn kafka_settings() -> impl Iterator<Item = KafkaSetting> {
    include_str!("kafka-settings.tsv").lines().map(|line| {
        let columns: Vec<&str> = line.split('\t').collect();
        let default = Some(columns[3]).filter(|default| *default != "-");
        KafkaSetting { place: columns[0], name: columns[1], kind: columns[2], default }
    })
}

fn definition(setting: &KafkaSetting) -> Result<&'static ConfigDef, ConfigError> {
    if setting.place == "topic" { topic_def(setting.name) } else { broker_def(setting.name) }
}

#[test]
fn every_setting_of_kafka_is_defined_and_accepts_its_default() {
    let mut problems = Vec::new();
    for setting in kafka_settings() {
        match definition(&setting) {
            Err(error) => problems.push(error.to_string()),
            Ok(definition) => {
                let kind = format!("{:?}", definition.kind).to_lowercase();
                if kind != setting.kind {
                    problems.push(format!("{} is a {kind}, in Kafka a {}", setting.name, setting.kind));
                }
                let checked = setting.default.map_or(Ok(()), |default| definition.check(default));
                problems.extend(checked.err().map(|error| error.to_string()));
                if setting.place == "running" && !definition.is_dynamic() {
                    problems.push(format!("{} can be changed only in Kafka", setting.name));
                }
            }
        }
    }
    assert!(problems.is_empty(), "\n{}", problems.join("\n"));
}

#[test]
fn a_file_with_all_defaults_of_kafka_is_accepted() {
    let brokers = kafka_settings().filter(|setting| setting.place != "topic" && setting.name != "broker.id");
    let defaults = brokers.map(|setting| (setting.name, setting.default.unwrap_or_default()));
    let required = [("node.id", "1"), ("process.roles", "broker,controller")];
    let file = defaults.filter(|(name, _)| required.iter().all(|(other, _)| other != name)).chain(required);
    if let Err(errors) = Settings::new(file) {
        panic!("{errors}");
    }
}
