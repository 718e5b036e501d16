//! The work of each replica of a tiered partition. It trusts only a head that it has read itself.

use super::{
    ask,
    error::{Result, if_present},
    presence,
    reader::Reader,
    run_all,
    status::Task,
};
use crate::Host;
use klamm_archive::Head;
use klamm_log::decode_snapshot;
use klamm_partition::{ArchiveStart, FetchPosition};
use klamm_types::{Offset, TopicIdPartition};
use parking_lot::Mutex;
use std::{collections::BTreeMap, ops::Range};
use tokio::sync::Notify;

/// Followers whose next records the leader has only in the bucket.
#[derive(Default)]
pub(crate) struct LateFollowers {
    positions: Mutex<BTreeMap<TopicIdPartition, FetchPosition>>,
    added: Notify,
}

impl LateFollowers {
    pub fn add(&self, id: TopicIdPartition, position: FetchPosition) {
        self.positions.lock().insert(id, position);
        self.added.notify_one();
    }
}

/// Deletes the local segments beyond the local retention.
pub(super) async fn offload(broker: &dyn Host) {
    loop {
        broker.world().sleep(broker.bucket().tick).await;
        let due = broker.shards().ask_all(|shard| shard.offloadable_logs()).await;
        let results =
            run_all(due.into_iter().flatten().map(|(id, offsets)| offload_one(broker, id, offsets))).await;
        broker.bucket().status.report(Task::Offload, results.into_iter().collect::<Result<()>>());
    }
}

async fn offload_one(broker: &dyn Host, id: TopicIdPartition, offsets: Range<Offset>) -> Result<()> {
    let bucket = broker.bucket();
    let reader = bucket.own_reader(id)?;
    let head = reader.fresh_head().await.inspect_err(|error| bucket.doubt_after(id, error));
    let Some(head) = if_present(head)? else { return Ok(()) };

    // the disks have the last copy of an object that the bucket has lost since its upload
    let (confirmed, result) = presence::confirm(&reader.store, id, &head, offsets).await;
    ask(broker, id, move |shard| shard.offload(id, &head, confirmed)).await?;
    result.inspect_err(|error| bucket.doubt_after(id, error))
}

/// Starts late followers after the last record in the bucket (KIP-1023).
pub(super) async fn start_followers(broker: &dyn Host) {
    let late = &broker.bucket().late_followers;
    loop {
        late.added.notified().await;
        let due = std::mem::take(&mut *late.positions.lock());
        let results =
            run_all(due.into_iter().map(|(id, position)| start_follower(broker, id, position))).await;
        if broker
            .bucket()
            .status
            .report(Task::Followers, results.into_iter().collect::<Result<()>>())
            .is_none()
        {
            broker.world().sleep(broker.bucket().retry_after()).await;
        }
    }
}

async fn start_follower(broker: &dyn Host, id: TopicIdPartition, position: FetchPosition) -> Result<()> {
    let reader = broker.bucket().own_reader(id)?;
    let head = reader.fresh_head().await?;
    let start = archive_start(&reader, &head, head.end).await?;
    ask(broker, id, move |shard| shard.begin_after_archive(id, position, start)).await.map(drop)
}

/// The state of a log that begins at `end`, which is the end of an extent.
pub(super) async fn archive_start(reader: &Reader, head: &Head, end: Offset) -> Result<ArchiveStart> {
    let mut start = ArchiveStart { end, epochs: head.epochs.clone(), producers: Default::default() };
    if head.covered().start < end {
        let footer = reader.footer(reader.extent(head, end.plus(-1)).await?).await?;
        // an object that a restore has copied has no producers
        start.producers = decode_snapshot(&footer.producers).map(|one| one.producers).unwrap_or_default();
    }
    Ok(start)
}
