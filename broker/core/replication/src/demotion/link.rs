//! Judges whether another broker can reach this one.

use super::probation::Probation;
use klamm_types::Mono;
use std::time::Duration;

/// Checks must fail for this long. A listener that is reopened, or one lost packet, is no failure of the link.
const FAILING_MIN: Duration = Duration::from_secs(1);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LinkState {
    Working,
    /// The peer should fetch from this broker, and does not.
    Silent,
    Cut,
    /// It works again, but not for long yet.
    OnProbation,
}

impl LinkState {
    #[must_use]
    pub fn is_suspect(self) -> bool {
        matches!(self, Self::Cut | Self::OnProbation)
    }
}

/// The result of asking a peer to connect to this broker.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LinkCheck {
    Connected,
    /// The peer says that it cannot, or it does not answer although it is known to run.
    Failed,
    /// Nothing shows that the peer runs. It may be paused or dead, which the controller decides.
    Unanswered,
}

/// The link from one unfenced broker. Its owner drops it when that broker is fenced.
#[derive(Clone, Copy, Debug, Default)]
pub struct LinkHealth {
    /// The last fetch, or the time since which one is expected. `None` while the peer need not fetch.
    heard_at: Option<Mono>,
    failing_since: Option<Mono>,
    /// Checks that have begun up to this time are outdated.
    discarded_at: Option<Mono>,
    is_cut: bool,
    probation: Probation,
}

impl LinkHealth {
    /// Says whether the peer is an in-sync follower of this broker.
    pub fn expect_fetches(&mut self, now: Mono, is_expected: bool) {
        self.heard_at = is_expected.then(|| self.heard_at.unwrap_or(now));
    }

    pub fn record_fetch(&mut self, now: Mono) {
        self.heard_at = self.heard_at.map(|_| now);
        self.discard_checks(now);
        self.is_cut = false;
    }

    /// Applies a check that has begun at `began`.
    pub fn record_check(&mut self, began: Mono, now: Mono, check: LinkCheck) {
        if Some(began) <= self.discarded_at {
            return;
        }

        match check {
            LinkCheck::Connected => {
                self.failing_since = None;
                self.is_cut = false;
            }
            LinkCheck::Failed => {
                self.is_cut |= now.since(*self.failing_since.get_or_insert(began)) >= FAILING_MIN
            }
            LinkCheck::Unanswered => self.failing_since = None,
        }

        if self.is_cut {
            self.probation.record_failure(now);
        }
    }

    /// Discards the failed and the running checks. A link that is cut stays so.
    pub fn discard_checks(&mut self, now: Mono) {
        self.discarded_at = Some(now);
        self.failing_since = None;
    }

    /// An idle follower fetches more often than once in `silence_max`.
    #[must_use]
    pub fn state(&self, now: Mono, silence_max: Duration) -> LinkState {
        let is_overdue = self.heard_at.is_some_and(|heard_at| now.since(heard_at) > silence_max);

        if self.is_cut {
            LinkState::Cut
        } else if self.probation.is_running(now) {
            LinkState::OnProbation
        } else if is_overdue || self.failing_since.is_some() {
            LinkState::Silent
        } else {
            LinkState::Working
        }
    }
}
