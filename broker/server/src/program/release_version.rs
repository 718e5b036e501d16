//! `format --release-version`: the feature levels of a new cluster that older nodes must be able to join.

use klamm_settings::{
    DURABILITY_VERSION, METADATA_VERSION, METADATA_VERSION_4_3, Release, SHARE_VERSION, SupportedFeature,
};

#[derive(Clone, Copy, clap::ValueEnum)]
pub(super) enum ReleaseVersion {
    #[value(name = "4.3")]
    Kafka43,
    #[value(name = "4.4")]
    Kafka44,
}

impl ReleaseVersion {
    /// This release with other initial levels. It is never freed.
    pub(super) fn release(self) -> &'static Release {
        let features = Release::THIS.features.iter().map(|feature| {
            let initial = match (self, feature.name) {
                (Self::Kafka43, METADATA_VERSION) => METADATA_VERSION_4_3,
                (Self::Kafka43, SHARE_VERSION) => 1,
                (_, DURABILITY_VERSION) => 0,
                _ => feature.initial,
            };
            SupportedFeature { initial, ..*feature }
        });

        Box::leak(Box::new(Release { features: Vec::from_iter(features).leak(), ..*Release::THIS }))
    }
}
