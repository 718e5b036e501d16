//! Writes the data files of a commit or a merge.
//!
//! Without position deletes, the change of a row copies its file. Recent rows change most often, so such a table keeps
//! them in small files:
//!
//! 1. The newest rows of a large commit get a file of their own.
//! 2. A copy separates the long ranges of unchanged rows from the changed ones.
//! 3. A [merge](crate::upkeep) makes large files only of those that have not changed for many commits.

use crate::{
    error::Result,
    evolution::Counts,
    files::{Input, Output},
    formats::{File, NewFile, Partition, Positions},
    keys::indexed_columns,
    partitions,
    rows::{Dialect, Migration, Misfits},
    table::Table,
};
use arrow_array::{BooleanArray, RecordBatch};
use arrow_select::filter::filter_record_batch;
use iceberg::spec::{DataContentType, SchemaRef};
use klamm_connect_commits::cold_ranges;
use std::{ops::Range, sync::Arc};

/// The newest rows of step 1, in memory. Their file has about a quarter of this.
const NEWEST_BYTES: usize = 4 << 20;

/// What all files of a commit have in common.
pub struct Work<'a> {
    pub schema: &'a SchemaRef,
    pub migration: Option<&'a Migration>,
    /// Rows that the copies leave out.
    pub deleted: &'a Positions,
    /// The table has one row for each key.
    pub has_keys: bool,
}

/// Rows of one partition that are written together: the remaining ones of `sources`, and then `rows`.
pub struct Group {
    pub partition: Partition,
    pub sources: Vec<Arc<File>>,
    pub rows: Option<RecordBatch>,
}

/// The files of a group.
struct Series<'a> {
    table: &'a Table,
    work: &'a Work<'a>,
    partition: &'a Partition,
    /// `None` between two files.
    output: Option<Output>,
    /// The columns that the key index needs from the open file. `None` if it has to read them from the store.
    keys: Option<Vec<RecordBatch>>,
    files: Vec<NewFile>,
}

impl Group {
    /// `sources` is not empty.
    pub fn of_files(sources: Vec<Arc<File>>) -> Self {
        Self { partition: sources[0].partition.clone(), sources, rows: None }
    }

    /// Estimates the memory for writing it: the encoders, the sources, the file, and a copy of it.
    pub fn bytes(&self) -> usize {
        let copied: usize = self.sources.iter().map(|file| file.bytes as usize).sum();
        (4 << 20) + 3 * copied + self.rows.as_ref().map_or(0, RecordBatch::get_array_memory_size)
    }
}

impl Series<'_> {
    async fn write(&mut self, batch: &RecordBatch) -> Result<()> {
        if self.output.is_none() {
            self.output = Some(Output::new(self.work.schema).await?);
            self.keys = self.work.has_keys.then(Vec::new);
        }

        if let Some(keys) = &mut self.keys {
            let columns = indexed_columns(batch)?;
            if self.table.keys.written.reserve(&columns) {
                keys.push(columns);
            } else {
                self.keys = None;
            }
        }
        self.output.as_mut().expect("it was opened above").write(batch).await
    }

    async fn end_file(&mut self, replaces: Option<String>) -> Result<()> {
        let Some(output) = self.output.take() else { return Ok(()) };
        let format = &self.table.format;
        let key = format.store().place(format!("{}{}.parquet", format.folder(), format.mark().new_uuid()));

        if let Some(new) = output.store(format.store(), key, self.partition, DataContentType::Data).await? {
            if let Some(keys) = self.keys.take() {
                self.table.keys.written.insert(new.file.key.clone(), keys);
            }
            self.files.push(NewFile { replaces, ..new });
        }
        Ok(())
    }

    /// Adds the remaining rows of a file. It splits the large files of other engines.
    async fn copy(&mut self, source: &File, mut input: Input, misfits: &mut Misfits) -> Result<()> {
        let Self { table, work, partition, .. } = *self;
        let arrow = Arc::new(iceberg::arrow::schema_to_arrow_schema(work.schema)?);
        let changed = work.deleted.get(&source.name);
        let gone = [changed, table.state().deleted.get(&source.name)];
        let cold: Vec<Range<u64>> = changed
            .filter(|_| table.copies_on_write(work.has_keys))
            .map(|changed| cold_ranges(table.candidate(source), changed))
            .unwrap_or_default();

        let mut end = 0;
        let mut last_range = None;
        while let Some(batch) = input.next().await? {
            let positions = end..end + batch.num_rows() as u64;
            end = positions.end;
            let range = cold.iter().position(|range| range.start <= positions.start && end <= range.end);

            // A file group of Hudi has one file.
            let is_full = self.output.as_ref().is_some_and(|output| output.exceeds(table.file_bytes()));
            if range != last_range || (is_full && table.format.dialect() != Dialect::Hudi) {
                self.end_file(None).await?;
            }
            last_range = range;

            let stays = |position| Some(!gone.iter().flatten().any(|gone| gone.contains(position)));
            let kept: BooleanArray = positions.map(stays).collect();
            let (batch, found) =
                table.convert(filter_record_batch(&batch, &kept)?, partition, &arrow, work.migration)?;
            for (misfit, values) in found {
                *misfits.entry(misfit).or_default() += values;
            }
            self.write(&batch).await?;
        }
        Ok(())
    }

    async fn add(&mut self, rows: RecordBatch) -> Result<()> {
        let is_iceberg = self.table.format.dialect() == Dialect::Iceberg;
        let rows = if is_iceberg { rows } else { partitions::fill(rows, self.partition)? };

        let bytes = rows.get_array_memory_size();
        if bytes < 2 * NEWEST_BYTES || !self.table.copies_on_write(self.work.has_keys) {
            return self.write(&rows).await;
        }

        let newest = (rows.num_rows() * NEWEST_BYTES).div_ceil(bytes);
        let older = rows.num_rows() - newest;
        self.write(&rows.slice(0, older)).await?;
        self.end_file(None).await?;
        self.write(&rows.slice(older, newest)).await
    }
}

impl Table {
    /// True if the change of a row copies its file.
    pub fn copies_on_write(&self, has_keys: bool) -> bool {
        has_keys && !self.format.deletes_positions()
    }

    /// Also returns the misfits of a migration, which it has counted. The caller reserves [`Group::bytes`].
    pub async fn write(&self, work: &Work<'_>, group: Group) -> Result<(Vec<NewFile>, Counts)> {
        let Group { partition, sources, rows } = group;
        let format = &*self.format;
        let open = |source: Arc<File>| async move { Input::for_rewrite(format, &source).await };
        let inputs = format.store().overlap(sources.clone(), |_| 0, open).await?;

        let mut series =
            Series { table: self, work, partition: &partition, output: None, keys: None, files: Vec::new() };
        let mut misfits = Misfits::new();
        for (source, input) in sources.iter().zip(inputs) {
            series.copy(source, input, &mut misfits).await?;
        }
        if let Some(rows) = rows {
            series.add(rows).await?;
        }

        series.end_file(sources.first().map(|source| source.name.clone())).await?;
        Ok((series.files, self.evolution.count(&misfits)))
    }
}
