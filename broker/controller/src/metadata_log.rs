//! The log of the metadata quorum, `__cluster_metadata-0`. It has the format of other partitions, and is synced before it is acknowledged.

use super::{
    ControllerError,
    checkpoint::{self, Entry},
    quorum_state,
};
use klamm_metadata::{Record, Release, Replay, decide::METADATA_TOPIC};
use klamm_quorum::{ControlRecord, ElectionState, FetchedBatch, LogShape, Payload, SnapshotId, VoterHistory};
use klamm_records::{Batch, BatchBuilder, Batches, Compression, ValidatedBatch};
use klamm_settings::{Settings, keys};
use klamm_storage::{
    AppendError, FlushDepth, Limit, Log, LogConfig, LogDir, Origin, ReadError, StorageError, is_no_space,
    read_slice,
};
use klamm_types::{Bytes, LeaderEpoch, Now, Offset, PartitionIndex, Str, TopicPartition};
use klamm_world::{OutOfFiles, World};
use std::{
    path::PathBuf,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
};

const READ_BYTES: u32 = 8 << 20;

/// The name of the partition.
pub(super) fn partition() -> TopicPartition {
    TopicPartition { topic: Str::from_static(METADATA_TOPIC), partition: PartitionIndex(0) }
}

/// The metadata log of this node, with its snapshots and its `quorum-state`.
pub(super) struct MetadataLog {
    pub(super) world: World,
    pub(super) directory: PathBuf,
    pub(super) log: Log,
    pub(super) release: &'static Release,
    /// See [`crate::Controller::waits_for_space`].
    pub(super) waits_for_space: Arc<AtomicBool>,
}

/// The contents of the metadata log at the start of the node.
pub(super) struct RecoveredLog {
    /// The voters in the snapshot, and their changes in the log.
    pub voters: VoterHistory,
    /// The contents of `quorum-state`.
    pub state: Option<ElectionState>,
    /// The leader epochs and the end of the log after the snapshot.
    pub shape: LogShape,
    pub snapshot: SnapshotId,
    /// The size of the batches after the snapshot.
    pub bytes_since_snapshot: u64,
    /// The records of the snapshot.
    pub replay: Replay,
    /// The batches with metadata records after the snapshot. They may be uncommitted.
    pub batches: Vec<MetadataBatch>,
}

/// The metadata records of one batch.
pub(super) struct MetadataBatch {
    /// The offset after the last record.
    pub end: Offset,
    pub records: Vec<Record>,
}

impl MetadataLog {
    /// Opens, syncs and reads the log.
    pub async fn open(
        world: World,
        dir: &LogDir,
        settings: &Settings,
    ) -> Result<(Self, RecoveredLog), ControllerError> {
        let directory = dir.device().path().join(partition().to_string());
        let snapshots = checkpoint::list(world.disk.as_ref(), &directory);
        // All records before a snapshot are flushed when it is written. After a crash only those after it need a check.
        let flushed = snapshots.ok().and_then(|ids| ids.last().map(|id| id.end)).filter(|_| !dir.was_clean());
        let (config, now) = (Arc::new(config(settings)), world.clock.now());
        let log = dir.open_log_from(&partition(), config, now, flushed)?;
        let mut this =
            Self { world, directory, log, release: settings.release, waits_for_space: Arc::default() };
        if let Some(end) = this.log.lost_end().filter(|_| dir.was_clean()) {
            return Err(this.damaged(format!("the batch at offset {end} cannot be read")));
        }
        this.finish_install().await?;
        this.sync().await?;
        let recovered = this.read_all()?;
        Ok((this, recovered))
    }

    fn read_all(&mut self) -> Result<RecoveredLog, ControllerError> {
        let disk = Arc::clone(&self.world.disk);
        let unreadable = |error: std::io::Error| self.io(error);
        let state = quorum_state::read_election_state(disk.as_ref(), &self.directory).map_err(unreadable)?;
        let (id, snapshot) = match checkpoint::list(disk.as_ref(), &self.directory).map_err(unreadable)?.pop()
        {
            Some(id) => (id, checkpoint::read(disk.as_ref(), &self.snapshot_path(id), self.release)?),
            // Apache Kafka formats only the first voters of a dynamic quorum with a snapshot
            None if self.log.end() > Offset(0) => (SnapshotId::BOOTSTRAP, checkpoint::Snapshot::default()),
            None => return Err(ControllerError::NotFormatted),
        };
        let mut recovered = RecoveredLog {
            voters: VoterHistory::new(snapshot.voters.unwrap_or_default(), id != SnapshotId::BOOTSTRAP),
            state,
            shape: LogShape::after(id),
            snapshot: id,
            bytes_since_snapshot: 0,
            replay: Replay::default(),
            batches: Vec::new(),
        };
        // the records of the bootstrap snapshot are not committed: they are for the first leader to propose
        for record in snapshot.records.iter().filter(|_| id != SnapshotId::BOOTSTRAP) {
            recovered.replay.push(record)?;
        }
        if id.end < self.log.start() || id.end > self.log.end() {
            let reason = format!(
                "it contains offsets {} to {}, but the latest snapshot ends at {}",
                self.log.start(),
                self.log.end(),
                id.end
            );
            return Err(ControllerError::Damaged { file: self.directory.display().to_string(), reason });
        }
        self.read_log(&mut recovered)?;
        Ok(recovered)
    }

    /// Reads the batches after the snapshot.
    fn read_log(&mut self, recovered: &mut RecoveredLog) -> Result<(), ControllerError> {
        while recovered.shape.end() < self.log.end() {
            let from = recovered.shape.end();
            for batch in Batches::new(self.bytes_at(from)?) {
                let batch = batch.map_err(|error| self.damaged(error.to_string()))?;
                if batch.header().next_offset() > recovered.snapshot.end {
                    self.check_batch(&batch, recovered.shape.end())?;
                    recovered.push(&batch, self.release).map_err(|reason| self.damaged(reason))?;
                }
            }
            if recovered.shape.end() == from {
                return Err(self.damaged(format!("no batch can be read at offset {from}")));
            }
        }
        Ok(())
    }

    /// The checksum covers neither the base offset nor the leader epoch.
    fn check_batch(&self, batch: &Batch, offset: Offset) -> Result<(), ControllerError> {
        let header = batch.header();
        let wrong = if !batch.crc_matches() {
            "checksum"
        } else if header.base_offset != offset {
            "base offset"
        } else if self.log.epoch_of(offset) != Some(header.leader_epoch) {
            "leader epoch"
        } else {
            return Ok(());
        };
        Err(self.damaged(format!("the batch at offset {offset} has a wrong {wrong}")))
    }

    fn bytes_at(&mut self, offset: Offset) -> Result<Bytes, ControllerError> {
        let read =
            self.log.read(offset, Limit::End, READ_BYTES, true).map_err(|error| self.read_error(error))?;
        let slice =
            read.records.ok_or_else(|| self.damaged(format!("there are no records at offset {offset}")))?;
        read_slice(&slice).map_err(|error| self.damaged(error.to_string()))
    }

    /// Any other log can take the directory offline, which says nothing about this one.
    pub(super) fn read_error(&self, error: ReadError) -> ControllerError {
        match error {
            ReadError::Storage(error) if !matches!(error, StorageError::Damaged { .. }) => error.into(),
            error => self.damaged(error.to_string()),
        }
    }

    pub(super) fn damaged(&self, reason: String) -> ControllerError {
        ControllerError::Damaged { file: self.directory.display().to_string(), reason }
    }

    /// Appends a batch, which is durable after the next [`MetadataLog::sync`]. If the disk is full, waits for space: no decision can be
    /// committed without it.
    pub async fn append(
        &mut self,
        epoch: LeaderEpoch,
        base: Offset,
        payload: &Payload,
    ) -> Result<(), ControllerError> {
        let now = self.world.clock.now();
        let batch = ValidatedBatch::own(batch(now, epoch, base, payload));
        loop {
            self.log.assign_epoch(epoch);
            let appended = self
                .log
                .append(self.world.clock.now(), epoch, Origin::Broker, std::slice::from_ref(&batch))
                .pop();
            match appended {
                Some(Ok(appended)) if appended.base_offset == base => return Ok(()),
                Some(Ok(appended)) => {
                    return Err(
                        self.damaged(format!("a batch for offset {base} went to {}", appended.base_offset))
                    );
                }
                Some(Err(AppendError::Storage(StorageError::NoSpace { .. }))) => self.wait_for_space().await,
                Some(Err(AppendError::Storage(StorageError::OutOfFiles(error)))) => {
                    self.wait_for_files(error).await
                }
                Some(Err(AppendError::Storage(error))) => return Err(error.into()),
                Some(Err(error)) => return Err(self.damaged(error.to_string())),
                None => return Err(self.damaged("the batch was not appended".to_owned())),
            }
        }
    }

    /// Appends batches of the leader, which are durable after the next [`MetadataLog::sync`]. If the disk is full, waits for space.
    pub async fn append_fetched(&mut self, batches: &[FetchedBatch]) -> Result<(), ControllerError> {
        for batch in batches {
            while self.log.end() < batch.end {
                match self.log.append_fetched(self.world.clock.now(), batch.epoch, &batch.bytes) {
                    Ok(end) if end == batch.end => {}
                    Ok(end) => {
                        return Err(self.damaged(format!("a batch up to {} ended at {end}", batch.end)));
                    }
                    Err(AppendError::Storage(StorageError::NoSpace { .. })) => self.wait_for_space().await,
                    Err(AppendError::Storage(StorageError::OutOfFiles(error))) => {
                        self.wait_for_files(error).await
                    }
                    Err(AppendError::Storage(error)) => return Err(error.into()),
                    Err(error) => return Err(self.damaged(error.to_string())),
                }
            }
        }
        Ok(())
    }

    /// Reads batches from an offset, about `bytes_max` bytes. Returns no bytes at the end of the log. The last batch may be incomplete.
    pub fn batches(&mut self, from: Offset, bytes_max: u32) -> Result<Bytes, ControllerError> {
        let read = self.log.read(from, Limit::End, bytes_max, true);
        let read = read.map_err(|error| self.read_error(error))?;
        let Some(slice) = read.records else { return Ok(Bytes::new()) };
        read_slice(&slice).map_err(|error| self.damaged(error.to_string()))
    }

    /// The start offset of the log.
    pub fn start(&self) -> Offset {
        self.log.start()
    }

    /// The end of the synced part of the log.
    pub fn durable_end(&self) -> Offset {
        self.log.durable_end()
    }

    /// Removes the records from `end` on.
    pub async fn truncate(&mut self, end: Offset) -> Result<(), ControllerError> {
        let removal = self.log.truncate_to(end, self.world.clock.now())?;
        self.world.blocking(move || removal.run()).await;
        Ok(())
    }

    pub(super) fn io(&self, error: std::io::Error) -> ControllerError {
        ControllerError::Io { what: self.directory.display().to_string(), error: error.to_string() }
    }

    /// Frees space by deleting the ballast file of the disk. Without one, waits for a second.
    pub(super) async fn wait_for_space(&self) {
        if !self.log.device().drop_ballast() {
            tracing::error!(directory = %self.directory.display(), "the disk is full: metadata cannot be changed until there is space");
            self.waits_for_space.store(true, Ordering::Relaxed);
            self.world.sleep(std::time::Duration::from_secs(1)).await;
            self.waits_for_space.store(false, Ordering::Relaxed);
        }
    }

    async fn wait_for_files(&self, error: OutOfFiles) {
        tracing::error!(%error, "metadata cannot be changed now");
        self.world.sleep(std::time::Duration::from_secs(1)).await;
    }

    /// Syncs the log and returns its end.
    pub async fn sync(&mut self) -> Result<Offset, ControllerError> {
        self.flush(FlushDepth::Log).await
    }

    /// Syncs the log with its indexes, so that the next start does not need to read it.
    pub async fn close(&mut self) -> Result<(), ControllerError> {
        self.flush(FlushDepth::RecoveryPoint).await.map(drop)
    }

    async fn flush(&mut self, depth: FlushDepth) -> Result<Offset, ControllerError> {
        let work = loop {
            match self.log.begin_flush(depth) {
                Err(StorageError::NoSpace { .. }) => self.wait_for_space().await,
                Err(StorageError::OutOfFiles(error)) => self.wait_for_files(error).await,
                other => break other?,
            }
        };
        if let Some(work) = work {
            let flushed = self.world.blocking(move || work.run()).await;
            self.log.flushed(&flushed)?;
        }
        Ok(self.log.durable_end())
    }

    /// Writes and syncs `quorum-state`. If the disk is full, waits for space: an epoch or a vote must not be sent to other nodes before it
    /// is durable.
    pub async fn persist(&self, state: ElectionState) -> Result<(), ControllerError> {
        loop {
            let (disk, directory) = (Arc::clone(&self.world.disk), self.directory.clone());
            let written = self
                .world
                .blocking(move || quorum_state::write_election_state(disk.as_ref(), &directory, state))
                .await;
            match written {
                Err(error) if let Some(error) = OutOfFiles::of(&error) => self.wait_for_files(error).await,
                Err(error) if is_no_space(&error) => self.wait_for_space().await,
                written => {
                    return written.map_err(|error| ControllerError::Io {
                        what: "quorum-state".to_owned(),
                        error: error.to_string(),
                    });
                }
            }
        }
    }

    /// Closes the active segment and flushes it, before a snapshot of its records is written. Then all segments before the snapshot can be
    /// deleted, and recovery starts after it.
    pub async fn roll(&mut self) -> Result<(), ControllerError> {
        while let Err(error) = self.log.roll(self.world.clock.now()) {
            match error {
                StorageError::NoSpace { .. } => self.wait_for_space().await,
                StorageError::OutOfFiles(error) => self.wait_for_files(error).await,
                other => return Err(other.into()),
            }
        }
        self.flush(FlushDepth::RecoveryPoint).await.map(drop)
    }
}

impl RecoveredLog {
    /// Returns true if a controller of Apache Kafka is registered at the end of the log.
    pub fn has_kafka_controllers(&self) -> bool {
        let records = self.batches.iter().flat_map(|batch| &batch.records);
        let registrations: Vec<_> = records
            .filter(|record| {
                matches!(record, Record::RegisterController(_) | Record::UnregisterController(_))
            })
            .cloned()
            .collect();
        let image = self.replay.image();
        image.apply(&registrations, image.position).is_ok_and(|(image, _)| image.has_kafka_controllers())
    }

    fn push(&mut self, batch: &Batch, release: &Release) -> Result<(), String> {
        let header = batch.header();
        let mut records = Vec::new();
        for (offset, entry) in checkpoint::entries(batch, release)? {
            match entry {
                Entry::Data(record) => records.push(record),
                Entry::Control(ControlRecord::Voters(voters)) => self.voters.push(offset, voters),
                Entry::Control(_) => {}
            }
        }
        if !records.is_empty() {
            self.batches.push(MetadataBatch { end: header.next_offset(), records });
        }
        self.shape.append(header.leader_epoch, header.next_offset());
        self.bytes_since_snapshot += u64::from(header.size_bytes);
        Ok(())
    }
}

fn batch(now: Now, epoch: LeaderEpoch, base: Offset, payload: &Payload) -> Batch {
    match payload {
        Payload::Control(records) => checkpoint::control_batch(base, epoch, now.wall, records),
        Payload::Data(records) => {
            let mut builder = BatchBuilder::new(base, Compression::None).leader_epoch(epoch);
            for record in records {
                builder.push(now.wall, None, Some(record), &[]);
            }
            builder.build()
        }
    }
}

/// The settings of the log. There is no retention: only records before a snapshot are deleted.
fn config(settings: &Settings) -> LogConfig {
    LogConfig {
        segment_bytes: settings.read(keys::METADATA_LOG_SEGMENT_BYTES),
        segment_ms: settings.read(keys::METADATA_LOG_SEGMENT_MS).as_millis() as i64,
        retention_ms: -1,
        retention_bytes: -1,
        max_message_bytes: u32::MAX,
        ..LogConfig::default()
    }
}
