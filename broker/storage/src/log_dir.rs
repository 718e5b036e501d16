//! A log directory: its identity, partitions and checkpoints.

use crate::{
    Checkpoint, Device, Log, LogConfig, Removal, StorageError,
    checkpoints::Checkpoints,
    files,
    journal::Journal,
    log::{METADATA_FILE, OpenParameters, read_small_logs},
    mutants,
};
use klamm_log::{
    FileKind, MetaProperties, deleted_directory_name, find_spare_copy, format_partition_metadata,
    is_deleted_directory, parse_file_name, parse_partition_directory, parse_partition_metadata,
    partition_directory_name, stray_directory_name,
};
use klamm_types::{BrokerEpoch, Now, Offset, TopicId, TopicPartition, Uuid};
use klamm_world::Disk;
use parking_lot::{Mutex, MutexGuard};
use std::{
    collections::{BTreeMap, BTreeSet},
    fmt,
    io::{self, IoSlice},
    path::{Path, PathBuf},
    sync::Arc,
};
use thiserror::Error;

const CLEAN_FILE: &str = ".kafka_cleanshutdown";
const NEW_FILE: &str = ".klamm-unregistered";
const LOCK_FILE: &str = ".lock";

/// Reason why a directory cannot be used.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
pub enum OpenError {
    #[error("{} has no meta.properties: format it first, or set log.dirs to a formatted directory", .0.display())]
    NotFormatted(PathBuf),
    /// `meta.properties` is missing, although the directory contains a log.
    #[error(
        "{} has no meta.properties, and {folder} in it has a log: restore meta.properties, or empty the directory first",
        path.display()
    )]
    NotEmpty {
        path: PathBuf,
        /// Directory of a partition with a log.
        folder: String,
    },
    #[error("{} is in use by another process: each broker needs its own log directory", .0.display())]
    InUse(PathBuf),
    /// `meta.properties` is malformed.
    #[error("{}: {reason}", path.display())]
    Identity { path: PathBuf, reason: String },
    #[error("{}: {reason}", path.display())]
    Io { path: PathBuf, reason: String },
}

/// An open log directory, shared by the log threads. Each log belongs to one of them.
pub struct LogDir {
    device: Arc<Device>,
    meta: MetaProperties,
    /// Broker epoch at the last shutdown, if that was clean.
    clean: Option<BrokerEpoch>,
    is_unregistered: bool,
    partitions: Vec<TopicPartition>,
    deleted: Vec<PathBuf>,
    /// Set if the file system ignores case. It is held from the check of a new name until its directory exists.
    new_names: Option<Mutex<()>>,
}

impl fmt::Debug for LogDir {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("LogDir")
            .field("device", &self.device)
            .field("meta", &self.meta)
            .field("clean", &self.clean)
            .field("partitions", &self.partitions.len())
            .finish_non_exhaustive()
    }
}

impl LogDir {
    /// Reads the identity of a directory. Returns `None` if it is not formatted.
    pub fn identity(disk: &dyn Disk, path: &Path) -> Result<Option<MetaProperties>, OpenError> {
        let io = |error: io::Error| OpenError::Io { path: path.to_owned(), reason: error.to_string() };
        let bytes = files::read(disk, &path.join(MetaProperties::FILE)).map_err(io)?;
        let parsed = bytes.map(|bytes| MetaProperties::parse(&String::from_utf8_lossy(&bytes))).transpose();
        parsed.map_err(|error| OpenError::Identity { path: path.to_owned(), reason: error.to_string() })
    }

    /// Checks that an unformatted directory contains no logs. With a new identity, they would belong to another
    /// broker or be deleted. Other content, such as lost+found, is ignored. Blocks.
    pub fn check_empty(disk: &dyn Disk, path: &Path) -> Result<(), OpenError> {
        let io = |error: io::Error| OpenError::Io { path: path.to_owned(), reason: error.to_string() };
        let entries = match disk.list(path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(()),
            entries => entries.map_err(io)?,
        };
        for entry in entries.into_iter().filter(|entry| entry.directory) {
            if parse_partition_directory(&entry.name).is_none() {
                continue;
            }
            let files = disk.list(&path.join(&entry.name)).map_err(io)?;
            if files.iter().any(|file| matches!(parse_file_name(&file.name), Some((_, FileKind::Log)))) {
                return Err(OpenError::NotEmpty { path: path.to_owned(), folder: entry.name });
            }
        }
        Ok(())
    }

    /// Writes the identity of a directory durably. Blocks.
    pub fn format(disk: &dyn Disk, path: &Path, meta: &MetaProperties) -> Result<(), OpenError> {
        let written = disk.create_directory(path).and_then(|()| {
            let text = meta.format();
            files::replace(disk, &path.join(MetaProperties::FILE), text.as_bytes(), files::Sync::Now)
        });
        written.map_err(|error| OpenError::Io { path: path.to_owned(), reason: error.to_string() })
    }

    /// Records that a directory is empty, although its id may be that of a lost one. Blocks.
    pub fn mark_unregistered(disk: &dyn Disk, path: &Path) -> Result<(), OpenError> {
        files::replace(disk, &path.join(NEW_FILE), b"", files::Sync::Now)
            .map_err(|error| OpenError::Io { path: path.to_owned(), reason: error.to_string() })
    }

    /// Opens and locks a formatted directory. Does not open its logs. Blocks.
    pub fn open(disk: Arc<dyn Disk>, path: &Path) -> Result<Self, OpenError> {
        let Some(meta) = Self::identity(disk.as_ref(), path)? else {
            Self::check_empty(disk.as_ref(), path)?;
            return Err(OpenError::NotFormatted(path.to_owned()));
        };
        let lock = disk.lock(&path.join(LOCK_FILE)).map_err(|error| match error.kind() {
            io::ErrorKind::WouldBlock => OpenError::InUse(path.to_owned()),
            _ => OpenError::Io { path: path.to_owned(), reason: error.to_string() },
        })?;
        let io = |error: io::Error| OpenError::Io { path: path.to_owned(), reason: error.to_string() };
        if let Err(error) = renew_identity(disk.as_ref(), path, &meta) {
            tracing::warn!(directory = %path.display(), %error, "meta.properties cannot be written again");
        }
        let clean = consume_clean_marker(disk.as_ref(), path).map_err(io)?;
        let is_unregistered = files::read(disk.as_ref(), &path.join(NEW_FILE)).map_err(io)?.is_some();
        let checkpoints = Checkpoints::read(disk.as_ref(), path).map_err(io)?;
        let small_logs = read_small_logs(disk.as_ref(), path).map_err(io)?;
        let (mut partitions, mut deleted) = (Vec::new(), Vec::new());
        for entry in disk.list(path).map_err(io)?.into_iter().filter(|entry| entry.directory) {
            if is_deleted_directory(&entry.name) {
                deleted.push(path.join(&entry.name));
            } else {
                partitions.extend(parse_partition_directory(&entry.name));
            }
        }
        let ignores_case = disk.open_to_read(&path.join(MetaProperties::FILE.to_uppercase())).is_ok();

        let journal = Journal::open(disk.as_ref(), path, &partitions, clean.is_some()).map_err(io)?;

        let mut device = Device::new(disk, path.to_owned(), Some(lock), checkpoints, small_logs);
        device.journal = journal;
        device.read_append_times();

        Ok(Self {
            device: Arc::new(device),
            meta,
            clean,
            is_unregistered,
            partitions,
            deleted,
            new_names: ignores_case.then(Mutex::default),
        })
    }

    /// A directory that could not be opened. It is offline, and its partitions are unknown.
    #[must_use]
    pub fn unreadable(disk: Arc<dyn Disk>, path: &Path, meta: MetaProperties, reason: String) -> Self {
        let device = Device::new(disk, path.to_owned(), None, Checkpoints::default(), BTreeMap::new());
        device.fail(reason);

        Self {
            device: Arc::new(device),
            meta,
            clean: None,
            is_unregistered: false,
            partitions: Vec::new(),
            deleted: Vec::new(),
            new_names: None,
        }
    }

    /// State that the logs of the directory share.
    #[must_use]
    pub fn device(&self) -> &Arc<Device> {
        &self.device
    }

    #[must_use]
    pub fn meta(&self) -> &MetaProperties {
        &self.meta
    }

    /// Returns true if the last shutdown was clean. Flushed logs then need no recovery.
    #[must_use]
    pub fn was_clean(&self) -> bool {
        self.clean.is_some()
    }

    /// Broker epoch at the last shutdown, if that was clean. It is −1 if the broker had none.
    #[must_use]
    pub fn clean_epoch(&self) -> Option<BrokerEpoch> {
        self.clean
    }

    /// Returns true if it had the mark of [`LogDir::mark_unregistered`] when it was opened.
    #[must_use]
    pub fn is_unregistered(&self) -> bool {
        self.is_unregistered
    }

    /// Partitions that the directory contained when it was opened.
    #[must_use]
    pub fn partitions(&self) -> &[TopicPartition] {
        &self.partitions
    }

    /// Returns true if names that differ only in case mean the same file, as is usual on Windows and macOS.
    #[must_use]
    pub fn ignores_case(&self) -> bool {
        self.new_names.is_some()
    }

    /// Checks that the directory of a new log would not be that of another partition. Keep the result until the log
    /// exists, so that no other log thread takes the name meanwhile.
    pub fn claim_name(&self, name: &TopicPartition) -> Result<Option<MutexGuard<'_, ()>>, StorageError> {
        let Some(new_names) = &self.new_names else { return Ok(None) };
        let claim = new_names.lock();
        self.device.check()?;

        let path = self.device.path();
        let name = partition_directory_name(name);
        let entries =
            self.device.disk().list(path).map_err(|error| self.device.handle_error(path, &error))?;
        let mut names = entries.into_iter().map(|entry| entry.name);
        match names.find(|other| *other != name && other.eq_ignore_ascii_case(&name)) {
            Some(other) => Err(StorageError::NameClash { path: path.to_owned(), name, other }),
            None => Ok(Some(claim)),
        }
    }

    /// High watermark in the last checkpoint.
    #[must_use]
    pub fn checkpointed_high_watermark(&self, name: &TopicPartition) -> Option<Offset> {
        self.checkpointed(Checkpoint::HighWatermarks, name)
    }

    /// The offset of a log in a checkpoint file.
    #[must_use]
    pub fn checkpointed(&self, which: Checkpoint, name: &TopicPartition) -> Option<Offset> {
        self.device.checkpoints.get(which, name)
    }

    /// Directories of deleted partitions that were not unlinked yet.
    #[must_use]
    pub fn leftovers(&self) -> Removal {
        Removal { disk: self.device.disk().clone(), files: Vec::new(), directories: self.deleted.clone() }
    }

    /// Opens the log of a partition, recovers it if necessary, and restores the high watermark from the last
    /// checkpoint.
    pub fn open_log(
        &self,
        name: &TopicPartition,
        config: Arc<LogConfig>,
        now: Now,
    ) -> Result<Log, StorageError> {
        self.open_log_from(name, config, now, self.device.checkpoints.get(Checkpoint::RecoveryPoints, name))
    }

    /// Like [`LogDir::open_log`], with a recovery point from elsewhere than the directory's checkpoint. Everything
    /// below it must have been flushed with [`crate::FlushDepth::RecoveryPoint`].
    pub fn open_log_from(
        &self,
        name: &TopicPartition,
        config: Arc<LogConfig>,
        now: Now,
        recovery_point: Option<Offset>,
    ) -> Result<Log, StorageError> {
        let topic_id = self.read_topic_id(name)?;
        let mut log =
            Log::open(OpenParameters { recovery_point, ..self.parameters(name, topic_id, config, now) })?;
        if let Some(offset) = self.checkpointed_high_watermark(name)
            && !mutants::ForgetHighWatermarks.active()
        {
            log.set_high_watermark(offset);
        }
        Ok(log)
    }

    /// Creates the directory and the empty log of a partition. If there is no space, leaves nothing behind.
    pub fn create_log(
        &self,
        name: &TopicPartition,
        topic_id: TopicId,
        config: Arc<LogConfig>,
        now: Now,
    ) -> Result<Log, StorageError> {
        self.device.check()?;
        let directory = self.directory_of(name);
        let disk = self.device.disk();
        let made = disk.create_directory(&directory).and_then(|()| {
            let text = format_partition_metadata(topic_id);
            disk.create(&directory.join(METADATA_FILE))?.write_at(&[IoSlice::new(text.as_bytes())], 0)
        });
        let parameters = OpenParameters {
            recovery_point: None,
            start: Offset(0),
            ..self.parameters(name, Some(topic_id), config, now)
        };
        let log = made
            .map_err(|error| self.device.handle_error(&directory, &error))
            .and_then(|()| Log::create(parameters));
        if log.is_err() {
            drop(disk.remove_directory(&directory));
        }
        log
    }

    /// Removes a partition from the directory at once. The caller runs the returned removal, which unlinks the files.
    pub fn delete_log(&self, log: Log, unique: Uuid) -> Result<Removal, StorageError> {
        self.delete_directory(log.name(), log.directory(), unique)
    }

    /// Like [`LogDir::delete_log`] for a log that is not open, if it belongs to one of `topics`.
    pub fn delete_log_of(
        &self,
        name: &TopicPartition,
        topics: &BTreeSet<TopicId>,
        unique: Uuid,
    ) -> Result<Option<Removal>, StorageError> {
        let is_deleted = self.read_topic_id(name)?.is_some_and(|id| topics.contains(&id));
        is_deleted.then(|| self.delete_directory(name, &self.directory_of(name), unique)).transpose()
    }

    fn delete_directory(
        &self,
        name: &TopicPartition,
        directory: &Path,
        unique: Uuid,
    ) -> Result<Removal, StorageError> {
        let aside = self.device.path().join(deleted_directory_name(name, unique));
        self.device.rename(directory, &aside)?;
        self.device.checkpoints.remove(name);
        self.device.journal.forget(name);
        Ok(Removal { disk: self.device.disk().clone(), files: Vec::new(), directories: vec![aside] })
    }

    /// Renames the directory of a partition that is not in the metadata, as Kafka does. The files are kept, but
    /// belong to no partition any more. Returns the new path, or `None` if there is no such directory.
    pub fn set_aside(&self, name: &TopicPartition, unique: Uuid) -> Result<Option<PathBuf>, StorageError> {
        self.device.check()?;
        let (directory, aside) =
            (self.directory_of(name), self.device.path().join(stray_directory_name(name, unique)));
        if !self.device.rename(&directory, &aside)? {
            return Ok(None);
        }
        self.device.checkpoints.remove(name);
        self.device.journal.forget(name);
        Ok(Some(aside))
    }

    fn read_topic_id(&self, name: &TopicPartition) -> Result<Option<TopicId>, StorageError> {
        self.device.check()?;
        let directory = self.directory_of(name);
        let metadata = files::read_text(self.device.disk().as_ref(), &directory.join(METADATA_FILE));
        let metadata = metadata.map_err(|error| self.device.handle_error(&directory, &error))?;
        Ok(metadata.and_then(|text| parse_partition_metadata(&text).ok()))
    }

    fn directory_of(&self, name: &TopicPartition) -> PathBuf {
        self.device.path().join(partition_directory_name(name))
    }

    fn parameters(
        &self,
        name: &TopicPartition,
        topic_id: Option<TopicId>,
        config: Arc<LogConfig>,
        now: Now,
    ) -> OpenParameters {
        OpenParameters {
            device: self.device.clone(),
            directory: self.directory_of(name),
            name: name.clone(),
            topic_id,
            config,
            recovery_point: self.device.checkpoints.get(Checkpoint::RecoveryPoints, name),
            start: self.device.checkpoints.get(Checkpoint::LogStarts, name).unwrap_or(Offset(0)),
            clean: self.was_clean(),
            now,
        }
    }
}

impl Device {
    /// Records that everything is flushed and checkpointed. The next start then needs no recovery, and the controller
    /// knows that the replicas of the broker with this `epoch` have lost no records (KIP-966). Blocks.
    pub fn mark_clean_shutdown(&self, epoch: Option<BrokerEpoch>) -> Result<(), StorageError> {
        self.check()?;
        self.delete_journal()?;

        let path = self.path().join(CLEAN_FILE);
        let text = format_clean_marker(epoch);
        let written = files::replace(self.disk().as_ref(), &path, text.as_bytes(), files::Sync::Now);
        written.map_err(|error| self.handle_error(&path, &error))
    }

    /// Takes back [`LogDir::mark_unregistered`], before the directory gets its first records. Blocks.
    pub fn mark_registered(&self) -> Result<(), StorageError> {
        let (disk, path) = (self.disk(), self.path());
        let removed = disk.remove_file(&path.join(NEW_FILE)).and_then(|()| disk.sync_directory(path));
        removed.map_err(|error| self.handle_error(path, &error))
    }

    /// Takes back [`Device::mark_clean_shutdown`], before the logs are changed. Blocks.
    pub fn unmark_clean_shutdown(&self) -> Result<(), StorageError> {
        let removed = consume_clean_marker(self.disk().as_ref(), self.path());
        removed.map(drop).map_err(|error| self.handle_error(self.path(), &error))
    }
}

/// Writes `meta.properties` again if it is damaged, or has no spare copy yet.
fn renew_identity(disk: &dyn Disk, path: &Path, meta: &MetaProperties) -> io::Result<()> {
    let (file, whole) = (path.join(MetaProperties::FILE), meta.format());
    let bytes = files::read(disk, &file)?.unwrap_or_default();
    if bytes == whole.as_bytes() {
        return Ok(());
    }
    if find_spare_copy(&String::from_utf8_lossy(&bytes)).is_some() {
        tracing::warn!(file = %file.display(), "the file was damaged or edited, and is restored from its spare copy");
    }
    files::replace(disk, &file, whole.as_bytes(), files::Sync::Now)
}

/// Reads the marker and removes it durably, because a crash while the logs are loaded is not a clean shutdown
/// (KAFKA-10471).
fn consume_clean_marker(disk: &dyn Disk, path: &Path) -> io::Result<Option<BrokerEpoch>> {
    let file = path.join(CLEAN_FILE);
    let Some(text) = files::read_text(disk, &file)? else { return Ok(None) };
    if !mutants::KeepCleanShutdownMarker.active() {
        disk.remove_file(&file)?;
        disk.sync_directory(path)?;
    }
    Ok(Some(parse_clean_marker(&text)))
}

/// Formats the marker as Kafka does.
fn format_clean_marker(epoch: Option<BrokerEpoch>) -> String {
    format!("{{\"version\":0,\"brokerEpoch\":{}}}", epoch.map_or(-1, |epoch| epoch.0))
}

/// Parses the broker epoch in a marker. Returns −1 if it has none: older versions of Kafka write an empty file.
fn parse_clean_marker(text: &str) -> BrokerEpoch {
    let number = text.split_once("\"brokerEpoch\"").and_then(|(_, rest)| {
        let rest = rest.trim_start().strip_prefix(':')?.trim_start();
        let end = rest.find(|c: char| c != '-' && !c.is_ascii_digit()).unwrap_or(rest.len());
        rest[..end].parse().ok()
    });
    BrokerEpoch(number.unwrap_or(-1))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_marker_contains_the_broker_epoch() {
        for (text, expected) in [
            (format_clean_marker(Some(BrokerEpoch(41))).as_str(), 41),
            (format_clean_marker(None).as_str(), -1),
            ("{ \"brokerEpoch\" : 7, \"version\" : 0 }", 7),
            ("", -1),
            ("{\"brokerEpoch\":true}", -1),
        ] {
            assert_eq!(parse_clean_marker(text), BrokerEpoch(expected), "{text}");
        }
    }
}
