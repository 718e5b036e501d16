//! The cluster's metadata: its records, the image that they build, the deltas between images, and the controller's
//! decisions.
//!
//! This crate does no I/O and reads no clock.

pub mod decide;
mod image;
pub mod isolation;
pub mod lease;
mod membership;
pub mod mutants;
pub mod sessions;

pub use image::{
    ApplyError, Broker, Controller, Delta, Endpoint, FeatureRange, Image, Partition, Position, QuotaEntity,
    QuotaValues, Replay, Resource, ResourceKind, ScramUser, Security, Topic,
};
pub use klamm_protocol::MetadataRecord as Record;
pub use klamm_settings as config;
pub use klamm_settings::{
    ELR_VERSION, Features, KRAFT_VERSION, METADATA_VERSION, METADATA_VERSION_4_0, METADATA_VERSION_4_3,
    Release, SUPPORTED_FEATURES, SupportedFeature, UnsupportedFeature,
};
pub use klamm_types::SharedMap;
pub use membership::{Membership, NextRequest};
