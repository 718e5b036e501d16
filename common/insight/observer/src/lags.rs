//! The lag as people need it. That of autoscalers counts what more consumers could read now, so it is 0 behind an open
//! transaction, and for a group that has no offset.

use crate::{Rights, rights::group_denial};
use futures::future::join_all;
use klamm_protocol::ErrorCode;
use klamm_sdk::{Cluster, GroupLag, PartitionKey, Result};
use klamm_types::Str;
use std::collections::{BTreeMap, BTreeSet};

const PARALLEL_GROUPS: usize = 8;

#[derive(Clone, Debug, Default)]
pub struct Waiting {
    /// It includes `held`. A partition in which all waiting records are held has no age.
    pub lag: GroupLag,
    /// The number of offsets behind an open transaction.
    pub held: BTreeMap<PartitionKey, i64>,
    /// For a group without any offset: the partitions of its members that have records. Their lag is unknown.
    pub uncommitted: Vec<PartitionKey>,
}

impl Waiting {
    /// Returns a partition in which the group has read everything before an open transaction.
    #[must_use]
    pub fn blocked(&self) -> Option<&PartitionKey> {
        let mut without_age = self.lag.partitions.iter().filter(|one| one.age.is_none());
        without_age.find_map(|one| {
            let (key, held) = self.held.get_key_value(&(one.topic.clone(), one.partition))?;
            (*held == one.messages).then_some(key)
        })
    }
}

/// Does not wait for partitions without a leader.
pub async fn lags(cluster: &Cluster, groups: &[Str]) -> Result<BTreeMap<Str, Result<Waiting>>> {
    let mut all = committed_lags(cluster, groups).await?;
    let has_no_offset = |id: &&Str| {
        all[*id].as_ref().is_ok_and(|one| one.lag.partitions.is_empty() && one.lag.unknown.is_empty())
    };
    let new: Vec<Str> = groups.iter().filter(has_no_offset).cloned().collect();

    for ids in new.chunks(PARALLEL_GROUPS) {
        let mut calls = Vec::new();
        for id in ids {
            calls.push(assigned_with_records(cluster, id));
        }
        for (id, found) in ids.iter().zip(join_all(calls).await) {
            all.insert(id.clone(), found.map(|uncommitted| Waiting { uncommitted, ..Waiting::default() }));
        }
    }
    Ok(all)
}

/// Like [`lags`], for groups that a listing has named. It causes no denial.
pub async fn lags_of_listed(cluster: &Cluster, groups: &[Str]) -> Result<BTreeMap<Str, Result<Waiting>>> {
    let denied = Rights::on_cluster(cluster).await.denied_groups(cluster, groups).await;
    let permitted: Vec<Str> = groups.iter().filter(|id| !denied.contains(*id)).cloned().collect();

    let mut all = lags(cluster, &permitted).await?;
    all.extend(denied.iter().map(|id| (id.clone(), Err(group_denial(id)))));
    Ok(all)
}

/// Like [`lags`], without [`Waiting::uncommitted`].
pub async fn committed_lags(cluster: &Cluster, groups: &[Str]) -> Result<BTreeMap<Str, Result<Waiting>>> {
    let lags = cluster.lags(groups).await?;
    let stable = cluster.stable_offsets(&behind(lags.values().flatten())).await?;

    let add_held = |mut lag: GroupLag| {
        let mut held = BTreeMap::new();
        for one in &mut lag.partitions {
            let key = (one.topic.clone(), one.partition);
            let Some(first) = stable.get(&key).map(|stable| stable.0.max(one.committed.0)) else { continue };
            if first < one.end.0 {
                // Apache Kafka tells only the end offset, so there the lag has counted the held records already.
                let readable = one.messages.min(first - one.committed.0);
                one.messages = readable + one.end.0 - first;
                one.age = one.age.filter(|_| readable > 0);
                held.insert(key, one.end.0 - first);
            }
        }
        Waiting { lag, held, uncommitted: Vec::new() }
    };
    Ok(lags.into_iter().map(|(id, lag)| (id, lag.map(add_held))).collect())
}

/// Returns the partitions in which one of the groups is not at the end.
pub(crate) fn behind<'a>(lags: impl Iterator<Item = &'a GroupLag>) -> Vec<PartitionKey> {
    let behind = lags.flat_map(|lag| &lag.partitions).filter(|one| one.committed < one.end);
    Vec::from_iter(behind.map(|one| (one.topic.clone(), one.partition)).collect::<BTreeSet<_>>())
}

async fn assigned_with_records(cluster: &Cluster, group: &Str) -> Result<Vec<PartitionKey>> {
    let members = match cluster.describe_group(group).await {
        Err(error) if error.code() == Some(ErrorCode::GroupIdNotFound) => return Ok(Vec::new()),
        described => described?.members,
    };

    let assigned: BTreeSet<_> = members.iter().flat_map(crate::groups::assigned).collect();
    let mut keys = Vec::from_iter(assigned);
    let watermarks = cluster.watermarks(&keys).await?;
    keys.retain(|key| watermarks.get(key).is_none_or(|marks| marks.start < marks.end));
    Ok(keys)
}
