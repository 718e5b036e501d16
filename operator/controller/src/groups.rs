//! Reconciles ConsumerGroups. All of a Cluster are measured together, and each change of a spec is applied at once.

use crate::{apply, context::Context, error::Error, observe, workers::Worker};
use futures::future::join_all;
use k8s_openapi::{apimachinery::pkg::apis::meta::v1::Time, jiff::Timestamp};
use klamm_advice::Trend;
use klamm_client::ClientError;
use klamm_operator_api::{ConsumerGroup, ConsumerGroupStatus, annotation};
use klamm_plan::{
    Reason, Refusal,
    cluster::{Names, standby},
    group::{
        Changes, Claims, Measurement, Outcome, Settings, changes, group_id, is_read, max_lag, recorded_keys,
        status,
    },
    tenancy::{self, Grant, Tenancy, tenant_of},
    topic::ClusterState,
};
use klamm_protocol::ErrorCode;
use klamm_sdk::{Cluster, ConfigResource, GroupLag};
use klamm_types::{Mono, Str};
use kube::ResourceExt;
use std::{collections::BTreeMap, sync::Arc, time::Duration};
use tracing::{info, warn};

/// Interval of the measurements, and of the checks for changes that were made directly in Kafka.
const ROUND: Duration = Duration::from_secs(30);

pub(crate) fn cluster_of(group: &ConsumerGroup) -> Names {
    tenancy::cluster_of(&group.metadata, &group.spec.cluster_ref)
}

#[derive(Default)]
pub(crate) struct GroupWorker {
    /// The end of the last pass over all objects. The pause counts from there, however long a pass takes.
    last_round: Option<Mono>,
    /// By uid, the generation and the pause of the objects that this round has compared with Kafka. Each written
    /// status wakes the worker, which must not measure them again.
    compared: BTreeMap<String, (Option<i64>, bool)>,
}

impl GroupWorker {
    fn is_due(&self, group: &ConsumerGroup) -> bool {
        self.compared.get(&identity(group)) != Some(&version(group))
    }
}

impl Worker for GroupWorker {
    async fn reconcile(&mut self, context: &Context, names: &Names) -> Option<Duration> {
        // An object is among the deletions before it leaves the store.
        let cache = &context.caches.groups;
        let mut deleted = cache.deletions();
        deleted.retain(|group| cluster_of(group) == *names);
        let stored = cache.store().state_filter(|group| cluster_of(group) == *names);
        let is_deleted = |group: &ConsumerGroup| deleted.iter().any(|one| one.uid() == group.uid());
        let all: Vec<&ConsumerGroup> =
            stored.iter().map(|group| &**group).filter(|one| !is_deleted(one)).collect();

        if all.is_empty() && deleted.is_empty() {
            return None;
        }
        if !observe::is_in_charge(context, names) {
            cache.forget_deletions(&deleted);
            return Some(ROUND);
        }

        let started = context.now();
        if self.last_round.is_some_and(|ended| started.since(ended) >= ROUND) {
            *self = Self::default();
        }

        let key = ("ConsumerGroup", names.namespace.clone(), names.cluster.clone());
        let pass = Pass { context, names, is_failing: context.retries().is_lasting(&key) };
        let outcome = pass.run(self, &all, &deleted).await;
        context.metrics.reconciled(key.0, outcome.is_ok(), context.now().since(started));
        let last_round = *self.last_round.get_or_insert_with(|| context.now());

        let Err(error) = outcome else {
            context.retries().succeeded(&key);
            return Some(ROUND.saturating_sub(context.now().since(last_round)));
        };
        warn!(namespace = names.namespace, cluster = names.cluster, %error, "cannot reconcile the ConsumerGroups");
        Some(context.retries().failed(key, context.now()).min(ROUND))
    }
}

fn identity(group: &ConsumerGroup) -> String {
    group.uid().unwrap_or_default()
}

fn version(group: &ConsumerGroup) -> (Option<i64>, bool) {
    (group.metadata.generation, annotation::is_paused(group))
}

struct Pass<'a> {
    context: &'a Context,
    names: &'a Names,
    /// True if several reconciliations have failed before this one.
    is_failing: bool,
}

impl Pass<'_> {
    async fn run(
        &self,
        worker: &mut GroupWorker,
        all: &[&ConsumerGroup],
        deleted: &[Arc<ConsumerGroup>],
    ) -> Result<(), Error> {
        let Some(cluster) = observe::cluster_of_topics(self.context, self.names) else {
            self.context.caches.groups.forget_deletions(deleted);
            worker.compared.clear();
            let outcomes =
                all.iter().filter_map(|group| Some((*group, self.without_cluster(group)?))).collect();
            return self.report_all(outcomes).await;
        };

        let tenancy = observe::tenancy_with_readers(self.context, &cluster);
        let claims = Claims::new(Some(&tenancy), all);
        let waiting = match observe::availability(&cluster) {
            // Its consumers run elsewhere.
            _ if standby::awaits_promotion(&cluster) => {
                Some(Outcome::Waiting(Reason::Standby, standby::AWAITS_PROMOTION.to_owned()))
            }
            ClusterState::Unavailable(message) => Some(Outcome::Waiting(Reason::ClusterNotReady, message)),
            _ => None,
        };

        let mut idle = vec![];
        let mut due = vec![];
        for group in all.iter().copied() {
            let invalid = || waiting.as_ref().and_then(|_| klamm_plan::group::settings(group).err());
            let refusal = claims.check(group).err().or_else(invalid);
            if let Some(outcome) = refusal.map(Outcome::Stalled).or_else(|| waiting.clone()) {
                worker.compared.remove(&identity(group));
                idle.push((group, outcome));
            } else if worker.is_due(group) {
                due.push(group);
            }
        }
        let reported = self.report_all(idle).await;

        if waiting.is_some() || (due.is_empty() && deleted.is_empty()) {
            return reported;
        }
        let outcome = self.compare_with_kafka(worker, &tenancy, &claims, &due, deleted).await;
        if let Err(error) = &outcome {
            due.retain(|group| worker.is_due(group));
            self.report_failure(&due, error).await?;
        }
        outcome.and(reported)
    }

    fn without_cluster(&self, group: &ConsumerGroup) -> Option<Outcome> {
        if !self.context.watches(&self.names.namespace) {
            // An existing status may be that of an operator for all namespaces.
            return group.status.is_none().then(|| Outcome::Stalled(tenancy::not_watched()));
        }
        Some(Outcome::Waiting(
            Reason::ClusterAbsent,
            tenancy::absent(&group.metadata, &group.spec.cluster_ref),
        ))
    }

    async fn compare_with_kafka(
        &self,
        worker: &mut GroupWorker,
        tenancy: &Tenancy,
        claims: &Claims<'_>,
        due: &[&ConsumerGroup],
        deleted: &[Arc<ConsumerGroup>],
    ) -> Result<(), Error> {
        // A slow coordinator must not delay Topics and Users, which take turns.
        let client = observe::admin(self.context, self.names).await?.concurrent_client();

        for group in deleted {
            let resets: Changes = claims.released(group).into_iter().map(|key| (key, None)).collect();
            if let Some(refusal) = self.configure(&client, group, &resets).await? {
                warn!(group = group_id(group), %refusal, "cannot reset the settings of a deleted ConsumerGroup");
            }
            self.context.caches.groups.forget_deletions(std::slice::from_ref(group));
            worker.compared.clear(); // the status of a successor may name these settings
        }

        let trends = klamm_observer::group_trends(&client).await;
        let mut outcome = Ok(());
        for groups in due.chunks(apply::CONCURRENT_WRITES) {
            let mut calls = vec![];
            for group in groups {
                let grant = tenancy.grant(tenant_of(&group.metadata, &group.spec.cluster_ref));
                let grant = grant.expect("the claims have admitted its namespace");
                calls.push(self.reconcile(&client, claims, grant, group, trends.get(group_id(group))));
            }

            for (group, result) in groups.iter().zip(join_all(calls).await) {
                match result {
                    Ok(()) => _ = worker.compared.insert(identity(group), version(group)),
                    Err(error) => outcome = Err(error),
                }
            }
            if matches!(outcome, Err(Error::Kafka(_))) {
                break; // each of the others would wait for the same time-out
            }
        }
        outcome
    }

    async fn reconcile(
        &self,
        client: &Cluster,
        claims: &Claims<'_>,
        grant: Grant,
        group: &ConsumerGroup,
        trend: Option<&Trend>,
    ) -> Result<(), Error> {
        let id = Str::from(group_id(group));
        let mut actual = client.group_settings(&id).await?;
        let measurement = measure(client, id, &grant, trend).await;

        let mut current = group.clone();
        let outcome = match claims.settings(group) {
            Err(refusal) => Outcome::Stalled(refusal),
            Ok(_) if annotation::is_paused(group) => Outcome::Paused,
            Ok(wanted) => self.apply_settings(client, &mut current, wanted, &mut actual).await?,
        };

        let measurement = Measurement { max_lag: max_lag(&actual), ..measurement };
        self.report(&current, &outcome, Some(&measurement)).await.map(drop)
    }

    /// Keeps the status of `group`, and the `actual` settings, up to date.
    async fn apply_settings(
        &self,
        client: &Cluster,
        group: &mut ConsumerGroup,
        wanted: Settings,
        actual: &mut Settings,
    ) -> Result<Outcome, Error> {
        let own: Vec<String> = wanted.keys().cloned().collect();
        let needed = changes(&wanted, recorded_keys(group), actual);

        if !needed.is_empty() && own.iter().any(|key| !recorded_keys(group).contains(key)) {
            group.status = self.report(group, &Outcome::Configuring(own.clone()), None).await?;
        }
        if let Some(refusal) = self.configure(client, group, &needed).await? {
            return Ok(Outcome::Stalled(refusal));
        }

        actual.retain(|key, _| !needed.contains_key(key));
        let others = actual.keys().filter(|key| !own.contains(key)).cloned().collect();
        actual.extend(wanted);
        Ok(Outcome::Ready { own, others })
    }

    /// Makes all changes or none. Returns the reason if the brokers refuse them.
    async fn configure(
        &self,
        client: &Cluster,
        group: &ConsumerGroup,
        changes: &Changes,
    ) -> Result<Option<Refusal>, Error> {
        if changes.is_empty() {
            return Ok(None);
        }

        let id = group_id(group);
        match client.alter_configs(&ConfigResource::Group(Str::from(id)), changes).await {
            Err(error @ ClientError::Refused { .. }) if !error.is_retriable() => {
                Ok(Some(Refusal { reason: Reason::Refused, message: error.to_string() }))
            }
            outcome => {
                outcome?;
                info!(
                    cluster = self.names.cluster,
                    group = id,
                    ?changes,
                    "changed the settings of the group"
                );
                Ok(None)
            }
        }
    }

    /// Names an error in the status only if it has lasted.
    async fn report_failure(&self, groups: &[&ConsumerGroup], error: &Error) -> Result<(), Error> {
        if matches!(error, Error::Kafka(_)) {
            self.context.admins.forget(self.names).await;
        }

        let Some(refusal) = error.lasting().filter(|_| self.is_failing) else { return Ok(()) };

        // This pass may have recorded settings in them.
        let cache = &self.context.caches.groups;
        let newest = |group: &&ConsumerGroup| cache.get(&group.namespace()?, &group.name_any());
        let current: Vec<_> = groups.iter().filter_map(newest).collect();

        let outcomes = current.iter().map(|group| (&**group, Outcome::Stalled(refusal.clone()))).collect();
        self.report_all(outcomes).await
    }

    /// An object whose status cannot be written stops no other.
    async fn report_all(&self, outcomes: Vec<(&ConsumerGroup, Outcome)>) -> Result<(), Error> {
        let mut result = Ok(());
        for (group, outcome) in outcomes {
            result = result.and(self.report(group, &outcome, None).await.map(drop));
        }
        result
    }

    /// Returns the status that the object has afterwards.
    async fn report(
        &self,
        group: &ConsumerGroup,
        outcome: &Outcome,
        measurement: Option<&Measurement>,
    ) -> Result<Option<ConsumerGroupStatus>, Error> {
        let Some(status) = status(group, outcome, measurement, Time(Timestamp::now())) else {
            return Ok(group.status.clone());
        };

        apply::write_status(self.context, &self.context.caches.groups, group, &status).await?;
        Ok(Some(status))
    }
}

/// Leaves out what the brokers do not tell. The condition KeepingUp then says that the lag is unknown.
async fn measure(client: &Cluster, id: Str, grant: &Grant, trend: Option<&Trend>) -> Measurement {
    let members = match client.describe_group(&id).await {
        Ok(description) => description.members.len().try_into().ok(),
        Err(error) if error.code() == Some(ErrorCode::GroupIdNotFound) => Some(0),
        Err(_) => None,
    };

    let lags = client.lags(std::slice::from_ref(&id)).await;
    let mut lag = lags.ok().and_then(|mut lags| lags.remove(&id)?.ok());

    // The coordinator's trend also covers the topics that the namespace may not read.
    let mut is_trend_permitted = grant.prefix.is_none();
    if let Some(GroupLag { partitions, unknown }) = &mut lag {
        let mut topics =
            partitions.iter().map(|one| &one.topic).chain(unknown.iter().map(|(topic, _)| topic));
        is_trend_permitted = topics.all(|topic| grant.may_read(topic) || !is_read(trend, topic));

        partitions.retain(|one| grant.may_read(&one.topic) && is_read(trend, &one.topic));
        unknown.retain(|(topic, _)| grant.may_read(topic) && is_read(trend, topic));
    }
    let lag = lag.filter(|lag| !lag.partitions.is_empty() && lag.unknown.is_empty());

    Measurement {
        members,
        lag_messages: lag.as_ref().map(GroupLag::messages),
        lag_time: lag.as_ref().and_then(GroupLag::age),
        trend: trend.filter(|_| is_trend_permitted).cloned(),
        ..Measurement::default()
    }
}
