//! Counts rejected batches as Kafka's `BrokerTopicMetrics` do. A partition counts the appended ones itself.

use crate::Host;
use klamm_protocol::{ErrorCode, produce_request::TopicProduceData};
use klamm_types::TopicId;

pub fn count_produce_error(broker: &dyn Host, topic: &TopicProduceData, code: ErrorCode) {
    let is_failure = match code {
        // Kafka expects these errors, and counts only the request.
        ErrorCode::NotLeaderOrFollower
        | ErrorCode::MessageTooLarge
        | ErrorCode::RecordListTooLarge
        | ErrorCode::CorruptMessage
        | ErrorCode::KafkaStorageError
        | ErrorCode::InvalidTopicException => false,
        ErrorCode::NotEnoughReplicas
        | ErrorCode::InvalidRecord
        | ErrorCode::InvalidTimestamp
        | ErrorCode::InvalidProducerEpoch
        | ErrorCode::OutOfOrderSequenceNumber
        | ErrorCode::UnknownServerError => true,
        // The batch was appended before the error, or Kafka would not have tried to append it.
        _ => return,
    };

    // A request has either the name or the id.
    let id = broker.image().topic(&topic.name).map_or(TopicId(topic.topic_id), |named| named.id);
    broker.shards().outbox().topic_traffic.count_rejected_batch(id, is_failure);
}
