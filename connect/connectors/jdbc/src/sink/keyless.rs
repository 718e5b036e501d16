//! The records of a table without a key, whose inserts have [numbers](klamm_connect_core::numbered).

use super::{
    keys,
    layout::{self, Part},
    plan::{is_again, stamp_text},
    table::Table,
};
use crate::database::TableName;
use klamm_connect_api::SinkRecord;
use klamm_connect_core::{
    Settings,
    numbered::{Numbered, ROW_FIELD},
};

/// True for an update or a delete, if the sink needs its key.
pub fn is_change(settings: &Settings, record: &SinkRecord) -> bool {
    settings.choice(&keys::PK_MODE) == "record_key"
        && record.record.key.value.is_null()
        && stamp_text(record).is_some()
        && Numbered::of(&record.record).is_none()
}

/// For a record of [`is_change`].
pub fn refusal(settings: &Settings, connector: &str, table: &TableName, record: &SinkRecord) -> String {
    let remedy = remedy(settings, connector, table, record);
    format!("the record has no key, because it changes a row of a table without one. {remedy}")
}

/// A key in the source is not enough: the topic keeps the records without one, and the copy its numbers.
fn remedy(settings: &Settings, connector: &str, table: &TableName, record: &SinkRecord) -> String {
    let own_group = settings.0.get("consumer.override.group.id").cloned();
    let group = own_group.unwrap_or_else(|| format!("connect-{connector}"));
    let topic = &record.origin.partition.0;
    let then = if settings.flag(&keys::CREATE) { "" } else { ", and create it again with that key" };

    format!(
        "1. Give the source's table a primary key, or name its key in message.key.columns, and let the source catch \
         up. 2. Stop the sink with `PUT /connectors/{connector}/stop`. 3. Skip the former records with `klamm groups \
         reset {group} --topic {topic} --to end --execute`. 4. Drop or rename {table}{then}. 5. Run `klamm connect \
         resume {connector}`. 6. Run `klamm connect resync SOURCE TABLE --execute`"
    )
}

/// Removes the number if the table is to have no column for it, and adds a substitute for a sink that only appends.
/// Fails if it would double rows, or if the table needs a number that the record lacks.
pub fn fit_parts(
    settings: &Settings,
    connector: &str,
    table: &Table<'_>,
    record: &SinkRecord,
    parts: &mut Vec<Part>,
) -> Result<(), String> {
    let column = table.column(ROW_FIELD);
    let is_keyed = settings.choice(&keys::PK_MODE) != "none";
    let follows_key = is_keyed && settings.flag(&keys::EVOLVE);

    if !parts[0].is_number() {
        let lacks_number =
            column.is_some_and(|column| column.is_key) && parts.iter().all(|part| part.name != ROW_FIELD);
        let is_change = stamp_text(record).is_some() && Numbered::of(&record.record).is_none();

        if lacks_number && !is_keyed && is_change && !record.record.key.value.is_null() {
            // A table that gets a key is resynced.
            let remedy = remedy(settings, connector, &table.name, record);
            return Err(format!(
                "the source's table now has a key and sends all rows again, which would double them. Give the sink \
                 pk.mode=record_key and insert.mode=upsert. Then take these steps for this table, and for each other \
                 that the sink writes without a key: {remedy}"
            ));
        } else if lacks_number && !is_keyed {
            parts.insert(0, layout::position_part());
        } else if lacks_number && is_change && !follows_key {
            let remedy = remedy(settings, connector, &table.name, record);
            return Err(format!(
                "the record has no number for {ROW_FIELD}, as only inserts without a key do. {remedy}"
            ));
        }
        return Ok(());
    }

    let gets_column = table.columns.is_empty() || (follows_key && !table.key().is_empty());
    if column.is_some() || gets_column {
        return Ok(());
    }
    if is_again(record) == Some(true) {
        return Err(format!(
            "the source sends all rows of a table without a key again, which would double them. Empty {}, add the \
             column {ROW_FIELD} VARCHAR(64) as its primary key, and restart the task",
            table.name
        ));
    }
    parts.remove(0);
    Ok(())
}
