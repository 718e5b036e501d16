//! A table with its table of bad records.
//!
//! Two tables have no common commit. So the bad records are stored in a file first, and the commit of the table names
//! it. Whoever finds that name copies the file into the second table, whose own progress says whether it has it.

mod copies;
mod errors;
mod remarks;
mod upserts;

use crate::{
    changes::Changes,
    error::{Failure, Result},
    files::{Input, Matching, Output},
    formats::{Format, Partition},
    keys::{Digest, KeySchemas},
    large::LargeColumns,
    rows::{self, Content, Envelope, Memo, Need, Rows, Sealed, Unfit},
    store::MARK,
    table::{Table, random},
    tombstones::Tombstones,
};
use arrow_array::BooleanArray;
use async_trait::async_trait;
use iceberg::spec::DataContentType;
use klamm_connect_commits::{Progress, Stamp};
use klamm_connect_core::numbered::Numbered;
use std::{collections::HashMap, sync::Arc};
use upserts::Refusal;

/// The table of bad records is created with the first of them.
#[async_trait]
pub trait Opener: Send + Sync {
    async fn errors(&self) -> Result<Table>;

    async fn has_errors(&self) -> Result<bool>;
}

pub struct Writer {
    pub table: Table,
    /// Only for a table of changes, in which it decides about the rows of keys.
    pub changes: Option<Changes>,
    /// The state of the table after the next commit.
    pub progress: Progress,
    pub tombstones: Tombstones,
    pub key_schemas: KeySchemas,
    /// During a replay, the number of records that are still bad. They are not stored again, and no offset moves.
    pub still_bad: Option<i64>,
    /// The cause for each bad record that the worker has not counted yet.
    pub rejections: Vec<String>,
    /// The cause for each row of a repair that the table has not taken.
    pub refusals: Vec<String>,
    opener: Arc<dyn Opener>,
    errors: Option<Table>,
    /// The next maintenance of that table.
    errors_due_ms: Option<i64>,
    rows: Rows,
    rejected: Rows,
    large: LargeColumns,
    /// The last row of each key, or `None` after a tombstone.
    latest: HashMap<Digest, (Option<usize>, Stamp)>,
    /// The form of the last change event's key.
    last_form: Option<usize>,
}

fn no_rejected(format: &dyn Format) -> Result<Rows> {
    let schema = rows::first_schema()?;
    Rows::new(&schema, schema.highest_field_id(), format.dialect(), false)
}

impl Writer {
    pub async fn open(mut table: Table, opener: Arc<dyn Opener>) -> Result<Self> {
        if table.format.is_moved() {
            // The table of bad records moves when it is opened. It comes first, because nothing would repeat this.
            if opener.has_errors().await? {
                opener.errors().await?;
            }
            table.format.adopt_location().await?;
        }

        let (rows, rejected) = (table.rows()?, no_rejected(&*table.format)?);
        let progress = table.state().progress.clone();
        let mut writer = Self {
            tombstones: Tombstones::read(&mut table).await?,
            still_bad: None,
            rejections: Vec::new(),
            refusals: Vec::new(),
            table,
            progress,
            opener,
            changes: None,
            errors: None,
            errors_due_ms: None,
            rows,
            rejected,
            large: LargeColumns::default(),
            latest: HashMap::new(),
            last_form: None,
            key_schemas: KeySchemas::default(),
        };
        writer.deliver_rejected().await?;
        writer.follow_keys().await?;
        writer.rows = writer.table.rows()?;
        Ok(writer)
    }

    pub async fn follow_keys(&mut self) -> Result<()> {
        if self.progress.upserts {
            let memo = Memo::decode(self.table.state().memo.as_deref())?;
            if self.table.keys.follow_renames(memo.former_names) {
                self.last_form = None;
            }
            self.table.keys.follow(&*self.table.format).await?;
        }
        Ok(())
    }

    /// Returns the memory of the indexes that other tables need now.
    pub fn settle_indexes(&mut self) -> Result<()> {
        self.table.keys.settle()?;
        self.tombstones.settle()
    }

    /// True if the settings change a column, which needs a commit even without rows.
    pub fn alters_columns(&self) -> bool {
        self.rows.is_altered()
    }

    /// A new column for a field of the key would be null in the stored rows, although their keys have a value.
    pub fn takes_key_field(&self, field: &str) -> bool {
        self.table.state().files.is_empty() || self.rows.has_column(field)
    }

    pub fn bytes(&self) -> usize {
        self.rows.bytes()
            + self.rejected.bytes()
            + 96 * self.latest.len()
            + self.changes.as_ref().map_or(0, Changes::bytes)
    }

    /// `raw` is the value as the topic has it. A record with a [`Need`] is not taken. The row of a repair has a
    /// negative offset, and moves none.
    pub fn push(
        &mut self,
        envelope: &Envelope<'_>,
        content: Result<Content<'_>, String>,
        raw: Option<&[u8]>,
    ) -> Result<Option<Need>> {
        let mut outcome = match content.map(|content| self.push_row(envelope, content)) {
            Ok(Ok(())) => Ok(()),
            Ok(Err(Refusal::Unfit(unfit))) => Err(unfit),
            Ok(Err(Refusal::Failed(failure))) => return Err(failure),
            Err(reason) => Err(Unfit::Bad(reason)),
        };
        if envelope.offset < 0 {
            let Err(Unfit::Bad(reason)) = outcome else { return need(outcome) };
            self.refusals.push(reason);
            return Ok(None);
        }
        if let Some(still_bad) = &mut self.still_bad {
            let Err(Unfit::Bad(reason)) = outcome else { return need(outcome) };
            if *still_bad == 0 {
                tracing::warn!(envelope.partition, envelope.offset, reason, "a record is still bad");
            }
            *still_bad += 1;
            return Ok(None);
        }
        if let Err(Unfit::Bad(reason)) = &outcome {
            let reason = reason[..reason.floor_char_boundary(1000)].to_owned();
            outcome = self.rejected.push(envelope, Content::Rejected { reason: &reason, value: raw });
            self.rejections.extend(outcome.is_ok().then_some(reason));
        }
        if outcome.is_ok() {
            self.progress.offsets.insert(envelope.partition, envelope.offset + 1);
        }
        need(outcome)
    }

    pub async fn find_large_columns(&mut self) -> Result<()> {
        self.rows.mark_large(&self.large.find(&*self.table.format).await?);
        Ok(())
    }

    fn push_row(&mut self, envelope: &Envelope<'_>, content: Content<'_>) -> Result<(), Refusal> {
        if self.progress.upserts && envelope.number() == Some(Numbered::Known) {
            return Ok(());
        }

        match content {
            Content::Change(change) => return self.push_change(envelope, change),
            _ if self.progress.upserts => self.push_upsert(envelope, content)?,
            _ => self.rows.push(envelope, content)?,
        }

        self.count_unchanged_values(envelope, content);
        Ok(())
    }

    #[cfg(test)]
    pub async fn commit(&mut self) -> Result<()> {
        self.commit_without(&[]).await
    }

    /// The commit also deletes the stored rows of these keys. After a failure the writer must be dropped.
    pub async fn commit_without(&mut self, deleted: &[Digest]) -> Result<()> {
        let mut progress = self.progress.successor(random());
        progress.tombstones = self.tombstones.write(&self.table, progress.commit).await?;
        let rejected = std::mem::replace(&mut self.rejected, no_rejected(&*self.table.format)?);
        if rejected.len() > 0 {
            progress.rejected = progress.commit;
            let Sealed { schema, batch, .. } = rejected.seal()?;
            let mut output = Output::new(&schema).await?;
            output.write(&batch).await?;
            let (store, key) = (self.table.format.store(), self.table.rejected_key(progress.commit));
            output.store(store, key, &Partition::default(), DataContentType::Data).await?;
        }
        let empty = self.table.rows()?;
        let mut sealed = self.table.seal(std::mem::replace(&mut self.rows, empty))?;
        let latest = std::mem::take(&mut self.latest);
        let mut replaced: Vec<Digest> = latest.keys().copied().collect();
        if let Some(changes) = &mut self.changes {
            replaced = changes.seal(&mut self.table, &mut sealed).await?;
        } else if progress.upserts {
            let mut kept = vec![false; sealed.batch.num_rows()];
            latest.values().filter_map(|(row, _)| *row).for_each(|row| kept[row] = true);
            sealed.batch =
                arrow_select::filter::filter_record_batch(&sealed.batch, &BooleanArray::from(kept))?;
        }
        replaced.extend_from_slice(deleted);
        let has_rejected = progress.rejected == progress.commit;
        self.count_lost_values();
        self.table.commit(sealed, &replaced, progress).await?;
        self.table.keys.truncates.clear();
        if has_rejected {
            self.deliver_rejected().await?;
        }
        self.table.merge().await?;
        self.follow_keys().await?;
        self.table.keys.written.clear();
        self.forget_recovered_values();
        self.progress = self.table.state().progress.clone();
        self.rows = self.table.rows()?;
        Ok(())
    }

    /// Returns the key and the size of the file. Earlier versions named it without the mark of the table.
    async fn find_rejected(&self, commit: i64) -> Result<Option<(String, u64)>> {
        let format = &self.table.format;

        for key in
            [self.table.rejected_key(commit), format!("{}{MARK}rejected-{commit}.parquet", format.folder())]
        {
            if let Some(bytes) = format.store().find(&key, None).await? {
                return Ok(Some((key, bytes.len() as u64)));
            }
        }
        Ok(None)
    }

    /// Each writer does this before its first commit, so at most one file waits.
    async fn deliver_rejected(&mut self) -> Result<()> {
        let commit = self.table.state().progress.rejected;
        let Some((key, size)) = self.find_rejected(commit).await? else { return Ok(()) };
        let errors = match self.errors.take() {
            Some(errors) => self.errors.insert(errors),
            None => self.errors.insert(self.opener.errors().await?),
        };
        errors.format.refresh().await?;
        refuse_main_table(errors)?;
        errors.format.settle().await?;
        // The table of bad records outlives a table that somebody drops or rolls back, whose commits then count anew.
        // So the test is for equality. A later file can be in that table only if this writer is fenced.
        let stored = errors.state().progress.clone();
        if stored.rejected != commit {
            let own = self.table.state().progress.commit;
            self.table.format.refresh().await?;
            if self.table.state().progress.commit != own {
                return Err(Failure::Restart("another worker has written the table".to_owned()));
            }
            let sealed = with_all_columns(errors.rows()?)?.seal()?;
            let arrow = Arc::new(iceberg::arrow::schema_to_arrow_schema(&sealed.schema)?);
            let mut input = Input::open(self.table.format.store(), &key, size, |_| true).await?;
            let mut batches = Vec::new();
            while let Some(batch) = input.next().await? {
                batches.push(Matching::Names.conform(batch, &arrow)?);
            }
            let batch = arrow_select::concat::concat_batches(&arrow, &batches)?;
            let batch = errors.records.without_known(&*errors.format, &batch).await?;
            let progress = Progress { rejected: commit, ..stored.successor(random()) };
            errors.commit(Sealed { batch, ..sealed }, &[], progress).await?;
            errors.merge().await?;
        }
        self.table.format.store().delete(&key).await
    }
}

/// The topic `orders_errors` can have a table of its own.
pub fn refuse_main_table(errors: &Table) -> Result<()> {
    if errors.state().progress.topic_id.is_empty() {
        return Ok(());
    }

    let location = errors.format.store().location();
    Err(Failure::Fatal(format!(
        "{location} is the table of a topic, and cannot take rejected records: move it away, or set another table.name"
    )))
}

/// A record that the table of bad records refuses too has no other place.
fn need(outcome: Result<(), Unfit>) -> Result<Option<Need>> {
    match outcome {
        Ok(()) => Ok(None),
        Err(Unfit::Needs(need)) => Ok(Some(need)),
        Err(Unfit::Bad(reason)) => Err(Failure::Fatal(reason)),
    }
}

/// Gives the rows each column that a bad record can have.
fn with_all_columns(mut rows: Rows) -> Result<Rows> {
    let envelope = Envelope { headers: vec![("", Some(b""))], ..Envelope::default() };
    need(rows.push(&envelope, Content::Rejected { reason: "", value: None }))?;
    Ok(rows)
}
