//! Seeded bugs. They prove that the simulation and the tests of the pure crates find bugs of their kind. Only builds with debug
//! assertions contain them, and only threads or processes that enable one are affected.

use std::{cell::Cell, sync::OnceLock};

/// Defines the mutants, and the list of all of them.
macro_rules! mutants {
    ($($(#[$doc:meta])* $name:ident,)*) => {
        /// A seeded bug, named for the fault that it causes.
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        pub enum Mutant {
            $($(#[$doc])* $name,)*
        }

        impl Mutant {
            /// All mutants.
            pub const ALL: &[Mutant] = &[$(Mutant::$name,)*];
        }
    };
}

mutants! {
    /// The leader acknowledges a batch before it has appended it.
    AcknowledgeBeforeAppend,
    /// Recovery skips the producer state, so that a retried batch is appended twice.
    ForgetProducerState,
    /// The writer of the schema registry decides before it has read the whole log, and gives an id twice.
    DecideSchemaWhileBehind,
    /// A node of the schema registry says "not found" without asking the leader.
    DenySchemaWhileBehind,
    /// Recovery keeps a batch of which only a part was written.
    KeepTornTail,
    /// Recovery accepts batches whose checksum is wrong.
    SkipCrcInRecovery,
    /// The recovery point moves before the log was synced.
    RecoveryPointBeforeSync,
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
    /// The controller takes every shutdown for a clean one, and elects a replica that lost records with its power (KIP-966).
    AssumeCleanShutdown,
    /// Replicas enter the ELR although the ISR was still large enough when they left it (KIP-966).
    AddAllLeaversToElr,
    /// The high watermark advances with fewer in-sync replicas than `min.insync.replicas` (KIP-966).
    AdvanceHighWatermarkBelowMinIsr,
    /// A broker that comes back with an empty volume stays in the ISR and the ELR.
    ElectEmptyReplica,
    /// The group coordinator answers before it has loaded its partition.
    ServeGroupsWhileLoading,
    /// A new transaction coordinator completes prepared transactions without sending their markers.
    ForgetPreparedTransactions,
    /// The transaction coordinator answers and sends markers before its record is committed.
    AnswerBeforeTransactionIsStored,
    /// The transaction coordinator never aborts a transaction that has timed out.
    IgnoreTransactionTimeout,
    /// The leader of the first partition of a user's topic writes each marker as an abort.
    AbortInFirstPartition,
    /// A new leader of a share partition takes the stored acknowledgements for released records.
    ForgetStoredAcknowledgements,
    /// A member of a consumer group gets a partition that its former owner has not released yet (KIP-848).
    AssignUnreleasedPartitions,
    /// The leader acknowledges records that only it has.
    AcknowledgeBeforeReplication,
    /// A voter grants its vote to a candidate whose log is behind its own.
    VoteForShorterLog,
    /// A leader commits records of earlier epochs by counting replicas (Raft, figure 8).
    CommitOlderEpochByCount,
    /// A restarted broker leads partitions that were assigned to its previous broker epoch.
    LeadWithOldBrokerEpoch,
    /// An observer that looks for the leader retries the first bootstrap address only, which may be its own.
    RetryFirstAddressOnly,
    /// A follower serves consumers records that are not committed (KIP-392).
    ServeUncommittedFromFollower,
    /// A controller without followers goes on answering heartbeats.
    AnswerHeartbeatsWhenDeposed,
    /// Metadata records are written in versions beyond the finalized feature levels.
    IgnoreFinalizedLevels,
    /// A follower truncates to the offset in the leader's answer, and keeps an epoch that the leader does not have (KIP-279).
    TruncateToLeaderEpochEnd,
    /// The marker of a clean shutdown survives the start, and the recovery point is ignored (KAFKA-10471).
    KeepCleanShutdownMarker,
    /// A broker reports a clean shutdown although its last flush has not ended.
    StopDuringFlush,
    /// A step before the fence leaves partitions without a leader. Only the end of a fence would elect one.
    LeaveLeaderlessBeforeFence,
    /// A follower keeps records that its leader has deleted.
    IgnoreLeaderLogStart,
    /// A follower cannot begin its log at an offset within a batch.
    RefuseStartWithinBatch,
    /// A partition that has a log in two directories opens the older one.
    OpenOlderOfTwoLogs,
    /// A jump of the wall clock expires producer ids.
    ExpireProducersByWallClock,
    /// The controller unfences a broker that has not yet read that it was fenced.
    UnfenceUnawareBroker,
    /// A coordinator that may have been replaced answers from its old log.
    ServeGroupsWhenDeposed,
    /// A coordinator answers while it hands its partition over.
    ServeGroupsDuringHandOver,
    /// Control records alone do not advance the committed metadata offset, so that a fenced broker stays fenced.
    IgnoreControlOnlyProgress,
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
    /// The timers of the quorum ignore slow links, slow disks and failed elections.
    FixedQuorumTimeouts,
    /// A connection to a node of the quorum is given up if it is not open within the fetch timeout.
    ConnectWithinDeadline,
    /// A broker's session ignores slow links, and the time for which the controller holds its heartbeat.
    FixedSessions,
    /// The limits of a hand-over ignore slow links and slow disks.
    FixedHandOverLimits,
    /// The leader of a share partition confirms an acknowledgement before the share coordinator has stored it.
    ConfirmUnstoredAcknowledgement,
    /// The start offset that a share partition stores passes records that are only acquired.
    StoreStartPastLocks,
    /// The share coordinator accepts writes of a former leader of the partition.
    AcceptFormerShareLeader,
    /// A voter forgets its vote and votes twice in an epoch.
    ForgetVote,
    /// The leader accepts a change of voters while another is not committed (KIP-853).
    ConcurrentVoterChanges,
    /// A new leader of static voters writes them to the log, without their directory ids.
    LogStaticVoters,
    /// The recovery point stays beyond the end of a truncated log.
    KeepRecoveryPointOnTruncate,
    /// Recovery keeps producer state of records that the log no longer has.
    KeepTruncatedProducers,
    /// The group coordinator serves offsets that it has loaded but that are not yet committed.
    ServeUncommittedGroups,
    /// Compaction covers records above the high watermark, which may be truncated later.
    CompactUncommitted,
    /// Compaction removes records although a power loss may still remove those that replace them.
    CompactUnflushed,
    /// Compaction removes batches without records, and with them leader epochs and sequence numbers.
    RemoveEmptyBatches,
    /// A leader appends a transactional batch although a marker came after the coordinator's answer.
    IgnoreTransactionGuard,
    /// A coordinator answers a repeated EndTxn of the old protocol without an append.
    RepeatEndFromMemory,
    /// A leader appends transactional batches of old clients without asking the coordinator (KIP-890).
    SkipTransactionVerification,
    /// A fetch lacks the aborted transactions whose marker is in a later segment.
    AbortedInOneSegment,
    /// Recovery takes each marker for a commit.
    ForgetAbortsInRecovery,
    /// The last stable offset ignores open transactions.
    ReadOpenTransactions,
    /// A leader answers WriteTxnMarkers before its followers have the marker.
    AcknowledgeUncommittedMarker,
    /// A leader aborts old transactions without asking the coordinators.
    AbortLiveTransactions,
    /// A leader never ends a transaction that no coordinator knows.
    KeepOrphans,
    /// The leader of a partition of `__consumer_offsets` writes each marker as a commit.
    CommitAbortedOffsets,
    /// Compaction ignores `delete.retention.ms`, so that lagging replicas miss tombstones.
    RemoveTombstonesAtOnce,
    /// Compaction removes tombstones and markers after `delete.retention.ms`, whatever the other replicas have.
    RemoveByTimeAlone,
    /// Compaction removes tombstones and markers that the bucket does not have yet.
    RemoveBeforeBackup,
    /// The journal takes compacted records whose tombstones have not waited for the bucket.
    JournalWithoutTombstones,
    /// A leader without disk space keeps its partitions.
    LeadWithoutSpace,
    /// A follower of an internal topic does not report that even the reserve of its disk is used up.
    FollowWithoutReserve,
    /// Coordinators use up the space that the metadata log needs.
    CommitIntoLastReserve,
    /// A broker that has no space for new metadata goes on sending heartbeats.
    BeatWithoutMetadata,
    /// Such a broker goes on answering clients from its last metadata.
    ServeWithoutMetadata,
    /// Such a broker sends its clients away when its session ends, also if no other broker has taken over.
    TakeExpiryForFencing,
    /// A replica reports its high watermark as the end of its compacted part.
    ReportCopiedAsCompacted,
    /// A replica that is assigned again continues the compacted log of its earlier assignment.
    ContinueOutdatedLog,
    /// A forwarded request gets the error that its own first attempt has caused.
    RefuseRepeatedRequest,
    /// The controller grants a restart ticket although partitions or the quorum need the broker.
    GrantUnsafeTicket,
    /// A node that was made the only voter does not write this to its metadata log.
    ForceQuorumInMemory,
    /// A leader appends the second batch of a new producer although it has not got the first one (KAFKA-15591).
    AcceptAnyFirstSequence,
    /// A leader returns OUT_OF_ORDER_SEQUENCE_NUMBER for a batch that has only overtaken another one.
    FailOvertakingBatch,
    /// A restarting broker exits as soon as its connections are closed, so that its pod vanishes while clients reconnect.
    ExitWithConnections,
    /// A broker that has just handed a partition over names itself as the leader (KIP-951).
    NameFormerLeader,
    /// A follower appends fetched batches whose offsets the next batch contradicts.
    TrustFetchedOffsets,
    /// The scrubber does not check checksums, so that damage stays until no replica has the records.
    ScrubWithoutChecksums,
    /// A voter replaces its damaged metadata log by the leader's snapshot alone, and so forgets committed records.
    CopyShortMetadataLog,
    /// The active controller does not renew hand-overs, so that a leader resumes during a slow election.
    SkipHandOverRenewal,
    /// A leader whose log has lost its end leads at once, and the whole replicas cut theirs to match.
    LeadWithShortLog,
    /// A leader uploads records that are not committed.
    ArchiveUncommitted,
    /// A leader replaces the head of a partition although a later leader has claimed it.
    IgnoreLaterClaim,
    /// A replica deletes local segments that the bucket does not have.
    OffloadUnarchived,
    /// A replica deletes local segments before the state of their producers is durable.
    OffloadBeforeSnapshotSync,
    /// A journal object is deleted before the heads have its records.
    DeleteJournalEarly,
    /// A broker counts a journal object as stored although its upload has failed.
    CountFailedJournal,
    /// A restore keeps the offsets of groups that are beyond the restored records.
    KeepOffsetsBeyondRestore,
    /// Uploaded records lack their aborted transactions.
    ArchiveWithoutAborted,
    /// A restore point is sampled while markers of commits are on their way.
    SampleDuringCommits,
    /// A restore point samples the offsets of groups after the records.
    SampleOffsetsLast,
    /// Objects that have left a head are deleted although a restore point needs them.
    DeleteWithinHistory,
    /// A cluster writes to a bucket whose last entry has the seal of another one.
    IgnoreForeignSeal,
    /// The history gives up a restore point from which a kept one borrows records.
    ForgetLoans,
    /// Brokers that stop together acknowledge records after their last restore point.
    AppendAfterLastPoint,
    /// A leader whose head is lost or older gives up the records that are only in the bucket.
    GiveUpUnnamedRecords,
    /// The SDK's producer sends batches without its id, so that a retry writes them twice.
    ProduceWithoutIdentity,
    /// The SDK's reader goes back to the end of a log without checking that its broker still leads.
    RewindToDeposedLeader,
    /// The SDK's reader sends no leader epoch, so that a follower answers it.
    FetchWithoutEpoch,
    /// The SDK's reader never asks whether a leader without new records has a successor.
    StayAtQuietLeader,
    /// A client asks the same broker for leaders and coordinators, however long its answers fail.
    KeepSuspectedEntry,
    /// A group member of the SDK takes every answer to a commit for a success.
    IgnoreRefusedCommit,
    /// The SDK's assignor gives the partition between two ranges to both members.
    AssignOverlappingRanges,
}

thread_local! {
    static ENABLED: Cell<Option<Mutant>> = const { Cell::new(None) };
}

static ENABLED_IN_PROCESS: OnceLock<Mutant> = OnceLock::new();

impl Mutant {
    /// Returns true if this thread runs with the mutant.
    #[inline]
    #[must_use]
    pub fn active(self) -> bool {
        cfg!(debug_assertions) && ENABLED.get().or(ENABLED_IN_PROCESS.get().copied()) == Some(self)
    }

    /// Enables the mutant on all threads until the process ends, for tests with real brokers.
    pub fn enable_in_process(self) {
        ENABLED_IN_PROCESS.get_or_init(|| self);
    }

    /// Enables a mutant on this thread, or none.
    pub fn enable(mutant: Option<Mutant>) {
        ENABLED.set(mutant);
    }
}

impl std::str::FromStr for Mutant {
    type Err = String;

    fn from_str(name: &str) -> Result<Mutant, String> {
        let found = Mutant::ALL.iter().find(|mutant| format!("{mutant:?}").eq_ignore_ascii_case(name));
        found
            .copied()
            .ok_or_else(|| format!("there is no mutant {name}; `Mutant` in common/kafka/types lists them"))
    }
}
