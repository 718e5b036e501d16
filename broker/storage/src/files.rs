//! Small files, which are read and replaced as a whole.

use klamm_types::{Bytes, FileSlice};
use klamm_world::Disk;
use std::{
    io::{self, IoSlice},
    path::Path,
};

/// Reads a range of a file into memory, for the metadata log and for coordinators that load their state. Returns
/// `UnexpectedEof` if the file is shorter.
pub fn read_slice(slice: &FileSlice) -> io::Result<Bytes> {
    let mut bytes = vec![0; slice.length as usize];
    let count = slice.file.read_at(&mut bytes, slice.position)?;
    if count < bytes.len() {
        return Err(io::ErrorKind::UnexpectedEof.into());
    }
    Ok(bytes.into())
}

/// Reads a whole file. Returns `None` if it does not exist.
pub fn read(disk: &dyn Disk, path: &Path) -> io::Result<Option<Vec<u8>>> {
    // Apache Kafka makes its snapshots of the metadata read-only
    let file = match disk.open_to_read(path) {
        Ok(file) => file,
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
        Err(error) => return Err(error),
    };
    let mut bytes = vec![0; file.length()? as usize];
    let count = file.read_at(&mut bytes, 0)?;
    bytes.truncate(count);
    Ok(Some(bytes))
}

/// Reads a text file. Returns `None` if it does not exist or is not UTF-8.
pub(crate) fn read_text(disk: &dyn Disk, path: &Path) -> io::Result<Option<String>> {
    Ok(read(disk, path)?.and_then(|bytes| String::from_utf8(bytes).ok()))
}

/// Durability of a replaced file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Sync {
    /// A power loss may undo the change. The next flush round makes it durable.
    Later,
    /// The change is durable on return. Blocks.
    Now,
}

/// Replaces a file atomically: after a crash it has either the old or the new content. After a power loss, only
/// [`Sync::Now`] guarantees that.
pub fn replace(disk: &dyn Disk, path: &Path, bytes: &[u8], sync: Sync) -> io::Result<()> {
    let mut name = path.file_name().unwrap_or_default().to_owned();
    name.push(".tmp");
    let temporary = path.with_file_name(name);
    let file = disk.create(&temporary)?;
    file.set_length(0)?;
    file.write_at(&[IoSlice::new(bytes)], 0)?;
    if sync == Sync::Now {
        file.sync()?;
    }
    disk.rename(&temporary, path)?;
    match path.parent() {
        Some(parent) if sync == Sync::Now => disk.sync_directory(parent),
        _ => Ok(()),
    }
}
