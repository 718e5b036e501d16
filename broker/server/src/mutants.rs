//! The seeded bugs of this crate.

pub(crate) use klamm_broker_controller::mutants::PaceHandOver;

klamm_types::mutants! {
    /// A follower appends records from the replication bucket without comparing their checksum.
    SkipObjectChecksum,
    /// A former coordinator gives a commit up if its successor is not ready.
    ForwardCommitOnce,
    /// A broker stops while producers with `acks=0` still take it for the leader.
    StopBeforeMetadataRefresh,
    /// A former leader forwards a batch with `acks=0` once, before its successor knows of the election.
    ForwardToUnawareLeader,
    /// A former leader gives a batch with `acks=0` up if its successor has handed the partition over too.
    ForwardBatchOnce,
    /// A broker without a lease asks the others only whether it is fenced, and not who leads.
    IgnoreReportedSuccessors,
    /// A topic takes records between its last restore point and its deletion.
    AcknowledgeBeforeDeletion,
    /// A demoted replica stays out of an ISR that is too small without it.
    StayOutWhenNeeded,
    /// A broker whose metadata disk hangs keeps its partitions.
    ServeWithHangingMetadata,
    /// A broker whose metadata disk hangs does not look for a new active controller that can fence it.
    AskOnlyKnownControllerToFence,
    /// A broker gets its leaderships back before its probation has ended.
    LeadOnProbation,
    /// A leader takes a paused follower for one that is cut off.
    BlameLinkForPause,
    /// One response that has waited for the end of an outage delays the next demotion.
    WaitLongerAfterStall,
    /// The leader of the first partition of a user's topic writes each marker as an abort.
    AbortInFirstPartition,
    /// A restarted broker leads partitions that were assigned to its previous broker epoch.
    LeadWithOldBrokerEpoch,
    /// A broker counts on its session after its heartbeat connection has closed, or a heartbeat has failed.
    TrustBrokenSession,
    /// A broker reports a clean shutdown although its last flush has not ended.
    StopDuringFlush,
    /// A stopping broker acknowledges batches after its last flush, and still reports a clean shutdown.
    AppendAfterLastFlush,
    /// A leader appends transactional batches of old clients without asking the coordinator (KIP-890).
    SkipTransactionVerification,
    /// A leader answers WriteTxnMarkers before its followers have the marker.
    AcknowledgeUncommittedMarker,
    /// A leader aborts old transactions without asking the coordinators.
    AbortLiveTransactions,
    /// A leader never ends a transaction that no coordinator knows.
    KeepOrphans,
    /// The leader of a partition of `__consumer_offsets` writes each marker as a commit.
    CommitAbortedOffsets,
    /// A broker that has no space for new metadata goes on sending heartbeats.
    BeatWithoutMetadata,
    /// A broker without a session goes on answering clients from its last metadata, and warns none.
    ServeWithoutMetadata,
    /// A broker sends its clients away when its session ends, also if no other broker has taken over.
    TakeExpiryForFencing,
    /// Requests go on waiting at a broker that has become isolated.
    HoldRequestsWhenIsolated,
    /// A detached broker does not tell those of Klamm's clients that are already connected.
    KeepUnwarnedClients,
    /// A broker takes a pause of its own process for the silence of other nodes.
    CountPauseAsSilence,
    /// A forwarded request gets the error that its own first attempt has caused.
    RefuseRepeatedRequest,
    /// A restarting broker exits as soon as its connections are closed, so that its pod vanishes while clients
    /// reconnect.
    ExitWithConnections,
    /// A broker that has just handed a partition over names itself as the leader (KIP-951).
    NameFormerLeader,
}

/// Finds a seeded bug of any crate in the broker by its name.
#[must_use]
pub fn find(name: &str) -> Option<klamm_types::Mutant> {
    let crates = [
        ALL,
        klamm_archive::mutants::ALL,
        klamm_broker_controller::mutants::ALL,
        klamm_client::mutants::ALL,
        klamm_coordinator::mutants::ALL,
        klamm_group::mutants::ALL,
        klamm_log::mutants::ALL,
        klamm_metadata::mutants::ALL,
        klamm_monitor::mutants::ALL,
        klamm_partition::mutants::ALL,
        klamm_quorum::mutants::ALL,
        klamm_registry_server::mutants::ALL,
        klamm_replication::mutants::ALL,
        klamm_settings::mutants::ALL,
        klamm_share::mutants::ALL,
        klamm_share_runtime::mutants::ALL,
        klamm_standby::mutants::ALL,
        klamm_storage::mutants::ALL,
        klamm_tiering::mutants::ALL,
        klamm_transaction::mutants::ALL,
        klamm_world::mutants::ALL,
    ];

    klamm_types::Mutant::find(name, &crates)
}
