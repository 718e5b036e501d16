//! Reads a table in the order of a key. Keys travel as text that the database turns back into the same values.

use super::{Column, Dialect, Failure, Parameter, Row, SqlType, Statement, TableName, find_column};

pub struct Keyset {
    dialect: Dialect,
    /// Quoted.
    table: String,
    pub columns: Vec<Column>,
}

impl Keyset {
    /// Returns `None` unless the table has all these columns.
    pub fn new(dialect: Dialect, table: &TableName, columns: &[Column], names: &[String]) -> Option<Self> {
        let find = |name: &String| find_column(columns, name).map(|at| columns[at].clone());
        let columns: Vec<Column> = names.iter().map(find).collect::<Option<_>>()?;

        (!columns.is_empty()).then(|| Self { dialect, table: table.quoted(dialect), columns })
    }

    /// The expressions for [`Keyset::read`].
    pub fn texts(&self) -> String {
        self.join(", ", |name, column| match (self.dialect, column.kind) {
            (Dialect::Postgres, _) => format!("{name}::text"),
            (_, SqlType::Bytes) => format!("HEX({name})"),
            (_, SqlType::Float32 | SqlType::Float64) => format!("CAST({name} + 0e0 AS CHAR)"),
            _ if is_ordinal(column) => format!("CAST(CAST({name} AS UNSIGNED) AS CHAR)"),
            _ => format!("CAST({name} AS CHAR)"),
        })
    }

    /// Returns `None` if a part of the key is NULL. `start` is the position of the first.
    pub fn read(&self, row: &Row, start: usize) -> Result<Option<Vec<String>>, Failure> {
        let mut key = Vec::new();
        for index in start..start + self.columns.len() {
            if row.bytes(index)?.is_none() {
                return Ok(None);
            }
            key.push(row.text(index)?.to_owned());
        }
        Ok(Some(key))
    }

    /// The condition that no part of the key is NULL.
    pub fn completeness(&self) -> String {
        self.join(" AND ", |name, _| format!("{name} IS NOT NULL"))
    }

    /// Selects the first rows after a key, or from the beginning if that is empty.
    pub fn page(&self, expressions: &str, condition: &str, after: &[String], limit: usize) -> Statement {
        let mut parameters = Vec::new();
        let order = self.join(", ", |name, _| name);

        let is_after = match self.dialect {
            _ if after.is_empty() => "TRUE".to_owned(),
            Dialect::Postgres => format!("({order}) > ({})", self.bind(after, &mut parameters).join(", ")),
            // MySQL uses no index to compare rows.
            Dialect::MySql => {
                let cases =
                    (1..=after.len()).map(|count| self.compare(&after[..count], ">", &mut parameters));
                cases.collect::<Vec<_>>().join(" OR ")
            }
        };

        let rows = format!("{} WHERE {condition} AND ({is_after})", self.table);
        Statement {
            sql: format!("SELECT {expressions} FROM {rows} ORDER BY {order} LIMIT {limit}"),
            parameters,
        }
    }

    /// `verb` is the statement up to its `FROM`.
    pub fn for_keys(&self, verb: &str, condition: &str, keys: &[Vec<String>]) -> Statement {
        let mut parameters = Vec::new();
        let cases: Vec<String> = keys.iter().map(|key| self.compare(key, "=", &mut parameters)).collect();

        let sql = format!("{verb} FROM {} WHERE {condition} AND ({})", self.table, cases.join(" OR "));
        Statement { sql, parameters }
    }

    /// The last part is compared by `operator`, and the others must be equal.
    fn compare(&self, key: &[String], operator: &str, parameters: &mut Vec<Parameter>) -> String {
        let parts = self.bind(key, parameters).into_iter().enumerate().map(|(at, value)| {
            let operator = if at + 1 == key.len() { operator } else { "=" };
            format!("{} {operator} {value}", self.name(&self.columns[at]))
        });
        parts.collect::<Vec<_>>().join(" AND ")
    }

    /// MySQL compares a number with a text as two floats, so each number needs a cast.
    fn bind(&self, key: &[String], parameters: &mut Vec<Parameter>) -> Vec<String> {
        let values = self.columns.iter().zip(key).map(|(column, text)| {
            parameters.push(Parameter::Text(text.clone()));

            match (self.dialect, column.kind) {
                (Dialect::Postgres, _) => format!("${}::{}", parameters.len(), column.cast),
                (_, SqlType::Bytes) => "UNHEX(?)".to_owned(),
                (_, SqlType::Float32 | SqlType::Float64) => "CONCAT(?) + 0e0".to_owned(),
                (_, SqlType::Decimal { scale, .. }) => format!("CAST(? AS DECIMAL(65, {scale}))"),
                (_, SqlType::Duration) => "CAST(CONCAT(?) AS TIME(6))".to_owned(),
                _ if is_ordinal(column) => "CAST(CONCAT(?) AS UNSIGNED)".to_owned(),
                (_, kind) if kind.is_integer() => "CAST(CONCAT(?) AS SIGNED)".to_owned(),
                _ => "?".to_owned(),
            }
        });
        values.collect()
    }

    /// Without its table, `ORDER BY` could mean the text of the same name.
    fn name(&self, column: &Column) -> String {
        format!("{}.{}", self.table, self.dialect.quote(&column.name))
    }

    fn join(&self, separator: &str, sql: impl Fn(String, &Column) -> String) -> String {
        let parts = self.columns.iter().map(|column| sql(self.name(column), column));
        parts.collect::<Vec<_>>().join(separator)
    }
}

/// True if MySQL sorts the column as an unsigned number.
fn is_ordinal(column: &Column) -> bool {
    matches!(column.kind, SqlType::Unsigned | SqlType::Bits(_) | SqlType::Year)
        || ["enum", "set"].contains(&&*column.cast)
}
