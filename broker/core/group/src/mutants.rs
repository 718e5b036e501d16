//! The seeded bugs of this crate.

klamm_types::mutants! {
    /// The group coordinator answers before it has loaded its partition.
    ServeGroupsWhileLoading,
    /// A member of a consumer group gets a partition that its former owner has not released yet (KIP-848).
    AssignUnreleasedPartitions,
    /// Members keep their partitions when their topic is replaced by a restored one.
    KeepPositionsAcrossUndelete,
}
