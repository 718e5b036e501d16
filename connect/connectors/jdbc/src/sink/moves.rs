//! Takes a row to its new key, if the source's events lack one of its large (TOAST) values.
//!
//! A changed key is a deletion and an insertion, often in two partitions, and each names the other key. Whichever
//! comes first moves the row. The other then finds no row with the old key, or one with the new key, and moves nothing.
//! A sink that deletes no rows copies the row instead.

use super::statement::{Action, Row, Target, join};
use crate::database::{Cause, Column, Connection, Dialect, Failure, Parameter, Statement};

/// `other` has the other key. `kept` are the columns whose values the row lacks.
pub fn statement(
    target: &Target,
    row: &Row,
    other: &[Parameter],
    kept: &[Column],
    deletes_rows: bool,
) -> Option<Statement> {
    let own = &row.cells[..target.keys];
    let (old, new) = match target.action {
        Action::Delete => (own, other),
        Action::Upsert if !kept.is_empty() => (other, own),
        _ => return None,
    };

    let quote = |column: &Column| target.dialect.quote(&column.name);
    let mut parameters = Vec::new();
    let mut bind = |cells: &[Parameter], is_named: bool, separator: &str| {
        let terms = target.columns.iter().zip(cells).map(|(column, cell)| {
            let name = if is_named { format!("{} = ", quote(column)) } else { String::new() };
            if *cell == Parameter::Null {
                return format!("{name}NULL");
            }

            parameters.push(cell.clone());
            match target.dialect {
                Dialect::MySql => format!("{name}?"),
                Dialect::Postgres => format!("{name}${}::text::{}", parameters.len(), column.cast),
            }
        });
        terms.collect::<Vec<_>>().join(separator)
    };

    let table = target.table.quoted(target.dialect);
    let change = if deletes_rows {
        format!("UPDATE {table} SET {}", bind(new, true, ", "))
    } else {
        let (names, kept) = (join(&target.columns, ", ", quote), join(kept, ", ", quote));
        format!(
            "INSERT INTO {table} ({names}, {kept}) SELECT {}, {kept} FROM {table}",
            bind(&row.cells, false, ", ")
        )
    };

    // MySQL reads the table that it changes only through a derived table, which the limit keeps it from merging.
    let sql = format!(
        "{change} WHERE {} AND NOT EXISTS (SELECT 1 FROM (SELECT 1 FROM {table} WHERE {} LIMIT 1) taken)",
        bind(old, true, " AND "),
        bind(new, true, " AND ")
    );
    Some(Statement { sql, parameters })
}

/// If a constraint forbids the move, the records are written as they are, and the missing value is reported.
pub async fn execute(connection: &mut Connection, statement: Statement) -> Result<(), Failure> {
    connection.set_savepoint().await?;
    let is_moved = match connection.execute(statement).await {
        Err(Failure { cause: Cause::Row, .. }) => false,
        outcome => outcome.map(|_| true)?,
    };
    connection.end_savepoint(is_moved).await
}
