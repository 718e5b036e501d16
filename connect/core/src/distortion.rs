//! The values that a converter or an SMT changes although no setting asks for it, as Java's classes do.

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Distortion {
    SubMillisecond,
    MisreadTime,
    UndeclaredField,
    InexactFloat,
    Overflow,
    ReplacedCharacter,
    NullAsZero,
}

impl Distortion {
    pub const ALL: [Self; 7] = [
        Self::SubMillisecond,
        Self::MisreadTime,
        Self::UndeclaredField,
        Self::InexactFloat,
        Self::Overflow,
        Self::ReplacedCharacter,
        Self::NullAsZero,
    ];

    /// The name in metrics, and in `klamm.accept.changed.values`.
    #[must_use]
    pub fn cause(self) -> &'static str {
        match self {
            Self::SubMillisecond => "sub-millisecond",
            Self::MisreadTime => "misread-time",
            Self::UndeclaredField => "undeclared-field",
            Self::InexactFloat => "inexact-float",
            Self::Overflow => "overflow",
            Self::ReplacedCharacter => "replaced-character",
            Self::NullAsZero => "null-as-zero",
        }
    }

    #[must_use]
    pub fn remedy(self) -> &'static str {
        match self {
            Self::SubMillisecond => {
                "Connect's times have only milliseconds. Keep the field as a number or a string, or add \
                 sub-millisecond to klamm.accept.changed.values."
            }
            Self::MisreadTime => {
                "The format of TimestampConverter does not fit the text. S counts milliseconds, so .123456 is two \
                 minutes; hh reads 12 as 0; text after the format is ignored; and 30 February is in March. Correct \
                 the format, keep the field as a string, or add misread-time to klamm.accept.changed.values."
            }
            Self::UndeclaredField => {
                "The converter drops fields that the schema does not list. Add them to the schema, or add \
                 undeclared-field to klamm.accept.changed.values."
            }
            Self::InexactFloat => {
                "The numbers have more digits than a float holds. Use a decimal or a string, or add inexact-float \
                 to klamm.accept.changed.values."
            }
            Self::Overflow => {
                "The values do not fit the type of the converter or of Cast, and became other ones. Use a wider \
                 type or a string, or add overflow to klamm.accept.changed.values."
            }
            Self::ReplacedCharacter => {
                "The text does not fit the converter's encoding, and got replacement characters. Correct the \
                 encoding, send bytes, or add replaced-character to klamm.accept.changed.values."
            }
            Self::NullAsZero => {
                "Protobuf readers get 0 or an empty value instead of null. Set \
                 value.converter.optional.for.nullables=true to keep null, or to false to accept this."
            }
        }
    }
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
