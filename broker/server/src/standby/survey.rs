//! Reads the topics of the source, their settings and their lineage, with Describe and DescribeConfigs alone.

use super::source::SourceError;
use crate::state::Broker;
use klamm_client::ClientError;
use klamm_metadata::decide::standby::{Mirror, Role, Stage};
use klamm_private::{DescribeOrigin, Lineages};
use klamm_protocol::ErrorCode;
use klamm_sdk::{Cluster, ConfigEntry, ConfigSource, Metadata};
use klamm_standby::{Listing, PROBED_NAME, Principals, SourceSetting, SourceTopic, Standing};
use klamm_types::{Lineage, Mono, Str};
use std::{collections::BTreeSet, time::Duration};

/// The settings of this many existing copies are read in one round, which makes a response of 400 kB.
const SETTINGS_PER_ROUND: usize = 200;
pub(super) const NAMES_PER_REQUEST: usize = 500;

/// A source may log each of these questions as denied, so they are rare.
const OPTIONAL_INTERVAL: Duration = Duration::from_secs(60);

/// What one round leaves to the next.
#[derive(Default)]
pub(super) struct Survey {
    next_settings: usize,
    /// The last time at which the source did not know Klamm's requests.
    was_kafka: Option<Mono>,
    principals_read: Option<Mono>,
}

impl Survey {
    pub(super) async fn list(
        &mut self,
        broker: &Broker,
        client: &Cluster,
        reads_all_settings: bool,
    ) -> Result<(Metadata, Listing), SourceError> {
        let metadata = client.metadata(None).await?;
        let mut listing = Listing { cluster: check_identity(broker, &metadata)?, ..Listing::default() };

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
            if mirror.stage == Stage::Following && !listing.topics.contains_key(&topic.name) {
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
        Ok((metadata, listing))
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

        let names = Vec::from_iter(listing.topics.keys().cloned());
        for names in names.chunks(NAMES_PER_REQUEST) {
            for (name, found) in client.call(None, &Lineages(names.to_vec())).await?.unwrap_or_default() {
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

    /// `None` if it is not due, or the source cannot answer now.
    pub(super) async fn compare_principals(
        &mut self,
        broker: &Broker,
        client: &Cluster,
    ) -> Option<Principals> {
        let now = broker.node.now();
        let is_recent = self.principals_read.is_some_and(|time| now.since(time) < OPTIONAL_INTERVAL);
        if is_recent || !Role::is_standby(&broker.metadata.image()) {
            return None;
        }
        self.principals_read = Some(now);

        let (acls, acls_error) = shown(client.acls().await)?;
        let (users, users_error) = shown(client.users().await)?;
        let mut principals = BTreeSet::from_iter(acls.iter().map(|acl| acl.principal.to_string()));
        principals.extend(users.iter().map(|user| format!("User:{}", user.name)));

        // Each cluster revokes the certificates of its own Users.
        principals.retain(|name| !name.starts_with(klamm_security::acl::REVOCATION_PRINCIPAL));

        let image = broker.metadata.image();
        for (_, acl) in image.security().acls().iter() {
            principals.remove(acl.principal.as_str());
        }
        for ((name, _), _) in image.security().scram_credentials() {
            principals.remove(&format!("User:{name}"));
        }
        Some(Principals { missing: Vec::from_iter(principals), acls_error, users_error })
    }
}

/// Returns a list, or the reason why the source refuses it. `None` if a retry may help.
fn shown<T>(list: Result<Vec<T>, ClientError>) -> Option<(Vec<T>, Option<String>)> {
    match list {
        Ok(list) => Some((list, None)),
        Err(error) if error.is_retriable() => None,
        Err(error) if error.code() == Some(ErrorCode::SecurityDisabled) => Some((Vec::new(), None)),
        Err(error) => Some((Vec::new(), Some(error.to_string()))),
    }
}

/// Returns true if the source answers, is no standby itself, and has one of these topics. Without any, all count.
pub(super) async fn is_primary(broker: &Broker, topics: &[Str]) -> Result<bool, SourceError> {
    let client = broker.standby.source.client(&broker.node).await?;
    let metadata = client.metadata(None).await?;
    check_identity(broker, &metadata)?;

    let has_topic = topics.is_empty() || metadata.topics.iter().any(|topic| topics.contains(&topic.name));
    Ok(has_topic && !client.call(None, &DescribeOrigin).await?.is_ok_and(|origin| origin.is_standby))
}

/// Returns the id of the source. An address can come to lead elsewhere, above all to the standby itself.
fn check_identity(broker: &Broker, metadata: &Metadata) -> Result<Str, SourceError> {
    let found = metadata.cluster_id.as_ref().map(Str::detached).unwrap_or_default();
    let image = broker.metadata.image();
    let expected = Role::of(&image).unwrap_or_default().source_cluster;

    // People give two clusters the same id, by copying a command. The ids of topics are always random.
    let has_own_topic = metadata.topics.iter().any(|topic| image.topic_by_id(topic.id).is_some());
    if found == broker.node.cluster_id && has_own_topic {
        Err(SourceError::OwnCluster)
    } else if found == expected || expected.is_empty() {
        Ok(found)
    } else {
        Err(SourceError::OtherCluster { found, expected })
    }
}

/// A list of all topics also lacks those that the standby may not see. Fails if an `absent` one is such a topic,
/// because it still gets records.
async fn hides_topics(client: &Cluster, mut absent: Vec<Str>) -> Result<bool, SourceError> {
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
