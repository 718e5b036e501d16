//! The members and the progress of groups.

use crate::{brokers::Answer, reason};
use futures::{future::join_all, join};
use klamm_advice::{Group, Member, Progress};
use klamm_client::{ClientError, MemberInfo};
use klamm_protocol::ErrorCode;
use klamm_sdk::Cluster;
use klamm_types::{Offset, Str};
use std::collections::{BTreeMap, BTreeSet};

/// Each group with members takes several requests.
const GROUPS_MAX: usize = 2000;
const CONNECTIONS: usize = 4;

/// Returns the groups, and the reason why some may be missing or incomplete.
pub async fn observe(cluster: &Cluster, answers: &[Answer]) -> (BTreeMap<String, Group>, Option<String>) {
    let mut missing = answers.iter().find_map(|answer| answer.groups.as_ref().err().cloned());
    let mut listed: Vec<_> = answers.iter().flat_map(|answer| answer.groups.iter().flatten()).collect();
    listed.sort_by_key(|group| (group.group_state == "Empty", &group.group_id));
    if listed.len() > GROUPS_MAX {
        listed.truncate(GROUPS_MAX);
        missing = Some(format!("only the first {GROUPS_MAX} groups are examined"));
    }
    let ids: Vec<_> = listed.iter().map(|group| group.group_id.clone()).collect();
    let active = &ids[..listed.partition_point(|group| group.group_state != "Empty")];
    let shares = active.chunks(active.len().div_ceil(CONNECTIONS).max(1));
    let (members, progress) =
        join!(join_all(shares.map(|ids| members(cluster, ids))), progress(cluster, &ids));

    let mut groups = BTreeMap::new();
    for one in listed {
        let (kind, state) = (one.group_type.to_lowercase(), one.group_state.to_string());
        groups.insert(one.group_id.to_string(), Group { kind, state, ..Group::default() });
    }
    let mut note = |error: ClientError| {
        // a group may end during the observation
        if error.code() != Some(ErrorCode::GroupIdNotFound) {
            missing.get_or_insert_with(|| reason(&error));
        }
    };
    for (id, described) in members.into_iter().flatten() {
        let group = groups.entry(id.to_string()).or_default();
        match described {
            Ok((state, members)) => (group.state, group.members) = (state, members),
            Err(error) => note(error),
        }
    }
    for (id, found) in progress.map_err(&mut note).unwrap_or_default() {
        groups.entry(id.to_string()).or_default().progress = found.map_err(&mut note).unwrap_or_default();
    }
    (groups, missing)
}

type OfGroups<T> = Vec<(Str, Result<T, ClientError>)>;

/// Returns the state and the members of each group.
async fn members(cluster: &Cluster, ids: &[Str]) -> OfGroups<(String, Vec<Member>)> {
    let (mut client, mut all) = (cluster.client(), Vec::new());
    for id in ids {
        let described = client.describe_group(id).await;
        let has_timed_out = described.as_ref().is_err_and(ClientError::is_retriable);
        all.push((
            id.clone(),
            described.map(|one| (one.state.to_string(), one.members.iter().map(member).collect())),
        ));
        if has_timed_out {
            break; // each of the others could take as long
        }
    }
    all
}

fn member(info: &MemberInfo) -> Member {
    // the assignment of a streams member names subtopologies, not topics
    let topics = info.assignment.iter().filter(|_| info.protocol != "streams");
    let partitions =
        topics.flat_map(|(topic, indexes)| indexes.iter().map(move |index| (topic.to_string(), *index)));
    Member { client_id: info.client_id.to_string(), partitions: partitions.collect() }
}

async fn progress(
    cluster: &Cluster,
    ids: &[Str],
) -> Result<OfGroups<BTreeMap<(String, i32), Progress>>, ClientError> {
    let lags = cluster.lags(ids).await?;
    let behind =
        lags.values().flatten().flat_map(|lag| &lag.partitions).filter(|one| one.committed < one.end);
    let keys: BTreeSet<_> = behind.map(|one| (one.topic.clone(), one.partition)).collect();
    let watermarks = cluster.watermarks(&Vec::from_iter(keys)).await?;
    let progress = |one: &klamm_client::Lag| {
        let start = watermarks.get(&(one.topic.clone(), one.partition)).map(|marks| marks.start.0);
        let progress =
            Progress { committed: one.committed.0, start, end: one.end.0, lag: one.messages, age: one.age };
        ((one.topic.to_string(), one.partition.0), progress)
    };
    let of_group = |lag: klamm_sdk::GroupLag| {
        lag.partitions.iter().filter(|one| one.committed != Offset::NONE).map(progress).collect()
    };
    Ok(lags.into_iter().map(|(id, lag)| (id, lag.map(of_group))).collect())
}
