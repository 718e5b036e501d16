//! A compressed Topic. The decoded object needs about ten times the memory.

use super::TopicName;
use crate::cache::version;
use klamm_operator_api::Topic;
use klamm_plan::{
    tenancy::{Tenancy, cluster_of, tenant_of},
    topic::kafka_name,
};
use kube::ResourceExt;
use lz4_flex::block::{compress_prepend_size_with_dict, decompress_size_prepended_with_dict};
use std::sync::Arc;

pub(super) struct CachedTopic {
    pub(super) cluster: Box<str>,
    /// For the Topic of a tenant: the namespace of its Cluster, and its own.
    pub(super) namespaces: Option<Box<(String, String)>>,
    pub(super) kafka_name: TopicName,
    pub(super) uid: Box<str>,
    pub(super) version: u64,
    /// The greater one of the desired and the actual number.
    pub(super) partitions: usize,
    pub(super) is_terminating: bool,
    /// True if the spec or the status has a table.
    pub(super) has_table: bool,
    pub(super) readers: Box<[String]>,
    compressed: Box<[u8]>,
    dictionary: Arc<[u8]>,
}

impl CachedTopic {
    /// The first Topic with a complete status becomes the `dictionary`, because the others repeat most of its text.
    pub(super) fn new(topic: &Topic, dictionary: &mut Arc<[u8]>) -> Self {
        let json = serde_json::to_vec(topic).expect("the maps of a Topic have text keys");
        let actual = topic.status.as_ref().and_then(|status| status.partitions);
        if dictionary.is_empty() && actual.is_some() {
            *dictionary = json.as_slice().into();
        }
        let (metadata, reference) = (&topic.metadata, &topic.spec.cluster_ref);
        Self {
            cluster: reference.name.as_str().into(),
            namespaces: tenant_of(metadata, reference)
                .map(|own| Box::new((cluster_of(metadata, reference).namespace, own.to_owned()))),
            kafka_name: kafka_name(topic).into(),
            uid: topic.uid().unwrap_or_default().into(),
            version: version(topic),
            partitions: actual.max(topic.spec.partitions).unwrap_or(1).unsigned_abs() as usize,
            is_terminating: topic.metadata.deletion_timestamp.is_some(),
            has_table: topic.spec.table.is_some()
                || topic.status.as_ref().is_some_and(|one| one.table.is_some()),
            readers: topic.spec.readers.clone().unwrap_or_default().into(),
            compressed: compress_prepend_size_with_dict(&json, dictionary).as_slice().into(),
            dictionary: Arc::clone(dictionary),
        }
    }

    pub(super) fn tenant(&self) -> Option<&str> {
        self.namespaces.as_ref().map(|both| both.1.as_str())
    }

    pub(super) fn is_admitted(&self, tenancy: &Tenancy) -> bool {
        tenancy.permits_topic(self.tenant(), &self.kafka_name)
    }

    pub(super) fn decode(&self) -> Topic {
        let json = decompress_size_prepended_with_dict(&self.compressed, &self.dictionary);
        serde_json::from_slice(&json.expect("`new` has compressed it")).expect("`new` has encoded a Topic")
    }
}
