//! Values for the fields of random requests. A value that is listed more often is chosen more often.
//!
//! Left out is what no client sends and Kafka answers with an internal error, or not at all: null in place of records, unknown operations
//! on settings. `compression.type` is only in `sequences.txt`, because two correct encoders give different sizes.

/// Requests of a sequence, with their weights.
pub const WEIGHTS: &[(&str, u64)] = &[
    ("Produce", 8),
    ("Fetch", 6),
    ("ListOffsets", 5),
    ("OffsetForLeaderEpoch", 2),
    ("DeleteRecords", 2),
    ("Metadata", 3),
    ("CreateTopics", 3),
    ("DeleteTopics", 1),
    ("CreatePartitions", 2),
    ("DescribeTopicPartitions", 1),
    ("DescribeConfigs", 2),
    ("AlterConfigs", 1),
    ("IncrementalAlterConfigs", 3),
    ("ElectLeaders", 1),
    ("ListPartitionReassignments", 1),
    ("AlterPartitionReassignments", 1),
    ("DescribeLogDirs", 1),
    ("DescribeCluster", 1),
    ("FindCoordinator", 1),
    ("JoinGroup", 6),
    ("SyncGroup", 4),
    ("Heartbeat", 2),
    ("LeaveGroup", 2),
    ("OffsetCommit", 5),
    ("OffsetFetch", 4),
    ("DescribeGroups", 3),
    ("ListGroups", 2),
    ("DeleteGroups", 1),
    ("OffsetDelete", 2),
    ("InitProducerId", 3),
    ("DescribeProducers", 1),
];

/// Values of a field.
pub struct Pool {
    /// `Structure.Field`, `Field` or `Structure`.
    pub name: &'static str,
    /// Values that clients send, as a JSON list.
    pub usual: &'static str,
    /// Values that the broker refuses, or that clients rarely send. A request has at most one, because brokers check in different orders.
    pub odd: &'static str,
}

const fn pool(name: &'static str, usual: &'static str, odd: &'static str) -> Pool {
    Pool { name, usual, odd }
}

/// A value that is no list is one element of a list field. `@member`, `@producer` and `@session` become ids from the answers to earlier
/// requests.
pub const POOLS: &[Pool] = &[
    // topics and partitions
    pool("Name", r#"["$t0","$t0","$t0","$t1"]"#, r#"["$t9"]"#),
    pool("Topic", r#"["$t0","$t0","$t0","$t1"]"#, r#"["$t9"]"#),
    pool("TopicNames", r#"["$t1"]"#, r#"["$t0","$t9"]"#),
    pool("TopicId", r#"["<$t0>","<$t0>","<$t0>","<$t1>"]"#, r#"["","0a0b0c0d-0000-4000-8000-000000000000"]"#),
    pool("MetadataRequestTopic.Name", r#"["$t0","$t1"]"#, r#"["$t9","bad name"]"#),
    pool("MetadataRequestTopic.TopicId", r#"[""]"#, r#"["<$t0>"]"#),
    pool("MetadataRequest.AllowAutoTopicCreation", "[false,false,false,true]", "[]"),
    pool("DeleteTopicState", r#"[{"Name":"$t1","TopicId":""},{"Name":null,"TopicId":"<$t1>"}]"#, "[]"),
    pool("PartitionIndex", "[0,0,0,1]", "[7,-1]"),
    pool("Partition", "[0,0,0,1]", "[7,-1]"),
    pool("Index", "[0,0,0,1]", "[7,-1]"),
    pool("Partitions", "[0,0,0,1]", "[7,-1]"),
    pool("PartitionIndexes", "[0,0,0,1]", "[7,-1]"),
    pool("CreatableTopic.Name", r#"["$t1","$t1","$t2"]"#, r#"["$t0","","bad name",".."]"#),
    pool("NumPartitions", "[1,2,3,-1]", "[0,-2]"),
    pool("ReplicationFactor", "[1,1,-1]", "[0,2]"),
    pool(
        "CreatableTopic.Assignments",
        "[[]]",
        r#"[[{"PartitionIndex":0,"BrokerIds":[1]}],[{"PartitionIndex":1,"BrokerIds":[1]}]]"#,
    ),
    pool("CreatePartitionsTopic.Assignments", "[null]", r#"[[],[{"BrokerIds":[1]}],[{"BrokerIds":[7]}]]"#),
    pool("Count", "[3,4]", "[2,1,0,-1]"),
    pool("Replicas", "[null,[1]]", "[[7],[],[1,1]]"),
    pool("ValidateOnly", "[false,false,false,true]", "[]"),
    pool("validateOnly", "[false,false,false,true]", "[]"),
    pool("TimeoutMs", "[5000]", "[]"),
    pool("timeoutMs", "[5000]", "[]"),
    pool("ResponsePartitionLimit", "[2000,1]", "[0]"),
    pool(
        "Cursor",
        "[null]",
        r#"[{"TopicName":"$t0","PartitionIndex":1},{"TopicName":"$t0","PartitionIndex":-1}]"#,
    ),
    pool("ElectionType", "[0,0,1]", "[5]"),
    pool("EndpointType", "[1]", "[2,5]"),
    // records
    pool("Acks", "[1,-1,-1]", "[0,2]"),
    pool("TransactionalId", "[null]", "[]"),
    pool(
        "Records",
        r#"[
            [{"BaseTimestamp":"now","Records":[{"Value":"a"}]}],
            [{"BaseTimestamp":"now-500000","Records":[{"Key":"k","Value":"a"},{"TimestampDelta":1000,"Key":"k","Value":null}]}],
            [{"BaseTimestamp":"now","Records":[{"Value":"a"},{"Value":"b","Headers":[{"Key":"h","Value":"1"}]},{"Value":"c"}]}],
            [{"BaseTimestamp":"now-1000","ProducerId":"@producer","ProducerEpoch":0,"BaseSequence":0,"Records":[{"Value":"a"}]}],
            [{"BaseTimestamp":"now-1000","ProducerId":"@producer","ProducerEpoch":0,"BaseSequence":1,"Records":[{"Value":"a"},{"Value":"b"}]}]
        ]"#,
        r#"[
            [{"BaseTimestamp":"now-1000","ProducerId":"@producer","ProducerEpoch":1,"BaseSequence":0,"Records":[{"Value":"a"}]}],
            [{"BaseTimestamp":"now-1000","ProducerId":"@producer","ProducerEpoch":0,"BaseSequence":9,"Records":[{"Value":"a"}]}],
            [{"BaseTimestamp":"now+7200000","Records":[{"Value":"a"}]}],
            [{"BaseTimestamp":"now","Crc":1,"Records":[{"Value":"a"}]}],
            [{"BaseTimestamp":"now","Magic":1,"Records":[{"Value":"a"}]}],
            [{"BaseTimestamp":"now","RecordCount":2,"Records":[{"Value":"a"}]}],
            [{"BaseTimestamp":"now","LastOffsetDelta":4,"Records":[{"Value":"a"}]}],
            [{"Records":[{"Value":"a"}]},{"Records":[{"Value":"b"}]}],
            [{"BaseTimestamp":"now","Records":[]}],
            [{"Records":[{"Value":"a"}]}],
            []
        ]"#,
    ),
    pool("FetchOffset", "[0,0,0,1,2,3]", "[100,-1]"),
    pool("MaxWaitMs", "[0,50]", "[]"),
    pool("MinBytes", "[0,1]", "[]"),
    pool("MaxBytes", "[1000000]", "[100,0]"),
    pool("PartitionMaxBytes", "[1000000,1000000,100,1]", "[0]"),
    pool("IsolationLevel", "[0,1]", "[]"),
    pool("SessionId", r#"[0,0,0,"@session"]"#, "[]"),
    pool("SessionEpoch", "[-1,-1,0,1]", "[]"),
    pool("ForgottenTopicsData", "[[]]", "[]"),
    pool("ReplicaId", "[-1]", "[]"),
    pool("OffsetForLeaderEpochRequest.ReplicaId", "[-1,-2]", "[]"),
    pool("ReplicaState", "[{}]", "[]"),
    pool("ClusterId", "[null]", "[]"),
    pool("ReplicaDirectoryId", r#"[""]"#, "[]"),
    pool("HighWatermark", "[9223372036854775807]", "[]"),
    pool("CurrentLeaderEpoch", "[-1,0]", "[1]"),
    pool("LeaderEpoch", "[0]", "[1,-1]"),
    pool("LastFetchedEpoch", "[-1,0]", "[1]"),
    pool("LogStartOffset", "[-1]", "[]"),
    pool("Timestamp", r#"[-1,-1,-2,-2,-3,0,"now","now-1000","now-500000","now-499000"]"#, "[-4,-5,-9]"),
    pool("DeleteRecordsPartition.Offset", "[0,1,2,-1]", "[100,-2]"),
    pool("InitProducerIdRequest.ProducerId", "[-1]", r#"["@producer"]"#),
    pool("InitProducerIdRequest.ProducerEpoch", "[-1]", "[0]"),
    pool("TransactionTimeoutMs", "[60000]", "[]"),
    // groups
    pool("GroupId", r#"["$g0","$g0","$g0","$g0","$g1"]"#, r#"[""]"#),
    // The group without a name is shared by all sequences.
    pool("OffsetCommitRequest.GroupId", r#"["$g0","$g0","$g1"]"#, "[]"),
    pool("DescribeGroupsRequest.Groups", r#"["$g0","$g0","$g1"]"#, r#"[""]"#),
    pool("GroupsNames", r#"["$g0","$g1"]"#, r#"["$g9",""]"#),
    pool("Key", r#"["$g0"]"#, r#"[""]"#),
    pool("CoordinatorKeys", r#"["$g0","$g1"]"#, r#"[""]"#),
    pool("KeyType", "[0]", "[9]"),
    pool("MemberId", r#"["@member","@member","@member"]"#, r#"["","unknown"]"#),
    pool("JoinGroupRequest.MemberId", r#"["@member",""]"#, r#"["unknown"]"#),
    pool("OffsetFetchRequestGroup.MemberId", "[null]", "[]"),
    pool("MemberEpoch", "[-1]", "[]"),
    pool("GroupInstanceId", "[null]", r#"["i0","i0"]"#),
    pool("SessionTimeoutMs", "[6000]", "[1]"),
    pool("RebalanceTimeoutMs", "[1500]", "[]"),
    pool("ProtocolType", r#"["consumer"]"#, r#"["connect",""]"#),
    pool("ProtocolName", r#"["range"]"#, r#"[null,"other"]"#),
    pool("JoinGroupRequestProtocol.Name", r#"["range"]"#, r#"["roundrobin",""]"#),
    pool("Metadata", r#"["m"]"#, r#"[""]"#),
    pool("Assignment", r#"["a"]"#, r#"[""]"#),
    pool("Reason", r#"[null,"r"]"#, "[]"),
    pool("GenerationId", "[1,1,1,2]", "[3,0,-1]"),
    pool("GenerationIdOrMemberEpoch", "[-1,-1,-1,1]", "[2]"),
    pool("OffsetCommitRequest.MemberId", r#"["","","","@member"]"#, r#"["unknown"]"#),
    pool("RetentionTimeMs", "[-1]", "[1000000]"),
    pool("CommittedOffset", "[0,1,5,100]", "[-1]"),
    pool("CommittedLeaderEpoch", "[-1,0]", "[1]"),
    pool("CommittedMetadata", r#"["","m"]"#, "[null]"),
    pool("StatesFilter", r#"[[],["Stable"],["Empty"]]"#, r#"[["empty","Dead"],["nonsense"]]"#),
    pool("TypesFilter", r#"[[],["classic"]]"#, r#"[["Classic","consumer"],["nonsense"]]"#),
    // settings
    pool("ResourceType", "[2]", "[]"),
    pool("ResourceName", r#"["$t0","$t0","$t0","$t1"]"#, r#"["$t9",""]"#),
    pool("ConfigurationKeys", r#"[null,["cleanup.policy","retention.ms"]]"#, r#"[["nonsense"],[]]"#),
    pool("ConfigOperation", "[0,0,0,1]", "[2,3]"),
    pool("CreatableTopicConfig", USUAL_SETTINGS, ODD_SETTINGS),
    pool("AlterableConfig", USUAL_SETTINGS, ODD_SETTINGS),
];

const USUAL_SETTINGS: &str = r#"[
    {"Name":"cleanup.policy","Value":"compact"},
    {"Name":"cleanup.policy","Value":"delete"},
    {"Name":"cleanup.policy","Value":"compact,delete"},
    {"Name":"retention.ms","Value":"-1"},
    {"Name":"retention.ms","Value":"86400000"},
    {"Name":"max.message.bytes","Value":"80"},
    {"Name":"max.message.bytes","Value":"2000000"},
    {"Name":"min.insync.replicas","Value":"1"},
    {"Name":"min.insync.replicas","Value":"2"},
    {"Name":"message.timestamp.type","Value":"LogAppendTime"},
    {"Name":"message.timestamp.type","Value":"CreateTime"},
    {"Name":"message.timestamp.before.max.ms","Value":"200000"},
    {"Name":"message.timestamp.after.max.ms","Value":"86400000"},
    {"Name":"segment.bytes","Value":"1048576"}
]"#;

const ODD_SETTINGS: &str = r#"[
    {"Name":"cleanup.policy","Value":"nonsense"},
    {"Name":"cleanup.policy","Value":""},
    {"Name":"retention.ms","Value":"-2"},
    {"Name":"retention.bytes","Value":"x"},
    {"Name":"min.insync.replicas","Value":"0"},
    {"Name":"segment.bytes","Value":"10"},
    {"Name":"segment.ms","Value":" 1000000 "},
    {"Name":"preallocate","Value":"maybe"},
    {"Name":"unclean.leader.election.enable","Value":"TRUE"},
    {"Name":"flush.messages","Value":null},
    {"Name":"nonsense","Value":"1"},
    {"Name":"","Value":"1"}
]"#;
