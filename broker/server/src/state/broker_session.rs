//! The registration of this broker with the active controller, its session and its lease.

use crate::mutants;
use arc_swap::ArcSwap;
use klamm_metadata::{isolation::Contact, lease::Standing};
use klamm_types::{BrokerEpoch, Mono};
use std::sync::{
    Arc,
    atomic::{AtomicBool, AtomicI64, AtomicU64, Ordering},
};
use tokio::sync::{Notify, futures::OwnedNotified};

/// The epoch of the broker's registration, and the end of its session.
pub struct BrokerSession {
    /// −1 while the broker is not registered.
    epoch: AtomicI64,
    /// In nanoseconds of the monotonic clock.
    end: AtomicU64,
    lease_end: AtomicU64,
    is_revoked: AtomicBool,
    /// Another node has said so, or has named a successor, since the last extension.
    is_fenced: AtomicBool,
    changes: Arc<Notify>,
    contact: ArcSwap<Contact>,
    /// Each request waits for one of them. There are several, so that not all cores share one lock.
    isolations: [Arc<Notify>; 32],
}

impl Default for BrokerSession {
    fn default() -> Self {
        Self {
            epoch: AtomicI64::new(-1),
            end: AtomicU64::new(0),
            is_revoked: AtomicBool::new(false),
            lease_end: AtomicU64::new(0),
            is_fenced: AtomicBool::new(false),
            changes: Arc::default(),
            contact: ArcSwap::default(),
            isolations: Default::default(),
        }
    }
}

impl BrokerSession {
    /// The broker epoch. `None` while the broker is not registered.
    #[must_use]
    pub fn epoch(&self) -> Option<BrokerEpoch> {
        Some(BrokerEpoch(self.epoch.load(Ordering::Relaxed))).filter(|epoch| epoch.0 >= 0)
    }

    /// Sets the broker epoch.
    pub fn set_epoch(&self, epoch: Option<BrokerEpoch>) {
        self.epoch.store(epoch.map_or(-1, |epoch| epoch.0), Ordering::Relaxed);
    }

    /// Extends the session after the active controller has answered a heartbeat. Until its end the controller does not fence this
    /// broker for missing heartbeats.
    pub(crate) fn extend(&self, end: Mono, lease_end: Option<Mono>) {
        debug_assert!(lease_end <= Some(end), "a lease outlasts its session");

        self.end.store(end.0, Ordering::Relaxed);
        if let Some(lease_end) = lease_end {
            self.lease_end.store(lease_end.0, Ordering::Relaxed);
            self.is_revoked.store(false, Ordering::Relaxed);
        }
        self.is_fenced.store(false, Ordering::Relaxed);
        self.changes.notify_waiters();
    }

    pub(crate) fn lease_end(&self) -> Mono {
        Mono(self.lease_end.load(Ordering::Relaxed))
    }

    /// Returns true if the active controller cannot have replaced this broker without its knowledge.
    pub(crate) fn has_lease(&self, now: Mono) -> bool {
        now < self.lease_end() && !self.is_revoked.load(Ordering::Relaxed)
    }

    pub(crate) fn standing(&self, now: Mono) -> Standing {
        if self.has_lease(now) {
            Standing::Leased(self.lease_end())
        } else if self.is_fenced.load(Ordering::Relaxed) {
            Standing::Fenced
        } else {
            Standing::Unknown
        }
    }

    pub(crate) fn note_fencing(&self) {
        self.is_fenced.store(true, Ordering::Relaxed);
    }

    pub(crate) fn contact(&self) -> Contact {
        **self.contact.load()
    }

    /// Returns the previous contact.
    pub(crate) fn replace_contact(&self, contact: Contact) -> Contact {
        let before = *self.contact.swap(Arc::new(contact));
        if contact == Contact::Isolated && before != contact {
            self.isolations.iter().for_each(|one| one.notify_waiters());
        }

        before
    }

    /// Completes when the broker becomes isolated after this call. `client_port` only spreads the connections.
    pub(crate) fn next_isolation(&self, client_port: u16) -> OwnedNotified {
        // Linux gives outgoing connections even ports.
        let index = usize::from(client_port / 2) % self.isolations.len();
        Arc::clone(&self.isolations[index]).notified_owned()
    }

    /// The end of the session by the last heartbeat that was answered.
    pub(crate) fn end(&self) -> Mono {
        Mono(self.end.load(Ordering::Relaxed))
    }

    /// Stops counting on session and lease until the next lease. The controller does not wait for its end if it takes
    /// this broker for dead, which it can as soon as it has no connection with heartbeats.
    pub(crate) fn revoke(&self) {
        self.is_revoked.store(!mutants::TrustBrokenSession.active(), Ordering::Relaxed);
        self.changes.notify_waiters();
    }

    /// Completes at the first extension or revocation after this call.
    pub(crate) fn next_change(&self) -> OwnedNotified {
        Arc::clone(&self.changes).notified_owned()
    }

    /// Returns true if the session is over or revoked. The active controller may have fenced this broker.
    #[must_use]
    pub fn has_expired(&self, now: Mono) -> bool {
        now > self.end() || self.is_revoked.load(Ordering::Relaxed)
    }
}
