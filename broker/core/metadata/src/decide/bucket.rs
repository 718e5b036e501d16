//! The cluster's claim to its bucket, and the rules for tiered topics.

use super::{Refused, RetentionDefaults, SCHEMAS, hidden, is_internal};
use crate::{Image, Record, Resource};
use klamm_protocol::ErrorCode;
use klamm_settings::{TRANSPORT, Values, elements};
use klamm_types::{Str, Uuid};

/// A broker with `klamm.bucket.url` has this feature in its registration. It is never finalized.
pub const BUCKET_FEATURE: &str = "klamm.bucket";

/// The same for `klamm.replication.bucket.url`.
pub const TRANSIT_FEATURE: &str = "klamm.replication.bucket";

const TIERED: &str = "remote.storage.enable";

/// The token is committed before it is written to the bucket, so each node can tell its own prefix from that of another
/// cluster at any time.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct BucketClaim {
    pub token: Uuid,
    /// True once a bucket had the token.
    pub is_written: bool,
}

impl BucketClaim {
    #[must_use]
    pub fn of(image: &Image) -> Option<Self> {
        Some(Self { token: hidden::TOKEN.of(image)?, is_written: hidden::CLAIMED.stored(image).is_some() })
    }

    /// Records that give the cluster a token, unless it has one.
    #[must_use]
    pub fn begin(image: &Image, token: Uuid) -> Vec<Record> {
        hidden::TOKEN.stored(image).map_or(vec![hidden::TOKEN.set(Some(&token))], |_| Vec::new())
    }

    #[must_use]
    pub fn confirm() -> Vec<Record> {
        vec![hidden::CLAIMED.set(Some(&true))]
    }
}

/// Returns true if a topic may have records that are only in the bucket.
#[must_use]
pub fn reads_bucket(image: &Image) -> bool {
    let is_restored = |values: &Values| hidden::PARTITION.all(values).any(|(_, one)| !one.is_local);
    hidden::check_bucket(image).is_err()
        || image.configs().any(|(_, values)| is_on(values, TIERED) || is_restored(values))
}

#[must_use]
pub fn is_excluded_from_backup(image: &Image, topic: &Str) -> bool {
    excludes_from_backup(image.config(&Resource::topic(topic.clone())))
}

/// `values` are the settings of a topic.
#[must_use]
pub fn excludes_from_backup(values: &Values) -> bool {
    is_on(values, "klamm.backup.exclude")
}

pub(super) fn is_on(values: &Values, name: &str) -> bool {
    values.get(name).is_some_and(|value| value.trim().eq_ignore_ascii_case("true"))
}

/// Returns true if a follower may be downloading records from the replication bucket.
#[must_use]
pub fn has_replication_bucket(image: &Image) -> bool {
    image.brokers().flat_map(|broker| &broker.features).any(|feature| feature.name == TRANSIT_FEATURE)
}

/// The timeouts of coordinators and of the registry allow for no second of latency.
#[must_use]
pub fn may_replicate_through_bucket(topic: &str) -> bool {
    !is_internal(topic) && topic != SCHEMAS
}

pub(super) fn check_transport(topic: &str, values: &Values) -> Result<(), Refused> {
    let is_bucket = values.get(TRANSPORT).is_some_and(|value| value.trim() == "bucket");
    if is_bucket && !may_replicate_through_bucket(topic) {
        let text = format!("{TRANSPORT}=bucket is not possible for the internal topic {topic}.");
        return Err(Refused::new(ErrorCode::InvalidConfig, text));
    }
    Ok(())
}

/// Checks the new settings of a topic by Kafka's rules for tiered storage (KIP-405, KIP-950).
pub(super) fn check_tiering(
    image: &Image,
    topic: &Str,
    values: &Values,
    defaults: RetentionDefaults,
) -> Result<(), Refused> {
    let stored = image.config(&Resource::topic(topic.clone()));
    let was_tiered = is_on(stored, TIERED);
    let problem = match (was_tiered, is_on(values, TIERED)) {
        (false, false) => None,
        (true, false) => (!is_on(values, "remote.log.delete.on.disable")).then(|| {
            "It is invalid to disable remote storage without deleting remote data. If you want to keep the remote \
             data and turn to read only, please set `remote.storage.enable=true,remote.log.copy.disable=true`. If \
             you want to disable remote storage and delete all remote data, please set \
             `remote.storage.enable=false,remote.log.delete.on.disable=true`."
                .to_owned()
        }),
        (true, true) => {
            contradiction(topic, values).or_else(|| defaults.new_contradiction(Some(stored), values))
        }
        (false, true) => contradiction(topic, values)
            .or_else(|| defaults.new_contradiction(None, values))
            .or_else(|| broker_without_bucket(image)),
    };
    problem.map_or(Ok(()), |text| Err(Refused::new(ErrorCode::InvalidConfig, text)))
}

fn contradiction(topic: &str, values: &Values) -> Option<String> {
    let compacts =
        values.get("cleanup.policy").is_some_and(|policy| elements(policy).any(|one| one == "compact"));
    let text = "Remote log storage only supports topics with cleanup.policy=delete or cleanup.policy being an \
                empty list. It is not possible for compacted and internal topics.";
    (compacts || is_internal(topic)).then(|| text.to_owned())
}

fn broker_without_bucket(image: &Image) -> Option<String> {
    let lacking =
        image.brokers().find(|broker| broker.features.iter().all(|one| one.name != BUCKET_FEATURE))?;
    Some(format!(
        "Tiered Storage functionality is disabled in the broker. Topic cannot be configured with remote log \
         storage. {TIERED} needs a bucket on all brokers, and broker {} has none: set klamm.bucket.url \
         (spec.bucket of a Cluster, or klamm up --bucket). Brokers of Apache Kafka and of earlier versions cannot \
         have one.",
        lacking.id
    ))
}
