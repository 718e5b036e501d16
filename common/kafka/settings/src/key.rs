//! Typed reads of broker settings. [`crate::keys`] is generated from the table of definitions, so a misspelled name or a
//! wrong type does not compile, and each default stands only in the table.

use crate::{Layers, Settings, broker_def};
use klamm_types::Str;
use std::{marker::PhantomData, time::Duration};

/// A broker setting whose value has the type `T`. The type is an `Option` if the default is null.
pub struct Key<T> {
    pub name: &'static str,
    default: Option<&'static str>,
    value: PhantomData<fn() -> T>,
}

impl<T> Clone for Key<T> {
    fn clone(&self) -> Self {
        *self
    }
}

impl<T> Copy for Key<T> {}

impl<T: FromSetting> Key<T> {
    pub(crate) const fn new(name: &'static str, default: Option<&'static str>) -> Self {
        Self { name, default, value: PhantomData }
    }

    /// The value of a text. Without one, and for one that is not of the type, it is the default: another version of Kafka
    /// may have written the value, and Kafka accepts negative numbers for some sizes and times.
    ///
    /// # Panics
    /// Never: a test reads each default.
    #[must_use]
    pub fn or_default(self, text: Option<Str>) -> T {
        let value = text.and_then(|text| T::parse(Some(text)));
        value.or_else(|| T::parse(self.default.map(Str::from_static))).expect("the default is of the type")
    }
}

/// The type of a setting's value.
pub trait FromSetting: Sized {
    /// Converts a value in its normal form, or null. Returns `None` if it is not of this type.
    fn parse(text: Option<Str>) -> Option<Self>;
}

macro_rules! from_str {
    ($($kind:ty),*) => {$(
        impl FromSetting for $kind {
            fn parse(text: Option<Str>) -> Option<Self> {
                text?.parse().ok()
            }
        }
    )*};
}
from_str!(bool, i16, i32, i64, u16, u32, u64, f64);

impl FromSetting for Str {
    fn parse(text: Option<Str>) -> Option<Self> {
        text
    }
}

/// Milliseconds.
impl FromSetting for Duration {
    fn parse(text: Option<Str>) -> Option<Self> {
        u64::parse(text).map(Duration::from_millis)
    }
}

impl<T: FromSetting> FromSetting for Option<T> {
    fn parse(text: Option<Str>) -> Option<Self> {
        Some(T::parse(text))
    }
}

impl Layers<'_> {
    /// The effective value of a broker setting.
    #[must_use]
    pub fn read<T: FromSetting>(&self, key: Key<T>) -> T {
        let set =
            [self.broker, self.all_brokers, self.file].into_iter().find_map(|values| values.get(key.name));
        key.or_default(set.and_then(|value| Some(broker_def(key.name).ok()?.normal(value))))
    }
}

impl Settings {
    /// The value of a setting in the file, or its default.
    #[must_use]
    pub fn read<T: FromSetting>(&self, key: Key<T>) -> T {
        key.or_default(self.values().get(key.name).cloned())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Values, keys};

    #[test]
    fn every_default_is_of_its_type() {
        keys::read_all(&Settings::default());
    }

    #[test]
    fn values_are_read_in_their_type() {
        let file = [
            ("node.id", "7"),
            ("num.partitions", " 12 "),
            ("delete.topic.enable", "False "),
            ("broker.rack", "a"),
        ];
        let settings = Settings::new(file).expect("they are valid");
        assert_eq!(settings.read(keys::NUM_PARTITIONS), 12);
        assert!(!settings.read(keys::DELETE_TOPIC_ENABLE) && settings.read(keys::AUTO_CREATE_TOPICS_ENABLE));
        assert_eq!(settings.read(keys::BROKER_RACK).as_deref(), Some("a"));
        assert_eq!(settings.read(keys::LOG_RETENTION_MS), None);
        assert_eq!(settings.read(keys::REPLICA_LAG_TIME_MAX_MS), Duration::from_secs(30));
    }

    #[test]
    fn a_dynamic_value_applies_unless_it_is_not_of_the_type() {
        let values = |value: &str| Values::from([(keys::LOG_CLEANER_THREADS.name.into(), value.into())]);
        let check = |dynamic, expected| {
            let layers = Layers { broker: &Values::new(), all_brokers: &values(dynamic), file: &values("2") };
            assert_eq!(layers.read(keys::LOG_CLEANER_THREADS), expected);
        };
        check(" 3", 3);
        check("many", 1);
    }
}
