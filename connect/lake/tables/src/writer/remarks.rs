//! Tells the user about rows that their keys no longer find, and about values that no event has.

use super::Writer;
use crate::{
    rows::{Content, Envelope},
    values::parse_json,
};
use klamm_connect_api::{Misfit, Remarks};
use klamm_connect_core::evolution::{UNCHANGED_HEADER, unchanged_fields};

const UNMATCHED: &str = "rows without the current key";
const UNAVAILABLE: Misfit = Misfit {
    cause: "unavailable",
    remedy: "The event lacks a large (TOAST) value that the table never had, so the column is null. Set `REPLICA \
             IDENTITY FULL` on the source table, and take a new snapshot.",
};

impl Writer {
    pub(super) fn count_lost_values(&mut self) {
        let lost = self.changes.iter_mut().flat_map(|changes| changes.take_lost_values());
        self.table.evolution.count(&lost.map(|(field, values)| ((UNAVAILABLE, field), values)).collect());
    }

    /// Only a table of changes takes unchanged values from the earlier row. A whole event is stored as it is.
    pub(super) fn count_unchanged_values(&self, envelope: &Envelope<'_>, content: Content<'_>) {
        let Some(header) = envelope.header(UNCHANGED_HEADER) else { return };
        let row = match content {
            Content::Typed(row) => &row.value,
            Content::Json(bytes) => &parse_json(bytes).unwrap_or_default(),
            _ => return,
        };

        let fields = unchanged_fields(header).into_iter().filter(|field| row.get(field).is_some());
        self.table.evolution.count(&fields.map(|field| ((UNAVAILABLE, field), 1)).collect());
    }

    /// An update can overtake the snapshot that has its large values.
    pub(super) fn forget_recovered_values(&self) {
        if self.changes.is_some() && !self.table.keys.has_incomplete_rows(self.table.state()) {
            self.forget_lost_values();
        }
    }

    pub(super) fn forget_lost_values(&self) {
        self.table.evolution.remarks.forget_misfits(UNAVAILABLE, &self.table.evolution.table);
    }

    pub fn remark_on_keys(&self, table: &str, remarks: &Remarks) {
        if self.progress.upserts {
            remarks
                .state_fact("key index", if self.table.keys.has_spilled() { "on disk" } else { "in memory" });
        }

        let describe = |rows: u64, cause: &str| {
            format!("{rows} rows of {table} {cause}, so updates add a second row and deletes miss them")
        };
        match self.find_rows_without_key() {
            Some((rows, key)) => remarks.notify(
                UNMATCHED,
                describe(rows, &format!("have no value for the primary key ({key})")),
                "Run `klamm connect repair SINK`, unless a repair is under way. With a source on Java, take a new \
                 snapshot, and delete the rows whose `_kafka_key` has the former columns.",
            ),
            None => remarks.withdraw(UNMATCHED),
        }

        // Only a record shows this, so a later task could not find it again.
        let count = |form: &usize| self.table.keys.count_rows(*form, self.table.state());
        let rows = self.key_schemas.unmatched.iter().map(count).sum();
        if rows > 0 && self.changes.is_none() {
            remarks.record_drift(
                &self.table.evolution.topic,
                None,
                UNMATCHED,
                describe(rows, "have a key whose schema does not match that of later records"),
                "With a native source, run `klamm connect repair SINK`. With others, if a key field was renamed, \
                 set `table.column.renames` and rebuild the table. Otherwise produce a tombstone for each key with \
                 the former schema.",
            );
        }
    }

    /// Returns their number, and the columns of that key.
    fn find_rows_without_key(&self) -> Option<(u64, String)> {
        let keys = &self.table.keys;
        let (_, current) = keys.newest().filter(|_| self.changes.is_some())?;

        // Deletions leave no row that would show their key.
        let forms = self.last_form.into_iter().chain([current]);
        let (rows, form) = forms.map(|form| (keys.count_unmatched(form, self.table.state()), form)).max()?;
        (rows > 0).then(|| (rows, keys.forms.all[form].set().join(", ")))
    }
}
