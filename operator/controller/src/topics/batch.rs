//! Reconciles a batch of topics in rounds. A round reads all topics, plans each one, and carries out the steps of each kind together.

use super::{
    TopicName,
    cached_topic::CachedTopic,
    kafka::{Kafka, Query, Snapshot},
    owners::{self, OwnerChanges, Owners},
    queue::{Queue, RetryCause},
    writes::{self, Write},
};
use crate::{context::Context, error::Error, observe};
use k8s_openapi::{apimachinery::pkg::apis::meta::v1::Time, jiff::Timestamp};
use klamm_client::ClientError;
use klamm_operator_api::{Cluster, Topic};
use klamm_plan::{
    budget::Ledger,
    cluster::{
        Names, leaving_brokers,
        standby::{Mirrored, has_sites},
    },
    tenancy::{Tenancy, not_watched},
    topic::{self, ClusterState, Observed, Owner, Step},
};
use klamm_protocol::ErrorCode;
use std::{
    collections::{BTreeMap, BTreeSet, btree_map::Entry},
    sync::Arc,
    time::Duration,
};
use tracing::{debug, info, warn};

/// It is never reached unless a plan does not converge.
const ROUNDS_MAX: usize = 8;
/// The status shows a partition without a leader after this time. Leaders move in a rolling restart.
const OFFLINE_AFTER: Duration = Duration::from_secs(5);
/// The status shows an error that a retry may resolve after this time.
const LASTING_AFTER: Duration = Duration::from_secs(15);

pub(super) struct Batch<'a> {
    context: &'a Context,
    names: &'a Names,
    cluster: Option<&'a Cluster>,
    tenancy: &'a Tenancy,
    state: ClusterState,
    queue: &'a Queue,
    /// Errors of Kafka that a retry cannot resolve. The next round puts them into the status.
    refusals: BTreeMap<TopicName, String>,
    errors: BTreeMap<TopicName, Arc<Error>>,
    retries: BTreeMap<TopicName, RetryCause>,
    /// By the namespace of the tenant. They outlive a round, because a broker may not show the last changes yet.
    ledgers: BTreeMap<String, Ledger>,
    /// The last step of each topic that Kafka has accepted.
    accepted: BTreeMap<TopicName, Step>,
}

/// The input of a round.
#[derive(Default)]
struct View {
    claimants: BTreeMap<TopicName, Vec<Arc<CachedTopic>>>,
    owners: Owners,
    kafka: Snapshot,
    is_namespace_ending: bool,
}

/// The plans of a round.
#[derive(Default)]
struct Changes {
    owners: OwnerChanges,
    kafka: BTreeMap<TopicName, Step>,
    objects: Vec<(Arc<CachedTopic>, Write)>,
    /// The objects of tenants with a budget that have a step in `kafka`.
    budgeted: Vec<Arc<CachedTopic>>,
    /// The topics that the operator has just changed. It reads and plans them again.
    unfinished: BTreeSet<TopicName>,
}

impl<'a> Batch<'a> {
    pub(super) fn new(
        context: &'a Context,
        names: &'a Names,
        cluster: Option<&'a Cluster>,
        tenancy: &'a Tenancy,
        state: ClusterState,
        queue: &'a Queue,
    ) -> Self {
        let (refusals, errors, retries, ledgers, accepted) = Default::default();
        Self { context, names, cluster, tenancy, state, queue, refusals, errors, retries, ledgers, accepted }
    }

    /// Returns the topics that need a retry. An error of one topic does not stop the others.
    pub(super) async fn run(
        mut self,
        kafka: &impl Kafka,
        topics: &[TopicName],
    ) -> BTreeMap<TopicName, RetryCause> {
        self.report_excluded(topics).await;
        let mut topics: BTreeSet<_> = topics.iter().cloned().collect();
        for round in 1..=ROUNDS_MAX {
            match self.observe(kafka, &topics).await {
                Ok(view) => {
                    let mut changes = self.plan(view);
                    self.keep_budgets(kafka, &mut changes).await;
                    if round == ROUNDS_MAX {
                        self.stop_repetitions(&mut changes);
                    }
                    topics = self.apply(kafka, changes).await;
                }
                Err(error) => self.fail(topics.iter().cloned(), error),
            }
            topics.retain(|topic| !self.errors.contains_key(topic));
            if topics.is_empty() {
                break;
            }
        }
        self.report_errors().await;
        self.retries.extend(topics.into_iter().map(|topic| (topic, RetryCause::InProgress)));
        self.retries.extend(self.errors.into_keys().map(|topic| (topic, RetryCause::Error)));
        self.retries
    }

    /// Without a Cluster, each object waits for it.
    fn is_admitted(&self, topic: &CachedTopic) -> bool {
        self.context.watches(&self.names.namespace)
            && (self.cluster.is_none() || topic.is_admitted(self.tenancy))
    }

    fn claimants(&self, topic: &str) -> Vec<Arc<CachedTopic>> {
        let mut claimants = self.context.caches.topics.claimants(self.names, topic);
        claimants.retain(|one| self.is_admitted(one));
        claimants
    }

    /// Writes the status of the objects that are not admitted. An error here does not stop the admitted ones.
    async fn report_excluded(&mut self, topics: &[TopicName]) {
        let all = topics.iter().flat_map(|name| self.context.caches.topics.claimants(self.names, name));
        let status = |cached: Arc<CachedTopic>| {
            let object = cached.decode();
            let refusal = match self.context.watches(&self.names.namespace) {
                true => self.tenancy.admit_topic(&object).err()?,
                // An existing status may be that of an operator for all namespaces.
                false => object.status.is_none().then(not_watched)?,
            };
            let status = topic::excluded_status(&object, Time(Timestamp::now()), &refusal)?;
            Some((cached, Write::Status(status.into())))
        };
        let statuses = all.filter(|one| !self.is_admitted(one)).filter_map(status).collect();
        for (topic, error) in writes::write_all(self.context, statuses).await {
            debug!(%topic, %error, "cannot write the status of a Topic that is not admitted");
            self.retries.insert(topic, RetryCause::InProgress);
        }
    }

    async fn observe(&self, kafka: &impl Kafka, topics: &BTreeSet<TopicName>) -> Result<View, Error> {
        let mut view = View { owners: Owners::read(self.context, self.cluster), ..View::default() };
        let (mut query, mut is_finalizing) = (Query::new(), false);
        let mut with_restore = BTreeSet::new();
        for name in topics {
            let (claimants, owner) = (self.claimants(name), view.owners.get(name));
            for cached in &claimants {
                let object = cached.decode();
                is_finalizing |= cached.is_terminating && topic::has_finalizer(&object);
                with_restore.extend(object.spec.restore_from.is_some().then_some(name));
                if !cached.is_terminating {
                    let keys = query.entry(name.clone()).or_default();
                    keys.extend(topic::compared_settings(&object, owner.as_ref()));
                    keys.extend(self.cluster.is_some_and(has_sites).then(|| topic::CREATED.to_owned()));
                }
            }
            view.claimants.insert(name.clone(), claimants);
        }
        view.is_namespace_ending =
            is_finalizing && observe::is_ending(&self.context.client, &self.names.namespace).await?;
        if matches!(self.state, ClusterState::Available { .. }) && !query.is_empty() {
            view.kafka = kafka.read(&query).await?;
        }
        if !with_restore.is_empty() && !view.kafka.topics.is_empty() {
            let restores = kafka.restores().await?;
            for (name, topic) in view.kafka.topics.iter_mut().filter(|(name, _)| with_restore.contains(name))
            {
                topic.add_restores(name, &restores);
            }
        }
        Ok(view)
    }

    fn plan(&mut self, view: View) -> Changes {
        let (mut changes, leaving) =
            (Changes::default(), self.cluster.map(leaving_brokers).unwrap_or_default());
        let mirrored = self.cluster.map(Mirrored::of).unwrap_or_default();
        for (name, claimants) in view.claimants {
            let objects: Vec<Topic> = claimants.iter().map(|cached| cached.decode()).collect();
            for (cached, object) in claimants.into_iter().zip(&objects) {
                let (older, younger) = topic::other_claimants(object, &objects);
                let observed = Observed {
                    topic: object.clone(),
                    now: Time(Timestamp::now()),
                    cluster: if view.is_namespace_ending { ClusterState::Absent } else { self.state.clone() },
                    owner: view.owners.get(&name),
                    failed: self.refusals.get(&name).filter(|_| older.is_none()).cloned(),
                    older,
                    younger,
                    actual: view.kafka.topics.get(&name).cloned(),
                    racks: view.kafka.racks.clone(),
                    leaving: leaving.clone(),
                    may_restore: self.tenancy.permits_restore(object),
                    is_mirrored: mirrored.contains(&name),
                    has_sites: self.cluster.is_some_and(has_sites),
                };
                self.plan_object(cached, &observed, &mut changes);
            }
        }
        changes
    }

    fn plan_object(&mut self, cached: Arc<CachedTopic>, observed: &Observed, changes: &mut Changes) {
        let (name, plan) = (cached.kafka_name.clone(), topic::plan(observed));
        if plan.takes_offline(&observed.topic)
            && self.queue.duration(&name, RetryCause::NoLeader, self.context.now()) < OFFLINE_AFTER
        {
            self.retries.insert(name, RetryCause::NoLeader);
            return;
        }
        if plan.in_progress {
            self.retries.insert(name.clone(), RetryCause::InProgress);
        }
        changes.objects.extend(plan.status.map(|status| (Arc::clone(&cached), Write::Status(status.into()))));
        let Some(step) = plan.step else { return };
        changes.unfinished.insert(name.clone());
        match step {
            Step::Own => drop(changes.owners.insert(name, Some(Owner::new(&observed.topic)))),
            Step::Disown => drop(changes.owners.insert(name, None)),
            Step::RemoveFinalizer => changes.objects.push((cached, Write::RemoveFinalizer)),
            Step::RecordSettings => {}
            step => {
                changes.kafka.insert(name, step);
                changes
                    .budgeted
                    .extend(cached.tenant().and_then(|one| self.tenancy.budget(one)).map(|_| cached.clone()));
            }
        }
    }

    /// Replaces the steps that a budget refuses with a status.
    async fn keep_budgets(&mut self, kafka: &impl Kafka, changes: &mut Changes) {
        let tenancy = self.tenancy;
        let mut unread = BTreeMap::<String, Arc<Error>>::new();
        for cached in std::mem::take(&mut changes.budgeted) {
            let (name, tenant) = (&cached.kafka_name, cached.tenant().unwrap_or_default());
            let (Some((prefix, budget)), Some(step)) = (tenancy.budget(tenant), changes.kafka.remove(name))
            else {
                continue;
            };

            let ledger = match self.ledgers.entry(tenant.to_owned()) {
                Entry::Occupied(known) => known.into_mut(),
                Entry::Vacant(_) if let Some(error) = unread.get(tenant) => {
                    self.errors.insert(name.clone(), Arc::clone(error));
                    continue;
                }
                Entry::Vacant(new) => match kafka.footprints(prefix).await.map_err(Arc::new) {
                    Ok(topics) => new.insert(Ledger::new(prefix, budget, topics)),
                    Err(error) => {
                        self.errors.insert(name.clone(), Arc::clone(&error));
                        unread.insert(tenant.to_owned(), error);
                        continue;
                    }
                },
            };

            let object = cached.decode();
            let Err(refusal) = ledger.charge(&object, &step) else {
                changes.kafka.insert(name.clone(), step);
                continue;
            };
            changes.unfinished.remove(name);
            let status = topic::failed_status(&object, Time(Timestamp::now()), &refusal);
            changes.objects.extend(status.map(|status| (Arc::clone(&cached), Write::Status(status.into()))));
        }
    }

    /// A step that still repeats gets the growing pauses of an error, and stalls its Topic if that lasts.
    fn stop_repetitions(&mut self, changes: &mut Changes) {
        let repeated = changes.kafka.extract_if(.., |topic, step| self.accepted.get(topic) == Some(step));
        for (topic, step) in Vec::from_iter(repeated) {
            self.fail([topic], Error::NoEffect(format!("{step:?}")));
        }
    }

    async fn apply(&mut self, kafka: &impl Kafka, changes: Changes) -> BTreeSet<TopicName> {
        if let Some(cluster) = self.cluster
            && let Err(error) = owners::write(self.context, cluster, &changes.owners).await
        {
            self.fail(changes.owners.into_keys(), error);
        }
        if !changes.kafka.is_empty() {
            match kafka.change(&changes.kafka).await {
                Ok(errors) => self.record_results(changes.kafka, errors),
                Err(error) => self.fail(changes.kafka.into_keys(), error),
            }
        }
        for (topic, error) in writes::write_all(self.context, changes.objects).await {
            self.fail([topic], error);
        }
        changes.unfinished
    }

    fn record_results(
        &mut self,
        steps: BTreeMap<TopicName, Step>,
        mut errors: BTreeMap<TopicName, ClientError>,
    ) {
        // A broker with outdated metadata makes the plan repeat a step.
        let is_repeated = |error: &ClientError| {
            matches!(error.code(), Some(ErrorCode::TopicAlreadyExists | ErrorCode::InvalidPartitions))
        };
        let Names { namespace, cluster } = self.names;
        for (topic, step) in steps {
            match errors.remove(&topic) {
                None => {
                    info!(namespace, cluster, %topic, ?step, "carried out a step");
                    self.accepted.insert(topic, step);
                }
                Some(error) if error.is_retriable() || is_repeated(&error) => {
                    self.fail([topic], error.into())
                }
                Some(error) => drop(self.refusals.insert(topic, error.to_string())),
            }
        }
    }

    fn fail(&mut self, topics: impl IntoIterator<Item = TopicName>, error: Error) {
        let error = Arc::new(error);
        self.errors.extend(topics.into_iter().map(|topic| (topic, Arc::clone(&error))));
    }

    /// Writes an error into the status if a person has to resolve it or if it lasts.
    async fn report_errors(&self) {
        let Some((topic, error)) = self.errors.first_key_value() else { return };
        let Names { namespace, cluster } = self.names;
        warn!(namespace, cluster, count = self.errors.len(), %topic, %error, "the reconciliation of Topics failed");
        let mut statuses = vec![];
        for (name, error) in &self.errors {
            let is_lasting =
                self.queue.duration(name, RetryCause::Error, self.context.now()) >= LASTING_AFTER;
            let Some(refusal) = error.refusal().or_else(|| error.lasting().filter(|_| is_lasting)) else {
                continue;
            };
            let claimants = self.claimants(name);
            let objects: Vec<Topic> = claimants.iter().map(|cached| cached.decode()).collect();
            // Younger objects keep their NameConflict.
            let oldest = claimants
                .into_iter()
                .zip(&objects)
                .find(|(_, one)| topic::other_claimants(one, &objects).0.is_none());
            let Some((cached, object)) = oldest else { continue };
            statuses.extend(
                topic::failed_status(object, Time(Timestamp::now()), &refusal)
                    .map(|status| (cached, Write::Status(status.into()))),
            );
        }
        for (topic, error) in writes::write_all(self.context, statuses).await {
            debug!(%topic, %error, "cannot write the error into the status");
        }
    }
}
