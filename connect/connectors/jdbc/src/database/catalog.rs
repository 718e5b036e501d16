//! The tables and columns of a database.

use super::{Connection, Dialect, Failure, Row, SqlType, Statement};
use klamm_connect_core::evolution::ColumnType;
use std::{
    collections::{BTreeMap, BTreeSet},
    fmt,
};

/// Both databases keep microseconds at most.
pub const MOST_PLACES: u32 = 6;

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct TableName {
    /// In MySQL the database.
    pub schema: String,
    pub name: String,
}

impl TableName {
    pub fn quoted(&self, dialect: Dialect) -> String {
        format!("{}.{}", dialect.quote(&self.schema), dialect.quote(&self.name))
    }
}

impl fmt::Display for TableName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{}", self.schema, self.name)
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Column {
    pub name: String,
    pub kind: SqlType,
    pub is_nullable: bool,
    pub is_key: bool,
    pub is_auto_increment: bool,
    /// The decimal places of a second, if the type declares them.
    pub time_places: Option<u32>,
    /// The digits to which MySQL's `FLOAT(M,D)` and `DOUBLE(M,D)` round.
    pub fixed_point: Option<ColumnType>,
    /// PostgreSQL's own SQL for the type, without its length and domain: a cast to those would cut a value.
    pub cast: String,
    /// PostgreSQL numbers the columns of a table, and never reuses a number.
    pub number: Option<i32>,
    /// MySQL's default in hexadecimal digits.
    pub default: Option<String>,
    /// It may have a value in some rows that no statement has set, from an expression or a default.
    pub is_generated: bool,
}

impl Column {
    /// An array has the type of its items.
    pub fn column_type(&self) -> Option<ColumnType> {
        let places = self.time_places.unwrap_or(MOST_PLACES);

        Some(match self.kind {
            SqlType::Boolean => ColumnType::Boolean,
            SqlType::Integer(bits) => ColumnType::Integer { bits },
            SqlType::Flag { is_unsigned } => ColumnType::Integer { bits: 8 + u8::from(is_unsigned) },
            SqlType::UnsignedMedium => ColumnType::Integer { bits: 25 },
            SqlType::Unsigned => ColumnType::Integer { bits: 65 },
            SqlType::Float32 => ColumnType::Float,
            SqlType::Float64 => ColumnType::Double,
            SqlType::Decimal { precision, scale } => ColumnType::decimal(Some(precision), scale),
            SqlType::Number => ColumnType::Number,
            SqlType::Date => ColumnType::Date,
            SqlType::Time | SqlType::Duration => ColumnType::Time { places },
            SqlType::Local => ColumnType::Timestamp { places, is_zoned: false },
            SqlType::Instant => ColumnType::Timestamp { places, is_zoned: true },
            SqlType::Text if ["uuid", "json", "jsonb", "xml", "char"].contains(&&*self.cast) => {
                ColumnType::Formatted
            }
            SqlType::Text => ColumnType::Text,
            SqlType::Array => return self.item().column_type(),
            _ => return None,
        })
    }

    /// A column with the type of the items of this array.
    pub fn item(&self) -> Self {
        let cast = self.cast.trim_end_matches("[]").to_owned();
        Self { kind: SqlType::of_postgres(&cast, -1, false), cast, ..self.clone() }
    }
}

/// Prefers the exact name to one in another case.
pub fn find_column(columns: &[Column], name: &str) -> Option<usize> {
    let exact = columns.iter().position(|column| column.name == name);
    exact.or_else(|| columns.iter().position(|column| column.name.to_lowercase() == name.to_lowercase()))
}

/// For a message.
pub fn list_names<'a>(names: impl IntoIterator<Item = &'a String>) -> String {
    const MOST: usize = 30;
    let names: Vec<&str> = names.into_iter().map(String::as_str).collect();
    match names.len() {
        0 => "none".to_owned(),
        1..=MOST => names.join(", "),
        all => format!("{} and {} more", names[..MOST].join(", "), all - MOST),
    }
}

const MYSQL_TABLES: &str = "SELECT table_schema, table_name, IF(table_type = 'VIEW', 'VIEW', 'TABLE') \
    FROM information_schema.tables WHERE table_type <> 'SEQUENCE' AND table_schema LIKE ? \
    AND table_schema NOT IN ('mysql', 'sys', 'information_schema', 'performance_schema')";

const POSTGRES_TABLES: &str = "SELECT nspname::text, relname::text, CASE relkind WHEN 'r' THEN 'TABLE' \
    WHEN 'p' THEN 'PARTITIONED TABLE' WHEN 'v' THEN 'VIEW' WHEN 'm' THEN 'MATERIALIZED VIEW' \
    ELSE 'FOREIGN TABLE' END FROM pg_class JOIN pg_namespace n ON n.oid = relnamespace \
    WHERE relkind IN ('r', 'p', 'v', 'm', 'f') AND nspname LIKE $1 AND nspname !~ '^(pg_|information_schema$)'";

const MYSQL_COLUMNS: &str = "SELECT column_name, data_type, is_nullable, IF(column_key = 'PRI', 'YES', ''), \
    IF(extra LIKE '%auto_increment%', 'YES', ''), IF(column_type LIKE '% unsigned%', 'YES', ''), \
    CAST(numeric_precision AS CHAR), CAST(numeric_scale AS CHAR), IF(column_type LIKE 'tinyint(1)%', 'YES', ''), \
    CAST(datetime_precision AS CHAR), HEX(column_default), IF(extra LIKE '%GENERATED%', 'YES', '') \
    FROM information_schema.columns WHERE table_schema = ? AND table_name = ? ORDER BY ordinal_position";

/// The recursion follows domains to their base type.
const POSTGRES_COLUMNS: &str = "WITH RECURSIVE c AS (SELECT a.attrelid, attnum, attname, attnotnull, attidentity, \
    atttypid AS type, atttypmod AS modifier, atttypid AS declared \
    FROM pg_attribute a JOIN pg_class r ON r.oid = a.attrelid \
    JOIN pg_namespace n ON n.oid = relnamespace \
    WHERE nspname = $1::name AND relname = $2::name AND attnum > 0 AND NOT attisdropped \
    UNION ALL SELECT attrelid, attnum, attname, attnotnull, attidentity, typbasetype, typtypmod, declared \
    FROM c JOIN pg_type t ON t.oid = type AND typtype = 'd') \
    SELECT attname::text, format_type(type, -1), CASE WHEN NOT attnotnull THEN 'YES' END, \
    (SELECT 'YES' FROM pg_index WHERE indrelid = attrelid AND indisprimary AND attnum = ANY(indkey)), \
    CASE WHEN attidentity <> '' OR EXISTS (SELECT FROM pg_attrdef WHERE adrelid = attrelid AND adnum = attnum \
    AND pg_get_expr(adbin, adrelid) LIKE 'nextval(%') THEN 'YES' END, modifier::text, \
    CASE typtype WHEN 'e' THEN 'YES' END, (SELECT 'YES' FROM pg_type d WHERE d.oid = declared AND d.typnotnull), \
    attnum::text AS number, (SELECT 'YES' FROM pg_attrdef WHERE adrelid = attrelid AND adnum = attnum) \
    FROM c JOIN pg_type t ON t.oid = type AND typtype <> 'd' ORDER BY attnum";

impl Connection {
    /// The tables of the schemas that are LIKE a pattern, each with its type as JDBC names it.
    pub async fn tables(&mut self, schemas: &str) -> Result<Vec<(TableName, String)>, Failure> {
        let sql = if self.dialect == Dialect::MySql { MYSQL_TABLES } else { POSTGRES_TABLES };
        let mut tables = Vec::new();
        for row in self.run(Statement::new(sql, &[schemas])).await? {
            let table = TableName { schema: row.text(0)?.to_owned(), name: row.text(1)?.to_owned() };
            tables.push((table, row.text(2)?.to_owned()));
        }
        tables.retain(|(table, _)| !klamm_connect_api::is_sink_table(&table.name));
        tables.sort();
        Ok(tables)
    }

    /// Empty if there is none.
    pub async fn current_schema(&mut self) -> Result<String, Failure> {
        let is_mysql = self.dialect == Dialect::MySql;
        self.text(if is_mysql { "SELECT DATABASE()" } else { "SELECT current_schema()::text" }).await
    }

    /// Empty if the table does not exist.
    pub async fn columns(&mut self, table: &TableName) -> Result<Vec<Column>, Failure> {
        let dialect = self.dialect;
        let sql = if dialect == Dialect::MySql { MYSQL_COLUMNS } else { POSTGRES_COLUMNS };
        let rows = self.run(Statement::new(sql, &[&table.schema, &table.name])).await?;
        rows.iter().map(|row| column(dialect, row)).collect()
    }

    /// By column, its type with the length and the scale. MySQL adds its attributes, and has none for a view.
    pub async fn definitions(
        &mut self,
        table: &TableName,
        columns: &[Column],
    ) -> Result<BTreeMap<String, String>, Failure> {
        const POSTGRES: &str = "SELECT attname::text, CASE typtype WHEN 'd' THEN format_type(typbasetype, typtypmod) \
            ELSE format_type(atttypid, atttypmod) END FROM pg_attribute JOIN pg_type t ON t.oid = atttypid \
            WHERE attrelid = to_regclass(format('%I.%I', $1, $2)) AND attnum > 0";

        if self.dialect == Dialect::Postgres {
            let rows = self.run(Statement::new(POSTGRES, &[&table.schema, &table.name])).await?;
            return rows.iter().map(|row| Ok((row.text(0)?.to_owned(), row.text(1)?.to_owned()))).collect();
        }

        let row = self
            .row(Statement::new(format!("SHOW CREATE TABLE {}", table.quoted(self.dialect)), &[]))
            .await?;
        let text = row.text(1)?;
        let find = |column: &Column| {
            // The second quotes are those of the SQL mode ANSI_QUOTES.
            let starts = [Dialect::MySql, Dialect::Postgres]
                .map(|quotes| format!("  {} ", quotes.quote(&column.name)));
            let found =
                text.lines().find_map(|line| starts.iter().find_map(|start| line.strip_prefix(start)))?;
            Some((column.name.clone(), found.trim_end_matches(',').to_owned()))
        };
        Ok(columns.iter().filter_map(find).collect())
    }

    /// The columns in the order of its index. Empty if there is none.
    pub async fn primary_key(&mut self, table: &TableName) -> Result<Vec<String>, Failure> {
        const MYSQL: &str = "SELECT column_name FROM information_schema.statistics \
            WHERE index_name = 'PRIMARY' AND table_schema = ? AND table_name = ? ORDER BY seq_in_index";
        const POSTGRES: &str = "SELECT attname::text FROM pg_constraint JOIN pg_attribute ON attrelid = conrelid \
            WHERE contype = 'p' AND conrelid = to_regclass(format('%I.%I', $1, $2)) AND attnum = ANY(conkey) \
            ORDER BY array_position(conkey, attnum)";

        self.names(if self.dialect == Dialect::MySql { MYSQL } else { POSTGRES }, table).await
    }

    /// Runs a statement whose parameters are a schema and a table, and returns its first column.
    pub async fn names(&mut self, sql: &str, table: &TableName) -> Result<Vec<String>, Failure> {
        let rows = self.run(Statement::new(sql, &[&table.schema, &table.name])).await?;
        rows.iter().map(|row| Ok(row.text(0)?.to_owned())).collect()
    }

    /// The columns of each unique index in MySQL. Returns `None` for a view, which hides those of its table.
    pub async fn unique_keys(&mut self, table: &TableName) -> Result<Option<Vec<BTreeSet<String>>>, Failure> {
        const VIEW: &str = "SELECT '' FROM information_schema.tables \
            WHERE table_type = 'VIEW' AND table_schema = ? AND table_name = ?";
        const KEYS: &str = "SELECT index_name, column_name FROM information_schema.statistics \
            WHERE non_unique = 0 AND table_schema = ? AND table_name = ?";

        if !self.names(VIEW, table).await?.is_empty() {
            return Ok(None);
        }

        let mut keys: BTreeMap<String, BTreeSet<String>> = BTreeMap::new();
        for row in self.run(Statement::new(KEYS, &[&table.schema, &table.name])).await? {
            keys.entry(row.text(0)?.to_owned()).or_default().insert(row.text(1)?.to_owned());
        }
        Ok(Some(keys.into_values().collect()))
    }
}

pub(super) fn column(dialect: Dialect, row: &Row) -> Result<Column, Failure> {
    let flag = |index| row.text(index).map(|text| text == "YES");
    let number = |index| row.text(index).map(|text| text.parse().unwrap_or(0));
    let kind = match dialect {
        Dialect::MySql if flag(8)? => SqlType::Flag { is_unsigned: flag(5)? },
        Dialect::MySql => SqlType::of_mysql(&row.text(1)?.to_lowercase(), flag(5)?, number(6)?, number(7)?),
        Dialect::Postgres => SqlType::of_postgres(row.text(1)?, number(5)?, flag(6)?),
    };
    let (name, cast) = (row.text(0)?.to_owned(), row.text(1)?.to_owned());
    let has_strict_domain = dialect == Dialect::Postgres && flag(7)?;
    let has_time = matches!(kind, SqlType::Time | SqlType::Duration | SqlType::Local | SqlType::Instant);
    let places = row.text(if dialect == Dialect::MySql { 9 } else { 5 })?;

    let is_float = matches!(kind, SqlType::Float32 | SqlType::Float64);
    let has_scale = dialect == Dialect::MySql && is_float && !row.text(7)?.is_empty();

    Ok(Column {
        name,
        kind,
        is_nullable: flag(2)? && !has_strict_domain,
        is_key: flag(3)?,
        is_auto_increment: flag(4)?,
        time_places: places.parse().ok().filter(|_| has_time),
        fixed_point: has_scale.then_some(ColumnType::decimal(Some(number(6)?), number(7)?)),
        cast,
        number: (dialect == Dialect::Postgres).then(|| number(8)).transpose()?,
        default: (dialect == Dialect::MySql).then(|| row.text(10).map(str::to_owned)).transpose()?,
        is_generated: flag(if dialect == Dialect::MySql { 11 } else { 9 })?,
    })
}
