//! Owners of Kafka topics. A Kafka topic is deleted with the Topic object that owns it.
//!
//! The operator records the owners in ConfigMaps, not in finalizers. A Topic with a finalizer could not be deleted after its operator.

use super::is_unsettled;
use crate::{
    deletion::{self, Evidence, OrphanStep},
    tenancy::tenant_of,
};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use klamm_operator_api::{Topic, TopicStatus, annotation};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

/// The Topic object that owns a Kafka topic.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Owner {
    /// Uid of the Topic object.
    pub uid: String,
    /// Namespace of the Topic object, unless it is that of the Cluster.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub namespace: Option<String>,
    /// Names of the settings with which the topic is created. They save a write of the status, and count until it has the topic's id.
    /// After the deletion of the object they are all that it has set.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub config_keys: Vec<String>,
    /// Set after the Topic object was deleted.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub deletion: Option<Deletion>,
    /// Replaces `deletion` if clients still used the topic. An earlier operator then keeps the topic too.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub kept: Option<Kept>,
}

/// A topic that outlives its Topic object for its clients. The record only serves the Cluster's status.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Kept {
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub topic_id: Option<String>,
    pub clients: String,
}

/// The deletion of a Topic object whose Kafka topic still exists.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Deletion {
    /// Time when the operator noticed the deletion.
    pub time: Time,
    /// Kafka's topic id, if the operator knows it. A topic with another id is not deleted.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub topic_id: Option<String>,
    /// Name of the Topic object.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub object: Option<String>,
    /// True if the object had the annotation [`annotation::DELETE_IN_USE`].
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub even_in_use: bool,
    /// True if the topic was a copy on a standby. It is deleted only after the source's topic.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_copy: bool,
}

/// Returns the status with which `heir` also manages the settings of a deleted Topic, unless it has it already.
#[must_use]
pub fn status_of_heir(heir: &Topic, keys: &[String]) -> Option<TopicStatus> {
    let previous = heir.status.clone().unwrap_or_default();
    let own: BTreeSet<&String> = previous.config_keys.iter().flatten().collect();
    if keys.iter().all(|key| own.contains(key)) || annotation::unreadable(heir).is_some() {
        return None;
    }

    let all: BTreeSet<String> = own.into_iter().chain(keys).cloned().collect();
    Some(TopicStatus { config_keys: Some(Vec::from_iter(all)), ..previous })
}

/// Returns the names of two of `all` objects for a Kafka topic: the oldest if it is older than `topic`, and the oldest younger one that is
/// not being deleted. Objects of the same age are ordered by name.
#[must_use]
pub fn other_claimants(topic: &Topic, all: &[Topic]) -> (Option<String>, Option<String>) {
    let name = |topic: &Topic| match tenant_of(&topic.metadata, &topic.spec.cluster_ref) {
        Some(namespace) => topic.metadata.name.as_ref().map(|name| format!("{namespace}/{name}")),
        None => topic.metadata.name.clone(),
    };
    let age = |topic: &Topic| (topic.metadata.creation_timestamp.clone(), name(topic));
    let older = all.iter().map(age).filter(|other| *other < age(topic)).min();
    let remaining = all.iter().filter(|other| other.metadata.deletion_timestamp.is_none());
    let younger = remaining.map(age).filter(|other| *other > age(topic)).min();
    (older.and_then(|(_, name)| name), younger.and_then(|(_, name)| name))
}

impl Owner {
    /// Returns `topic` as an owner.
    #[must_use]
    pub fn new(topic: &Topic) -> Self {
        let config = topic.spec.config.iter().filter(|_| is_unsettled(topic));
        let config_keys = config.flat_map(|config| config.0.keys().cloned()).collect();
        let namespace = tenant_of(&topic.metadata, &topic.spec.cluster_ref).map(str::to_owned);
        Self {
            uid: topic.metadata.uid.clone().unwrap_or_default(),
            namespace,
            config_keys,
            ..Self::default()
        }
    }

    /// Returns false if the deleted owner is known to have had another topic of this name.
    #[must_use]
    pub fn has_owned(&self, topic_id: &str) -> bool {
        let deleted = self.deletion.as_ref().and_then(|deletion| deletion.topic_id.as_deref());
        let kept = self.kept.as_ref().and_then(|kept| kept.topic_id.as_deref());

        deleted.or(kept).is_none_or(|known| known == topic_id)
    }

    /// Returns the next step after the owner was deleted. `is_kept` is true if another Topic object for the Kafka topic
    /// exists, or if it is not known that the owner wanted the deletion. `latest` is the time of the last deletion of
    /// an owner in the Cluster.
    #[must_use]
    pub fn orphan_step(&self, is_kept: bool, latest: &Time, now: &Time) -> OrphanStep {
        let evidence = match (&self.deletion, is_kept) {
            (_, true) => Evidence::Kept,
            _ if self.kept.is_some() => return OrphanStep::Wait,
            (None, false) => Evidence::Requested,
            (Some(deletion), false) => Evidence::Scheduled(&deletion.time),
        };
        deletion::next_step(evidence, latest, now)
    }
}
