//! The commits of one table, in any format.
//!
//! 1. The files of a commit are written under new names.
//! 2. The table is read. [`Progress::judge`] says whether the commit still continues it.
//! 3. The commit is offered as the next version, which only one writer can make. Then step 2 follows again, so a lost
//!    answer, a late write and a commit of another program need no treatment of their own.

use crate::{
    error::{Failure, Result},
    files::{Input, Matching, Output},
    formats::{Change, File, Format, NewFile, Partition, Positions, State},
    keys::{Digest, Keys},
    partitions::{self, Term},
    records::Records,
    rows::{Dialect, Rows, Sealed},
    sweep::{self, Sweep},
};
use arrow_array::{BooleanArray, RecordBatch};
use arrow_select::filter::filter_record_batch;
use iceberg::spec::{DataContentType, PartitionSpec, SchemaRef};
use klamm_connect_commits::{Candidate, Progress, Verdict};
use std::{
    collections::{BTreeMap, HashMap},
    sync::Arc,
};

const ATTEMPTS: usize = 20;
/// A larger table is not written again for a column that gets fractions.
const RETYPED_BYTES: u64 = 1 << 30;
/// Hudi adds rows to a smaller file, instead of merging files later.
const HUDI_SMALL_BYTES: u64 = 8 << 20;

pub struct Table {
    pub format: Box<dyn Format>,
    pub keys: Keys,
    pub records: Records,
    pub sweep: Sweep,
    terms: Vec<Term>,
    /// `None` leaves merges and deletions to others.
    sweep_interval_ms: Option<i64>,
    next_sweep_ms: i64,
    /// The seeded bug: a fenced writer commits.
    #[cfg(test)]
    pub ignores_fence: bool,
}

/// The content of a commit.
struct Work<'a> {
    schema: &'a SchemaRef,
    retyped: &'a BTreeMap<i32, i32>,
}

pub fn random() -> u32 {
    uuid::Uuid::new_v4().as_fields().0
}

impl Table {
    pub async fn open(
        mut format: Box<dyn Format>,
        terms: Vec<Term>,
        sweep_interval_ms: Option<i64>,
    ) -> Result<Self> {
        format.refresh().await?;
        format.settle().await?;
        Ok(Self {
            format,
            keys: Keys::default(),
            records: Records::default(),
            sweep: Sweep::default(),
            terms,
            sweep_interval_ms,
            next_sweep_ms: 0,
            #[cfg(test)]
            ignores_fence: false,
        })
    }

    pub fn state(&self) -> &State {
        self.format.state()
    }

    /// Empty rows with the columns of the table.
    pub fn rows(&self) -> Result<Rows> {
        let (state, dialect) = (self.state(), self.format.dialect());
        let is_small = state.files.iter().map(|file| file.bytes).sum::<u64>() <= RETYPED_BYTES;
        let mut rows = Rows::new(
            &state.schema,
            state.last_column_id,
            dialect,
            is_small && state.is_rewritable && !state.is_append_only,
        )?;
        for term in &self.terms {
            rows.partition_by(term, &state.schema);
            if dialect != Dialect::Iceberg && term.derived_type().is_some() {
                rows.reserve(&term.name(), term.derived_type());
            }
        }
        rows.keep_whole(&state.partition_fields.iter().map(|field| field.source_id).collect());
        rows.keep_whole(&state.sort_sources);
        for field in &state.partition_fields {
            if state.schema.field_by_name_case_insensitive(&field.name).is_none() {
                rows.reserve(&field.name, None);
            }
        }
        Ok(rows)
    }

    /// The partitions begin with the first commit that has rows, because these give the sources their types.
    fn spec(&self, schema: &SchemaRef) -> Result<PartitionSpec> {
        let has_source = |term: &Term| schema.field_by_name_case_insensitive(&term.source(schema)).is_some();
        let terms = if self.terms.iter().all(has_source) { &self.terms[..] } else { &[] };

        self.format.spec(terms, schema)
    }

    /// Adds the rows, and deletes those that `replaced` keys have. `progress` succeeds that of [`Table::state`].
    pub async fn commit(&mut self, rows: Sealed, replaced: &[Digest], progress: Progress) -> Result<()> {
        klamm_types::invariant("a commit continues its table", progress.continues(&self.state().progress));
        let is_due = self.sweep_interval_ms.is_some() && crate::now_ms() >= self.next_sweep_ms;
        let listed = if is_due { Some(self.sweep.list(&*self.format).await?) } else { None };
        let Sealed { schema, batch, retyped } = rows;
        let work = Work { schema: &schema, retyped: &retyped };
        let spec = self.spec(&schema)?;
        let (mut added, mut absorbed) = (Vec::new(), Vec::new());
        let parts = if batch.num_rows() > 0 { partitions::split(batch, &schema, &spec)? } else { Vec::new() };
        for (partition, rows) in parts {
            let small = self.small_file(&partition);
            added.extend(
                self.write(&work, &partition, small.as_slice(), &Positions::new(), Some(rows)).await?,
            );
            absorbed.extend(small);
        }
        let (base, mut seen) = (self.base(), self.state().version);
        let mut change = Change {
            progress,
            schema: schema.clone(),
            spec,
            added,
            removed: absorbed,
            deleted: Positions::new(),
            is_merge: false,
        };
        let (own_added, own_removed) = (change.added.len(), change.removed.len());
        let mut attempts = 0..ATTEMPTS;
        while self.must_send(&base, &change, attempts.next()).await? {
            change.progress.foreign += i64::from(std::mem::replace(&mut seen, self.state().version) != seen);
            change.added.truncate(own_added);
            change.removed.truncate(own_removed);
            self.replace_rows(&work, replaced, &mut change).await?;
            self.format.offer(&change).await?;
        }
        match listed {
            Some(listed) => self.delete_unneeded(&listed).await,
            None => Ok(()),
        }
    }

    /// Writes rows with the columns of another table, for [`Table::begin_with`].
    pub async fn write_copy(&self, schema: &SchemaRef, batch: RecordBatch) -> Result<Vec<NewFile>> {
        let work = Work { schema, retyped: &BTreeMap::new() };
        let mut files = Vec::new();
        for (partition, rows) in partitions::split(batch, schema, &self.format.spec(&self.terms, schema)?)? {
            files.extend(self.write(&work, &partition, &[], &Positions::new(), Some(rows)).await?);
        }
        Ok(files)
    }

    /// Makes the first commit of a table that continues another.
    pub async fn begin_with(
        &mut self,
        schema: SchemaRef,
        added: Vec<NewFile>,
        progress: Progress,
    ) -> Result<()> {
        let spec = self.spec(&schema)?;
        let change = Change {
            progress,
            schema,
            spec,
            added,
            removed: Vec::new(),
            deleted: Positions::new(),
            is_merge: false,
        };
        let base = self.base();
        let mut attempts = 0..ATTEMPTS;
        while self.must_send(&base, &change, attempts.next()).await? {
            self.format.offer(&change).await?;
        }
        Ok(())
    }

    /// The file with the bad records of a commit.
    pub fn rejected_key(&self, commit: i64) -> String {
        format!("{}{}rejected-{commit}.parquet", self.format.folder(), self.format.mark())
    }

    /// The file with the deleted keys of a commit.
    pub fn tombstones_key(&self, commit: i64) -> String {
        format!("{}{}tombstones-{commit}.bin", self.format.folder(), self.format.mark())
    }

    fn base(&self) -> (i64, SchemaRef) {
        (self.state().progress.commit, self.state().schema.clone())
    }

    async fn must_send(
        &mut self,
        base: &(i64, SchemaRef),
        change: &Change,
        attempt: Option<usize>,
    ) -> Result<bool> {
        self.format.refresh().await?;
        let verdict = self.state().progress.judge(base.0, change.progress.commit);
        #[cfg(test)]
        let verdict = if self.ignores_fence && verdict == Verdict::Fenced { Verdict::Send } else { verdict };
        let cause = match verdict {
            Verdict::Done => return self.format.settle().await.map(|()| false),
            Verdict::Fenced => "another worker has written the table, or it was rolled back",
            Verdict::Send if self.state().schema.as_struct() != base.1.as_struct() => {
                "another program has changed the columns of the table"
            }
            Verdict::Send if attempt.is_none() => "the table does not take the commit",
            Verdict::Send => return Ok(true),
        };
        Err(Failure::Restart(format!("{}: {cause}", self.format.store().location())))
    }

    fn small_file(&self, partition: &Partition) -> Option<Arc<File>> {
        let fits =
            |file: &&Arc<File>| file.bytes < HUDI_SMALL_BYTES && file.partition.texts == partition.texts;
        (self.format.dialect() == Dialect::Hudi).then(|| self.state().files.iter().find(fits).cloned())?
    }

    /// Adds the part of a commit that depends on the files that the table has now.
    async fn replace_rows(
        &mut self,
        work: &Work<'_>,
        replaced: &[Digest],
        change: &mut Change,
    ) -> Result<()> {
        if !replaced.is_empty() {
            self.keys.follow(self.format.store(), self.format.state()).await?;
        }
        change.deleted = self.keys.find(replaced, self.state());
        let deletes_positions = self.format.deletes_positions();
        for file in &self.state().files {
            let must_copy = !deletes_positions && change.deleted.contains_key(&file.name);
            if (must_copy || !work.retyped.is_empty())
                && !change.removed.iter().any(|gone| gone.name == file.name)
            {
                let sources = std::slice::from_ref(file);
                change.added.extend(self.write(work, &file.partition, sources, &change.deleted, None).await?);
                change.deleted.remove(&file.name);
                change.removed.push(file.clone());
            }
        }
        Ok(())
    }

    /// Writes one file with the remaining rows of `sources`, and then `rows`.
    async fn write(
        &self,
        work: &Work<'_>,
        partition: &Partition,
        sources: &[Arc<File>],
        deleted: &Positions,
        rows: Option<RecordBatch>,
    ) -> Result<Option<NewFile>> {
        let (store, is_iceberg) = (self.format.store(), self.format.dialect() == Dialect::Iceberg);
        let matching = if is_iceberg { Matching::Ids(work.retyped) } else { Matching::Names };
        let arrow = Arc::new(iceberg::arrow::schema_to_arrow_schema(work.schema)?);
        let fill = |batch| if is_iceberg { Ok(batch) } else { partitions::fill(batch, partition) };
        let mut output = Output::new(work.schema).await?;
        for source in sources {
            let gone = [deleted.get(&source.name), self.state().deleted.get(&source.name)];
            let mut input = Input::open(store, &source.key, source.bytes, |_| true).await?;
            let mut positions = 0..;
            while let Some(batch) = input.next().await? {
                let stays = |position| Some(!gone.iter().flatten().any(|gone| gone.contains(&position)));
                let kept: BooleanArray = positions.by_ref().take(batch.num_rows()).map(stays).collect();
                output.write(&fill(matching.conform(filter_record_batch(&batch, &kept)?, &arrow)?)?).await?;
            }
        }
        if let Some(rows) = rows {
            output.write(&fill(rows)?).await?;
        }
        let key = store.place(format!("{}{}.parquet", self.format.folder(), self.format.mark().new_uuid()));
        let file = output.store(store, key, partition, DataContentType::Data).await?;
        Ok(file.map(|file| NewFile { replaces: sources.first().map(|source| source.name.clone()), ..file }))
    }

    /// Merges small files in a commit of its own, which readers of changes skip.
    pub async fn merge(&mut self) -> Result<()> {
        let state = self.state();
        if self.sweep_interval_ms.is_none() || self.format.dialect() == Dialect::Hudi || !state.is_rewritable
        {
            return Ok(());
        }
        let mut partitions: HashMap<&Partition, Vec<&Arc<File>>> = HashMap::new();
        for file in state.files.iter().filter(|file| self.format.store().has(&file.key)) {
            partitions.entry(&file.partition).or_default().push(file);
        }
        let work = Work { schema: &state.schema, retyped: &BTreeMap::new() };
        let (mut added, mut removed) = (Vec::new(), Vec::new());
        for (partition, files) in partitions {
            let candidate = |file: &&Arc<File>| Candidate {
                bytes: file.bytes,
                rows: file.rows,
                deleted_rows: state.deleted_rows(file),
            };
            let chosen = klamm_connect_commits::merge(&files.iter().map(candidate).collect::<Vec<_>>());
            let sources: Vec<Arc<File>> = chosen.into_iter().map(|index| files[index].clone()).collect();
            if !sources.is_empty() {
                added.extend(self.write(&work, partition, &sources, &Positions::new(), None).await?);
                removed.extend(sources);
            }
        }
        if removed.is_empty() {
            return Ok(());
        }
        let (progress, schema) = (state.progress.successor(random()), state.schema.clone());
        let spec = self.spec(&schema)?;
        let change =
            Change { progress, schema, spec, added, removed, deleted: Positions::new(), is_merge: true };
        let (base, version) = (self.base(), state.version);
        // Another program may have deleted rows of these files, so the merge yields to each of its commits.
        let mut attempts = 0..ATTEMPTS;
        while self.must_send(&base, &change, attempts.next()).await? && self.state().version == version {
            self.format.offer(&change).await?;
        }
        Ok(())
    }

    async fn delete_unneeded(&mut self, listed: &[String]) -> Result<()> {
        if self.format.collects_garbage() {
            let mut needed = self.format.expire().await?;
            let progress = &self.state().progress;
            needed.insert(self.rejected_key(progress.rejected));
            needed.extend(progress.tombstones.iter().map(|commit| self.tombstones_key(*commit)));
            sweep::delete(&*self.format, listed, &needed).await?;
        }

        self.next_sweep_ms = crate::now_ms() + self.sweep_interval_ms.unwrap_or(0);
        Ok(())
    }
}
