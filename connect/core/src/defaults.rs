//! Java's converters, SMTs and sinks replace null by the default of its field. Here only keys do so unasked.

use crate::{Key, Schema, Settings, Type, Value};

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Defaults {
    Always,
    /// Only where null cannot be meant: in a required field, and for an absent member.
    #[default]
    WhereMissing,
    Never,
}

impl Defaults {
    pub const KEY: Key = Key::optional(
        "replace.null.with.default",
        Type::Boolean,
        "With true, the default of a field's schema replaces null, as in Java. Without it, null stays null.",
    );

    /// A key keeps Java's bytes, because they select its partition.
    #[must_use]
    pub fn of(settings: &Settings, is_key: bool) -> Self {
        match settings.get(&Self::KEY).filter(|given| !given.is_empty()) {
            Some(_) if settings.flag(&Self::KEY) => Self::Always,
            Some(_) => Self::Never,
            None if is_key => Self::Always,
            None => Self::WhereMissing,
        }
    }

    /// The value that stands for null in a field, if any.
    #[must_use]
    pub fn for_null(self, schema: &Schema) -> Option<&Value> {
        let applies = self == Self::Always || (self == Self::WhereMissing && !schema.optional);
        schema.default.as_ref().filter(|_| applies)
    }

    #[must_use]
    pub fn apply<'a>(self, schema: &'a Schema, value: &'a Value) -> &'a Value {
        self.for_null(schema).filter(|_| value.is_null()).unwrap_or(value)
    }
}
