//! Keeps damaged batches from consumers (docs/internals/repair.md).

use super::fetch_read::{Outcome, local_partition};
use crate::{api::call::Call, fetch::DuePartition};
use klamm_partition::{FetchClient, ReadResult};
use klamm_protocol::ErrorCode;
use klamm_storage::intact_length;
use klamm_types::{Chunk, FileSlice};

/// Ends each read before its first damaged batch. A read that begins with one fails, and starts the repair.
pub(super) async fn check_reads(
    call: &Call,
    client: &FetchClient,
    due: &[DuePartition],
    outcomes: &mut [Outcome],
) {
    let reads: Vec<_> = outcomes.iter().enumerate().filter_map(unchecked).collect();
    if reads.is_empty() {
        return;
    }

    let check = |(slot, slice, may_have_gaps)| {
        (slot, FileSlice { length: intact_length(&slice, may_have_gaps), ..slice })
    };
    let checked = call.broker.node.world.blocking(move || reads.into_iter().map(check).collect::<Vec<_>>());

    for (slot, slice) in checked.await {
        match &mut outcomes[slot] {
            Ok(read) if slice.length > 0 => read.records = vec![Chunk::File(slice)],
            outcome => {
                *outcome = Err(ErrorCode::KafkaStorageError);
                if let Ok(partition) = local_partition(call, &due[slot].key, client) {
                    call.broker.shards.suspect(partition, due[slot].fetch.offset).await;
                }
            }
        }
    }
}

fn unchecked((slot, outcome): (usize, &Outcome)) -> Option<(usize, FileSlice, bool)> {
    let Ok(ReadResult { records, needs_check: true, may_have_empty_batches, .. }) = outcome else {
        return None;
    };
    let [Chunk::File(slice)] = &records[..] else { return None };

    Some((slot, slice.clone(), *may_have_empty_batches))
}
