//! Offsets in open transactions (KIP-98). Such transactions began on one of Apache Kafka's brokers.

use crate::records::{self, Change};
use klamm_coordinator::{LogRecord, Marker};
use klamm_types::{ProducerId, Str};
use std::collections::{BTreeMap, BTreeSet};

#[derive(Debug, Default)]
pub(crate) struct OpenTransactions(BTreeMap<ProducerId, Transaction>);

#[derive(Debug, Default)]
struct Transaction {
    records: Vec<LogRecord>,
    /// Group, topic and partition of its offsets.
    partitions: BTreeSet<(Str, Str, i32)>,
}

impl OpenTransactions {
    pub(crate) fn add(&mut self, producer: ProducerId, records: Vec<LogRecord>) {
        let transaction = self.0.entry(producer).or_default();
        for record in &records {
            if let Ok(Change::Offset(group, change)) = records::read(record) {
                transaction.partitions.insert((group, change.topic, change.partition));
            }
        }
        transaction.records.extend(records);
    }

    /// Ends a transaction, and returns the records that apply now. A repeated marker finds none.
    pub(crate) fn end(&mut self, marker: Marker) -> Vec<LogRecord> {
        let ended = self.0.remove(&marker.producer).filter(|_| marker.commits);
        ended.map(|transaction| transaction.records).unwrap_or_default()
    }

    pub(super) fn contains(&self, group: &Str, topic: &Str, partition: i32) -> bool {
        self.0.values().any(|open| open.partitions.contains(&(group.clone(), topic.clone(), partition)))
    }
}
