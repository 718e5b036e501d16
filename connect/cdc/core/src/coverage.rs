//! Compares the settings with the tables that exist. Patterns go by name, so a typo or a new name escapes them.

use crate::{
    Config, Database, TableName,
    filter::{entries, patterns, plain_name},
    health,
    records::{is_column_rule, public_name, table_topic},
    settings::{COLUMN_LISTS, TABLE_LISTS},
};
use klamm_connect_api::{Error, Notice, Remarks};
use klamm_connect_core::{Problem, Severity};
use std::{
    collections::{BTreeMap, HashMap},
    sync::Arc,
};

/// The names of each table's columns.
pub type Inventory = BTreeMap<TableName, Vec<String>>;

const REMEDY: &str =
    "Correct or remove such patterns. Each must match a whole name, with its schema or database.";

const UNUSED_NAME: &str = "klamm_unused_name";

/// Keeps the last inventory, because matching is slow.
#[derive(Default)]
pub struct Coverage(Option<Inventory>);

impl Coverage {
    pub fn report(
        &mut self,
        config: &Config,
        remarks: &Remarks,
        inventory: Inventory,
    ) -> Result<(), Problem> {
        if self.0.as_ref() == Some(&inventory) {
            return Ok(());
        }

        let unmatched = find_unmatched(config, &inventory)?;
        let problems: Vec<_> =
            unmatched.iter().map(|(setting, problem)| format!("{setting}: {problem}")).collect();
        let notice = Notice { problem: problems.join("; "), remedy: REMEDY.to_owned() };

        health::show(remarks, "patterns", (!problems.is_empty()).then_some(notice));
        self.0 = Some(inventory);
        Ok(())
    }
}

pub fn check_patterns(config: &Config, inventory: &Inventory) -> Result<Vec<Problem>, Problem> {
    let unmatched = find_unmatched(config, inventory)?.into_iter();
    Ok(unmatched
        .map(|(setting, problem)| Problem::warning(setting, format!("{problem}. {REMEDY}")))
        .collect())
}

fn find_unmatched<'a>(config: &'a Config, inventory: &Inventory) -> Result<Vec<(&'a str, String)>, Problem> {
    let tables: Vec<_> = inventory.keys().map(TableName::to_string).collect();
    let columns =
        inventory.iter().flat_map(|(table, names)| names.iter().map(move |name| format!("{table}.{name}")));
    let columns: Vec<_> = columns.collect();

    let mut found = Vec::new();
    for (setting, list) in &config.settings.0 {
        let setting = public_name(setting);
        let (kind, names) = if setting == TABLE_LISTS[0].name {
            ("table", &tables)
        } else if is_column_rule(setting) || COLUMN_LISTS.iter().any(|key| key.name == setting) {
            ("column", &columns)
        } else {
            continue;
        };

        let mut unmatched = Vec::new();
        for entry in entries(list) {
            let pattern = patterns(setting, &entry.replace(',', "\\,"))?;
            if names.iter().all(|name| pattern.matches(name) == Ok(false)) {
                unmatched.push(entry);
            }
        }
        if !unmatched.is_empty() {
            found.push((setting, format!("no {kind} matches {}", unmatched.join(", "))));
        }
    }
    Ok(found)
}

pub(crate) fn hides_columns(setting: &str) -> bool {
    setting == COLUMN_LISTS[1].name || setting.starts_with("column.mask.")
}

/// Refuses each mask or exclusion that would not hide its column. `keys` has the key columns of each captured table.
pub fn check_hidden(
    config: &Config,
    inventory: &Inventory,
    keys: &Inventory,
) -> Result<Vec<Problem>, Problem> {
    let mut problems = Vec::new();

    for (setting, list) in config.settings.0.iter().filter(|(setting, _)| hides_columns(setting)) {
        let setting = public_name(setting);
        for entry in entries(list) {
            let leak = find_leak(config, setting, &entry, inventory, keys)?;
            problems.extend(leak.map(|leak| Problem::error(setting, leak)));
        }
    }
    Ok(problems)
}

fn find_leak(
    config: &Config,
    setting: &str,
    entry: &str,
    inventory: &Inventory,
    keys: &Inventory,
) -> Result<Option<String>, Problem> {
    let pattern = patterns(setting, &entry.replace(',', "\\,"))?;
    // As a plain name, it may have quotes, a wrong schema, or a database before the schema.
    let plain = plain_name(&entry.replace(['"', '`'], "")).map(|name| format!(".{name}").to_lowercase());
    // So may a pattern, if it singles out both the table and the column.
    let qualifier =
        entry.split_once('.').and_then(|(first, _)| plain_name(first.trim_end_matches(['\\', '['])));
    let singles_out = |table: &str, column: &str| -> Result<bool, Problem> {
        let Some(qualifier) = &qualifier else { return Ok(false) };
        let matches = |table: &str, column: &str| pattern.matches(&format!("{qualifier}.{table}.{column}"));
        Ok(matches(table, column)? && !matches(table, UNUSED_NAME)? && !matches(UNUSED_NAME, column)?)
    };

    let mut has_match = false;
    let mut missed = None;
    for (table, columns) in inventory {
        for column in columns {
            let name = format!("{table}.{column}");
            let is_match = pattern.matches(&name)?;
            has_match |= is_match;
            let Some(key) = keys.get(table) else { continue };

            if is_match {
                let is_key = if config.has_custom_key(table, columns) {
                    config.has_custom_key(table, std::slice::from_ref(column))
                } else {
                    key.contains(column)
                };
                if is_key {
                    return Ok(Some(format!(
                        "{entry} would not hide {name}, because the key of each record has that column. Name other \
                         columns in message.key.columns, or take it out of the pattern."
                    )));
                }
            } else if !has_match && missed.is_none() {
                let short = format!("{}.{column}", table.table);
                let lower = format!(".{short}").to_lowercase();
                let is_meant = pattern.matches(column)?
                    || pattern.matches(&short)?
                    || plain
                        .as_ref()
                        .is_some_and(|plain| plain.ends_with(&lower) || plain[1..] == column.to_lowercase())
                    || singles_out(&table.table, column)?
                    || singles_out(&table.to_string(), column)?
                    || pattern.matches(&name.to_lowercase())?
                    || pattern.matches(&name.to_uppercase())?;
                let is_shown = || -> Result<bool, Problem> {
                    Ok(config.filter.has_column(table, column)?
                        && config.column_rules.visible_length(&name)? > 0)
                };
                if is_meant && is_shown()? {
                    missed = Some(name);
                }
            }
        }
    }

    Ok(missed.filter(|_| !has_match).map(|name| {
        format!("{entry} would not hide {name}, because a pattern must match that whole name. Write {name}.")
    }))
}

/// Fails if the database shows that a mask or an exclusion would not hide its column.
pub(crate) async fn refuse_leaks(database: &dyn Database, config: &Arc<Config>) -> Result<(), Error> {
    if !config.has_masks() {
        return Ok(());
    }

    let mut problems = database.probe(config).await;
    problems.retain(|problem| problem.severity == Severity::Error && hides_columns(&problem.key));
    if problems.is_empty() { Ok(()) } else { Err(problems.into()) }
}

/// Fails if `table` would publish what the settings hide under `alias`, which is another name for its rows.
pub fn check_alias<'a>(
    config: &Config,
    table: &TableName,
    alias: &str,
    columns: impl IntoIterator<Item = &'a String>,
) -> Result<(), Problem> {
    let mut columns = columns.into_iter();
    columns.try_for_each(|column| check_former_name(config, table, column, &format!("{alias}.{column}")))
}

/// Fails if a column would publish what the settings hide under the name `hidden`, which includes a table.
pub(crate) fn check_former_name(
    config: &Config,
    table: &TableName,
    column: &str,
    hidden: &str,
) -> Result<(), Problem> {
    let exposed = format!("{table}.{column}");
    if config.visible_length(hidden)? >= config.visible_length(&exposed)?
        || !config.filter.has_column(table, column)?
    {
        return Ok(());
    }

    let setting = if config.filter.excludes_column(hidden)? { COLUMN_LISTS[1].name } else { "column.mask" };
    let message = format!(
        "{hidden} is hidden, but a rename, a copy or partitioning would publish it as {exposed}. Make the pattern \
         match both names, or exclude the table {table}."
    );
    Err(Problem::error(setting, message))
}

/// In a shared topic, the rows of one table would replace those of the other.
pub fn check_topics(config: &Config, captured: impl IntoIterator<Item = TableName>) -> Result<(), Problem> {
    let mut owners = HashMap::new();

    for table in captured {
        let topic = table_topic(config, &table);
        if let Some(other) = owners.insert(topic.clone(), table.clone()).filter(|other| *other != table) {
            let message = format!(
                "the tables {other} and {table} would share the topic {topic}. Exclude one, and capture it with a \
                 second connector that has another topic.prefix."
            );
            return Err(Problem::error(TABLE_LISTS[0].name, message));
        }
    }
    Ok(())
}
