//! Redelivers or forgets discarded records. The leader does it, so the consumers keep running and keep their locks.

use crate::{Host, ShareConnection, notice_resets, state::refusal};
use klamm_protocol::{ErrorCode, Refused};
use klamm_share::{Cause, Remedy, ShareKey};
use klamm_types::Offset;
use std::{ops::Range, sync::Arc};

/// Returns the number of records once the change is stored.
pub async fn resolve_discards(
    broker: Arc<dyn Host>,
    key: ShareKey,
    remedy: Remedy,
    cause: Cause,
    offsets: Range<Offset>,
) -> Result<i64, Refused> {
    // A session keeps the share partition in memory, also if the group has no consumer. It ends with `owner`.
    let member = format!("klamm-{:x}", broker.world().random_u64());
    let session = broker.shares().open_session(&*broker, &key.group, &member)?;
    let owner = ShareConnection::default();
    owner.add(Arc::clone(&broker), &session);

    let added = session.update(&*broker, &[key.partition], &[])?;
    notice_resets(Arc::clone(&broker), &session, &added).await;
    let share = broker.shares().find_or_load(Arc::clone(&broker), &session, key.partition)?;

    let (id, epoch) = (share.local.id, share.epoch);
    let shard = broker.shards().get(share.local.shard);
    let log_start = shard.ask(move |shard| Some(shard.leader(id, epoch).ok()?.log().earliest())).await;
    let log_start = log_start.flatten().ok_or_else(|| refusal(ErrorCode::NotLeaderOrFollower))?;

    let changed = share.change_loaded(|partition| {
        partition.forget_deleted(log_start);
        (partition.resolve_discards(remedy, cause, offsets.clone()), partition.revision())
    });
    let (records, revision) = changed.await?;
    share.wait_until_stored(revision).await?;
    Ok(records)
}
