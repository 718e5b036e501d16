//! The commits of one table, in any format.
//!
//! 1. The files of a commit are written under new names.
//! 2. The table is read. [`Progress::judge`] says whether the commit still continues it.
//! 3. The commit is offered as the next version, which only one writer can make. Then step 2 follows again, so a lost
//!    answer, a late write and a commit of another program need no treatment of their own.

use crate::{
    error::{Failure, Result},
    evolution::Evolution,
    formats::{Change, File, Format, NewFile, Partition, Positions, State},
    keys::{Digest, Keys},
    output::{Group, Work},
    partitions::{self, Term},
    receipts::Receipts,
    records::Records,
    rows::{Dialect, Rows, Sealed},
    sweep::Sweep,
    upkeep::Upkeep,
};
use arrow_array::RecordBatch;
use iceberg::spec::{PartitionSpec, SchemaRef};
use klamm_connect_api::MemoryBudget;
use klamm_connect_commits::{Progress, Verdict};
use std::{
    collections::{HashMap, HashSet},
    sync::Arc,
};

pub const ATTEMPTS: usize = 20;
const FENCED: &str = "another worker has written the table, or it was rolled back";
const ALTERED: &str = "another application has changed the columns of the table";
/// A larger table of appends is not written again for a wider column.
const RETYPED_BYTES: u64 = 1 << 30;
/// Hudi adds rows to a smaller file, instead of merging files later.
const HUDI_SMALL_BYTES: u64 = 8 << 20;

pub struct Table {
    pub format: Box<dyn Format>,
    pub memory: MemoryBudget,
    pub evolution: Evolution,
    pub keys: Keys,
    pub records: Records,
    pub sweep: Sweep,
    pub upkeep: Upkeep,
    terms: Vec<Term>,
    /// Changes of other programs that no commit has counted yet.
    foreign_changes: i64,
    /// The seeded bug: a fenced writer commits.
    #[cfg(test)]
    pub ignores_fence: bool,
}

pub fn random() -> u32 {
    uuid::Uuid::new_v4().as_fields().0
}

/// The task starts again until the pause is over, and holds no rows meanwhile.
fn refuse_pause(format: &dyn Format) -> Result<()> {
    let Some(pause) = format.state().demands.commits_pause() else { return Ok(()) };
    Err(Failure::Restart(format!(
        "commits to {} are {pause}: unset it to resume now",
        format.store().location()
    )))
}

impl Table {
    pub async fn open(
        mut format: Box<dyn Format>,
        memory: MemoryBudget,
        terms: Vec<Term>,
        upkeep: Upkeep,
    ) -> Result<Self> {
        format.refresh().await?;
        refuse_pause(&*format)?;
        format.settle().await?;
        Ok(Self {
            format,
            keys: Keys::new(memory.clone()),
            memory,
            evolution: Evolution::default(),
            records: Records::default(),
            sweep: Sweep::default(),
            terms,
            upkeep,
            foreign_changes: 0,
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
        let is_small = state.bytes() <= RETYPED_BYTES;
        let mut rows =
            Rows::new(&state.schema, state.last_column_id, dialect, is_small && self.is_rewritable())?;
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

        self.recall_columns(&mut rows)?;
        Ok(rows)
    }

    /// The partitions begin with the first commit that has rows, because these give the sources their types.
    pub fn spec(&self, schema: &SchemaRef) -> Result<PartitionSpec> {
        let has_source = |term: &Term| schema.field_by_name_case_insensitive(&term.source(schema)).is_some();
        let terms = if self.terms.iter().all(has_source) { &self.terms[..] } else { &[] };

        self.format.spec(terms, schema)
    }

    /// Adds the rows, and deletes those that `replaced` keys have. `progress` succeeds that of [`Table::state`].
    pub async fn commit(&mut self, rows: Sealed, replaced: &[Digest], progress: Progress) -> Result<()> {
        klamm_types::invariant("a commit continues its table", progress.continues(&self.state().progress));
        let Sealed { schema, batch, memo, misfits, migration } = rows;
        self.evolution.count(&misfits);
        let none = Positions::new();
        let work = Work {
            schema: &schema,
            migration: migration.as_ref(),
            deleted: &none,
            has_keys: progress.upserts,
        };
        let receipts = migration.is_some().then(|| Receipts::new(self, &schema, &memo)).transpose()?;
        let spec = self.spec(&schema)?;

        let groups = self.plan_rows(batch, &schema, &spec)?;
        let absorbed = groups.iter().flat_map(|group| group.sources.clone()).collect();
        let added = self.write_all(&work, groups, None).await?;

        let (base, mut seen) = (self.base(), self.state().version);
        let mut change = Change {
            progress,
            schema: schema.clone(),
            memo: Some(serde_json::to_string(&memo)?),
            spec,
            added,
            removed: absorbed,
            deleted: Positions::new(),
            is_merge: false,
        };
        let (own_added, own_removed) = (change.added.len(), change.removed.len());
        change.progress.foreign += std::mem::take(&mut self.foreign_changes);

        let mut survey = None;
        let mut has_offered = false;
        let mut attempts = 0..ATTEMPTS;
        while self.must_send(&base, &change, attempts.next()).await? {
            // An earlier offer could arrive during the listing, and a later writer would then not be fenced.
            if !has_offered && survey.is_none() && self.is_sweep_due() {
                survey = Some(self.sweep.survey(&mut *self.format).await?);
                continue;
            }

            has_offered = true;
            change.progress.foreign += i64::from(std::mem::replace(&mut seen, self.state().version) != seen);
            change.added.truncate(own_added);
            change.removed.truncate(own_removed);
            self.replace_rows(&work, receipts.as_ref(), replaced, &mut change).await?;
            self.evolution.save_remarks().await?;
            self.format.offer(&change).await?;
        }

        self.clean_up(survey).await
    }

    /// Hudi adds the rows of a partition to a small file.
    fn plan_rows(&self, batch: RecordBatch, schema: &SchemaRef, spec: &PartitionSpec) -> Result<Vec<Group>> {
        if batch.num_rows() == 0 {
            return Ok(Vec::new());
        }

        let is_hudi = self.format.dialect() == Dialect::Hudi;
        let small = self.state().files.iter().rev().filter(|file| is_hudi && file.bytes < HUDI_SMALL_BYTES);
        let small: HashMap<_, &Arc<File>> = small.map(|file| (&file.partition.texts, file)).collect();

        let group = |(partition, rows): (Partition, RecordBatch)| {
            let sources = Vec::from_iter(small.get(&partition.texts).map(|file| Arc::clone(file)));
            Group { partition, sources, rows: Some(rows) }
        };
        Ok(partitions::split(batch, schema, spec)?.into_iter().map(group).collect())
    }

    async fn write_all(
        &self,
        work: &Work<'_>,
        groups: Vec<Group>,
        receipts: Option<&Receipts>,
    ) -> Result<Vec<NewFile>> {
        let write = |group: Group| async move {
            match receipts {
                Some(receipts) => receipts.convert(self, work, group).await,
                None => Ok(self.write(work, group).await?.0),
            }
        };
        Ok(self.format.store().overlap(groups, Group::bytes, write).await?.into_iter().flatten().collect())
    }

    /// Writes rows with the columns of another table, for [`Table::begin_with`]. The caller reserves the memory.
    pub async fn write_copy(&self, schema: &SchemaRef, batch: RecordBatch) -> Result<Vec<NewFile>> {
        let groups = self.plan_rows(batch, schema, &self.format.spec(&self.terms, schema)?)?;
        let work = &Work { schema, migration: None, deleted: &Positions::new(), has_keys: false };

        let written = self.format.store().overlap(groups, |_| 0, |group| self.write(work, group)).await?;
        Ok(written.into_iter().flat_map(|(files, _)| files).collect())
    }

    /// Makes the first commit of a table that continues another.
    pub async fn begin_with(
        &mut self,
        schema: SchemaRef,
        memo: Option<String>,
        added: Vec<NewFile>,
        progress: Progress,
    ) -> Result<()> {
        let spec = self.spec(&schema)?;
        let change = Change {
            progress,
            schema,
            memo,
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

    pub fn base(&self) -> (i64, SchemaRef) {
        (self.state().progress.commit, self.state().schema.clone())
    }

    /// Reads the current version between two commits. Returns true if another program has made it.
    pub async fn catch_up(&mut self) -> Result<bool> {
        let (commit, schema) = self.base();
        let version = self.state().version;
        self.format.refresh().await?;

        if self.state().progress.commit != commit {
            return Err(self.restart(FENCED));
        }
        if self.state().schema.as_struct() != schema.as_struct() {
            return Err(self.restart(ALTERED));
        }

        let has_changed = self.state().version != version;
        self.foreign_changes += i64::from(has_changed);
        Ok(has_changed)
    }

    fn restart(&self, cause: &str) -> Failure {
        Failure::Restart(format!("{}: {cause}", self.format.store().location()))
    }

    pub async fn must_send(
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
            Verdict::Fenced => FENCED,
            Verdict::Send if self.state().schema.as_struct() != base.1.as_struct() => ALTERED,
            Verdict::Send if attempt.is_none() => "the table does not take the commit",
            Verdict::Send => return refuse_pause(&*self.format).map(|()| true),
        };
        Err(self.restart(cause))
    }

    /// Adds the part of a commit that depends on the files that the table has now.
    async fn replace_rows(
        &mut self,
        work: &Work<'_>,
        receipts: Option<&Receipts>,
        replaced: &[Digest],
        change: &mut Change,
    ) -> Result<()> {
        change.deleted = self.keys.find_deleted(replaced, &*self.format).await?;
        let deletes_positions = self.format.deletes_positions();
        let absorbed: HashSet<&String> = change.removed.iter().map(|file| &file.name).collect();
        let mut copied = self.state().files.clone();
        copied.retain(|file| {
            let must_copy = !deletes_positions && change.deleted.contains_key(&file.name);
            (must_copy || work.migration.is_some()) && !absorbed.contains(&file.name)
        });

        let groups = copied.iter().map(|file| Group::of_files(vec![file.clone()])).collect();
        let copies = self.write_all(&Work { deleted: &change.deleted, ..*work }, groups, receipts).await?;
        change.added.extend(copies);
        for file in copied {
            change.deleted.remove(&file.name);
            change.removed.push(file);
        }
        Ok(())
    }
}
