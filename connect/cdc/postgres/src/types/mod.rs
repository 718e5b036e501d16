//! PostgreSQL's types as Debezium maps them. A [`Codec`] is chosen once for a column, and reads the text of its values.

mod defaults;
mod schema;
#[cfg(test)]
mod tests;
mod text;
mod time;
mod value;

pub use defaults::{declares, default_value, placeholder, zero_value};

use klamm_cdc::{Mapping, types::TimeForm};
use klamm_connect_core::carried::Cause;
use serde::Deserialize;
use std::collections::HashMap;

#[derive(Clone, Debug, Default)]
pub struct TypeOptions {
    pub mapping: Mapping,
    pub hstore_as_map: bool,
    pub interval_as_text: bool,
    /// The user has chosen a number for intervals, and so the length of a month.
    pub interval_as_number: bool,
    /// `None` without the setting. Only a header has such columns then.
    pub includes_unknown: Option<bool>,
    /// The scale of `money` in records, and in the server's `lc_monetary`.
    pub money_scale: i32,
    pub server_money_scale: i32,
    /// Stands for an unchanged TOAST value.
    pub placeholder: Vec<u8>,
}

/// A row of `pg_type`.
#[derive(Clone, Debug, Default, Deserialize)]
pub struct TypeInfo {
    pub schema: String,
    pub name: String,
    /// False for composite and range types of users, whose names mean nothing.
    pub is_base: bool,
    /// The base type of a domain, and its modifier.
    pub domain: Option<(u32, i32)>,
    pub element: Option<u32>,
    pub labels: Option<Vec<String>>,
}

pub type Types = HashMap<u32, TypeInfo>;

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Codec {
    Boolean,
    Int16,
    Int32,
    Int64,
    Float32,
    Float64,
    /// With Debezium's name for its meaning.
    Text(Option<&'static str>),
    Enum(String),
    Bytea,
    Bits(i32),
    /// With its precision and scale, if it has them.
    Numeric(Option<(i32, i32)>),
    Money,
    Date(TimeForm),
    Time(TimeForm),
    Timestamp(TimeForm),
    ZonedTime,
    /// With its decimal places.
    ZonedTimestamp(usize),
    Interval,
    Point,
    Geometry,
    Geography,
    Hstore,
    Vector,
    HalfVector,
    SparseVector,
    /// With the delimiter between its elements.
    Array(Box<Codec>, char),
    /// Its text is passed on as binary data.
    Unknown,
}

/// Why a text gives no value.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Refusal {
    /// PostgreSQL does not print this type so.
    Malformed,
    /// The field's schema has no room for it.
    Misfit(Cause),
}

/// Returns the type below all domains, and the modifier that applies to it.
pub fn base_type(types: &Types, oid: u32, modifier: i32) -> Option<(&TypeInfo, i32)> {
    let info = types.get(&oid)?;
    match info.domain {
        Some((base, own)) => base_type(types, base, modifier.max(own)),
        None => Some((info, modifier)),
    }
}

impl Codec {
    pub fn of(types: &Types, oid: u32, modifier: i32, options: &TypeOptions) -> Self {
        const WITHOUT_ARRAYS: [&str; 7] = ["money", "name", "interval", "bit", "varbit", "xml", "point"];

        let Some((info, modifier)) = base_type(types, oid, modifier) else { return Self::Unknown };
        if let Some(labels) = &info.labels {
            return Self::Enum(labels.join(","));
        }
        let Some(oid) = info.element else {
            return if info.is_base { Self::of_name(&info.name, modifier, options) } else { Self::Unknown };
        };

        let element = match types.get(&oid) {
            Some(element) if element.domain.is_none() && !WITHOUT_ARRAYS.contains(&element.name.as_str()) => {
                Self::of(types, oid, modifier, options)
            }
            _ => Self::Unknown,
        };
        let base = base_type(types, oid, modifier).map_or("", |(base, _)| &base.name);
        Self::Array(element.into(), delimiter(base))
    }

    /// For a type that the catalog has lost since. The stream has only its name, and its text loses nothing.
    pub fn of_dropped(name: &str, modifier: i32, options: &TypeOptions) -> Self {
        match Self::of_name(name, modifier, options) {
            Self::Unknown => match name.strip_prefix('_') {
                Some(name) => Self::Array(Self::of_dropped(name, modifier, options).into(), delimiter(name)),
                None => Self::Text(None),
            },
            known => known,
        }
    }

    fn of_name(name: &str, modifier: i32, options: &TypeOptions) -> Self {
        let places = usize::try_from(modifier).map_or(6, |places| places.min(6));
        let mode = options.mapping.time;

        match name {
            "bool" => Self::Boolean,
            "int2" => Self::Int16,
            "int4" => Self::Int32,
            "int8" | "oid" => Self::Int64,
            "float4" => Self::Float32,
            "float8" => Self::Float64,
            "text" | "varchar" | "bpchar" | "char" | "name" | "citext" | "isbn" | "inet" | "cidr"
            | "macaddr" | "macaddr8" | "int4range" | "int8range" | "numrange" | "daterange" | "tsrange"
            | "tstzrange" => Self::Text(None),
            "json" | "jsonb" => Self::Text(Some("data.Json")),
            "xml" => Self::Text(Some("data.Xml")),
            "uuid" => Self::Text(Some("data.Uuid")),
            "ltree" => Self::Text(Some("data.Ltree")),
            "tsvector" => Self::Text(Some("data.Tsvector")),
            "bytea" => Self::Bytea,
            "bit" | "varbit" => Self::Bits(if modifier < 1 { i32::MAX } else { modifier }),
            "numeric" => Self::Numeric(precision_and_scale(modifier)),
            "money" => Self::Money,
            "date" => Self::Date(TimeForm::of_timestamp(mode, 0)),
            "time" => Self::Time(TimeForm::of_time(mode, places)),
            "timestamp" => Self::Timestamp(TimeForm::of_timestamp(mode, places)),
            "timetz" => Self::ZonedTime,
            "timestamptz" => Self::ZonedTimestamp(places),
            "interval" => Self::Interval,
            "point" => Self::Point,
            "geometry" => Self::Geometry,
            "geography" => Self::Geography,
            "hstore" => Self::Hstore,
            "vector" => Self::Vector,
            "halfvec" => Self::HalfVector,
            "sparsevec" => Self::SparseVector,
            _ => Self::Unknown,
        }
    }

    /// True if its columns need `include.unknown.datatypes`.
    pub fn is_unknown(&self) -> bool {
        match self {
            Self::Array(element, _) => element.is_unknown(),
            other => *other == Self::Unknown,
        }
    }
}

fn delimiter(element: &str) -> char {
    match element {
        "box" => ';',
        "geometry" | "geography" => ':',
        _ => ',',
    }
}

/// The scale has 11 bits with a sign. A negative one gives whole numbers with more digits.
fn precision_and_scale(modifier: i32) -> Option<(i32, i32)> {
    let packed = modifier.checked_sub(4).filter(|packed| *packed >= 0)?;
    let scale = ((packed & 0x7ff) ^ 0x400) - 0x400;

    Some(((packed >> 16) - scale.min(0), scale.max(0)))
}
