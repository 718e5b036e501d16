//! Seeded bugs. They prove that the tests of the tasks' loops find bugs of their kind. Only these tests have them.

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Bug {
    /// A sink commits what the task has taken, without asking what it has stored.
    CommitHeldRecords,
    /// A sink passes a bad record before its dead letter is acknowledged.
    SkipFlushOfDeadLetters,
    /// The consumer takes the records of a new leader without asking where the old one's end.
    TrustNewEpoch,
    /// The consumer takes an offset of an earlier topic for one of the present topic.
    IgnoreTopicId,
    /// A source stores its offsets before the records are acknowledged.
    StoreBeforeAcknowledgement,
    /// A resync deletes the rows that it has locked without reading the topic once more.
    DeleteWithoutLastLook,
    /// A resync takes a record that the sink has not committed for one that has its row.
    LookUpUncommittedOnce,
    /// A resync trusts a snapshot of which records have expired.
    IgnoreExpiry,
    /// A resync takes each row of a copy for one of its source.
    ClaimAllRows,
    /// Verify reports a row that has changed since it was read.
    BlameChangedRow,
    /// A repair commits its rows without reading the topic once more.
    WriteWithoutLastLook,
    /// A repair begins while the source still has records from before its cause.
    RepairBeforeOlderRecords,
    /// A comparison looks for extra rows also in the ranges that it has only hashed.
    SweepHashedRanges,
    /// A repair keeps the claim of a row that somebody else has deleted from the copy.
    KeepOrphanedClaims,
}

#[cfg(test)]
thread_local! {
    pub static ACTIVE: std::cell::Cell<Option<Bug>> = const { std::cell::Cell::new(None) };
}

impl Bug {
    #[cfg(test)]
    pub fn is_active(self) -> bool {
        ACTIVE.get() == Some(self)
    }

    #[cfg(not(test))]
    pub fn is_active(self) -> bool {
        false
    }
}
