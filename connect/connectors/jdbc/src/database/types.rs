//! The types of columns.

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SqlType {
    Boolean,
    /// The bits of the smallest signed integer that holds all values.
    Integer(u8),
    /// MySQL's `TINYINT(1)`, which is also its `BOOLEAN`.
    Flag {
        is_unsigned: bool,
    },
    UnsignedMedium,
    /// MySQL's `BIGINT UNSIGNED`.
    Unsigned,
    /// MySQL's `BIT`, with its width.
    Bits(u8),
    /// PostgreSQL's `bit`, with its width, or -1.
    BitString(i32),
    Float32,
    Float64,
    Decimal {
        precision: i32,
        scale: i32,
    },
    /// PostgreSQL's `numeric` in which each value has its own scale.
    Number,
    Money,
    Date,
    Year,
    Time,
    ZonedTime,
    /// MySQL's `TIME`, from -838 to 838 hours.
    Duration,
    /// A timestamp without a zone.
    Local,
    Instant,
    Bytes,
    /// An array of PostgreSQL.
    Array,
    Text,
    /// A type of PostgreSQL that the Java connector leaves out.
    Other,
}

impl SqlType {
    /// `name` is in lower case and has no attributes.
    pub(super) fn of_mysql(name: &str, is_unsigned: bool, precision: i32, scale: i32) -> Self {
        match (name, is_unsigned) {
            ("tinyint" | "boolean", false) => Self::Integer(8),
            ("tinyint", true) | ("smallint", false) => Self::Integer(16),
            ("mediumint", true) => Self::UnsignedMedium,
            ("smallint" | "mediumint", _) | ("int", false) => Self::Integer(32),
            ("int", true) | ("bigint", false) => Self::Integer(64),
            ("bigint", true) => Self::Unsigned,
            ("bit", _) => Self::Bits(u8::try_from(precision).unwrap_or(64)),
            ("float", _) => Self::Float32,
            ("double", _) => Self::Float64,
            ("decimal", _) => Self::Decimal { precision, scale },
            ("date", _) => Self::Date,
            ("year", _) => Self::Year,
            ("time", _) => Self::Duration,
            ("datetime", _) => Self::Local,
            ("timestamp", _) => Self::Instant,
            _ if MYSQL_BINARY.iter().any(|ending| name.ends_with(ending)) => Self::Bytes,
            _ => Self::Text,
        }
    }

    /// `name` is that of `format_type`, and `modifier` the column's `atttypmod`.
    pub(super) fn of_postgres(name: &str, modifier: i32, is_enum: bool) -> Self {
        match name {
            "boolean" => Self::Boolean,
            "smallint" => Self::Integer(16),
            "integer" => Self::Integer(32),
            "bigint" | "oid" => Self::Integer(64),
            "real" => Self::Float32,
            "double precision" => Self::Float64,
            // The scale has 11 bits with a sign.
            "numeric" if modifier >= 4 => Self::Decimal {
                precision: (modifier - 4) >> 16,
                scale: (((modifier - 4) & 0x7ff) ^ 1024) - 1024,
            },
            "numeric" => Self::Number,
            "money" => Self::Money,
            "\"bit\"" => Self::BitString(modifier),
            "time with time zone" => Self::ZonedTime,
            "date" => Self::Date,
            "time without time zone" => Self::Time,
            "timestamp without time zone" => Self::Local,
            "timestamp with time zone" => Self::Instant,
            "bytea" => Self::Bytes,
            _ if name.ends_with("[]") => Self::Array,
            _ if is_enum || POSTGRES_TEXT.contains(&name) => Self::Text,
            _ => Self::Other,
        }
    }

    pub fn is_integer(self) -> bool {
        matches!(
            self,
            Self::Integer(_)
                | Self::Flag { .. }
                | Self::UnsignedMedium
                | Self::Unsigned
                | Self::Decimal { scale: 0, .. }
        )
    }
}

const POSTGRES_TEXT: &[&str] =
    &["text", "character varying", "bpchar", "name", "\"char\"", "json", "jsonb", "uuid", "xml"];
const MYSQL_BINARY: &[&str] =
    &["binary", "blob", "vector", "geometry", "point", "linestring", "polygon", "collection"];
