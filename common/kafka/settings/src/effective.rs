//! Effective values of settings and their sources, as DescribeConfigs reports them (KIP-226).

use super::{ConfigDef, ConfigError, GROUP, TOPIC, broker_definitions, definition::CUSTOM};
use klamm_types::Str;
use std::collections::BTreeMap;

/// Explicitly set values, by the name of the setting.
pub type Values = BTreeMap<Str, Str>;

/// Source of a value. The variants are in order of precedence.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Source {
    /// Dynamic setting of the topic.
    Topic,
    /// Dynamic setting of the group.
    Group,
    /// Dynamic setting of the subscription.
    ClientMetrics,
    /// Dynamic setting of this broker.
    Broker,
    /// Dynamic setting of all brokers.
    AllBrokers,
    /// The broker's configuration file.
    File,
    Default,
}

impl Source {
    /// Kafka's number of the source in DescribeConfigs.
    #[must_use]
    pub const fn wire(self) -> i8 {
        match self {
            Source::Topic => 1,
            Source::ClientMetrics => 7,
            Source::Group => 8,
            Source::Broker => 2,
            Source::AllBrokers => 3,
            Source::File => 4,
            Source::Default => 5,
        }
    }
}

/// The settings of a broker, in order of precedence.
#[derive(Clone, Copy, Debug)]
pub struct Layers<'a> {
    /// Dynamic settings of this broker.
    pub broker: &'a Values,
    /// Dynamic settings of all brokers.
    pub all_brokers: &'a Values,
    /// The broker's configuration file.
    pub file: &'a Values,
}

/// A value that is set for a setting or for one of its synonyms.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SynonymValue {
    /// For a topic setting this may be a broker setting.
    pub name: Str,
    /// `None` if the value is sensitive.
    pub value: Option<Str>,
    pub source: Source,
}

/// One setting as DescribeConfigs reports it.
#[derive(Clone, Debug)]
pub struct ConfigDescription {
    /// Differs from the definition's only for custom settings.
    pub name: Str,
    pub definition: &'static ConfigDef,
    /// Effective value. `None` if it is null or sensitive.
    pub value: Option<Str>,
    pub source: Source,
    /// All values that are set, the effective one first.
    pub synonyms: Vec<SynonymValue>,
}

impl ConfigDescription {
    /// Describes the dynamic settings of one layer of brokers.
    pub fn all_set(values: &Values, source: Source) -> impl Iterator<Item = Self> {
        let described = move |(name, value): (&Str, &Str)| {
            let definition = match super::broker_def(name) {
                Ok(definition) => definition,
                Err(ConfigError::Unknown { .. }) if !name.starts_with("klamm.") => &CUSTOM,
                Err(_) => return None,
            };
            let value = (!definition.is_sensitive()).then(|| definition.normal(value));
            let synonym = SynonymValue { name: name.clone(), value: value.clone(), source };
            Some(Self { name: name.clone(), definition, value, source, synonyms: vec![synonym] })
        };
        values.iter().filter_map(described)
    }

    /// Returns true if the name is not that of the definition: a custom setting, or the value of one listener.
    fn has_own_name(&self) -> bool {
        self.name != self.definition.name
    }
}

impl Layers<'_> {
    fn in_order(&self) -> [(Source, &Values); 3] {
        [(Source::Broker, self.broker), (Source::AllBrokers, self.all_brokers), (Source::File, self.file)]
    }

    /// Effective value of a setting of a topic or a group. Cheaper than [`Layers::describe_topic`].
    #[must_use]
    pub fn topic_value(&self, definition: &'static ConfigDef, topic: &Values) -> Option<Str> {
        topic.get(definition.name).map(|value| definition.normal(value)).or_else(|| {
            let set = self.in_order().into_iter().find_map(|(_, values)| {
                definition
                    .synonyms
                    .iter()
                    .find_map(|synonym| scaled(definition, values.get(synonym.name)?, synonym.factor))
            });
            set.or_else(|| definition.default.map(Str::from_static))
        })
    }

    /// Effective value of a broker setting.
    #[must_use]
    pub fn broker_value(&self, definition: &'static ConfigDef) -> Option<Str> {
        let set = self.in_order().into_iter().find_map(|(_, values)| values.get(definition.name));
        set.map(|value| definition.normal(value)).or_else(|| definition.default.map(Str::from_static))
    }

    /// Effective value of a broker setting for one listener: its own value, or that of all listeners.
    #[must_use]
    pub fn listener_value(&self, listener: &str, name: &str) -> Option<Str> {
        let own = listener_name(listener, name);
        self.set_value(&own).or_else(|| self.broker_value(super::broker_def(&own).ok()?))
    }

    /// Effective value of a broker setting for one SASL mechanism of a listener: its own value, or that of the listener.
    #[must_use]
    pub fn mechanism_value(&self, listener: &str, mechanism: &str, name: &str) -> Option<Str> {
        let own = listener_name(listener, &format!("{}.{name}", mechanism.to_lowercase()));
        self.set_value(&own).or_else(|| self.listener_value(listener, name))
    }

    fn set_value(&self, name: &str) -> Option<Str> {
        let value = self.in_order().into_iter().find_map(|(_, values)| values.get(name))?;
        Some(super::broker_def(name).ok()?.normal(value))
    }

    /// All topic settings.
    #[must_use]
    pub fn describe_topic(&self, topic: &Values) -> Vec<ConfigDescription> {
        TOPIC.iter().map(|definition| self.describe_own(definition, topic, Source::Topic)).collect()
    }

    /// All group settings.
    #[must_use]
    pub fn describe_group(&self, group: &Values) -> Vec<ConfigDescription> {
        let describe = |definition: &'static ConfigDef| {
            let mut described = self.describe_own(definition, group, Source::Group);
            // as in Kafka, a setting without a broker setting is its own synonym
            if let (Some(default), []) = (definition.default, definition.synonyms) {
                let default = Str::from_static(default);
                described.synonyms.push(shown(definition, definition.name, &default, Source::Default));
            }
            described
        };
        GROUP.iter().map(describe).collect()
    }

    /// All settings of a subscription to the metrics of clients.
    #[must_use]
    pub fn describe_client_metrics(&self, subscription: &Values) -> Vec<ConfigDescription> {
        let all = crate::client_metrics::CLIENT_METRICS.iter();
        all.map(|definition| self.describe_own(definition, subscription, Source::ClientMetrics)).collect()
    }

    fn describe_own(
        &self,
        definition: &'static ConfigDef,
        own: &Values,
        source: Source,
    ) -> ConfigDescription {
        let mut synonyms = Vec::new();
        if let Some(value) = own.get(definition.name) {
            synonyms.push(shown(definition, definition.name, value, source));
        }
        let broker_names = definition.synonyms.iter().map(|synonym| synonym.name);
        self.add_values(definition, broker_names.clone(), &mut synonyms);
        for behind in broker_names.filter_map(|name| super::broker_def(name).ok()) {
            if let Some(default) = behind.default {
                synonyms.push(shown(definition, behind.name, &Str::from_static(default), Source::Default));
            }
        }
        ConfigDescription {
            name: Str::from_static(definition.name),
            definition,
            value: self.topic_value(definition, own),
            source: synonyms.first().map_or(Source::Default, |first| first.source),
            synonyms,
        }
    }

    /// All broker settings.
    #[must_use]
    pub fn describe_broker(&self) -> Vec<ConfigDescription> {
        let mut all: Vec<_> =
            broker_definitions().map(|definition| self.describe_broker_setting(definition)).collect();
        let layers = self.in_order();
        for (place, (source, values)) in layers.iter().enumerate() {
            let is_hidden = |name: &Str| layers[..place].iter().any(|(_, above)| above.contains_key(name));
            let set = ConfigDescription::all_set(values, *source);
            all.extend(set.filter(|one| one.has_own_name() && !is_hidden(&one.name)));
        }
        all
    }

    fn describe_broker_setting(&self, definition: &'static ConfigDef) -> ConfigDescription {
        let mut synonyms = Vec::new();
        self.add_values(definition, std::iter::once(definition.name), &mut synonyms);
        if let Some(default) = definition.default {
            synonyms.push(shown(definition, definition.name, &Str::from_static(default), Source::Default));
        }
        let first = synonyms.first();
        ConfigDescription {
            name: Str::from_static(definition.name),
            definition,
            source: first.map_or(Source::Default, |first| first.source),
            value: self.broker_value(definition).filter(|_| !definition.is_sensitive()),
            synonyms,
        }
    }

    fn add_values(
        &self,
        definition: &'static ConfigDef,
        names: impl Iterator<Item = &'static str> + Clone,
        synonyms: &mut Vec<SynonymValue>,
    ) {
        for (source, values) in self.in_order() {
            let set =
                names.clone().filter_map(|name| Some(shown(definition, name, values.get(name)?, source)));
            synonyms.extend(set);
        }
    }
}

/// The name of a listener's own setting. As in Kafka, the listener is in lower case.
fn listener_name(listener: &str, name: &str) -> String {
    format!("listener.name.{}.{name}", listener.to_lowercase())
}

fn shown(definition: &ConfigDef, name: &'static str, value: &Str, source: Source) -> SynonymValue {
    let value = (!definition.is_sensitive()).then(|| definition.normal(value));
    SynonymValue { name: Str::from_static(name), value, source }
}

fn scaled(definition: &ConfigDef, value: &Str, factor: i64) -> Option<Str> {
    if factor == 1 {
        return Some(definition.normal(value));
    }
    let number: i64 = value.trim().parse().ok()?;
    // as in Kafka, a negative retention in hours or minutes is no limit in milliseconds
    Some(Str::from(if number < 0 { -1 } else { number.saturating_mul(factor) }.to_string()))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn values(pairs: &[(&str, &str)]) -> Values {
        pairs.iter().map(|(name, value)| (Str::from(*name), Str::from(*value))).collect()
    }

    #[test]
    fn the_value_of_the_highest_precedence_is_effective() {
        let check = |topic: &[(&str, &str)],
                     broker: &[(&str, &str)],
                     all: &[(&str, &str)],
                     file: &[(&str, &str)],
                     expected: (&str, Source)| {
            let (topic, broker, all_brokers, file) =
                (values(topic), values(broker), values(all), values(file));
            let layers = Layers { broker: &broker, all_brokers: &all_brokers, file: &file };
            let all = layers.describe_topic(&topic);
            let found =
                all.iter().find(|one| one.definition.name == "retention.ms").expect("it is in the table");
            assert_eq!((found.value.as_deref(), found.source), (Some(expected.0), expected.1));
        };
        check(&[], &[], &[], &[], ("604800000", Source::Default));
        check(&[], &[], &[], &[("log.retention.hours", "1")], ("3600000", Source::File));
        check(
            &[],
            &[],
            &[],
            &[("log.retention.hours", "1"), ("log.retention.minutes", "1")],
            ("60000", Source::File),
        );
        check(&[], &[], &[], &[("log.retention.hours", "-1")], ("-1", Source::File));
        check(
            &[],
            &[],
            &[("log.retention.ms", "7")],
            &[("log.retention.hours", "1")],
            ("7", Source::AllBrokers),
        );
        check(&[], &[("log.retention.ms", "8")], &[("log.retention.ms", "7")], &[], ("8", Source::Broker));
        check(&[("retention.ms", "9")], &[("log.retention.ms", "8")], &[], &[], ("9", Source::Topic));
    }

    #[test]
    fn synonyms_are_listed_in_kafkas_order() {
        let (none, file) = (values(&[]), values(&[("log.retention.hours", "1")]));
        let layers = Layers { broker: &none, all_brokers: &none, file: &file };
        let all = layers.describe_topic(&values(&[("retention.ms", "9")]));
        let found = all.iter().find(|one| one.definition.name == "retention.ms").expect("it is in the table");
        let listed: Vec<(&str, &str, Source)> = found
            .synonyms
            .iter()
            .map(|s| (s.name.as_str(), s.value.as_deref().unwrap_or(""), s.source))
            .collect();
        assert_eq!(
            listed,
            [
                ("retention.ms", "9", Source::Topic),
                ("log.retention.hours", "1", Source::File),
                ("log.retention.hours", "168", Source::Default)
            ]
        );
    }

    #[test]
    fn every_synonym_is_a_broker_setting() {
        for definition in TOPIC.iter().chain(GROUP) {
            for synonym in definition.synonyms {
                assert!(
                    super::super::broker_def(synonym.name).is_ok(),
                    "{} of {}",
                    synonym.name,
                    definition.name
                );
            }
        }
    }

    #[test]
    fn every_setting_is_defined_once() {
        let check = |names: Vec<&str>| {
            let once: std::collections::BTreeSet<_> = names.iter().collect();
            assert_eq!(once.len(), names.len(), "{names:?}");
        };
        check(TOPIC.iter().map(|definition| definition.name).collect());
        check(broker_definitions().map(|definition| definition.name).collect());
    }

    #[test]
    fn every_default_is_valid() {
        for definition in
            TOPIC.iter().chain(GROUP).chain(broker_definitions()).filter(|definition| !definition.required)
        {
            if let Some(default) = definition.default {
                assert_eq!(definition.check(default), Ok(()), "{}", definition.name);
            }
        }
    }
}
