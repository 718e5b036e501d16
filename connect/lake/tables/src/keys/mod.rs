//! The index from a key to its row (docs/internals/tables.md).
//!
//! It is built only from the files of the table, so nothing is lost with it. An entry counts while its file is in the
//! table and its row is not deleted. A key has several such entries only if somebody has doubled its row, and its next
//! record then replaces them all.

mod aliases;
mod disk;
mod entry;
mod form;
mod keyless;
mod numbered;
mod schemas;
mod spill;
mod written;

pub use entry::{Entry, Payload, Version};
pub use form::{FieldSet, Form, Forms, Renames, alias};
pub use keyless::identify_keyless;
pub use numbered::is_numbered_key;
pub use schemas::KeySchemas;
pub use spill::SpillMap;

use crate::{
    changes::{Position, Truncate, UNAVAILABLE},
    error::Result,
    formats::{File, Format, Positions, State},
    reading::{Columns, Part, read_files},
    records::{KafkaColumns, is_of_identity},
    rows::{REST, SOURCE_LSN, SOURCE_TIME},
};
use arrow_array::{Array, RecordBatch, cast::AsArray, types::Int64Type};
use klamm_connect_api::MemoryBudget;
use klamm_connect_commits::Stamp;
use roaring::RoaringBitmap;
use sha2::{Digest as _, Sha256};
use std::{
    collections::{BTreeMap, HashSet},
    sync::Arc,
};
use written::Written;

/// Removing the entries of dead files reads the whole index. So it waits until they are an eighth of it, or have come
/// from this many versions, because a key that keeps changing gets another with each.
const VERSIONS_PER_PRUNING: usize = 64;
/// The index can spill between two such parts.
const PART_ROWS: usize = 1024;

/// 128 bits of SHA-256, so that the size of the index does not depend on that of the keys. Tables store digests.
pub type Digest = [u64; 2];

pub fn digest(parts: &[&[u8]]) -> Digest {
    let hash = parts.iter().fold(Sha256::new(), |hasher, part| hasher.chain_update(part)).finalize();
    let (words, _) = hash.as_chunks();

    [u64::from_be_bytes(words[0]), u64::from_be_bytes(words[1])]
}

pub struct Keys {
    pub forms: Forms,
    /// The next commit deletes the rows that these cover. Lookups already leave them out.
    pub truncates: Vec<Truncate>,
    memory: MemoryBudget,
    entries: SpillMap,
    files: BTreeMap<u32, IndexedFile>,
    next_file: u32,
    /// Rows can be found by these fields, whatever their own keys are.
    alias_sets: Vec<FieldSet>,
    /// The timestamp of the latest row, and the form of its key.
    newest: Option<(i64, usize)>,
    /// Rows without a key get entries too, from the next [`Keys::follow`] on.
    pub wants_keyless: bool,
    pub written: Written,
    /// For each version since the last pruning, the rows of the files that it has removed.
    dead_rows: Vec<u64>,
}

struct IndexedFile {
    file: Arc<File>,
    /// The rows by the form of their keys.
    forms: BTreeMap<usize, RoaringBitmap>,
    /// For each of the alias sets, the rows that lack a value of it.
    unmatched: Vec<RoaringBitmap>,
    /// The rows that lack a large value.
    incomplete: RoaringBitmap,
    keyless: keyless::Keyless,
}

impl IndexedFile {
    fn new(file: Arc<File>) -> Self {
        Self {
            file,
            forms: BTreeMap::new(),
            unmatched: Vec::new(),
            incomplete: RoaringBitmap::new(),
            keyless: keyless::Keyless::Absent,
        }
    }

    fn is_live(&self, row: u32, state: &State) -> bool {
        state.deleted.get(&self.file.name).is_none_or(|deleted| !deleted.contains(u64::from(row)))
    }

    fn count_live(&self, rows: Option<&RoaringBitmap>, state: &State) -> u64 {
        let Some(rows) = rows.filter(|rows| !rows.is_empty()) else { return 0 };
        let deleted = state.deleted.get(&self.file.name).and_then(|deleted| deleted.bitmaps().next());

        rows.len() - deleted.map_or(0, |(_, deleted)| rows.intersection_len(deleted))
    }
}

impl Keys {
    pub fn new(memory: MemoryBudget) -> Self {
        Self {
            forms: Forms::default(),
            truncates: Vec::new(),
            entries: SpillMap::new(memory.indexes.clone()),
            written: Written::new(memory.buffers.clone()),
            dead_rows: Vec::new(),
            memory,
            files: BTreeMap::new(),
            next_file: 0,
            alias_sets: Vec::new(),
            newest: None,
            wants_keyless: false,
        }
    }

    /// Returns true if that has emptied the index. [`Keys::follow`] must come next.
    pub fn follow_renames(&mut self, stated: Renames) -> bool {
        let is_stale = self.forms.follow_renames(stated);
        if is_stale {
            self.entries.clear();
            self.files.clear();
            self.alias_sets.clear();
        }
        is_stale
    }

    /// Reads the keys of new files, whoever has written them, and forgets the files that are gone.
    pub async fn follow(&mut self, format: &dyn Format) -> Result<()> {
        let files = &format.state().files;
        self.forget_dead_files(files);

        let known: HashSet<&String> = self.files.values().map(|indexed| &indexed.file.name).collect();
        let new: Vec<Arc<File>> = files.iter().filter(|file| !known.contains(&file.name)).cloned().collect();
        let new_rows: usize = new.iter().map(|file| file.rows as usize).sum();
        self.read(format, new).await?;
        self.read_aliases(format).await?;
        self.read_keyless(format).await?;

        // A merge holds a 256th of the new entries, which is less than a byte for each.
        let _memory = self.memory.reserve(new_rows.min(disk::MERGE_BYTES)).await;
        self.settle()
    }

    /// Returns borrowed memory that other tables need now.
    pub fn settle(&mut self) -> Result<()> {
        self.entries.settle(&|file| self.files.contains_key(&file))
    }

    pub fn has_spilled(&self) -> bool {
        self.entries.has_spilled()
    }

    fn forget_dead_files(&mut self, files: &[Arc<File>]) {
        let live: HashSet<&String> = files.iter().map(|file| &file.name).collect();
        let dead = self.files.extract_if(.., |_, indexed| !live.contains(&indexed.file.name));
        let Some(rows) = dead.map(|(_, indexed)| indexed.file.rows).reduce(u64::saturating_add) else {
            return;
        };
        self.dead_rows.push(rows);

        let live_rows: u64 = files.iter().map(|file| file.rows).sum();
        if self.dead_rows.len() >= VERSIONS_PER_PRUNING || 8 * self.dead_rows.iter().sum::<u64>() >= live_rows
        {
            self.entries.prune(&|file| self.files.contains_key(&file));
            self.dead_rows.clear();
        }
    }

    /// After a failure, none of the files counts as indexed.
    async fn read(&mut self, format: &dyn Format, files: Vec<Arc<File>>) -> Result<()> {
        let state = format.state();
        let mut new: Vec<(u32, IndexedFile)> =
            (self.next_file..).zip(files.iter().cloned().map(IndexedFile::new)).collect();
        self.next_file += files.len() as u32;

        let mut unread = Vec::new();
        for (index, file) in files.iter().enumerate() {
            let Some(batches) = self.written.take(&file.key) else {
                unread.push(index);
                continue;
            };

            let mut first = 0;
            for batch in batches {
                for start in (0..batch.num_rows()).step_by(PART_ROWS) {
                    let rows = PART_ROWS.min(batch.num_rows() - start);
                    self.index(state, &mut new[index], first, &batch.slice(start, rows))?;
                    first += rows as u32;
                    tokio::task::yield_now().await;
                }
            }
            klamm_types::invariant("the index has all rows of a new file", u64::from(first) == file.rows);
        }

        let has_changes = state.schema.field_by_name(SOURCE_LSN).is_some();
        let wanted = Columns::Only(if has_changes { is_of_change } else { is_of_identity });
        let stored: Vec<Arc<File>> = unread.iter().map(|index| files[*index].clone()).collect();
        let mut visit = |part: Part| self.index(state, &mut new[unread[part.file]], part.first, &part.batch);
        read_files(format, &stored, wanted, &mut visit).await?;

        for (number, mut indexed) in new {
            for rows in indexed.forms.values_mut() {
                rows.optimize();
            }
            self.files.insert(number, indexed);
        }
        Ok(())
    }

    /// `first` is the position of the batch in the file.
    fn index(
        &mut self,
        state: &State,
        (number, indexed): &mut (u32, IndexedFile),
        first: u32,
        batch: &RecordBatch,
    ) -> Result<()> {
        let has_changes = state.schema.field_by_name(SOURCE_LSN).is_some();
        let columns = KafkaColumns::of_file(batch, &indexed.file)?;
        let positions =
            [SOURCE_TIME, SOURCE_LSN].map(|name| batch.column_by_name(name)?.as_primitive_opt::<Int64Type>());
        let rests = batch.column_by_name(REST).and_then(|rests| rests.as_string_opt::<i32>());

        let mut entries = Vec::with_capacity(batch.num_rows());
        for (at, row) in (0..batch.num_rows()).zip(first..) {
            if !indexed.is_live(row, state) {
                continue;
            }
            let Some(key) = columns.key(at) else {
                indexed.keyless = keyless::Keyless::Unread;
                continue;
            };
            if rests.is_some_and(|rests| rests.value(at).contains(UNAVAILABLE)) {
                indexed.incomplete.insert(row);
            }

            let record = columns.identity(at);
            let stamp = record.map_or(Stamp::new(0, None), |record| record.stamp);
            let next = state.progress.offsets.get(&stamp.partition);
            let is_ahead = record.zip(next).is_some_and(|(record, next)| record.offset >= *next);
            let [time_ms, lsn] = positions
                .map(|column| column.filter(|cells| cells.is_valid(at)).map_or(0, |cells| cells.value(at)));

            let version = Version { stamp, position: Position { time_ms, lsn }, is_ahead };
            entries.push((digest(&[key]), Entry { file: *number, row, payload: Payload::Version(version) }));

            let form = if has_changes { self.forms.of_event(key) } else { self.forms.of_record(key) };
            if let Some(form) = form {
                indexed.forms.entry(form).or_default().insert(row);
                self.newest = self.newest.max(Some((stamp.time_ms, form)));
            }
        }
        self.entries.extend(entries)
    }

    fn is_live(&self, entry: &Entry, state: &State) -> bool {
        self.files.get(&entry.file).is_some_and(|file| file.is_live(entry.row, state))
    }

    fn is_truncated(&self, entry: &Entry) -> bool {
        entry.version().is_some_and(|row| self.truncates.iter().any(|truncate| truncate.covers(row.position)))
    }

    fn look_up(&self, key: Digest, state: &State) -> Result<impl Iterator<Item = Entry>> {
        let entries = self.entries.get(key)?.into_iter();
        Ok(entries.filter(move |entry| self.is_live(entry, state) && !self.is_truncated(entry)))
    }

    /// Returns the version of the row that the key has now.
    pub fn get(&self, key: Digest, state: &State) -> Result<Option<Version>> {
        Ok(self.look_up(key, state)?.filter_map(Entry::version).max_by_key(|row| row.stamp.time_ms))
    }

    /// Returns the rows that these keys have now.
    pub fn find(&self, keys: &[Digest], state: &State) -> Result<Positions> {
        let mut found = Positions::new();
        for key in keys {
            for entry in
                self.look_up(*key, state)?.filter(|entry| entry.alias().is_none_or(|own| own == *key))
            {
                self.add_position(&entry, &mut found);
            }
        }
        Ok(found)
    }

    /// Returns the rows that a commit deletes: those of the `replaced` keys, and the truncated ones.
    pub async fn find_deleted(&mut self, replaced: &[Digest], format: &dyn Format) -> Result<Positions> {
        if replaced.is_empty() && self.truncates.is_empty() {
            return Ok(Positions::new());
        }
        self.follow(format).await?;

        let mut found = self.find(replaced, format.state())?;
        if !self.truncates.is_empty() {
            self.entries.scan(|entry| {
                if self.is_truncated(&entry) && self.is_live(&entry, format.state()) {
                    self.add_position(&entry, &mut found);
                }
            })?;
        }
        Ok(found)
    }

    fn add_position(&self, entry: &Entry, positions: &mut Positions) {
        positions.entry(self.files[&entry.file].file.name.clone()).or_default().insert(entry.row.into());
    }

    pub fn has_incomplete_rows(&self, state: &State) -> bool {
        self.files.values().any(|file| file.count_live(Some(&file.incomplete), state) > 0)
    }

    /// Counts the rows whose keys have this form.
    pub fn count_rows(&self, form: usize, state: &State) -> u64 {
        self.files.values().map(|file| file.count_live(file.forms.get(&form), state)).sum()
    }

    /// Returns the timestamp of the latest row, and the form of its key.
    pub fn newest(&self) -> Option<(i64, usize)> {
        self.newest
    }
}

fn is_of_change(path: &[String]) -> bool {
    is_of_identity(path) || path == [SOURCE_TIME] || path == [SOURCE_LSN] || path == [REST]
}

/// Returns the columns that the index would read from the file of these rows.
pub fn indexed_columns(batch: &RecordBatch) -> Result<RecordBatch> {
    let wanted = if batch.column_by_name(SOURCE_LSN).is_some() { is_of_change } else { is_of_identity };
    let fields = batch.schema_ref().fields().iter().enumerate();
    let columns = fields.filter(|(_, field)| wanted(std::slice::from_ref(field.name())));

    Ok(batch.project(&Vec::from_iter(columns.map(|(at, _)| at)))?)
}
