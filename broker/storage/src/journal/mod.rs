//! The journal of a log directory. With it, one sync makes small appends of many logs durable. It is read only after a
//! crash (docs/internals/journal.md).
//!
//! 1. A log appends to its segment, and queues a copy here.
//! 2. [`Device::commit_journal`] writes the whole queue as one frame, syncs once, and returns a result for each append.
//! 3. When a file is full, the next commit changes to the spare one. Each log with unsynced entries then blocks the
//!    reuse of the full file.
//! 4. A log that has synced its segments releases its entries. When none blocks, [`Device::prepare_journal`] gives the
//!    full file a new header, which ends all its frames. It is the spare one from then on.
//! 5. A truncation first commits a cut, so that no replay brings the removed records back.
//!
//! So each record below a log's durable end is in a synced segment or in a committed entry. Debug builds check that.

mod admission;
mod entries;
mod recovery;

pub(crate) use admission::Bucket;
pub use admission::JournalLimits;
pub(crate) use recovery::RecoveredAppend;

use crate::{Device, StorageError, flush::Generation, is_no_space, mutants};
use admission::Load;
use entries::LogEntries;
use klamm_log::{JOURNAL_BLOCK_BYTES, JournalAppend, JournalFrame, JournalHeader, journal_file_name};
use klamm_types::{Mono, Offset, TopicIdPartition, TopicPartition};
use klamm_world::{Disk, File};
use parking_lot::Mutex;
use std::{
    collections::BTreeMap,
    io::{self, IoSlice},
    ops::Range,
    path::Path,
    sync::Arc,
};
use tokio::sync::Notify;

/// A file grows by zeros in these steps, so that most commits change no metadata of the file system. A commit that
/// grows the file waits for one step, so it is a single write of a cloud volume.
const GROWTH_BYTES: u64 = 256 << 10;

#[derive(Default)]
pub(crate) struct Journal {
    /// Held while a frame is written and synced, so that at most the last one is torn.
    writing: Mutex<()>,
    state: Mutex<State>,
    has_queue: Notify,
    needs_spare: Notify,
}

#[derive(Default)]
struct State {
    /// `None` before the broker enables the journal, and after it has deleted the files.
    limits: Option<JournalLimits>,
    load: Load,
    /// From the last measurement of the disk.
    free_bytes: Option<u64>,
    /// A log has had an append for the journal. Until then no file is created.
    is_used: bool,
    /// The start has found a damaged frame.
    is_damaged: bool,
    /// There was a commit since the last [`Journal::take_activity`].
    is_active: bool,
    current: Option<Pass>,
    /// The pass at the last [`Device::expire_journal`].
    last_seen_pass: u64,
    /// The current pass is old, and ends with the next commit.
    is_expired: bool,
    /// The last pass has ended by its age, so its file is emptied.
    empties_spare: bool,
    /// The next pass, if its header is durable.
    spare: Option<Pass>,
    queue: JournalFrame,
    /// The appends in the queue.
    queued: Vec<Journaled>,
    /// The results that no caller has taken yet, in the order of their appends.
    results: Vec<Journaled>,
    logs: BTreeMap<TopicPartition, LogEntries>,
}

/// A pass over one of the files.
#[derive(Clone)]
struct Pass {
    file: Arc<dyn File>,
    header: JournalHeader,
    /// Where the next frame begins.
    position: u64,
    length: u64,
}

/// The result of a queued append, for `Log::journaled`.
#[derive(Clone, Debug)]
pub struct Journaled {
    pub id: TopicIdPartition,
    name: TopicPartition,
    pub(crate) generation: Generation,
    pub(crate) offsets: Range<Offset>,
    pub(crate) bytes: u64,
    /// Otherwise the log needs a flush.
    pub(crate) is_committed: bool,
}

/// An append that its log offers to the journal.
pub(crate) struct OfferedAppend<'a> {
    pub name: &'a TopicPartition,
    pub generation: &'a Generation,
    pub append: JournalAppend,
    pub batches: &'a [IoSlice<'a>],
    pub bytes: u64,
    /// The bytes of the log that wait for a commit already.
    pub waiting_bytes: u64,
    /// The log's own load.
    pub load: &'a mut Bucket,
    /// The log's directory is durable, and so will all its earlier records be without a further flush.
    pub continues: bool,
}

impl Pass {
    fn write(&mut self, frame: JournalFrame, file_bytes: u64) -> io::Result<()> {
        let blocks = frame.encode(&self.header, self.position);
        let end = self.position + blocks.len() as u64;

        // The zeros come first. A frame that is refused for lack of space must not be in the file.
        if end > self.length {
            let length = end.next_multiple_of(GROWTH_BYTES).min(file_bytes).max(end);
            self.file.write_at(&[IoSlice::new(&vec![0; (length - self.length) as usize])], self.length)?;
            self.length = length;
        }

        self.file.write_at(&[IoSlice::new(&blocks)], self.position)?;
        if !mutants::AcknowledgeBeforeJournalSync.active() {
            // Even for lack of space, a failed sync has lost writes.
            self.file.sync().map_err(io::Error::other)?;
        }
        self.position = end;
        Ok(())
    }
}

impl State {
    fn pass(&self) -> u64 {
        self.current.as_ref().map_or(0, |current| current.header.pass)
    }

    fn file_bytes(&self) -> u64 {
        self.limits.map_or(u64::MAX, |limits| limits.file_bytes(self.free_bytes))
    }

    /// The queue may go past the limit of the file by one append.
    fn has_room(&self, bytes: u64) -> bool {
        self.current.as_ref().is_some_and(|current| current.position + bytes < self.file_bytes())
    }

    fn lacks_spare(&self) -> bool {
        self.is_used && self.limits.is_some() && self.spare.is_none()
    }

    /// Changes to the spare file if the current one is full or old. Returns true if it did.
    fn turn(&mut self) -> bool {
        if self.spare.is_none() || (self.has_room(0) && !self.is_expired) {
            return false;
        }

        self.empties_spare = std::mem::take(&mut self.is_expired);
        self.current = self.spare.take();
        self.logs.values_mut().for_each(LogEntries::block_reuse);
        true
    }
}

impl Journal {
    /// Queues an append, unless its log should be flushed instead. Returns true if it did.
    pub(crate) fn offer(&self, now: Mono, offer: OfferedAppend<'_>) -> bool {
        let mut state = self.state.lock();
        let Some(limits) = state.limits else { return false };

        let is_light = state.load.add(now, offer.load, offer.bytes, &limits);
        if !is_light || !limits.admits(offer.waiting_bytes + offer.bytes, state.queue.bytes()) {
            return false;
        }
        if !std::mem::replace(&mut state.is_used, true) {
            self.needs_spare.notify_one();
        }
        if !offer.continues || (state.spare.is_none() && !state.has_room(state.queue.bytes())) {
            return false;
        }

        let OfferedAppend { name, generation, append, batches, bytes, .. } = offer;
        let id = TopicIdPartition { topic: append.topic, partition: name.partition };
        let pass = state.pass();
        state.logs.entry(name.clone()).or_insert_with(|| LogEntries::new(id)).add(
            id,
            append.offsets.end,
            pass,
        );
        state.queue.push_append(name, &append, batches);
        state.queued.push(Journaled {
            id,
            name: name.clone(),
            generation: generation.clone(),
            offsets: append.offsets,
            bytes,
            is_committed: false,
        });

        let is_first = state.queued.len() == 1;
        drop(state);
        if is_first {
            self.has_queue.notify_one();
        }
        true
    }

    /// Returns true if a commit has begun since the last call.
    pub(crate) fn take_activity(&self) -> bool {
        std::mem::take(&mut self.state.lock().is_active)
    }

    pub(crate) fn note_space(&self, free_bytes: u64) {
        self.state.lock().free_bytes = Some(free_bytes);
    }

    /// Notes that a log's segments are synced up to `end`.
    pub(crate) fn release(&self, name: &TopicPartition, end: Offset) {
        if let Some(entries) = self.state.lock().logs.get_mut(name) {
            entries.release(end);
        }
    }

    /// Notes that a log has left the directory. Its entries stay known, for the cut of a later log with this name.
    pub(crate) fn forget(&self, name: &TopicPartition) {
        self.release(name, Offset(i64::MAX));
    }

    /// For the invariants of a log: returns true if committed entries have `offsets`, and none goes beyond `log_end`.
    pub(crate) fn agrees_with(&self, name: &TopicPartition, offsets: Range<Offset>, log_end: Offset) -> bool {
        let state = self.state.lock();
        state.logs.get(name).map_or(offsets.is_empty(), |entries| entries.agree_with(offsets, log_end))
    }
}

impl Device {
    /// Lets logs use the journal.
    pub fn enable_journal(&self, limits: JournalLimits) {
        self.journal.state.lock().limits = Some(limits);
    }

    /// Completes when [`Device::commit_journal`] may have work.
    pub async fn journal_has_queue(&self) {
        self.journal.has_queue.notified().await;
    }

    /// Commits the queue. Returns the results of all appends since the last call, in their order. Blocks.
    #[must_use]
    pub fn commit_journal(&self) -> Vec<Journaled> {
        let _ = self.commit(None); // the results have the failure, and the device has logged it
        std::mem::take(&mut self.journal.state.lock().results)
    }

    /// Durably cancels the entries of a log from `offset` on. Blocks if there are any.
    pub(crate) fn cut_journal(&self, name: &TopicPartition, offset: Offset) -> Result<(), StorageError> {
        let has_entries = self.journal.state.lock().logs.get(name).is_some_and(|log| log.reach_past(offset));
        if !has_entries || mutants::ForgetJournalCut.active() {
            return Ok(());
        }
        self.commit(Some((name, offset)))
    }

    /// A cut takes the queue along, because it must follow the appends that it cancels. Their first one has woken the
    /// caller of [`Device::commit_journal`], which gets their results.
    fn commit(&self, cut: Option<(&TopicPartition, Offset)>) -> Result<(), StorageError> {
        let _writing = self.journal.writing.lock();
        let mut state = self.journal.state.lock();
        if let Some((name, offset)) = cut {
            state.queue.push_cut(name, offset);
        }
        if state.turn() {
            self.journal.needs_spare.notify_one();
        }
        if state.queue.is_empty() {
            return Ok(());
        }

        state.is_active = true;
        let frame = std::mem::take(&mut state.queue);
        let mut appends = std::mem::take(&mut state.queued);
        let mut pass = state.current.clone().expect("entries are queued only while there is a file");
        let file_bytes = state.file_bytes();
        drop(state);

        let written = self.check().and_then(|()| {
            pass.write(frame, file_bytes).map_err(|error| self.handle_journal_error(&pass.header, &error))
        });

        let mut state = self.journal.state.lock();
        appends.iter_mut().for_each(|append| append.is_committed = written.is_ok());
        if cfg!(debug_assertions) && written.is_ok() && !mutants::AcknowledgeBeforeJournalSync.active() {
            for append in &appends {
                let entries = state.logs.get_mut(&append.name).expect("they stay until their file is reused");
                entries.note_commit(pass.header.pass, append.offsets.clone());
            }
        }
        if let Some((name, offset)) = cut.filter(|_| written.is_ok())
            && let Some(entries) = state.logs.get_mut(name)
        {
            entries.cut(offset);
        }
        state.results.append(&mut appends);
        state.current = Some(pass);
        written
    }

    /// Only a lack of space or of descriptors leaves the directory online.
    fn handle_journal_error(&self, header: &JournalHeader, error: &io::Error) -> StorageError {
        let path = self.path().join(journal_file_name(header.pass));
        if is_no_space(error) { self.handle_error(&path, error) } else { self.fail_at(&path, error) }
    }

    /// Ends a pass that has lasted since the previous call, and has its file emptied. Otherwise a quiet broker would
    /// keep copies of deleted records for ever. Call it with each run of the retention.
    pub fn expire_journal(&self) {
        let mut state = self.journal.state.lock();
        let pass = state.pass();
        let is_old = std::mem::replace(&mut state.last_seen_pass, pass) == pass;

        if is_old && state.current.iter().chain(&state.spare).any(|one| one.length > JOURNAL_BLOCK_BYTES) {
            state.is_expired = true;
            self.journal.has_queue.notify_one();
        }
    }

    /// Waits until the journal needs a spare file. Returns the logs that must be flushed before
    /// [`Device::prepare_journal`] can provide it.
    pub async fn journal_needs_spare(&self) -> Vec<TopicIdPartition> {
        loop {
            {
                let state = self.journal.state.lock();
                if state.lacks_spare() {
                    return state.logs.values().filter_map(LogEntries::blocking_log).collect();
                }
            }
            self.journal.needs_spare.notified().await;
        }
    }

    /// Creates the spare file, or reuses the full one if no log needs its entries. Returns false if that must be tried
    /// again. `salt` must be random. Calls must not overlap with each other, or with the end of a shutdown. Blocks.
    pub fn prepare_journal(&self, salt: u64) -> bool {
        let state = self.journal.state.lock();
        let is_blocked = state.logs.values().any(|entries| entries.blocking_log().is_some())
            && !mutants::ReuseJournalBeforeFlush.active();
        if !state.lacks_spare() || is_blocked || self.is_low() || self.failure().is_some() {
            return false;
        }

        // The pass cannot change meanwhile, because that needs a spare file.
        let salt = if mutants::KeepJournalSalt.active() { 1 } else { salt };
        let header = JournalHeader { pass: state.pass() + 1, salt };
        let kept_bytes = if state.empties_spare { JOURNAL_BLOCK_BYTES } else { state.file_bytes() };
        drop(state);

        let spare = match begin_pass(self.disk().as_ref(), self.path(), header, kept_bytes) {
            Ok(spare) => spare,
            Err(error) => {
                self.handle_journal_error(&header, &error);
                return false;
            }
        };

        let mut state = self.journal.state.lock();
        let oldest = state.pass();
        state.logs.retain(|_, entries| entries.keep_from(oldest));
        state.spare = Some(spare);
        true
    }

    /// Deletes both files, so that any program can open the logs. Fails if a log still needs entries. Blocks.
    pub(crate) fn delete_journal(&self) -> Result<(), StorageError> {
        let _writing = self.journal.writing.lock();
        let mut state = self.journal.state.lock();
        if let Some((name, _)) = state.logs.iter().find(|(_, entries)| entries.are_needed()) {
            return Err(StorageError::Unflushed { path: self.path().to_owned(), log: name.to_string() });
        }

        let older = state.pass() + 1;
        *state = State::default();
        drop(state);
        delete_files(self.disk().as_ref(), self.path(), older)
            .map_err(|error| self.handle_error(self.path(), &error))
    }
}

/// Keeps only the bytes that the pass will overwrite. The others go after the new header has ended their frames.
fn begin_pass(disk: &dyn Disk, directory: &Path, header: JournalHeader, kept_bytes: u64) -> io::Result<Pass> {
    let file = disk.create(&directory.join(journal_file_name(header.pass)))?;
    file.write_at(&[IoSlice::new(&header.encode())], 0)?;
    file.sync().map_err(io::Error::other)?;
    disk.sync_directory(directory).map_err(io::Error::other)?;

    let length = file.length()?.min(kept_bytes);
    file.set_length(length)?;
    Ok(Pass { file, header, position: JOURNAL_BLOCK_BYTES, length })
}

/// The older file goes first, because the newer one has the cuts of its entries.
fn delete_files(disk: &dyn Disk, directory: &Path, older_pass: u64) -> io::Result<()> {
    for pass in [older_pass, older_pass + 1] {
        match disk.remove_file(&directory.join(journal_file_name(pass))) {
            Ok(()) => disk.sync_directory(directory)?,
            Err(error) if error.kind() == io::ErrorKind::NotFound => {}
            Err(error) => return Err(error),
        }
    }
    Ok(())
}
