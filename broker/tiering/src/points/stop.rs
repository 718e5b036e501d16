//! The last restore point of a broker that stops.

use super::{STEP_MAX, commits};
use crate::Host;
use klamm_metadata::decide::{BucketClaim, History, Origin};
use klamm_types::Mono;
use klamm_world::BoxFuture;
use std::{collections::BTreeSet, time::Duration};

/// Docker kills a container ten seconds after the signal.
const STOP_MAX: Duration = Duration::from_secs(7);
const CHECK: Duration = Duration::from_millis(10);

/// Waits until the backup has all that this broker has acknowledged. `drain` stops the appends of the last broker of a
/// cluster. The partitions of other brokers get new leaders, which go on with the backup.
pub async fn complete_backup(broker: &dyn Host, drain: Option<BoxFuture<'_, ()>>) {
    let bucket = broker.bucket();
    if !bucket.limits.has_backup || bucket.status.is_unclaimed() || BucketClaim::of(&broker.image()).is_none()
    {
        return;
    }

    let deadline = broker.now().plus(STOP_MAX);
    if let Some(drain) = drain {
        // markers are appends too
        bucket.commits.stop_until(deadline);
        let quiet = async {
            commits::settle(broker, &mut BTreeSet::new()).await;
            drain.await;
        };
        let _ = broker.world().deadline(broker.now().plus(STEP_MAX), quiet).await;
    }

    let began = bucket.status.begin_stop();
    bucket.requests.flush();
    while bucket.status.lacks_last_point() && broker.now() < deadline && !bucket.status.is_unclaimed() {
        let is_restoring =
            Origin::of_cluster(&broker.image()).is_some() && broker.now().since(began) >= STEP_MAX;
        if is_restoring || !can_take_point(broker) && bucket.status.records_at() >= Some(began) {
            break;
        }
        broker.world().sleep(CHECK).await;
    }

    bucket.commits.stop_until(Mono(0));
    if bucket.status.end_stop() && History::of(&broker.image()).is_some() {
        tracing::warn!(
            target: "klamm_server::bucket::points",
            "the broker stops without a last restore point: that needs the bucket, a controller and all leaders, \
             and waits for restores"
        );
    }
}

fn can_take_point(broker: &dyn Host) -> bool {
    let image = broker.image();
    let has_leaders =
        image.topics().flat_map(|topic| &topic.partitions).all(|partition| partition.has_leader());
    has_leaders && History::is_possible(&image) && broker.controller().leadership().leader.is_some()
}
