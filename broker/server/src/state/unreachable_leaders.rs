//! Leaders to which this broker's connection has just failed, and which are not fenced in its metadata yet.
//!
//! A client whose leader dies asks another broker at once for the new leader. The active controller needs some milliseconds to fence
//! the dead process, or some hundred milliseconds if that process was the active controller. A client that gets the dead leader as
//! the answer may not ask again soon: librdkafka 2.15 accepts the answer, stops its fast queries, and asks again when its timer of
//! one second fires. So responses that name leaders wait until the dead leader is fenced.
//!
//! Metadata responses also contain a lost broker for a while after it is fenced. librdkafka removes a broker that the response does
//! not contain, and with it the leaders of the partitions that are just moving away from it, until the same timer fires again.

use crate::state::metadata_view::MetadataView;
use klamm_metadata::Image;
use klamm_types::{BrokerId, Mono};
use parking_lot::{Mutex, MutexGuard};
use std::{collections::BTreeMap, time::Duration};

/// A leader that is not fenced within this time is alive: only this broker cannot reach it.
const FENCED_WITHIN: Duration = Duration::from_secs(1);

/// Metadata responses contain an unreachable broker for this long. By then clients know the new leaders of its partitions, including
/// clients that asked before this broker noticed the failure.
const LISTED_FOR: Duration = Duration::from_secs(2);

/// The leaders that this broker cannot reach, with the time of the first failure.
#[derive(Default)]
pub struct UnreachableLeaders {
    first_failures: Mutex<BTreeMap<BrokerId, Mono>>,
}

impl UnreachableLeaders {
    /// The leaders whose connections have failed recently.
    #[must_use]
    pub fn recent(&self, now: Mono) -> Vec<BrokerId> {
        let failures = self.first_failures();
        failures.iter().filter(|(_, first)| now < first.plus(LISTED_FOR)).map(|(id, _)| *id).collect()
    }

    /// Adds a leader after a connection to it has failed.
    pub(crate) fn insert(&self, leader: BrokerId, now: Mono) {
        self.first_failures().entry(leader).or_insert(now);
    }

    /// Removes a leader after a connection to it has succeeded. Returns true if it was unreachable.
    pub(crate) fn remove(&self, leader: BrokerId) -> bool {
        self.first_failures().remove(&leader).is_some()
    }

    /// Waits while the metadata may contain leaders that are dead.
    pub async fn wait_until_fenced(&self, metadata: &MetadataView) {
        if let Some(deadline) = self.deadline(&metadata.image()) {
            metadata.wait_until(deadline, |image| self.deadline(image).is_none()).await;
        }
    }

    /// The time until which the image may contain a dead leader. `None` if it contains no unreachable leader.
    fn deadline(&self, image: &Image) -> Option<Mono> {
        let is_active = |id: &BrokerId| {
            image.broker(*id).is_some_and(|broker| !broker.fenced && !broker.in_controlled_shutdown)
        };
        let failures = self.first_failures();
        let active = failures.iter().filter(|(id, _)| is_active(id));
        active.map(|(_, first)| first.plus(FENCED_WITHIN)).max()
    }

    fn first_failures(&self) -> MutexGuard<'_, BTreeMap<BrokerId, Mono>> {
        self.first_failures.lock()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::state::samples::{ME, image};

    #[test]
    fn deadline_depends_on_unfenced_leaders_only() {
        let leaders = UnreachableLeaders::default();
        assert_eq!(leaders.deadline(&image()), None);
        leaders.insert(BrokerId(ME.0 + 1), Mono(5));
        assert_eq!(leaders.deadline(&image()), None, "the broker is not registered");
        leaders.insert(ME, Mono(7));
        assert_eq!(leaders.deadline(&image()), Some(Mono(7).plus(FENCED_WITHIN)));
        assert_eq!(leaders.deadline(&Image::default()), None);
    }
}
