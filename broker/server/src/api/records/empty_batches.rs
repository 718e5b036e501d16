//! Removes the batches without records from the reads of a consumer (docs/internals/log.md).

use klamm_partition::ReadResult;
use klamm_protocol::ErrorCode;
use klamm_storage::without_empty_batches;
use klamm_types::Chunk;
use klamm_world::World;

/// Only reads of the older part of a compacted log need this. It reads their batch headers on another thread.
pub async fn omit_empty_batches(world: &World, read: ReadResult) -> Result<ReadResult, ErrorCode> {
    let slice = match &read.records[..] {
        [Chunk::File(slice)] if read.may_have_empty_batches => slice.clone(),
        _ => return Ok(read),
    };
    let parts = world.blocking(move || without_empty_batches(&slice)).await.map_err(|error| {
        tracing::error!(%error, "the batch headers of a compacted log cannot be read");
        ErrorCode::KafkaStorageError
    })?;
    Ok(ReadResult { records: parts.into_iter().map(Chunk::File).collect(), ..read })
}
