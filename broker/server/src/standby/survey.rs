//! Reads the topics of the source, their settings and their lineage, with Describe and DescribeConfigs alone.

use super::source::SourceError;
use crate::state::Broker;
use klamm_client::required;
use klamm_metadata::decide::standby::{Mirror, Role, Stage};
use klamm_private::{DescribeOrigin, Lineages};
use klamm_protocol::ErrorCode;
use klamm_sdk::{Cluster, ConfigEntry, ConfigSource, Metadata};
use klamm_standby::{Listing, PROBED_NAME, Promotion, SourceSetting, SourceTopic, Standing};
use klamm_types::{Lineage, Mono, Str};
use std::time::Duration;

/// The settings of this many existing copies are read in one round, which makes a response of 400 kB.
const SETTINGS_PER_ROUND: usize = 200;
pub(super) const NAMES_PER_REQUEST: usize = 500;

/// A source may log each of these questions as denied, so they are rare.
pub(super) const OPTIONAL_INTERVAL: Duration = Duration::from_secs(60);

/// What one round leaves to the next.
#[derive(Default)]
pub(super) struct Survey {
    next_settings: usize,
    /// The last time at which the source did not know Klamm's requests.
    was_kafka: Option<Mono>,
}

impl Survey {
    pub(super) async fn list(
        &mut self,
        broker: &Broker,
        client: &Cluster,
        reads_all_settings: bool,
    ) -> Result<(Metadata, Listing), SourceError> {
        let metadata = client.metadata(None).await?;
        check_identity(broker, &metadata)?;

        let listing = self.describe(broker, client, &metadata, reads_all_settings).await?;
        Ok((metadata, listing))
    }

    /// The source may be any other cluster.
    pub(super) async fn describe(
        &mut self,
        broker: &Broker,
        client: &Cluster,
        metadata: &Metadata,
        reads_all_settings: bool,
    ) -> Result<Listing, SourceError> {
        let mut listing = Listing { cluster: other_cluster(broker, metadata)?, ..Listing::default() };

        let image = broker.metadata.image();
        let mut missing = Vec::new();
        let mut copied = Vec::new();
        for topic in metadata.topics.iter().filter(|topic| !topic.internal) {
            match Standing::of(&image, &broker.standby.selection, &topic.name, topic.id) {
                Standing::Excluded => continue,
                _ if topic.id.0.is_zero() => return Err(SourceError::NoTopicIds),
                Standing::Missing if !Role::is_standby(&image) => continue,
                Standing::Missing => missing.push(topic.name.clone()),
                Standing::Copied(_) => copied.push(topic.name.clone()),
                _ => {}
            }

            // A reassignment adds replicas for a while.
            let replicas = topic.partitions.iter().map(|one| one.replicas.len()).min().unwrap_or(1);
            let theirs = SourceTopic {
                id: topic.id,
                partitions: topic.partitions.len(),
                replicas,
                ..Default::default()
            };
            listing.topics.insert(topic.name.clone(), theirs);
        }

        let mut absent = Vec::new();
        for (topic, mirror) in Mirror::all(&image) {
            let is_copy = matches!(mirror.stage, Stage::Following | Stage::Rejoining);
            if is_copy && !listing.topics.contains_key(&topic.name) {
                absent.push(topic.name.clone());
            }
        }
        drop(image);
        listing.hides_topics = hides_topics(client, absent).await?;

        if !reads_all_settings && copied.len() > SETTINGS_PER_ROUND {
            let first = self.next_settings % copied.len();
            copied.rotate_left(first);
            copied.truncate(SETTINGS_PER_ROUND);
            self.next_settings = first + SETTINGS_PER_ROUND;
        }
        missing.extend(copied);
        for (name, entries) in client.topic_configs(&missing, None).await? {
            if let Some(topic) = listing.topics.get_mut(&name) {
                topic.settings = Some(entries.into_iter().filter_map(setting_of).collect());
            }
        }

        self.add_lineages(broker.node.now(), client, &mut listing).await?;
        Ok(listing)
    }

    async fn add_lineages(
        &mut self,
        now: Mono,
        client: &Cluster,
        listing: &mut Listing,
    ) -> Result<(), SourceError> {
        if self.was_kafka.is_some_and(|time| now.since(time) < OPTIONAL_INTERVAL) {
            return Ok(());
        }
        let Ok(origin) = client.call(None, &DescribeOrigin).await? else {
            self.was_kafka = Some(now);
            return Ok(());
        };
        listing.is_standby = origin.is_standby;
        listing.term = origin.term.unwrap_or_default();

        let names = Vec::from_iter(listing.topics.keys().cloned());
        for names in names.chunks(NAMES_PER_REQUEST) {
            for (name, found) in
                required(client.call(None, &Lineages(names.to_vec())).await?, "the lineages")?
            {
                let Some(topic) = listing.topics.get_mut(&name) else { continue };
                if found.id != Some(topic.id.to_string()) {
                    return Err(SourceError::Disagreement(name));
                }
                topic.lineage =
                    Lineage::decode(found.settings.iter().map(|(key, value)| (key.as_str(), value.as_str())));
            }
        }
        Ok(())
    }
}

/// Returns true if the source answers, is no standby itself, and has a topic of the promotion.
pub(super) async fn is_primary(broker: &Broker, promotion: &Promotion) -> Result<bool, SourceError> {
    let client = broker.standby.source.client(broker).await?;
    let metadata = client.metadata(None).await?;
    check_identity(broker, &metadata)?;

    let has_topic =
        promotion.is_whole() || metadata.topics.iter().any(|topic| promotion.includes(&topic.name));
    Ok(has_topic && !client.call(None, &DescribeOrigin).await?.is_ok_and(|origin| origin.is_standby))
}

/// An address can come to lead elsewhere.
fn check_identity(broker: &Broker, metadata: &Metadata) -> Result<(), SourceError> {
    let found = other_cluster(broker, metadata)?;
    let expected = Role::of(&broker.metadata.image()).unwrap_or_default().source_cluster;

    if found == expected || expected.is_empty() {
        Ok(())
    } else {
        Err(SourceError::OtherCluster { found, expected })
    }
}

/// Returns the id of the cluster, unless that is this one.
fn other_cluster(broker: &Broker, metadata: &Metadata) -> Result<Str, SourceError> {
    let found = metadata.cluster_id.as_ref().map(Str::detached).unwrap_or_default();
    let image = broker.metadata.image();

    // People give two clusters the same id, by copying a command. The ids of topics are always random.
    let has_own_topic = metadata.topics.iter().any(|topic| image.topic_by_id(topic.id).is_some());
    if found == broker.node.cluster_id && has_own_topic { Err(SourceError::OwnCluster) } else { Ok(found) }
}

/// A list of all topics also lacks those that the standby may not see. Fails if an `absent` one is such a topic,
/// because it still gets records.
pub(super) async fn hides_topics(client: &Cluster, mut absent: Vec<Str>) -> Result<bool, SourceError> {
    absent.push(PROBED_NAME.into());
    let mut denied = client.metadata(Some(&absent)).await?.refused;
    denied.retain(|_, code| *code == ErrorCode::TopicAuthorizationFailed);

    let hides_any = denied.remove(PROBED_NAME).is_some();
    denied.into_keys().next().map_or(Ok(hides_any), |name| Err(SourceError::Denied(name)))
}

fn setting_of(entry: ConfigEntry) -> Option<SourceSetting> {
    let is_own = entry.source == ConfigSource::Topic;
    Some(SourceSetting { name: entry.name.detached(), value: entry.value?.detached(), is_own })
}
