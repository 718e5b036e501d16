//! Versions that one release of Klamm supports, so that brokers of two releases work together.

use crate::{Features, SUPPORTED_FEATURES, SupportedFeature};
use klamm_protocol::{ApiKey, DecodeError, MetadataRecord as Record};
use klamm_types::Bytes;
use std::ops::RangeInclusive;

/// Features, APIs and metadata records that a release supports. The program is always [`Release::THIS`]. The simulation of
/// upgrades also runs brokers with the limits of an older release.
#[derive(Debug, PartialEq, Eq)]
pub struct Release {
    pub features: &'static [SupportedFeature],
    /// Highest versions of APIs, where they are lower than those of this program.
    pub apis: &'static [(ApiKey, i16)],
    /// Highest versions of metadata records, by type, where they are lower than those of this program.
    pub records: &'static [(u32, i16)],
}

/// The cluster has finalized a feature level that this release does not support.
#[derive(Clone, Debug, thiserror::Error, PartialEq, Eq)]
#[error("the cluster has finalized {name} {level}, but this version of Klamm supports {serves}: upgrade it")]
pub struct UnsupportedFeature {
    name: String,
    level: i16,
    serves: String,
}

impl Release {
    /// The release of this program.
    pub const THIS: &'static Release = &Release { features: SUPPORTED_FEATURES, apis: &[], records: &[] };

    /// Restricts `versions`, which this program supports of the API `key`, to those of the release.
    #[must_use]
    pub fn limit(&self, key: ApiKey, versions: &RangeInclusive<i16>) -> RangeInclusive<i16> {
        let max = self.apis.iter().find(|(limited, _)| *limited == key).map(|(_, max)| *max);
        *versions.start()..=max.map_or(*versions.end(), |max| max.min(*versions.end()))
    }

    /// Decodes the value of a metadata record.
    ///
    /// # Errors
    /// Also if the version of the record is higher than that of the release.
    pub fn read(&self, value: Bytes) -> Result<Record, DecodeError> {
        Record::from_value(value, |kind| {
            self.records.iter().find(|(limited, _)| *limited == kind).map_or(i16::MAX, |(_, max)| *max)
        })
    }

    /// Fails if a finalized feature level is not supported. Such a broker must not join the cluster.
    pub fn check(&self, features: &Features) -> Result<(), UnsupportedFeature> {
        for (name, level) in features.iter() {
            let known = self.features.iter().find(|one| one.name == name.as_str());
            if known.is_none_or(|one| level > one.max) {
                let serves =
                    known.map_or("no level of it".to_owned(), |one| format!("only levels up to {}", one.max));
                return Err(UnsupportedFeature { name: name.to_string(), level, serves });
            }
        }
        Ok(())
    }
}

impl Default for &'static Release {
    fn default() -> Self {
        Release::THIS
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{METADATA_VERSION, METADATA_VERSION_4_0, METADATA_VERSION_4_3};
    use klamm_protocol::RegisterBrokerRecord;
    use klamm_types::Str;

    const OLDER: Release = Release {
        features: &[SupportedFeature {
            name: METADATA_VERSION,
            min: METADATA_VERSION_4_0,
            max: METADATA_VERSION_4_0,
            initial: METADATA_VERSION_4_0,
        }],
        apis: &[(ApiKey::Fetch, 17)],
        records: &[(0, 3)],
    };

    #[test]
    fn an_older_release_rejects_unsupported_feature_levels() {
        let mut features = Features::default();
        features.set(&Str::from_static(METADATA_VERSION), METADATA_VERSION_4_0);
        assert_eq!(OLDER.check(&features), Ok(()));
        features.set(&Str::from_static(METADATA_VERSION), METADATA_VERSION_4_3);
        assert_eq!(Release::THIS.check(&features), Ok(()));
        let error = OLDER.check(&features).expect_err("raised since");
        assert_eq!(
            error.to_string(),
            "the cluster has finalized metadata.version 30, but this version of Klamm supports only levels up to 25: upgrade it"
        );
    }

    #[test]
    fn an_older_release_limits_api_versions() {
        assert_eq!(OLDER.limit(ApiKey::Fetch, &(4..=18)), 4..=17);
        assert_eq!(OLDER.limit(ApiKey::Fetch, &(4..=16)), 4..=16);
        assert_eq!(OLDER.limit(ApiKey::Produce, &(3..=13)), 3..=13);
        assert_eq!(Release::THIS.limit(ApiKey::Fetch, &(4..=18)), 4..=18);
    }

    #[test]
    fn an_older_release_rejects_newer_records() {
        let record = Record::from(RegisterBrokerRecord::default());
        let value = |version| record.to_value(version).expect("it can be written");
        assert_eq!(OLDER.read(value(3)), Ok(record.clone()));
        assert!(OLDER.read(value(4)).is_err());
        assert_eq!(Release::THIS.read(value(4)), Ok(record));
    }
}
