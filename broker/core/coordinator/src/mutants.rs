//! The seeded bugs of this crate.

klamm_types::mutants! {
    /// Only a lease confirms a coordinator, so it serves nothing without a controller.
    IgnoreFollowerEpochs,
    /// One follower in the old epoch confirms a coordinator, although another one may lead.
    TrustOneFollower,
    /// The group coordinator serves offsets that it has loaded but that are not yet committed.
    ServeUncommittedGroups,
    /// A coordinator never loads if its partition was offline at the start of the leader epoch.
    GiveUpOnLateLog,
}
