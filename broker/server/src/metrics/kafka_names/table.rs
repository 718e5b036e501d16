//! The metrics, for both `/metrics` and `docs/reference/kafka-metrics.md`.

use super::source::{KafkaMetric, Source, Source::*};

const fn metric(name: &'static str, help: &'static str, source: Source) -> KafkaMetric {
    KafkaMetric { name, help, source }
}

pub(super) const METRICS: &[KafkaMetric] = &[
    metric(
        "kafka_controller_kafkacontroller_activecontrollercount",
        "1 on the active controller",
        Controller(|node| node.snapshot.report.leadership.active.into()),
    ),
    metric(
        "kafka_controller_kafkacontroller_offlinepartitionscount",
        "Partitions of the cluster without a leader",
        Controller(|node| node.snapshot.report.partitions.cluster.offline),
    ),
    metric(
        "kafka_controller_kafkacontroller_preferredreplicaimbalancecount",
        "Partitions of the cluster that their first replica does not lead",
        Controller(|node| node.snapshot.report.partitions.cluster.without_preferred_leader),
    ),
    metric(
        "kafka_controller_kafkacontroller_globalpartitioncount",
        "Partitions of the cluster",
        Controller(|node| node.snapshot.report.partitions.cluster.total),
    ),
    metric(
        "kafka_controller_kafkacontroller_globaltopiccount",
        "Topics of the cluster",
        Controller(|node| node.snapshot.report.image.topic_count() as u64),
    ),
    metric(
        "kafka_controller_kafkacontroller_activebrokercount",
        "Unfenced brokers",
        Controller(|node| node.count_brokers(false)),
    ),
    metric(
        "kafka_controller_kafkacontroller_fencedbrokercount",
        "Fenced brokers",
        Controller(|node| node.count_brokers(true)),
    ),
    metric(
        "kafka_controller_controllerstats_uncleanleaderelections_total",
        "Unclean leader elections in the cluster",
        Controller(|node| node.activity.unclean_elections),
    ),
    metric(
        "kafka_server_replicamanager_leadercount",
        "Partitions that the broker leads",
        Broker(|node| node.snapshot.report.partitions.led.total),
    ),
    metric(
        "kafka_server_replicamanager_partitioncount",
        "Replicas on the broker",
        Broker(|node| node.snapshot.report.partitions.hosted),
    ),
    metric(
        "kafka_server_replicamanager_underreplicatedpartitions",
        "Led partitions with a replica that is out of sync",
        Broker(|node| node.snapshot.report.partitions.led.under_replicated),
    ),
    metric(
        "kafka_server_replicamanager_underminisrpartitioncount",
        "Led partitions below min.insync.replicas",
        Broker(|node| node.snapshot.under_min_isr),
    ),
    metric(
        "kafka_server_replicamanager_atminisrpartitioncount",
        "Led partitions at exactly min.insync.replicas",
        Broker(|node| node.snapshot.at_min_isr),
    ),
    metric(
        "kafka_server_replicamanager_reassigningpartitions",
        "Led partitions that are being reassigned",
        Broker(|node| node.snapshot.report.partitions.led.reassigning),
    ),
    metric(
        "kafka_server_replicamanager_isrshrinks_total",
        "ISR shrinks of led partitions, except for brokers that stop or are fenced, and for reassignments",
        Broker(|node| node.broker.node.metrics.isr_shrinks_of_active_brokers.get()),
    ),
    metric(
        "kafka_server_brokertopicmetrics_bytesin_total",
        "Bytes appended as the leader",
        Requests(|topic| topic.bytes_in),
    ),
    metric(
        "kafka_server_brokertopicmetrics_messagesin_total",
        "Records appended as the leader, including transaction markers",
        Requests(|topic| topic.records_in),
    ),
    metric(
        "kafka_server_brokertopicmetrics_bytesout_total",
        "Bytes of records sent to consumers",
        Requests(|topic| topic.bytes_out),
    ),
    metric(
        "kafka_server_brokertopicmetrics_totalproducerequests_total",
        "Batches appended or rejected",
        Requests(|topic| topic.produces),
    ),
    metric(
        "kafka_server_brokertopicmetrics_failedproducerequests_total",
        "Batches rejected for too few in-sync replicas, an invalid record, or a wrong sequence or epoch",
        Requests(|topic| topic.failed_produces),
    ),
    metric(
        "kafka_server_brokertopicmetrics_totalfetchrequests_total",
        "Partitions read for fetch requests; can be lower than in Kafka, because sessions skip idle partitions",
        Requests(|topic| topic.fetches),
    ),
    metric(
        "kafka_server_brokertopicmetrics_failedfetchrequests_total",
        "Partition reads that failed because the log is damaged or unreadable",
        Requests(|topic| topic.failed_fetches),
    ),
    metric(
        "kafka_cluster_partition_replicascount",
        "Replicas; 0 on followers",
        Replica(|row| row.on_leader(row.state.replicas.len() - row.state.adding.len())),
    ),
    metric(
        "kafka_cluster_partition_insyncreplicascount",
        "In-sync replicas; 0 on followers",
        Replica(|row| row.on_leader(row.state.isr.len())),
    ),
    metric(
        "kafka_cluster_partition_underreplicated",
        "1 on the leader if a replica is out of sync",
        Replica(|row| row.on_leader(row.state.is_under_replicated())),
    ),
    metric(
        "kafka_cluster_partition_underminisr",
        "1 on the leader below min.insync.replicas",
        Replica(|row| row.on_leader(row.state.isr.len() < row.min_isr)),
    ),
    metric(
        "kafka_cluster_partition_atminisr",
        "1 on the leader at exactly min.insync.replicas",
        Replica(|row| row.on_leader(row.state.isr.len() == row.min_isr)),
    ),
    metric("kafka_log_log_size", "Bytes of the log on disk", Replica(|row| Some(row.log?.bytes as i64))),
    metric("kafka_log_log_logstartoffset", "Log start offset", Replica(|row| Some(row.log?.start.0))),
    metric("kafka_log_log_logendoffset", "Log end offset", Replica(|row| Some(row.log?.end.0))),
    metric(
        "kafka_log_logmanager_offlinelogdirectorycount",
        "Failed log directories",
        Broker(|node| node.snapshot.report.directories.iter().filter(|one| one.is_offline).count() as u64),
    ),
    metric(
        "kafka_server_socket_server_metrics_connection_count",
        "Open connections",
        Listener(|all| &all.open),
    ),
    metric(
        "kafka_server_socket_server_metrics_connection_creation_total",
        "Accepted connections",
        Listener(|all| &all.accepted),
    ),
    metric(
        "kafka_server_socket_server_metrics_incoming_byte_total",
        "Bytes of requests",
        Listener(|all| &all.received_bytes),
    ),
    metric(
        "kafka_server_socket_server_metrics_outgoing_byte_total",
        "Bytes of responses",
        Listener(|all| &all.sent_bytes),
    ),
    metric(
        "kafka_server_kafkaserver_linux_disk_read_bytes",
        "Bytes that the process has read from disks; not on dedicated controllers",
        Node(|node| node.process_io("read_bytes")),
    ),
    metric(
        "kafka_server_kafkaserver_linux_disk_write_bytes",
        "Bytes that the process has written to disks; not on dedicated controllers",
        Node(|node| node.process_io("write_bytes")),
    ),
    metric(
        "process_open_fds",
        "Open files and sockets",
        Node(|node| Some(node.snapshot.usage.open_files as f64)),
    ),
    metric(
        "process_max_fds",
        "Limit of open files and sockets",
        Node(|node| Some(node.snapshot.usage.open_files_max as f64)),
    ),
    metric(
        "process_resident_memory_bytes",
        "Resident memory",
        Node(|node| Some(node.snapshot.usage.resident_bytes as f64)),
    ),
    metric("kafka_server_raftmetrics_current_state", "1, with the role in the metadata quorum", QuorumState),
    metric(
        "kafka_server_raftmetrics_current_leader",
        "Leader of the quorum, or -1",
        Node(|node| Some(node.quorum.leader().map_or(-1, |id| id.0).into())),
    ),
    metric(
        "kafka_server_raftmetrics_current_vote",
        "Node that got the vote in this epoch, or -1",
        Node(|node| Some(node.vote().0.into())),
    ),
    metric(
        "kafka_server_raftmetrics_current_epoch",
        "Epoch of the quorum",
        Node(|node| Some(node.quorum.epoch().0.into())),
    ),
    metric(
        "kafka_server_raftmetrics_high_watermark",
        "High watermark of the metadata log, or -1",
        Node(|node| Some(node.quorum.committed().map_or(-1, |end| end.0) as f64)),
    ),
    metric(
        "kafka_server_raftmetrics_log_end_offset",
        "End offset of the metadata log",
        Node(|node| Some(node.quorum.end().0 as f64)),
    ),
    metric(
        "kafka_server_raftmetrics_append_records_rate",
        "Metadata records appended per second as the leader, in the last 30 to 60 s; 0 in an idle cluster",
        Node(|node| Some(node.activity.appended_records_per_second)),
    ),
    metric(
        "kafka_server_raftmetrics_fetch_records_rate",
        "Metadata records fetched per second, in the last 30 to 60 s",
        Node(|node| Some(node.activity.fetched_records_per_second)),
    ),
    metric(
        "kafka_server_raftmetrics_commit_latency_avg",
        "Milliseconds from append to commit per record, in the last 30 to 60 s; NaN if there was no append",
        Node(|node| Some(node.activity.commit_millis)),
    ),
    metric(
        "kafka_server_raftchannelmetrics_request_total",
        "Raft requests sent",
        Node(|node| Some(node.activity.traffic.requests as f64)),
    ),
    metric(
        "kafka_server_raftchannelmetrics_response_total",
        "Raft responses received",
        Node(|node| Some(node.activity.traffic.responses as f64)),
    ),
    metric(
        "kafka_server_raftchannelmetrics_outgoing_byte_total",
        "Bytes of the Raft requests sent",
        Node(|node| Some(node.activity.traffic.sent_bytes as f64)),
    ),
    metric(
        "kafka_server_raftchannelmetrics_incoming_byte_total",
        "Bytes of the Raft responses received",
        Node(|node| Some(node.activity.traffic.received_bytes as f64)),
    ),
    // kafka_exporter
    metric("kafka_brokers", "Unfenced brokers", BrokerCount),
    metric("kafka_broker_info", "1 for each unfenced broker, with its inter-broker address", BrokerInfo),
    metric("kafka_topic_partitions", "Partitions of the topic", TopicPartitions),
    metric(
        "kafka_topic_partition_current_offset",
        "High watermark",
        Partition(|row| Some(row.led_log()?.high_watermark.0)),
    ),
    metric(
        "kafka_topic_partition_oldest_offset",
        "Log start offset",
        Partition(|row| Some(row.led_log()?.start.0)),
    ),
    metric(
        "kafka_topic_partition_leader",
        "Id of the leader",
        Partition(|row| row.is_led.then_some(row.state.leader.0.into())),
    ),
    metric(
        "kafka_topic_partition_leader_is_preferred",
        "1 if the first replica leads",
        Partition(|row| Some((row.state.replicas.first() == Some(&row.state.leader)).into())),
    ),
    metric(
        "kafka_topic_partition_replicas",
        "Replicas",
        Partition(|row| Some(row.state.replicas.len() as i64)),
    ),
    metric(
        "kafka_topic_partition_in_sync_replica",
        "In-sync replicas",
        Partition(|row| Some(row.state.isr.len() as i64)),
    ),
    metric(
        "kafka_topic_partition_under_replicated_partition",
        "1 if a replica is out of sync, also one that a reassignment adds",
        Partition(|row| Some(row.state.has_replica_out_of_sync().into())),
    ),
    metric("kafka_consumergroup_members", "Members of the group", GroupMembers),
    metric(
        "kafka_consumergroup_current_offset",
        "Committed offset, or -1",
        GroupPartition(|one| Some(one.offset)),
    ),
    metric(
        "kafka_consumergroup_current_offset_sum",
        "Sum of kafka_consumergroup_current_offset",
        GroupTopic(|row| Some(row.partitions.iter().map(|one| one.offset as f64).sum())),
    ),
    metric(
        "kafka_consumergroup_lag",
        "High watermark minus committed offset; -1 without a commit",
        GroupPartition(|one| one.lag),
    ),
    metric(
        "kafka_consumergroup_lag_sum",
        "Lag in the partitions with a commit; absent while the lag of one is unknown",
        GroupTopic(|row| row.lag_sum()),
    ),
    metric("klamm_kafka_names_omitted", "Partitions and groups whose series are missing", Omissions),
];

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
