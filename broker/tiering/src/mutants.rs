//! The seeded bugs of this crate.

pub(crate) use klamm_partition::mutants::ArchiveUncommitted;

klamm_types::mutants! {
    /// The scrub takes an object for intact if the listing has it.
    ScrubOnlyLists,
    /// A leader that has lost its log copies the objects of its partition, but not the journal.
    RecoverWithoutJournal,
    /// The journal takes compacted records whose tombstones have not waited for the bucket.
    JournalWithoutTombstones,
    /// A leader replaces the head of a partition although a later leader has claimed it.
    IgnoreLaterClaim,
    /// A broker counts a journal object as stored although its upload has failed.
    CountFailedJournal,
    /// A restore point is sampled while markers of commits are on their way.
    SampleDuringCommits,
    /// A leader deletes objects that the earlier mark of its late partition names.
    DeleteBehindLateMark,
    /// The history gives up a restore point from which a kept one borrows records.
    ForgetLoans,
    /// The history gives up a restore point from which a deleted topic borrows records.
    ForgetLoansOfDeletedTopic,
    /// A restored cluster takes restore points that do not lead to the bucket of its source.
    ForgetParentBucket,
    /// A restore gives up the records that its source has deleted, and tells nobody.
    HideRestoreLoss,
    /// Brokers that stop together acknowledge records after their last restore point.
    AppendAfterLastPoint,
    /// A leader whose head is lost or older gives up the records that are only in the bucket.
    GiveUpUnnamedRecords,
    /// The objects that were uploaded beside a failed one count, although they come after it.
    CountObjectsAfterFailure,
}
