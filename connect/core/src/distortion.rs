//! The ways in which Java's classes change a value although no setting asks for it. Here each needs consent.

use crate::{DataError, Settings, common};

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Distortion {
    MisreadTime,
    UndeclaredField,
    InexactFloat,
    Overflow,
    ReplacedCharacter,
    NullAsZero,
    Rounded,
    OtherRow,
}

impl Distortion {
    pub const ALL: [Self; 8] = [
        Self::MisreadTime,
        Self::UndeclaredField,
        Self::InexactFloat,
        Self::Overflow,
        Self::ReplacedCharacter,
        Self::NullAsZero,
        Self::Rounded,
        Self::OtherRow,
    ];

    /// The name in metrics, in headers, and in `klamm.accept.changed.values`.
    #[must_use]
    pub fn cause(self) -> &'static str {
        match self {
            Self::MisreadTime => "misread-time",
            Self::UndeclaredField => "undeclared-field",
            Self::InexactFloat => "inexact-float",
            Self::Overflow => "overflow",
            Self::ReplacedCharacter => "replaced-character",
            Self::NullAsZero => "null-as-zero",
            Self::Rounded => "rounded",
            Self::OtherRow => "other-row",
        }
    }

    #[must_use]
    pub fn remedy(self) -> &'static str {
        match self {
            Self::MisreadTime => {
                "The text does not fit the format of TimestampConverter, or its date does not exist. Correct the \
                 format, keep the field as a string, or add misread-time to klamm.accept.changed.values."
            }
            Self::UndeclaredField => {
                "The converter's schema does not list the field. Add it to the schema, or add undeclared-field to \
                 klamm.accept.changed.values."
            }
            Self::InexactFloat => {
                "The number has more digits than a float holds. Use a decimal or a string, or add inexact-float to \
                 klamm.accept.changed.values."
            }
            Self::Overflow => {
                "The value is outside of the field's type. Use a wider type or a string, or add overflow to \
                 klamm.accept.changed.values."
            }
            Self::ReplacedCharacter => {
                "The text does not fit the converter's encoding. Correct the encoding, send bytes, or add \
                 replaced-character to klamm.accept.changed.values."
            }
            Self::NullAsZero => {
                "The Protobuf field has 0 or an empty value instead of null. Make it optional, use another format, \
                 or add null-as-zero to klamm.accept.changed.values."
            }
            Self::Rounded => {
                "The column cannot hold all digits. Widen it, or add rounded to klamm.accept.changed.values."
            }
            Self::OtherRow => {
                "An upsert must find its row by its own key. Correct the table's unique keys or pk.fields, delete a \
                 stale row, or add other-row to klamm.accept.changed.values."
            }
        }
    }

    /// The path of a whole key or value is empty.
    #[must_use]
    pub fn refusal(self, path: &str) -> DataError {
        let field = if path.is_empty() { String::new() } else { format!("field {path}: ") };
        DataError(format!("{field}it would not arrive exactly. {}", self.remedy()))
    }

    #[must_use]
    pub fn is_accepted(self, connector: &Settings) -> bool {
        connector.list(&common::ACCEPTED_CHANGES).contains(&self.cause())
    }

    #[must_use]
    pub fn accepted(connector: &Settings) -> Vec<Self> {
        Self::ALL.into_iter().filter(|one| one.is_accepted(connector)).collect()
    }
}

/// Returns the settings of a connector without those that bring back a changed value of Java's. Keys keep their bytes.
#[must_use]
pub fn without_changes(connector: &Settings) -> Settings {
    let changes_values = |name: &str, value: &str| match name {
        "bigint.unsigned.handling.mode" => value.eq_ignore_ascii_case("long"),
        "interval.handling.mode" => value.eq_ignore_ascii_case("numeric"),
        "event.converting.failure.handling.mode" => true,
        _ if name.ends_with("replace.null.with.default") => {
            value.eq_ignore_ascii_case("true") && !name.starts_with("key.converter.")
        }
        _ => name == common::ACCEPTED_CHANGES.name,
    };

    let mut exact = connector.clone();
    exact.0.retain(|name, value| !changes_values(name, value.trim()));
    exact
}

/// Those of one record, each with the path of its field. The path of the whole value is empty.
#[derive(Debug, Default)]
pub struct Distortions(pub Vec<(Distortion, String)>);

impl Distortions {
    pub fn add(&mut self, distortion: Distortion, field: &str) {
        self.0.push((distortion, field.to_owned()));
    }

    /// For the value that is being converted.
    pub fn add_if(&mut self, is_changed: bool, distortion: Distortion) {
        if is_changed {
            self.add(distortion, "");
        }
    }

    /// Puts `field` before the paths that `convert` adds.
    pub fn within<T>(&mut self, field: &str, convert: impl FnOnce(&mut Self) -> T) -> T {
        let before = self.0.len();
        let converted = convert(self);

        for (_, path) in &mut self.0[before..] {
            *path = if path.is_empty() { field.to_owned() } else { format!("{field}.{path}") };
        }
        converted
    }
}
