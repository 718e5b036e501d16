//! The seeded bugs of this crate.

klamm_types::mutants! {
    /// With `klamm.durability=fsync`, records count as replicated before they are synced.
    CountUnsyncedRecords,
    /// A log counts as synced as soon as it is opened.
    AssumeOpenedLogIsSynced,
    /// A follower truncates to its high watermark in place of the end of the common epoch (KIP-101).
    TruncateToHighWatermark,
    /// High watermarks are not read back after a restart, and followers truncate to them (KAFKA-1647).
    ForgetHighWatermarks,
    /// The leader does not compare epochs with a follower that fetches (KIP-279, KIP-320).
    SkipDivergenceCheck,
    /// The high watermark advances with fewer in-sync replicas than `min.insync.replicas` (KIP-966).
    AdvanceHighWatermarkBelowMinIsr,
    /// The leader acknowledges records that only it has.
    AcknowledgeBeforeReplication,
    /// A follower truncates to the offset in the leader's answer, and keeps an epoch that the leader does not have
    /// (KIP-279).
    TruncateToLeaderEpochEnd,
    /// A coordinator that may have been replaced answers from its old log.
    ServeGroupsWhenDeposed,
    /// A coordinator answers while it hands its partition over.
    ServeGroupsDuringHandOver,
    /// A follower keeps records below the leader's log start that a former leader had truncated.
    KeepIncomparableLog,
    /// The ISR accepts a replica of a previous broker epoch (KIP-841, KIP-903).
    IgnoreBrokerEpoch,
    /// A follower joins the ISR before its log reaches the start of the leader's epoch.
    JoinIsrBeforeEpochStart,
    /// The high watermark ignores replicas that are being added to the ISR.
    HighWatermarkOverCommittedIsr,
    /// A follower that resets its log keeps the synced end of the old one.
    KeepSyncedEndOnReset,
    /// A replica joins the ISR while its log still has records that were deleted.
    JoinIsrWithDeletedRecords,
    /// A leader without disk space keeps its partitions.
    LeadWithoutSpace,
    /// A broker does not notice that a probe of its disk never ends.
    IgnoreHangingDisk,
    /// A broker does not notice that its disk is slow.
    IgnoreSlowDisk,
    /// A slow disk is demoted although those of the other brokers are as slow.
    DemoteWithoutComparison,
    /// The time in which a process stood still counts as the latency of its disk.
    BlameDiskForPause,
    /// A replica stays out of the ISR although its disk works again.
    StayOutOnProbation,
    /// A leader that no follower can reach keeps its partitions.
    LeadWhileUnreachable,
    /// The high watermark waits for a follower that the controller has removed from the ISR.
    WaitForWithdrawnFollower,
}
