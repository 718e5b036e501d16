//! The right to start and stop the processes of a cluster, and to write into its folder.

use super::folder::STATE_FILE;
use crate::output;
use anyhow::Context;
use klamm_world::real::platform::file_identity;
use std::{
    fs::{self, File, TryLockError},
    io::{self, ErrorKind},
    path::{Path, PathBuf},
    time::Duration,
};

const LOCK_FILE: &str = "klamm-up.lock";
const INTERVAL: Duration = Duration::from_millis(50);
const SILENT_TRIES: u32 = 20;

/// A lock of the kernel on a file. It ends with its process, so it is never stale.
pub struct Lock {
    folder: PathBuf,
    file: Option<File>,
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
            Ok(None) => Ok(None),
            Ok(file) => Ok(Some(Self { folder: path.to_owned(), file, created: Vec::new() })),
            Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
            Err(error) => Err(error).with_context(|| format!("cannot lock {}", path.display())),
        }
    }

    /// Deletes the folder. The lock file goes last, because some file systems keep an open file in its directory.
    pub fn delete_folder(self) -> io::Result<()> {
        let folder = self.folder.clone();
        if folder.is_symlink() {
            return fs::remove_dir_all(folder); // only the link
        }

        for entry in fs::read_dir(&folder)? {
            let entry = entry?;
            if entry.file_type()?.is_dir() {
                fs::remove_dir_all(entry.path())?;
            } else if entry.file_name() != LOCK_FILE {
                fs::remove_file(entry.path())?;
            }
        }

        drop(self);
        let _ = fs::remove_dir(folder); // fails if another call has the lock by now
        Ok(())
    }
}

fn lock_folder(folder: &Path) -> io::Result<Option<File>> {
    let path = folder.join(LOCK_FILE);
    let file = File::options().write(true).create(true).truncate(false).open(&path)?;
    match file.try_lock() {
        Ok(()) => {}
        Err(TryLockError::WouldBlock) => return Ok(None),
        Err(TryLockError::Error(error)) => return Err(error),
    }

    // Since the opening, the file may have been deleted and created again.
    let is_current = file_identity(&file)? == file_identity(&File::open(path)?)?;
    Ok(is_current.then_some(file))
}

impl Drop for Lock {
    fn drop(&mut self) {
        if !self.folder.join(STATE_FILE).exists() {
            let _ = fs::remove_file(self.folder.join(LOCK_FILE));
        }
        self.file.take();

        for folder in &self.created {
            let _ = fs::remove_dir(folder); // fails if it has files
        }
    }
}
