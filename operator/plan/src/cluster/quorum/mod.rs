//! The metadata quorum: its formation, its voters and its recovery.

pub(super) mod copy;
pub(super) mod formation;
pub(super) mod known_voters;
pub(super) mod lost_quorum;
pub(super) mod retirement;
pub(super) mod roles;
pub(super) mod voters;
