//! The metrics, for both `/metrics` and `docs/reference/kafka-metrics.md`.

use super::source::{KafkaMetric, Source::*};

/// The comment of a metric is its description.
macro_rules! table {
    ($(#[doc = $help:literal] $name:literal = $source:expr;)+) => {
        &[$(KafkaMetric { name: $name, help: $help.trim_ascii(), source: $source }),+]
    };
}

pub(super) const METRICS: &[KafkaMetric] = table! {
    /// 1 on the active controller
    "kafka_controller_kafkacontroller_activecontrollercount" =
        Controller(|node| node.snapshot.report.leadership.active.into());
    /// Partitions of the cluster without a leader
    "kafka_controller_kafkacontroller_offlinepartitionscount" =
        Controller(|node| node.snapshot.report.partitions.cluster.offline);
    /// Partitions of the cluster that their first replica does not lead
    "kafka_controller_kafkacontroller_preferredreplicaimbalancecount" =
        Controller(|node| node.snapshot.report.partitions.cluster.without_preferred_leader);
    /// Partitions of the cluster
    "kafka_controller_kafkacontroller_globalpartitioncount" =
        Controller(|node| node.snapshot.report.partitions.cluster.total);
    /// Topics of the cluster
    "kafka_controller_kafkacontroller_globaltopiccount" =
        Controller(|node| node.snapshot.report.image.topic_count() as u64);
    /// Unfenced brokers
    "kafka_controller_kafkacontroller_activebrokercount" = Controller(|node| node.count_brokers(false));
    /// Fenced brokers
    "kafka_controller_kafkacontroller_fencedbrokercount" = Controller(|node| node.count_brokers(true));
    /// Unclean leader elections in the cluster
    "kafka_controller_controllerstats_uncleanleaderelections_total" =
        Controller(|node| node.activity.unclean_elections);
    /// Partitions that the broker leads
    "kafka_server_replicamanager_leadercount" = Broker(|node| node.snapshot.report.partitions.led.total);
    /// Replicas on the broker
    "kafka_server_replicamanager_partitioncount" = Broker(|node| node.snapshot.report.partitions.hosted);
    /// Led partitions with a replica that is out of sync
    "kafka_server_replicamanager_underreplicatedpartitions" =
        Broker(|node| node.snapshot.report.partitions.led.under_replicated);
    /// Led partitions below min.insync.replicas
    "kafka_server_replicamanager_underminisrpartitioncount" = Broker(|node| node.snapshot.under_min_isr);
    /// Led partitions at exactly min.insync.replicas
    "kafka_server_replicamanager_atminisrpartitioncount" = Broker(|node| node.snapshot.at_min_isr);
    /// Led partitions that are being reassigned
    "kafka_server_replicamanager_reassigningpartitions" =
        Broker(|node| node.snapshot.report.partitions.led.reassigning);
    /// ISR shrinks of led partitions, except for brokers that stop or are fenced, and for reassignments
    "kafka_server_replicamanager_isrshrinks_total" =
        Broker(|node| node.broker.metrics().isr_shrinks_of_active_brokers.get());
    /// Bytes appended as the leader
    "kafka_server_brokertopicmetrics_bytesin_total" = Requests(|topic| topic.bytes_in);
    /// Records appended as the leader, including transaction markers
    "kafka_server_brokertopicmetrics_messagesin_total" = Requests(|topic| topic.records_in);
    /// Bytes of records sent to consumers
    "kafka_server_brokertopicmetrics_bytesout_total" = Requests(|topic| topic.bytes_out);
    /// Batches appended or rejected
    "kafka_server_brokertopicmetrics_totalproducerequests_total" = Requests(|topic| topic.produces);
    /// Batches rejected for too few in-sync replicas, an invalid record, or a wrong sequence or epoch
    "kafka_server_brokertopicmetrics_failedproducerequests_total" = Requests(|topic| topic.failed_produces);
    /// Partitions read for fetch requests; can be lower than in Kafka, because sessions skip idle partitions
    "kafka_server_brokertopicmetrics_totalfetchrequests_total" = Requests(|topic| topic.fetches);
    /// Partition reads that failed because the log is damaged or unreadable
    "kafka_server_brokertopicmetrics_failedfetchrequests_total" = Requests(|topic| topic.failed_fetches);
    /// Replicas; 0 on followers
    "kafka_cluster_partition_replicascount" =
        Replica(|row| row.on_leader(row.state.replicas.len() - row.state.adding.len()));
    /// In-sync replicas; 0 on followers
    "kafka_cluster_partition_insyncreplicascount" = Replica(|row| row.on_leader(row.state.isr.len()));
    /// 1 on the leader if a replica is out of sync
    "kafka_cluster_partition_underreplicated" = Replica(|row| row.on_leader(row.state.is_under_replicated()));
    /// 1 on the leader below min.insync.replicas
    "kafka_cluster_partition_underminisr" = Replica(|row| row.on_leader(row.state.isr.len() < row.min_isr));
    /// 1 on the leader at exactly min.insync.replicas
    "kafka_cluster_partition_atminisr" = Replica(|row| row.on_leader(row.state.isr.len() == row.min_isr));
    /// Bytes of the log on disk
    "kafka_log_log_size" = Replica(|row| Some(row.log?.bytes as i64));
    /// Log start offset
    "kafka_log_log_logstartoffset" = Replica(|row| Some(row.log?.start.0));
    /// Log end offset
    "kafka_log_log_logendoffset" = Replica(|row| Some(row.log?.end.0));
    /// Failed log directories
    "kafka_log_logmanager_offlinelogdirectorycount" =
        Broker(|node| node.snapshot.report.directories.iter().filter(|one| one.is_offline).count() as u64);
    /// Open connections
    "kafka_server_socket_server_metrics_connection_count" = Listener(|all| &all.open);
    /// Accepted connections
    "kafka_server_socket_server_metrics_connection_creation_total" = Listener(|all| &all.accepted);
    /// Bytes of requests
    "kafka_server_socket_server_metrics_incoming_byte_total" = Listener(|all| &all.received_bytes);
    /// Bytes of responses
    "kafka_server_socket_server_metrics_outgoing_byte_total" = Listener(|all| &all.sent_bytes);
    /// Bytes that the process has read from disks; not on dedicated controllers
    "kafka_server_kafkaserver_linux_disk_read_bytes" = Node(|node| node.process_io("read_bytes"));
    /// Bytes that the process has written to disks; not on dedicated controllers
    "kafka_server_kafkaserver_linux_disk_write_bytes" = Node(|node| node.process_io("write_bytes"));
    /// Open files and sockets
    "process_open_fds" = Node(|node| Some(node.snapshot.usage.open_files as f64));
    /// Limit of open files and sockets
    "process_max_fds" = Node(|node| Some(node.snapshot.usage.open_files_max as f64));
    /// Resident memory
    "process_resident_memory_bytes" = Node(|node| Some(node.snapshot.usage.resident_bytes as f64));
    /// 1, with the role in the metadata quorum
    "kafka_server_raftmetrics_current_state" = QuorumState;
    /// Leader of the quorum, or -1
    "kafka_server_raftmetrics_current_leader" = Node(|node| Some(node.quorum.leader().map_or(-1, |id| id.0).into()));
    /// Node that got the vote in this epoch, or -1
    "kafka_server_raftmetrics_current_vote" = Node(|node| Some(node.vote().0.into()));
    /// Epoch of the quorum
    "kafka_server_raftmetrics_current_epoch" = Node(|node| Some(node.quorum.epoch().0.into()));
    /// High watermark of the metadata log, or -1
    "kafka_server_raftmetrics_high_watermark" =
        Node(|node| Some(node.quorum.committed().map_or(-1, |end| end.0) as f64));
    /// End offset of the metadata log
    "kafka_server_raftmetrics_log_end_offset" = Node(|node| Some(node.quorum.end().0 as f64));
    /// Metadata records appended per second as the leader, in the last 30 to 60 s; 0 in an idle cluster
    "kafka_server_raftmetrics_append_records_rate" = Node(|node| Some(node.activity.appended_records_per_second));
    /// Metadata records fetched per second, in the last 30 to 60 s
    "kafka_server_raftmetrics_fetch_records_rate" = Node(|node| Some(node.activity.fetched_records_per_second));
    /// Milliseconds from append to commit per record, in the last 30 to 60 s; NaN if there was no append
    "kafka_server_raftmetrics_commit_latency_avg" = Node(|node| Some(node.activity.commit_millis));
    /// Raft requests sent
    "kafka_server_raftchannelmetrics_request_total" = Node(|node| Some(node.activity.traffic.requests as f64));
    /// Raft responses received
    "kafka_server_raftchannelmetrics_response_total" = Node(|node| Some(node.activity.traffic.responses as f64));
    /// Bytes of the Raft requests sent
    "kafka_server_raftchannelmetrics_outgoing_byte_total" = Node(|node| Some(node.activity.traffic.sent_bytes as f64));
    /// Bytes of the Raft responses received
    "kafka_server_raftchannelmetrics_incoming_byte_total" =
        Node(|node| Some(node.activity.traffic.received_bytes as f64));

    // kafka_exporter
    /// Unfenced brokers
    "kafka_brokers" = BrokerCount;
    /// 1 for each unfenced broker, with its inter-broker address
    "kafka_broker_info" = BrokerInfo;
    /// Partitions of the topic
    "kafka_topic_partitions" = TopicPartitions;
    /// High watermark
    "kafka_topic_partition_current_offset" = Partition(|row| Some(row.led_log()?.high_watermark.0));
    /// Log start offset
    "kafka_topic_partition_oldest_offset" = Partition(|row| Some(row.led_log()?.start.0));
    /// Id of the leader
    "kafka_topic_partition_leader" = Partition(|row| row.is_led.then_some(row.state.leader.0.into()));
    /// 1 if the first replica leads
    "kafka_topic_partition_leader_is_preferred" =
        Partition(|row| Some((row.state.replicas.first() == Some(&row.state.leader)).into()));
    /// Replicas
    "kafka_topic_partition_replicas" = Partition(|row| Some(row.state.replicas.len() as i64));
    /// In-sync replicas
    "kafka_topic_partition_in_sync_replica" = Partition(|row| Some(row.state.isr.len() as i64));
    /// 1 if a replica is out of sync, also one that a reassignment adds
    "kafka_topic_partition_under_replicated_partition" =
        Partition(|row| Some(row.state.has_replica_out_of_sync().into()));
    /// Members of the group
    "kafka_consumergroup_members" = GroupMembers;
    /// Committed offset, or -1
    "kafka_consumergroup_current_offset" = GroupPartition(|one| Some(one.offset));
    /// Sum of kafka_consumergroup_current_offset
    "kafka_consumergroup_current_offset_sum" =
        GroupTopic(|row| Some(row.partitions.iter().map(|one| one.offset as f64).sum()));
    /// High watermark minus committed offset; -1 without a commit
    "kafka_consumergroup_lag" = GroupPartition(|one| one.lag);
    /// Lag in the partitions with a commit; absent while the lag of one is unknown
    "kafka_consumergroup_lag_sum" = GroupTopic(|row| row.lag_sum());
    /// Partitions and groups whose series are missing
    "klamm_kafka_names_omitted" = Omissions;
};

/// Metrics that dashboards often use and that Klamm cannot export with Kafka's meaning, each with the reason.
pub(super) const ABSENT: &[(&str, &str)] = &[
    ("jvm_*", "There is no JVM. Use `process_resident_memory_bytes`."),
    (
        "kafka_network_socketserver_networkprocessoravgidle_percent",
        "There is no pool of network threads; connections share all cores. Use the CPU usage.",
    ),
    (
        "kafka_server_kafkarequesthandlerpool_requesthandleravgidle_percent",
        "There is no pool of request handlers. Use the CPU usage and `klamm_log_queue_length`.",
    ),
    ("kafka_network_requestchannel_*", "Requests pass no central queue. Use `klamm_log_queue_length`."),
    ("kafka_server_delayedoperationpurgatory_*", "A request waits in its own task, not in a purgatory."),
    (
        "kafka_network_requestmetrics_*",
        "Requests are not measured by version, stage or quantile. Use `klamm_request_duration_seconds`.",
    ),
    (
        "kafka_server_fetcherlagmetrics_*",
        "There are no fetcher threads. Use `klamm_replica_lag_max_records`.",
    ),
    ("kafka_server_kafkaserver_brokerstate", "A broker starts in other stages than Kafka. Use `/readyz`."),
    (
        "kafka_server_replicamanager_isrexpands_total",
        "Use `klamm_isr_expands_total`, which also counts a leader that is elected from outside the ISR.",
    ),
    ("kafka_consumergroupzookeeper_*", "There is no ZooKeeper."),
];
