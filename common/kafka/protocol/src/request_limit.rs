//! The size of the largest request of each API. An element of one byte on the wire takes hundreds in a response, so a
//! limit of bytes alone does not bound the memory or the work of a request.

use crate::ApiKey;

/// The longest string of a request in bytes, as in Kafka.
pub const STRING_BYTES_MAX: usize = i16::MAX as usize;

/// An element counts once more for each this many bytes of the longest string that it belongs to. Responses and
/// records repeat the name of a topic or group for each partition. No legal name of a topic is this long.
pub const ELEMENT_TEXT_BYTES: usize = 256;

/// The limits of one request as a whole.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RequestLimit {
    /// The elements of all arrays together.
    pub elements: usize,
    /// The bytes of the body. `None` if only the listener's limit of frames applies.
    pub bytes: Option<usize>,
}

impl ApiKey {
    #[must_use]
    pub fn request_limit(self) -> RequestLimit {
        use ApiKey::*;
        const MIB: usize = 1 << 20;
        let (elements, bytes) = match self {
            // records, or data that the broker does not interpret
            Produce | SyncGroup => (250_000, None),
            JoinGroup | Envelope | SaslAuthenticate | PushTelemetry => (1_000, None),
            // Tools name all partitions of a cluster, and leaders all of their replicas. Each element is cheap.
            ListPartitionReassignments | DescribeLogDirs | AlterPartition => (1_000_000, Some(32 * MIB)),
            // lists of partitions, topics, groups or users
            Fetch
            | ListOffsets
            | OffsetForLeaderEpoch
            | DeleteRecords
            | DescribeProducers
            | WriteTxnMarkers
            | Metadata
            | DescribeTopicPartitions
            | DescribeConfigs
            | DescribeUserScramCredentials
            | FindCoordinator
            | OffsetCommit
            | OffsetFetch
            | OffsetDelete
            | DescribeGroups
            | DeleteGroups
            | LeaveGroup
            | ConsumerGroupHeartbeat
            | ConsumerGroupDescribe
            | ShareGroupHeartbeat
            | ShareGroupDescribe
            | ShareFetch
            | ShareAcknowledge
            | InitializeShareGroupState
            | ReadShareGroupState
            | WriteShareGroupState
            | DeleteShareGroupState
            | ReadShareGroupStateSummary
            | DescribeShareGroupOffsets
            | AlterShareGroupOffsets
            | DeleteShareGroupOffsets
            | StreamsGroupHeartbeat
            | StreamsGroupDescribe
            | StreamsGroupTopologyDescriptionUpdate
            | AddPartitionsToTxn
            | TxnOffsetCommit
            | DescribeTransactions
            | ListTransactions
            | AlterReplicaLogDirs
            | AssignReplicasToDirs
            | EndQuorumEpoch => (250_000, Some(32 * MIB)),
            // Changes of the metadata. Kafka writes at most 10,000 records for each, in one batch of at most 8 MiB.
            CreateTopics
            | CreatePartitions
            | DeleteTopics
            | AlterConfigs
            | IncrementalAlterConfigs
            | CreateAcls
            | DeleteAcls
            | AlterClientQuotas
            | AlterUserScramCredentials
            | ElectLeaders
            | AlterPartitionReassignments => (100_000, Some(8 * MIB)),
            _ => (1_000, Some(MIB)),
        };
        RequestLimit { elements, bytes }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        DecodeError, ElectLeadersRequest, Message, RequestFrame, elect_leaders_request::TopicPartitions,
    };

    /// Decodes a request with topics of these lengths of name and numbers of partitions.
    fn decode(topics: &[(usize, usize)]) -> Result<(), DecodeError> {
        let topic = |(name, partitions): &(usize, usize)| TopicPartitions {
            topic: "t".repeat(*name).into(),
            partitions: vec![0; *partitions],
        };
        let topic_partitions = Some(topics.iter().map(topic).collect());
        let body = ElectLeadersRequest { topic_partitions, ..Default::default() }.to_bytes(2).unwrap();
        let frame = [&b"\0\x2b\0\x02\0\0\0\x01\0\0\0"[..], &body].concat();
        RequestFrame::decode(frame.into()).unwrap().body::<ElectLeadersRequest>().map(drop)
    }

    #[test]
    fn the_limits_apply_to_the_request_as_a_whole() {
        let exceeds = |unit, max| Err(DecodeError::ExceedsLimit { unit, max });
        assert_eq!(decode(&[(249, 49_999), (249, 49_999)]), Ok(()));
        assert_eq!(decode(&[(249, 49_999), (249, 50_000)]), exceeds("elements", 100_000));
        assert_eq!(decode(&[(256, 50_000)]), exceeds("elements", 100_000));
        assert_eq!(decode(&[(STRING_BYTES_MAX, 1), (1, 99_000)]), Ok(()));
        assert_eq!(decode(&[(STRING_BYTES_MAX + 1, 1)]), exceeds("bytes in one string", STRING_BYTES_MAX));
        assert_eq!(decode(&[(STRING_BYTES_MAX, 0); 256]), exceeds("bytes", 8 << 20));
    }
}
