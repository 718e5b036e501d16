//! Files that no longer belong to a log. They are renamed first and unlinked later, because unlinking large files
//! takes time.

use klamm_world::Disk;
use std::{fmt, path::PathBuf, sync::Arc};

/// Files and directories to unlink. If this is dropped without being run, the next start unlinks them.
pub struct Removal {
    pub(crate) disk: Arc<dyn Disk>,
    pub(crate) files: Vec<PathBuf>,
    pub(crate) directories: Vec<PathBuf>,
}

impl fmt::Debug for Removal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Removal")
            .field("files", &self.files)
            .field("directories", &self.directories)
            .finish_non_exhaustive()
    }
}

impl Removal {
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.files.is_empty() && self.directories.is_empty()
    }

    /// Unlinks the files. Blocks. Readers that have a file open can still read it.
    pub fn run(self) {
        let files = self.files.iter().map(|path| (path, self.disk.discard(path, false)));
        let directories = self.directories.iter().map(|path| (path, self.disk.discard(path, true)));
        for (path, result) in files.chain(directories) {
            match result {
                Err(error) if error.kind() != std::io::ErrorKind::NotFound => {
                    tracing::warn!(path = %path.display(), %error, "cannot remove a deleted log file; the next start retries");
                }
                _ => {}
            }
        }
    }
}
