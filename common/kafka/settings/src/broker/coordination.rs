//! Settings of consumer groups, producers, transactions, replication and the metadata quorum.

use super::{
    super::{
        ConfigDef, Kind,
        ValidValues::{Any, Check, From, Normal, OneOfAnyCase},
        definition::{flag, int, list, long, short, text, unset},
        elements,
        topic::NEVER,
    },
    network::upper_case,
};

const NO_METADATA_RETENTION: &str =
    "Klamm deletes metadata segments and snapshots as soon as a later snapshot replaces them";

pub(super) const GROUPS: &[ConfigDef] = &[
    text(
        "group.consumer.migration.policy",
        "BIDIRECTIONAL",
        OneOfAnyCase(&["DISABLED", "DOWNGRADE", "UPGRADE", "BIDIRECTIONAL"]),
        "Conversion between classic groups and consumer groups (KIP-848) while they have members.",
    ),
    list(
        "group.coordinator.rebalance.protocols",
        "classic,consumer,streams",
        Check(has_classic, "a comma-separated list of classic and any of consumer, streams, share"),
        "Group protocols that clients may use. Share groups depend only on share.version.",
    ),
    int("group.coordinator.threads", "4", From(1), "Number of threads of the group coordinator.")
        .no_effect("the coordinator shares the log threads"),
    int(
        "group.initial.rebalance.delay.ms",
        "3000",
        From(0),
        "Time that a new group waits for more members before its first rebalance.",
    ),
    int(
        "group.max.session.timeout.ms",
        "1800000",
        From(1),
        "Largest session timeout that a group member may request.",
    ),
    int("group.max.size", "2147483647", From(1), "Largest number of members of a group."),
    int(
        "group.min.session.timeout.ms",
        "6000",
        From(1),
        "Smallest session timeout that a group member may request.",
    ),
    int(
        "offset.metadata.max.bytes",
        "4096",
        From(0),
        "Largest size of the metadata that a client stores with an offset, in bytes.",
    ),
    int(
        "offsets.commit.timeout.ms",
        "5000",
        From(1),
        "Time that an offset commit may take until it is replicated. Then it fails.",
    ),
    int(
        "offsets.load.buffer.size",
        "5242880",
        From(1),
        "Number of bytes per read when the coordinator loads a partition of __consumer_offsets.",
    ),
    long(
        "offsets.retention.check.interval.ms",
        "600000",
        From(1),
        "Interval at which expired offsets are deleted.",
    ),
    int(
        "offsets.retention.minutes",
        "10080",
        From(1),
        "Time after which the committed offsets of an empty group expire.",
    )
    .differs("unless it is set, offsets that still point into their log stay for 90 days"),
    int("offsets.topic.compression.codec", "0", Any, "Compression of __consumer_offsets.")
        .only(&["0"], "Klamm does not compress this topic"),
    int(
        "offsets.topic.num.partitions",
        "50",
        From(1),
        "Number of partitions of __consumer_offsets when it is created. Later changes have no effect.",
    ),
    short(
        "offsets.topic.replication.factor",
        "3",
        From(1),
        "Replication factor of __consumer_offsets.",
    )
    .differs(super::GROWS),
    int("offsets.topic.segment.bytes", "104857600", From(1), "Value of segment.bytes of __consumer_offsets."),
    int(
        "klamm.max.producers.per.partition",
        "1000",
        From(1),
        "Number of idempotent producers above which a partition forgets those that have been idle longest. A producer \
         that has written in the last 15 minutes or has an open transaction is always kept.",
    )
    .cluster_wide(),
    int(
        "producer.id.expiration.ms",
        "86400000",
        From(1),
        "Time after which a partition forgets the state of an idle idempotent producer.",
    )
    .differs("a partition above klamm.max.producers.per.partition forgets producers after 15 idle minutes")
    .cluster_wide(),
    int(
        "producer.id.expiration.check.interval.ms",
        "600000",
        From(1),
        "Interval at which idle producers are looked for.",
    )
    .no_effect("it happens every log.retention.check.interval.ms"),
    int(
        "add.partitions.to.txn.retry.backoff.max.ms",
        "100",
        From(0),
        "Time for which a leader asks a transaction coordinator of Apache Kafka again while it ends the previous \
         transaction.",
    )
    .differs("Klamm's coordinators hold the request instead"),
    int(
        "add.partitions.to.txn.retry.backoff.ms",
        "20",
        From(1),
        "Pause before a leader asks a busy transaction coordinator again.",
    ),
    flag(
        "klamm.transaction.reconnect.enable",
        "true",
        "After a broker has left, closes one connection of each librdkafka producer that sends offsets to a \
         transaction. Without that, librdkafka 2.10 and later can wait forever for its former group coordinator.",
    ),
    long(
        "klamm.transaction.state.max.bytes",
        "268435456",
        From(1),
        "Memory for the transactional ids of the whole cluster. Each partition of __transaction_state has an equal \
         share. When three quarters of it are used, idle ids expire early to make room for new ones.",
    ),
    int(
        "transaction.state.log.load.buffer.size",
        "5242880",
        From(1),
        "Number of bytes per read when the coordinator loads a partition of __transaction_state.",
    ),
    int(
        "transaction.abort.timed.out.transaction.cleanup.interval.ms",
        "10000",
        From(1),
        "Time after its timeout at which a transaction is aborted. Until then it can still commit.",
    ),
    int("transaction.max.timeout.ms", "900000", From(1), "Largest timeout of a transaction."),
    flag(
        "transaction.partition.verification.enable",
        "true",
        "Verifies that a partition belongs to the transaction of a produced batch (KIP-890).",
    )
    .cluster_wide(),
    int(
        "transaction.state.log.min.isr",
        "2",
        From(1),
        "Value of min.insync.replicas of __transaction_state when it is created. The default applies from three \
         brokers on; with fewer the topic follows min.insync.replicas of the cluster.",
    ),
    int(
        "transaction.state.log.num.partitions",
        "50",
        From(1),
        "Number of partitions of __transaction_state when it is created. Later changes have no effect.",
    ),
    short(
        "transaction.state.log.replication.factor",
        "3",
        From(1),
        "Replication factor of __transaction_state.",
    )
    .differs(super::GROWS),
    int(
        "transaction.state.log.segment.bytes",
        "104857600",
        From(1),
        "Value of segment.bytes of __transaction_state.",
    ),
    int(
        "transactional.id.expiration.ms",
        "604800000",
        From(1),
        "Time after which an unused transactional id expires.",
    ),
];

pub(super) const QUORUM: &[ConfigDef] = &[
    flag(
        "auto.leader.rebalance.enable",
        "true",
        "Moves partition leadership back to the preferred leaders.",
    ),
    int("broker.heartbeat.interval.ms", "150", From(1), "Interval between the heartbeats that a broker sends to the active controller."),
    int("broker.session.timeout.ms", "9000", From(1), "Time without a heartbeat after which the controller fences a broker.")
        .differs("a broker whose process has died is fenced earlier, and one with long round trips later"),
    int(
        "klamm.controller.step.partitions",
        "5000",
        From(1),
        "Number of partitions that one decision of the active controller changes when a broker leaves or returns, or \
         a log directory fails. Each step waits for a commit, and the quorum answers between two steps.",
    ),
    flag("controlled.shutdown.enable", "true", "Hands over partition leadership before the broker stops."),
    list("controller.listener.names", "CONTROLLER", Normal(upper_case, "a comma-separated list"), "Listeners of the controllers. Only nodes of the cluster use them."),
    int(
        "controller.quorum.append.linger.ms",
        "25",
        From(0),
        "Time for which the active controller collects records before it writes them.",
    )
    .no_effect("the records that arrive during a write form the next batch"),
    flag(
        "controller.quorum.auto.join.enable",
        "false",
        "Makes this controller a voter of the metadata quorum once it has caught up. It has no effect under the \
         operator.",
    )
    .differs("unless it is set to false, a voter that returns with a new disk gets its vote back"),
    flag(
        "klamm.quorum.trust.empty.log",
        "false",
        "Lets a voter with an empty metadata log vote before it has heard from all voters, as in Kafka. If it has \
         lost its disk, it can then elect a controller that lacks topics, users and ACLs.",
    ),
    list("controller.quorum.bootstrap.servers", "", Any, "Comma-separated host:port addresses of controllers, through which a node finds the metadata quorum."),
    int(
        "controller.quorum.election.backoff.max.ms",
        "200",
        From(0),
        "Largest random time that a candidate waits after a lost election before it starts another. Measured delays and failed elections lengthen it.",
    )
    .differs(super::ADAPTS),
    int("controller.quorum.election.timeout.ms", "300", From(1), "Time that a candidate waits for votes, and a voter without a leader before it starts an election. Measured delays and failed elections lengthen it. Up to the same time is added at random.")
        .differs(super::ADAPTS),
    int(
        "controller.quorum.fetch.timeout.ms",
        "600",
        From(1),
        "Time without a response of the leader after which a voter starts an election. Measured delays and failed elections lengthen it.",
    )
    .differs(super::ADAPTS),
    int(
        "controller.quorum.request.timeout.ms",
        "2000",
        From(1),
        "Time without a response after which a node closes its connection to another node of the metadata quorum. Measured delays and earlier timeouts lengthen it.",
    )
    .differs(super::ADAPTS),
    int("controller.quorum.retry.backoff.ms", "20", From(0), "Time before a failed request to the metadata quorum is repeated."),
    list(
        "controller.quorum.voters",
        "",
        Check(are_voters, "comma-separated id@host:port"),
        "Addresses of controllers, used if controller.quorum.bootstrap.servers is not set. klamm-broker format makes them the voters of a new cluster; afterwards these are in the metadata log (KIP-853). A static quorum of Apache Kafka keeps its voters here.",
    ),
    long(
        "follower.replication.throttled.rate",
        NEVER,
        From(0),
        "Largest rate, in bytes per second, at which this broker fetches the replicas in follower.replication.throttled.replicas that are not in sync (KIP-73).",
    )
    .cluster_wide(),
    int(
        "initial.broker.registration.timeout.ms",
        "60000",
        From(1),
        "Time for which a starting broker repeats a registration that the controller rejects. Then it exits.",
    ),
    long(
        "leader.imbalance.check.interval.seconds",
        "300",
        From(1),
        "Interval at which partitions are checked for a leader that is not the preferred one.",
    ),
    long(
        "leader.replication.throttled.rate",
        NEVER,
        From(0),
        "Largest rate, in bytes per second, at which followers that are not in sync fetch the replicas in leader.replication.throttled.replicas from this broker (KIP-73).",
    )
    .cluster_wide(),
    unset(
        "metadata.log.dir",
        Kind::String,
        Any,
        "Directory of the metadata log. If not set, it is the first log directory.",
    ),
    long(
        "metadata.log.max.record.bytes.between.snapshots",
        "20971520",
        From(1),
        "Size of new metadata records, in bytes, after which a snapshot is written.",
    ),
    long(
        "metadata.log.max.snapshot.interval.ms",
        "3600000",
        From(0),
        "Time after which a snapshot is written if there are new metadata records. 0 turns this off.",
    ),
    int(
        "metadata.log.segment.bytes",
        "1073741824",
        From(8_388_608),
        "Largest size of a segment of the metadata log in bytes.",
    ),
    long(
        "metadata.log.segment.ms",
        "604800000",
        From(1),
        "Time after which a new segment of the metadata log starts.",
    ),
    int(
        "metadata.max.idle.interval.ms",
        "500",
        From(0),
        "Interval at which an idle active controller writes a no-op record.",
    )
    .no_effect("followers learn the high watermark without a new record (KIP-1166)"),
    long(
        "metadata.max.retention.bytes",
        "104857600",
        Any,
        "Size of metadata log and snapshots, in bytes, above which the oldest are deleted.",
    )
    .no_effect(NO_METADATA_RETENTION),
    long(
        "metadata.max.retention.ms",
        "604800000",
        Any,
        "Time after which replaced metadata segments and snapshots are deleted.",
    )
    .no_effect(NO_METADATA_RETENTION),
    int("num.replica.fetchers", "1", From(1), "Number of connections over which a follower fetches from each leader broker.")
    .cluster_wide(),
    long(
        "replica.alter.log.dirs.io.max.bytes.per.second",
        NEVER,
        From(1),
        "Largest rate at which partitions move between log directories.",
    )
    .cluster_wide(),
    int(
        "replica.fetch.max.bytes",
        "1048576",
        From(0),
        "Number of bytes that a follower requests of each partition in one fetch.",
    ),
    int(
        "replica.fetch.backoff.ms",
        "1000",
        From(0),
        "Largest backoff of a follower for a partition whose fetch fails.",
    )
    .differs("the backoff starts at 20 ms and doubles up to this value"),
    int("replica.fetch.min.bytes", "1", Any, "Number of bytes that a follower's fetch waits for."),
    int(
        "replica.fetch.response.max.bytes",
        "10485760",
        From(0),
        "Number of bytes that a follower requests of all partitions in one fetch.",
    ),
    int("replica.fetch.wait.max.ms", "500", Any, "Longest time that the leader holds a follower's fetch until there are replica.fetch.min.bytes."),
    long(
        "replica.high.watermark.checkpoint.interval.ms",
        "5000",
        Any,
        "Interval at which high watermarks are checkpointed.",
    ),
    flag(
        "klamm.leader.demotion.enable",
        "true",
        "Lets a running broker give up its replicas if its disk hangs or is far slower than those of its peers, or if its \
         followers cannot reach it. It also lets an isolated broker disconnect its clients.",
    )
    .cluster_wide(),
    long("replica.lag.time.max.ms", "30000", Any, "Time for which a follower may be behind its leader before it leaves the ISR."),
    unset(
        "replica.selector.class",
        Kind::String,
        Any,
        "Selection of the replica that consumers read from. If not set or empty, it is the leader. org.apache.kafka.common.replica.RackAwareReplicaSelector, which the operator sets by default, sends consumers that set client.rack to an in-sync replica in that rack (KIP-392).",
    )
    .only(&["org.apache.kafka.common.replica.RackAwareReplicaSelector"], "Klamm loads no Java classes"),
    int("fetch.max.bytes", "57671680", From(1024), "Largest size of a fetch response in bytes."),
];

fn are_voters(value: &str) -> bool {
    super::super::elements(value).all(|voter| {
        voter.split_once('@').is_some_and(|(id, address)| {
            id.parse::<u32>().is_ok()
                && address.rsplit_once(':').is_some_and(|(_, port)| port.parse::<u16>().is_ok())
        })
    })
}

/// Kafka needs the classic protocol too. Every such list asks for no more than Kafka's default.
fn has_classic(protocols: &str) -> bool {
    elements(protocols).any(|one| one == "classic")
        && elements(protocols).all(|one| matches!(one, "classic" | "consumer" | "streams" | "share"))
}
