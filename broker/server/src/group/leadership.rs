//! The check that a coordinator still leads its partition, before it returns offsets.
//!
//! A broker that was frozen or cut off may have been replaced without knowing it. Commits fail then by themselves, because no follower
//! acknowledges the records, but the offsets that it has are old. So a follower must have received a response of this broker recently. If none
//! has, the request waits for the next fetch. The followers of a healthy cluster fetch at least every `replica.fetch.wait.max.ms`, even if there
//! is nothing to fetch. So the check never fails there.

use super::GroupLog;
use crate::state::Broker;
use futures::future::select;
use klamm_partition::PartitionKey;
use klamm_types::{BrokerId, Str};
use std::{pin::pin, time::Duration};

/// The brokers that may have replaced a leader.
pub(super) struct Rivals {
    /// If one of them still follows, none has replaced the leader. `None` if that proves nothing.
    pub(super) followers: Option<Vec<BrokerId>>,
    /// The time without a sign of them after which one may lead.
    pub(super) silence_max: Duration,
}

/// Returns true if no other broker can lead the partition of a coordinator. If that is uncertain, waits for a fetch, at most for twice the time
/// within which a healthy follower fetches.
pub async fn confirm_leadership(broker: &Broker, log: &GroupLog) -> bool {
    let (world, began) = (&broker.node.world, broker.node.now());
    if !log.may_be_deposed(world.clock.now(), broker.session.has_expired(began)).await {
        return true;
    }
    let partition = PartitionKey { id: log.id.topic, name: Str::default(), partition: log.id.partition };
    let follower_requests = broker.fetches.sessions().follower_requests();
    loop {
        // before the check, so that no change in between is missed
        let follower_request = pin!(follower_requests.notified());
        let metadata_change = pin!(broker.metadata.changed());
        let now = broker.node.now();
        let Ok(Rivals { followers, silence_max }) = log.rivals(broker.session.has_expired(now)).await else {
            return false;
        };
        let is_followed = |followers: &[BrokerId]| {
            followers.is_empty()
                || broker.fetches.sessions().is_followed(followers, &partition, now, silence_max)
        };
        if followers.as_deref().is_some_and(is_followed) {
            return true;
        }
        let deadline = began.plus(2 * silence_max);
        if now >= deadline {
            tracing::debug!(partition = %log.id.partition, "offsets are not returned: another broker may coordinate the group");
            return false;
        }
        let change = select(follower_request, metadata_change);
        let _ = world.deadline(deadline, change).await; // the loop checks the time
    }
}
