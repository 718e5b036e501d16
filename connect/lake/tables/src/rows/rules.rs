//! What the user has set for the columns of a table.

use super::misfits::MISMATCH;
use klamm_connect_columns::Primitive;
use klamm_connect_core::{Key, Problem, Settings, Type, common, evolution::REVIEWED};
use std::collections::BTreeMap;

pub const TYPES: Key = Key::optional(
    "table.column.types",
    Type::String,
    "Fixed types, such as `price:decimal(12,4),order.labels:map`. The table is rewritten for an existing column.",
);
pub const RENAMES: Key = Key::optional(
    "table.column.renames",
    Type::String,
    "Renamed fields, such as `qty:quantity`. The column gets the new name, and takes the values of both.",
);
pub const LOWERCASE: Key = Key::new(
    "table.column.lowercase",
    Type::Boolean,
    "false",
    "Gives all columns lowercase names, as Athena needs them in S3 Tables. Existing columns are renamed.",
);

const NAMES: [(&str, Primitive); 10] = [
    ("boolean", Primitive::Boolean),
    ("int", Primitive::Int),
    ("long", Primitive::Long),
    ("float", Primitive::Float),
    ("double", Primitive::Double),
    ("date", Primitive::Date),
    ("timestamp", Primitive::LocalTimestamp),
    ("timestamptz", Primitive::Instant),
    ("string", Primitive::String),
    ("binary", Primitive::Binary),
];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FixedType {
    Scalar(Primitive),
    Map,
}

#[derive(Default)]
pub struct ColumnRules {
    /// By the path of the column, in lower case.
    pub types: BTreeMap<String, FixedType>,
    /// The new names, by the former path.
    pub renames: BTreeMap<String, String>,
    pub is_lowercase: bool,
    pub reviewed_ms: i64,
    /// A value that its column cannot hold gives a null cell, and the column keeps its type.
    pub accepts_mismatches: bool,
}

impl ColumnRules {
    pub fn new(settings: &Settings) -> Result<Self, Problem> {
        let mut rules = Self {
            is_lowercase: settings.flag(&LOWERCASE),
            reviewed_ms: settings.number(&REVIEWED),
            accepts_mismatches: settings.list(&common::ACCEPTED_CHANGES).contains(&MISMATCH.cause),
            ..Self::default()
        };

        for (path, name) in pairs(settings, &TYPES)? {
            let known = NAMES.map(|known| known.0).join(", ");
            let unknown =
                format!("has the unknown type `{name}`. Use {known}, decimal(P,S) up to 38 digits, or map.");
            let kind = parse_type(&name.to_lowercase()).ok_or_else(|| Problem::error(TYPES.name, unknown))?;
            rules.types.insert(path.to_lowercase(), kind);
        }

        let renames = pairs(settings, &RENAMES)?;
        for (path, name) in &renames {
            let is_chain = renames.iter().any(|(former, _)| former.eq_ignore_ascii_case(name));
            if is_chain || name.contains('.') || name.starts_with("_kafka_") {
                let why =
                    format!("needs the final name of `{path}`, without its parent and without `_kafka_`");
                return Err(Problem::error(RENAMES.name, why));
            }
            rules.renames.insert((*path).to_owned(), (*name).to_owned());
        }
        Ok(rules)
    }

    /// Returns the spelling of a column's name. Fields find their columns in any case.
    pub fn spell(&self, name: &str) -> String {
        if self.is_lowercase { name.to_lowercase() } else { name.to_owned() }
    }

    pub fn fixed_type(&self, path: &str) -> Option<FixedType> {
        self.types.get(&path.to_lowercase()).copied()
    }

    /// Returns the former and the new names of the renamed fields below `parent`.
    pub fn renames_in<'a>(&'a self, parent: &'a str) -> impl Iterator<Item = (&'a str, &'a str)> {
        self.renames.iter().filter_map(move |(path, new)| {
            let (above, former) = path.rsplit_once('.').unwrap_or(("", path));
            above.eq_ignore_ascii_case(parent).then_some((former, new.as_str()))
        })
    }
}

/// A comma between parentheses belongs to its item.
fn pairs<'a>(settings: &'a Settings, key: &Key) -> Result<Vec<(&'a str, &'a str)>, Problem> {
    let mut is_open = false;
    let items = settings.get(key).unwrap_or_default().split(|letter| {
        is_open = letter == '(' || (is_open && letter != ')');
        letter == ',' && !is_open
    });

    let split = |item: &'a str| match item.rsplit_once(':').map(|(path, value)| (path.trim(), value.trim())) {
        Some((path, _)) if path.to_lowercase().starts_with("_kafka_") => {
            Err(Problem::error(key.name, format!("cannot change `{path}`")))
        }
        Some((path, value)) if !path.is_empty() && !value.is_empty() => Ok((path, value)),
        _ => Err(Problem::error(key.name, format!("needs COLUMN:VALUE instead of `{}`", item.trim()))),
    };
    items.filter(|item| !item.trim().is_empty()).map(split).collect()
}

fn parse_type(name: &str) -> Option<FixedType> {
    if name == "map" {
        return Some(FixedType::Map);
    }
    let Some(digits) = name.strip_prefix("decimal(") else {
        return NAMES.iter().find(|known| known.0 == name).map(|known| FixedType::Scalar(known.1));
    };

    let (precision, scale) = digits.strip_suffix(')')?.split_once(',')?;
    let precision = precision.trim().parse().ok().filter(|digits| (1..=38).contains(digits))?;
    let scale = scale.trim().parse().ok().filter(|scale| *scale <= precision)?;
    Some(FixedType::Scalar(Primitive::Decimal { precision, scale }))
}
