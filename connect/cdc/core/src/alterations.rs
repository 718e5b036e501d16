//! DDL that changes rows without change events.

use crate::{
    Config, TableName, coverage,
    settings::{IGNORES_DROPPED_PARTITIONS, SKIPPED},
};
use klamm_connect_api::Remarks;
use klamm_connect_core::{Problem, evolution::ColumnChange};

pub const REPLACED: &str = "it has replaced another table of that name";
pub const RETURNED: &str = "it was not captured for a while";
pub const GAINED_KEY: &str = "it has gained a key";
pub(crate) const CASCADED: &str = "a foreign key may have cascaded to it";
const REKEYED: &str = "its key has changed";

pub(crate) const MISSED_DELETES: &str = "missed deletes";
pub(crate) const DROPPED_PARTITION: &str = "dropped partition";
const OTHER_CONSUMERS: &str = "Other consumers of its topic must remove such rows themselves.";

/// Returns the cause if the table must get a resync. Otherwise it records an incident for each column.
/// Fails if a hidden column was renamed to a name that the settings would publish.
pub fn reread_or_report(
    config: &Config,
    remarks: &Remarks,
    table: &TableName,
    columns: &[(String, ColumnChange)],
) -> Result<Option<String>, Problem> {
    // This comes first, because a snapshot for any column would publish all values of one that has escaped its mask.
    for (column, change) in columns {
        if let ColumnChange::Renamed { from } = change {
            coverage::check_former_name(config, table, column, &format!("{table}.{from}"))?;
        }
    }

    for (column, change) in columns {
        let is_sent = *change == ColumnChange::Rekeyed || config.needs_column(table, column)?;
        if !is_sent {
            continue;
        }
        if config.rereads(table)? {
            let is_rekeyed = columns.iter().any(|(_, change)| *change == ColumnChange::Rekeyed);
            return Ok(Some(if is_rekeyed {
                REKEYED.to_owned()
            } else {
                format!("its column {column} was altered")
            }));
        }

        let cause = match change {
            ColumnChange::Replaced => "has replaced an earlier column of that name",
            ColumnChange::Filled => "was added with values that differ from the default in its schema",
            ColumnChange::Converted => "was converted, or has an enum value that was renamed",
            ColumnChange::Rekeyed => "has joined or left the key",
            // Sinks see these, and report what they cannot follow.
            ColumnChange::Renamed { .. } | ColumnChange::Declared => continue,
        };
        report_drift(
            config,
            remarks,
            &table.to_string(),
            &format!("altered {column}"),
            format!(
                "copies of {table} may differ, because ALTER TABLE writes no change events: `{column}` {cause}"
            ),
            "With klamm.reread.on.alter=true the connector does that by itself the next time, unless snapshot.mode or \
             snapshot.include.collection.list rules that out.",
        );
    }
    Ok(None)
}

/// For a table that has taken the name of another. Returns true if a truncate event must precede its rows, and
/// otherwise records an incident. `has_all_rows` says that the log or a snapshot will bring all of them.
///
/// A resync takes precedence, because it leaves the copies readable, and asks before it empties one.
pub fn truncate_or_report(
    config: &Config,
    remarks: &Remarks,
    table: &TableName,
    has_all_rows: bool,
) -> Result<bool, Problem> {
    let truncates =
        has_all_rows && !config.settings.list(&SKIPPED).contains(&"t") && !config.rereads(table)?;

    if !truncates {
        let problem =
            format!("table {table} was replaced by another of that name, so its copies have the old rows");
        report_drift(config, remarks, &table.to_string(), MISSED_DELETES, problem, OTHER_CONSUMERS);
    }
    Ok(truncates)
}

pub fn report_missed_deletes(config: &Config, remarks: &Remarks, table: &TableName, cause: &str) {
    let problem =
        format!("table {table} may have lost rows for which its topic has no delete events: {cause}");
    report_drift(config, remarks, &table.to_string(), MISSED_DELETES, problem, OTHER_CONSUMERS);
}

/// A resync ends the table's incidents, so the worker must know whether other consumers still need one.
pub(crate) fn has_missed_deletes(remarks: &Remarks, table: &TableName, cause: &str) -> bool {
    let is_reported = |subject| remarks.has_drift(&table.to_string(), subject);
    [CASCADED, REKEYED].contains(&cause) || is_reported(MISSED_DELETES) || is_reported(DROPPED_PARTITION)
}

pub fn report_dropped_partition(config: &Config, remarks: &Remarks, table: &str, cause: &str) {
    if !config.settings.flag(&IGNORES_DROPPED_PARTITIONS) {
        let problem =
            format!("table {table} may have lost rows for which its topic has no delete events: {cause}");
        let advice = "If copies should keep such rows, set klamm.ignore.dropped.partitions=true.";
        report_drift(config, remarks, table, DROPPED_PARTITION, problem, advice);
    }
}

/// Records an incident that a resync or a clean verify of the table ends.
pub fn report_drift(
    config: &Config,
    remarks: &Remarks,
    table: &str,
    subject: &str,
    problem: String,
    advice: &str,
) {
    let remedy =
        format!("Repair the copies with `klamm connect resync {} {table}`. {advice}", config.connector());
    remarks.record_drift(table, subject, problem, remedy);
}
