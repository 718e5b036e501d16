//! Records of `__transaction_state` in Kafka's format.
//!
//! A producer that has bumped its own epoch with InitProducerId may repeat the request at the next coordinator
//! (KAFKA-20357). One that a successor has fenced must not. Both ids are `Empty`, and the format has no field for the
//! difference. But an abort of nothing (KIP-890) states the same fact: the holder has moved to the next epoch. So the
//! first case is stored as such an abort, which Kafka and earlier versions can read. It has no start time, unlike each
//! real abort, and so becomes `Empty` again in a load.

use crate::{Partitions, Producer, Protocol, State, Transaction, transaction::NO_START};
use klamm_coordinator::LogRecord;
use klamm_protocol::{
    TransactionLogKey, TransactionLogValue,
    coordinator::{decode_key, decode_value, encode_key, encode_value},
    transaction_log_value::PartitionsSchema,
};
use klamm_types::{PartitionIndex, ProducerEpoch, ProducerId, Str, Wall};

/// The version that Kafka writes from `transaction.version` 1 on.
const VALUE_VERSION: i16 = 1;

/// The longest transactional id that a key can hold.
pub(crate) const ID_BYTES_MAX: usize = i16::MAX as usize;

/// Without a transaction the record is a tombstone.
pub(crate) fn encode(id: &Str, transaction: Option<&Transaction>) -> LogRecord {
    let key = encode_key(&TransactionLogKey { transactional_id: id.clone() });
    let value = transaction.map(|one| encode_value(&value(one), VALUE_VERSION));
    LogRecord {
        key: key.expect("longer ids are refused"),
        value: value.transpose().expect("the version has all fields, and the topics exist"),
    }
}

fn value(transaction: &Transaction) -> TransactionLogValue {
    let topics = transaction.partitions.by_topic();
    let topics = topics.map(|(topic, partition_ids)| PartitionsSchema { topic, partition_ids });
    let (state, protocol) = match (transaction.state, transaction.last_epoch) {
        (State::Empty, Some(_)) => (State::CompleteAbort, Protocol::EpochBump),
        (state, _) => (state, transaction.protocol),
    };
    TransactionLogValue {
        producer_id: transaction.producer.id.0,
        previous_producer_id: transaction.previous_id.0,
        next_producer_id: transaction.next_id.unwrap_or(ProducerId::NONE).0,
        producer_epoch: transaction.producer.epoch.0,
        transaction_timeout_ms: transaction.timeout_ms,
        transaction_status: state as i8,
        transaction_partitions: (state != State::Empty).then(|| topics.collect()),
        transaction_last_update_timestamp_ms: transaction.updated.0,
        transaction_start_timestamp_ms: transaction.started.0,
        client_transaction_version: protocol as i16,
        ..Default::default()
    }
}

/// `None` if the record is unreadable. A tombstone has no transaction.
pub(crate) fn decode(record: LogRecord) -> Option<(Str, Option<Transaction>)> {
    let id = decode_key::<TransactionLogKey>(record.key).ok()?.transactional_id.detached();
    let Some(value) = record.value else { return Some((id, None)) };
    let value: TransactionLogValue = decode_value(value).ok()?;
    let state = State::ALL.into_iter().find(|state| *state as i8 == value.transaction_status)?;
    let topics = value.transaction_partitions.iter().flatten().filter(|_| state.is_open());
    let partitions: Partitions = topics
        .flat_map(|one| one.partition_ids.iter().map(|index| (&one.topic, PartitionIndex(*index))))
        .collect();
    let bumps = value.client_transaction_version >= Protocol::EpochBump as i16;
    let mut transaction = Transaction {
        producer: Producer { id: ProducerId(value.producer_id), epoch: ProducerEpoch(value.producer_epoch) },
        previous_id: ProducerId(value.previous_producer_id),
        next_id: (value.next_producer_id >= 0).then_some(ProducerId(value.next_producer_id)),
        last_epoch: None,
        timeout_ms: value.transaction_timeout_ms,
        state,
        partitions,
        started: Wall(value.transaction_start_timestamp_ms),
        updated: Wall(value.transaction_last_update_timestamp_ms),
        protocol: if bumps { Protocol::EpochBump } else { Protocol::SameEpoch },
    };
    transaction.last_epoch = transaction.ended_by().map(|producer| producer.epoch);
    if bumps && state == State::CompleteAbort && transaction.started == NO_START {
        transaction.state = State::Empty;
    }
    Some((id, Some(transaction)))
}
