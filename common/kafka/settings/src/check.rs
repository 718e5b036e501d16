//! Validation of names and values of settings. Each error is one sentence that names the setting and the accepted values.

use super::{ConfigDef, Kind, Scope, Support, ValidValues, broker, topic, value::trimmed};
use std::fmt;
use thiserror::Error;

/// An invalid setting. The text is shown to users.
#[derive(Clone, Debug, Error, PartialEq, Eq)]
pub enum ConfigError {
    #[error("there is no {what} setting {name}{}", hint(what, name))]
    Unknown {
        /// "topic", "group" or "broker".
        what: &'static str,
        name: String,
    },
    /// A setting of Kafka that Klamm does not support.
    #[error("{name} is not supported: {why}")]
    NotServed { name: String, why: &'static str },
    #[error("{name} takes {takes}, not {value:?}")]
    Value {
        name: &'static str,
        takes: String,
        value: String,
        /// The text on the wire.
        refusal: String,
    },
    /// A value that Kafka supports and Klamm does not.
    #[error("{name}={value} is not supported: {why}; {}", remedy(takes))]
    ValueNotServed { name: &'static str, value: String, why: &'static str, takes: Vec<&'static str> },
    #[error(
        "Cannot update these configs dynamically: [{name}]; set it in the broker's configuration and restart it"
    )]
    ReadOnly { name: &'static str },
    /// A required setting is not in the broker's configuration file.
    #[error("{name} is missing: it takes {takes}")]
    Missing { name: &'static str, takes: String },
    /// Two settings contradict each other.
    #[error("{0}")]
    Together(String),
}

/// The values as text, such as "a or b".
pub(super) fn alternatives(values: &[&str]) -> String {
    let shown: Vec<_> =
        values.iter().map(|value| if value.is_empty() { "an empty value" } else { value }).collect();
    shown.join(" or ")
}

fn remedy(takes: &[&str]) -> String {
    if takes.is_empty() { "remove it".to_owned() } else { format!("use {}", alternatives(takes)) }
}

/// All problems of a configuration. With several, each has its own line.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ConfigErrors(pub Vec<ConfigError>);

impl std::error::Error for ConfigErrors {}

impl fmt::Display for ConfigErrors {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let [one] = self.0.as_slice() {
            return write!(f, "{one}");
        }
        write!(f, "{} problems:", self.0.len())?;
        self.0.iter().try_for_each(|error| write!(f, "\n- {error}"))
    }
}

/// Definition of the topic setting `name`.
pub fn topic_def(name: &str) -> Result<&'static ConfigDef, ConfigError> {
    find(topic::TOPIC.iter(), name, "topic")
}

/// Definition of the group setting `name`.
pub fn group_def(name: &str) -> Result<&'static ConfigDef, ConfigError> {
    find(super::GROUP.iter(), name, "group")
}

/// Definition of the setting `name` of a subscription to the metrics of clients.
pub fn client_metrics_def(name: &str) -> Result<&'static ConfigDef, ConfigError> {
    find(crate::client_metrics::CLIENT_METRICS.iter(), name, "client metrics")
}

/// Definition of the broker setting `name`, or of SETTING if the name is `listener.name.LISTENER.SETTING`.
pub fn broker_def(name: &str) -> Result<&'static ConfigDef, ConfigError> {
    if let Some((_, setting)) = listener_setting(name)
        && let Some(found) = broker::definitions().find(|one| one.per_listener && one.name == setting)
    {
        return Ok(found);
    }
    let found = find(broker::definitions(), name, "broker");
    match broker::NOT_SERVED.iter().find(|(prefix, _)| name.starts_with(prefix)) {
        Some((_, why)) if found.is_err() => Err(ConfigError::NotServed { name: name.to_owned(), why }),
        _ => found,
    }
}

/// The SASL mechanisms that can have their own values of settings.
const MECHANISMS: [&str; 5] = ["gssapi", "oauthbearer", "plain", "scram-sha-256", "scram-sha-512"];

/// The listener and the setting in `listener.name.LISTENER.SETTING` and `listener.name.LISTENER.MECHANISM.SETTING`.
pub(super) fn listener_setting(name: &str) -> Option<(&str, &str)> {
    let (listener, setting) = name.strip_prefix("listener.name.")?.split_once('.')?;
    let of_mechanism =
        MECHANISMS.iter().find_map(|mechanism| setting.strip_prefix(mechanism)?.strip_prefix('.'));
    Some((listener, of_mechanism.unwrap_or(setting)))
}

/// Returns true if a value of the undefined broker setting `name` changes nothing. `listener.name.NAME.SETTING` may
/// repeat the default of SETTING, or have any value that has no effect for the whole broker either.
pub(super) fn is_idle(name: &str, value: &str) -> bool {
    let Some((_, setting)) = listener_setting(name) else {
        let is_not_served = broker::NOT_SERVED.iter().any(|(prefix, _)| name.starts_with(prefix));
        return is_not_served && (trimmed(value).is_empty() || broker::only_tunes(name, trimmed(value)));
    };
    let is_idle = |definition: &ConfigDef| {
        let has_no_effect = definition.is_unused() || matches!(definition.support, Support::NoEffect(_));
        definition.is_default(value) || has_no_effect && definition.check(value).is_ok()
    };
    trimmed(value).is_empty() || broker::definitions().find(|one| one.name == setting).is_some_and(is_idle)
}

fn find(
    mut definitions: impl Iterator<Item = &'static ConfigDef>,
    name: &str,
    what: &'static str,
) -> Result<&'static ConfigDef, ConfigError> {
    let unknown = || ConfigError::Unknown { what, name: name.to_owned() };
    definitions.find(|definition| definition.name == name).ok_or_else(unknown)
}

/// Names a setting with a similar name. Only a message needs this search: brokers accept unknown dynamic settings, and
/// one request can have thousands.
pub(super) fn hint(what: &str, name: &str) -> String {
    const DISTANCE_MAX: usize = 3;
    let names: Vec<&str> = match what {
        "topic" => topic::TOPIC.iter().map(|definition| definition.name).collect(),
        "group" => super::GROUP.iter().map(|definition| definition.name).collect(),
        _ => broker::definitions().map(|definition| definition.name).collect(),
    };
    let letters = name.chars().count();
    let near = names.into_iter().filter(|known| known.len().abs_diff(letters) <= DISTANCE_MAX);
    let nearest = near.map(|known| (strsim::levenshtein(known, name), known)).min();
    let nearest = nearest.filter(|(distance, _)| *distance <= DISTANCE_MAX);
    nearest.map(|(_, known)| format!("; did you mean {known}?")).unwrap_or_default()
}

impl ConfigDef {
    /// Validates a value. The default is accepted for every setting, also if Klamm does not support others.
    ///
    /// # Errors
    /// [`ConfigError::Value`] or [`ConfigError::ValueNotServed`].
    pub fn check(&self, value: &str) -> Result<(), ConfigError> {
        if self.is_default(value) {
            return Ok(());
        }
        let parsed = self.parse(value)?;
        match self.support {
            Support::Only(takes, why) if !takes.iter().any(|taken| self.is_same(taken, value)) => {
                let value = if self.is_sensitive() { "[hidden]".to_owned() } else { parsed.to_string() };
                Err(ConfigError::ValueNotServed { name: self.name, value, why, takes: self.supported(takes) })
            }
            _ => Ok(()),
        }
    }

    /// Fails if the setting cannot be changed while brokers run. `name` may be that of one listener's value.
    pub fn check_dynamic(&self, name: &str) -> Result<(), ConfigError> {
        match self.scope {
            Scope::ReadOnly => Err(ConfigError::ReadOnly { name: self.name }),
            Scope::Listener if name == self.name => Err(ConfigError::Together(format!(
                "These security configs can be dynamically updated only per-listener using the listener prefix: \
                 [{name}]; use listener.name.LISTENER.{name}"
            ))),
            _ => Ok(()),
        }
    }

    /// Description of the accepted values for error messages.
    #[must_use]
    pub fn takes(&self) -> String {
        let noun = match self.kind {
            Kind::Boolean => return "true or false".to_owned(),
            Kind::Int | Kind::Short | Kind::Long => "a whole number",
            Kind::Double => "a number",
            Kind::List => "a comma-separated list",
            Kind::String | Kind::Password => "text",
            Kind::Class => "the name of a class",
        };
        let limit = match (self.kind, self.valid) {
            (Kind::Int, ValidValues::Any) => format!(" from {} to {}", i32::MIN, i32::MAX),
            (Kind::Int, ValidValues::From(low)) => format!(" from {low} to {}", i32::MAX),
            (Kind::Short, ValidValues::From(low)) => format!(" from {low} to {}", i16::MAX),
            (_, ValidValues::Any) => String::new(),
            (_, ValidValues::From(low)) => format!(" of at least {low}"),
            (_, ValidValues::Between(low, high)) => format!(" from {low} to {high}"),
            (_, ValidValues::BetweenOr(low, high, other)) => format!(" from {low} to {high}, or {other}"),
            (Kind::List, ValidValues::OneOf(texts)) => format!(" of {}", texts.join(", ")),
            (_, ValidValues::OneOf(texts) | ValidValues::OneOfAnyCase(texts)) => {
                return format!("one of {}", texts.join(", "));
            }
            (_, ValidValues::Check(_, words) | ValidValues::Normal(_, words)) => return words.to_owned(),
        };
        format!("{noun}{limit}")
    }
}

impl ConfigError {
    /// The error of the value that a listener has for a setting: it names `name` in place of the setting.
    #[must_use]
    pub(crate) fn of_listener(self, definition: &ConfigDef, name: &str) -> Self {
        if name == definition.name {
            return self;
        }
        ConfigError::Together(self.to_string().replacen(definition.name, name, 1))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn check(definition: Result<&ConfigDef, ConfigError>, value: &str, expected: &str) {
        let error = definition
            .and_then(|definition| definition.check(value))
            .map_or_else(|e| e.to_string(), |()| String::new());
        assert_eq!(error, expected);
    }

    #[test]
    fn errors_name_the_setting_and_the_accepted_values() {
        check(topic_def("retention.ms"), "-1", "");
        check(
            topic_def("retention.ms"),
            "-2",
            "retention.ms takes a whole number of at least -1, not \"-2\"",
        );
        check(
            topic_def("retention.ms"),
            "a day",
            "retention.ms takes a whole number of at least -1, not \"a day\"",
        );
        check(
            topic_def("segment.bytes"),
            "9999999999",
            "segment.bytes takes a whole number from 1048576 to 2147483647, not \"9999999999\"",
        );
        check(
            topic_def("retentoin.ms"),
            "1",
            "there is no topic setting retentoin.ms; did you mean retention.ms?",
        );
        check(topic_def("colour"), "1", "there is no topic setting colour");
        check(topic_def("cleanup.policy"), "compact, delete", "");
        check(
            topic_def("cleanup.policy"),
            "compact,none",
            "cleanup.policy takes a comma-separated list of compact, delete, not \"compact,none\"",
        );
        check(
            topic_def("min.cleanable.dirty.ratio"),
            "1.5",
            "min.cleanable.dirty.ratio takes a number from 0 to 1, not \"1.5\"",
        );
        check(topic_def("preallocate"), "yes", "preallocate takes true or false, not \"yes\"");
        check(topic_def("remote.storage.enable"), "true", "");
        check(
            topic_def("compression.type"),
            "lzma",
            "compression.type takes one of uncompressed, zstd, lz4, snappy, gzip, producer, not \"lzma\"",
        );
        check(broker_def("num.io.threads"), "16", "");
        check(
            Ok(&crate::definition::refused("secret", Kind::Password, None, ValidValues::Any, "it is new")),
            "…",
            "secret=[hidden] is not supported: it is new; remove it",
        );
        let selector = broker_def("replica.selector.class");
        check(selector.clone(), "org.apache.kafka.common.replica.RackAwareReplicaSelector", "");
        check(
            selector,
            "com.example.Mine",
            "replica.selector.class=com.example.Mine is not supported: Klamm loads no Java classes; use org.apache.kafka.common.replica.RackAwareReplicaSelector",
        );
        check(broker_def("node.idd"), "…", "there is no broker setting node.idd; did you mean node.id?");
    }
}
