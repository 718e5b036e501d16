//! The changes of topics and their partitions.

use super::{Audited, Change, Codes, list};
use crate::api::call::Call;
use klamm_private::{Declared, PrivateRequest, RestoreTopic};
use klamm_protocol::{
    AlterPartitionReassignmentsRequest, AlterReplicaLogDirsRequest, CreatePartitionsRequest,
    CreateTopicsRequest, DeleteRecordsRequest, DeleteTopicsRequest, ElectLeadersRequest,
    WriteTxnMarkersRequest,
};
use klamm_security::acl::Operation;
use klamm_types::{TopicId, Uuid};

/// Returns the name of a topic, and its key: the name or the id, whichever the request has used.
pub(super) fn name_and_key(call: &Call, name: &str, id: Uuid) -> (String, String) {
    if id.is_zero() {
        return (name.to_owned(), name.to_owned());
    }

    let image = call.broker.metadata.image();
    let name = image.topic_by_id(TopicId(id)).map_or_else(|| id.to_string(), |topic| topic.name.to_string());
    (name, id.to_string())
}

impl Audited for CreateTopicsRequest {
    fn changes(&self, _: &Call) -> Vec<Change> {
        if self.validate_only {
            return Vec::new();
        }
        let Some(Ok(restore)) = RestoreTopic::from_carrier(self) else {
            return self.topics.iter().map(|one| Change::new("Topic", &one.name, "")).collect();
        };

        let parts = [("from", restore.former), ("as of", restore.time), ("replaces", restore.replace)];
        let detail = list(parts.into_iter().filter_map(|(label, value)| Some(format!("{label} {}", value?))));
        vec![Change { operation: Some(RestoreTopic::NAME), ..Change::new("Topic", &restore.name, detail) }]
    }

    fn codes(_: &Call, response: &Self::Response, codes: &mut Codes) {
        response.topics.iter().for_each(|one| codes.add(&one.name, [one.error_code]));
    }
}

impl Audited for DeleteTopicsRequest {
    fn changes(&self, call: &Call) -> Vec<Change> {
        let newer = self.topics.iter().map(|one| {
            let (name, key) = name_and_key(call, one.name.as_deref().unwrap_or_default(), one.topic_id);
            Change::new("Topic", &name, "").with_key(key)
        });
        newer.chain(self.topic_names.iter().map(|name| Change::new("Topic", name, ""))).collect()
    }

    fn codes(_: &Call, response: &Self::Response, codes: &mut Codes) {
        for one in &response.responses {
            codes.add(one.name.as_deref().unwrap_or_default(), [one.error_code]);
            codes.add(one.topic_id, [one.error_code]);
        }
    }
}

impl Audited for CreatePartitionsRequest {
    fn changes(&self, _: &Call) -> Vec<Change> {
        let topics = self.topics.iter().filter(|_| !self.validate_only);
        topics.map(|one| Change::new("Topic", &one.name, format!("to {} partitions", one.count))).collect()
    }

    fn codes(_: &Call, response: &Self::Response, codes: &mut Codes) {
        response.results.iter().for_each(|one| codes.add(&one.name, [one.error_code]));
    }
}

impl Audited for DeleteRecordsRequest {
    fn changes(&self, call: &Call) -> Vec<Change> {
        // Each thread of Kafka Streams purges its repartition topics twice a minute.
        let is_purge = |topic: &str| topic.ends_with("-repartition") && call.client_id.ends_with("-admin");

        let changes = self.topics.iter().filter(|topic| !is_purge(&topic.name)).map(|topic| {
            let partitions = topic.partitions.iter().map(|one| match one.offset {
                -1 => format!("delete all of partition {}", one.partition_index),
                offset => format!("delete before offset {offset} of partition {}", one.partition_index),
            });
            Change::new("Topic", &topic.name, list(partitions))
        });
        changes.collect()
    }

    fn codes(_: &Call, response: &Self::Response, codes: &mut Codes) {
        for topic in &response.topics {
            codes.add(&topic.name, topic.partitions.iter().map(|one| one.error_code));
        }
    }
}

impl Audited for ElectLeadersRequest {
    fn changes(&self, _: &Call) -> Vec<Change> {
        let kind = if self.election_type == 0 { "preferred" } else { "unclean" };
        let Some(topics) = &self.topic_partitions else { return vec![Change::new("Topic", "*", kind)] };

        let topics = topics.iter();
        topics
            .map(|one| Change::new("Topic", &one.topic, format!("{kind}, partitions {:?}", one.partitions)))
            .collect()
    }

    fn codes(_: &Call, response: &Self::Response, codes: &mut Codes) {
        codes.whole = response.error_code;
        for topic in &response.replica_election_results {
            for key in [topic.topic.as_str(), "*"] {
                codes.add(key, topic.partition_result.iter().map(|one| one.error_code));
            }
        }
    }
}

impl Audited for AlterPartitionReassignmentsRequest {
    fn changes(&self, _: &Call) -> Vec<Change> {
        let changes = self.topics.iter().map(|topic| {
            let partitions = topic.partitions.iter().map(|one| match &one.replicas {
                Some(replicas) => format!("partition {} to {replicas:?}", one.partition_index),
                None => format!("cancel for partition {}", one.partition_index),
            });
            Change::new("Topic", &topic.name, list(partitions))
        });
        changes.collect()
    }

    fn codes(_: &Call, response: &Self::Response, codes: &mut Codes) {
        codes.whole = response.error_code;
        for topic in &response.responses {
            codes.add(&topic.name, topic.partitions.iter().map(|one| one.error_code));
        }
    }
}

impl Audited for AlterReplicaLogDirsRequest {
    fn changes(&self, _: &Call) -> Vec<Change> {
        let mut changes = Vec::new();
        for directory in &self.dirs {
            for topic in &directory.topics {
                let detail = format!("partitions {:?} to {:.250}", topic.partitions, directory.path.as_str());
                changes.push(Change::new("Topic", &topic.name, detail));
            }
        }
        changes
    }

    fn codes(_: &Call, response: &Self::Response, codes: &mut Codes) {
        for topic in &response.results {
            codes.add(&topic.topic_name, topic.partitions.iter().map(|one| one.error_code));
        }
    }
}

impl Audited for WriteTxnMarkersRequest {
    fn changes(&self, call: &Call) -> Vec<Change> {
        // Transaction coordinators have such a client id, in Kafka too.
        if call.client_id.starts_with("broker-") && call.may_on_cluster(Operation::ClusterAction) {
            return Vec::new();
        }

        let mut changes = Vec::new();
        for marker in &self.markers {
            let verb = if marker.transaction_result { "commit" } else { "abort" };
            for topic in &marker.topics {
                let detail = format!(
                    "{verb} for producer {} in partitions {:?}",
                    marker.producer_id, topic.partition_indexes
                );
                changes.push(Change::new("Topic", &topic.name, detail));
            }
        }
        changes
    }

    fn codes(_: &Call, response: &Self::Response, codes: &mut Codes) {
        for topic in response.markers.iter().flat_map(|marker| &marker.topics) {
            codes.add(&topic.name, topic.partitions.iter().map(|one| one.error_code));
        }
    }
}
