//! Settings whose values have a type of Rust.

use crate::{Fallback, Key, Settings, Type};
use std::{marker::PhantomData, ops::Deref, time::Duration};

/// A definition for [`Settings::read`]. [`Key::typed`] makes it.
#[derive(Debug)]
pub struct Setting<T> {
    pub key: Key,
    value: PhantomData<fn() -> T>,
}

impl<T> Deref for Setting<T> {
    type Target = Key;

    fn deref(&self) -> &Key {
        &self.key
    }
}

/// The definitions from which a type can be read.
#[derive(Clone, Copy, Debug)]
pub enum Shape {
    Flag,
    /// The least and the greatest value that the type takes.
    Number(i64, i64),
    Choice,
    Text,
}

pub trait SettingValue: Sized {
    const SHAPE: Shape;
    const IS_OPTIONAL: bool = false;

    /// `key` has the shape of this type.
    fn read(settings: &Settings, key: &Key) -> Self;
}

impl Key {
    /// In a constant, it does not compile unless `T` can hold each valid value, and also the absence of one.
    #[must_use]
    pub const fn typed<T: SettingValue>(self) -> Setting<T> {
        let fits = match (T::SHAPE, self.kind) {
            (Shape::Number(least, most), Type::Int(from, to) | Type::Long(from, to)) => {
                least <= from && to <= most
            }
            (Shape::Flag, Type::Boolean)
            | (Shape::Choice, Type::Choice(_))
            | (Shape::Text, Type::String | Type::Class | Type::Password) => true,
            _ => false,
        };
        assert!(fits, "the type does not fit the definition");
        assert!(T::IS_OPTIONAL || !matches!(self.default, Fallback::None), "the type must be an Option");

        Setting { key: self, value: PhantomData }
    }
}

impl Settings {
    #[must_use]
    pub fn read<T: SettingValue>(&self, setting: &Setting<T>) -> T {
        T::read(self, &setting.key)
    }
}

impl SettingValue for bool {
    const SHAPE: Shape = Shape::Flag;

    fn read(settings: &Settings, key: &Key) -> Self {
        settings.flag(key)
    }
}

impl SettingValue for String {
    const SHAPE: Shape = Shape::Text;

    fn read(settings: &Settings, key: &Key) -> Self {
        settings.text(key).to_owned()
    }
}

/// Milliseconds. Kafka's -1 for "no limit" is [`Duration::MAX`].
impl SettingValue for Duration {
    const SHAPE: Shape = Shape::Number(-1, i64::MAX);

    fn read(settings: &Settings, key: &Key) -> Self {
        u64::try_from(settings.number(key)).map_or(Self::MAX, Self::from_millis)
    }
}

/// An empty value is none.
impl<T: SettingValue> SettingValue for Option<T> {
    const SHAPE: Shape = T::SHAPE;
    const IS_OPTIONAL: bool = true;

    fn read(settings: &Settings, key: &Key) -> Self {
        (!settings.text(key).is_empty()).then(|| T::read(settings, key))
    }
}

macro_rules! numbers {
    ($($number:ty: $most:expr),*) => {$(
        impl SettingValue for $number {
            const SHAPE: Shape = Shape::Number(<$number>::MIN as i64, $most as i64);

            fn read(settings: &Settings, key: &Key) -> Self {
                settings.number(key) as Self
            }
        }
    )*};
}

numbers!(i16: i16::MAX, u16: u16::MAX, i32: i32::MAX, i64: i64::MAX, usize: isize::MAX);

#[cfg(test)]
mod tests {
    use super::*;
    use std::panic::catch_unwind;

    const WAIT: Key = Key::new("wait", Type::Long(-1, 70_000), "5", "");
    const PORT: Key = Key::optional("port", Type::Int(0, 65535), "");

    #[test]
    fn values_have_their_types() {
        let given = Settings::from([("wait", "-1"), ("port", " 80 ")]);
        assert_eq!(given.read::<Duration>(&WAIT.typed()), Duration::MAX);
        assert_eq!(given.read::<Option<u16>>(&PORT.typed()), Some(80));

        assert_eq!(Settings::default().read::<Duration>(&WAIT.typed()), Duration::from_millis(5));
        assert_eq!(Settings::default().read::<Option<u16>>(&PORT.typed()), None);
    }

    #[test]
    fn a_type_that_cannot_hold_each_value_is_refused() {
        assert!(catch_unwind(|| WAIT.typed::<bool>()).is_err());
        assert!(catch_unwind(|| WAIT.typed::<i16>()).is_err());
        assert!(catch_unwind(|| WAIT.typed::<usize>()).is_err());
        assert!(catch_unwind(|| PORT.typed::<u16>()).is_err());
    }
}
