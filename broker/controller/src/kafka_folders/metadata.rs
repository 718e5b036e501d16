//! Reads the metadata of a folder without opening its log, which would repair it.

use crate::checkpoint::{self, Entry};
use klamm_log::{FileKind, parse_file_name};
use klamm_metadata::{ApplyError, Record, Release, Replay};
use klamm_quorum::{ControlRecord, SnapshotId};
use klamm_records::{Batch, Batches};
use klamm_types::{Bytes, Offset};
use klamm_world::Disk;
use std::{io, path::Path};

/// Twice the largest batch that Kafka writes to its metadata log.
const READ_BYTES: u64 = 16 << 20;

/// The states of a ZkMigrationStateRecord in which ZooKeeper still has a part.
const ZOOKEEPER_STATES: [i8; 2] = [1, 2];

/// The metadata at the end of the log, committed or not.
#[derive(Default)]
pub(super) struct StoredMetadata {
    pub replay: Replay,
    pub has_voters: bool,
    pub is_leaving_zookeeper: bool,
    /// False if the reading has ended early. Damage is no obstacle: a start copies the log from the leader.
    pub is_whole: bool,
    /// The error of a record that has the right checksum.
    pub unknown_record: Option<String>,
}

impl StoredMetadata {
    pub fn read(disk: &dyn Disk, directory: &Path, release: &Release) -> io::Result<Self> {
        let mut stored = Self { is_whole: true, ..Self::default() };
        let mut next = Offset(0);
        if let Some(id) = checkpoint::list(disk, directory)?.pop() {
            stored.read_file(disk, &directory.join(id.file_name()), Offset(0), release)?;
            next = id.end;
            if id == SnapshotId::BOOTSTRAP {
                stored.replay = Replay::default(); // only its voters count
            }
        }

        let files = disk.list(directory)?;
        let segments: Vec<_> = files
            .iter()
            .filter_map(|file| Some((parse_file_name(&file.name)?, &file.name)))
            .filter_map(|((base, kind), name)| (kind == FileKind::Log).then_some((base, name)))
            .collect();
        let first = segments.partition_point(|(base, _)| *base <= next).saturating_sub(1);
        for (_, name) in &segments[first..] {
            next = stored.read_file(disk, &directory.join(name), next, release)?;
        }
        Ok(stored)
    }

    /// Applies the batches from the offset `next` on. Returns the offset after the last one.
    fn read_file(
        &mut self,
        disk: &dyn Disk,
        path: &Path,
        mut next: Offset,
        release: &Release,
    ) -> io::Result<Offset> {
        let file = disk.open_to_read(path)?;
        let length = file.length()?;
        let mut position = 0;
        while self.is_whole {
            let mut bytes = vec![0; (length - position).min(READ_BYTES) as usize];
            let count = file.read_at(&mut bytes, position)?;
            bytes.truncate(count);

            let before = position;
            for batch in Batches::new(Bytes::from(bytes)).map_while(Result::ok) {
                position += u64::from(batch.header().size_bytes);
                if self.is_whole && batch.header().next_offset() > next {
                    self.is_whole = batch.header().base_offset == next
                        && batch.crc_matches()
                        && self.apply(&batch, release);
                    next = batch.header().next_offset();
                }
            }
            if position == before {
                break;
            }
        }
        Ok(next)
    }

    /// Returns false if the batch cannot be applied.
    fn apply(&mut self, batch: &Batch, release: &Release) -> bool {
        let entries = checkpoint::entries(batch, release);
        self.unknown_record = entries.as_ref().err().cloned();
        for (_, entry) in entries.unwrap_or_default() {
            match entry {
                Entry::Control(record) => self.has_voters |= matches!(record, ControlRecord::Voters(_)),
                Entry::Data(Record::ZkMigrationState(record)) => {
                    self.is_leaving_zookeeper = ZOOKEEPER_STATES.contains(&record.zk_migration_state);
                }
                Entry::Data(record) => match self.replay.push(&record) {
                    Ok(()) => {}
                    Err(error @ (ApplyError::NotServed(_) | ApplyError::NoResource { .. })) => {
                        self.unknown_record = Some(error.to_string());
                        return false;
                    }
                    Err(_) => return false,
                },
            }
        }
        self.unknown_record.is_none()
    }
}
