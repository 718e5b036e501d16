//! The ids by which a receiver drops repeated records.
//!
//! Two records must never have the same id, because the receiver would drop the second one. So an id has the offset,
//! and a digest of all that lets an offset occur again:
//!
//! | Part | Tells apart |
//! |---|---|
//! | the topic's id, which is random | clusters, and a topic that was deleted and created again |
//! | the generation | a record that was written after a restore, and the lost one at its offset |
//! | the leader epoch of the record | the same after an unclean leader election |
//! | the connector's name | two connectors that send one record to the same receiver |
//!
//! Receivers store ids, so this format is fixed.

use klamm_connect_api::{Logs, Origin, TopicPartition};
use ring::digest::{SHA256, digest};
use std::collections::BTreeMap;

pub struct RecordIds {
    connector: String,
    /// A restore can change the id of a topic, and must not change the ids of the restored records.
    first_topic_ids: BTreeMap<TopicPartition, String>,
}

impl RecordIds {
    pub fn new(connector: &str) -> Self {
        Self { connector: connector.to_owned(), first_topic_ids: BTreeMap::new() }
    }

    pub fn learn(&mut self, logs: &Logs) {
        let restored = logs.iter().filter_map(|(partition, log)| Some((partition, log.ancestors.first()?)));
        self.first_topic_ids =
            restored.map(|(partition, (oldest, _))| (partition.clone(), oldest.topic.clone())).collect();
    }

    pub fn of(&self, origin: &Origin) -> String {
        let Origin { partition: (topic, index), offset, generation, leader_epoch, .. } = origin;
        let topic_id = self.first_topic_ids.get(&origin.partition).unwrap_or(&origin.log.topic);
        let epoch = leader_epoch.unwrap_or(-1);

        // Only the last part can have a space. The name of the topic is for brokers without topic ids.
        let text = format!("{topic} {topic_id} {index} {generation} {epoch} {}", self.connector);
        format!("{}-{offset}", hex::encode(&digest(&SHA256, text.as_bytes()).as_ref()[..8]))
    }
}
