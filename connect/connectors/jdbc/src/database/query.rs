//! The columns of a user's query, as the drivers describe them. The query is not run.

use super::{Column, Connection, Dialect, Failure, SqlType, Statement, connection::Link};
use serde_json::Value as Json;
use sqlx::{
    AssertSqlSafe, Column as _, Connection as _, Executor, SqlSafeStr, Statement as _, TypeInfo,
    mysql::MySqlColumn, postgres::PgColumn,
};

/// The name of a type, whether it is an enum, and of the table's column its modifier and whether it refuses NULL.
const POSTGRES_TYPE: &str = "SELECT format_type(t.oid, -1), (t.typtype = 'e')::text, atttypmod::text, \
    (attnotnull OR d.typnotnull)::text FROM pg_type t \
    LEFT JOIN pg_attribute ON attrelid = $2::oid AND attnum = $3::int2 LEFT JOIN pg_type d ON d.oid = atttypid \
    WHERE t.oid = $1::oid";

impl Connection {
    /// The caller pins the session.
    pub async fn result_columns(&mut self, query: &str) -> Result<Vec<Column>, Failure> {
        let sql = AssertSqlSafe(format!("SELECT * FROM ({query}\n) q")).into_sql_str();

        // A cached statement would have the columns of its first use.
        match self.parts() {
            (Link::MySql(link), patience) => {
                patience.wait(link.clear_cached_statements()).await?;
                let statement = patience.wait(link.prepare(sql)).await?;
                // A subquery can change the width of an expression, and whether it allows NULL.
                let plain =
                    patience.wait(link.prepare(AssertSqlSafe(query.to_owned()).into_sql_str())).await?;

                let mut columns = Vec::new();
                for (described, plain) in statement.columns().iter().zip(plain.columns()) {
                    columns.push(self.mysql_column(query, described, plain).await?);
                }
                Ok(columns)
            }
            (Link::Postgres(link), patience) => {
                patience.wait(link.clear_cached_statements()).await?;
                let statement = patience.wait(link.prepare(sql)).await?;
                self.postgres_columns(query, statement.columns()).await
            }
            #[cfg(test)]
            (Link::Scripted(_), _) => Err(Failure::other("a script describes no query")),
        }
    }

    async fn postgres_columns(
        &mut self,
        query: &str,
        described: &[PgColumn],
    ) -> Result<Vec<Column>, Failure> {
        let mut columns = Vec::new();
        let mut planned = Vec::new();
        for (index, described) in described.iter().enumerate() {
            let ids = [described.type_info().oid(), described.relation_id()];
            let [kind, table] = ids.map(|id| id.map_or(0, |id| id.0).to_string());
            let number = described.relation_attribute_no().unwrap_or(0).to_string();
            let row = self.row(Statement::new(POSTGRES_TYPE, &[&kind, &table, &number])).await?;

            let name = row.text(0)?;
            let stored = row.text(2)?.parse().unwrap_or(-1);
            let mut modifier = stored;
            if stored < 0 && matches!(name, "numeric" | "\"bit\"") {
                if planned.is_empty() {
                    planned = self.planned_types(query).await?;
                }
                modifier =
                    self.modifier(planned.get(index).ok_or_else(|| undescribed(described.name()))?).await?;
            }

            let kind = SqlType::of_postgres(name, modifier, row.text(1)? == "true");
            columns.push(column(described.name(), kind, row.text(3)? != "true"));
        }
        Ok(columns)
    }

    /// The types with their modifiers, such as `numeric(8,2)`, which sqlx hides. The planner replaces each unused
    /// column of a subquery by a NULL of its type, and `EXPLAIN` prints these. `OFFSET` keeps the subquery in the
    /// plan, and the second use of the `WITH` keeps the user's query apart from it.
    async fn planned_types(&mut self, query: &str) -> Result<Vec<String>, Failure> {
        fn outputs(plan: &Json) -> Option<&Vec<Json>> {
            if plan["Alias"] == "klamm_types" {
                return plan["Output"].as_array();
            }
            plan["Plans"].as_array()?.iter().find_map(outputs)
        }

        let sql = format!(
            "EXPLAIN (VERBOSE, FORMAT JSON) WITH klamm_query AS ({query}\n) \
             SELECT (SELECT 1 FROM klamm_query) FROM (SELECT * FROM klamm_query klamm_types OFFSET 0) q"
        );
        let plans: Json = serde_json::from_str(&self.text(&sql).await?).unwrap_or_default();
        let nulls = outputs(&plans[0]["Plan"]).into_iter().flatten();
        Ok(nulls.map_while(|null| Some(null.as_str()?.strip_prefix("NULL::")?.to_owned())).collect())
    }

    /// The `atttypmod` of a `numeric`, a `bit`, or a domain over them.
    async fn modifier(&mut self, name: &str) -> Result<i32, Failure> {
        let numbers: Vec<i32> = name.split(['(', ',', ')']).filter_map(|part| part.parse().ok()).collect();
        Ok(match numbers[..] {
            [width] => width,
            [precision, scale] => ((precision << 16) | (scale & 0x7ff)) + 4,
            _ => {
                let sql = "SELECT typtypmod::text FROM pg_type WHERE oid = $1::regtype";
                self.row(Statement::new(sql, &[name])).await?.text(0)?.parse().unwrap_or(-1)
            }
        })
    }

    /// sqlx hides the scale of a decimal, and takes text with a binary collation for bytes. A row of NULLs with the
    /// query's types shows both.
    async fn mysql_column(
        &mut self,
        query: &str,
        described: &MySqlColumn,
        plain: &MySqlColumn,
    ) -> Result<Column, Failure> {
        let name = Dialect::MySql.quote(described.name());
        let of_nulls = |expression: String| {
            format!(
                "SELECT {expression} FROM (SELECT 1) o LEFT JOIN (SELECT * FROM ({query}\n) r LIMIT 0) q ON TRUE"
            )
        };
        let outer = match mysql_type(described) {
            SqlType::Decimal { .. } => {
                let zero = self.text(&of_nulls(format!("CAST(COALESCE(q.{name}, 0) AS CHAR)"))).await?;
                let scale = zero.split_once('.').map_or(0, |(_, digits)| digits.len());
                SqlType::Decimal { precision: 65, scale: i32::try_from(scale).unwrap_or(0) }
            }
            SqlType::Bytes if self.text(&of_nulls(format!("CHARSET(q.{name})"))).await? != "binary" => {
                SqlType::Text
            }
            kind => kind,
        };

        let Attributes { width, is_unsigned, is_nullable } =
            Attributes::of(plain).ok_or_else(|| undescribed(plain.name()))?;
        let kind = match (outer, mysql_type(plain)) {
            // The width counts the point and the sign.
            (SqlType::Decimal { scale, .. }, _) => {
                SqlType::Decimal { precision: width - i32::from(scale > 0) - i32::from(!is_unsigned), scale }
            }
            (SqlType::Bits(_), _) => SqlType::Bits(u8::try_from(width).unwrap_or(64)),
            (_, SqlType::Integer(8)) if width == 1 => SqlType::Flag { is_unsigned },
            (SqlType::Integer(_) | SqlType::Unsigned, plain) if plain.is_integer() => plain,

            (kind, _) => kind,
        };
        Ok(column(described.name(), kind, is_nullable))
    }
}

fn mysql_type(described: &MySqlColumn) -> SqlType {
    let name = described.type_info().name().to_lowercase();
    let base = name.trim_end_matches(" unsigned");
    SqlType::of_mysql(base, base != name, 64, 0)
}

/// What MySQL says of a result's column, and sqlx shows only through `Debug`.
struct Attributes {
    width: i32,
    is_unsigned: bool,
    is_nullable: bool,
}

impl Attributes {
    fn of(described: &MySqlColumn) -> Option<Self> {
        let text = format!("{:?}", described.type_info());
        let after = |start: &str| text.split_once(start)?.1.split(')').next();
        let flags = after("ColumnFlags(")?;
        let width: u32 = after("max_size: Some(")?.parse().ok()?;

        Some(Self {
            width: width.try_into().unwrap_or(i32::MAX),
            is_unsigned: flags.contains("UNSIGNED"),
            is_nullable: !flags.contains("NOT_NULL"),
        })
    }
}

fn undescribed(name: &str) -> Failure {
    Failure::other(format!("the database does not tell the type of {name}. Read a view with this query."))
}

fn column(name: &str, kind: SqlType, is_nullable: bool) -> Column {
    Column {
        name: name.to_owned(),
        kind,
        is_nullable,
        is_key: false,
        is_auto_increment: false,
        time_places: None,
        fixed_point: None,
        cast: String::new(),
        number: None,
        default: None,
        is_generated: false,
    }
}
