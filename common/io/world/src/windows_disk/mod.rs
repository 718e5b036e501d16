//! Keeps the promises of [`Disk`] on Windows, which may refuse to rename, replace or remove an open file, or a
//! directory that contains one. The simulation runs this same code (docs/internals/platforms.md).
//!
//! 1. Before a rename, all handles at and below the path are closed. Each opens the new path at its next use.
//! 2. A path that has handles is not removed, but renamed to a hidden name, which [`Disk::list`] leaves out. It is
//!    removed when its last handle is dropped.
//! 3. A file that has handles is copied to a hidden name before it is replaced, and the handles continue in the copy.
//!
//! Each operation changes the visible names with one call, so a crash leaves the same visible states as on Linux.
//! Hidden names that it leaves are removed when the process that has locked the directory lists it.
//!
//! The table is locked while a name is opened or changed, so that no handle misses a rename. Reads, writes and syncs
//! lock only their own handle. The table is always locked first.

mod file;
mod system;

pub use system::{WindowsSystem, is_reserved_name};

use crate::{Disk, Entry, File, Space, mutants, path_key::PathKey};
use file::{Access, Slot, WindowsFile};
use parking_lot::{Mutex, RwLock};
use std::{
    collections::BTreeMap,
    io::{self, IoSlice},
    path::{Path, PathBuf},
    sync::{Arc, Weak},
};
use system::Calls;

const HIDDEN_SUFFIX: &str = ".klamm-removed";

const COPY_BUFFER_BYTES: usize = 64 * 1024;

/// A process needs exactly one, because it must know all handles. Clones share them. Callers must always spell a path
/// in the same way.
#[derive(Clone)]
pub struct WindowsDisk {
    calls: Arc<Calls>,
    table: Arc<Mutex<Table>>,
}

#[derive(Default)]
struct Table {
    /// Numbers the handles and the hidden names.
    last_id: u64,
    /// A directory is followed by its contents.
    handles: BTreeMap<(PathKey, u64), Arc<RwLock<Slot>>>,
    /// Directories with their lock files.
    locks: Vec<(PathKey, Weak<dyn File>)>,
}

impl WindowsDisk {
    /// `random` keeps the hidden names of this process apart from those that earlier processes have left.
    #[must_use]
    pub fn new(disk: Arc<dyn Disk>, system: Arc<dyn WindowsSystem>, random: u64) -> Self {
        let table = Table { last_id: random, ..Table::default() };

        Self { calls: Arc::new(Calls { disk, system }), table: Arc::new(Mutex::new(table)) }
    }

    fn open_handle(&self, path: &Path, access: Access) -> io::Result<Arc<dyn File>> {
        let mut table = self.table.lock();
        let file = self.calls.open(path, access)?;

        let id = table.next_id();
        let slot = Arc::new(RwLock::new(Slot { path: path.to_owned(), file: Some(file) }));
        table.handles.insert((PathKey::of(path), id), slot.clone());

        Ok(Arc::new(WindowsFile { disk: self.clone(), id, access, slot }))
    }

    /// Closes a handle for good, and removes the hidden path that only this handle has kept.
    fn release(&self, id: u64, slot: &RwLock<Slot>) {
        let mut table = self.table.lock();
        let Slot { path, file } = std::mem::take(&mut *slot.write());
        drop(file);
        table.handles.remove(&(PathKey::of(&path), id));

        let unused = path.ancestors().filter(|one| is_hidden(one) && !table.has_handles(one)).last();
        if let Some(unused) = unused {
            let _ = self.calls.remove(unused, unused != path); // the next listing tries again
        }
    }

    fn remove(&self, path: &Path, is_directory: bool) -> io::Result<()> {
        let mut table = self.table.lock();
        if !table.has_handles(path) {
            return self.calls.remove(path, is_directory);
        }

        match (table.is_open_file(path), is_directory) {
            (true, true) => Err(io::ErrorKind::NotADirectory.into()),
            (false, false) => Err(io::ErrorKind::IsADirectory.into()),
            _ => {
                let hidden = table.hidden_path_beside(path);
                table.move_handles(path, &hidden, |_| self.calls.rename(path, &hidden))
            }
        }
    }

    fn copy(&self, from: &Path, to: &Path) -> io::Result<()> {
        let source = self.calls.open(from, Access::Read)?;
        let target = self.calls.open(to, Access::Create)?;
        let mut buffer = vec![0; COPY_BUFFER_BYTES];

        for offset in (0..source.length()?).step_by(COPY_BUFFER_BYTES) {
            let count = source.read_at(&mut buffer, offset)?;
            target.write_at(&[IoSlice::new(&buffer[..count])], offset)?;
        }
        Ok(())
    }
}

impl Disk for WindowsDisk {
    fn create(&self, path: &Path) -> io::Result<Arc<dyn File>> {
        self.open_handle(path, Access::Create)
    }

    fn open(&self, path: &Path) -> io::Result<Arc<dyn File>> {
        self.open_handle(path, Access::Write)
    }

    fn open_to_read(&self, path: &Path) -> io::Result<Arc<dyn File>> {
        self.open_handle(path, Access::Read)
    }

    fn create_directory(&self, path: &Path) -> io::Result<()> {
        self.calls.run(path, |disk, path| disk.create_directory(path))
    }

    fn list(&self, path: &Path) -> io::Result<Vec<Entry>> {
        let mut entries = self.calls.run(path, |disk, path| disk.list(path))?;

        for entry in entries.extract_if(.., |entry| is_hidden(entry.name.as_ref())) {
            let hidden = path.join(entry.name);
            let table = self.table.lock();

            // without the lock, another process may have handles
            if table.is_locked(path) && !table.has_handles(&hidden) {
                let _ = self.calls.remove(&hidden, entry.directory); // the next listing tries again
            }
        }
        Ok(entries)
    }

    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        let rename = |table: &mut Table| table.move_handles(from, to, |_| self.calls.rename(from, to));
        let mut table = self.table.lock();
        if from == to || !table.is_open_file(to) {
            return rename(&mut table);
        }

        let hidden = table.hidden_path_beside(to);
        let replaced = table.move_handles(to, &hidden, |table| {
            if mutants::ReplaceInTwoSteps.active() {
                self.calls.rename(to, &hidden)?;
            } else {
                self.copy(to, &hidden)?;
            }
            rename(table)
        });

        replaced.inspect_err(|_| drop(self.calls.remove(&hidden, false)))
    }

    fn remove_file(&self, path: &Path) -> io::Result<()> {
        self.remove(path, false)
    }

    fn remove_directory(&self, path: &Path) -> io::Result<()> {
        self.remove(path, true)
    }

    fn sync_directory(&self, path: &Path) -> io::Result<()> {
        self.calls.run(path, |disk, path| disk.sync_directory(path))
    }

    /// The file is never closed, because that would release the lock.
    fn lock(&self, path: &Path) -> io::Result<Arc<dyn File>> {
        let file = self.calls.run(path, |disk, path| disk.lock(path))?;

        let mut table = self.table.lock();
        table.locks.retain(|(_, file)| file.strong_count() > 0);
        table.locks.extend(path.parent().map(|directory| (PathKey::of(directory), Arc::downgrade(&file))));
        Ok(file)
    }

    fn space(&self, path: &Path) -> io::Result<Space> {
        self.calls.run(path, |disk, path| disk.space(path))
    }
}

impl Table {
    fn next_id(&mut self) -> u64 {
        self.last_id = self.last_id.wrapping_add(1);
        self.last_id
    }

    fn hidden_path_beside(&mut self, path: &Path) -> PathBuf {
        path.with_file_name(format!("{:016x}{HIDDEN_SUFFIX}", self.next_id()))
    }

    /// Returns the keys of the handles at and below `path`.
    fn below(&self, path: &Path) -> impl Iterator<Item = &(PathKey, u64)> {
        let path = PathKey::of(path);
        let keys = self.handles.range((path.clone(), 0)..).map(|(key, _)| key);
        keys.take_while(move |(other, _)| path.contains(other))
    }

    fn has_handles(&self, path: &Path) -> bool {
        self.below(path).next().is_some()
    }

    fn is_open_file(&self, path: &Path) -> bool {
        self.below(path).next().is_some_and(|(first, _)| *first == PathKey::of(path))
    }

    fn is_locked(&self, path: &Path) -> bool {
        let path = PathKey::of(path);
        self.locks.iter().any(|(directory, file)| directory.contains(&path) && file.strong_count() > 0)
    }

    /// Runs `change` while the handles at and below `from` are closed. If it succeeds, they continue at `to`. Waits for
    /// the calls that are using them.
    fn move_handles(
        &mut self,
        from: &Path,
        to: &Path,
        change: impl FnOnce(&mut Self) -> io::Result<()>,
    ) -> io::Result<()> {
        // they leave the table, so that a move within `change` cannot lock them again
        let keys: Vec<_> = self.below(from).cloned().collect();
        let handles: Vec<_> = keys.iter().filter_map(|key| self.handles.remove_entry(key)).collect();

        let mut slots: Vec<_> = handles.iter().map(|(_, slot)| slot.write()).collect();
        for slot in &mut slots {
            if !(mutants::RenameOpenDirectory.active() && slot.path != from) {
                slot.file = None;
            }
        }

        let changed = change(self);

        for (((_, id), handle), slot) in handles.iter().zip(&mut slots) {
            if changed.is_ok() {
                let inner = slot.path.components().skip(from.components().count());
                slot.path = to.components().chain(inner).collect();
            }
            self.handles.insert((PathKey::of(&slot.path), *id), handle.clone());
        }
        changed
    }
}

fn is_hidden(path: &Path) -> bool {
    let id = path.file_name().and_then(|name| name.to_str()?.strip_suffix(HIDDEN_SUFFIX));
    id.is_some_and(|id| id.len() == 16 && id.bytes().all(|byte| byte.is_ascii_hexdigit()))
}
