//! The leader of the metadata quorum, as far as this node knows.

use klamm_quorum::Endpoint;
use klamm_types::{BrokerId, LeaderEpoch};
use parking_lot::{Mutex, MutexGuard};
use tokio::sync::Notify;

/// The leadership of the metadata quorum.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Leadership {
    pub epoch: LeaderEpoch,
    /// `None` while the leader is unknown.
    pub leader: Option<BrokerId>,
    /// The leader's controller listeners.
    pub endpoints: Vec<Endpoint>,
    /// True if this node is the active controller: it is the leader, and has applied all records that were committed before its epoch.
    pub active: bool,
}

/// The newest [`Leadership`], and the tasks that wait for a change.
#[derive(Default)]
pub(super) struct LeadershipView {
    now: Mutex<Leadership>,
    changed: Notify,
}

impl LeadershipView {
    fn lock(&self) -> MutexGuard<'_, Leadership> {
        self.now.lock()
    }

    pub fn get(&self) -> Leadership {
        self.lock().clone()
    }

    pub fn set(&self, leadership: Leadership) {
        let mut now = self.lock();
        if *now != leadership {
            *now = leadership;
            self.changed.notify_waiters();
        }
    }

    pub async fn changed_from(&self, seen: &Leadership) -> Leadership {
        loop {
            let mut changed = std::pin::pin!(self.changed.notified());
            changed.as_mut().enable(); // before the check, so that no change in between is missed
            let now = self.get();
            if now != *seen {
                return now;
            }
            changed.await;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn waiting_tasks_see_each_change() {
        let view = LeadershipView::default();
        let seen = view.get();
        let first = Leadership { epoch: LeaderEpoch(1), ..Leadership::default() };
        let (changed, ()) = tokio::join!(view.changed_from(&seen), async { view.set(first.clone()) });
        assert_eq!(changed, first);
        let second = Leadership { leader: Some(BrokerId(3)), ..first.clone() };
        view.set(second.clone());
        assert_eq!(view.changed_from(&first).await, second, "an earlier change is returned at once");
    }
}
