//! The last restore point of a broker that stops.

use super::STEP_MAX;
use crate::{Host, leaders::led_logs, mutants};
use klamm_metadata::decide::{BucketClaim, History};
use klamm_types::Mono;
use std::time::Duration;

/// Docker kills a container ten seconds after the signal.
const STOP_MAX: Duration = Duration::from_secs(7);
const CHECK: Duration = Duration::from_millis(10);

/// Waits until the backup has all that this broker has acknowledged. If all brokers stop, the round ends their appends.
/// Otherwise the partitions get new leaders, which go on with the backup.
pub async fn complete_backup(broker: &dyn Host) {
    let bucket = broker.bucket();
    if !bucket.limits.has_backup || bucket.status.is_unclaimed() || BucketClaim::of(&broker.image()).is_none()
    {
        return;
    }

    let deadline = broker.now().plus(STOP_MAX);
    let is_last = broker.image().brokers().all(|one| one.id == broker.id() || !one.is_active());
    if is_last && !has_controller(broker) {
        close(broker).await; // for a partial restore
    }

    let began = bucket.status.begin_stop();
    bucket.requests.flush();
    while bucket.status.lacks_last_point() && broker.now() < deadline && !bucket.status.is_unclaimed() {
        if !has_controller(broker) && bucket.status.records_at() >= Some(began) {
            break;
        }
        broker.world().sleep(CHECK).await;
    }

    bucket.commits.stop_until(Mono(0));
    if bucket.status.end_stop() && History::of(&broker.image()).is_some() {
        tracing::warn!(
            target: "klamm_server::bucket::points",
            "the broker stops without a last restore point: that needs the bucket and a controller, \
             and waits for uploads"
        );
    }
}

/// Ends the appends of this process, and waits until the followers have the last ones.
pub(super) async fn close(broker: &dyn Host) {
    if mutants::AppendAfterLastPoint.active() {
        return;
    }
    broker.bucket().commits.stop_until(broker.now().plus(STOP_MAX));
    for shard in broker.shards().all() {
        shard.tell(|shard| shard.close()).await;
    }

    // a partition with too few replicas in sync never commits them
    let deadline = broker.now().plus(broker.controller().stretch(STEP_MAX) / 2);
    while broker.now() < deadline && led_logs(broker).await.iter().any(|log| log.committed < log.end) {
        broker.world().sleep(CHECK).await;
    }
}

/// Only the active controller takes a restore point.
fn has_controller(broker: &dyn Host) -> bool {
    broker.controller().leadership().leader.is_some()
}
