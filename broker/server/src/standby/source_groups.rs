//! Reads the offsets of all groups of the source.

use super::{source::SourceError, survey::NAMES_PER_REQUEST};
use klamm_client::check_error_code;
use klamm_metadata::decide::CONSUMER_OFFSETS;
use klamm_protocol::{
    DescribeShareGroupOffsetsRequest, ErrorCode, FindCoordinatorRequest, ListGroupsRequest,
    OffsetFetchRequest, describe_share_group_offsets_request::DescribeShareGroupOffsetsRequestGroup,
    list_groups_response::ListedGroup, offset_fetch_request::OffsetFetchRequestGroup,
};
use klamm_sdk::{Cluster, Metadata};
use klamm_standby::{PROBED_NAME, Position, Sample};
use klamm_types::{BrokerId, Str};
use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

/// The last version of OffsetFetch with the names of topics.
const OFFSETS_BY_NAME: i16 = 9;

/// The `unlisted` groups are asked for by name, unless the source lists them.
pub(super) async fn read(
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
    for groups in Vec::from_iter(unlisted).chunks(NAMES_PER_REQUEST) {
        let request = FindCoordinatorRequest { coordinator_keys: groups.to_vec(), ..Default::default() };
        let mut coordinated = BTreeMap::<BrokerId, Vec<Str>>::new();
        for found in client.ask(&request).await?.coordinators {
            if check_group(sample, &found.key, found.error_code)? {
                coordinated.entry(BrokerId(found.node_id)).or_default().push(found.key);
            }
        }
        for (coordinator, groups) in coordinated {
            read_offsets(client, coordinator, groups.into_iter(), sample).await?;
        }
    }
    sample.hides_groups = denies_groups(client, metadata).await?;
    Ok(())
}

/// Each broker checks the permission before it looks for the group. FindCoordinator would create the offsets topic.
async fn denies_groups(client: &Cluster, metadata: &Metadata) -> Result<bool, SourceError> {
    let Some(any) = metadata.brokers.first() else { return Ok(false) };
    let group = OffsetFetchRequestGroup { group_id: PROBED_NAME.into(), topics: None, ..Default::default() };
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
