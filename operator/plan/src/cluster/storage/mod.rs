//! The volumes of the brokers: their size, their replacement, and full or damaged disks.

pub(super) mod claim_annotations;
pub(super) mod damage;
pub(super) mod disks;
pub(super) mod ephemeral;
pub(super) mod expansion;
pub(crate) mod volume_size;
pub(super) mod volumes;
