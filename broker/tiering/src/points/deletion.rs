//! The restore point before the deletion of a topic.

use crate::Host;
use std::time::Duration;

const WAIT_MAX: Duration = Duration::from_secs(3);
const CHECK: Duration = Duration::from_millis(10);

/// Lets the active controller wait until a restore point has all that is acknowledged now, but not beyond `patience`.
/// A backup that is behind anyway delays nothing.
pub async fn back_up_before_deletion(broker: &dyn Host, patience: Duration) {
    let bucket = broker.bucket();
    let began = broker.now();
    if bucket.status.point_at().is_none_or(|at| began.since(at) > 2 * bucket.tick + WAIT_MAX) {
        return;
    }

    let deadline = began.plus(patience.min(WAIT_MAX));
    while bucket.status.point_at() < Some(began)
        && bucket.board.last_entry().is_some()
        && broker.now() < deadline
    {
        bucket.board.urge();
        broker.world().sleep(CHECK).await;
    }
}
