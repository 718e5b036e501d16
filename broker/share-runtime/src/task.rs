//! The task of a share partition. It loads the state, stores its changes, ends locks and waits, and copies dead
//! letters.

use super::{
    LedShare, dead_letters,
    state::{RETRIES, ask, is_passing, refusal},
};
use crate::Host;
use klamm_protocol::{ErrorCode, Refused};
use klamm_settings::OffsetReset;
use klamm_share::{Answer, Operation, SharePartition};
use klamm_storage::Limit;
use klamm_types::{Offset, Wall};
use std::sync::Arc;

/// The timestamps of ListOffsets for the end and the start of a log.
const LATEST: Wall = Wall(-1);
const EARLIEST: Wall = Wall(-2);

pub(super) async fn run(broker: Arc<dyn Host>, share: Arc<LedShare>) {
    tokio::select! {
        biased;
        () = share.ended.notified() => {}
        () = serve(&broker, &share) => {}
    }
}

async fn serve(broker: &Arc<dyn Host>, share: &LedShare) {
    let (state_epoch, loaded) = match load(&**broker, share).await {
        Ok((state_epoch, partition)) => (state_epoch, Ok(partition)),
        Err(refused) => (-1, Err(for_client(refused))),
    };
    share.finish_load(state_epoch, loaded);
    tokio::select! {
        biased;
        refused = store(&**broker, share, state_epoch) => {
            tracing::debug!(
                target: "klamm_server::share::task",
                key = %share.key, %refused, "a share partition must be loaded again"
            );
            broker.shares().discard(share, for_client(refused));
        }
        () = expire(&**broker, share) => {}
        () = dead_letters::copy_all(broker, share) => {}
    }
}

/// The error that Kafka gives a consumer for one of the coordinator.
fn for_client(refused: Refused) -> Refused {
    let code = match refused.code {
        ErrorCode::FencedLeaderEpoch | ErrorCode::FencedStateEpoch => ErrorCode::NotLeaderOrFollower,
        code @ (ErrorCode::UnknownTopicOrPartition
        | ErrorCode::GroupIdNotFound
        | ErrorCode::NotLeaderOrFollower
        | ErrorCode::KafkaStorageError) => code,
        _ => ErrorCode::UnknownServerError,
    };
    Refused { code, ..refused }
}

/// Repeats an operation until a coordinator has decided about it.
async fn insist(broker: &dyn Host, share: &LedShare, operation: Operation) -> Answer {
    let mut retries = RETRIES;
    loop {
        let answer = ask(broker, &share.key, operation.clone()).await;
        if !is_passing(&answer) {
            return answer;
        }
        broker.shares().retire(share);
        broker.world().sleep(retries.next_pause()).await;
    }
}

async fn load(broker: &dyn Host, share: &LedShare) -> Result<(i32, SharePartition), Refused> {
    let state = insist(broker, share, Operation::Read { leader_epoch: share.epoch }).await?;
    let partition = match state.progress.start {
        Offset::NONE => SharePartition::starting_at(first_offset(broker, share).await.map_err(refusal)?),
        _ => SharePartition::restore(&state.progress, &share.group.rules()),
    };
    Ok((state.state_epoch, partition))
}

/// Applies `share.auto.offset.reset`.
async fn first_offset(broker: &dyn Host, share: &LedShare) -> Result<Offset, ErrorCode> {
    let (id, epoch, mut retries) = (share.local.id, share.epoch, RETRIES);
    let time = match share.group.settings.read().share_auto_offset_reset {
        OffsetReset::Earliest => EARLIEST,
        OffsetReset::Latest => LATEST,
        OffsetReset::ByDuration(age) => {
            let age = i64::try_from(age.as_millis()).unwrap_or(i64::MAX);
            Wall(broker.world().clock.plausible_times().start().0.saturating_sub(age).max(0))
        }
    };
    loop {
        let found = broker.shards().get(share.local.shard).ask(move |shard| {
            let leader = shard.leader(id, epoch).map_err(|_| ErrorCode::NotLeaderOrFollower)?;
            match leader.find_offset(time, Limit::HighWatermark)? {
                found if found.offset != Offset::NONE => Ok((found, leader.archived())),
                _ => Ok((leader.find_offset(LATEST, Limit::HighWatermark)?, leader.archived())),
            }
        });
        match found.await.unwrap_or(Err(ErrorCode::NotLeaderOrFollower)) {
            Err(ErrorCode::OffsetNotAvailable) => broker.world().sleep(retries.next_pause()).await,
            Ok((local, Some(range))) => match broker.find_archived_offset(&range, time, local).await {
                Ok(found) => return Ok(found.offset),
                Err(_) => broker.world().sleep(retries.next_pause()).await,
            },
            found => return found.map(|(local, _)| local.offset),
        }
    }
}

/// Writes the changes, one write at a time, until the coordinator refuses one.
async fn store(broker: &dyn Host, share: &LedShare, state_epoch: i32) -> Refused {
    loop {
        let Ok(Some(Some(change))) = share.change(SharePartition::begin_write) else {
            broker.shares().retire(share);
            share.to_store.notified().await;
            continue;
        };
        let write = Operation::Write { state_epoch, leader_epoch: share.epoch, change };
        if let Err(refused) = insist(broker, share, write).await {
            return refused;
        }
        let _ = share.change(|partition, _| partition.finish_write());
    }
}

async fn expire(broker: &dyn Host, share: &LedShare) {
    loop {
        match share.expire(broker.now()) {
            Some(deadline) => _ = broker.world().deadline(deadline, share.to_expire.notified()).await,
            None => {
                broker.shares().retire(share); // the end of a wait causes no write
                share.to_expire.notified().await;
            }
        }
    }
}
