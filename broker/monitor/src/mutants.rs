//! The seeded bugs of this crate.

klamm_types::mutants! {
    /// The health checks take a broker for reachable because it is not fenced.
    TrustUnfencedPeers,
    /// The health checks report a lost quorum as soon as it has no leader.
    TakeElectionForOutage,
    /// Events stay in the timeline of the controller that has recorded them.
    KeepEventsLocal,
}
