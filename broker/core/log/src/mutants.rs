//! The seeded bugs of this crate.

klamm_types::mutants! {
    /// Compaction removes batches without records, and with them leader epochs and sequence numbers.
    RemoveEmptyBatches,
    /// A leader appends a transactional batch although a marker came after the coordinator's answer.
    IgnoreTransactionGuard,
    /// Compaction ignores `delete.retention.ms`, so that lagging replicas miss tombstones.
    RemoveTombstonesAtOnce,
    /// Compaction removes tombstones and markers after `delete.retention.ms`, whatever the other replicas have.
    RemoveByTimeAlone,
    /// Compaction removes tombstones and markers that the bucket does not have yet.
    RemoveBeforeBackup,
    /// A leader appends the second batch of a new producer although it has not got the first one (KAFKA-15591).
    AcceptAnyFirstSequence,
    /// A leader returns OUT_OF_ORDER_SEQUENCE_NUMBER for a batch that has only overtaken another one.
    FailOvertakingBatch,
    /// A follower appends fetched batches whose offsets the next batch contradicts.
    TrustFetchedOffsets,
    /// A broker deletes by its own clock, whatever the other clocks say.
    ExpireByOwnClock,
    /// A broker takes timestamps from its own clock, whatever the other clocks say.
    StampByOwnClock,
    /// A broker refuses records and deletes by the clocks of the majority, whatever its own clock says.
    OutvoteOwnClock,
}
