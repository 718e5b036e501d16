//! The topics that are copied, and those that hold the offsets of connectors.

use klamm_metadata::decide::{METADATA_TOPIC, is_hidden};
use klamm_pattern::{Pattern, Profile, Refusal};
use klamm_settings::{Key, Settings, elements, keys};
use klamm_types::Str;

/// The brokers of Apache Kafka and Amazon MSK write to these, so no promotion would see them stand still.
const OF_BROKERS: [&str; 2] = ["__remote_log_metadata", "__amazon_msk_canary"];

/// Each connector of MSK Connect has such a topic.
const MSK_CONNECTOR_OFFSETS: &str = "__amazon_msk_connect_offsets_";

/// The workers of `klamm up` keep a copy of their offsets in this topic.
const LOCAL_CONNECTOR_OFFSETS: &str = "_klamm-connect-offsets";

#[derive(Clone, Debug, thiserror::Error)]
#[error("{setting}: {pattern}: {source}")]
pub struct BadPattern {
    setting: &'static str,
    pattern: String,
    source: Refusal,
}

#[derive(Clone, Debug, Default)]
pub struct Selection {
    excluded: Vec<Pattern>,
    connector_offsets: Vec<Pattern>,
}

impl Selection {
    /// # Errors
    /// A regular expression is invalid.
    pub fn of(settings: &Settings) -> Result<Self, BadPattern> {
        Ok(Self {
            excluded: patterns(settings, keys::KLAMM_STANDBY_EXCLUDE_TOPICS)?,
            connector_offsets: patterns(settings, keys::KLAMM_STANDBY_CONNECTOR_OFFSETS_TOPICS)?,
        })
    }

    /// The `_` of an offsets topic only keeps it out of the tenants' prefixes, so patterns do not see it. Then `_.*`
    /// loses no offsets, and `shop\..*` leaves out those of `shop.` together with the records that they stand for.
    #[must_use]
    pub fn excludes(&self, topic: &str) -> bool {
        let name = topic.strip_prefix('_').filter(|_| self.holds(topic)).unwrap_or(topic);

        is_hidden(topic)
            || topic == METADATA_TOPIC
            || OF_BROKERS.iter().any(|prefix| topic.starts_with(prefix))
            || matches(&self.excluded, name)
    }

    /// Returns true if the batches of the topic wait behind the barrier.
    #[must_use]
    pub fn holds(&self, topic: &str) -> bool {
        topic == LOCAL_CONNECTOR_OFFSETS
            || topic.starts_with(MSK_CONNECTOR_OFFSETS)
            || matches(&self.connector_offsets, topic)
    }
}

/// Returns true if `klamm.standby.groups` has this group. An invalid expression matches none.
#[must_use]
pub fn allows_group(setting: &str, group: &str) -> bool {
    let valid = elements(setting).filter_map(|text| Pattern::new(text, Profile::BROKER).ok());
    matches(&Vec::from_iter(valid), group)
}

fn patterns(settings: &Settings, key: Key<Str>) -> Result<Vec<Pattern>, BadPattern> {
    let setting = key.name;
    let compile = |text: &str| {
        Pattern::new(text, Profile::BROKER).map_err(|source| BadPattern {
            setting,
            pattern: text.to_owned(),
            source,
        })
    };
    elements(&settings.read(key)).map(compile).collect()
}

/// A search that exceeds its limit has the topic copied as an ordinary one.
fn matches(patterns: &[Pattern], topic: &str) -> bool {
    patterns.iter().any(|pattern| matches!(pattern.matches(topic), Ok(true)))
}
