//! Roles of a node in the quorum, and timeouts.

use crate::{Leader, ReplicaKey};
use klamm_types::Mono;
use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

/// Role of this node. A node that is no voter is an observer, with the role `Unattached` or `Follower`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Role {
    /// No known leader. The state may contain a vote.
    Unattached,
    /// Sends pre-votes (KIP-996).
    Prospective(Campaign),
    /// Sends votes.
    Candidate(Campaign),
    Leader(Leader),
    /// Follows the leader in its state.
    Follower,
    /// Former leader that lets others win the next election.
    Resigned,
}

/// Responses to the votes or pre-votes of a candidate.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Campaign {
    pub granted: BTreeSet<ReplicaKey>,
    pub rejected: BTreeSet<ReplicaKey>,
    /// Voters whose request failed, with the time of the next attempt.
    pub(crate) again: BTreeMap<ReplicaKey, Mono>,
    /// Voters whose address refuses connections. They grant no vote until their process restarts.
    pub(crate) dead: BTreeSet<ReplicaKey>,
    /// A majority has rejected. The next attempt starts after a backoff.
    pub(crate) lost: bool,
}

/// Timeouts, with the names of their settings `controller.quorum.…`. Delays and failed elections lengthen the first three.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Timeouts {
    /// `election.timeout.ms`: minimum time that a voter without a leader waits before an election, and that a candidate waits
    /// for votes.
    pub election: Duration,
    /// `fetch.timeout.ms`: time without a response of the leader after which a voter starts an election. A leader without
    /// fetches of a majority resigns after one and a half times that.
    pub fetch: Duration,
    /// `election.backoff.max.ms`: largest random backoff after a lost election.
    pub backoff_max: Duration,
    /// `retry.backoff.ms`: time before a failed request is repeated.
    pub retry: Duration,
    /// Longest time for which the leader holds a fetch without new records.
    pub fetch_wait: Duration,
}

impl Timeouts {
    /// Upper limit of `fetch_wait`, as in Kafka.
    const FETCH_WAIT_MAX: Duration = Duration::from_millis(500);

    /// `fetch_wait` is a third of the fetch timeout, so that one lost response does not cause an election.
    #[must_use]
    pub fn new(election: Duration, fetch: Duration, backoff_max: Duration, retry: Duration) -> Self {
        let fetch_wait = (fetch / 3).min(Self::FETCH_WAIT_MAX);
        Self { election, fetch, backoff_max, retry, fetch_wait }
    }

    /// Time without fetches of a majority after which a leader resigns (KIP-595).
    #[must_use]
    pub fn check_quorum(&self) -> Duration {
        self.fetch * 3 / 2
    }

    /// Interval of BeginQuorumEpoch requests to voters that do not fetch.
    #[must_use]
    pub fn begin_epoch(&self) -> Duration {
        self.fetch / 2
    }
}
