//! The text of a hidden setting is a list of fields with commas between them.

use klamm_types::{BrokerEpoch, BrokerId, LeaderEpoch, Offset, PartitionIndex, Str, TopicId, Uuid, Wall};
use std::collections::BTreeMap;

pub type Fields<'a> = std::str::Split<'a, char>;

pub trait Value: Sized {
    /// `None` if the fields are malformed.
    fn read(fields: &mut Fields<'_>) -> Option<Self>;

    fn text(&self) -> String;

    /// Ignores further fields, which a later version may add.
    fn from_text(text: &str) -> Option<Self> {
        Self::read(&mut text.split(','))
    }
}

/// Implements [`Value`] for structs. The order of the fields here is the stored format.
macro_rules! fields {
    ($($name:ident { $($field:ident),+ })+) => {$(
        impl $crate::decide::hidden::Value for $name {
            fn read(fields: &mut $crate::decide::hidden::Fields<'_>) -> Option<Self> {
                Some(Self { $($field: $crate::decide::hidden::Value::read(fields)?),+ })
            }

            fn text(&self) -> String {
                [$($crate::decide::hidden::Value::text(&self.$field)),+].join(",")
            }
        }
    )+};
}
pub(crate) use fields;

macro_rules! single_field {
    ($($name:ty),+) => {$(
        impl Value for $name {
            fn read(fields: &mut Fields<'_>) -> Option<Self> {
                fields.next()?.parse().ok()
            }

            fn text(&self) -> String {
                self.to_string()
            }
        }
    )+};
}
single_field!(bool, u8, i16, u32, u64, i64, usize, String, Uuid);

macro_rules! newtypes {
    ($($name:ty),+) => {$(
        impl Value for $name {
            fn read(fields: &mut Fields<'_>) -> Option<Self> {
                fields.next()?.parse().ok().map(Self)
            }

            fn text(&self) -> String {
                self.0.to_string()
            }
        }
    )+};
}
newtypes!(BrokerEpoch, BrokerId, LeaderEpoch, Offset, PartitionIndex, TopicId, Wall);

/// Any text. It takes all remaining fields.
impl Value for Str {
    fn read(fields: &mut Fields<'_>) -> Option<Self> {
        let rest: Vec<_> = fields.collect();
        (!rest.is_empty()).then(|| rest.join(",").into())
    }

    fn text(&self) -> String {
        self.to_string()
    }
}

impl<A: Value, B: Value> Value for (A, B) {
    fn read(fields: &mut Fields<'_>) -> Option<Self> {
        Some((A::read(fields)?, B::read(fields)?))
    }

    fn text(&self) -> String {
        format!("{},{}", self.0.text(), self.1.text())
    }
}

impl<T: Value> Value for Vec<T> {
    fn read(fields: &mut Fields<'_>) -> Option<Self> {
        fields.map(T::from_text).collect()
    }

    fn text(&self) -> String {
        self.iter().map(T::text).collect::<Vec<_>>().join(",")
    }
}

/// `key=value,key=value`
impl<K: Value + Ord, V: Value> Value for BTreeMap<K, V> {
    fn read(fields: &mut Fields<'_>) -> Option<Self> {
        let entry = |field: &str| {
            let (key, value) = field.split_once('=')?;
            K::from_text(key).zip(V::from_text(value))
        };
        fields.filter(|field| !field.is_empty()).map(entry).collect()
    }

    fn text(&self) -> String {
        self.iter()
            .map(|(key, value)| format!("{}={}", key.text(), value.text()))
            .collect::<Vec<_>>()
            .join(",")
    }
}
