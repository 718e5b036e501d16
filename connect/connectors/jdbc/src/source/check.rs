//! The check of a source's settings.

use super::{
    cursor::Mode,
    keys,
    scan::Scan,
    sql,
    tables::{self, Found, Input},
};
use crate::database::{Address, Cause, Database, Failure, URL, list_names};
use klamm_connect_core::{Key, Problem, Settings, pattern::Pattern};
use std::collections::BTreeMap;

pub fn check(settings: &Settings) -> Vec<Problem> {
    let mut problems = Address::check(settings);
    let mut refuse = |key: &Key, why: &str| problems.push(Problem::error(key.name, why));
    let has = |key: &Key| !settings.text(key).is_empty();
    let mode = Mode::of(settings);
    if mode.has_time() && !has(&keys::TIMESTAMP) && !has(&keys::TIMESTAMP_BY_TABLE) {
        refuse(
            &keys::TIMESTAMP,
            "is missing. This mode needs the column with the time of a row's last change.",
        );
    }
    if has(&keys::QUERY) {
        for key in
            [keys::WHITELIST, keys::BLACKLIST, keys::INCLUDE, keys::EXCLUDE].iter().filter(|key| has(key))
        {
            refuse(key, "cannot be combined with query");
        }
        if !has(&keys::PREFIX) {
            refuse(&keys::PREFIX, "is missing. With query it is the name of the topic.");
        }
    }
    if !settings.text(&keys::PREFIX).chars().all(tables::is_legal_in_topic) {
        refuse(&keys::PREFIX, "may contain only letters, digits, '.', '_' and '-'");
    }
    problems.extend(check_patterns(settings));
    problems
}

pub fn check_query(settings: &Settings) -> Option<Problem> {
    let dialect = Address::of(settings).ok()?.dialect;
    let key = [keys::QUERY, keys::SUFFIX]
        .into_iter()
        .find(|key| sql::has_jdbc_marks(settings.text(key), dialect))?;

    Some(Problem::feature_needs_java(key.name, "JDBC's parameter `?` or its escape `??`"))
}

pub fn check_patterns(settings: &Settings) -> Vec<Problem> {
    let mut problems = Vec::new();
    for key in [keys::INCLUDE, keys::EXCLUDE] {
        problems.extend(settings.list(&key).iter().filter_map(|text| Pattern::new(key.name, text).err()));
    }

    for key in [keys::INCREMENTING_BY_TABLE, keys::TIMESTAMP_BY_TABLE] {
        for entry in settings.list(&key) {
            match entry.rsplit_once(':') {
                Some((pattern, _)) => problems.extend(Pattern::new(key.name, pattern).err()),
                None => {
                    let why = format!("{entry:?} is not a regular expression, a colon and a column");
                    problems.push(Problem::error(key.name, why));
                }
            }
        }
    }
    problems
}

pub async fn probe(settings: &Settings, database: &mut Database) -> Result<Vec<Problem>, Failure> {
    let address = database.address.clone();
    database.connection().await?.pin().await?;
    let (mut problems, inputs) = match tables::query(settings) {
        Some(_) if check_query(settings).is_some() => return Ok(Vec::new()),
        Some(query) => (Vec::new(), vec![Input::Query(query.to_owned())]),
        // `check` reports these, and no table can be selected without them.
        None if !check_patterns(settings).is_empty() => return Ok(Vec::new()),
        None => {
            let found = tables::find(settings, database).await?;
            (
                missing_tables(settings, &address, &found),
                found.selected.into_iter().map(Input::Table).collect(),
            )
        }
    };
    let mut topics = BTreeMap::new();
    for input in &inputs {
        let topic = input.topic(settings);
        if let Some(other) = topics.insert(topic.clone(), input) {
            problems.push(Problem::warning(
                keys::PREFIX.name,
                format!("{other} and {input} share the topic {topic}"),
            ));
        }
        match input.columns(database.connection().await?).await {
            Ok(columns) => {
                problems.extend(Scan::new(settings, &address, input, &columns).err().unwrap_or_default())
            }
            Err(failure) if failure.cause != Cause::Outage && matches!(input, Input::Query(_)) => {
                problems.push(Problem::error(keys::QUERY.name, failure.message));
            }
            Err(failure) => return Err(failure),
        }
    }
    if settings.text(&keys::TIMESTAMP).is_empty() && settings.text(&keys::TIMESTAMP_BY_TABLE).is_empty() {
        // `check` has said it once for all tables.
        problems.retain(|problem| problem.key != keys::TIMESTAMP.name);
    }
    Ok(problems)
}

fn missing_tables(settings: &Settings, address: &Address, found: &Found) -> Vec<Problem> {
    let existing = list_names(found.visible.iter().map(|(table, _)| &table.name));
    let mut problems = Vec::new();
    for wanted in settings.list(&keys::WHITELIST) {
        let is_meant = |table| tables::names(table, address).iter().any(|name| name == wanted);
        let types = settings.list(&keys::TABLE_TYPES);
        let why = match found.visible.iter().find(|(table, _)| is_meant(table)) {
            None => format!("the table {wanted} does not exist. The user can see these: {existing}"),
            Some((_, kind)) if types.iter().any(|listed| listed.eq_ignore_ascii_case(kind)) => continue,
            Some(_) if found.selected.iter().any(is_meant) => continue,
            Some((_, kind)) => format!("{wanted} is a {kind}. Add {kind} to table.types."),
        };
        problems.push(Problem::error(keys::WHITELIST.name, why));
    }
    if problems.is_empty() && found.selected.is_empty() {
        let key = if settings.text(&keys::INCLUDE).is_empty() { URL } else { keys::INCLUDE };
        let why = format!("no table is selected yet. The user can see these: {existing}");
        problems.push(Problem::warning(key.name, why));
    }
    problems
}
