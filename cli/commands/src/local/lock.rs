//! The right to start and stop the processes of a cluster, and to write into its folder.

use crate::output;
use anyhow::Context;
use std::{
    fs::{self, File, TryLockError},
    io::{self, ErrorKind},
    os::unix::fs::MetadataExt,
    path::{Path, PathBuf},
    time::Duration,
};

const INTERVAL: Duration = Duration::from_millis(50);
const SILENT_TRIES: u32 = 20;

/// A lock of the kernel on the folder itself. It ends with its process, so it is never stale.
pub struct Lock {
    _folder: File,
    /// The folders that were created for the lock, the deepest first.
    created: Vec<PathBuf>,
}

impl Lock {
    /// Waits for the lock. A missing folder is created, and is removed with the lock if it is still empty.
    pub async fn acquire(path: &Path) -> anyhow::Result<Self> {
        let mut tries = 0;
        loop {
            let created = path.ancestors().take_while(|one| !one.exists()).map(Path::to_owned).collect();
            fs::create_dir_all(path).with_context(|| format!("cannot create {}", path.display()))?;
            if let Some(mut lock) = Self::try_acquire(path)? {
                lock.created = created;
                return Ok(lock);
            }

            tries += 1;
            if tries == SILENT_TRIES {
                output::progress(format_args!(
                    "waiting for another `klamm up` or `klamm down` in {}",
                    path.display()
                ));
            }
            tokio::time::sleep(INTERVAL).await;
        }
    }

    /// Returns `None` if another process has the lock, or has deleted the folder.
    pub fn try_acquire(path: &Path) -> anyhow::Result<Option<Self>> {
        match lock_folder(path) {
            Ok(folder) => Ok(folder.map(|folder| Self { _folder: folder, created: Vec::new() })),
            Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
            Err(error) => Err(error).with_context(|| format!("cannot lock {}", path.display())),
        }
    }
}

fn lock_folder(path: &Path) -> io::Result<Option<File>> {
    let folder = File::open(path)?;
    match folder.try_lock() {
        // Since the opening, the folder may have been deleted and created again.
        Ok(()) => Ok((folder.metadata()?.ino() == fs::metadata(path)?.ino()).then_some(folder)),
        Err(TryLockError::WouldBlock) => Ok(None),
        Err(TryLockError::Error(error)) => Err(error),
    }
}

impl Drop for Lock {
    fn drop(&mut self) {
        for folder in &self.created {
            let _ = fs::remove_dir(folder); // fails if it has files
        }
    }
}
