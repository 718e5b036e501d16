//! Reads the topics, the group offsets and the ends of the source, with Describe and DescribeConfigs alone.
//!
//! The order of [`sample`] is what makes a barrier safe: the topics, then the offsets, then the ends, and then the
//! topics again at every broker. One broker's metadata can be old. But the leader of a partition knows that partition
//! and its own epoch, so the last step finds each topic, partition and leader that the ends have missed.

use super::source::SourceError;
use crate::state::Broker;
use futures::future::join_all;
use klamm_client::check_error_code;
use klamm_metadata::decide::{
    CONSUMER_OFFSETS,
    standby::{Mirror, Role, Stage},
};
use klamm_private::{DescribeOrigin, Lineages};
use klamm_protocol::{
    DescribeShareGroupOffsetsRequest, ErrorCode, ListGroupsRequest, ListOffsetsRequest, MetadataRequest,
    OffsetFetchRequest,
    describe_share_group_offsets_request::DescribeShareGroupOffsetsRequestGroup,
    list_groups_response::ListedGroup,
    list_offsets_request::{ListOffsetsPartition, ListOffsetsTopic},
    offset_fetch_request::OffsetFetchRequestGroup,
};
use klamm_sdk::{Cluster, ConfigEntry, ConfigSource, Metadata};
use klamm_settings::keys;
use klamm_standby::{
    Listing, PROBED_GROUP, Position, Sample, SourceSetting, SourceTopic, Standing, TopicSample,
};
use klamm_types::{BrokerId, Lineage, Mono, Offset, PartitionIndex, Str};
use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

/// The settings of this many existing copies are read in one round, which makes a response of 400 kB.
const SETTINGS_PER_ROUND: usize = 200;
const NAMES_PER_REQUEST: usize = 500;

/// The last version of OffsetFetch with the names of topics.
const OFFSETS_BY_NAME: i16 = 9;
const LATEST: i64 = -1;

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
        check_are_deleted(client, &absent).await?;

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

    /// `None` if it is not due. What the source does not show counts as empty.
    pub(super) async fn missing_principals(
        &mut self,
        broker: &Broker,
        client: &Cluster,
    ) -> Option<Vec<String>> {
        let now = broker.node.now();
        let is_recent = self.principals_read.is_some_and(|time| now.since(time) < OPTIONAL_INTERVAL);
        if is_recent || !Role::is_standby(&broker.metadata.image()) {
            return None;
        }
        self.principals_read = Some(now);

        let acls = client.acls().await.unwrap_or_default();
        let users = client.users().await.unwrap_or_default();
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
        Some(Vec::from_iter(principals))
    }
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

/// A list of all topics also lacks those that the standby may not see. They still get records.
async fn check_are_deleted(client: &Cluster, names: &[Str]) -> Result<(), SourceError> {
    if names.is_empty() {
        return Ok(());
    }

    let mut refused = client.metadata(Some(names)).await?.refused.into_iter();
    let denied = refused.find(|(_, code)| *code == ErrorCode::TopicAuthorizationFailed);
    denied.map_or(Ok(()), |(name, _)| Err(SourceError::Denied(name)))
}

fn setting_of(entry: ConfigEntry) -> Option<SourceSetting> {
    // Unless somebody has chosen it, the durability follows from the racks of each cluster.
    if entry.name == keys::KLAMM_DURABILITY.name && entry.source == ConfigSource::Default {
        return None;
    }

    let is_own = entry.source == ConfigSource::Topic;
    Some(SourceSetting { name: entry.name.detached(), value: entry.value?.detached(), is_own })
}

pub(super) async fn sample(
    broker: &Broker,
    client: &Cluster,
    metadata: &Metadata,
    listing: &Listing,
    began: Mono,
    is_strict: bool,
    known_groups: BTreeSet<Str>,
) -> Result<Sample, SourceError> {
    let mut sample = Sample { began, is_strict, ..Sample::default() };
    for (name, topic) in &listing.topics {
        let ends = vec![Offset::NONE; topic.partitions];
        sample.topics.insert(name.clone(), TopicSample { id: topic.id, ends, ..TopicSample::default() });
    }

    let is_standby = Role::is_standby(&broker.metadata.image());
    if is_standby {
        read_groups(client, metadata, known_groups, &mut sample).await?;
    }
    read_ends(broker, client, metadata, true, &mut sample).await?;
    read_ends(broker, client, metadata, false, &mut sample).await?;
    sample.ended = broker.node.now();

    if is_standby {
        confirm(broker, client, metadata).await?;
    }
    if listing.is_standby && !client.call(None, &DescribeOrigin).await?.is_ok_and(|origin| origin.is_standby)
    {
        return Err(SourceError::Disagreement("its role".into()));
    }
    Ok(sample)
}

/// Reads the high watermarks of the topics of connector offsets, or of all others.
async fn read_ends(
    broker: &Broker,
    client: &Cluster,
    metadata: &Metadata,
    of_held: bool,
    sample: &mut Sample,
) -> Result<(), SourceError> {
    let mut requests = BTreeMap::<BrokerId, ListOffsetsRequest>::new();
    let mut names = Vec::new();
    for topic in &metadata.topics {
        if !sample.topics.contains_key(&topic.name) || broker.standby.selection.holds(&topic.name) != of_held
        {
            continue;
        }
        names.push(topic.name.clone());

        for one in &topic.partitions {
            let leader =
                one.leader.ok_or_else(|| SourceError::NoLeader(format!("{}-{}", topic.name, one.index)))?;
            let request = requests
                .entry(leader)
                .or_insert_with(|| ListOffsetsRequest { replica_id: -1, ..Default::default() });
            let partition = ListOffsetsPartition {
                partition_index: one.index.0,
                current_leader_epoch: one.leader_epoch,
                timestamp: LATEST,
            };
            match request.topics.last_mut() {
                Some(last) if last.name == topic.name => last.partitions.push(partition),
                _ => request
                    .topics
                    .push(ListOffsetsTopic { name: topic.name.clone(), partitions: vec![partition] }),
            }
        }
    }

    let mut calls = Vec::new();
    for (leader, request) in &requests {
        calls.push(client.ask_broker(*leader, request));
    }
    for response in join_all(calls).await {
        for topic in response?.topics {
            for one in topic.partitions {
                check_error_code(one.error_code, None, || {
                    format!("the end of {}-{}", topic.name, one.partition_index)
                })?;
                let ends = sample.topics.get_mut(&topic.name).map(|sampled| &mut sampled.ends);
                if let Some(end) = ends.and_then(|ends| ends.get_mut(one.partition_index as usize)) {
                    *end = Offset(one.offset);
                }
            }
        }
    }

    let unanswered = names.into_iter().find(|name| sample.topics[name].ends.contains(&Offset::NONE));
    unanswered.map_or(Ok(()), |name| Err(SourceError::Disagreement(name)))
}

/// Fails if any broker knows a topic, a partition or a leader that `metadata` lacks.
async fn confirm(broker: &Broker, client: &Cluster, metadata: &Metadata) -> Result<(), SourceError> {
    let request = MetadataRequest { topics: None, allow_auto_topic_creation: false, ..Default::default() };
    let answers = client.ask_all(&request).await?;
    let known = BTreeMap::from_iter(metadata.topics.iter().map(|topic| (topic.id.0, topic)));

    for (_, response) in answers {
        for topic in response?.topics {
            let name = topic.name.unwrap_or_default();
            let is_known = topic.partitions.iter().all(|one| {
                let ours = known
                    .get(&topic.topic_id)
                    .and_then(|ours| ours.partition(PartitionIndex(one.partition_index)));
                ours.is_some_and(|ours| ours.leader_epoch >= one.leader_epoch)
            });
            if !is_known && !topic.is_internal && !broker.standby.selection.excludes(&name) {
                return Err(SourceError::Disagreement(name));
            }
        }
    }
    Ok(())
}

async fn read_groups(
    client: &Cluster,
    metadata: &Metadata,
    mut unlisted: BTreeSet<Str>,
    sample: &mut Sample,
) -> Result<(), SourceError> {
    // No broker lists the groups of such a partition.
    let offline =
        metadata.partitions().find(|(topic, one)| topic.name == CONSUMER_OFFSETS && one.leader.is_none());
    if let Some((topic, partition)) = offline {
        return Err(SourceError::NoLeader(format!("{}-{}", topic.name, partition.index)));
    }

    for (coordinator, response) in client.ask_all(&ListGroupsRequest::default()).await? {
        let response = response?;
        check_error_code(response.error_code, None, || format!("the groups of broker {coordinator}"))?;

        for group in &response.groups {
            unlisted.remove(&group.group_id);
        }

        let (shares, others): (Vec<_>, Vec<_>) = response.groups.into_iter().partition(is_share);
        for groups in others.chunks(NAMES_PER_REQUEST) {
            let ids = groups.iter().map(|group| group.group_id.clone());
            read_offsets(client, coordinator, ids, sample).await?;
        }
        for groups in shares.chunks(NAMES_PER_REQUEST) {
            read_start_offsets(client, coordinator, groups, sample).await?;
        }
        add_members(others.iter().chain(&shares), sample);
    }

    // ListGroups silently leaves out what the standby may not describe.
    for group in unlisted {
        match client.coordinator(&group).await {
            Err(error) if error.code() == Some(ErrorCode::GroupAuthorizationFailed) => {
                sample.hidden_groups.insert(group);
            }
            coordinator => read_offsets(client, coordinator?, [group].into_iter(), sample).await?,
        }
    }
    sample.hides_groups = denies_groups(client, metadata).await?;
    Ok(())
}

/// Each broker checks the permission before it looks for the group. FindCoordinator would create the offsets topic.
async fn denies_groups(client: &Cluster, metadata: &Metadata) -> Result<bool, SourceError> {
    let Some(any) = metadata.brokers.first() else { return Ok(false) };
    let group = OffsetFetchRequestGroup { group_id: PROBED_GROUP.into(), topics: None, ..Default::default() };
    let request = OffsetFetchRequest { groups: vec![group], ..Default::default() };

    let response =
        client.ask_broker_with_max_version(any.id, &request, OFFSETS_BY_NAME, Duration::ZERO).await?;
    Ok(response.groups.iter().any(|group| group.error_code == ErrorCode::GroupAuthorizationFailed.code()))
}

fn is_share(group: &ListedGroup) -> bool {
    group.group_type.eq_ignore_ascii_case("share")
}

fn add_members<'a>(groups: impl Iterator<Item = &'a ListedGroup>, sample: &mut Sample) {
    let active = groups.filter(|group| !matches!(group.group_state.as_str(), "Empty" | "Dead"));
    let active = BTreeSet::from_iter(active.map(|group| &group.group_id));

    for topic in sample.topics.values_mut() {
        topic.active_groups.extend(topic.groups.keys().filter(|group| active.contains(group)).cloned());
    }
}

/// Returns false for a group that is gone, or hidden.
fn check_group(sample: &mut Sample, group: &Str, code: i16) -> Result<bool, SourceError> {
    match ErrorCode::from_code(code) {
        Some(ErrorCode::GroupIdNotFound) => return Ok(false),
        Some(ErrorCode::GroupAuthorizationFailed) => {
            sample.hidden_groups.insert(group.detached());
            return Ok(false);
        }
        _ => {}
    }

    check_error_code(code, None, || format!("the offsets of group {group}"))?;
    Ok(true)
}

async fn read_offsets(
    client: &Cluster,
    coordinator: BrokerId,
    groups: impl Iterator<Item = Str>,
    sample: &mut Sample,
) -> Result<(), SourceError> {
    let mut request = OffsetFetchRequest { require_stable: sample.is_strict, ..Default::default() };
    for group_id in groups {
        request.groups.push(OffsetFetchRequestGroup { group_id, topics: None, ..Default::default() });
    }
    let response =
        client.ask_broker_with_max_version(coordinator, &request, OFFSETS_BY_NAME, Duration::ZERO).await?;

    for group in response.groups {
        let id = group.group_id.detached();
        if !check_group(sample, &id, group.error_code)? {
            continue;
        }

        sample.read_groups.insert(id.clone());
        for topic in group.topics {
            let Some(sampled) = sample.topics.get_mut(&topic.name) else { continue };
            for one in topic.partitions {
                if one.error_code == ErrorCode::UnstableOffsetCommit.code() {
                    sample.read_groups.remove(&id);
                    sampled.active_groups.insert(id.clone());
                    continue;
                }

                check_error_code(one.error_code, None, || format!("the offsets of group {id}"))?;
                let metadata = one.metadata.as_deref().unwrap_or_default().to_owned();
                sampled.add(&id, one.partition_index, Position { offset: one.committed_offset, metadata });
            }
        }
    }
    Ok(())
}

async fn read_start_offsets(
    client: &Cluster,
    coordinator: BrokerId,
    groups: &[ListedGroup],
    sample: &mut Sample,
) -> Result<(), SourceError> {
    let mut request = DescribeShareGroupOffsetsRequest::default();
    for group in groups {
        request
            .groups
            .push(DescribeShareGroupOffsetsRequestGroup { group_id: group.group_id.clone(), topics: None });
    }

    for group in client.ask_broker(coordinator, &request).await?.groups {
        let id = group.group_id.detached();
        if !check_group(sample, &id, group.error_code)? {
            continue;
        }
        sample.share_groups.insert(id.clone());

        for topic in group.topics {
            let Some(sampled) = sample.topics.get_mut(&topic.topic_name) else { continue };
            for one in topic.partitions {
                check_error_code(one.error_code, None, || format!("the offsets of share group {id}"))?;
                sampled.add(
                    &id,
                    one.partition_index,
                    Position { offset: one.start_offset, ..Position::default() },
                );
            }
        }
    }
    Ok(())
}
