//! The worker of one Cluster's Topics.

use super::{
    batch::Batch,
    kafka::{Brokers, Kafka},
    metadata_watch::{MetadataWatch, PROBE_EVERY},
    orphans::{Orphans, TERMS},
    owners::Owners,
    queue::{Queue, RetryCause},
};
use crate::{context::Context, deletion, observe, workers::Worker};
use k8s_openapi::{apimachinery::pkg::apis::meta::v1::Time, jiff::Timestamp};
use klamm_operator_api::Cluster;
use klamm_plan::{
    cluster::{
        Names, leaving_brokers,
        standby::{awaits_promotion, has_sites},
    },
    tenancy::Tenancy,
    topic::ClusterState,
};
use klamm_types::{BrokerId, Mono};
use kube::ResourceExt;
use std::{collections::BTreeSet, time::Duration};
use tracing::warn;

#[derive(Default)]
pub(crate) struct TopicWorker {
    queue: Queue,
    metadata: MetadataWatch,
    /// Uid, state and leaving brokers of the Cluster. Its other changes do not concern Topics.
    cluster: Option<(Option<String>, ClusterState, BTreeSet<BrokerId>)>,
    tenancy: Tenancy,
    /// Whether the Cluster is a standby, and whether it has sites.
    role: (bool, bool),
    /// Number of recorded owners after the last batch. A lower one shows that somebody has deleted records.
    owner_count: usize,
    orphans: Orphans,
    /// Time of the next search for orphans.
    orphans_due: Option<Mono>,
}

impl Worker for TopicWorker {
    async fn reconcile(&mut self, context: &Context, names: &Names) -> Option<Duration> {
        self.run(context, names, &Brokers { context, names }).await
    }
}

impl TopicWorker {
    /// Reconciles one batch.
    pub(super) async fn run(
        &mut self,
        context: &Context,
        names: &Names,
        kafka: &impl Kafka,
    ) -> Option<Duration> {
        let (cache, cluster) = (&context.caches.topics, observe::cluster_of_topics(context, names));
        let cluster = cluster.as_deref();
        self.queue.changed.extend(cache.take_changes(names));
        self.orphans.deletions.extend(cache.take_deletions(names));
        if cache.take_has_lost(names) {
            self.orphans_due.get_or_insert_default();
        }
        let owner_count = Owners::read(context, cluster).count();
        let is_listed = cluster.is_some_and(|cluster| !deletion::listed(cluster, &TERMS).is_empty());
        if !cache.has_topics(names) && owner_count == 0 && !is_listed {
            return None;
        }
        if !observe::is_in_charge(context, names) {
            *self = Self::default();
            return Some(PROBE_EVERY);
        }
        let Some(state) = self.cluster_state(context, cluster, kafka).await else { return Some(PROBE_EVERY) };
        let input = Some((
            cluster.and_then(Cluster::uid),
            state.clone(),
            cluster.map(leaving_brokers).unwrap_or_default(),
        ));
        let tenancy = cluster.map(|cluster| observe::tenancy(context, cluster)).unwrap_or_default();
        let role = (cluster.is_some_and(awaits_promotion), cluster.is_some_and(has_sites));
        let has_changed = input != self.cluster
            || role != self.role
            || tenancy != self.tenancy
            || owner_count < self.owner_count;
        if has_changed || self.metadata.needs_comparison(context.now()) {
            (self.cluster, self.tenancy) = (input, tenancy);
            self.role = role;
            self.queue.unchecked = cache.kafka_names(names);
            if !has_changed {
                self.queue.skip_failed();
            }
            self.metadata.start_comparison(context.now());
            self.orphans_due.get_or_insert_default();
        }
        self.settle_orphans(
            context,
            cluster,
            matches!(state, ClusterState::Available { .. }).then_some(kafka),
        )
        .await;
        self.run_batch(context, names, cluster, state, kafka).await;
        self.owner_count = Owners::read(context, cluster).count();
        if self.queue.unchecked.is_empty() {
            self.metadata.end_comparison(context.now());
        }
        Some(if self.queue.is_empty() { PROBE_EVERY } else { Duration::ZERO })
    }

    /// Returns `None` during the first seconds in which the brokers of a ready Cluster do not answer.
    async fn cluster_state(
        &mut self,
        context: &Context,
        cluster: Option<&Cluster>,
        kafka: &impl Kafka,
    ) -> Option<ClusterState> {
        let state = cluster.map_or(ClusterState::Absent, observe::availability);
        let (Some(cluster), ClusterState::Available { .. }) = (cluster, &state) else {
            self.metadata.suspend();
            return Some(state);
        };
        let name = cluster.name_any();
        if self.metadata.needs_probe(context.now()) {
            let offset = kafka.metadata_offset().await;
            if let Err(error) = &offset
                && !self.metadata.is_failing()
            {
                warn!(namespace = cluster.namespace(), cluster = name, %error, "the brokers do not answer");
            }
            self.metadata.record_probe(offset.ok(), context.now());
        }
        if self.metadata.is_unreachable(context.now()) {
            return Some(ClusterState::Unavailable(format!(
                "the brokers of Cluster {name} do not answer; the operator's log has the error"
            )));
        }
        (!self.metadata.is_failing()).then_some(state)
    }

    async fn settle_orphans(
        &mut self,
        context: &Context,
        cluster: Option<&Cluster>,
        kafka: Option<&impl Kafka>,
    ) {
        let Some(cluster) = cluster else { return self.orphans.deletions.clear() };
        let now = context.world.clock.now();
        if self.orphans_due.map_or(self.orphans.deletions.is_empty(), |due| now.mono < due) {
            return;
        }
        let key = crate::reconcile::key("Topic", cluster);
        let time = Time(Timestamp::from_millisecond(now.wall.0).unwrap_or_default());
        self.orphans_due = match self.orphans.settle(context, cluster, &self.tenancy, kafka, &time).await {
            Ok(pause) => {
                context.retries().succeeded(&key);
                pause.map(|pause| now.mono.plus(pause))
            }
            Err(error) => {
                warn!(namespace = key.1, cluster = key.2, %error, "cannot delete the topics of deleted Topics yet");
                Some(context.now().plus(context.retries().failed(key, now.mono)))
            }
        };
    }

    async fn run_batch(
        &mut self,
        context: &Context,
        names: &Names,
        cluster: Option<&Cluster>,
        state: ClusterState,
        kafka: &impl Kafka,
    ) {
        let started = context.now();
        let topics = self.queue.next_batch(started, |topic| {
            context.caches.topics.claimants(names, topic).iter().map(|one| one.partitions).sum()
        });
        if topics.is_empty() {
            return;
        }
        let mut retries =
            Batch::new(context, names, cluster, &self.tenancy, state, &self.queue).run(kafka, &topics).await;
        let now = context.now();
        context.metrics.reconciled(
            "Topic",
            retries.values().all(|cause| *cause != RetryCause::Error),
            now.since(started),
        );
        for topic in topics {
            let cause = retries.remove(&topic);
            self.queue.finish(topic, cause, now);
        }
    }
}
