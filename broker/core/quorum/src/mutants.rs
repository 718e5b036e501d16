//! The seeded bugs of this crate.

klamm_types::mutants! {
    /// A voter grants its vote to a candidate whose log is behind its own.
    VoteForShorterLog,
    /// A leader commits records of earlier epochs by counting replicas (Raft, figure 8).
    CommitOlderEpochByCount,
    /// An observer that looks for the leader retries the first bootstrap address only, which may be its own.
    RetryFirstAddressOnly,
    /// A controller without followers goes on answering heartbeats.
    AnswerHeartbeatsWhenDeposed,
    /// The timers of the quorum ignore slow links, slow disks and failed elections.
    FixedQuorumTimeouts,
    /// A voter forgets its vote and votes twice in an epoch.
    ForgetVote,
    /// The leader accepts a change of voters while another is not committed (KIP-853).
    ConcurrentVoterChanges,
    /// A node with a new disk votes in the name of its old one (KIP-853).
    VoteForFormerDisk,
    /// A lost disk that is formatted as an initial voter helps to elect a leader that lacks committed records.
    VoteWithEmptyLog,
    /// A new leader of static voters writes them to the log, without their directory ids.
    LogStaticVoters,
    /// A node that was made the only voter does not write this to its metadata log.
    ForceQuorumInMemory,
}
