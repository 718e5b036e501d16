//! The SQL for new and wider columns.

use super::{cell::Encoder, fit, layout::Part, logical, statement::join};
use crate::{
    database::{Column, Dialect, Parameter, SqlType, TableName},
    rest,
};
use klamm_connect_core::{
    Kind, Logical, Schema, Value,
    evolution::ColumnType,
    logical::{Meaning, iso},
};

/// The default collation would take keys that differ in case for the same.
const MYSQL_KEY_TEXT: &str = "VARCHAR(256) COLLATE utf8mb4_bin";

/// `columns` has the name of each part's column. `default` returns SQL.
pub fn create_table(
    dialect: Dialect,
    table: &TableName,
    columns: &[(String, &Part)],
    default: impl Fn(&Part) -> Option<String>,
) -> String {
    let key_parts = || columns.iter().filter(|(_, part)| part.is_key);
    let texts =
        key_parts().filter(|(name, part)| column(dialect, name, part, None).ends_with(MYSQL_KEY_TEXT));
    let key_text = mysql_key_text(texts.count(), key_parts().count());

    let define = |(name, part): &(String, &Part)| {
        let is_required = part.is_key || !(part.schema.optional || part.schema.default.is_some());
        let column = column(dialect, name, part, default(part).as_deref());
        let column =
            column.strip_suffix(MYSQL_KEY_TEXT).map(|name| format!("{name}{key_text}")).unwrap_or(column);
        format!("{column}{}", if is_required { " NOT NULL" } else { "" })
    };
    let mut items: Vec<String> = columns.iter().map(define).collect();
    let key: Vec<String> = key_parts().map(|(name, _)| dialect.quote(name)).collect();
    if !key.is_empty() {
        items.push(format!("PRIMARY KEY ({})", key.join(", ")));
    }
    let options = if dialect == Dialect::MySql { " CHARACTER SET utf8mb4" } else { "" };
    format!("CREATE TABLE IF NOT EXISTS {} ({}){options}", table.quoted(dialect), items.join(", "))
}

/// The default of a field as an SQL literal, because `ALTER TABLE` takes no parameters.
pub fn default_of(encoder: &Encoder, part: &Part) -> Option<String> {
    let is_postgres = encoder.dialect == Dialect::Postgres;
    let target = match fit::field_type(part)? {
        _ if is_postgres && matches!(part.schema.hint, Some(Meaning::Instant(_))) => SqlType::Instant,
        ColumnType::Timestamp { is_zoned: true, .. } if is_postgres => SqlType::Instant,
        ColumnType::Timestamp { .. } => SqlType::Local,
        ColumnType::Text | ColumnType::Formatted => SqlType::Text,
        _ => SqlType::Number,
    };

    let mut value = part.schema.default.clone()?;
    if logical::column_type(encoder.dialect, &part.schema, part.is_key).is_some()
        && let Some(meaning) = Meaning::with_hint(&part.schema)
    {
        value = logical::convert_scalar(&encoder.times, meaning, &value, target).ok()?.unwrap_or(value);
    } else if let Value::Int64(micros) = value
        && part.is_interval()
    {
        value = Value::String(iso::format_duration(micros));
    }

    // The meaning of a backslash in MySQL depends on the SQL mode.
    let hex = |bytes: &[u8]| format!("X'{}'", &super::cell::hex(bytes)[2..]);
    let is_simple =
        |text: &str| text.bytes().all(|byte| byte.is_ascii_alphanumeric() || b" :.-_".contains(&byte));
    Some(match encoder.parameter(&value, None, target).ok()? {
        Parameter::Signed(number) => number.to_string(),
        Parameter::Float(number) => format!("{number:e}"),
        Parameter::Decimal(number) => format!("'{number}'"),
        Parameter::Text(text) if is_postgres => {
            format!("E'{}'", text.replace('\\', "\\\\").replace('\'', "''"))
        }
        Parameter::Text(text) if is_simple(&text) => format!("'{text}'"),
        Parameter::Text(text) => format!("(CONVERT({} USING utf8mb4))", hex(text.as_bytes())),
        Parameter::Bytes(bytes) => hex(&bytes),
        _ => return None,
    })
}

/// The SQL for a result of [`fit::widened`].
pub fn wider_type(dialect: Dialect, kind: ColumnType, is_key: bool) -> String {
    let name = match (kind, dialect) {
        (ColumnType::Integer { bits: ..=16 }, _) => "SMALLINT",
        (ColumnType::Integer { bits: ..=32 }, _) => "INT",
        (ColumnType::Integer { .. }, _) => "BIGINT",
        (ColumnType::Float, _) => "FLOAT4",
        (ColumnType::Double, _) => "FLOAT8",
        (ColumnType::Decimal { whole, scale }, _) => return format!("DECIMAL({}, {scale})", whole + scale),
        (ColumnType::Number, _) => "NUMERIC",
        (ColumnType::Time { .. }, _) => "TIME(6)",
        (ColumnType::Timestamp { is_zoned: true, .. }, Dialect::Postgres) => "TIMESTAMPTZ",
        (ColumnType::Timestamp { is_zoned: false, .. }, Dialect::MySql) => "DATETIME(6)",
        (ColumnType::Timestamp { .. }, _) => "TIMESTAMP(6)",
        (_, Dialect::MySql) => return mysql_type(&Schema::of(Kind::String), "", is_key),
        (_, Dialect::Postgres) => "TEXT",
    };
    name.to_owned()
}

/// For a float that a `DOUBLE` of MySQL has: the double with the fewest digits that stand for the same float. Any other
/// double stays as it is, so the expression can be applied twice. It must not be 0.
///
/// MySQL prints only six digits of a float, and casts to one only from 8.0.17 on. So each candidate is rounded to the
/// 24 bits of a float by powers of two, which is exact.
pub fn shortest_float(column: &str) -> String {
    let attempt = |digits: &u8| {
        let exponent = format!("CAST(FLOOR(LOG10(ABS({column}))) + 1 - {digits} AS SIGNED)");
        let candidate = format!("(CONCAT(ROUND({column} / POW(10, {exponent})), 'e', {exponent}) + 0e0)");
        let step = format!("POW(2, GREATEST(FLOOR(LOG2(ABS({candidate}))), -126) - 23)");
        format!("WHEN ROUND({candidate} / {step}) * {step} THEN {candidate}")
    };
    format!("CASE {column} {} ELSE {column} END", join(&Vec::from_iter(1..=9), " ", attempt))
}

/// The changes that columns of MySQL need before they form a key.
pub fn make_indexable(key: &[Column]) -> Vec<String> {
    let text = mysql_key_text(key.iter().filter(|column| column.kind == SqlType::Text).count(), key.len());
    let must_shrink = text != MYSQL_KEY_TEXT && key.iter().any(|column| column.cast == "longtext");

    let change = |column: &Column| {
        let kind = match &*column.cast {
            "longtext" => text.clone(),
            "varchar" if must_shrink => text.clone(),
            "longblob" => mysql_type(&Schema::of(Kind::Bytes), "", true),
            _ => return None,
        };
        Some(format!("MODIFY {} {kind}", Dialect::MySql.quote(&column.name)))
    };
    key.iter().filter_map(change).collect()
}

/// The type for each of the texts among the parts of a key. An index holds 3072 bytes, and a character takes four.
fn mysql_key_text(texts: usize, parts: usize) -> String {
    const OTHER_PART_BYTES: usize = 32;
    let length = 3072_usize.saturating_sub(OTHER_PART_BYTES * (parts - texts)) / 4 / texts.max(1);

    MYSQL_KEY_TEXT.replace("256", &length.min(256).to_string())
}

/// Replaces the type in MySQL's definition of a column, and keeps the attributes after it.
pub fn retyped(definition: &str, kind: &str) -> String {
    let mut words: Vec<&str> =
        definition.split(' ').skip(1).skip_while(|word| ["unsigned", "zerofill"].contains(word)).collect();

    // The current time must have the places of its column.
    for word in words.iter_mut().take_while(|word| **word != "COMMENT") {
        if word.to_uppercase().starts_with("CURRENT_TIMESTAMP") {
            *word = "CURRENT_TIMESTAMP(6)";
        }
    }

    let attributes = words.join(" ");
    match attributes.split_once("DEFAULT '").and_then(|(before, rest)| Some((before, rest.split_once('\'')?)))
    {
        Some((before, (default, after))) if kind.ends_with("TEXT") && !before.contains("COMMENT") => {
            format!("{kind} {before}DEFAULT ('{default}'){after}")
        }
        _ => format!("{kind} {attributes}"),
    }
}

pub fn column(dialect: Dialect, name: &str, part: &Part, default: Option<&str>) -> String {
    let origin = part.origin.as_deref().unwrap_or_default();
    let kind = logical::column_type(dialect, &part.schema, part.is_key).unwrap_or_else(|| match dialect {
        Dialect::MySql => mysql_type(&part.schema, origin, part.is_key),
        Dialect::Postgres => postgres_type(&part.schema, origin),
    });
    let name = dialect.quote(name);

    match default {
        // MySQL takes only an expression for these types.
        Some(default) if kind.ends_with("TEXT") || kind.ends_with("BLOB") => {
            format!("{name} {kind} DEFAULT ({default})")
        }
        Some(default) => format!("{name} {kind} DEFAULT {default}"),
        None => format!("{name} {kind}"),
    }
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
        (Some(Logical::Decimal { scale: rest::ANY_SCALE }), _) => "DECIMAL(65, 30)",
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
        (None, Kind::Int64) if origin == rest::INTERVAL => {
            return mysql_type(&Schema::of(Kind::String), "", is_key);
        }
        (None, Kind::Int64) => "BIGINT",
        (None, Kind::Float32) => "FLOAT",
        (None, Kind::Float64) => "DOUBLE",
        (None, Kind::String) if is_key => MYSQL_KEY_TEXT,
        (None, Kind::String) => "LONGTEXT",
        (None, Kind::Bytes) if is_key => "VARBINARY(1024)",
        (None, Kind::Bytes) => "LONGBLOB",
        (None, Kind::Array(_) | Kind::Map(..) | Kind::Struct(_)) => "JSON",
    };
    name.to_owned()
}
