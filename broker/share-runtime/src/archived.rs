//! Records from the bucket for share groups, which choose among the batches of a file.

use crate::Host;
use klamm_partition::{AbortedRange, ArchivedRange};
use klamm_protocol::ErrorCode;
use klamm_storage::read_slice;
use klamm_types::{Bytes, Chunk, FileHandle, FileSlice, Offset};
use std::{io, sync::Arc, time::Duration};

/// The other partitions of a fetch wait meanwhile. The load goes on, and a later fetch finds it in the cache.
const WAIT_MAX: Duration = Duration::from_millis(100);

const READ_BYTES: usize = 1 << 20;

#[derive(Debug)]
struct MemoryFile(Bytes);

impl FileHandle for MemoryFile {
    fn read_at(&self, buffer: &mut [u8], offset: u64) -> io::Result<usize> {
        let rest = self.0.get(offset as usize..).unwrap_or_default();
        let count = rest.len().min(buffer.len());
        buffer[..count].copy_from_slice(&rest[..count]);
        Ok(count)
    }

    fn is_cached(&self, _: u64, _: u64) -> bool {
        true
    }

    fn read_ahead(&self, _: u64, _: u64) {}
}

/// Returns the batches from `offset` on as one slice, or `None` if they are not loaded yet.
pub(super) async fn read(
    broker: &dyn Host,
    range: &ArchivedRange,
    offset: Offset,
    bytes_max: u32,
) -> Result<Option<(Chunk, Vec<AbortedRange>)>, ErrorCode> {
    let (world, deadline) = (broker.world(), broker.now().plus(WAIT_MAX));
    let read = broker.read_archived(range, offset, READ_BYTES.min(bytes_max as usize), 2);
    let Some(found) = world
        .deadline(deadline, read)
        .await
        .ok()
        .transpose()?
        .filter(|found| found.records.iter().any(|bytes| !bytes.is_empty()))
    else {
        return Ok(None);
    };
    let bytes = match &found.records[..] {
        [only] => only.clone(),
        several => several.concat().into(),
    };
    let slice = FileSlice { position: 0, length: bytes.len() as u32, file: Arc::new(MemoryFile(bytes)) };
    Ok(Some((Chunk::File(slice), found.aborted)))
}

/// A connection can send only real files with `sendfile`.
pub(super) fn to_bytes(chunk: Chunk) -> Chunk {
    match chunk {
        Chunk::File(slice) => Chunk::Bytes(read_slice(&slice).expect("the slice is in memory")),
        bytes @ Chunk::Bytes(_) => bytes,
    }
}
