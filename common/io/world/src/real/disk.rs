//! Files on Linux.

use super::{
    file_cache::{FileCache, Handle},
    limits::syncfs_reports_errors,
};
use crate::{Disk, Entry, File, OutOfFiles, Space, file_of};
use klamm_types::{Bytes, FileHandle, FileSlice, Wall};
use rustix::io::{Errno, ReadWriteFlags, preadv2};
use std::{
    ffi::{c_int, c_uint},
    fs,
    io::{self, IoSlice, IoSliceMut},
    num::NonZero,
    ops::Range,
    os::{
        fd::{AsFd, BorrowedFd},
        unix::fs::FileExt,
    },
    path::Path,
    sync::{Arc, LazyLock},
    time::{Duration, UNIX_EPOCH},
};

/// Maximum number of pieces in one system call (IOV_MAX of Linux).
const PIECES_MAX: usize = 1024;

/// Distance between the bytes that [`FileHandle::is_cached`] checks. Linux reads at least this much at once from a
/// file that is read in order.
const LOOK_BYTES: usize = 128 * 1024;

/// The only flag that Klamm may pass. The flags that wait take a write error from the file, and the next fsync would
/// then succeed.
const SYNC_FILE_RANGE_WRITE: c_uint = 2;

// SAFETY: this is the signature in the C library, and the function accesses no memory of the process
#[allow(unsafe_code, reason = "rustix does not have this system call")]
unsafe extern "C" {
    safe fn sync_file_range(file: BorrowedFd<'_>, offset: i64, length: i64, flags: c_uint) -> c_int;
}

/// The interval in which a sync tries again to get a descriptor.
const RETRY_INTERVAL: Duration = Duration::from_millis(10);

pub(super) struct RealDisk(Arc<FileCache>);

#[derive(Debug)]
pub(super) enum RealFile {
    Cached(Handle),
    /// Always open: a lock, or a file of another program, which may replace it at any time.
    Open(Arc<fs::File>),
}

impl RealDisk {
    /// All disks share one cache, because the limit of open files is that of the process.
    pub(super) fn of_process() -> Self {
        static CACHE: LazyLock<Arc<FileCache>> = LazyLock::new(Arc::default);
        Self(CACHE.clone())
    }
}

impl RealFile {
    pub(super) fn descriptor(&self) -> io::Result<Arc<fs::File>> {
        match self {
            RealFile::Cached(handle) => handle.descriptor(),
            RealFile::Open(descriptor) => Ok(descriptor.clone()),
        }
    }

    fn change(&self, change: impl FnOnce(&fs::File) -> io::Result<()>) -> io::Result<()> {
        let descriptor = self.descriptor()?;
        let changed = change(&descriptor);
        if let RealFile::Cached(handle) = self {
            handle.file.mark_dirty();
        }
        changed
    }
}

/// Waits until `open` gets a descriptor. A sync must not fail for lack of one, because its error means lost writes.
fn wait_for_descriptor<T>(open: impl Fn() -> io::Result<T>) -> io::Result<T> {
    loop {
        match open() {
            Err(error) if OutOfFiles::of(&error).is_some() => std::thread::sleep(RETRY_INTERVAL),
            opened => return opened,
        }
    }
}

impl Disk for RealDisk {
    fn create(&self, path: &Path) -> io::Result<Arc<dyn File>> {
        Ok(Arc::new(RealFile::Cached(self.0.open(path, true)?)))
    }

    fn open(&self, path: &Path) -> io::Result<Arc<dyn File>> {
        Ok(Arc::new(RealFile::Cached(self.0.open(path, false)?)))
    }

    fn open_to_read(&self, path: &Path) -> io::Result<Arc<dyn File>> {
        Ok(Arc::new(RealFile::Open(self.0.with_room(|| fs::File::open(path))?.into())))
    }

    fn create_directory(&self, path: &Path) -> io::Result<()> {
        fs::create_dir_all(path)
    }

    fn list(&self, path: &Path) -> io::Result<Vec<Entry>> {
        let mut entries = Vec::new();
        for entry in self.0.with_room(|| fs::read_dir(path))? {
            let entry = entry?;
            let Ok(name) = entry.file_name().into_string() else { continue }; // not a file of Klamm, which uses only ASCII names
            let metadata = match entry.metadata() {
                Ok(metadata) => metadata,
                Err(error) if error.kind() == io::ErrorKind::NotFound => continue, // removed since the directory was read
                Err(error) => return Err(error),
            };
            let modified =
                metadata.modified()?.duration_since(UNIX_EPOCH).map_or(0, |age| age.as_millis() as i64);
            let directory = metadata.is_dir();
            let length = if directory { 0 } else { metadata.len() };
            entries.push(Entry { name, directory, length, modified: Wall(modified) });
        }
        entries.sort_by(|a, b| a.name.cmp(&b.name));
        Ok(entries)
    }

    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        self.0.rename(from, to)
    }

    fn remove_file(&self, path: &Path) -> io::Result<()> {
        self.0.remove(path, || fs::remove_file(path))
    }

    fn remove_directory(&self, path: &Path) -> io::Result<()> {
        self.0.remove(path, || fs::remove_dir_all(path))
    }

    fn discard(&self, path: &Path, is_directory: bool) -> io::Result<()> {
        if self.0.defer_removal(path) {
            return Ok(());
        }
        if is_directory { self.remove_directory(path) } else { self.remove_file(path) }
    }

    fn sync_directory(&self, path: &Path) -> io::Result<()> {
        wait_for_descriptor(|| self.0.with_room(|| fs::File::open(path)))?.sync_all()
    }

    fn lock(&self, path: &Path) -> io::Result<Arc<dyn File>> {
        let open = || fs::OpenOptions::new().read(true).write(true).create(true).truncate(false).open(path);
        let file = self.0.with_room(open)?;

        // Apache Kafka takes a record lock, and Klamm a flock. On a local disk neither excludes the other, so both are
        // needed. On NFS they are the same lock: the flock then fails because of our own, and is enough alone.
        let exclusive = rustix::fs::FlockOperation::NonBlockingLockExclusive;
        rustix::fs::fcntl_lock(&file, exclusive)?;
        if rustix::fs::flock(&file, exclusive).is_err() {
            rustix::fs::fcntl_lock(&file, rustix::fs::FlockOperation::NonBlockingUnlock)?;
            rustix::fs::flock(&file, exclusive)?;
        }
        Ok(Arc::new(RealFile::Open(file.into())))
    }

    fn space(&self, path: &Path) -> io::Result<Space> {
        let stat = rustix::fs::statvfs(path)?;
        Ok(Space { free: stat.f_bavail * stat.f_frsize, total: stat.f_blocks * stat.f_frsize })
    }

    fn read_cached(&self, slice: &FileSlice) -> Option<Bytes> {
        let file = file_of::<RealFile>(&slice.file)?.descriptor().ok()?;
        let mut bytes = vec![0; slice.length as usize];
        let read = preadv2(&file, &mut [IoSliceMut::new(&mut bytes)], slice.position, ReadWriteFlags::NOWAIT);
        (read == Ok(bytes.len())).then(|| bytes.into())
    }
}

impl FileHandle for RealFile {
    fn read_at(&self, mut buffer: &mut [u8], mut offset: u64) -> io::Result<usize> {
        let (file, asked) = (self.descriptor()?, buffer.len());
        while !buffer.is_empty() {
            match file.read_at(buffer, offset) {
                Ok(0) => break,
                Ok(count) => {
                    buffer = &mut buffer[count..];
                    offset += count as u64;
                }
                Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
                Err(error) => return Err(error),
            }
        }
        Ok(asked - buffer.len())
    }

    fn is_cached(&self, offset: u64, length: u64) -> bool {
        let Ok(file) = self.descriptor() else { return true }; // the read reports the error
        let last = offset + length.saturating_sub(1);
        let looks = (offset..last).step_by(LOOK_BYTES).chain([last]);
        looks.into_iter().all(|at| {
            let read = preadv2(&file, &mut [IoSliceMut::new(&mut [0])], at, ReadWriteFlags::NOWAIT);
            read != Err(Errno::AGAIN) // some file systems do not support this
        })
    }

    fn read_ahead(&self, offset: u64, length: u64) {
        // this is only advice: without it, the read itself loads the bytes
        if let Ok(file) = self.descriptor() {
            let _ = rustix::fs::fadvise(&file, offset, NonZero::new(length), rustix::fs::Advice::WillNeed);
        }
    }
}

impl File for RealFile {
    fn write_at(&self, pieces: &[IoSlice<'_>], offset: u64) -> io::Result<()> {
        self.change(|file| write_all_at(file, pieces, offset))
    }

    fn length(&self) -> io::Result<u64> {
        Ok(self.descriptor()?.metadata()?.len())
    }

    fn set_length(&self, length: u64) -> io::Result<()> {
        self.change(|file| {
            // After a truncation to zero, ext4 writes a file to the device when it is closed, even if it was empty.
            let stays_empty = length == 0 && file.metadata()?.len() == 0;
            if stays_empty { Ok(()) } else { file.set_len(length) }
        })
    }

    fn allocate(&self, length: u64) -> io::Result<()> {
        self.change(|file| Ok(rustix::fs::fallocate(file, rustix::fs::FallocateFlags::empty(), 0, length)?))
    }

    fn start_write_back(&self, Range { start, end }: Range<u64>) {
        if let Ok(file) = self.descriptor() {
            sync_file_range(file.as_fd(), start as i64, (end - start) as i64, SYNC_FILE_RANGE_WRITE);
        }
    }

    fn sync(&self) -> io::Result<()> {
        match self {
            RealFile::Cached(handle) => {
                handle.file.sync(wait_for_descriptor(|| handle.descriptor())?.as_ref())
            }
            RealFile::Open(descriptor) => descriptor.sync_data(),
        }
    }

    fn sync_file_system(&self) -> io::Result<()> {
        if !syncfs_reports_errors() {
            return Err(io::ErrorKind::Unsupported.into());
        }
        Ok(rustix::fs::syncfs(wait_for_descriptor(|| self.descriptor())?)?)
    }

    fn handle(self: Arc<Self>) -> Arc<dyn FileHandle> {
        self
    }
}

fn write_all_at(file: &fs::File, pieces: &[IoSlice<'_>], mut offset: u64) -> io::Result<()> {
    let mut pieces: Vec<IoSlice<'_>> = pieces.to_vec();
    let mut rest = &mut pieces[..];
    IoSlice::advance_slices(&mut rest, 0); // drops empty ones at the front
    while !rest.is_empty() {
        let batch = &rest[..rest.len().min(PIECES_MAX)];
        match rustix::io::pwritev(file, batch, offset) {
            Ok(0) => return Err(io::ErrorKind::WriteZero.into()),
            Ok(count) => {
                IoSlice::advance_slices(&mut rest, count);
                offset += count as u64;
            }
            Err(Errno::INTR) => {}
            Err(error) => return Err(error.into()),
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests;
