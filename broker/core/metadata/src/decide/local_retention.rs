//! Kafka's rules for the local retention of a tiered topic (KIP-405, KIP-950). They apply to the effective values.

use klamm_settings::{Layers, TopicSettings, Values};

const UNLIMITED: i64 = -1;
const SAME_AS_WHOLE: i64 = -2;

/// The retention of a topic without settings of its own.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RetentionDefaults {
    ms: Limits,
    bytes: Limits,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Limits {
    local: i64,
    whole: i64,
}

impl RetentionDefaults {
    pub const UNLIMITED: Self = {
        let limits = Limits { local: SAME_AS_WHOLE, whole: UNLIMITED };
        Self { ms: limits, bytes: limits }
    };

    #[must_use]
    pub fn of(layers: Layers<'_>) -> Self {
        let topic = TopicSettings::of(&Values::new(), layers);
        Self {
            ms: Limits { local: topic.local_retention_ms, whole: topic.retention_ms },
            bytes: Limits { local: topic.local_retention_bytes, whole: topic.retention_bytes },
        }
    }

    /// Returns a contradiction in `values`, unless the tiered topic has the same one in `stored`. An earlier version
    /// or other defaults may have allowed that, and it must not block changes of other settings.
    pub(super) fn new_contradiction(self, stored: Option<&Values>, values: &Values) -> Option<String> {
        [("retention.ms", self.ms), ("retention.bytes", self.bytes)].into_iter().find_map(
            |(name, defaults)| {
                let known = stored.and_then(|stored| contradiction(name, defaults, stored));
                contradiction(name, defaults, values).filter(|found| Some(found) != known.as_ref())
            },
        )
    }
}

fn contradiction(name: &str, defaults: Limits, values: &Values) -> Option<String> {
    let number = |name: &str| values.get(name)?.trim().parse::<i64>().ok();
    let local = number(&format!("local.{name}")).unwrap_or(defaults.local);
    let whole = number(name).unwrap_or(defaults.whole);

    if whole >= 0 && (local == UNLIMITED || local > whole) {
        let reason = match local {
            UNLIMITED => format!("Value must not be -1 as {name} value is set as {whole}."),
            _ => format!("Value must not be more than {name} property value: {whole}"),
        };
        return Some(format!("Invalid value {local} for configuration local.{name}: {reason}"));
    }
    let is_paused = super::bucket::is_on(values, "remote.log.copy.disable");
    (is_paused && local != SAME_AS_WHOLE && local != whole).then(|| {
        format!(
            "When `remote.log.copy.disable` is set to true, the `local.{name}` and `{name}` must be set to the \
             identical value because there will be no more logs copied to the remote storage. local.{name} is \
             {local}: set it to -2."
        )
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn values(text: &str) -> Values {
        text.split(' ')
            .filter_map(|pair| pair.split_once('='))
            .map(|(name, value)| (name.into(), value.into()))
            .collect()
    }

    #[test]
    fn new_settings_are_compared_with_the_defaults_and_stored_ones_stay() {
        let paused = "remote.log.copy.disable=true local.retention.bytes=1";
        for (file, stored, new, is_accepted) in [
            ("", None, "local.retention.ms=604800000", true),
            ("", None, "local.retention.ms=604800001", false),
            ("", None, "local.retention.ms=-1", false),
            ("", None, "local.retention.ms=-1 retention.ms=-1", true),
            ("log.retention.hours=-1", None, "local.retention.ms=-1", true),
            ("log.local.retention.bytes=9", None, "retention.bytes=8", false),
            ("", None, "remote.log.copy.disable=true", true),
            ("log.retention.bytes=1", None, paused, true),
            ("", Some("local.retention.bytes=1"), paused, false),
            ("", Some(paused), paused, true),
            ("", Some("local.retention.ms=-1"), "local.retention.ms=-1 segment.ms=5", true),
            ("", Some("local.retention.ms=-1"), "local.retention.ms=-1 retention.ms=5", false),
        ] {
            let none = &Values::new();
            let defaults =
                RetentionDefaults::of(Layers { broker: none, all_brokers: none, file: &values(file) });
            let found = defaults.new_contradiction(stored.map(values).as_ref(), &values(new));
            assert_eq!(found.is_none(), is_accepted, "{file}; {stored:?}; {new}: {found:?}");
        }
    }
}
