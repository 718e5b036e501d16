//! Reads the lag of a group when an autoscaler asks for it, and passes it to the group's [`Scaler`].

use super::access::{self, Caller};
use crate::{context::Context, observe};
use futures::future::BoxFuture;
use klamm_plan::{
    autoscaling::{GroupSample, PartitionSample, Query, Scaler},
    group::{is_read, max_lag},
    tenancy::Grant,
};
use klamm_sdk::{Cluster, GroupDescription, Lag};
use klamm_types::{Mono, Offset, Str};
use std::{collections::BTreeMap, sync::Arc, time::Duration};
use tokio::{
    sync::{Mutex, Semaphore},
    time::timeout,
};

/// KEDA asks for the value and for the activity in a row.
const CACHE_TIME: Duration = Duration::from_secs(2);
const FORGET_AFTER: Duration = Duration::from_secs(600);
/// Per namespace, so that no tenant can use up the limit of the others.
const QUERIES_MAX: usize = 2000;
const CONCURRENT_READS_MAX: usize = 16;
const READ_TIMEOUT: Duration = Duration::from_secs(5);

#[derive(Clone, Copy, Debug)]
pub(super) struct Reading {
    pub(super) lag: Duration,
    pub(super) consumers_wanted: usize,
    /// True if there are unread messages, or messages have arrived since the previous reading.
    pub(super) is_active: bool,
}

/// An autoscaler keeps its replicas after an error.
#[derive(Debug, thiserror::Error)]
pub(super) enum ReadError {
    #[error(
        "this operator manages no Cluster of this name in the namespace; set clusterNamespace if it is elsewhere"
    )]
    NoCluster,
    #[error(
        "a tenant's trigger needs tokenFromEnv, with the key scalerToken of the Secret of one of its Users"
    )]
    Unauthenticated,
    #[error("{0}")]
    NotPermitted(String),
    #[error("the group has no committed offsets for the selected topics")]
    NoOffsets,
    #[error("the lag is unknown: {0}")]
    Unavailable(String),
}

pub(super) trait LagSource: Send + Sync {
    fn read<'a>(&'a self, query: &'a Query, caller: &'a Caller) -> BoxFuture<'a, Result<Reading, ReadError>>;
}

pub(super) struct Readings {
    context: Arc<Context>,
    reads: Semaphore,
    latest: Mutex<BTreeMap<Query, Entry>>,
}

struct Entry {
    at: Mono,
    /// Sum of the end offsets.
    produced: i64,
    target: Duration,
    scaler: Scaler,
    reading: Reading,
}

impl LagSource for Readings {
    fn read<'a>(&'a self, query: &'a Query, caller: &'a Caller) -> BoxFuture<'a, Result<Reading, ReadError>> {
        Box::pin(async move {
            timeout(READ_TIMEOUT, self.refresh(query, caller))
                .await
                .map_err(|_| unavailable("the brokers did not report it in time"))?
        })
    }
}

impl Readings {
    pub(super) fn new(context: Arc<Context>) -> Self {
        Self { context, reads: Semaphore::new(CONCURRENT_READS_MAX), latest: Mutex::default() }
    }

    async fn refresh(&self, query: &Query, caller: &Caller) -> Result<Reading, ReadError> {
        let context = &*self.context;
        let _permit = self.reads.acquire().await;
        let grant = access::admit(context, query, caller).await?;

        if let Some(entry) = self.latest.lock().await.get(query)
            && context.now().since(entry.at) < CACHE_TIME
        {
            return Ok(entry.reading);
        }

        // a slow broker must not delay the reconciliations, which take turns
        let client = observe::admin(context, &query.names).await.map_err(unavailable)?.concurrent_client();
        let (sample, has_unread) = sample(context, &client, query, &grant).await?;
        let target = target(&client, query).await?;

        let (at, lag, produced) = (sample.at, sample.lag, sample.partitions.iter().map(|one| one.end).sum());
        let mut latest = self.latest.lock().await;
        latest.retain(|_, entry| at.since(entry.at) < FORGET_AFTER);
        let previous = latest.remove(query);
        if is_full(latest.keys(), query.namespace()) {
            return Err(unavailable(format!(
                "the operator serves at most {QUERIES_MAX} autoscalers per namespace"
            )));
        }
        let is_active = has_unread || previous.as_ref().is_some_and(|entry| entry.produced != produced);
        let previous = previous.filter(|entry| entry.target == target);
        let mut scaler = previous.map_or_else(|| Scaler::new(target, sample.clone()), |entry| entry.scaler);
        let reading = Reading { lag, consumers_wanted: scaler.update(sample), is_active };
        latest.insert(query.clone(), Entry { at, produced, target, scaler, reading });
        Ok(reading)
    }
}

fn is_full<'a>(queries: impl Iterator<Item = &'a Query>, namespace: &str) -> bool {
    queries.filter(|query| query.namespace() == namespace).count() >= QUERIES_MAX
}

async fn target(client: &Cluster, query: &Query) -> Result<Duration, ReadError> {
    if let Some(target) = query.target {
        return Ok(target);
    }

    match client.group_settings(&Str::from(query.group.as_str())).await {
        Err(error) if error.is_retriable() => Err(unavailable(error)),
        // The first brokers refuse the request, because their groups have no settings.
        settings => Ok(Query::default_target(max_lag(&settings.unwrap_or_default()))),
    }
}

/// Also returns true if any partition has unread messages, even one without a committed offset.
async fn sample(
    context: &Context,
    client: &Cluster,
    query: &Query,
    grant: &Grant,
) -> Result<(GroupSample, bool), ReadError> {
    let group = Str::from(query.group.as_str());
    let mut progress = client.group_progress(&group).await.map_err(unavailable)?;
    let trend = klamm_observer::group_history(client, &group).await.map(|report| report.trend);
    progress.offsets.retain(|(topic, _), _| match &query.topic {
        Some(only) => only == topic.as_str(),
        None => is_read(trend.as_ref(), topic),
    });
    let Some((first, _)) = progress.offsets.keys().next().cloned() else { return Err(ReadError::NoOffsets) };

    progress.offsets.retain(|(topic, _), _| grant.may_read(topic));
    if progress.offsets.is_empty() {
        return Err(ReadError::NotPermitted(format!(
            "no Topic has this namespace in spec.readers for {first}"
        )));
    }
    let lags = client.topic_lags(&progress).await.map_err(unavailable)?;
    let GroupDescription { state, members } = client.describe_group(&group).await.map_err(unavailable)?;
    let is_committed = |lag: &&Lag| lag.committed != Offset::NONE;
    let oldest =
        lags.iter().filter(is_committed).try_fold(Duration::ZERO, |oldest, lag| Some(oldest.max(lag.age?)));
    let partition = |lag: &Lag| PartitionSample {
        end: lag.end.0,
        lag_messages: is_committed(&lag).then_some(lag.messages),
    };
    let sample = GroupSample {
        at: context.now(),
        members: members.len(),
        is_shared: progress.is_shared,
        is_rebalancing: state.ends_with("Rebalance") || matches!(state.as_str(), "Assigning" | "Reconciling"),
        lag: oldest.ok_or_else(|| unavailable("the brokers need an upgrade to report it in seconds"))?,
        partitions: lags.iter().map(partition).collect(),
    };
    Ok((sample, lags.iter().any(|lag| lag.messages > 0)))
}

fn unavailable(reason: impl ToString) -> ReadError {
    ReadError::Unavailable(reason.to_string())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_namespace_has_its_own_limit() {
        let queries = vec![
            Query::from_selector("greedy", "cluster=a,clusterNamespace=shop,group=b").unwrap();
            QUERIES_MAX
        ];
        assert!(is_full(queries.iter(), "greedy") && !is_full(queries.iter(), "shop"));
    }
}
