//! Leaves out the generated columns that could tell the value of a hidden one.

use crate::{Config, TableName};
use klamm_connect_api::Notice;
use klamm_connect_core::Problem;

/// Takes the generated columns in their order, each with its inputs. Returns those that the user has not asked for.
pub fn withheld<'a>(
    config: &Config,
    table: &TableName,
    generated: impl Iterator<Item = (&'a String, &'a Vec<String>)>,
) -> Result<Vec<&'a String>, Problem> {
    let mut withheld = Vec::new();

    for (column, inputs) in generated {
        // In MySQL a column can also be computed from an earlier generated one.
        let is_indirect = inputs.iter().any(|input| withheld.contains(&input));
        let is_revealing = config.reveals_input(table, column, inputs)?
            || (is_indirect && config.shows_unasked(table, column)?);

        if is_revealing && !config.has_custom_key(table, std::slice::from_ref(column)) {
            withheld.push(column);
        }
    }
    Ok(withheld)
}

/// A key cannot do without its column.
#[must_use]
pub fn refuse_key(table: &TableName, column: &str) -> Problem {
    let message = format!(
        "the key of {table} has the column {column}, which is computed from a hidden one. To publish it, name it in \
         message.key.columns. Or name another key there, and add it to column.exclude.list"
    );
    Problem::error(crate::settings::KEY_COLUMNS.name, message)
}

/// `which` says which columns the source leaves out besides.
#[must_use]
pub fn notice(table: &TableName, omitted: &[&str], which: &str) -> Option<Notice> {
    (!omitted.is_empty()).then(|| Notice {
        problem: format!("records of {table} lack these generated columns: {}", omitted.join(", ")),
        remedy: format!(
            "The source leaves out one that is computed from a hidden column{which}. Add them to column.exclude.list."
        ),
    })
}
