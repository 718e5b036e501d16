//! The seeded bugs of this crate.

klamm_types::mutants! {
    /// A start deletes a log that somebody has put back after the deletion of its topic.
    RepeatAppliedDeletion,
    /// The controller fences a broker at the end of its lease instead of its session.
    FenceAtEndOfLease,
    /// A leader that has missed its hand-over gets new leases before it has read of its successor.
    LeaseAfterMissedHandOver,
    /// Without a lease, `acks=1` waits for the followers until a controller is back.
    AwaitLeaseForEver,
    /// The controller takes every shutdown for a clean one, and elects a replica that lost records with its power
    /// (KIP-966).
    AssumeCleanShutdown,
    /// Replicas enter the ELR although the ISR was still large enough when they left it (KIP-966).
    AddAllLeaversToElr,
    /// A broker that comes back with an empty volume stays in the ISR and the ELR.
    ElectEmptyReplica,
    /// A step before the fence leaves partitions without a leader. Only the end of a fence would elect one.
    LeaveLeaderlessBeforeFence,
    /// The controller unfences a broker that has not yet read that it was fenced.
    UnfenceUnawareBroker,
    /// The controller extends the session of a broker whose fencing waits for its commit.
    ExtendSessionDuringFence,
    /// The ISR accepts a replica of a previous broker epoch (KIP-841, KIP-903).
    IgnoreBrokerEpoch,
    /// A broker's session ignores slow links, and the time for which the controller holds its heartbeat.
    FixedSessions,
    /// A node loses its vote for good if it stops between the removal of its old disk and the addition of the new one.
    ForgetReservedVote,
    /// The controller grants a restart ticket although partitions or the quorum need the broker.
    GrantUnsafeTicket,
    /// A standby gives its producers the ids that mirrored batches have too.
    ReuseMirroredProducerIds,
}
