//! Connects the changing columns of [`Rows`] with the stored table, and tells the user what they cannot follow.

use crate::{
    error::{Failure, Result},
    files::Matching,
    formats::Partition,
    partitions,
    rows::{
        Background, ColumnRules, Dialect, FixedType, MISFITS_OF_COLUMNS, Memo, Migration, Misfits, ROUNDED,
        Rows, Sealed, TYPES,
    },
    table::Table,
};
use arrow_array::RecordBatch;
use klamm_connect_api::{DriftKind, Remarks};
use klamm_connect_core::{
    evolution::{Finding, History},
    nearest,
};
use std::sync::Arc;

/// Misfits as cause, field and number.
pub type Counts = Vec<(String, String, u64)>;

/// A table of bad records has the default.
#[derive(Clone, Default)]
pub struct Evolution {
    pub table: String,
    pub topic: String,
    pub rules: Arc<ColumnRules>,
    pub remarks: Remarks,
    /// No row is from a later record.
    pub newest_ms: i64,
}

impl Evolution {
    /// Returns what it has counted.
    pub fn count(&self, misfits: &Misfits) -> Counts {
        let mut counts = Counts::new();
        for ((misfit, path), values) in misfits {
            let field = format!("{}.{path}", self.table).trim_end_matches('.').to_owned();
            self.remarks.count_misfits(*misfit, &field, *values);
            counts.push((misfit.cause.to_owned(), field, *values));
        }
        counts
    }

    /// For a file that an earlier attempt has converted.
    pub fn count_again(&self, counts: &Counts) {
        for (cause, field, values) in counts {
            if let Some(misfit) = MISFITS_OF_COLUMNS.into_iter().find(|misfit| misfit.cause == cause) {
                self.remarks.count_misfits(misfit, field, *values);
            }
        }
    }

    /// Precedes a commit, because no later task reads its records again.
    pub async fn save_remarks(&self) -> Result<()> {
        self.remarks.save_news().await.map_err(|error| Failure::Restart(error.to_string()))
    }

    /// For the forks that the worker cannot see in the table's offsets. It reports the others under the same subject.
    pub fn report_fork(&self) {
        self.remarks.record_drift(
            &self.topic,
            Some(DriftKind::Gap),
            "fork",
            format!("{} was restored, so {} has changes that the topic has lost", self.topic, self.table),
            "For a copy of a database table, run `klamm connect repair SINK`. Otherwise keep or delete them.",
        );
    }

    pub fn report_imprecise_truncate(&self) {
        self.remarks.record_drift(
            &self.topic,
            Some(DriftKind::Removal),
            &format!("truncate of {}", self.table),
            format!(
                "{} keeps the rows that were written in the same second as a TRUNCATE, if there were any",
                self.table
            ),
            "Run `klamm connect repair SINK`, or delete them. With one partition the order is exact.",
        );
    }

    fn remark_on_conversion(&self, path: &str) {
        // The rewrite counts the values that still do not fit.
        let field = format!("{}.{path}", self.table);
        for misfit in MISFITS_OF_COLUMNS {
            self.remarks.forget_misfits(misfit, &field);
        }
        tracing::warn!(column = field, "the column gets another type");
    }

    fn remark(&self, rows: &Rows, mut obstacles: Vec<String>) {
        let (present, dropped) = rows.paths();
        let findings = rows.history().map(History::findings).unwrap_or_default();

        match Finding::notice(findings, &self.table) {
            Some((problem, remedy)) if findings.iter().any(|finding| dropped.contains(&finding.column)) => {
                let first =
                    "A column that you have dropped from the table gets no values until you add it again.";
                self.remarks.notify("columns", problem, format!("{first} {remedy}"));
            }
            Some((problem, remedy)) => self.remarks.notify_drift(&self.topic, "columns", problem, remedy),
            None => self.remarks.withdraw("columns"),
        }

        if !dropped.is_empty() {
            self.remarks.state_fact("fields left out because their columns were dropped", dropped.join(", "));
        }

        // A fixed type accepts rounding, also that of earlier rows.
        for path in
            present.iter().filter(|path| matches!(self.rules.fixed_type(path), Some(FixedType::Scalar(_))))
        {
            self.remarks.forget_misfits(ROUNDED, &format!("{}.{path}", self.table));
        }

        // A field may still come, so only a likely typo counts.
        for path in
            self.rules.types.keys().filter(|path| present.iter().all(|one| one.to_lowercase() != **path))
        {
            if let Some(similar) = nearest(path, present.iter().copied()) {
                obstacles.push(format!("{} names `{path}`, and the table has only `{similar}`", TYPES.name));
            }
        }
        if obstacles.is_empty() {
            self.remarks.withdraw("column settings");
        } else {
            let remedy = "Correct the setting, or begin a new table with another table.name.";
            self.remarks.notify("column settings", obstacles.join("; "), remedy);
        }
    }
}

impl Table {
    pub fn is_rewritable(&self) -> bool {
        self.state().is_rewritable && !self.state().is_append_only
    }

    /// Gives new rows what the table and the settings say about their columns.
    pub fn recall_columns(&self, rows: &mut Rows) -> Result<()> {
        let obstacles = rows.recall(Background {
            memo: Memo::decode(self.state().memo.as_deref())?,
            rules: self.evolution.rules.clone(),
            is_rewritable: self.is_rewritable(),
            has_keys: self.state().progress.upserts,
            newest_ms: self.evolution.newest_ms,
        })?;

        self.evolution.remark(rows, obstacles);
        Ok(())
    }

    /// Seals the rows, and plans the rewrite that their columns need.
    pub fn seal(&mut self, rows: Rows) -> Result<Sealed> {
        self.evolution.newest_ms = rows.newest_ms;
        let mut sealed = rows.seal()?;

        if self.is_rewritable() {
            let stored = self.format.schema_of_files()?;
            sealed.migration =
                Migration::new(&stored, &sealed.schema, &sealed.memo.row, self.format.dialect())?;
        }
        for path in sealed.migration.iter().flat_map(Migration::conversions) {
            self.evolution.remark_on_conversion(&path);
        }
        Ok(sealed)
    }

    /// Gives the rows of a stored file the columns of a commit.
    pub fn conform(
        &self,
        batch: RecordBatch,
        partition: &Partition,
        schema: &arrow_schema::SchemaRef,
        migration: Option<&Migration>,
    ) -> Result<RecordBatch> {
        let (batch, misfits) = self.convert(batch, partition, schema, migration)?;
        self.evolution.count(&misfits);
        Ok(batch)
    }

    /// Like [`Table::conform`], but leaves it to the caller to count the misfits.
    pub fn convert(
        &self,
        batch: RecordBatch,
        partition: &Partition,
        schema: &arrow_schema::SchemaRef,
        migration: Option<&Migration>,
    ) -> Result<(RecordBatch, Misfits)> {
        let migration = migration.filter(|migration| !migration.is_applied_to(&batch));
        let stored = migration.map_or(schema, |migration| &migration.stored);
        let batch = conform(self.format.dialect(), batch, partition, stored)?;
        let Some(migration) = migration else { return Ok((batch, Misfits::new())) };

        migration.apply(batch, schema, &self.evolution.rules)
    }
}

/// Reads the rows of a stored file as a reader of the format does.
pub fn conform(
    dialect: Dialect,
    batch: RecordBatch,
    partition: &Partition,
    schema: &arrow_schema::SchemaRef,
) -> Result<RecordBatch> {
    match dialect {
        Dialect::Iceberg => Matching::Ids.conform(batch, schema),
        _ => partitions::fill(Matching::Names.conform(batch, schema)?, partition),
    }
}
