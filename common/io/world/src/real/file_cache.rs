//! Limits the open files of the process. A handle lives as long as its owner likes; its descriptor is closed when the
//! cache is full, and opened again by its path at the next use.
//!
//! 1. A use of an open file takes only the lock of that file. No system call runs under the lock of the table.
//! 2. The cache closes the files that were not used for longest (the clock algorithm). `cached_file.rs` says why this
//!    is safe with unsynced writes.
//! 3. Renames go through the cache, which changes the paths of the handles. A path is locked while it is opened,
//!    renamed or removed, so that no handle misses a rename.
//! 4. Before a file loses its name, its handles get descriptors that stay open.

use super::{
    cached_file::{CachedFile, Closing, FileSystem},
    platform::{self, open_files_max},
};
use crate::{OutOfFiles, path_key::PathKey};
use parking_lot::{Condvar, Mutex};
use std::{
    collections::{BTreeMap, BTreeSet, HashMap},
    fs, io,
    path::{Path, PathBuf},
    sync::{Arc, Weak},
};

/// The cache may use one part in this many of the process's limit. The rest is for sockets.
const SHARE: u64 = 4;

#[derive(Debug, Default)]
pub(super) struct FileCache {
    /// `None` follows the limit of the process.
    capacity: Option<usize>,
    table: Mutex<Table>,
    path_unlocked: Condvar,
}

#[derive(Debug, Default)]
struct Table {
    next_id: u64,
    /// The files that have a name, and can be opened again.
    named: HashMap<u64, Entry>,
    /// A directory is followed by its contents.
    by_path: BTreeSet<(PathKey, u64)>,
    /// The named files that are open.
    open: BTreeMap<u64, Arc<CachedFile>>,
    /// The files that have lost their name, and stay open.
    unnamed: HashMap<u64, Entry>,
    /// The id at which the search for a file to close continues.
    hand: u64,
    locked_paths: Vec<PathKey>,
    file_systems: HashMap<u64, Weak<FileSystem>>,
}

#[derive(Debug)]
struct Entry {
    path: PathBuf,
    key: PathKey,
    /// Device and inode.
    identity: (u64, u64),
    file: Arc<CachedFile>,
    removals: Vec<Arc<DeferredRemoval>>,
}

/// A file of the cache.
#[derive(Debug)]
pub(super) struct Handle {
    cache: Arc<FileCache>,
    id: u64,
    pub(super) file: Arc<CachedFile>,
}

struct PathLock<'a> {
    cache: &'a FileCache,
    paths: &'a [PathKey],
}

/// Removes a path when the last handle below it is dropped.
#[derive(Debug)]
struct DeferredRemoval {
    cache: Weak<FileCache>,
    path: PathBuf,
}

impl FileCache {
    #[cfg(all(test, target_os = "linux"))]
    pub(super) fn with_capacity(capacity: usize) -> Self {
        Self { capacity: Some(capacity), ..Self::default() }
    }

    fn capacity(&self) -> usize {
        self.capacity.unwrap_or_else(|| usize::try_from(open_files_max() / SHARE).unwrap_or(usize::MAX))
    }

    /// Opens a file for reading and writing.
    pub(super) fn open(self: &Arc<Self>, path: &Path, create: bool) -> io::Result<Handle> {
        let paths = [PathKey::of(path)];
        let _lock = self.lock_paths(&paths);
        let (descriptor, identity) = self.open_descriptor(path, create)?;
        let file = Arc::new(CachedFile::new(descriptor, self.file_system(path, identity.0)));
        let mut table = self.table.lock();
        let id = table.next_id;
        table.next_id += 1;
        let key = paths[0].clone();
        table.by_path.insert((key.clone(), id));
        let named = Entry { path: path.to_owned(), key, identity, file: file.clone(), removals: Vec::new() };
        table.named.insert(id, named);
        table.open.insert(id, file.clone());
        Ok(Handle { cache: self.clone(), id, file })
    }

    /// Runs an operation that needs descriptors. Closes files while the process has none left.
    pub(super) fn with_room<T>(&self, operation: impl Fn() -> io::Result<T>) -> io::Result<T> {
        loop {
            match operation() {
                Err(error) if platform::is_out_of_files(&error) => {
                    if !self.close_one() {
                        return Err(OutOfFiles { limit: open_files_max() }.into());
                    }
                }
                result => return result,
            }
        }
    }

    pub(super) fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        let paths = [PathKey::of(from), PathKey::of(to)];
        let _lock = self.lock_paths(&paths);
        if from == to {
            return fs::rename(from, to);
        }
        self.unlink(&paths[1], || fs::rename(from, to))?;
        let mut table = self.table.lock();
        for id in table.below(&paths[0]) {
            let named = table.named.get_mut(&id).expect("each path belongs to a named file");
            let inner = named.path.components().skip(from.components().count());
            named.path = to.components().chain(inner).collect();

            let new = PathKey::of(&named.path);
            let old = std::mem::replace(&mut named.key, new.clone());
            table.by_path.remove(&(old, id));
            table.by_path.insert((new, id));
        }
        Ok(())
    }

    /// Removes a file or directory with `remove`.
    pub(super) fn remove(&self, path: &Path, remove: impl Fn() -> io::Result<()>) -> io::Result<()> {
        let paths = [PathKey::of(path)];
        let _lock = self.lock_paths(&paths);
        self.unlink(&paths[0], || self.with_room(&remove))
    }

    /// Leaves `path` until its handles are dropped, if they would take more than half of the cache. A response may hold
    /// a file of each partition of a deleted topic. Returns false if the caller must remove it.
    pub(super) fn defer_removal(self: &Arc<Self>, path: &Path) -> bool {
        let capacity = self.capacity();
        let mut table = self.table.lock();
        let held = table.below(&PathKey::of(path));
        if held.is_empty() || table.unnamed.len() + held.len() <= capacity / 2 {
            return false;
        }
        let removal = Arc::new(DeferredRemoval { cache: Arc::downgrade(self), path: path.into() });
        for id in held {
            let named = table.named.get_mut(&id).expect("each path belongs to a named file");
            named.removals.push(removal.clone());
        }
        drop(removal); // under the lock, where the handles still have theirs
        true
    }

    /// Runs `change`, after which the files at and below the locked `path` have no name.
    fn unlink(&self, path: &PathKey, change: impl FnOnce() -> io::Result<()>) -> io::Result<()> {
        let held = self.table.lock().below(path);
        // a descriptor in use is not closed
        let descriptors: io::Result<Vec<_>> = held.iter().map(|id| self.reopen(*id)).collect();
        let _descriptors = descriptors?;
        change()?;
        let mut table = self.table.lock();
        for id in held {
            if let Some(entry) = table.forget(id) {
                table.unnamed.insert(id, entry);
            }
        }
        Ok(())
    }

    /// Returns the descriptor of a file whose path is locked, or `None` if the file has no name or no handle any more.
    fn reopen(&self, id: u64) -> io::Result<Option<Arc<fs::File>>> {
        let copy = |named: &Entry| (named.path.clone(), named.identity, named.file.clone());
        let Some((path, identity, file)) = self.table.lock().named.get(&id).map(copy) else {
            return Ok(None);
        };
        if let Some(descriptor) = file.descriptor() {
            return Ok(Some(descriptor));
        }
        let (descriptor, found) = self.open_descriptor(&path, false)?;
        if found != identity {
            return Err(io::Error::other(format!("another program has replaced {}", path.display())));
        }
        let descriptor = Arc::new(descriptor);
        let mut table = self.table.lock();
        if table.named.contains_key(&id) {
            file.set_descriptor(descriptor.clone());
            table.open.insert(id, file);
        }
        Ok(Some(descriptor))
    }

    /// Returns the descriptor with its device and inode. Exceeds the capacity if all open files are in use.
    fn open_descriptor(&self, path: &Path, create: bool) -> io::Result<(fs::File, (u64, u64))> {
        let capacity = self.capacity();
        let is_full = || self.table.lock().descriptors() >= capacity;
        while is_full() && self.close_one() {}
        let mut options = platform::data_file_options();
        options.read(true).write(true).create(create).truncate(false);
        let descriptor = self.with_room(|| options.open(path))?;
        let identity = platform::file_identity(&descriptor)?;
        Ok((descriptor, identity))
    }

    /// Returns false if no file can be closed.
    fn close_one(&self) -> bool {
        loop {
            let found = self.table.lock().find_unused();
            match found {
                Some((file, Closing::NeedsSync(descriptor))) => {
                    let _ = file.sync(&descriptor); // the owner gets the error from its next sync
                }
                Some((_, Closing::Closed(descriptor))) => {
                    drop(descriptor);
                    return true;
                }
                Some((_, Closing::InUse)) | None => return false,
            }
        }
    }

    /// Returns `None` if the write errors of this device cannot be observed.
    fn file_system(&self, path: &Path, device: u64) -> Option<Arc<FileSystem>> {
        let known = self.table.lock().file_systems.get(&device).and_then(Weak::upgrade);
        if known.is_some() || !platform::can_sync_file_system() {
            return known;
        }
        let directory = fs::File::open(path.parent()?).ok()?;
        platform::file_identity(&directory).ok().filter(|identity| identity.0 == device)?;
        let file_system = Arc::new(FileSystem::new(directory));
        self.table.lock().file_systems.insert(device, Arc::downgrade(&file_system));
        Some(file_system)
    }

    /// Waits until no other thread has locked one of the paths, or a path above or below it.
    fn lock_paths<'a>(&'a self, paths: &'a [PathKey]) -> PathLock<'a> {
        let overlaps = |other: &PathKey| paths.iter().any(|one| one.contains(other) || other.contains(one));
        let mut table = self.table.lock();
        while table.locked_paths.iter().any(overlaps) {
            self.path_unlocked.wait(&mut table);
        }
        table.locked_paths.extend_from_slice(paths);
        PathLock { cache: self, paths }
    }
}

impl Table {
    fn descriptors(&self) -> usize {
        self.open.len() + self.unnamed.len()
    }

    /// The files at and below `path`.
    fn below(&self, path: &PathKey) -> Vec<u64> {
        let from = self.by_path.range((path.clone(), 0)..);
        from.take_while(|(other, _)| path.contains(other)).map(|(_, id)| *id).collect()
    }

    fn forget(&mut self, id: u64) -> Option<Entry> {
        let named = self.named.remove(&id)?;
        self.by_path.remove(&(named.key.clone(), id));
        self.open.remove(&id);
        Some(named)
    }

    /// Two rounds suffice, because the first one clears the marks of recent use.
    fn find_unused(&mut self) -> Option<(Arc<CachedFile>, Closing)> {
        let round = self.open.range(self.hand..).chain(self.open.range(..self.hand));
        let mut attempts = round.clone().chain(round).map(|(id, file)| (*id, file, file.try_close()));
        let (id, file, closing) = attempts.find(|(.., closing)| !matches!(closing, Closing::InUse))?;
        let file = file.clone();
        self.hand = id;
        if matches!(closing, Closing::Closed(_)) {
            self.open.remove(&id);
        }
        Some((file, closing))
    }
}

impl Handle {
    /// Returns the descriptor, which stays open until it is dropped.
    pub(super) fn descriptor(&self) -> io::Result<Arc<fs::File>> {
        loop {
            if let Some(descriptor) = self.file.descriptor() {
                return Ok(descriptor);
            }
            // a file without a name has got its descriptor meanwhile
            let Some(path) = self.path() else { continue };
            let paths = [path];
            let _lock = self.cache.lock_paths(&paths);
            if self.path().as_ref() == Some(&paths[0])
                && let Some(descriptor) = self.cache.reopen(self.id)?
            {
                return Ok(descriptor);
            }
        }
    }

    fn path(&self) -> Option<PathKey> {
        self.cache.table.lock().named.get(&self.id).map(|named| named.key.clone())
    }
}

impl Drop for Handle {
    fn drop(&mut self) {
        let mut table = self.cache.table.lock();
        let entry = table.forget(self.id).or_else(|| table.unnamed.remove(&self.id));
        drop(table);
        drop(entry); // may run a deferred removal
    }
}

impl Drop for PathLock<'_> {
    fn drop(&mut self) {
        self.cache.table.lock().locked_paths.retain(|path| !self.paths.contains(path));
        self.cache.path_unlocked.notify_all();
    }
}

impl Drop for DeferredRemoval {
    fn drop(&mut self) {
        let Some(cache) = self.cache.upgrade() else { return };
        let path = &self.path;
        // after a failure, the next start of the broker finds the path by its name
        let _ = cache
            .remove(path, || if path.is_dir() { fs::remove_dir_all(path) } else { fs::remove_file(path) });
    }
}
