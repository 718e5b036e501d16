//! The seeded bugs of this crate.

klamm_types::mutants! {
    /// The group coordinator serves offsets that it has loaded but that are not yet committed.
    ServeUncommittedGroups,
    /// A coordinator never loads if its partition was offline at the start of the leader epoch.
    GiveUpOnLateLog,
}
