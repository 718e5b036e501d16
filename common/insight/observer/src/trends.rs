//! The trends and the history of groups. Apache Kafka and older versions of Klamm report none, and each view works
//! without them. So a request that fails only leaves them out.

use crate::patience;
use futures::future::join_all;
use klamm_evidence::{GroupReport, Trend};
use klamm_private::{GroupReports, PrivateRequest, TotalLag};
use klamm_sdk::Cluster;
use klamm_types::{BrokerId, Str};
use std::collections::BTreeMap;
use tokio::time::timeout;

/// Returns the trends of the groups that the user may describe, together with all their topics.
pub async fn group_trends(cluster: &Cluster) -> BTreeMap<String, Trend> {
    let Ok(Ok(metadata)) = timeout(patience(cluster), cluster.metadata(Some(&[]))).await else {
        return BTreeMap::new();
    };

    let brokers: Vec<_> = metadata.brokers.iter().map(|broker| broker.id.0).collect();
    trends_of(cluster, &brokers).await
}

pub async fn group_history(cluster: &Cluster, group: &Str) -> Option<GroupReport> {
    let coordinator = timeout(patience(cluster), cluster.coordinator(group)).await.ok()?.ok()?;
    ask(cluster, coordinator, GroupReports(Some(group.clone()))).await?.remove(group.as_str())
}

/// Returns the past lag of all groups together, as far back as every broker remembers its part.
pub async fn total_lag_history(cluster: &Cluster) -> Option<GroupReport> {
    let mut calls = Vec::new();
    for broker in &cluster.metadata(Some(&[])).await.ok()?.brokers {
        calls.push(ask(cluster, broker.id, TotalLag));
    }

    let answers = join_all(calls).await.into_iter();
    let parts: Vec<_> = answers.map(|answer| answer?.remove("")).collect::<Option<_>>()?;
    let covered = parts.iter().map(|part| part.samples.first().map(|oldest| oldest.age)).min()??;
    Some(GroupReport::total(parts.into_iter(), covered))
}

pub(crate) async fn trends_of(cluster: &Cluster, brokers: &[i32]) -> BTreeMap<String, Trend> {
    let mut calls = Vec::new();
    for id in brokers {
        calls.push(ask(cluster, BrokerId(*id), GroupReports(None)));
    }

    let reports = join_all(calls).await.into_iter().flatten().flatten();
    reports.map(|(id, report)| (id, report.trend)).collect()
}

async fn ask<R: PrivateRequest>(cluster: &Cluster, broker: BrokerId, request: R) -> Option<R::Response> {
    timeout(patience(cluster), cluster.call(Some(broker), &request)).await.ok()?.ok()?.ok()
}
