//! A new table of a restored cluster takes the rows that its topic has lost from the table in the source.
//!
//! That table may be newer than the restore point. But the rows before the start of the restored topic are older than
//! the point, and the topic provides all others.
//!
//! Offsets do not tell that in a table with rows of an earlier topic or of a cut log. Such a table is copied whole.
//!
//! So is a table with one row for each key, if its topic has lost records. A row from after the point may have replaced
//! one whose record is lost, and is then all that is left of its key. The table reads the whole topic afterwards, which
//! gives the other keys their restored values. A table of changes does not: an event can lack large values, and the
//! database does not send again what came after the point.

use crate::{
    config::Config,
    error::{Failure, Result},
    evolution::conform,
    files::Input,
    formats::{File, Format, NewFile, State},
    reading::reading_bytes,
    rows::{OFFSET, PARTITION, SOURCE_LSN},
    table::{Table, random},
    writer::Opener,
};
use arrow_array::{
    BooleanArray, RecordBatch,
    cast::AsArray,
    types::{Int32Type, Int64Type},
};
use arrow_select::{concat::concat_batches, filter::filter_record_batch};
use iceberg::spec::SchemaRef;
use klamm_connect_api::Error;
use klamm_connect_commits::{Bounds, Progress};
use parking_lot::Mutex;
use std::{
    collections::{BTreeMap, HashMap},
    sync::Arc,
};

const BUFFER_BYTES: usize = 64 << 20;

/// The work of an attempt that has failed.
#[derive(Default)]
pub struct Restore {
    /// The first offset of each partition that the topic provides.
    starts: BTreeMap<i32, i64>,
    /// The offset after the last one. Producers may have moved it beyond the restore point.
    ends: BTreeMap<i32, i64>,
    is_whole: bool,
    schema: Option<SchemaRef>,
    /// By the name of the file in the source, and the number of its deleted rows.
    copies: Mutex<HashMap<(String, u64), Vec<NewFile>>>,
}

impl Restore {
    /// Does nothing for a table that has a commit, or whose topic is not that of the source.
    pub async fn run(
        &mut self,
        config: &Config,
        table: &mut Table,
        topic_id: &str,
        bounds: &BTreeMap<i32, Bounds>,
    ) -> Result<(), Error> {
        if table.state().progress.commit != 0 || !table.state().files.is_empty() {
            return Ok(());
        }
        if self.starts.is_empty() {
            self.starts = bounds.iter().map(|(partition, bounds)| (*partition, bounds.start)).collect();
            self.ends = bounds.iter().map(|(partition, bounds)| (*partition, bounds.end)).collect();
        }
        match self.copy_tables(config, table, topic_id).await {
            Err(Failure::Restart(cause)) => Err(Error::Retriable(cause)),
            result => Ok(result?),
        }
    }

    async fn copy_tables(&mut self, config: &Config, table: &mut Table, topic_id: &str) -> Result<()> {
        let Some(source) = config.in_source()? else {
            return Ok(());
        };
        let Some(main) = open(&source, &source.name).await? else { return Ok(()) };
        let theirs = &main.state().progress;
        if theirs.topic_id != topic_id {
            tracing::warn!(
                table = config.name,
                "the table in the source is of another topic, and is not restored"
            );
            return Ok(());
        }

        let has_lost = self.starts.values().any(|start| *start > 0);
        if !self.is_whole && (theirs.recreated > 0 || theirs.rewound > 0 || (theirs.upserts && has_lost)) {
            self.is_whole = true;
            self.copies.get_mut().clear();
        }
        if !self.is_whole && !has_lost {
            return Ok(());
        }

        // The main table comes last, because its commit ends the restore.
        if let Some(bad) = open(&source, &source.errors_name()).await? {
            let mut errors = config.errors().await?;
            if errors.state().progress.commit == 0 {
                self.copy(&*bad, &mut errors, Progress::default()).await?;
            }
        }
        let progress = self.first_progress(main.state());
        if progress.rewound > theirs.rewound {
            table.evolution.report_fork();
            table.evolution.save_remarks().await?;
        }
        self.copy(&*main, table, progress).await
    }

    /// Returns the place at which the copy continues in the topic.
    fn first_progress(&self, source: &State) -> Progress {
        let mut progress = Progress {
            commit: 0,
            rejected: 0,
            replayed: 0,
            owner: None,
            tombstones: Vec::new(),
            ..source.progress.clone()
        };
        progress.offsets.retain(|partition, _| self.starts.contains_key(partition));

        let has_changes = source.schema.field_by_name(SOURCE_LSN).is_some();
        if self.is_whole && (!progress.upserts || has_changes) {
            return progress;
        }

        progress.epochs.clear();
        for (partition, next) in &mut progress.offsets {
            if self.is_whole {
                progress.rewound += (*next - self.ends[partition]).max(0);
            }
            *next = self.starts[partition].min(*next);
        }
        progress
    }

    async fn copy(&mut self, source: &dyn Format, table: &mut Table, progress: Progress) -> Result<()> {
        let state = source.state();
        if self.schema.replace(state.schema.clone()).as_ref() != Some(&state.schema) {
            self.copies.get_mut().clear();
        }

        let (this, target) = (&*self, &*table);
        let copy = |file: Arc<File>| async move {
            let key = (file.name.clone(), state.deleted_rows(&file));
            let known = this.copies.lock().get(&key).cloned();
            let copies = match known {
                Some(copies) => copies,
                None => this.copy_file(source, &file, target).await?,
            };
            this.copies.lock().insert(key, copies.clone());
            Ok(copies)
        };
        // The batches are joined, split by partition, and encoded.
        let bytes = |file: &Arc<File>| reading_bytes(file) + 3 * buffer_bytes(file, target);
        let added = target.format.store().overlap(state.files.clone(), bytes, copy).await?.concat();

        table
            .begin_with(state.schema.clone(), state.memo.clone(), added, progress.successor(random()))
            .await?;
        self.copies.get_mut().clear();
        Ok(())
    }

    async fn copy_file(&self, source: &dyn Format, file: &File, table: &Table) -> Result<Vec<NewFile>> {
        let state = source.state();
        let arrow = Arc::new(iceberg::arrow::schema_to_arrow_schema(&state.schema)?);
        let deleted = state.deleted.get(&file.name);
        let mut input = Input::for_rewrite(source, file).await?;

        let mut copies = Vec::new();
        let mut buffer = Vec::new();
        let mut positions = 0..;
        loop {
            let next = input.next().await?;
            let bytes: usize = buffer.iter().map(RecordBatch::get_array_memory_size).sum();
            if !buffer.is_empty() && (next.is_none() || bytes >= buffer_bytes(file, table)) {
                let rows = concat_batches(&arrow, &std::mem::take(&mut buffer))?;
                copies.extend(table.write_copy(&state.schema, rows).await?);
            }
            let Some(batch) = next else { return Ok(copies) };

            let batch = conform(source.dialect(), batch, &file.partition, &arrow)?;
            let rows = self.are_lost(&batch)?.into_iter().zip(positions.by_ref());
            let kept: BooleanArray = rows
                .map(|(is_lost, at)| {
                    Some((is_lost || self.is_whole) && deleted.is_none_or(|gone| !gone.contains(at)))
                })
                .collect();
            buffer.extend(Some(filter_record_batch(&batch, &kept)?).filter(|rows| rows.num_rows() > 0));
        }
    }

    /// Returns for each row whether the topic lacks it. It lacks those that another program has added.
    fn are_lost(&self, batch: &RecordBatch) -> Result<Vec<bool>> {
        let partitions =
            batch.column_by_name(PARTITION).and_then(|column| column.as_primitive_opt::<Int32Type>());
        let offsets = batch.column_by_name(OFFSET).and_then(|column| column.as_primitive_opt::<Int64Type>());
        let Some((partitions, offsets)) = partitions.zip(offsets) else {
            return Err(Failure::Fatal(format!("the table in the source lacks {PARTITION} or {OFFSET}")));
        };
        let is_lost = |(partition, offset)| self.starts.get(&partition).is_some_and(|start| offset < *start);
        Ok(partitions
            .iter()
            .zip(offsets)
            .map(|(partition, offset)| partition.zip(offset).is_none_or(is_lost))
            .collect())
    }
}

/// Returns the memory for the decoded rows of a file. More rows become several files.
fn buffer_bytes(file: &File, table: &Table) -> usize {
    (16 * file.bytes as usize).clamp(1 << 20, BUFFER_BYTES).min(table.memory.work_bytes() / 4)
}

/// Reads a table that has commits. It writes nothing.
async fn open(source: &Config, name: &str) -> Result<Option<Box<dyn Format>>> {
    if let Some(store) = source.store(name) {
        source.refuse_other_formats(&store).await?;
    }
    let Some(mut format) = source.format(name, false).await? else { return Ok(None) };
    format.refresh().await?;
    if !format.state().is_rewritable {
        let place = format.store().location();
        return Err(Failure::Fatal(format!(
            "{place} has deletions that Klamm cannot read: rewrite its files first"
        )));
    }
    Ok((format.state().progress.commit != 0).then_some(format))
}
