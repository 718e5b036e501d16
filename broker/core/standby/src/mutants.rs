//! The seeded bugs of this crate.

klamm_types::mutants! {
    /// A standby continues a copy without comparing its end with the source's log.
    FollowDivergedSource,
    /// A standby commits group offsets before it has the records that were written before them.
    CommitOffsetsBeforeRecords,
    /// A standby deletes records as soon as the source has, before it has the output that was made of them.
    FollowLogStartAtOnce,
    /// A standby takes offsets that the source has deleted before they were copied for copied records.
    PassBarrierOverGap,
    /// A rejoin cuts a topic before its records are saved.
    CutBeforeSaving,
    /// A rejoin keeps the group offsets that were committed in its own cluster.
    KeepOwnOffsets,
}
