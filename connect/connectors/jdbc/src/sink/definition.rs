//! The statements that create and extend a table.

use super::{layout::Part, logical};
use crate::{
    database::{Dialect, TableName},
    rest,
};
use klamm_connect_core::{Kind, Logical, Schema};

/// `columns` has the name of each part's column.
pub fn create_table(dialect: Dialect, table: &TableName, columns: &[(String, &Part)]) -> String {
    let define = |(name, part): &(String, &Part)| {
        let is_required = part.is_key || !(part.schema.optional || part.schema.default.is_some());
        format!("{}{}", column(dialect, name, part), if is_required { " NOT NULL" } else { "" })
    };
    let mut items: Vec<String> = columns.iter().map(define).collect();
    let key: Vec<String> =
        columns.iter().filter(|(_, part)| part.is_key).map(|(name, _)| dialect.quote(name)).collect();
    if !key.is_empty() {
        items.push(format!("PRIMARY KEY ({})", key.join(", ")));
    }
    let options = if dialect == Dialect::MySql { " CHARACTER SET utf8mb4" } else { "" };
    format!("CREATE TABLE IF NOT EXISTS {} ({}){options}", table.quoted(dialect), items.join(", "))
}

/// The column allows NULL, because the existing rows have no value for it.
pub fn add_column(dialect: Dialect, table: &TableName, name: &str, part: &Part) -> String {
    format!("ALTER TABLE {} ADD COLUMN {}", table.quoted(dialect), column(dialect, name, part))
}

fn column(dialect: Dialect, name: &str, part: &Part) -> String {
    let origin = part.origin.as_deref().unwrap_or_default();
    let kind = logical::column_type(dialect, &part.schema, part.is_key).unwrap_or_else(|| match dialect {
        Dialect::MySql => mysql_type(&part.schema, origin, part.is_key),
        Dialect::Postgres => postgres_type(&part.schema, origin),
    });
    format!("{} {kind}", dialect.quote(name))
}

fn postgres_type(schema: &Schema, origin: &str) -> String {
    // The catalog does not tell the width of the items of a BIT(n)[].
    if let Kind::Array(item) = &schema.kind
        && item.kind != Kind::Bytes
        && let Some(name) = logical::column_type(Dialect::Postgres, item, false)
    {
        return format!("{name}[]");
    }

    let name = match (schema.logical(), &schema.kind) {
        (Some(Logical::Decimal { .. }), _) => "NUMERIC",
        (Some(Logical::Date), _) if origin == rest::YEAR => "SMALLINT",
        (Some(Logical::Date), _) => "DATE",
        (Some(Logical::Time), _) if origin == rest::DURATION => "INTERVAL",
        (Some(Logical::Time), _) => "TIME",
        (Some(Logical::Timestamp), _) => "TIMESTAMP",
        (None, Kind::Boolean) => "BOOLEAN",
        (None, Kind::Int8 | Kind::Int16) => "SMALLINT",
        (None, Kind::Int32) => "INT",
        (None, Kind::Int64) if origin == rest::UNSIGNED => "NUMERIC(20)",
        (None, Kind::Int64) => "BIGINT",
        (None, Kind::Float32) => "REAL",
        (None, Kind::Float64) => "DOUBLE PRECISION",
        (None, Kind::String) => "TEXT",
        (None, Kind::Bytes) => "BYTEA",
        (None, Kind::Array(item))
            if !matches!(item.kind, Kind::Array(_) | Kind::Map(..) | Kind::Struct(_)) =>
        {
            return format!("{}[]", postgres_type(item, ""));
        }
        (None, Kind::Array(_) | Kind::Map(..) | Kind::Struct(_)) => "JSONB",
    };
    name.to_owned()
}

fn mysql_type(schema: &Schema, origin: &str, is_key: bool) -> String {
    let name = match (schema.logical(), &schema.kind) {
        (Some(Logical::Decimal { scale: scale @ ..=30 }), _) => {
            return format!("DECIMAL(65, {})", scale.max(0));
        }
        // A DECIMAL would round it.
        (Some(Logical::Decimal { .. }), _) => "TEXT",
        (Some(Logical::Date), _) if origin == rest::YEAR => "YEAR",
        (Some(Logical::Date), _) => "DATE",
        (Some(Logical::Time), _) => "TIME(6)",
        (Some(Logical::Timestamp), _) => "DATETIME(6)",
        (None, Kind::Boolean | Kind::Int8) => "TINYINT",
        (None, Kind::Int16) => "SMALLINT",
        (None, Kind::Int32) => "INT",
        (None, Kind::Int64) if origin == rest::UNSIGNED => "BIGINT UNSIGNED",
        (None, Kind::Int64) => "BIGINT",
        (None, Kind::Float32) => "FLOAT",
        (None, Kind::Float64) => "DOUBLE",
        // The default collation would take keys that differ in case for the same.
        (None, Kind::String) if is_key => "VARCHAR(256) COLLATE utf8mb4_bin",
        (None, Kind::String) => "LONGTEXT",
        (None, Kind::Bytes) if is_key => "VARBINARY(1024)",
        (None, Kind::Bytes) => "LONGBLOB",
        (None, Kind::Array(_) | Kind::Map(..) | Kind::Struct(_)) => "JSON",
    };
    name.to_owned()
}
