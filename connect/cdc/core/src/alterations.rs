//! DDL that changes rows without change events.

use crate::{Config, TableName, coverage, settings::IGNORES_DROPPED_PARTITIONS};
use klamm_connect_api::{DriftKind, Remarks};
use klamm_connect_core::{Problem, evolution::ColumnChange};

pub const REPLACED: &str = "it has replaced another table of that name";
pub const RETURNED: &str = "it was not captured for a while";
pub const GAINED_KEY: &str = "it has gained a key";

pub(crate) const MISSED_DELETES: &str = "missed deletes";
pub(crate) const DROPPED_PARTITION: &str = "dropped partition";
const OTHER_CONSUMERS: &str = "Other consumers of its topic must remove such rows themselves.";

/// Records a drift for each column. Fails if a hidden column was renamed to a name that the settings would publish.
pub fn report_columns(
    config: &Config,
    remarks: &Remarks,
    table: &TableName,
    columns: &[(String, ColumnChange)],
) -> Result<(), Problem> {
    // This comes first, because a repair for any column would copy all values of one that has escaped its mask.
    for (column, change) in columns {
        if let ColumnChange::Renamed { from } = change {
            coverage::check_former_name(config, table, column, &format!("{table}.{from}"))?;
            remarks.note_rename(&table.to_string(), from, column);
        }
    }

    for (column, change) in columns {
        let is_sent = *change == ColumnChange::Rekeyed || config.needs_column(table, column)?;
        if !is_sent {
            continue;
        }

        let cause = match change {
            ColumnChange::Replaced => "has replaced an earlier column of that name",
            ColumnChange::Filled => "was added with values that differ from the default in its schema",
            ColumnChange::Converted => "was converted, or has an enum value that was renamed",
            ColumnChange::Rekeyed => "has joined or left the key",
            // Sinks see these in any row, and report what they cannot follow.
            ColumnChange::Renamed { .. } | ColumnChange::Declared => {
                report_schema(remarks, table);
                continue;
            }
        };
        let is_rekeyed = *change == ColumnChange::Rekeyed;
        report_drift(
            config,
            remarks,
            &table.to_string(),
            Some(if is_rekeyed { DriftKind::Removal } else { DriftKind::Values }),
            &format!("altered {column}"),
            format!(
                "copies of {table} may differ, because ALTER TABLE writes no change events: `{column}` {cause}"
            ),
            "",
        );
    }
    Ok(())
}

pub(crate) fn report_schema(remarks: &Remarks, table: &TableName) {
    remarks.suspect(&table.to_string(), DriftKind::Schema, format!("{table} has other columns"));
}

/// For a table that has taken the name of another. The copies may be the last place that has the former rows.
pub fn report_replacement(config: &Config, remarks: &Remarks, table: &TableName, has_resync: bool) {
    let problem =
        format!("table {table} was replaced by another of that name, so its copies have the old rows");
    let kind = (!has_resync).then_some(DriftKind::OtherDatabase);
    report_drift(config, remarks, &table.to_string(), kind, MISSED_DELETES, problem, OTHER_CONSUMERS);
}

/// A table that can have a snapshot gets a resync, which passes the doubt on.
pub fn report_missed_deletes(config: &Config, remarks: &Remarks, table: &TableName, cause: &str) {
    let problem =
        format!("table {table} may have lost rows for which its topic has no delete events: {cause}");
    let kind = (config.may_repeat(table) != Ok(true)).then_some(DriftKind::OtherDatabase);
    report_drift(config, remarks, &table.to_string(), kind, MISSED_DELETES, problem, OTHER_CONSUMERS);
}

pub(crate) fn report_truncate(config: &Config, remarks: &Remarks, table: &TableName) {
    let problem = format!("it has skipped a TRUNCATE of {table}, so copies of the table keep the old rows");
    let advice = "Set skipped.operations=none to send such events, or t to skip them silently.";
    report_drift(
        config,
        remarks,
        &table.to_string(),
        Some(DriftKind::Removal),
        MISSED_DELETES,
        problem,
        advice,
    );
}

/// The worker decides about a notice, which would otherwise return with each cascade.
pub(crate) fn report_cascade(remarks: &Remarks, table: &TableName) {
    let cause = format!("a foreign key may have cascaded to {table}, which this server does not log");
    remarks.suspect(&table.to_string(), DriftKind::Cascade, cause);
}

/// A resync ends the table's incidents, so the worker must know whether other consumers still need one.
pub(crate) fn has_missed_deletes(remarks: &Remarks, table: &TableName) -> bool {
    let is_reported = |subject| remarks.has_drift(&table.to_string(), subject);
    is_reported(MISSED_DELETES) || is_reported(DROPPED_PARTITION)
}

pub fn report_dropped_partition(config: &Config, remarks: &Remarks, table: &str, cause: &str) {
    if !config.settings.flag(&IGNORES_DROPPED_PARTITIONS) {
        let problem =
            format!("table {table} may have lost rows for which its topic has no delete events: {cause}");
        let advice = "If copies should keep such rows, set klamm.ignore.dropped.partitions=true.";
        report_drift(
            config,
            remarks,
            table,
            Some(DriftKind::HiddenRemoval),
            DROPPED_PARTITION,
            problem,
            advice,
        );
    }
}

/// Records an incident. The worker withdraws one with a `kind` if all sinks of the table repair themselves.
pub fn report_drift(
    config: &Config,
    remarks: &Remarks,
    table: &str,
    kind: Option<DriftKind>,
    subject: &str,
    problem: String,
    advice: &str,
) {
    let source = config.connector();
    let remedy = format!(
        "`klamm connect repair {source} {table}` repairs its copies by their keys, and `klamm connect resync {source} \
         {table}` sends all rows to all consumers. {advice}"
    );
    remarks.record_drift(table, kind, subject, problem, remedy.trim_end());
}
