//! The statements that write many rows at once.

use crate::database::{Column, Dialect, Parameter, Statement, TableName, find_column};
use std::{borrow::Borrow, collections::HashSet};

/// MySQL counts the parameters of a statement in 16 bits.
const MOST_PARAMETERS: usize = 65_535;
/// Below the smallest default of `max_allowed_packet`.
pub const MOST_BYTES: usize = 2 << 20;
/// With too many conditions, MySQL gives up its index.
const MOST_CONDITIONS: usize = 512;

/// MySQL has no function that raises an error, but it evaluates this subquery only when it needs its value.
pub const RAISE: &str = "(SELECT 1 UNION SELECT 2)";
pub const GUARD_ERROR: &str = "Subquery returns more than 1 row";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Action {
    Insert,
    Upsert,
    Update,
    Delete,
    /// PostgreSQL checks the values as for an insert, and adds the rows whose key is missing.
    Offer,
    /// Counts the rows that have the keys.
    Count,
    /// Finds rows by a former key, and sets the rest of their present key where that is NULL and still free.
    Adopt,
}

#[derive(Clone)]
pub struct Target {
    pub dialect: Dialect,
    pub table: TableName,
    pub action: Action,
    /// Empty if there is nothing to write to.
    pub columns: Vec<Column>,
    /// So many of the first columns are the key.
    pub keys: usize,
    /// The columns by which an upsert finds its row.
    pub conflict: Vec<String>,
    /// MySQL's upsert matches any unique key. A guarded one fails with [`GUARD_ERROR`] if the row has another key.
    pub is_guarded: bool,
}

/// Of one statement.
#[derive(Clone, Copy)]
pub struct Limits {
    pub rows: usize,
    pub bytes: usize,
}

/// The parameters of one record, with its position in the batch.
pub struct Row {
    pub index: usize,
    pub cells: Vec<Parameter>,
}

impl Row {
    /// For [`Target::select`].
    pub fn select(&self, positions: &[usize]) -> Self {
        let cells = positions.iter().map(|at| self.cells[*at].clone()).collect();
        Self { index: self.index, cells }
    }

    /// The first cells, as PostgreSQL gets them.
    pub fn key(&self, keys: usize) -> Vec<Option<&str>> {
        self.cells[..keys].iter().map(text).collect()
    }

    /// An upper limit of its bytes in a request.
    pub fn size(&self) -> usize {
        let size = |cell: &Parameter| match cell {
            Parameter::Text(text) => text.len() + 12,
            Parameter::Bytes(bytes) => bytes.len() + 12,
            Parameter::Decimal(_) => 100,
            _ => 12,
        };
        self.cells.iter().map(size).sum()
    }
}

impl Target {
    pub fn with_action(&self, action: Action) -> Self {
        let columns = if action == Action::Count { &self.columns[..self.keys] } else { &self.columns[..] };
        Self { action, columns: columns.to_vec(), ..self.clone() }
    }

    /// Has the columns at these positions, of which so many are the key.
    pub fn select(&self, action: Action, positions: &[usize], keys: usize) -> Self {
        let columns = positions.iter().map(|at| self.columns[*at].clone()).collect();
        Self { action, columns, keys, ..self.clone() }
    }

    /// Returns `None` unless it has all these columns.
    pub fn positions(&self, names: &[String]) -> Option<Vec<usize>> {
        names.iter().map(|name| find_column(&self.columns, name)).collect()
    }

    /// The number of the first rows that one statement takes.
    pub fn capacity(&self, rows: &[impl Borrow<Row>], limits: Limits) -> usize {
        let mut bytes = 0;
        let fits = |row: &&Row| {
            bytes += row.size();
            bytes <= limits.bytes
        };
        // A statement of PostgreSQL can change a row only once, and triggers must see each change.
        let allows_repeats = self.dialect == Dialect::MySql
            || matches!(self.action, Action::Insert | Action::Delete | Action::Offer);
        let mut keys = HashSet::new();
        let distinct = borrowed(rows).take_while(|&row| allows_repeats || keys.insert(row.key(self.keys)));
        let most = match (self.dialect, self.action) {
            (Dialect::MySql, Action::Update | Action::Adopt) => 1,
            (Dialect::MySql, Action::Delete) => limits.rows.min(MOST_CONDITIONS),
            _ => limits.rows,
        };

        let count = distinct.take(most).take_while(fits).count().max(1);
        match self.dialect {
            Dialect::Postgres => count,
            // Each number of rows is another prepared statement.
            Dialect::MySql => 1 << count.min(MOST_PARAMETERS / self.columns.len().max(1)).max(1).ilog2(),
        }
    }

    pub fn changes_nothing(&self) -> bool {
        self.columns.is_empty() || (self.action == Action::Update && self.keys == self.columns.len())
    }

    /// `None` if the rows change nothing.
    pub fn statement(&self, rows: &[impl Borrow<Row>]) -> Option<Statement> {
        (!self.changes_nothing()).then(|| match self.dialect {
            Dialect::MySql => self.mysql(rows),
            Dialect::Postgres => Statement {
                sql: self.postgres(|number| format!("${}", number + 1)),
                parameters: self.arrays(rows),
            },
        })
    }

    fn mysql(&self, rows: &[impl Borrow<Row>]) -> Statement {
        let (table, names) = (self.table.quoted(self.dialect), self.names());
        let (key, others) = names.split_at(self.keys);
        let tuples = || vec![format!("({})", vec!["?"; names.len()].join(",")); rows.len()].join(",");
        let insert = || format!("INSERT INTO {table} ({}) VALUES {}", names.join(", "), tuples());
        let is_row = || join(key, " AND ", |name| format!("{name} = ?"));
        let mut parameters: Vec<Parameter> =
            borrowed(rows).flat_map(|row| row.cells[..names.len()].iter().cloned()).collect();
        let sql = match self.action {
            Action::Insert => insert(),
            Action::Offer => unreachable!("only changes for PostgreSQL are merged"),
            Action::Upsert => {
                let changed = if others.is_empty() { key } else { others };
                let assignments = join(changed, ", ", |name| format!("{name} = VALUES({name})"));
                format!("{} ON DUPLICATE KEY UPDATE {}{assignments}", insert(), self.guard())
            }
            Action::Update => {
                parameters.rotate_left(self.keys);
                format!(
                    "UPDATE {table} SET {} WHERE {}",
                    join(others, ", ", |name| format!("{name} = ?")),
                    is_row()
                )
            }
            Action::Adopt => {
                parameters.rotate_left(self.keys);
                let assignments = join(others, ", ", |name| format!("{name} = ?"));
                let lacks_key = join(others, " OR ", |name| format!("{name} IS NULL"));
                format!("UPDATE IGNORE {table} SET {assignments} WHERE {} AND ({lacks_key})", is_row())
            }
            Action::Count => {
                format!(
                    "SELECT CONCAT(COUNT(*)) FROM {table} WHERE {}",
                    vec![is_row(); rows.len()].join(" OR ")
                )
            }
            Action::Delete => {
                format!("DELETE FROM {table} WHERE {}", vec![is_row(); rows.len()].join(" OR "))
            }
        };
        Statement { sql, parameters }
    }

    fn guard(&self) -> String {
        let key: Vec<String> = self.conflict.iter().map(|name| self.dialect.quote(name)).collect();
        let Some(first) = key.first().filter(|_| self.is_guarded) else { return String::new() };

        let is_own_row = join(&key, " AND ", |name| format!("{name} <=> VALUES({name})"));
        format!("{first} = IF(IF({is_own_row}, 1, {RAISE}), {first}, NULL), ")
    }

    /// Each column is one array, so one prepared statement serves any number of rows. `array` returns the SQL for it.
    pub fn postgres(&self, array: impl Fn(usize) -> String) -> String {
        let (table, names) = (self.table.quoted(self.dialect), self.names());
        let numbers: Vec<usize> = (0..names.len()).collect();
        let (key, others) = numbers.split_at(self.keys);
        let arrays = join(&numbers, ", ", |number| format!("unnest({}::text[])", array(*number)));
        let input =
            format!("ROWS FROM ({arrays}) r({})", join(&numbers, ", ", |number| format!("c{number}")));
        let value = |number: &usize| format!("r.c{number}::{}", self.columns[*number].cast);
        let (list, values) = (names.join(", "), join(&numbers, ", ", value));
        let insert = format!("INSERT INTO {table} AS t ({list}) SELECT {values} FROM {input}");
        let is_row = join(key, " AND ", |number| format!("t.{} = {}", names[*number], value(number)));
        let conflict =
            format!("ON CONFLICT ({})", join(&self.conflict, ", ", |name| self.dialect.quote(name)));
        let update = || {
            let assignments = join(others, ", ", |number| format!("{} = {}", names[*number], value(number)));
            format!("UPDATE {table} t SET {assignments} FROM {input} WHERE {is_row}")
        };
        match self.action {
            Action::Insert => insert,
            Action::Offer => format!("{insert} {conflict} DO NOTHING"),
            Action::Upsert if others.is_empty() => format!("{insert} {conflict} DO NOTHING"),
            Action::Upsert => {
                let assignments = join(&names[self.keys..], ", ", |name| format!("{name} = EXCLUDED.{name}"));
                format!("{insert} {conflict} DO UPDATE SET {assignments}")
            }
            Action::Update => update(),
            Action::Adopt => {
                let lacks_key = join(others, " OR ", |number| format!("t.{} IS NULL", names[*number]));
                let mut new_key = numbers.clone();
                new_key.retain(|number| self.conflict.contains(&self.columns[*number].name));
                let is_taken =
                    join(&new_key, " AND ", |number| format!("o.{} = {}", names[*number], value(number)));
                format!(
                    "{} AND ({lacks_key}) AND NOT EXISTS (SELECT FROM {table} o WHERE {is_taken})",
                    update()
                )
            }
            Action::Count => {
                format!(
                    "SELECT COUNT(*)::text FROM {input} WHERE EXISTS (SELECT FROM {table} t WHERE {is_row})"
                )
            }
            Action::Delete => format!("DELETE FROM {table} t USING {input} WHERE {is_row}"),
        }
    }

    pub fn arrays(&self, rows: &[impl Borrow<Row>]) -> Vec<Parameter> {
        let column = |number: usize| borrowed(rows).map(|row| text(&row.cells[number])).collect();
        (0..self.columns.len()).map(|number| Parameter::Texts(column(number))).collect()
    }

    fn names(&self) -> Vec<String> {
        self.columns.iter().map(|column| self.dialect.quote(&column.name)).collect()
    }
}

fn borrowed<R: Borrow<Row>>(rows: &[R]) -> impl Iterator<Item = &Row> {
    rows.iter().map(R::borrow)
}

pub fn text(cell: &Parameter) -> Option<&str> {
    if let Parameter::Text(text) = cell { Some(text) } else { None }
}

pub fn join<T>(items: &[T], separator: &str, sql: impl Fn(&T) -> String) -> String {
    items.iter().map(sql).collect::<Vec<_>>().join(separator)
}
