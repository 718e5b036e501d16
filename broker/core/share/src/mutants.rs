//! The seeded bugs of this crate.

klamm_types::mutants! {
    /// A new leader of a share partition takes the stored acknowledgements for released records.
    ForgetStoredAcknowledgements,
    /// The start offset that a share partition stores passes records that are only acquired.
    StoreStartPastLocks,
    /// A record that is released again does not wait.
    RedeliverReleasedAtOnce,
    /// A new leader of a share partition begins without the discarded records.
    ForgetDiscardsAtLoad,
    /// The share coordinator accepts writes of a former leader of the partition.
    AcceptFormerShareLeader,
}
