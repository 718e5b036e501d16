//! A value of any format, without a loss.

use base64::{Engine, prelude::BASE64_STANDARD};
use klamm_connect_core::{
    Value, java,
    logical::{Unit, iso},
};
use klamm_registry_formats::json::quote;
use std::{borrow::Cow, fmt};

pub type Member<'a> = (Cow<'a, str>, Datum<'a>);

#[derive(Clone, Debug, Default, PartialEq)]
pub enum Datum<'a> {
    #[default]
    Null,
    Boolean(bool),
    Long(i64),
    Float(f32),
    Double(f64),
    /// A number of JSON that is no long, as it was written.
    Number(Cow<'a, str>),
    /// A number that its schema calls a decimal, in JSON's syntax.
    Decimal(String),
    Text(Cow<'a, str>),
    Bytes(Cow<'a, [u8]>),
    /// Days since 1970.
    Date(i64),
    /// Nanoseconds since midnight.
    Time(i128),
    /// Nanoseconds since 1970.
    Timestamp(i128),
    List(Vec<Self>),
    /// A struct, or a map whose keys are text.
    Object(Vec<Member<'a>>),
    Map(Vec<(Self, Self)>),
    /// The value of a union, with the name of its branch.
    Branch(Box<Member<'a>>),
    /// A value of a logical type, and its plain form for a column that has the plain type (docs/internals/connect.md).
    Logical {
        meant: Box<Self>,
        plain: Box<Self>,
    },
}

impl<'a> Datum<'a> {
    #[must_use]
    pub fn of(value: &'a Value) -> Self {
        match value {
            Value::Null => Self::Null,
            Value::Boolean(flag) => Self::Boolean(*flag),
            Value::Int8(number) => Self::Long((*number).into()),
            Value::Int16(number) => Self::Long((*number).into()),
            Value::Int32(number) => Self::Long((*number).into()),
            Value::Int64(number) => Self::Long(*number),
            Value::Float32(number) => Self::Float(*number),
            Value::Float64(number) => Self::Double(*number),
            Value::String(text) => Self::Text(text.into()),
            Value::Bytes(bytes) => Self::Bytes(bytes[..].into()),
            Value::Decimal(number) => Self::Decimal(java::decimal(number)),
            Value::Date(days) => Self::Date((*days).into()),
            Value::Time(millis) => Self::Time(i128::from(*millis) * Unit::Millis.nanos()),
            Value::Timestamp(millis) => Self::Timestamp(i128::from(*millis) * Unit::Millis.nanos()),
            Value::Array(items) => Self::List(items.iter().map(Self::of).collect()),
            Value::Map(entries) => {
                Self::map(entries.iter().map(|(key, one)| (Self::of(key), Self::of(one))).collect())
            }
            Value::Struct(fields) => Self::Object(
                fields.iter().map(|(field, one)| (field.name.as_str().into(), Self::of(one))).collect(),
            ),
        }
    }

    #[must_use]
    pub fn map(entries: Vec<(Self, Self)>) -> Self {
        if !entries.iter().all(|(key, _)| matches!(key, Self::Text(_))) {
            return Self::Map(entries);
        }
        Self::Object(entries.into_iter().map(|(key, value)| (key.to_name(), value)).collect())
    }

    /// `unscaled` is in two's complement, with the highest byte first.
    #[must_use]
    pub fn decimal(unscaled: &[u8], scale: i32) -> Option<Self> {
        let Value::Decimal(number) = java::decimal_from_bytes(unscaled, scale).ok()? else { return None };
        Some(Self::Decimal(java::decimal(&number)))
    }

    #[must_use]
    pub fn is_null(&self) -> bool {
        matches!(self, Self::Null)
    }

    /// Empty unless it is an object.
    #[must_use]
    pub fn members(&self) -> &[Member<'a>] {
        if let Self::Object(members) = self { members } else { &[] }
    }

    #[must_use]
    pub fn get(&self, name: &str) -> Option<&Self> {
        self.members().iter().rfind(|member| member.0 == name).map(|member| &member.1)
    }

    /// Returns a member, and leaves null in its place.
    pub fn take(&mut self, name: &str) -> Option<Self> {
        let Self::Object(members) = self else { return None };
        members.iter_mut().rfind(|member| member.0 == name).map(|member| std::mem::take(&mut member.1))
    }

    /// Returns a member that is text.
    #[must_use]
    pub fn text(&self, name: &str) -> Option<&str> {
        if let Self::Text(text) = self.get(name)? { Some(text) } else { None }
    }

    /// Returns a member that is a long.
    #[must_use]
    pub fn long(&self, name: &str) -> Option<i64> {
        if let Self::Long(number) = self.get(name)? { Some(*number) } else { None }
    }

    /// The name that a key of a map has in JSON.
    #[must_use]
    pub fn to_name(&self) -> Cow<'a, str> {
        match self {
            Self::Text(text) => text.clone(),
            other => other.to_string().into(),
        }
    }
}

/// Prints JSON. Bytes are in base64, and times in ISO 8601.
impl fmt::Display for Datum<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Null => f.write_str("null"),
            Self::Boolean(flag) => write!(f, "{flag}"),
            Self::Long(number) => write!(f, "{number}"),
            Self::Float(number) => Self::Double((*number).into()).fmt(f),
            Self::Double(number) if number.is_finite() => write!(f, "{number:?}"),
            Self::Double(number) => write!(f, "\"{}\"", java::float(*number)),
            Self::Number(digits) => f.write_str(digits),
            Self::Decimal(digits) => f.write_str(digits),
            Self::Text(text) => f.write_str(&quote(text)),
            Self::Bytes(bytes) => write!(f, "\"{}\"", BASE64_STANDARD.encode(bytes)),
            Self::Date(days) => write!(f, "\"{}\"", iso::format_date(*days)),
            Self::Time(nanos) => write!(f, "\"{}\"", iso::format_time(*nanos)),
            Self::Timestamp(nanos) => write!(f, "\"{}Z\"", iso::format_timestamp(*nanos, 'T')),
            Self::List(items) => {
                f.write_str("[")?;
                for (at, item) in items.iter().enumerate() {
                    write!(f, "{}{item}", if at > 0 { "," } else { "" })?;
                }
                f.write_str("]")
            }
            Self::Object(members) => write_object(f, members.iter().map(|(name, value)| (name, value))),
            Self::Map(entries) => write_object(f, entries.iter().map(|(key, value)| (key.to_name(), value))),
            Self::Branch(branch) => write_object(f, std::iter::once((&branch.0, &branch.1))),
            Self::Logical { meant, .. } => meant.fmt(f),
        }
    }
}

fn write_object(
    f: &mut fmt::Formatter<'_>,
    members: impl Iterator<Item = (impl AsRef<str>, impl fmt::Display)>,
) -> fmt::Result {
    f.write_str("{")?;
    for (at, (name, value)) in members.enumerate() {
        write!(f, "{}{}:{value}", if at > 0 { "," } else { "" }, quote(name.as_ref()))?;
    }
    f.write_str("}")
}
