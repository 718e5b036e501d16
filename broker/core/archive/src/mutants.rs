//! The seeded bugs of this crate.

klamm_types::mutants! {
    /// The repair of a lost object removes the later objects from the head.
    RepairDropsLaterRecords,
    /// A journal object is deleted before the heads have its records.
    DeleteJournalEarly,
    /// A restore keeps the offsets of groups that are beyond the restored records.
    KeepOffsetsBeyondRestore,
    /// Uploaded records lack their aborted transactions.
    ArchiveWithoutAborted,
    /// A restore point samples the offsets of groups after the records.
    SampleOffsetsLast,
    /// A partition that stays late loses its last mark.
    ForgetLateMarks,
    /// A restore point counts as exact although a commit has reached only some of its partitions.
    IgnoreUnconfirmedCommits,
    /// The history gives up a restore point that is held.
    IgnoreHolds,
    /// Objects that have left a head are deleted although a restore point needs them.
    DeleteWithinHistory,
    /// A cluster writes to a bucket whose last entry has the seal of another one.
    IgnoreForeignSeal,
}
