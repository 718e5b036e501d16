//! The table of a topic.
//!
//! The Java connector replaces `${topic}` first, and then reads up to three parts, each with or without quotes. So a
//! dot of the topic separates a schema. Where Java would find no such schema, the dot is a part of the table's name.

use super::keys;
use crate::{
    database::{Column, Connection, Dialect, Failure, Statement, TableName},
    mapping,
};
use klamm_connect_core::Settings;

const TOPIC: &str = "${topic}";

/// The columns are empty if the table does not exist.
pub async fn find_table(
    settings: &Settings,
    connection: &mut Connection,
    topic: &str,
) -> Result<(TableName, Vec<Column>), Failure> {
    let dialect = connection.dialect;
    let topic = fold(settings, dialect, topic);
    let mut format = fold(settings, dialect, settings.text(&keys::TABLE));
    if settings.flag(&keys::NORMALIZE) {
        format = format.replace(TOPIC, &topic).replace(|letter: char| !letter.is_ascii_alphanumeric(), "_");
    }

    let parts = split(dialect, &format).ok_or_else(|| {
        Failure::other("table.name.format has an empty part, or a quote that is not closed")
    })?;
    let parts: Vec<String> = parts.iter().map(|part| part.replace(TOPIC, &topic)).collect();
    let whole = match &parts[..] {
        [.., schema, name] => TableName { schema: schema.clone(), name: name.clone() },
        _ => TableName { schema: connection.current_schema().await?, name: parts.concat() },
    };
    let is_valid = dialect.check_name(&whole.schema).and(dialect.check_name(&whole.name));
    let columns = if is_valid.is_ok() { connection.columns(&whole).await? } else { Vec::new() };

    let java_parts = split(dialect, &format.replace(TOPIC, &topic)).unwrap_or_default();
    if let Some(qualified) = qualified(connection, &java_parts).await?.filter(|table| *table != whole) {
        let own = connection.columns(&qualified).await?;
        let chosen = mapping::is_chosen(settings).then_some(true);
        // In MySQL, Java takes no name with a database.
        let splits = if dialect == Dialect::MySql { Some(false) } else { chosen };
        match (!columns.is_empty(), !own.is_empty(), splits) {
            (true, true, None) => return Err(ambiguous(dialect, &whole, &qualified)),
            (false, true, _) | (false, false, None) | (_, _, Some(true)) => {
                return Ok((qualified, own));
            }
            _ => {}
        }
    }

    if whole.schema.is_empty() {
        return Err(Failure::other(
            "the URL selects no existing database or schema, nor does table.name.format",
        ));
    }
    is_valid.map_err(Failure::other)?;
    Ok((whole, columns))
}

/// `None` unless the parts name a schema of this database that exists, and does not belong to the system.
async fn qualified(connection: &mut Connection, parts: &[String]) -> Result<Option<TableName>, Failure> {
    const POSTGRES: &str = "SELECT '' FROM pg_namespace WHERE nspname = $1 AND $2 IN ('', current_database()::text) \
        AND nspname !~ '^(pg_|information_schema$)'";
    const MYSQL: &str = "SELECT '' FROM information_schema.schemata WHERE schema_name = ? AND ? = '' \
        AND schema_name NOT IN ('mysql', 'sys', 'information_schema', 'performance_schema')";

    let (database, schema, name) = match parts {
        [schema, name] => ("", schema, name),
        [database, schema, name] => (database.as_str(), schema, name),
        _ => return Ok(None),
    };
    connection.dialect.check_name(name).map_err(Failure::other)?;

    let sql = if connection.dialect == Dialect::MySql { MYSQL } else { POSTGRES };
    let found = connection.run(Statement::new(sql, &[schema, database])).await?;
    Ok(found.first().map(|_| TableName { schema: schema.clone(), name: name.clone() }))
}

fn ambiguous(dialect: Dialect, whole: &TableName, qualified: &TableName) -> Failure {
    Failure::other(format!(
        "both {} and {} exist. Set klamm.mapping=java to write to the first, or put ${{topic}} of \
         table.name.format between quotes for the second",
        qualified.quoted(dialect),
        whole.quoted(dialect)
    ))
}

fn split(dialect: Dialect, mut text: &str) -> Option<Vec<String>> {
    let quote = if dialect == Dialect::MySql { '`' } else { '"' };

    let mut parts = Vec::new();
    loop {
        let (part, rest) = match text.strip_prefix(quote) {
            Some(quoted) => quoted.split_once(quote)?,
            None => text.split_at(text.find('.').unwrap_or(text.len())),
        };
        if part.is_empty() {
            return None;
        }

        parts.push(part.to_owned());
        if rest.is_empty() {
            return Some(parts);
        }
        text = rest.strip_prefix('.')?;
    }
}

pub fn fold(settings: &Settings, dialect: Dialect, name: &str) -> String {
    let is_unquoted = settings.choice(&keys::QUOTE) == "never" || !settings.flag(&keys::AIVEN_QUOTE);
    let folds = dialect == Dialect::Postgres && is_unquoted;
    if folds { name.to_ascii_lowercase() } else { name.to_owned() }
}
