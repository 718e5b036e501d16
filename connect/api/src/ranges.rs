//! The SQL with which two databases of one kind hash the same range of keys.
//!
//! Equal hashes prove equal rows. Different ones prove nothing, because a copy can have other types, so the rows of
//! such a range are compared one by one. The key is one integer or UUID, which all servers order alike.

/// The settings that decide how PostgreSQL prints a value.
pub const POSTGRES_OUTPUT: &str = "SET LOCAL DateStyle = 'ISO, YMD'; SET LOCAL IntervalStyle = iso_8601; \
    SET LOCAL TimeZone = 'UTC'; SET LOCAL extra_float_digits = 3; SET LOCAL bytea_output = hex; SET LOCAL jit = off";

const RANGE_ROWS: usize = 10_000;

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

impl HashedTable {
    /// Selects the last key of the range that begins after this one. It has no row if the table ends before.
    #[must_use]
    pub fn last_key(&self, after: Option<String>) -> String {
        let Self { engine, table, key, .. } = self;
        let condition = KeyRange { after, last: None }.condition(*engine, key);

        format!(
            "SELECT CONCAT(k) FROM (SELECT {key} AS k FROM {table} WHERE {condition} ORDER BY {key} \
             LIMIT 1 OFFSET {}) last_key",
            RANGE_ROWS - 1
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
            let row = format!("IFNULL(MD5(CONCAT({})), MD5(UUID()))", cells.join(", ',', "));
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
