//! The tables and columns of a database.

use super::{Connection, Dialect, Failure, Row, SqlType, Statement, connection::Link};
use sqlx::{AssertSqlSafe, Column as _, Executor, SqlSafeStr, Statement as _, TypeInfo};
use std::fmt;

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
    /// PostgreSQL's own SQL for the type, without its length and domain: a cast to those would cut a value.
    pub cast: String,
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
    CAST(numeric_precision AS CHAR), CAST(numeric_scale AS CHAR) \
    FROM information_schema.columns WHERE table_schema = ? AND table_name = ? ORDER BY ordinal_position";

/// The recursion follows domains to their base type.
const POSTGRES_COLUMNS: &str = "WITH RECURSIVE c AS (SELECT a.attrelid, attnum, attname, attnotnull, attidentity, \
    atttypid AS type, atttypmod AS modifier FROM pg_attribute a JOIN pg_class r ON r.oid = a.attrelid \
    JOIN pg_namespace n ON n.oid = relnamespace \
    WHERE nspname = $1::name AND relname = $2::name AND attnum > 0 AND NOT attisdropped \
    UNION ALL SELECT attrelid, attnum, attname, attnotnull, attidentity, typbasetype, typtypmod \
    FROM c JOIN pg_type t ON t.oid = type AND typtype = 'd') \
    SELECT attname::text, format_type(type, -1), CASE WHEN NOT attnotnull THEN 'YES' END, \
    (SELECT 'YES' FROM pg_index WHERE indrelid = attrelid AND indisprimary AND attnum = ANY(indkey)), \
    CASE WHEN attidentity <> '' OR EXISTS (SELECT FROM pg_attrdef WHERE adrelid = attrelid AND adnum = attnum \
    AND pg_get_expr(adbin, adrelid) LIKE 'nextval(%') THEN 'YES' END, modifier::text \
    FROM c JOIN pg_type t ON t.oid = type AND typtype <> 'd' ORDER BY attnum";

const POSTGRES_RESULT_TYPE: &str = "SELECT format_type($1::oid, -1), \
    (SELECT atttypmod::text FROM pg_attribute WHERE attrelid = $2::oid AND attnum = $3::int2)";

impl Connection {
    /// The tables of the schemas that are LIKE a pattern, each with its type as JDBC names it.
    pub async fn tables(&mut self, schemas: &str) -> Result<Vec<(TableName, String)>, Failure> {
        let sql = if self.dialect == Dialect::MySql { MYSQL_TABLES } else { POSTGRES_TABLES };
        let mut tables = Vec::new();
        for row in self.run(Statement::new(sql, &[schemas])).await? {
            let table = TableName { schema: row.text(0)?.to_owned(), name: row.text(1)?.to_owned() };
            tables.push((table, row.text(2)?.to_owned()));
        }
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

    /// The columns of a user's query, which is not run.
    pub async fn result_columns(&mut self, query: &str) -> Result<Vec<Column>, Failure> {
        use sqlx::Connection as _;
        let sql = AssertSqlSafe(format!("SELECT * FROM ({query}\n) q")).into_sql_str();
        let mut columns = Vec::new();
        // A cached statement would have the columns of its first use.
        match self.parts() {
            (Link::MySql(link), patience) => {
                patience.wait(link.clear_cached_statements()).await?;
                for described in patience.wait(link.prepare(sql)).await?.columns() {
                    let kind = self.mysql_result_type(query, described).await?;
                    columns.push(result_column(described.name(), kind));
                }
            }
            (Link::Postgres(link), patience) => {
                patience.wait(link.clear_cached_statements()).await?;
                for described in patience.wait(link.prepare(sql)).await?.columns() {
                    let ids = [described.type_info().oid(), described.relation_id()];
                    let [kind, table] = ids.map(|id| id.map_or(0, |id| id.0).to_string());
                    let number = described.relation_attribute_no().unwrap_or(0).to_string();
                    for row in
                        self.run(Statement::new(POSTGRES_RESULT_TYPE, &[&kind, &table, &number])).await?
                    {
                        let kind = SqlType::of_postgres(row.text(0)?, row.text(1)?.parse().unwrap_or(-1));
                        columns.push(result_column(described.name(), kind));
                    }
                }
            }
        }
        Ok(columns)
    }

    /// sqlx hides the scale of a decimal, and takes text with a binary collation for bytes. A row of NULLs with the
    /// query's types shows both.
    async fn mysql_result_type(
        &mut self,
        query: &str,
        described: &sqlx::mysql::MySqlColumn,
    ) -> Result<SqlType, Failure> {
        let type_name = described.type_info().name().to_lowercase();
        let base = type_name.trim_end_matches(" unsigned");
        let name = Dialect::MySql.quote(described.name());
        let of_nulls = |expression: String| {
            format!(
                "SELECT {expression} FROM (SELECT 1) o LEFT JOIN (SELECT * FROM ({query}\n) r LIMIT 0) q ON TRUE"
            )
        };
        Ok(match SqlType::of_mysql(base, base != type_name, 64, 0) {
            SqlType::Decimal { .. } => {
                let zero = self.text(&of_nulls(format!("CAST(COALESCE(q.{name}, 0) AS CHAR)"))).await?;
                let scale = zero.split_once('.').map_or(0, |(_, digits)| digits.len());
                SqlType::Decimal { precision: 65, scale: i32::try_from(scale).unwrap_or(0) }
            }
            SqlType::Bytes if self.text(&of_nulls(format!("CHARSET(q.{name})"))).await? != "binary" => {
                SqlType::Text
            }
            kind => kind,
        })
    }
}

fn column(dialect: Dialect, row: &Row) -> Result<Column, Failure> {
    let flag = |index| row.text(index).map(|text| text == "YES");
    let number = |index| row.text(index).map(|text| text.parse().unwrap_or(0));
    let kind = match dialect {
        Dialect::MySql => SqlType::of_mysql(&row.text(1)?.to_lowercase(), flag(5)?, number(6)?, number(7)?),
        Dialect::Postgres => SqlType::of_postgres(row.text(1)?, number(5)?),
    };
    let (name, cast) = (row.text(0)?.to_owned(), row.text(1)?.to_owned());
    Ok(Column { name, kind, is_nullable: flag(2)?, is_key: flag(3)?, is_auto_increment: flag(4)?, cast })
}

fn result_column(name: &str, kind: SqlType) -> Column {
    let (name, cast) = (name.to_owned(), String::new());
    Column { name, kind, is_nullable: true, is_key: false, is_auto_increment: false, cast }
}
