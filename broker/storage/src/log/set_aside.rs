//! Copies of records that leave a log although they were committed. They are files `OFFSET.N.cut` and `OFFSET.N.damaged`
//! in the log's directory, with the bytes of the segment. Only an administrator deletes them.

use super::{Log, place};
use crate::{Removal, StorageError, scan::FAR_BYTES};
use klamm_types::{Now, Offset};
use klamm_world::{Disk, File};
use std::{
    io::{self, IoSlice},
    ops::Range,
    path::{Path, PathBuf},
};

/// The first name for `(offset, kind)` that no file has.
fn unused_path(disk: &dyn Disk, directory: &Path, (offset, kind): (Offset, &str)) -> PathBuf {
    let mut paths = (0..).map(|number: u32| directory.join(format!("{:020}.{number}.{kind}", offset.0)));
    paths.find(|path| disk.open(path).is_err()).expect("a directory has fewer files")
}

/// Copies a range of a file durably, as far as the file reaches. Blocks.
pub(super) fn copy_aside(
    disk: &dyn Disk,
    directory: &Path,
    name: (Offset, &str),
    from: &dyn File,
    bytes: Range<u64>,
) -> io::Result<PathBuf> {
    let path = unused_path(disk, directory, name);
    let (to, mut buffer) = (disk.create(&path)?, vec![0; FAR_BYTES]);
    for position in bytes.clone().step_by(FAR_BYTES) {
        let wanted = (bytes.end - position).min(FAR_BYTES as u64) as usize;
        // the bytes of a sector that cannot be read are lost already
        let count = from.read_at(&mut buffer[..wanted], position).unwrap_or(0);
        if count > 0 {
            to.write_at(&[IoSlice::new(&buffer[..count])], position - bytes.start)?;
        }
    }
    to.sync()?;
    Ok(path)
}

impl Log {
    /// Like [`Log::truncate_to`], but keeps the removed batches in files.
    pub fn truncate_and_keep(&mut self, offset: Offset, now: Now) -> Result<Removal, StorageError> {
        let at = self.segment_of(offset);
        let place = place!(self);
        if offset >= self.segments[at].base
            && let Ok(Some(first)) = self.segments[at].find(place, offset)
        {
            self.keep_end_of_segment(at, first.header.base_offset, first.position);
        }
        let mut removal = self.truncate_to(offset, now)?;
        let files = std::mem::take(&mut removal.files);
        for path in files {
            let name =
                path.file_name().and_then(|name| name.to_str()?.strip_suffix(".log.deleted")?.parse().ok());
            match name {
                Some(base) => self.keep_file(&path, Offset(base))?,
                None => removal.files.push(path),
            }
        }
        Ok(removal)
    }

    /// A failure is logged and nothing more: a full disk must not keep the replica from following its leader.
    pub(super) fn keep_end_of_segment(&mut self, at: usize, offset: Offset, position: u64) {
        let place = place!(self);
        let kept = self.segments[at].file(place).and_then(|file| {
            copy_aside(place.disk, place.directory, (offset, "cut"), file.as_ref(), position..file.length()?)
        });
        if let Err(error) = kept {
            tracing::error!(log = %self.name, %offset, %error, "records that are cut cannot be kept");
        }
    }

    pub(super) fn keep_file(&self, path: &Path, base: Offset) -> Result<(), StorageError> {
        let kept = unused_path(self.device.disk().as_ref(), &self.directory, (base, "cut"));
        self.device.rename(path, &kept).map(drop)
    }
}
