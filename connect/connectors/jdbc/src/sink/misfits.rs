//! Counts the values that a committed batch has not stored as they are.

use super::{
    keys,
    statement::{Action, Row},
    transaction::Run,
};
use crate::database::TableName;
use klamm_connect_api::{Misfit, Origin, Rejected, Remarks};
use klamm_connect_core::Settings;
use std::collections::{BTreeMap, HashSet};

const ROUNDED: Misfit = Misfit {
    cause: "rounded",
    remedy: "The database has rounded the values. Widen the column with ALTER TABLE, and restart the task. With \
             insert.mode=upsert, reset the offsets of the sink to correct the rows. If the rounding is intended, set \
             klamm.allow.rounding=true, and restart the task.",
};
const UNAVAILABLE: Misfit = Misfit {
    cause: "unavailable",
    remedy: "Debezium has left out an unchanged large value, and no row had it. Give the source's table REPLICA \
             IDENTITY FULL, and resync it.",
};
const UNMATCHED: Misfit = Misfit {
    cause: "unmatched",
    remedy: "An update has found no row with its key, or several. Use insert.mode=upsert and a unique key, and reset \
             the offsets of the sink. If this is intended, set klamm.check.keys=false, and restart the task.",
};

/// For each column. The count of a column with more stays until a resync.
const MOST_GAPS: usize = 10_000;

pub struct Misfits {
    remarks: Remarks,
    checks_keys: bool,
    /// By field. An update can overtake the snapshot of its row, which then delivers the unchanged value.
    gaps: BTreeMap<String, Gaps>,
}

/// The rows that were inserted without an unchanged value.
#[derive(Default)]
struct Gaps {
    /// Of the rows that still lack it.
    keys: HashSet<String>,
    /// If the task has counted more, then some gaps are not in `keys`.
    counted: u64,
}

impl Misfits {
    pub fn new(settings: &Settings, remarks: Remarks) -> Self {
        Self { remarks, checks_keys: settings.flag(&keys::CHECK_KEYS), gaps: BTreeMap::new() }
    }

    pub fn report(&mut self, run: &Run, rejected: &[Rejected]) {
        let Run { plan, rows, orphans, unmatched } = run;
        let target = &plan.target;
        let Some(first) = target.columns.first() else { return };
        let field = |column: &str| format!("{}.{column}", target.table.name);
        let key = |row: &Row| format!("{:?}", &row.cells[..target.keys]);

        if target.action == Action::Update && self.checks_keys {
            self.remarks.count_misfits(UNMATCHED, &field(&first.name), *unmatched);
        }

        let is_written = |row: &&Row| rejected.binary_search_by_key(&row.index, |one| one.index).is_err();
        for row in rows.iter().filter(is_written) {
            for at in &row.rounded {
                self.remarks.count_misfits(ROUNDED, &field(&target.columns[*at].name), 1);
            }

            let is_orphan = orphans.binary_search(&row.index).is_ok();
            for part in plan.unavailable.iter().filter(|_| is_orphan || !plan.replaces_rows) {
                self.add_gap(field(&part.name), is_orphan.then(|| key(row)));
            }
        }

        self.gaps.retain(|name, gaps| {
            let deletes_row = target.action == Action::Delete && name.starts_with(&field(""));
            if deletes_row || target.columns.iter().any(|column| field(&column.name) == *name) {
                for row in rows.iter().filter(is_written) {
                    gaps.keys.remove(&key(row));
                }
            }

            let cause = (UNAVAILABLE.cause.to_owned(), name.clone());
            if gaps.keys.is_empty() && self.remarks.read().damage.misfits.get(&cause) == Some(&gaps.counted) {
                self.remarks.forget_misfits(UNAVAILABLE, name);
            }
            !gaps.keys.is_empty()
        });
    }

    pub fn report_overwrite(
        &self,
        table: &TableName,
        Origin { partition: (topic, index), offset, .. }: &Origin,
    ) {
        self.remarks.record_drift(
            topic,
            "other row",
            format!(
                "an upsert has overwritten another row of {table} with the same unique value, in the batch from \
                 offset {offset} of {topic}-{index}"
            ),
            "If records were only repeated, later ones have corrected it: `klamm connect verify` checks a copy. \
             Otherwise drop the other unique index, and repair the rows, as with `klamm connect resync`. If this is \
             intended, set klamm.check.keys=false.",
        );
    }

    /// Each row of the table has been written again. A column that rounds has done so again.
    pub fn forget_gaps(&mut self, table: &str) {
        self.gaps.retain(|name, _| !name.starts_with(&format!("{table}.")));
        self.remarks.forget_misfits(UNAVAILABLE, table);
    }

    fn add_gap(&mut self, field: String, key: Option<String>) {
        self.remarks.count_misfits(UNAVAILABLE, &field, 1);
        let Some(key) = key else { return };

        let gaps = self.gaps.entry(field).or_default();
        if gaps.keys.len() < MOST_GAPS {
            gaps.keys.insert(key);
            gaps.counted += 1;
        }
    }
}
