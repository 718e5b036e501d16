//! The seeded bugs of this crate.

klamm_types::mutants! {
    /// A hand-over does not allow for the replication bucket: the leader goes on pacing and uploading.
    PaceHandOver,
    /// A planned election chooses a paused replica, which lacks the last records.
    MoveToSilentReplica,
    /// A leader without a controller listener is replaced without a hand-over.
    SkipHandOverOrders,
    /// A new active controller fences brokers that are no voters while they still search for it.
    FenceSearchingObservers,
    /// Control records alone do not advance the committed metadata offset, so that a fenced broker stays fenced.
    IgnoreControlOnlyProgress,
    /// A connection to a node of the quorum is given up if it is not open within the fetch timeout.
    ConnectWithinDeadline,
    /// The limits of a hand-over ignore slow links and slow disks.
    FixedHandOverLimits,
    /// A voter replaces its damaged metadata log by the leader's snapshot alone, and so forgets committed records.
    CopyShortMetadataLog,
    /// The active controller does not renew hand-overs, so that a leader resumes during a slow election.
    SkipHandOverRenewal,
    /// A new active controller does not continue the steps that follow a decision of the former one.
    AbandonInheritedSteps,
}
