//! Files on Linux.

use crate::{Disk, Entry, File, Space};
use klamm_types::{FileHandle, Wall};
use rustix::io::Errno;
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
    sync::Arc,
    time::UNIX_EPOCH,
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

pub(super) struct RealDisk;

#[derive(Debug)]
pub struct RealFile(pub(super) fs::File);

/// Reports too many open files like a full disk, because the error is temporary and not a fault of the device.
fn opened(file: io::Result<fs::File>) -> io::Result<Arc<dyn File>> {
    match file {
        Ok(file) => Ok(Arc::new(RealFile(file))),
        Err(error) => Err(match Errno::from_io_error(&error) {
            Some(Errno::MFILE | Errno::NFILE) => io::Error::new(io::ErrorKind::QuotaExceeded, error),
            _ => error,
        }),
    }
}

/// Returns true if `syncfs` reports writes that failed since the file was opened, as Linux does since 5.8.
fn syncfs_reports_errors() -> bool {
    let release = rustix::system::uname().release().to_string_lossy().into_owned();
    let mut numbers = release.split(['.', '-']).map_while(|number| number.parse::<u32>().ok());
    (numbers.next(), numbers.next()) >= (Some(5), Some(8))
}

impl Disk for RealDisk {
    fn create(&self, path: &Path) -> io::Result<Arc<dyn File>> {
        opened(fs::OpenOptions::new().read(true).write(true).create(true).truncate(false).open(path))
    }

    fn open(&self, path: &Path) -> io::Result<Arc<dyn File>> {
        opened(fs::OpenOptions::new().read(true).write(true).open(path))
    }

    fn open_to_read(&self, path: &Path) -> io::Result<Arc<dyn File>> {
        opened(fs::File::open(path))
    }

    fn create_directory(&self, path: &Path) -> io::Result<()> {
        fs::create_dir_all(path)
    }

    fn list(&self, path: &Path) -> io::Result<Vec<Entry>> {
        let mut entries = Vec::new();
        for entry in fs::read_dir(path)? {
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
        fs::rename(from, to)
    }

    fn remove_file(&self, path: &Path) -> io::Result<()> {
        fs::remove_file(path)
    }

    fn remove_directory(&self, path: &Path) -> io::Result<()> {
        fs::remove_dir_all(path)
    }

    fn sync_directory(&self, path: &Path) -> io::Result<()> {
        fs::File::open(path)?.sync_all()
    }

    fn lock(&self, path: &Path) -> io::Result<Arc<dyn File>> {
        let file = fs::OpenOptions::new().read(true).write(true).create(true).truncate(false).open(path)?;
        rustix::fs::flock(&file, rustix::fs::FlockOperation::NonBlockingLockExclusive)?;
        Ok(Arc::new(RealFile(file)))
    }

    fn space(&self, path: &Path) -> io::Result<Space> {
        let stat = rustix::fs::statvfs(path)?;
        Ok(Space { free: stat.f_bavail * stat.f_frsize, total: stat.f_blocks * stat.f_frsize })
    }
}

impl FileHandle for RealFile {
    fn read_at(&self, mut buffer: &mut [u8], mut offset: u64) -> io::Result<usize> {
        let asked = buffer.len();
        while !buffer.is_empty() {
            match self.0.read_at(buffer, offset) {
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
        let last = offset + length.saturating_sub(1);
        let looks = (offset..last).step_by(LOOK_BYTES).chain([last]);
        looks.into_iter().all(|at| {
            let read = rustix::io::preadv2(
                &self.0,
                &mut [IoSliceMut::new(&mut [0])],
                at,
                rustix::io::ReadWriteFlags::NOWAIT,
            );
            read != Err(Errno::AGAIN) // some file systems do not support this
        })
    }

    fn read_ahead(&self, offset: u64, length: u64) {
        // this is only advice: without it, the read itself loads the bytes
        let _ = rustix::fs::fadvise(&self.0, offset, NonZero::new(length), rustix::fs::Advice::WillNeed);
    }
}

impl File for RealFile {
    fn write_at(&self, pieces: &[IoSlice<'_>], mut offset: u64) -> io::Result<()> {
        let mut pieces: Vec<IoSlice<'_>> = pieces.to_vec();
        let mut rest = &mut pieces[..];
        IoSlice::advance_slices(&mut rest, 0); // drops empty ones at the front
        while !rest.is_empty() {
            let batch = &rest[..rest.len().min(PIECES_MAX)];
            match rustix::io::pwritev(&self.0, batch, offset) {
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

    fn length(&self) -> io::Result<u64> {
        Ok(self.0.metadata()?.len())
    }

    fn set_length(&self, length: u64) -> io::Result<()> {
        self.0.set_len(length)
    }

    fn allocate(&self, length: u64) -> io::Result<()> {
        Ok(rustix::fs::fallocate(&self.0, rustix::fs::FallocateFlags::empty(), 0, length)?)
    }

    fn start_write_back(&self, Range { start, end }: Range<u64>) {
        sync_file_range(self.0.as_fd(), start as i64, (end - start) as i64, SYNC_FILE_RANGE_WRITE);
    }

    fn sync(&self) -> io::Result<()> {
        self.0.sync_data()
    }

    fn sync_file_system(&self) -> io::Result<()> {
        if !syncfs_reports_errors() {
            return Err(io::ErrorKind::Unsupported.into());
        }
        Ok(rustix::fs::syncfs(&self.0)?)
    }

    fn handle(self: Arc<Self>) -> Arc<dyn FileHandle> {
        self
    }
}
