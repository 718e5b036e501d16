//! The current rows of a database's table, from Debezium's change events.
//!
//! 1. Each row stores the [`Position`] of its last change, and the key index has them all. After a crash Debezium
//!    repeats events. One that is not after the row of its key is skipped, so no row goes back in time.
//! 2. A `TRUNCATE` arrives in one partition. It deletes the rows that are before it, and the table's progress keeps its
//!    position for the earlier events that other partitions still have.
//! 3. A changed key is a deletion and an insertion with the same position.
//! 4. The commit takes the values that an event lacks from the earlier row ([`unchanged`]). A changed key can get them
//!    in a later commit ([`heirs`]).

mod event;
mod heirs;
mod unchanged;

pub use event::{Change, Event, Position};
pub use unchanged::{UNAVAILABLE, column_of, read_rest, read_stored};

use crate::{
    error::{Failure, Result},
    keys::{Digest, Version, digest},
    reading::{Columns, Part, read_files},
    rows::{Envelope, KEY, Need, REST, Rows, SOURCE_LSN, Sealed, Unfit},
    table::Table,
};
use arrow_array::BooleanArray;
use heirs::Heirs;
use klamm_connect_commits::Progress;
use std::collections::{BTreeMap, HashMap};
use unchanged::{Donor, Unchanged};

/// Debezium adds this header to the deletion of a key that has changed.
const NEW_KEY: &str = "__debezium.newkey";

/// What the table has of the row of an event.
#[derive(Default)]
pub struct Found {
    /// The committed row of its key.
    pub stored: Option<Version>,
    /// The keys that the row had before a change of the primary key, with their committed rows.
    pub former: Vec<(Digest, Option<Version>)>,
    /// The row has a later event under another primary key.
    pub is_outdated: bool,
}

#[derive(Clone, Copy)]
pub struct Truncate {
    position: Position,
    is_repeated: bool,
    /// All rows that the table has are earlier.
    is_in_order: bool,
}

impl Truncate {
    /// True if nothing orders it among the rows of its second. MariaDB's events have no finer time.
    pub fn is_imprecise(self) -> bool {
        !self.is_in_order && self.position.lsn == 0 && self.position.time_ms % 1000 == 0
    }

    /// A topic that is read again has brought back the rows of its snapshot, so a repeated event counts too.
    pub fn covers(self, row: Position) -> bool {
        match row.lsn {
            0 => self.is_in_order || row.time_ms < self.position.time_ms,
            _ => !self.is_repeated && !self.position.is_not_after(row),
        }
    }
}

#[derive(Default)]
pub struct Changes {
    /// The row of each key that has changed since the last commit, or `None` after its deletion.
    waiting: HashMap<Digest, Option<(usize, Position)>>,
    /// For each partition the key of the last deletion, until its tombstone or its next row comes.
    deleted: HashMap<i32, Digest>,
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

        let mut changes = Self::default();
        let mut visit = |Part { file, first, batch }| {
            let deleted = state.deleted.get(&state.files[file].name);
            for heir in heirs::find(&batch)? {
                if deleted.is_none_or(|gone| !gone.contains(u64::from(first) + heir.row as u64)) {
                    changes.heirs.insert(&heir);
                }
            }
            Ok(())
        };
        let wanted = Columns::Only(|path| path == [KEY] || path == [REST]);
        read_files(&*table.format, &state.files, wanted, &mut visit).await?;
        Ok(Some(changes))
    }

    pub fn bytes(&self) -> usize {
        96 * self.waiting.len()
    }

    /// Returns the number of large values that stayed null since the last call, by their field.
    pub fn take_lost_values(&mut self) -> BTreeMap<String, u64> {
        std::mem::take(&mut self.unchanged.lost)
    }

    /// Returns the position of the key's row, if it has one.
    pub fn position(&self, key: Digest, stored: Option<Version>) -> Option<Position> {
        match self.waiting.get(&key) {
            Some(waiting) => waiting.map(|(_, position)| position),
            None => stored.map(|row| row.position),
        }
    }

    /// The caller applies a [`Truncate`] to the committed rows.
    pub fn push(
        &mut self,
        rows: &mut Rows,
        progress: &mut Progress,
        envelope: &Envelope<'_>,
        change: &Change<'_>,
        found: &Found,
    ) -> Result<Option<Truncate>, Unfit> {
        if self.unchanged.is_full() {
            return Err(Unfit::Needs(Need::Commit));
        }

        match (&change.event, change.key.as_deref().map(|key| digest(&[key]))) {
            (Event::Truncate(position), _) => return Ok(Some(self.truncate(*position, progress))),
            (_, None) => {
                let reason =
                    "the event has no key: the database's table needs a primary key, or message.key.columns";
                return Err(Unfit::Bad(reason.to_owned()));
            }
            // A tombstone has no position, so the deletion before it decides, unless compaction has removed that.
            (Event::Tombstone, Some(key)) => {
                if self.deleted.remove(&envelope.partition) != Some(key) {
                    self.set_row(key, None, found);
                }
            }
            (Event::Delete { position, .. }, Some(key)) => {
                self.deleted.insert(envelope.partition, key);
                if is_truncated(*position, progress) || self.has_later_row(key, *position, found) {
                    return Ok(None);
                }
                if position.lsn > 0 && envelope.headers.iter().any(|header| header.0 == NEW_KEY) {
                    self.unchanged.leave(*position, self.row_of(key, found));
                }
                self.set_row(key, None, found);
            }
            (Event::Write { position, row, is_new, unchanged }, Some(key)) => {
                self.deleted.remove(&envelope.partition);

                // A mended event may have a large value that the later ones lack, so the row passes through all again.
                // The insertion of a changed key cannot be repeated, because its old row is gone.
                let is_ahead =
                    found.stored.is_some_and(|row| row.is_ahead) && !self.waiting.contains_key(&key);
                let rebuilds = is_ahead && (!is_new || unchanged.is_empty());
                if is_truncated(*position, progress) || !rebuilds && self.has_later_row(key, *position, found)
                {
                    return Ok(None);
                }
                if found.is_outdated {
                    self.set_row(key, None, found);
                    return Ok(None);
                }

                let at = rows.len();
                let envelope = Envelope { key: change.key.as_deref(), ..envelope.clone() };
                rows.push_change(&envelope, row, change)?;

                let donor = if *is_new { Donor::OldKey(*position) } else { self.row_of(key, found) };
                let unchanged: Vec<_> = unchanged.iter().map(|field| rows.destination(field)).collect();
                self.unchanged.add(at, &unchanged, donor);
                self.set_row(key, Some((at, *position)), found);
            }
        }
        Ok(None)
    }

    fn has_later_row(&self, key: Digest, position: Position, found: &Found) -> bool {
        self.position(key, found.stored).is_some_and(|row| position.is_not_after(row))
    }

    fn row_of(&self, key: Digest, found: &Found) -> Donor {
        let donor = |(key, stored): (Digest, Option<Version>)| match self.waiting.get(&key) {
            Some(waiting) => waiting.map(|(row, _)| Donor::Waiting(row)),
            None => stored.map(|_| Donor::Stored(key)),
        };
        let mut candidates = [(key, found.stored)].into_iter().chain(found.former.iter().copied());

        candidates.find_map(donor).unwrap_or(Donor::None)
    }

    fn set_row(&mut self, key: Digest, row: Option<(usize, Position)>, found: &Found) {
        self.waiting.extend(found.former.iter().map(|(former, _)| (*former, None)));
        self.waiting.insert(key, row);
    }

    fn truncate(&mut self, position: Position, progress: &mut Progress) -> Truncate {
        let is_repeated = position.is_not_after(last_truncate(progress));
        if !is_repeated {
            progress.truncated = [position.time_ms, position.lsn];
        }

        let is_in_order = progress.offsets.len() <= 1 && !is_repeated;
        let truncate = Truncate { position, is_repeated, is_in_order };
        for row in self.waiting.values_mut() {
            row.take_if(|(_, position)| truncate.covers(*position));
        }
        truncate
    }

    /// Keeps the last row of each key, with all of its values. Returns the keys whose stored rows the commit deletes.
    pub async fn seal(&mut self, table: &mut Table, sealed: &mut Sealed) -> Result<Vec<Digest>> {
        let waiting = std::mem::take(&mut self.waiting);
        let mut kept = vec![false; sealed.batch.num_rows()];
        waiting.values().flatten().for_each(|(row, _)| kept[*row] = true);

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
