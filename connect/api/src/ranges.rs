//! The SQL with which two databases of one kind hash the same range of keys.
//!
//! Equal hashes prove equal rows. Different ones prove nothing, because a copy can have other types, so the rows of
//! such a range are compared one by one. The key is one integer or UUID, which all servers order alike.

use klamm_connect_core::{Data, Value};
use std::ops::RangeInclusive;

/// The settings that decide how PostgreSQL prints a value.
pub const POSTGRES_OUTPUT: &str = "SET LOCAL DateStyle = 'ISO, YMD'; SET LOCAL IntervalStyle = iso_8601; \
    SET LOCAL TimeZone = 'UTC'; SET LOCAL extra_float_digits = 3; SET LOCAL bytea_output = hex; SET LOCAL jit = off";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Engine {
    Postgres,
    MySql,
}

/// The default has all keys.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct KeyRange {
    pub after: Option<String>,
    pub last: Option<String>,
}

/// A range of a source's table.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RangeHash {
    pub engine: Engine,
    pub key: String,
    pub columns: Vec<String>,
    pub range: KeyRange,
    pub rows: u64,
    pub hash: String,
    /// As in a [`Page`](crate::Page).
    pub next: Option<String>,
}

/// All names are quoted.
pub struct HashedTable {
    pub engine: Engine,
    pub table: String,
    pub key: String,
    /// Each with its type, as the catalog spells it.
    pub columns: Vec<(String, String)>,
}

impl Engine {
    /// True if a key of this type has ranges.
    #[must_use]
    pub fn orders(self, kind: &str) -> bool {
        let name = kind.split(['(', ' ']).next().unwrap_or_default();
        ["tinyint", "smallint", "mediumint", "int", "integer", "bigint"].contains(&name)
            || (self == Self::Postgres && name == "uuid")
    }
}

impl KeyRange {
    #[must_use]
    pub fn condition(&self, engine: Engine, key: &str) -> String {
        let bounds = [(">", &self.after), ("<=", &self.last)].map(|(operator, bound)| {
            let Some(bound) = bound else { return "TRUE".to_owned() };
            assert!(
                bound.chars().all(|one| one.is_ascii_hexdigit() || one == '-'),
                "it is an integer or a UUID"
            );

            // MySQL compares a number with a text as two floats.
            let quote = if engine == Engine::Postgres { "'" } else { "" };
            format!("{key} {operator} {quote}{bound}{quote}")
        });
        bounds.join(" AND ")
    }
}

/// Tells from the key of a record that its row is in none of some ranges.
#[derive(Clone, Debug)]
pub struct KeyFilter {
    column: String,
    /// Sorted, and without overlaps.
    ranges: Vec<RangeInclusive<i128>>,
}

/// Returns a number in the order of the keys.
fn rank(key: &str) -> Option<i128> {
    let of_uuid = || Some(u128::from_str_radix(&key.replace('-', ""), 16).ok()?.cast_signed() ^ i128::MIN);
    if key.len() == 36 { of_uuid() } else { key.parse().ok() }
}

impl KeyFilter {
    /// Returns `None` unless the ranges are in order.
    #[must_use]
    pub fn new(column: String, ranges: &[KeyRange]) -> Option<Self> {
        let bounds = |KeyRange { after, last }: &KeyRange| {
            let first = after.as_deref().map_or(Some(i128::MIN), |key| rank(key)?.checked_add(1))?;
            Some(first..=last.as_deref().map_or(Some(i128::MAX), rank)?)
        };
        let ranges: Vec<_> = ranges.iter().map(bounds).collect::<Option<_>>()?;

        let is_sorted = ranges.iter().flat_map(|range| [range.start(), range.end()]).is_sorted();
        is_sorted.then_some(Self { column, ranges })
    }

    /// True only if the key is that one column.
    #[must_use]
    pub fn excludes(&self, key: &Data) -> bool {
        let is_alone = key.schema.as_ref().is_some_and(|schema| schema.fields().len() == 1);
        let found = match key.value.field(&self.column).filter(|_| is_alone) {
            Some(Value::Int16(number)) => Some((*number).into()),
            Some(Value::Int32(number)) => Some((*number).into()),
            // A negative one may stand for a large unsigned number.
            Some(Value::Int64(number)) if *number >= 0 => Some((*number).into()),
            Some(Value::String(uuid)) if uuid.len() == 36 => rank(uuid),
            _ => None,
        };

        found.is_some_and(|key| {
            let next = self.ranges.partition_point(|range| *range.end() < key);
            self.ranges.get(next).is_none_or(|range| !range.contains(&key))
        })
    }
}

impl HashedTable {
    /// Selects the last key of the range of so many rows after this key. It has no row if the table ends before.
    #[must_use]
    pub fn last_key(&self, after: Option<String>, rows: usize) -> String {
        let Self { engine, table, key, .. } = self;
        let condition = KeyRange { after, last: None }.condition(*engine, key);

        format!(
            "SELECT CONCAT(k) FROM (SELECT {key} AS k FROM {table} WHERE {condition} ORDER BY {key} \
             LIMIT 1 OFFSET {}) last_key",
            rows.max(1) - 1
        )
    }

    /// Selects the number of rows and their hash, both as text. PostgreSQL needs [`POSTGRES_OUTPUT`].
    #[must_use]
    pub fn hash(&self, range: &KeyRange) -> String {
        let hash = if self.engine == Engine::Postgres {
            let names = Vec::from_iter(self.columns.iter().map(|(name, _)| name.as_str())).join(", ");
            format!("sum(hashtextextended(ROW({names})::text COLLATE \"C\", 0))")
        } else {
            let cells = Vec::from_iter(self.columns.iter().map(|(name, kind)| mysql_cell(name, kind)));
            // A text above max_allowed_packet is NULL, and must then match nothing. The zone decides about TIMESTAMP.
            // MySQL 9.6 has no MD5.
            let row = format!("IFNULL(SHA2(CONCAT({}), 256), SHA2(UUID(), 256))", cells.join(", ',', "));
            format!("IFNULL(SUM(CAST(CONV(LEFT({row}, 15), 16, 10) AS UNSIGNED)), 0), @@session.time_zone")
        };

        let condition = range.condition(self.engine, &self.key);
        format!(
            "SELECT CONCAT(COUNT(*)), CONCAT(COUNT(*), ' ', {hash}) FROM {} WHERE {condition}",
            self.table
        )
    }
}

/// Returns a text that tells all values apart, and is the same in a wider column.
fn mysql_cell(name: &str, kind: &str) -> String {
    let value = match kind.split(['(', ' ']).next().unwrap_or_default() {
        // A FLOAT is printed with only six digits.
        "float" | "double" => format!("{name} + 0e0"),
        "decimal" | "datetime" | "timestamp" | "time" => format!("TRIM(TRAILING '0' FROM {name} + 0.0)"),
        "char" | "varchar" | "enum" | "set" | "json" | "tinytext" | "text" | "mediumtext" | "longtext" => {
            format!("CONVERT({name} USING utf8mb4)")
        }
        _ => name.to_owned(),
    };
    format!("QUOTE(CAST({value} AS BINARY))")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keys_are_ranked_as_the_databases_order_them() {
        let numbers = ["-9223372036854775808", "-1", "9", "10", "18446744073709551615"];
        let uuids = ["0", "7", "8", "f"].map(|first| format!("{first}0000000-0000-0000-0000-000000000001"));

        assert!(numbers.map(|key| rank(key).unwrap()).is_sorted());
        assert!(uuids.map(|key| rank(&key).unwrap()).is_sorted());
    }
}
