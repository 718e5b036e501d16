//! Counts the unchanged values that a committed batch has found in no row.

use super::{
    statement::{Action, Row},
    steps::Run,
};
use klamm_connect_api::{Misfit, Rejected, Remarks};
use std::collections::{BTreeMap, HashSet};

const UNAVAILABLE: Misfit = Misfit {
    cause: "unavailable",
    remedy: "Debezium has left out an unchanged large value, and no row had it. Give the source's table REPLICA \
             IDENTITY FULL, and resync it.",
};

/// For each column. The count of a column with more stays until a resync.
const MOST_GAPS: usize = 10_000;

pub struct Misfits {
    remarks: Remarks,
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
    pub fn new(remarks: Remarks) -> Self {
        Self { remarks, gaps: BTreeMap::new() }
    }

    /// `orphans` are the sorted positions of the records with an unchanged value that have found no row to keep it.
    pub fn report(&mut self, run: &Run, orphans: &[usize], rejected: &[Rejected]) {
        let Run { plan, rows, .. } = run;
        let target = &plan.target;
        if target.columns.is_empty() {
            return;
        }
        let field = |column: &str| format!("{}.{column}", target.table.name);
        let key = |row: &Row| format!("{:?}", &row.cells[..target.keys]);

        let is_written = |row: &&Row| rejected.binary_search_by_key(&row.index, |one| one.index).is_err();
        for row in rows.iter().filter(is_written) {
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

    /// Each row of the table has been written again.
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
