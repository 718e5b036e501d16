//! The restore point before the deletion of a topic.

use super::Taken;
use crate::{Bucket, Host};
use klamm_archive::Delay;
use klamm_metadata::decide::is_excluded_from_backup;
use klamm_types::{Str, TopicId};
use std::{collections::BTreeSet, time::Duration};

const WAIT_MAX: Duration = Duration::from_secs(3);
/// The timeout of a request can be 0, and its client still waits for the response.
const WAIT_MIN: Duration = Duration::from_millis(1500);
const CHECK: Duration = Duration::from_millis(10);

impl Bucket {
    /// The newest point of a working backup is never older.
    pub(crate) fn usual_age_max(&self) -> Duration {
        2 * self.tick + WAIT_MAX
    }
}

fn delays(taken: &Taken, topics: &BTreeSet<TopicId>) -> Vec<Delay> {
    taken.late.iter().filter(|(id, _)| topics.contains(&id.topic)).map(|(_, delay)| *delay).collect()
}

/// Lets the active controller wait until a restore point has all that `topics` have acknowledged by now, but not beyond
/// `patience`. Returns the topics for which one has. A backup that is behind anyway delays nothing. That of a node that
/// has just started is not behind yet.
pub async fn back_up_before_deletion(
    broker: &dyn Host,
    topics: &[Str],
    patience: Duration,
) -> BTreeSet<TopicId> {
    let bucket = broker.bucket();
    let began = broker.now();
    let mut backed_up = BTreeSet::new();
    if !bucket.has_backup() {
        return backed_up;
    }

    let image = broker.image();
    let mut lacking: BTreeSet<_> = topics.iter().filter_map(|name| Some(image.topic(name)?.id)).collect();

    let point_at = bucket.board.last_taken().map(|taken| taken.began).or(bucket.status.any_point_at());
    let age = began.since(point_at.unwrap_or(bucket.status.started));
    let deadline =
        if age > bucket.usual_age_max() { began } else { began.plus(patience.clamp(WAIT_MIN, WAIT_MAX)) };
    bucket.board.hurry_until(deadline);

    while broker.controller().leadership().active {
        let taken = bucket.board.last_taken().filter(|taken| taken.began >= began);
        if let Some(taken) = &taken {
            let late: BTreeSet<_> = taken.late.keys().map(|id| id.topic).collect();
            backed_up.extend(lacking.difference(&late).copied());
            lacking.retain(|id| late.contains(id));
        }
        if lacking.is_empty() {
            break;
        }

        let delays = taken.map(|taken| delays(&taken, &lacking));
        let is_futile = delays.is_some_and(|delays| delays.iter().all(|delay| *delay == Delay::Offline));
        if is_futile || broker.now() >= deadline {
            let backup_age = age + broker.now().since(began);
            for topic in lacking.iter().filter_map(|id| Some(&image.topic_by_id(*id)?.name)) {
                tracing::warn!(%topic, ?backup_age, "a topic is deleted, and the backup may lack its last records");
            }
            break;
        }

        bucket.board.urge();
        broker.world().sleep(CHECK).await;
    }

    backed_up.retain(|id| {
        image.topic_by_id(*id).is_some_and(|topic| !is_excluded_from_backup(&image, &topic.name))
    });
    backed_up
}
