//! The current rows of a database's table, from Debezium's change events.
//!
//! 1. Each row stores the [`Position`] of its last change, and an index in memory has them all. After a crash Debezium
//!    repeats events. One that is not after the row of its key is skipped, so no row goes back in time.
//! 2. A `TRUNCATE` arrives in one partition. It deletes the rows that are before it, and the table's progress keeps its
//!    position for the earlier events that other partitions still have.
//! 3. A changed key is a deletion and an insertion with the same position.
//! 4. The commit takes the values that an event lacks from the earlier row ([`unchanged`]). A changed key can get them
//!    in a later commit ([`heirs`]).

mod event;
mod heirs;
mod unchanged;

pub use event::Change;

use crate::{
    error::{Failure, Result},
    files::Input,
    keys::{Digest, digest},
    records::{Identity, KafkaColumns, is_of_identity},
    rows::{Envelope, KEY, Need, REST, Rows, SOURCE_LSN, SOURCE_TIME, Sealed, Unfit},
    table::Table,
};
use arrow_array::{BooleanArray, cast::AsArray, types::Int64Type};
use event::{Event, Position};
use heirs::Heirs;
use klamm_connect_commits::Progress;
use std::collections::{HashMap, HashSet};
use unchanged::{Donor, Unchanged};

/// Debezium adds this header to the deletion of a key that has changed.
const NEW_KEY: &str = "__debezium.newkey";

#[derive(Default)]
pub struct Changes {
    /// Of each key that has a row.
    positions: HashMap<Digest, Position>,
    /// The row of each key that has changed since the last commit, or `None` after its deletion.
    waiting: HashMap<Digest, Option<usize>>,
    /// For each partition the key of the last deletion, until its tombstone or its next row comes.
    deleted: HashMap<i32, Digest>,
    /// The keys whose rows are from events that the table is going to read again, after a replay.
    ahead: HashSet<Digest>,
    unchanged: Unchanged,
    heirs: Heirs,
}

impl Changes {
    /// Returns `None` for a table of records. A table keeps the mode with which it began.
    pub async fn open(table: &Table, is_wanted: bool) -> Result<Option<Self>> {
        let state = table.state();
        let has_begun = state.schema.field_by_name(SOURCE_LSN).is_some();
        if !has_begun && !is_wanted {
            return Ok(None);
        }
        if !has_begun && !state.files.is_empty() {
            return Err(Failure::Fatal(
                "table.mode=changes needs a new table: set table.name, or delete this one".to_owned(),
            ));
        }

        let offsets = &state.progress.offsets;
        let is_ahead =
            |row: Identity<'_>| offsets.get(&row.stamp.partition).is_some_and(|next| row.offset >= *next);

        let mut changes = Self::default();
        for file in &state.files {
            let wanted = |path: &[String]| {
                is_of_identity(path) || [SOURCE_TIME, SOURCE_LSN, REST].contains(&path[0].as_str())
            };
            let mut input = Input::open(table.format.store(), &file.key, file.bytes, wanted).await?;
            let deleted = state.deleted.get(&file.name);
            let mut places = 0..;

            while let Some(batch) = input.next().await? {
                let keys = batch.column_by_name(KEY).and_then(|keys| keys.as_binary_opt::<i32>());
                let numbers = [SOURCE_TIME, SOURCE_LSN]
                    .map(|name| batch.column_by_name(name)?.as_primitive_opt::<Int64Type>());
                // The rows of another program have no key.
                let (Some(keys), [Some(times), Some(lsns)]) = (keys, numbers) else { break };

                for heir in heirs::find(&batch)? {
                    if deleted.is_none_or(|gone| !gone.contains(&(places.start + heir.row as u64))) {
                        changes.heirs.insert(&heir);
                    }
                }

                let columns = KafkaColumns::of_file(&batch, file)?;
                let rows = keys.iter().enumerate().zip(times.iter().zip(lsns));
                for (((row, key), (time_ms, lsn)), place) in rows.zip(&mut places) {
                    if let Some(key) = key.filter(|_| deleted.is_none_or(|gone| !gone.contains(&place))) {
                        let position = Position { time_ms: time_ms.unwrap_or(0), lsn: lsn.unwrap_or(0) };
                        let key = digest(&[key]);
                        changes.positions.insert(key, position);
                        changes.ahead.extend(columns.identity(row).is_some_and(is_ahead).then_some(key));
                    }
                }
            }
        }
        Ok(Some(changes))
    }

    pub fn bytes(&self) -> usize {
        64 * self.waiting.len()
    }

    pub fn has_row(&self, key: Digest) -> bool {
        self.positions.contains_key(&key)
    }

    pub fn push(
        &mut self,
        rows: &mut Rows,
        progress: &mut Progress,
        envelope: &Envelope<'_>,
        change: &Change<'_>,
    ) -> Result<(), Unfit> {
        if self.unchanged.is_full() {
            return Err(Unfit::Needs(Need::Commit));
        }

        match (&change.event, change.key.as_deref().map(|key| digest(&[key]))) {
            (Event::Truncate(position), _) => self.truncate(*position, progress),
            (_, None) => {
                let reason =
                    "the event has no key: the database's table needs a primary key, or message.key.columns";
                return Err(Unfit::Bad(reason.to_owned()));
            }
            // A tombstone has no position, so the deletion before it decides, unless compaction has removed that.
            (Event::Tombstone, Some(key)) => {
                if self.deleted.remove(&envelope.partition) != Some(key) {
                    self.delete(key);
                }
            }
            (Event::Delete(position), Some(key)) => {
                self.deleted.insert(envelope.partition, key);
                if is_truncated(*position, progress) || self.has_later_row(key, *position) {
                    return Ok(());
                }
                if position.lsn > 0 && envelope.headers.iter().any(|header| header.0 == NEW_KEY) {
                    self.unchanged.leave(*position, self.row_of(key));
                }
                self.delete(key);
            }
            (Event::Write { position, row, is_new, unchanged }, Some(key)) => {
                self.deleted.remove(&envelope.partition);

                // A mended event may have a large value that the later ones lack, so the row passes through all again.
                // The insertion of a changed key cannot be repeated, because its old row is gone.
                let rebuilds = self.ahead.contains(&key) && (!is_new || unchanged.is_empty());
                if is_truncated(*position, progress) || !rebuilds && self.has_later_row(key, *position) {
                    return Ok(());
                }

                let at = rows.len();
                let envelope = Envelope { key: change.key.as_deref(), ..envelope.clone() };
                rows.push_change(&envelope, row, [position.time_ms, position.lsn])?;

                let donor = if *is_new { Donor::OldKey(*position) } else { self.row_of(key) };
                self.unchanged.add(at, unchanged, donor);
                self.ahead.remove(&key);
                self.positions.insert(key, *position);
                self.waiting.insert(key, Some(at));
            }
        }
        Ok(())
    }

    fn has_later_row(&self, key: Digest, position: Position) -> bool {
        self.positions.get(&key).is_some_and(|row| position.is_not_after(*row))
    }

    fn row_of(&self, key: Digest) -> Donor {
        match self.waiting.get(&key) {
            Some(Some(row)) => Donor::Waiting(*row),
            Some(None) => Donor::None,
            None => Donor::Stored(key),
        }
    }

    fn delete(&mut self, key: Digest) {
        self.positions.remove(&key);
        self.waiting.insert(key, None);
    }

    fn truncate(&mut self, position: Position, progress: &mut Progress) {
        let is_repeated = position.is_not_after(last_truncate(progress));
        if !is_repeated {
            progress.truncated = [position.time_ms, position.lsn];
        }

        // A topic that is read again has brought back the rows of its snapshot, so a repeated event counts too.
        let is_in_order = progress.offsets.len() <= 1 && !is_repeated;
        let gone = self.positions.extract_if(|_, row| match row.lsn {
            0 => is_in_order || row.time_ms < position.time_ms,
            _ => !is_repeated && !position.is_not_after(*row),
        });
        self.waiting.extend(gone.map(|(key, _)| (key, None)));
    }

    /// Keeps the last row of each key, with all of its values. Returns the keys whose stored rows the commit deletes.
    pub async fn seal(&mut self, table: &mut Table, sealed: &mut Sealed) -> Result<Vec<Digest>> {
        let waiting = std::mem::take(&mut self.waiting);
        let mut kept = vec![false; sealed.batch.num_rows()];
        waiting.values().flatten().for_each(|row| kept[*row] = true);

        let complete = self.unchanged.fill(table, sealed, &kept).await?;
        sealed.batch = arrow_select::filter::filter_record_batch(&complete, &BooleanArray::from(kept))?;

        let mut replaced = waiting.into_keys().collect();
        self.heirs.complete(&mut self.unchanged, table, sealed, &mut replaced).await?;
        Ok(replaced.into_iter().collect())
    }
}

fn is_truncated(position: Position, progress: &Progress) -> bool {
    let truncate = last_truncate(progress);
    // Without a number in the log, only the time orders the events of different partitions.
    let is_earlier =
        position.lsn == 0 && progress.offsets.len() > 1 && (1..truncate.time_ms).contains(&position.time_ms);

    is_earlier || position.is_not_after(truncate)
}

fn last_truncate(progress: &Progress) -> Position {
    let [time_ms, lsn] = progress.truncated;
    Position { time_ms, lsn }
}
