//! A table of the database, and the statements that alter it. Each change can be repeated after a crash.

use super::{definition, layout::Part, plain::Description, statement::join};
use crate::database::{
    Cause, Column, Connection, Dialect, Failure, Keyset, SqlType, Statement, TableName, find_column,
};
use klamm_connect_core::evolution::ColumnType;
use std::collections::{BTreeMap, BTreeSet};

/// All other users of a table queue behind an `ALTER TABLE` that waits. PostgreSQL cancels an autovacuum that is in
/// the way after one second.
const LOCK_TIMEOUT_SECONDS: u32 = 2;

/// Ends with the schema and the table. Only a trigger that precedes an insert can give a new row a value.
const SELF_FILLING: &str = "SELECT CONCAT(column_name) FROM information_schema.columns c \
    WHERE (column_default IS NOT NULL OR generation_expression <> '' OR EXISTS (SELECT 1 \
    FROM information_schema.triggers WHERE event_object_schema = c.table_schema \
    AND event_object_table = c.table_name AND event_manipulation = 'INSERT' AND action_timing <> 'AFTER')) AND";

const COMPUTED: &str =
    "SELECT CONCAT(column_name) FROM information_schema.columns WHERE generation_expression <> '' AND";

pub struct Table<'a> {
    pub connection: &'a mut Connection,
    pub name: TableName,
    /// Empty if the table does not exist.
    pub columns: Vec<Column>,
    /// The columns to which a default, an expression or a trigger may give a value.
    self_filling: BTreeSet<String>,
    /// The generated columns, which take no value.
    computed: BTreeSet<String>,
    /// By column. They are read only for values without a schema.
    pub definitions: BTreeMap<String, String>,
    /// The statements that the database has refused and that the sink can do without, each with its error.
    pub refused: Vec<(String, String)>,
}

impl<'a> Table<'a> {
    pub async fn new(
        connection: &'a mut Connection,
        name: TableName,
        columns: Vec<Column>,
    ) -> Result<Self, Failure> {
        let self_filling = read_names(connection, SELF_FILLING, &name).await?;
        let mut computed = BTreeSet::new();
        if !self_filling.is_empty() {
            computed = read_names(connection, COMPUTED, &name).await?;
        }
        Ok(Self {
            connection,
            name,
            columns,
            self_filling,
            computed,
            definitions: BTreeMap::new(),
            refused: Vec::new(),
        })
    }

    /// Asks the database nothing, and so cannot be altered.
    pub fn described(connection: &'a mut Connection, description: &Description) -> Self {
        Self {
            connection,
            name: description.name.clone(),
            columns: description.columns.clone(),
            self_filling: BTreeSet::new(),
            computed: BTreeSet::new(),
            definitions: description.definitions.clone(),
            refused: Vec::new(),
        }
    }

    pub fn dialect(&self) -> Dialect {
        self.connection.dialect
    }

    pub fn column(&self, name: &str) -> Option<&Column> {
        find_column(&self.columns, name).map(|at| &self.columns[at])
    }

    pub fn key(&self) -> Vec<String> {
        self.columns.iter().filter(|column| column.is_key).map(|column| column.name.clone()).collect()
    }

    pub fn has_key(&self, names: &[String]) -> bool {
        let is_key = |name: &String| self.column(name).is_some_and(|column| column.is_key);
        names.len() == self.key().len() && names.iter().all(is_key)
    }

    /// True if no row can be inserted without a value for the column.
    pub fn needs_value(&self, column: &Column) -> bool {
        !column.is_nullable && !column.is_auto_increment && !self.self_filling.contains(&column.name)
    }

    pub fn computes(&self, column: &Column) -> bool {
        self.computed.contains(&column.name)
    }

    /// `default` returns SQL.
    pub async fn create(
        &mut self,
        columns: &[(String, &Part)],
        default: impl Fn(&Part) -> Option<String>,
    ) -> Result<(), Failure> {
        self.define(&definition::create_table(self.dialect(), &self.name, columns, default)).await
    }

    /// The column allows NULL. The existing rows get `default`, which is SQL.
    pub async fn add(&mut self, name: &str, part: &Part, default: Option<&str>) -> Result<(), Failure> {
        let column = definition::column(self.dialect(), name, part, default);
        self.alter(&format!("ADD COLUMN {column}")).await
    }

    pub async fn rename(&mut self, from: &str, to: &str) -> Result<(), Failure> {
        let (Some(column), None) = (self.column(from), self.column(to)) else { return Ok(()) };

        let change =
            format!("RENAME COLUMN {} TO {}", self.dialect().quote(&column.name), self.dialect().quote(to));
        self.alter(&change).await
    }

    pub async fn widen(&mut self, column: &Column, mut wider: ColumnType) -> Result<(), Failure> {
        let name = self.dialect().quote(&column.name);
        let is_float = matches!(column.column_type(), Some(ColumnType::Float | ColumnType::Double));
        let leaves_floats = is_float && matches!(wider, ColumnType::Decimal { .. } | ColumnType::Number);
        if leaves_floats && self.dialect() == Dialect::MySql && !self.fits_floats(&name, wider).await? {
            wider = ColumnType::Text;
        }
        let kind = definition::wider_type(self.dialect(), wider, column.is_key);

        let change = match (self.dialect(), column.kind) {
            (Dialect::MySql, _) => {
                format!("MODIFY {name} {}", definition::retyped(&self.mysql_definition(column).await?, &kind))
            }
            // The direct cast keeps 15 digits of a double, and 6 of a float.
            (_, own) if leaves_floats => {
                let brackets = if own == SqlType::Array { "[]" } else { "" };
                format!("ALTER {name} TYPE {kind}{brackets} USING {name}::text::{kind}{brackets}")
            }
            (_, SqlType::Array) => format!("ALTER {name} TYPE {kind}[]"),
            (_, SqlType::Boolean) if wider != ColumnType::Text => {
                format!("ALTER {name} DROP DEFAULT, ALTER {name} TYPE {kind} USING {name}::int")
            }
            _ => format!("ALTER {name} TYPE {kind}"),
        };
        self.alter_if_allowed(&change).await
    }

    /// Precedes [`Table::widen`] for a column of floats that becomes a decimal or text. MySQL would make 1.1 the
    /// decimal 1.100000023841858, and would keep six digits in a text. It keeps the digits of a double in both.
    pub async fn shorten_floats(&mut self, column: &Column) -> Result<(), Failure> {
        if column.kind == SqlType::Float32 {
            self.widen(column, ColumnType::Double).await?;
        }
        if self.column(&column.name).is_none_or(|column| column.kind != SqlType::Float64) {
            return Ok(());
        }

        let name = Dialect::MySql.quote(&column.name);
        self.update(&name, &definition::shortest_float(&name), &format!("{name} <> 0")).await
    }

    /// All three arguments are SQL.
    pub async fn update(&mut self, column: &str, value: &str, condition: &str) -> Result<(), Failure> {
        let table = self.name.quoted(self.dialect());
        self.define(&format!("UPDATE {table} SET {column} = {value} WHERE {condition}")).await
    }

    /// MySQL's decimals lack the range of its floats, and it would round the smallest ones to 0.
    async fn fits_floats(&mut self, column: &str, decimal: ColumnType) -> Result<bool, Failure> {
        let kind = definition::wider_type(Dialect::MySql, decimal, false);
        let table = self.name.quoted(Dialect::MySql);
        let sql = format!("SELECT '' FROM {table} WHERE CAST({column} AS {kind}) <> {column} LIMIT 1");

        Ok(self.connection.run(Statement::new(sql, &[])).await?.is_empty())
    }

    pub async fn drop_default(&mut self, column: &Column) -> Result<(), Failure> {
        if !column.is_nullable || !self.self_filling.contains(&column.name) {
            return Ok(());
        }

        let name = self.dialect().quote(&column.name);
        let change = match self.dialect() {
            // After `DROP DEFAULT`, each insert would have to name the column, and a text takes no `SET DEFAULT`.
            Dialect::MySql => {
                let definition = self.mysql_definition(column).await?;
                let Some((kind, _)) = definition.split_once(" DEFAULT ") else { return Ok(()) };
                format!("MODIFY {name} {kind}")
            }
            Dialect::Postgres => format!("ALTER {name} DROP DEFAULT"),
        };
        self.alter_if_allowed(&change).await
    }

    pub async fn allow_null(&mut self, column: &Column) -> Result<(), Failure> {
        let name = self.dialect().quote(&column.name);

        let change = match self.dialect() {
            Dialect::MySql => {
                format!(
                    "MODIFY {name} {}",
                    self.mysql_definition(column).await?.replacen(" NOT NULL", " NULL", 1)
                )
            }
            Dialect::Postgres => format!("ALTER {name} DROP NOT NULL"),
        };
        self.alter_if_allowed(&change).await
    }

    pub fn keyset(&self, names: &[String]) -> Option<Keyset> {
        Keyset::new(self.dialect(), &self.name, &self.columns, names)
    }

    /// True if the key is NULL in some row.
    pub async fn lacks_values(&mut self, key: &Keyset) -> Result<bool, Failure> {
        let table = self.name.quoted(self.dialect());
        let sql = format!("SELECT '' FROM {table} WHERE NOT ({}) LIMIT 1", key.completeness());

        Ok(!self.connection.run(Statement::new(sql, &[])).await?.is_empty())
    }

    /// Makes one column of a key NULL in the rows that share their key.
    pub async fn clear_duplicates(&mut self, key: &Keyset, column: &Column) -> Result<(), Failure> {
        if !column.is_nullable {
            self.allow_null(column).await?;
        }

        let dialect = self.dialect();
        let table = self.name.quoted(dialect);
        let names = join(&key.columns, ", ", |column| dialect.quote(&column.name));
        let shared = format!("SELECT {names} FROM {table} GROUP BY {names} HAVING COUNT(*) > 1");

        // MySQL reads the table of an update only through a derived table.
        let name = dialect.quote(&column.name);
        self.update(&name, "NULL", &format!("({names}) IN (SELECT * FROM ({shared}) d)")).await
    }

    /// With `former_keys`, the key allows NULL, and each of them gets an index. The database refuses a key that is not
    /// unique in the existing rows.
    pub async fn replace_key(&mut self, key: &Keyset, former_keys: &[Vec<String>]) -> Result<(), Failure> {
        const MYSQL: &str = "SELECT DISTINCT index_name FROM information_schema.statistics \
            WHERE (index_name = 'PRIMARY' OR index_name LIKE 'klamm_key_%') AND table_schema = ? AND table_name = ?";
        const POSTGRES: &str = "SELECT conname::text FROM pg_constraint \
            WHERE (contype = 'p' OR conname LIKE 'klamm_key_%') AND conrelid = to_regclass(format('%I.%I', $1, $2))";

        let dialect = self.dialect();
        let (sql, object) =
            if dialect == Dialect::MySql { (MYSQL, "INDEX") } else { (POSTGRES, "CONSTRAINT") };
        let present = self.connection.names(sql, &self.name).await?;
        let mut changes =
            Vec::from_iter(present.iter().map(|name| format!("DROP {object} {}", dialect.quote(name))));
        changes.extend(definition::make_indexable(&key.columns));

        // In PostgreSQL, all indexes of a schema need different names.
        let index = format!("klamm_key_{}", jiff::Timestamp::now().as_nanosecond());
        let list = |columns: &[Column]| join(columns, ", ", |column| dialect.quote(&column.name));
        changes.push(match former_keys {
            [] => format!("ADD PRIMARY KEY ({})", list(&key.columns)),
            _ => format!("ADD CONSTRAINT {index} UNIQUE ({})", list(&key.columns)),
        });

        for (number, former) in former_keys.iter().filter_map(|names| self.keyset(names)).enumerate() {
            let mut columns = former.columns.clone();
            if dialect == Dialect::MySql {
                changes.push(format!("ADD INDEX {index}_{number} ({})", list(&columns)));
            } else {
                // Only a constraint adds an index here. With the whole key it restricts nothing.
                columns.extend(key.columns.iter().filter(|column| !former.columns.contains(column)).cloned());
                changes.push(format!("ADD CONSTRAINT {index}_{number} UNIQUE ({})", list(&columns)));
            }
        }
        self.alter(&changes.join(", ")).await
    }

    /// Returns what follows the name of the column. MySQL drops each attribute that a `MODIFY` does not repeat.
    async fn mysql_definition(&mut self, column: &Column) -> Result<String, Failure> {
        let mut all = self.connection.definitions(&self.name, std::slice::from_ref(column)).await?;
        let missing = || Failure::new(Cause::Changed, format!("{} has no column {}", self.name, column.name));
        all.remove(&column.name).ok_or_else(missing)
    }

    async fn alter(&mut self, change: &str) -> Result<(), Failure> {
        self.define(&format!("ALTER TABLE {} {change}", self.name.quoted(self.dialect()))).await
    }

    /// The user may lack the right, or a view may depend on the column. The values that fit can still be written.
    async fn alter_if_allowed(&mut self, change: &str) -> Result<(), Failure> {
        let sql = format!("ALTER TABLE {} {change}", self.name.quoted(self.dialect()));
        if let Some(error) = self.attempt(&sql).await? {
            self.refused.push((sql, error));
        }
        Ok(())
    }

    async fn define(&mut self, sql: &str) -> Result<(), Failure> {
        let Some(error) = self.attempt(sql).await? else { return Ok(()) };

        Err(Failure::other(format!(
            "cannot create or extend {}: {error}. Make this change yourself, and restart the task: {sql}",
            self.name
        )))
    }

    /// Returns the error with which the database refuses the statement.
    ///
    /// Another task may run the same statement at the same time. Only the columns tell that, because the error is the
    /// same for a name that can never be used, such as PostgreSQL's `xmin`.
    async fn attempt(&mut self, sql: &str) -> Result<Option<String>, Failure> {
        let outcome = run_with_lock_timeout(self.connection, sql).await;
        if let Err(failure @ Failure { cause: Cause::Outage, .. }) = outcome {
            let waiting =
                format!("the sink retries `{sql}`, for which other transactions on the table must end");
            return Err(failure.during(waiting));
        }

        let table = &self.name;
        let columns = self.connection.columns(table).await?;
        let self_filling = read_names(self.connection, SELF_FILLING, table).await?;
        let has_changed = columns != self.columns || self_filling != self.self_filling;
        self.columns = columns;
        self.self_filling = self_filling;

        match outcome {
            Ok(()) if self.columns.is_empty() => {
                Err(Failure::other(format!("the user cannot see the new table {table}")))
            }
            Ok(()) => {
                tracing::info!(sql, "changed a table");
                Ok(None)
            }
            Err(_) if has_changed => {
                Err(Failure::new(Cause::Changed, format!("another task has changed {table}")))
            }
            Err(failure) => Ok(Some(failure.message)),
        }
    }
}

async fn run_with_lock_timeout(connection: &mut Connection, sql: &str) -> Result<(), Failure> {
    // The statements of one request are one transaction, so the setting does not leak through a pooler.
    if connection.dialect == Dialect::Postgres {
        return connection
            .command(&format!("SET LOCAL lock_timeout = '{LOCK_TIMEOUT_SECONDS}s'; {sql}"))
            .await;
    }

    let usual = connection.text("SELECT CAST(@@lock_wait_timeout AS CHAR)").await?;
    connection.command(&format!("SET lock_wait_timeout = {LOCK_TIMEOUT_SECONDS}")).await?;
    let outcome = connection.command(sql).await;

    // The task closes its connection after an outage.
    if !matches!(outcome, Err(Failure { cause: Cause::Outage, .. })) {
        connection.command(&format!("SET lock_wait_timeout = {usual}")).await?;
    }
    outcome
}

async fn read_names(
    connection: &mut Connection,
    select: &str,
    table: &TableName,
) -> Result<BTreeSet<String>, Failure> {
    let sql = match connection.dialect {
        Dialect::MySql => format!("{select} table_schema = ? AND table_name = ?"),
        Dialect::Postgres => format!("{select} table_schema = $1::name AND table_name = $2::name"),
    };

    Ok(connection.names(&sql, table).await?.into_iter().collect())
}
