//! Reads the state of a Topic.

use super::{Authorities, cluster::names_of};
use crate::{
    broker_admin::{Admin, ConnectionSettings, Racks},
    context::Context,
    error::{During, Error},
    topic_owners,
};
use k8s_openapi::{api::core::v1::Namespace, apimachinery::pkg::apis::meta::v1::Time, jiff::Timestamp};
use klamm_operator_api::{Cluster, Topic};
use klamm_plan::{
    Reason,
    cluster::{Names, leaving_brokers, port},
    topic::{ClusterState, Observed, ObservedTopic, kafka_name},
};
use kube::{Api, Client, ResourceExt, runtime::reflector::Store};
use std::{sync::Arc, time::Duration};
use tokio::time::sleep;

/// State of a Topic, and the client that is needed to change it.
pub(crate) struct TopicView {
    /// Input of the plan.
    pub(crate) observed: Observed,
    /// The Topic's Cluster, if it exists.
    pub(crate) cluster: Option<Arc<Cluster>>,
    /// Client of the Cluster, if the Cluster is available.
    pub(crate) admin: Option<Admin>,
}

/// Time for which a Topic waits while no broker answers or a partition has no leader. In a rolling restart the client of a stopped broker
/// has to connect to another one, and leaders move.
const PATIENCE: Duration = Duration::from_secs(5);
/// Pause between two attempts within [`PATIENCE`].
const RETRY_AFTER: Duration = Duration::from_millis(100);

pub(crate) async fn topic(context: &Context, topic: Arc<Topic>) -> Result<TopicView, Error> {
    let namespace = topic.namespace().unwrap_or_default();
    let names = names_of(&namespace, &topic.spec.cluster_ref.name);
    let cluster = match is_deleted(&topic) && is_ending(&context.client, &namespace).await? {
        true => None, // the Cluster is deleted with the namespace
        false => cluster_of_topics(context, &names),
    };
    let owner =
        cluster.as_ref().and_then(|cluster| topic_owners::of_topic(context, cluster, &kafka_name(&topic)));
    let seen = cluster.as_ref().map_or(ClusterState::Absent, |cluster| availability(cluster));
    let (mut seen, mut admin, mut actual) = (seen, None, None);
    let mut racks = Racks::new();
    if matches!(seen, ClusterState::Available { .. }) {
        match read_patiently(context, &names, &topic).await {
            Ok((client, (found, up))) => (admin, actual, racks) = (Some(client), found, up),
            Err(error) => {
                context.admins.forget(&names).await;
                seen = ClusterState::Unavailable(format!(
                    "the brokers of Cluster {} do not answer: {error}",
                    names.cluster
                ));
            }
        }
    }
    let (older, younger) = claimants(&topic, context.caches.topics.store());
    let observed = Observed {
        now: Time(Timestamp::now()),
        cluster: seen,
        owner,
        older,
        younger,
        actual,
        racks,
        leaving: cluster.as_deref().map(leaving_brokers).unwrap_or_default(),
        failed: None,
        topic: Arc::unwrap_or_clone(topic),
    };
    Ok(TopicView { observed, cluster, admin })
}

/// Returns the Cluster unless it is being deleted.
pub(crate) fn cluster_of_topics(context: &Context, names: &Names) -> Option<Arc<Cluster>> {
    let cluster = context.caches.clusters.get(&names.namespace, &names.cluster)?;
    cluster.metadata.deletion_timestamp.is_none().then_some(cluster)
}

/// Returns the state of the Cluster according to its condition Ready. A Cluster with offline partitions or a full disk is available too: its
/// other topics work, and topics can be deleted.
pub(crate) fn availability(cluster: &Cluster) -> ClusterState {
    let (name, status) = (cluster.name_any(), cluster.status.clone().unwrap_or_default());
    let conditions = status.conditions.unwrap_or_default();
    let accepts_changes = [Reason::PartitionsOffline, Reason::DiskFull].map(Reason::as_str);
    match conditions.iter().find(|condition| condition.type_ == "Ready") {
        Some(ready) if ready.status == "True" || accepts_changes.contains(&ready.reason.as_str()) => {
            let brokers = status.brokers.map_or(0, |brokers| brokers.len());
            ClusterState::Available { brokers: i32::try_from(brokers).unwrap_or(i32::MAX) }
        }
        Some(ready) => {
            ClusterState::Unavailable(format!("the Cluster {name} is not ready: {}", ready.message))
        }
        None => ClusterState::Unavailable(format!("the Cluster {name} is new")),
    }
}

type TopicRead = (Admin, (Option<ObservedTopic>, Racks));

/// Reads the topic, and repeats this for a while if no broker answers or a partition has just lost its leader.
async fn read_patiently(context: &Context, names: &Names, topic: &Topic) -> Result<TopicRead, Error> {
    let deadline = context.now().plus(PATIENCE);
    loop {
        let outcome = read_topic(context, names, &kafka_name(topic)).await;
        let is_passing = match &outcome {
            Ok((_, (found, _))) => {
                !is_offline(topic) && found.as_ref().is_some_and(|found| found.leaderless_count() > 0)
            }
            Err(Error::Kafka(error)) => error.is_retriable(),
            Err(_) => false,
        };
        let cluster = cluster_of_topics(context, names);
        let is_available =
            cluster.is_some_and(|cluster| matches!(availability(&cluster), ClusterState::Available { .. }));
        if !is_passing || !is_available || context.now() >= deadline {
            return outcome;
        }
        sleep(RETRY_AFTER).await;
    }
}

/// Returns true if the status already says that partitions have no leader.
fn is_offline(topic: &Topic) -> bool {
    let conditions = topic.status.as_ref().and_then(|status| status.conditions.as_ref());
    let reason = Reason::PartitionsOffline.as_str();
    conditions.into_iter().flatten().any(|condition| condition.type_ == "Ready" && condition.reason == reason)
}

async fn read_topic(context: &Context, names: &Names, topic: &str) -> Result<TopicRead, Error> {
    let admin = admin(context, names).await?;
    let found = admin.topic(topic).await?;
    Ok((admin, found))
}

/// Returns the Kafka client of the Cluster.
pub(crate) async fn admin(context: &Context, names: &Names) -> Result<Admin, Error> {
    let absent = || Error::Unreadable(format!("Cluster {} does not exist", names.cluster));
    let cluster = context.caches.clusters.get(&names.namespace, &names.cluster).ok_or_else(absent)?;
    let uid = cluster.uid().unwrap_or_default();
    let authorities = Authorities::read(context, names, &uid).await?;
    let ca = authorities.trusted()?;
    if let Some(admin) = context.admins.existing_client(names, &ca).await {
        return Ok(admin);
    }
    let operator = authorities.operator_certificate(names)?;
    let brokers = cluster.status.as_ref().and_then(|status| status.brokers.as_ref());
    let address = |pod: &str| (names.host(pod), port::BROKERS.unsigned_abs() as u16);
    let bootstrap = brokers.into_iter().flatten().map(|broker| address(&broker.pod)).collect();
    context.admins.open(names, ConnectionSettings { ca, operator, bootstrap }).await
}

/// Returns the names of two other objects for the same Kafka topic: the oldest if it is older than `topic`, and the oldest younger one that
/// is not being deleted. Objects of the same age are ordered by name.
fn claimants(topic: &Topic, others: &Store<Topic>) -> (Option<String>, Option<String>) {
    let age = |topic: &Topic| (topic.creation_timestamp(), topic.name_any());
    let same = |other: &Arc<Topic>| {
        other.uid() != topic.uid()
            && other.namespace() == topic.namespace()
            && other.spec.cluster_ref == topic.spec.cluster_ref
            && kafka_name(other) == kafka_name(topic)
    };
    let mut same: Vec<_> = others.state().into_iter().filter(same).collect();
    same.sort_by_key(|other| age(other));
    let older = same.first().filter(|other| age(other) < age(topic));
    let younger = same.iter().find(|other| age(other) > age(topic) && !is_deleted(other));
    (older.map(|other| other.name_any()), younger.map(|other| other.name_any()))
}

/// Returns true if the namespace is being deleted. Returns false if the operator's role does not allow it to read namespaces.
pub(crate) async fn is_ending(client: &Client, namespace: &str) -> Result<bool, Error> {
    match Api::<Namespace>::all(client.clone()).get_opt(namespace).await {
        Err(kube::Error::Api(status)) if status.code == 403 => Ok(false),
        found => {
            let found = found.during(|| format!("read namespace {namespace}"))?;
            Ok(found.is_none_or(|found| found.metadata.deletion_timestamp.is_some()))
        }
    }
}

/// Returns true if the Topic was deleted and only exists because of a finalizer.
pub(crate) fn is_deleted(topic: &Topic) -> bool {
    topic.metadata.deletion_timestamp.is_some()
}

#[cfg(test)]
mod tests {
    use super::*;
    use kube::runtime::{reflector::store, watcher::Event};
    use serde_json::json;

    fn topic(name: &str, topic_name: &str, created: u8, deleted: Option<u8>) -> Topic {
        let at = |second: u8| format!("2026-11-23T00:00:0{second}Z");
        let metadata = json!({
            "name": name, "namespace": "shop", "uid": name,
            "creationTimestamp": at(created), "deletionTimestamp": deleted.map(at),
        });
        let spec = json!({"clusterRef": {"name": "orders"}, "topicName": topic_name});
        let topic =
            json!({"apiVersion": "klamm.dev/v1alpha1", "kind": "Topic", "metadata": metadata, "spec": spec});
        serde_json::from_value(topic).unwrap()
    }

    #[test]
    fn a_cluster_that_lost_partitions_answers() {
        let check = |status: &str, reason: &str| {
            let ready = json!({
                "type": "Ready", "status": status, "reason": reason, "message": "m", "lastTransitionTime": "2026-11-23T00:00:00Z",
            });
            let cluster = json!({
                "apiVersion": "klamm.dev/v1alpha1", "kind": "Cluster", "metadata": {"name": "orders"}, "spec": {},
                "status": {"conditions": [ready]},
            });
            availability(&serde_json::from_value(cluster).unwrap())
        };
        assert_eq!(check("True", "Ready"), ClusterState::Available { brokers: 0 });
        assert_eq!(check("False", "PartitionsOffline"), ClusterState::Available { brokers: 0 });
        assert_eq!(check("False", "DiskFull"), ClusterState::Available { brokers: 0 });
        let away = ClusterState::Unavailable("the Cluster orders is not ready: m".to_owned());
        assert_eq!(check("False", "NoQuorumLeader"), away);
    }

    #[test]
    fn other_topics_with_the_same_name_are_found() {
        let (others, mut writer) = store();
        for (name, topic_name, created, deleted) in [
            ("other", "events", 0, None),
            ("a", "t", 1, None),
            ("ended", "t", 2, Some(9)),
            ("b", "t", 3, None),
            ("c", "t", 3, None),
        ] {
            writer.apply_watcher_event(&Event::Apply(topic(name, topic_name, created, deleted)));
        }
        let check = |name: &str, created: u8, older: Option<&str>, younger: Option<&str>| {
            let (is_older, is_younger) = claimants(&topic(name, "t", created, None), &others);
            assert_eq!((is_older.as_deref(), is_younger.as_deref()), (older, younger), "{name}");
        };
        check("a", 1, None, Some("b"));
        check("b", 3, Some("a"), Some("c"));
        check("c", 3, Some("a"), None);
    }
}
