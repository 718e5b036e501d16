//! The broker settings that have an effect: generated from their table by `cargo xtask gen settings`.

use crate::Key;
use klamm_types::Str;
use std::time::Duration;

pub const ADD_PARTITIONS_TO_TXN_RETRY_BACKOFF_MAX_MS: Key<Duration> =
    Key::new("add.partitions.to.txn.retry.backoff.max.ms", Some("100"));
pub const ADD_PARTITIONS_TO_TXN_RETRY_BACKOFF_MS: Key<Duration> =
    Key::new("add.partitions.to.txn.retry.backoff.ms", Some("20"));
pub const ADVERTISED_LISTENERS: Key<Option<Str>> =
    Key::new("advertised.listeners", None);
pub const ALLOW_EVERYONE_IF_NO_ACL_FOUND: Key<bool> =
    Key::new("allow.everyone.if.no.acl.found", Some("false"));
pub const AUTHORIZER_CLASS_NAME: Key<Str> =
    Key::new("authorizer.class.name", Some(""));
pub const AUTO_CREATE_TOPICS_ENABLE: Key<bool> =
    Key::new("auto.create.topics.enable", Some("true"));
pub const AUTO_LEADER_REBALANCE_ENABLE: Key<bool> =
    Key::new("auto.leader.rebalance.enable", Some("true"));
pub const BROKER_HEARTBEAT_INTERVAL_MS: Key<Duration> =
    Key::new("broker.heartbeat.interval.ms", Some("150"));
pub const BROKER_ID: Key<i32> =
    Key::new("broker.id", Some("-1"));
pub const BROKER_RACK: Key<Option<Str>> =
    Key::new("broker.rack", None);
pub const BROKER_SESSION_TIMEOUT_MS: Key<Duration> =
    Key::new("broker.session.timeout.ms", Some("9000"));
pub const COMPRESSION_GZIP_LEVEL: Key<i32> =
    Key::new("compression.gzip.level", Some("-1"));
pub const COMPRESSION_TYPE: Key<Str> =
    Key::new("compression.type", Some("producer"));
pub const COMPRESSION_ZSTD_LEVEL: Key<i32> =
    Key::new("compression.zstd.level", Some("3"));
pub const CONFIG_PROVIDERS: Key<Str> =
    Key::new("config.providers", Some(""));
pub const CONNECTION_FAILED_AUTHENTICATION_DELAY_MS: Key<Duration> =
    Key::new("connection.failed.authentication.delay.ms", Some("100"));
pub const CONNECTIONS_MAX_IDLE_MS: Key<Duration> =
    Key::new("connections.max.idle.ms", Some("600000"));
pub const CONNECTIONS_MAX_REAUTH_MS: Key<Duration> =
    Key::new("connections.max.reauth.ms", Some("0"));
pub const CONTROLLED_SHUTDOWN_ENABLE: Key<bool> =
    Key::new("controlled.shutdown.enable", Some("true"));
pub const CONTROLLER_LISTENER_NAMES: Key<Str> =
    Key::new("controller.listener.names", Some("CONTROLLER"));
pub const CONTROLLER_QUORUM_AUTO_JOIN_ENABLE: Key<bool> =
    Key::new("controller.quorum.auto.join.enable", Some("false"));
pub const CONTROLLER_QUORUM_BOOTSTRAP_SERVERS: Key<Str> =
    Key::new("controller.quorum.bootstrap.servers", Some(""));
pub const CONTROLLER_QUORUM_ELECTION_BACKOFF_MAX_MS: Key<Duration> =
    Key::new("controller.quorum.election.backoff.max.ms", Some("200"));
pub const CONTROLLER_QUORUM_ELECTION_TIMEOUT_MS: Key<Duration> =
    Key::new("controller.quorum.election.timeout.ms", Some("300"));
pub const CONTROLLER_QUORUM_FETCH_TIMEOUT_MS: Key<Duration> =
    Key::new("controller.quorum.fetch.timeout.ms", Some("600"));
pub const CONTROLLER_QUORUM_REQUEST_TIMEOUT_MS: Key<Duration> =
    Key::new("controller.quorum.request.timeout.ms", Some("2000"));
pub const CONTROLLER_QUORUM_RETRY_BACKOFF_MS: Key<Duration> =
    Key::new("controller.quorum.retry.backoff.ms", Some("20"));
pub const CONTROLLER_QUORUM_VOTERS: Key<Str> =
    Key::new("controller.quorum.voters", Some(""));
pub const CONTROLLER_QUOTA_WINDOW_NUM: Key<u32> =
    Key::new("controller.quota.window.num", Some("11"));
pub const CONTROLLER_QUOTA_WINDOW_SIZE_SECONDS: Key<u32> =
    Key::new("controller.quota.window.size.seconds", Some("1"));
pub const CORDONED_LOG_DIRS: Key<Str> =
    Key::new("cordoned.log.dirs", Some(""));
pub const DEFAULT_REPLICATION_FACTOR: Key<u32> =
    Key::new("default.replication.factor", Some("1"));
pub const DELEGATION_TOKEN_EXPIRY_CHECK_INTERVAL_MS: Key<Duration> =
    Key::new("delegation.token.expiry.check.interval.ms", Some("3600000"));
pub const DELEGATION_TOKEN_EXPIRY_TIME_MS: Key<Duration> =
    Key::new("delegation.token.expiry.time.ms", Some("86400000"));
pub const DELEGATION_TOKEN_MAX_LIFETIME_MS: Key<Duration> =
    Key::new("delegation.token.max.lifetime.ms", Some("604800000"));
pub const DELEGATION_TOKEN_SECRET_KEY: Key<Option<Str>> =
    Key::new("delegation.token.secret.key", None);
pub const DELETE_TOPIC_ENABLE: Key<bool> =
    Key::new("delete.topic.enable", Some("true"));
pub const EARLY_START_LISTENERS: Key<Option<Str>> =
    Key::new("early.start.listeners", None);
pub const ERRORS_DEADLETTERQUEUE_AUTO_CREATE_TOPICS_ENABLE: Key<bool> =
    Key::new("errors.deadletterqueue.auto.create.topics.enable", Some("false"));
pub const ERRORS_DEADLETTERQUEUE_TOPIC_NAME_PREFIX: Key<Str> =
    Key::new("errors.deadletterqueue.topic.name.prefix", Some("dlq."));
pub const FETCH_MAX_BYTES: Key<u32> =
    Key::new("fetch.max.bytes", Some("57671680"));
pub const FOLLOWER_REPLICATION_THROTTLED_RATE: Key<u64> =
    Key::new("follower.replication.throttled.rate", Some("9223372036854775807"));
pub const GROUP_CONSUMER_ASSIGNMENT_INTERVAL_MS: Key<Duration> =
    Key::new("group.consumer.assignment.interval.ms", Some("1000"));
pub const GROUP_CONSUMER_ASSIGNORS: Key<Str> =
    Key::new("group.consumer.assignors", Some("uniform,range"));
pub const GROUP_CONSUMER_HEARTBEAT_INTERVAL_MS: Key<Duration> =
    Key::new("group.consumer.heartbeat.interval.ms", Some("5000"));
pub const GROUP_CONSUMER_MAX_ASSIGNMENT_INTERVAL_MS: Key<Duration> =
    Key::new("group.consumer.max.assignment.interval.ms", Some("15000"));
pub const GROUP_CONSUMER_MAX_HEARTBEAT_INTERVAL_MS: Key<Duration> =
    Key::new("group.consumer.max.heartbeat.interval.ms", Some("15000"));
pub const GROUP_CONSUMER_MAX_SESSION_TIMEOUT_MS: Key<Duration> =
    Key::new("group.consumer.max.session.timeout.ms", Some("60000"));
pub const GROUP_CONSUMER_MAX_SIZE: Key<u32> =
    Key::new("group.consumer.max.size", Some("2147483647"));
pub const GROUP_CONSUMER_MIGRATION_POLICY: Key<Str> =
    Key::new("group.consumer.migration.policy", Some("BIDIRECTIONAL"));
pub const GROUP_CONSUMER_MIN_ASSIGNMENT_INTERVAL_MS: Key<Duration> =
    Key::new("group.consumer.min.assignment.interval.ms", Some("0"));
pub const GROUP_CONSUMER_MIN_HEARTBEAT_INTERVAL_MS: Key<Duration> =
    Key::new("group.consumer.min.heartbeat.interval.ms", Some("5000"));
pub const GROUP_CONSUMER_MIN_SESSION_TIMEOUT_MS: Key<Duration> =
    Key::new("group.consumer.min.session.timeout.ms", Some("45000"));
pub const GROUP_CONSUMER_REGEX_REFRESH_INTERVAL_MS: Key<Duration> =
    Key::new("group.consumer.regex.refresh.interval.ms", Some("600000"));
pub const GROUP_CONSUMER_SESSION_TIMEOUT_MS: Key<Duration> =
    Key::new("group.consumer.session.timeout.ms", Some("45000"));
pub const GROUP_COORDINATOR_REBALANCE_PROTOCOLS: Key<Str> =
    Key::new("group.coordinator.rebalance.protocols", Some("classic,consumer,streams"));
pub const GROUP_INITIAL_REBALANCE_DELAY_MS: Key<Duration> =
    Key::new("group.initial.rebalance.delay.ms", Some("3000"));
pub const GROUP_MAX_SESSION_TIMEOUT_MS: Key<Duration> =
    Key::new("group.max.session.timeout.ms", Some("1800000"));
pub const GROUP_MAX_SIZE: Key<u32> =
    Key::new("group.max.size", Some("2147483647"));
pub const GROUP_MIN_SESSION_TIMEOUT_MS: Key<Duration> =
    Key::new("group.min.session.timeout.ms", Some("6000"));
pub const GROUP_SHARE_ASSIGNMENT_INTERVAL_MS: Key<Duration> =
    Key::new("group.share.assignment.interval.ms", Some("1000"));
pub const GROUP_SHARE_DELIVERY_COUNT_LIMIT: Key<u32> =
    Key::new("group.share.delivery.count.limit", Some("5"));
pub const GROUP_SHARE_HEARTBEAT_INTERVAL_MS: Key<Duration> =
    Key::new("group.share.heartbeat.interval.ms", Some("5000"));
pub const GROUP_SHARE_INITIALIZE_RETRY_INTERVAL_MS: Key<Duration> =
    Key::new("group.share.initialize.retry.interval.ms", Some("30000"));
pub const GROUP_SHARE_MAX_ASSIGNMENT_INTERVAL_MS: Key<Duration> =
    Key::new("group.share.max.assignment.interval.ms", Some("15000"));
pub const GROUP_SHARE_MAX_DELIVERY_COUNT_LIMIT: Key<u32> =
    Key::new("group.share.max.delivery.count.limit", Some("10"));
pub const GROUP_SHARE_MAX_HEARTBEAT_INTERVAL_MS: Key<Duration> =
    Key::new("group.share.max.heartbeat.interval.ms", Some("15000"));
pub const GROUP_SHARE_MAX_PARTITION_MAX_RECORD_LOCKS: Key<u32> =
    Key::new("group.share.max.partition.max.record.locks", Some("4000"));
pub const GROUP_SHARE_MAX_RECORD_LOCK_DURATION_MS: Key<Duration> =
    Key::new("group.share.max.record.lock.duration.ms", Some("60000"));
pub const GROUP_SHARE_MAX_SESSION_TIMEOUT_MS: Key<Duration> =
    Key::new("group.share.max.session.timeout.ms", Some("60000"));
pub const GROUP_SHARE_MAX_SHARE_SESSIONS: Key<u32> =
    Key::new("group.share.max.share.sessions", Some("2000"));
pub const GROUP_SHARE_MAX_SIZE: Key<u32> =
    Key::new("group.share.max.size", Some("200"));
pub const GROUP_SHARE_MIN_ASSIGNMENT_INTERVAL_MS: Key<Duration> =
    Key::new("group.share.min.assignment.interval.ms", Some("0"));
pub const GROUP_SHARE_MIN_DELIVERY_COUNT_LIMIT: Key<u32> =
    Key::new("group.share.min.delivery.count.limit", Some("2"));
pub const GROUP_SHARE_MIN_HEARTBEAT_INTERVAL_MS: Key<Duration> =
    Key::new("group.share.min.heartbeat.interval.ms", Some("5000"));
pub const GROUP_SHARE_MIN_PARTITION_MAX_RECORD_LOCKS: Key<u32> =
    Key::new("group.share.min.partition.max.record.locks", Some("100"));
pub const GROUP_SHARE_MIN_RECORD_LOCK_DURATION_MS: Key<Duration> =
    Key::new("group.share.min.record.lock.duration.ms", Some("15000"));
pub const GROUP_SHARE_MIN_SESSION_TIMEOUT_MS: Key<Duration> =
    Key::new("group.share.min.session.timeout.ms", Some("45000"));
pub const GROUP_SHARE_PARTITION_MAX_RECORD_LOCKS: Key<u32> =
    Key::new("group.share.partition.max.record.locks", Some("2000"));
pub const GROUP_SHARE_RECORD_LOCK_DURATION_MS: Key<Duration> =
    Key::new("group.share.record.lock.duration.ms", Some("30000"));
pub const GROUP_SHARE_SESSION_TIMEOUT_MS: Key<Duration> =
    Key::new("group.share.session.timeout.ms", Some("45000"));
pub const GROUP_STREAMS_ASSIGNMENT_INTERVAL_MS: Key<Duration> =
    Key::new("group.streams.assignment.interval.ms", Some("1000"));
pub const GROUP_STREAMS_HEARTBEAT_INTERVAL_MS: Key<Duration> =
    Key::new("group.streams.heartbeat.interval.ms", Some("5000"));
pub const GROUP_STREAMS_INITIAL_REBALANCE_DELAY_MS: Key<Duration> =
    Key::new("group.streams.initial.rebalance.delay.ms", Some("3000"));
pub const GROUP_STREAMS_MAX_ASSIGNMENT_INTERVAL_MS: Key<Duration> =
    Key::new("group.streams.max.assignment.interval.ms", Some("15000"));
pub const GROUP_STREAMS_MAX_HEARTBEAT_INTERVAL_MS: Key<Duration> =
    Key::new("group.streams.max.heartbeat.interval.ms", Some("15000"));
pub const GROUP_STREAMS_MAX_SESSION_TIMEOUT_MS: Key<Duration> =
    Key::new("group.streams.max.session.timeout.ms", Some("60000"));
pub const GROUP_STREAMS_MAX_SIZE: Key<u32> =
    Key::new("group.streams.max.size", Some("2147483647"));
pub const GROUP_STREAMS_MAX_STANDBY_REPLICAS: Key<u32> =
    Key::new("group.streams.max.standby.replicas", Some("2"));
pub const GROUP_STREAMS_MIN_ASSIGNMENT_INTERVAL_MS: Key<Duration> =
    Key::new("group.streams.min.assignment.interval.ms", Some("0"));
pub const GROUP_STREAMS_MIN_HEARTBEAT_INTERVAL_MS: Key<Duration> =
    Key::new("group.streams.min.heartbeat.interval.ms", Some("5000"));
pub const GROUP_STREAMS_MIN_SESSION_TIMEOUT_MS: Key<Duration> =
    Key::new("group.streams.min.session.timeout.ms", Some("45000"));
pub const GROUP_STREAMS_MIN_TASK_OFFSET_INTERVAL_MS: Key<Duration> =
    Key::new("group.streams.min.task.offset.interval.ms", Some("15000"));
pub const GROUP_STREAMS_NUM_STANDBY_REPLICAS: Key<u32> =
    Key::new("group.streams.num.standby.replicas", Some("0"));
pub const GROUP_STREAMS_SESSION_TIMEOUT_MS: Key<Duration> =
    Key::new("group.streams.session.timeout.ms", Some("45000"));
pub const GROUP_STREAMS_TASK_OFFSET_INTERVAL_MS: Key<Duration> =
    Key::new("group.streams.task.offset.interval.ms", Some("60000"));
pub const INITIAL_BROKER_REGISTRATION_TIMEOUT_MS: Key<Duration> =
    Key::new("initial.broker.registration.timeout.ms", Some("60000"));
pub const INTER_BROKER_LISTENER_NAME: Key<Option<Str>> =
    Key::new("inter.broker.listener.name", None);
pub const KLAMM_BACKUP_ENABLE: Key<bool> =
    Key::new("klamm.backup.enable", Some("true"));
pub const KLAMM_BACKUP_HISTORY_MS: Key<Option<Duration>> =
    Key::new("klamm.backup.history.ms", None);
pub const KLAMM_BACKUP_INTERVAL_MS: Key<Duration> =
    Key::new("klamm.backup.interval.ms", Some("10000"));
pub const KLAMM_BUCKET_ARCHIVE_INTERVAL_MS: Key<Duration> =
    Key::new("klamm.bucket.archive.interval.ms", Some("600000"));
pub const KLAMM_BUCKET_CACHE_BYTES: Key<u64> =
    Key::new("klamm.bucket.cache.bytes", Some("67108864"));
pub const KLAMM_BUCKET_CREDENTIALS_DIR: Key<Option<Str>> =
    Key::new("klamm.bucket.credentials.dir", None);
pub const KLAMM_BUCKET_OBJECT_BYTES: Key<u32> =
    Key::new("klamm.bucket.object.bytes", Some("16777216"));
pub const KLAMM_BUCKET_SCRUB_BYTES: Key<u64> =
    Key::new("klamm.bucket.scrub.bytes", Some("4294967296"));
pub const KLAMM_BUCKET_SCRUB_INTERVAL_MS: Key<Option<Duration>> =
    Key::new("klamm.bucket.scrub.interval.ms", None);
pub const KLAMM_BUCKET_TAKEOVER: Key<Option<Str>> =
    Key::new("klamm.bucket.takeover", None);
pub const KLAMM_BUCKET_URL: Key<Option<Str>> =
    Key::new("klamm.bucket.url", None);
pub const KLAMM_CHECK_READS: Key<bool> =
    Key::new("klamm.check.reads", Some("true"));
pub const KLAMM_CHECK_RECORDS: Key<bool> =
    Key::new("klamm.check.records", Some("true"));
pub const KLAMM_CONTROL_LISTENER: Key<Option<Str>> =
    Key::new("klamm.control.listener", None);
pub const KLAMM_CONTROLLER_STEP_PARTITIONS: Key<u32> =
    Key::new("klamm.controller.step.partitions", Some("5000"));
pub const KLAMM_DURABILITY: Key<Str> =
    Key::new("klamm.durability", Some("auto"));
pub const KLAMM_FLUSH_PERIODIC: Key<bool> =
    Key::new("klamm.flush.periodic", Some("false"));
pub const KLAMM_HEALTH_INTERVAL_MS: Key<Duration> =
    Key::new("klamm.health.interval.ms", Some("5000"));
pub const KLAMM_HTTP_LISTENER: Key<Option<Str>> =
    Key::new("klamm.http.listener", None);
pub const KLAMM_HTTP_PRODUCE_ENABLE: Key<bool> =
    Key::new("klamm.http.produce.enable", Some("false"));
pub const KLAMM_JOURNAL_MAX_BYTES_PER_SECOND: Key<u64> =
    Key::new("klamm.journal.max.bytes.per.second", Some("50331648"));
pub const KLAMM_LEADER_DEMOTION_ENABLE: Key<bool> =
    Key::new("klamm.leader.demotion.enable", Some("true"));
pub const KLAMM_LOG_LAZY_OPEN_THRESHOLD: Key<u32> =
    Key::new("klamm.log.lazy.open.threshold", Some("1000"));
pub const KLAMM_LOGIN_GRACE_MS: Key<Duration> =
    Key::new("klamm.login.grace.ms", Some("3600000"));
pub const KLAMM_MAX_PRODUCERS_PER_PARTITION: Key<u32> =
    Key::new("klamm.max.producers.per.partition", Some("1000"));
pub const KLAMM_MEMORY_BUDGET_BYTES: Key<u64> =
    Key::new("klamm.memory.budget.bytes", Some("0"));
pub const KLAMM_METRICS_KAFKA_NAMES: Key<bool> =
    Key::new("klamm.metrics.kafka.names", Some("false"));
pub const KLAMM_OAUTH_FALLBACK_CLAIM_NAMES: Key<Str> =
    Key::new("klamm.oauth.fallback.claim.names", Some(""));
pub const KLAMM_OAUTH_GROUPS_CLAIM_NAME: Key<Option<Str>> =
    Key::new("klamm.oauth.groups.claim.name", None);
pub const KLAMM_OAUTH_REQUIRED_CLAIMS: Key<Str> =
    Key::new("klamm.oauth.required.claims", Some(""));
pub const KLAMM_ORPHAN_TRANSACTION_CHECK_INTERVAL_MS: Key<Duration> =
    Key::new("klamm.orphan.transaction.check.interval.ms", Some("60000"));
pub const KLAMM_OTLP_ENDPOINT: Key<Option<Str>> =
    Key::new("klamm.otlp.endpoint", None);
pub const KLAMM_OTLP_HEADERS: Key<Option<Str>> =
    Key::new("klamm.otlp.headers", None);
pub const KLAMM_OTLP_METRICS_INTERVAL_MS: Key<Duration> =
    Key::new("klamm.otlp.metrics.interval.ms", Some("15000"));
pub const KLAMM_OTLP_PROTOCOL: Key<Option<Str>> =
    Key::new("klamm.otlp.protocol", None);
pub const KLAMM_OTLP_RESOURCE_ATTRIBUTES: Key<Str> =
    Key::new("klamm.otlp.resource.attributes", Some(""));
pub const KLAMM_OTLP_SIGNALS: Key<Str> =
    Key::new("klamm.otlp.signals", Some("metrics,logs,traces"));
pub const KLAMM_OTLP_TRUST_FILE: Key<Option<Str>> =
    Key::new("klamm.otlp.trust.file", None);
pub const KLAMM_QUORUM_TRUST_EMPTY_LOG: Key<bool> =
    Key::new("klamm.quorum.trust.empty.log", Some("false"));
pub const KLAMM_REGISTRY_ALLOWED_HOSTS: Key<Option<Str>> =
    Key::new("klamm.registry.allowed.hosts", None);
pub const KLAMM_REGISTRY_LISTENER: Key<Option<Str>> =
    Key::new("klamm.registry.listener", None);
pub const KLAMM_REGISTRY_SECURITY_LISTENER: Key<Option<Str>> =
    Key::new("klamm.registry.security.listener", None);
pub const KLAMM_REPLICA_LISTENER_NAMES: Key<Str> =
    Key::new("klamm.replica.listener.names", Some(""));
pub const KLAMM_REPLICATION_BUCKET_CREDENTIALS_DIR: Key<Option<Str>> =
    Key::new("klamm.replication.bucket.credentials.dir", None);
pub const KLAMM_REPLICATION_BUCKET_MIN_BYTES: Key<u32> =
    Key::new("klamm.replication.bucket.min.bytes", Some("524288"));
pub const KLAMM_REPLICATION_BUCKET_URL: Key<Option<Str>> =
    Key::new("klamm.replication.bucket.url", None);
pub const KLAMM_REPLICATION_FACTOR_EXCESS: Key<Str> =
    Key::new("klamm.replication.factor.excess", Some("reject"));
pub const KLAMM_REPLICATION_TRANSPORT: Key<Str> =
    Key::new("klamm.replication.transport", Some("direct"));
pub const KLAMM_RESTORE_ACCEPT_LOSS: Key<bool> =
    Key::new("klamm.restore.accept.loss", Some("false"));
pub const KLAMM_RESTORE_ACCEPT_OPEN: Key<bool> =
    Key::new("klamm.restore.accept.open", Some("false"));
pub const KLAMM_RESTORE_ACCEPT_REVOKED: Key<bool> =
    Key::new("klamm.restore.accept.revoked", Some("false"));
pub const KLAMM_RESTORE_CREDENTIALS_DIR: Key<Option<Str>> =
    Key::new("klamm.restore.credentials.dir", None);
pub const KLAMM_RESTORE_PARTIAL: Key<bool> =
    Key::new("klamm.restore.partial", Some("false"));
pub const KLAMM_RESTORE_TIME: Key<Option<Str>> =
    Key::new("klamm.restore.time", None);
pub const KLAMM_RESTORE_URL: Key<Option<Str>> =
    Key::new("klamm.restore.url", None);
pub const KLAMM_RETENTION_FROM: Key<Str> =
    Key::new("klamm.retention.from", Some("append"));
pub const KLAMM_SCRUB_BYTES_PER_SECOND: Key<u64> =
    Key::new("klamm.scrub.bytes.per.second", Some("4194304"));
pub const KLAMM_SCRUB_INTERVAL_MS: Key<Duration> =
    Key::new("klamm.scrub.interval.ms", Some("86400000"));
pub const KLAMM_STANDBY_ACCEPT_OPEN: Key<bool> =
    Key::new("klamm.standby.accept.open", Some("false"));
pub const KLAMM_STANDBY_BOOTSTRAP_SERVERS: Key<Option<Str>> =
    Key::new("klamm.standby.bootstrap.servers", None);
pub const KLAMM_STANDBY_CLIENT_PROPERTIES_FILE: Key<Option<Str>> =
    Key::new("klamm.standby.client.properties.file", None);
pub const KLAMM_STANDBY_CONNECTOR_OFFSETS_TOPICS: Key<Str> =
    Key::new("klamm.standby.connector.offsets.topics", Some(""));
pub const KLAMM_STANDBY_COPY_OPEN_ACLS: Key<bool> =
    Key::new("klamm.standby.copy.open.acls", Some("false"));
pub const KLAMM_STANDBY_EXCLUDE_TOPICS: Key<Str> =
    Key::new("klamm.standby.exclude.topics", Some(""));
pub const KLAMM_STANDBY_GROUPS: Key<Str> =
    Key::new("klamm.standby.groups", Some(".*"));
pub const KLAMM_STANDBY_INTERVAL_MS: Key<Duration> =
    Key::new("klamm.standby.interval.ms", Some("5000"));
pub const KLAMM_STANDBY_OWN_USERS: Key<Str> =
    Key::new("klamm.standby.own.users", Some(""));
pub const KLAMM_STANDBY_THROTTLED_RATE: Key<u64> =
    Key::new("klamm.standby.throttled.rate", Some("9223372036854775807"));
pub const KLAMM_TLS_CERTIFICATE_FILE: Key<Option<Str>> =
    Key::new("klamm.tls.certificate.file", None);
pub const KLAMM_TLS_KEY_FILE: Key<Option<Str>> =
    Key::new("klamm.tls.key.file", None);
pub const KLAMM_TLS_TRUST_FILE: Key<Option<Str>> =
    Key::new("klamm.tls.trust.file", None);
pub const KLAMM_TRANSACTION_RECONNECT_ENABLE: Key<bool> =
    Key::new("klamm.transaction.reconnect.enable", Some("true"));
pub const KLAMM_TRANSACTION_STATE_MAX_BYTES: Key<u64> =
    Key::new("klamm.transaction.state.max.bytes", Some("268435456"));
pub const KLAMM_UNFLUSHED_BYTES: Key<u64> =
    Key::new("klamm.unflushed.bytes", Some("268435456"));
pub const LEADER_IMBALANCE_CHECK_INTERVAL_SECONDS: Key<u64> =
    Key::new("leader.imbalance.check.interval.seconds", Some("300"));
pub const LEADER_REPLICATION_THROTTLED_RATE: Key<u64> =
    Key::new("leader.replication.throttled.rate", Some("9223372036854775807"));
pub const LISTENER_SECURITY_PROTOCOL_MAP: Key<Str> =
    Key::new("listener.security.protocol.map", Some("PLAINTEXT:PLAINTEXT,SSL:SSL,SASL_PLAINTEXT:SASL_PLAINTEXT,SASL_SSL:SASL_SSL"));
pub const LISTENERS: Key<Str> =
    Key::new("listeners", Some("PLAINTEXT://:9092"));
pub const LOG_CLEANER_BACKOFF_MS: Key<Duration> =
    Key::new("log.cleaner.backoff.ms", Some("15000"));
pub const LOG_CLEANER_DEDUPE_BUFFER_SIZE: Key<u64> =
    Key::new("log.cleaner.dedupe.buffer.size", Some("134217728"));
pub const LOG_CLEANER_DELETE_RETENTION_MS: Key<Duration> =
    Key::new("log.cleaner.delete.retention.ms", Some("86400000"));
pub const LOG_CLEANER_ENABLE: Key<bool> =
    Key::new("log.cleaner.enable", Some("true"));
pub const LOG_CLEANER_IO_BUFFER_LOAD_FACTOR: Key<f64> =
    Key::new("log.cleaner.io.buffer.load.factor", Some("0.9"));
pub const LOG_CLEANER_IO_BUFFER_SIZE: Key<u32> =
    Key::new("log.cleaner.io.buffer.size", Some("524288"));
pub const LOG_CLEANER_IO_MAX_BYTES_PER_SECOND: Key<f64> =
    Key::new("log.cleaner.io.max.bytes.per.second", Some("1.7976931348623157E308"));
pub const LOG_CLEANER_MAX_COMPACTION_LAG_MS: Key<Duration> =
    Key::new("log.cleaner.max.compaction.lag.ms", Some("9223372036854775807"));
pub const LOG_CLEANER_MIN_CLEANABLE_RATIO: Key<f64> =
    Key::new("log.cleaner.min.cleanable.ratio", Some("0.5"));
pub const LOG_CLEANER_MIN_COMPACTION_LAG_MS: Key<Duration> =
    Key::new("log.cleaner.min.compaction.lag.ms", Some("0"));
pub const LOG_CLEANER_THREADS: Key<u32> =
    Key::new("log.cleaner.threads", Some("1"));
pub const LOG_CLEANUP_POLICY: Key<Str> =
    Key::new("log.cleanup.policy", Some("delete"));
pub const LOG_DIR: Key<Str> =
    Key::new("log.dir", Some("/tmp/kafka-logs"));
pub const LOG_DIRS: Key<Option<Str>> =
    Key::new("log.dirs", None);
pub const LOG_FLUSH_INTERVAL_MESSAGES: Key<u64> =
    Key::new("log.flush.interval.messages", Some("9223372036854775807"));
pub const LOG_FLUSH_INTERVAL_MS: Key<Option<Duration>> =
    Key::new("log.flush.interval.ms", None);
pub const LOG_FLUSH_SCHEDULER_INTERVAL_MS: Key<Duration> =
    Key::new("log.flush.scheduler.interval.ms", Some("9223372036854775807"));
pub const LOG_FLUSH_START_OFFSET_CHECKPOINT_INTERVAL_MS: Key<Duration> =
    Key::new("log.flush.start.offset.checkpoint.interval.ms", Some("60000"));
pub const LOG_INDEX_INTERVAL_BYTES: Key<u32> =
    Key::new("log.index.interval.bytes", Some("4096"));
pub const LOG_INDEX_SIZE_MAX_BYTES: Key<u32> =
    Key::new("log.index.size.max.bytes", Some("10485760"));
pub const LOG_LOCAL_RETENTION_BYTES: Key<i64> =
    Key::new("log.local.retention.bytes", Some("-2"));
pub const LOG_LOCAL_RETENTION_MS: Key<i64> =
    Key::new("log.local.retention.ms", Some("-2"));
pub const LOG_MESSAGE_TIMESTAMP_AFTER_MAX_MS: Key<Duration> =
    Key::new("log.message.timestamp.after.max.ms", Some("3600000"));
pub const LOG_MESSAGE_TIMESTAMP_BEFORE_MAX_MS: Key<Duration> =
    Key::new("log.message.timestamp.before.max.ms", Some("9223372036854775807"));
pub const LOG_MESSAGE_TIMESTAMP_TYPE: Key<Str> =
    Key::new("log.message.timestamp.type", Some("CreateTime"));
pub const LOG_RETENTION_BYTES: Key<i64> =
    Key::new("log.retention.bytes", Some("-1"));
pub const LOG_RETENTION_CHECK_INTERVAL_MS: Key<Duration> =
    Key::new("log.retention.check.interval.ms", Some("300000"));
pub const LOG_RETENTION_HOURS: Key<u32> =
    Key::new("log.retention.hours", Some("168"));
pub const LOG_RETENTION_MINUTES: Key<Option<u32>> =
    Key::new("log.retention.minutes", None);
pub const LOG_RETENTION_MS: Key<Option<i64>> =
    Key::new("log.retention.ms", None);
pub const LOG_ROLL_HOURS: Key<u32> =
    Key::new("log.roll.hours", Some("168"));
pub const LOG_ROLL_JITTER_HOURS: Key<u32> =
    Key::new("log.roll.jitter.hours", Some("0"));
pub const LOG_ROLL_JITTER_MS: Key<Option<Duration>> =
    Key::new("log.roll.jitter.ms", None);
pub const LOG_ROLL_MS: Key<Option<Duration>> =
    Key::new("log.roll.ms", None);
pub const LOG_SEGMENT_BYTES: Key<u32> =
    Key::new("log.segment.bytes", Some("1073741824"));
pub const MAX_CONNECTION_CREATION_RATE: Key<u32> =
    Key::new("max.connection.creation.rate", Some("2147483647"));
pub const MAX_CONNECTIONS: Key<u32> =
    Key::new("max.connections", Some("2147483647"));
pub const MAX_CONNECTIONS_PER_IP: Key<u32> =
    Key::new("max.connections.per.ip", Some("2147483647"));
pub const MAX_CONNECTIONS_PER_IP_OVERRIDES: Key<Str> =
    Key::new("max.connections.per.ip.overrides", Some(""));
pub const MAX_DECOMPRESSED_MESSAGE_BYTES: Key<u32> =
    Key::new("max.decompressed.message.bytes", Some("2147483639"));
pub const MAX_INCREMENTAL_FETCH_SESSION_CACHE_SLOTS: Key<u32> =
    Key::new("max.incremental.fetch.session.cache.slots", Some("1000"));
pub const MAX_REQUEST_PARTITION_SIZE_LIMIT: Key<u32> =
    Key::new("max.request.partition.size.limit", Some("2000"));
pub const MESSAGE_MAX_BYTES: Key<u32> =
    Key::new("message.max.bytes", Some("1048588"));
pub const METADATA_LOG_DIR: Key<Option<Str>> =
    Key::new("metadata.log.dir", None);
pub const METADATA_LOG_MAX_RECORD_BYTES_BETWEEN_SNAPSHOTS: Key<u64> =
    Key::new("metadata.log.max.record.bytes.between.snapshots", Some("20971520"));
pub const METADATA_LOG_MAX_SNAPSHOT_INTERVAL_MS: Key<Duration> =
    Key::new("metadata.log.max.snapshot.interval.ms", Some("3600000"));
pub const METADATA_LOG_SEGMENT_BYTES: Key<u32> =
    Key::new("metadata.log.segment.bytes", Some("1073741824"));
pub const METADATA_LOG_SEGMENT_MS: Key<Duration> =
    Key::new("metadata.log.segment.ms", Some("604800000"));
pub const MIN_INSYNC_REPLICAS: Key<u32> =
    Key::new("min.insync.replicas", Some("1"));
pub const NODE_ID: Key<Option<u32>> =
    Key::new("node.id", None);
pub const NUM_PARTITIONS: Key<u32> =
    Key::new("num.partitions", Some("1"));
pub const NUM_REPLICA_FETCHERS: Key<u32> =
    Key::new("num.replica.fetchers", Some("1"));
pub const OFFSET_METADATA_MAX_BYTES: Key<u32> =
    Key::new("offset.metadata.max.bytes", Some("4096"));
pub const OFFSETS_COMMIT_TIMEOUT_MS: Key<Duration> =
    Key::new("offsets.commit.timeout.ms", Some("5000"));
pub const OFFSETS_LOAD_BUFFER_SIZE: Key<u32> =
    Key::new("offsets.load.buffer.size", Some("5242880"));
pub const OFFSETS_RETENTION_CHECK_INTERVAL_MS: Key<Duration> =
    Key::new("offsets.retention.check.interval.ms", Some("600000"));
pub const OFFSETS_RETENTION_MINUTES: Key<u32> =
    Key::new("offsets.retention.minutes", Some("10080"));
pub const OFFSETS_TOPIC_COMPRESSION_CODEC: Key<u32> =
    Key::new("offsets.topic.compression.codec", Some("0"));
pub const OFFSETS_TOPIC_NUM_PARTITIONS: Key<u32> =
    Key::new("offsets.topic.num.partitions", Some("50"));
pub const OFFSETS_TOPIC_REPLICATION_FACTOR: Key<u16> =
    Key::new("offsets.topic.replication.factor", Some("3"));
pub const OFFSETS_TOPIC_SEGMENT_BYTES: Key<u32> =
    Key::new("offsets.topic.segment.bytes", Some("104857600"));
pub const PROCESS_ROLES: Key<Str> =
    Key::new("process.roles", Some("broker,controller"));
pub const PRODUCER_ID_EXPIRATION_MS: Key<Duration> =
    Key::new("producer.id.expiration.ms", Some("86400000"));
pub const QUOTA_WINDOW_NUM: Key<u32> =
    Key::new("quota.window.num", Some("11"));
pub const QUOTA_WINDOW_SIZE_SECONDS: Key<u32> =
    Key::new("quota.window.size.seconds", Some("1"));
pub const REMOTE_LOG_STORAGE_SYSTEM_ENABLE: Key<bool> =
    Key::new("remote.log.storage.system.enable", Some("false"));
pub const REPLICA_ALTER_LOG_DIRS_IO_MAX_BYTES_PER_SECOND: Key<u64> =
    Key::new("replica.alter.log.dirs.io.max.bytes.per.second", Some("9223372036854775807"));
pub const REPLICA_FETCH_BACKOFF_MS: Key<Duration> =
    Key::new("replica.fetch.backoff.ms", Some("1000"));
pub const REPLICA_FETCH_MAX_BYTES: Key<u32> =
    Key::new("replica.fetch.max.bytes", Some("1048576"));
pub const REPLICA_FETCH_MIN_BYTES: Key<u32> =
    Key::new("replica.fetch.min.bytes", Some("1"));
pub const REPLICA_FETCH_RESPONSE_MAX_BYTES: Key<u32> =
    Key::new("replica.fetch.response.max.bytes", Some("10485760"));
pub const REPLICA_FETCH_WAIT_MAX_MS: Key<Duration> =
    Key::new("replica.fetch.wait.max.ms", Some("500"));
pub const REPLICA_HIGH_WATERMARK_CHECKPOINT_INTERVAL_MS: Key<Duration> =
    Key::new("replica.high.watermark.checkpoint.interval.ms", Some("5000"));
pub const REPLICA_LAG_TIME_MAX_MS: Key<Duration> =
    Key::new("replica.lag.time.max.ms", Some("30000"));
pub const REPLICA_SELECTOR_CLASS: Key<Option<Str>> =
    Key::new("replica.selector.class", None);
pub const REQUEST_TIMEOUT_MS: Key<Duration> =
    Key::new("request.timeout.ms", Some("30000"));
pub const SASL_ENABLED_MECHANISMS: Key<Str> =
    Key::new("sasl.enabled.mechanisms", Some("GSSAPI"));
pub const SASL_JAAS_CONFIG: Key<Option<Str>> =
    Key::new("sasl.jaas.config", None);
pub const SASL_KERBEROS_PRINCIPAL_TO_LOCAL_RULES: Key<Str> =
    Key::new("sasl.kerberos.principal.to.local.rules", Some("DEFAULT"));
pub const SASL_KERBEROS_SERVICE_NAME: Key<Option<Str>> =
    Key::new("sasl.kerberos.service.name", None);
pub const SASL_LOGIN_CALLBACK_HANDLER_CLASS: Key<Option<Str>> =
    Key::new("sasl.login.callback.handler.class", None);
pub const SASL_LOGIN_CONNECT_TIMEOUT_MS: Key<Option<Duration>> =
    Key::new("sasl.login.connect.timeout.ms", None);
pub const SASL_LOGIN_READ_TIMEOUT_MS: Key<Option<Duration>> =
    Key::new("sasl.login.read.timeout.ms", None);
pub const SASL_LOGIN_REFRESH_WINDOW_FACTOR: Key<f64> =
    Key::new("sasl.login.refresh.window.factor", Some("0.8"));
pub const SASL_MECHANISM_CONTROLLER_PROTOCOL: Key<Str> =
    Key::new("sasl.mechanism.controller.protocol", Some("GSSAPI"));
pub const SASL_MECHANISM_INTER_BROKER_PROTOCOL: Key<Str> =
    Key::new("sasl.mechanism.inter.broker.protocol", Some("GSSAPI"));
pub const SASL_OAUTHBEARER_ALLOW_UNVERIFIED_AUDIENCE: Key<bool> =
    Key::new("sasl.oauthbearer.allow.unverified.audience", Some("false"));
pub const SASL_OAUTHBEARER_ALLOW_UNVERIFIED_ISSUER: Key<bool> =
    Key::new("sasl.oauthbearer.allow.unverified.issuer", Some("false"));
pub const SASL_OAUTHBEARER_ASSERTION_ALGORITHM: Key<Str> =
    Key::new("sasl.oauthbearer.assertion.algorithm", Some("RS256"));
pub const SASL_OAUTHBEARER_ASSERTION_CLAIM_AUD: Key<Option<Str>> =
    Key::new("sasl.oauthbearer.assertion.claim.aud", None);
pub const SASL_OAUTHBEARER_ASSERTION_CLAIM_EXP_SECONDS: Key<u32> =
    Key::new("sasl.oauthbearer.assertion.claim.exp.seconds", Some("300"));
pub const SASL_OAUTHBEARER_ASSERTION_CLAIM_ISS: Key<Option<Str>> =
    Key::new("sasl.oauthbearer.assertion.claim.iss", None);
pub const SASL_OAUTHBEARER_ASSERTION_CLAIM_JTI_INCLUDE: Key<bool> =
    Key::new("sasl.oauthbearer.assertion.claim.jti.include", Some("false"));
pub const SASL_OAUTHBEARER_ASSERTION_CLAIM_NBF_SECONDS: Key<u32> =
    Key::new("sasl.oauthbearer.assertion.claim.nbf.seconds", Some("60"));
pub const SASL_OAUTHBEARER_ASSERTION_CLAIM_SUB: Key<Option<Str>> =
    Key::new("sasl.oauthbearer.assertion.claim.sub", None);
pub const SASL_OAUTHBEARER_ASSERTION_FILE: Key<Option<Str>> =
    Key::new("sasl.oauthbearer.assertion.file", None);
pub const SASL_OAUTHBEARER_ASSERTION_PRIVATE_KEY_FILE: Key<Option<Str>> =
    Key::new("sasl.oauthbearer.assertion.private.key.file", None);
pub const SASL_OAUTHBEARER_ASSERTION_PRIVATE_KEY_PASSPHRASE: Key<Option<Str>> =
    Key::new("sasl.oauthbearer.assertion.private.key.passphrase", None);
pub const SASL_OAUTHBEARER_ASSERTION_TEMPLATE_FILE: Key<Option<Str>> =
    Key::new("sasl.oauthbearer.assertion.template.file", None);
pub const SASL_OAUTHBEARER_CLIENT_CREDENTIALS_CLIENT_ID: Key<Option<Str>> =
    Key::new("sasl.oauthbearer.client.credentials.client.id", None);
pub const SASL_OAUTHBEARER_CLIENT_CREDENTIALS_CLIENT_SECRET: Key<Option<Str>> =
    Key::new("sasl.oauthbearer.client.credentials.client.secret", None);
pub const SASL_OAUTHBEARER_CLOCK_SKEW_SECONDS: Key<u32> =
    Key::new("sasl.oauthbearer.clock.skew.seconds", Some("30"));
pub const SASL_OAUTHBEARER_EXPECTED_AUDIENCE: Key<Str> =
    Key::new("sasl.oauthbearer.expected.audience", Some(""));
pub const SASL_OAUTHBEARER_EXPECTED_ISSUER: Key<Option<Str>> =
    Key::new("sasl.oauthbearer.expected.issuer", None);
pub const SASL_OAUTHBEARER_JWKS_ENDPOINT_REFRESH_MS: Key<Duration> =
    Key::new("sasl.oauthbearer.jwks.endpoint.refresh.ms", Some("3600000"));
pub const SASL_OAUTHBEARER_JWKS_ENDPOINT_RETRY_BACKOFF_MAX_MS: Key<Duration> =
    Key::new("sasl.oauthbearer.jwks.endpoint.retry.backoff.max.ms", Some("10000"));
pub const SASL_OAUTHBEARER_JWKS_ENDPOINT_RETRY_BACKOFF_MS: Key<Duration> =
    Key::new("sasl.oauthbearer.jwks.endpoint.retry.backoff.ms", Some("100"));
pub const SASL_OAUTHBEARER_JWKS_ENDPOINT_URL: Key<Option<Str>> =
    Key::new("sasl.oauthbearer.jwks.endpoint.url", None);
pub const SASL_OAUTHBEARER_JWT_RETRIEVER_CLASS: Key<Str> =
    Key::new("sasl.oauthbearer.jwt.retriever.class", Some("org.apache.kafka.common.security.oauthbearer.DefaultJwtRetriever"));
pub const SASL_OAUTHBEARER_SCOPE: Key<Option<Str>> =
    Key::new("sasl.oauthbearer.scope", None);
pub const SASL_OAUTHBEARER_SCOPE_CLAIM_NAME: Key<Str> =
    Key::new("sasl.oauthbearer.scope.claim.name", Some("scope"));
pub const SASL_OAUTHBEARER_SUB_CLAIM_NAME: Key<Str> =
    Key::new("sasl.oauthbearer.sub.claim.name", Some("sub"));
pub const SASL_OAUTHBEARER_TOKEN_ENDPOINT_URL: Key<Option<Str>> =
    Key::new("sasl.oauthbearer.token.endpoint.url", None);
pub const SASL_SERVER_CALLBACK_HANDLER_CLASS: Key<Option<Str>> =
    Key::new("sasl.server.callback.handler.class", None);
pub const SASL_SERVER_MAX_RECEIVE_SIZE: Key<u32> =
    Key::new("sasl.server.max.receive.size", Some("524288"));
pub const SECURITY_INTER_BROKER_PROTOCOL: Key<Str> =
    Key::new("security.inter.broker.protocol", Some("PLAINTEXT"));
pub const SHARE_COORDINATOR_COLD_PARTITION_SNAPSHOT_INTERVAL_MS: Key<Duration> =
    Key::new("share.coordinator.cold.partition.snapshot.interval.ms", Some("300000"));
pub const SHARE_COORDINATOR_LOAD_BUFFER_SIZE: Key<u32> =
    Key::new("share.coordinator.load.buffer.size", Some("5242880"));
pub const SHARE_COORDINATOR_SNAPSHOT_UPDATE_RECORDS_PER_SNAPSHOT: Key<u32> =
    Key::new("share.coordinator.snapshot.update.records.per.snapshot", Some("500"));
pub const SHARE_COORDINATOR_STATE_TOPIC_MIN_ISR: Key<u16> =
    Key::new("share.coordinator.state.topic.min.isr", Some("2"));
pub const SHARE_COORDINATOR_STATE_TOPIC_NUM_PARTITIONS: Key<u32> =
    Key::new("share.coordinator.state.topic.num.partitions", Some("50"));
pub const SHARE_COORDINATOR_STATE_TOPIC_PRUNE_INTERVAL_MS: Key<Duration> =
    Key::new("share.coordinator.state.topic.prune.interval.ms", Some("300000"));
pub const SHARE_COORDINATOR_STATE_TOPIC_REPLICATION_FACTOR: Key<u16> =
    Key::new("share.coordinator.state.topic.replication.factor", Some("3"));
pub const SHARE_COORDINATOR_STATE_TOPIC_SEGMENT_BYTES: Key<u32> =
    Key::new("share.coordinator.state.topic.segment.bytes", Some("104857600"));
pub const SHARE_COORDINATOR_WRITE_TIMEOUT_MS: Key<Duration> =
    Key::new("share.coordinator.write.timeout.ms", Some("5000"));
pub const SOCKET_REQUEST_MAX_BYTES: Key<u32> =
    Key::new("socket.request.max.bytes", Some("104857600"));
pub const SSL_ALLOW_DN_CHANGES: Key<bool> =
    Key::new("ssl.allow.dn.changes", Some("false"));
pub const SSL_ALLOW_SAN_CHANGES: Key<bool> =
    Key::new("ssl.allow.san.changes", Some("false"));
pub const SSL_CIPHER_SUITES: Key<Str> =
    Key::new("ssl.cipher.suites", Some(""));
pub const SSL_CLIENT_AUTH: Key<Str> =
    Key::new("ssl.client.auth", Some("none"));
pub const SSL_ENABLED_PROTOCOLS: Key<Str> =
    Key::new("ssl.enabled.protocols", Some("TLSv1.2,TLSv1.3"));
pub const SSL_ENDPOINT_IDENTIFICATION_ALGORITHM: Key<Str> =
    Key::new("ssl.endpoint.identification.algorithm", Some("https"));
pub const SSL_KEY_PASSWORD: Key<Option<Str>> =
    Key::new("ssl.key.password", None);
pub const SSL_KEYSTORE_CERTIFICATE_CHAIN: Key<Option<Str>> =
    Key::new("ssl.keystore.certificate.chain", None);
pub const SSL_KEYSTORE_KEY: Key<Option<Str>> =
    Key::new("ssl.keystore.key", None);
pub const SSL_KEYSTORE_LOCATION: Key<Option<Str>> =
    Key::new("ssl.keystore.location", None);
pub const SSL_KEYSTORE_PASSWORD: Key<Option<Str>> =
    Key::new("ssl.keystore.password", None);
pub const SSL_KEYSTORE_TYPE: Key<Str> =
    Key::new("ssl.keystore.type", Some("JKS"));
pub const SSL_PRINCIPAL_MAPPING_RULES: Key<Str> =
    Key::new("ssl.principal.mapping.rules", Some("DEFAULT"));
pub const SSL_TRUSTSTORE_CERTIFICATES: Key<Option<Str>> =
    Key::new("ssl.truststore.certificates", None);
pub const SSL_TRUSTSTORE_LOCATION: Key<Option<Str>> =
    Key::new("ssl.truststore.location", None);
pub const SSL_TRUSTSTORE_PASSWORD: Key<Option<Str>> =
    Key::new("ssl.truststore.password", None);
pub const SSL_TRUSTSTORE_TYPE: Key<Str> =
    Key::new("ssl.truststore.type", Some("JKS"));
pub const SUPER_USERS: Key<Str> =
    Key::new("super.users", Some(""));
pub const TELEMETRY_MAX_BYTES: Key<u32> =
    Key::new("telemetry.max.bytes", Some("1048576"));
pub const TRANSACTION_ABORT_TIMED_OUT_TRANSACTION_CLEANUP_INTERVAL_MS: Key<Duration> =
    Key::new("transaction.abort.timed.out.transaction.cleanup.interval.ms", Some("10000"));
pub const TRANSACTION_MAX_TIMEOUT_MS: Key<Duration> =
    Key::new("transaction.max.timeout.ms", Some("900000"));
pub const TRANSACTION_PARTITION_VERIFICATION_ENABLE: Key<bool> =
    Key::new("transaction.partition.verification.enable", Some("true"));
pub const TRANSACTION_STATE_LOG_LOAD_BUFFER_SIZE: Key<u32> =
    Key::new("transaction.state.log.load.buffer.size", Some("5242880"));
pub const TRANSACTION_STATE_LOG_MIN_ISR: Key<u32> =
    Key::new("transaction.state.log.min.isr", Some("2"));
pub const TRANSACTION_STATE_LOG_NUM_PARTITIONS: Key<u32> =
    Key::new("transaction.state.log.num.partitions", Some("50"));
pub const TRANSACTION_STATE_LOG_REPLICATION_FACTOR: Key<u16> =
    Key::new("transaction.state.log.replication.factor", Some("3"));
pub const TRANSACTION_STATE_LOG_SEGMENT_BYTES: Key<u32> =
    Key::new("transaction.state.log.segment.bytes", Some("104857600"));
pub const TRANSACTIONAL_ID_EXPIRATION_MS: Key<Duration> =
    Key::new("transactional.id.expiration.ms", Some("604800000"));
pub const UNCLEAN_LEADER_ELECTION_ENABLE: Key<bool> =
    Key::new("unclean.leader.election.enable", Some("false"));

#[cfg(test)]
pub(crate) fn read_all(settings: &crate::Settings) {
    let _ = settings.read(ADD_PARTITIONS_TO_TXN_RETRY_BACKOFF_MAX_MS);
    let _ = settings.read(ADD_PARTITIONS_TO_TXN_RETRY_BACKOFF_MS);
    let _ = settings.read(ADVERTISED_LISTENERS);
    let _ = settings.read(ALLOW_EVERYONE_IF_NO_ACL_FOUND);
    let _ = settings.read(AUTHORIZER_CLASS_NAME);
    let _ = settings.read(AUTO_CREATE_TOPICS_ENABLE);
    let _ = settings.read(AUTO_LEADER_REBALANCE_ENABLE);
    let _ = settings.read(BROKER_HEARTBEAT_INTERVAL_MS);
    let _ = settings.read(BROKER_ID);
    let _ = settings.read(BROKER_RACK);
    let _ = settings.read(BROKER_SESSION_TIMEOUT_MS);
    let _ = settings.read(COMPRESSION_GZIP_LEVEL);
    let _ = settings.read(COMPRESSION_TYPE);
    let _ = settings.read(COMPRESSION_ZSTD_LEVEL);
    let _ = settings.read(CONFIG_PROVIDERS);
    let _ = settings.read(CONNECTION_FAILED_AUTHENTICATION_DELAY_MS);
    let _ = settings.read(CONNECTIONS_MAX_IDLE_MS);
    let _ = settings.read(CONNECTIONS_MAX_REAUTH_MS);
    let _ = settings.read(CONTROLLED_SHUTDOWN_ENABLE);
    let _ = settings.read(CONTROLLER_LISTENER_NAMES);
    let _ = settings.read(CONTROLLER_QUORUM_AUTO_JOIN_ENABLE);
    let _ = settings.read(CONTROLLER_QUORUM_BOOTSTRAP_SERVERS);
    let _ = settings.read(CONTROLLER_QUORUM_ELECTION_BACKOFF_MAX_MS);
    let _ = settings.read(CONTROLLER_QUORUM_ELECTION_TIMEOUT_MS);
    let _ = settings.read(CONTROLLER_QUORUM_FETCH_TIMEOUT_MS);
    let _ = settings.read(CONTROLLER_QUORUM_REQUEST_TIMEOUT_MS);
    let _ = settings.read(CONTROLLER_QUORUM_RETRY_BACKOFF_MS);
    let _ = settings.read(CONTROLLER_QUORUM_VOTERS);
    let _ = settings.read(CONTROLLER_QUOTA_WINDOW_NUM);
    let _ = settings.read(CONTROLLER_QUOTA_WINDOW_SIZE_SECONDS);
    let _ = settings.read(CORDONED_LOG_DIRS);
    let _ = settings.read(DEFAULT_REPLICATION_FACTOR);
    let _ = settings.read(DELEGATION_TOKEN_EXPIRY_CHECK_INTERVAL_MS);
    let _ = settings.read(DELEGATION_TOKEN_EXPIRY_TIME_MS);
    let _ = settings.read(DELEGATION_TOKEN_MAX_LIFETIME_MS);
    let _ = settings.read(DELEGATION_TOKEN_SECRET_KEY);
    let _ = settings.read(DELETE_TOPIC_ENABLE);
    let _ = settings.read(EARLY_START_LISTENERS);
    let _ = settings.read(ERRORS_DEADLETTERQUEUE_AUTO_CREATE_TOPICS_ENABLE);
    let _ = settings.read(ERRORS_DEADLETTERQUEUE_TOPIC_NAME_PREFIX);
    let _ = settings.read(FETCH_MAX_BYTES);
    let _ = settings.read(FOLLOWER_REPLICATION_THROTTLED_RATE);
    let _ = settings.read(GROUP_CONSUMER_ASSIGNMENT_INTERVAL_MS);
    let _ = settings.read(GROUP_CONSUMER_ASSIGNORS);
    let _ = settings.read(GROUP_CONSUMER_HEARTBEAT_INTERVAL_MS);
    let _ = settings.read(GROUP_CONSUMER_MAX_ASSIGNMENT_INTERVAL_MS);
    let _ = settings.read(GROUP_CONSUMER_MAX_HEARTBEAT_INTERVAL_MS);
    let _ = settings.read(GROUP_CONSUMER_MAX_SESSION_TIMEOUT_MS);
    let _ = settings.read(GROUP_CONSUMER_MAX_SIZE);
    let _ = settings.read(GROUP_CONSUMER_MIGRATION_POLICY);
    let _ = settings.read(GROUP_CONSUMER_MIN_ASSIGNMENT_INTERVAL_MS);
    let _ = settings.read(GROUP_CONSUMER_MIN_HEARTBEAT_INTERVAL_MS);
    let _ = settings.read(GROUP_CONSUMER_MIN_SESSION_TIMEOUT_MS);
    let _ = settings.read(GROUP_CONSUMER_REGEX_REFRESH_INTERVAL_MS);
    let _ = settings.read(GROUP_CONSUMER_SESSION_TIMEOUT_MS);
    let _ = settings.read(GROUP_COORDINATOR_REBALANCE_PROTOCOLS);
    let _ = settings.read(GROUP_INITIAL_REBALANCE_DELAY_MS);
    let _ = settings.read(GROUP_MAX_SESSION_TIMEOUT_MS);
    let _ = settings.read(GROUP_MAX_SIZE);
    let _ = settings.read(GROUP_MIN_SESSION_TIMEOUT_MS);
    let _ = settings.read(GROUP_SHARE_ASSIGNMENT_INTERVAL_MS);
    let _ = settings.read(GROUP_SHARE_DELIVERY_COUNT_LIMIT);
    let _ = settings.read(GROUP_SHARE_HEARTBEAT_INTERVAL_MS);
    let _ = settings.read(GROUP_SHARE_INITIALIZE_RETRY_INTERVAL_MS);
    let _ = settings.read(GROUP_SHARE_MAX_ASSIGNMENT_INTERVAL_MS);
    let _ = settings.read(GROUP_SHARE_MAX_DELIVERY_COUNT_LIMIT);
    let _ = settings.read(GROUP_SHARE_MAX_HEARTBEAT_INTERVAL_MS);
    let _ = settings.read(GROUP_SHARE_MAX_PARTITION_MAX_RECORD_LOCKS);
    let _ = settings.read(GROUP_SHARE_MAX_RECORD_LOCK_DURATION_MS);
    let _ = settings.read(GROUP_SHARE_MAX_SESSION_TIMEOUT_MS);
    let _ = settings.read(GROUP_SHARE_MAX_SHARE_SESSIONS);
    let _ = settings.read(GROUP_SHARE_MAX_SIZE);
    let _ = settings.read(GROUP_SHARE_MIN_ASSIGNMENT_INTERVAL_MS);
    let _ = settings.read(GROUP_SHARE_MIN_DELIVERY_COUNT_LIMIT);
    let _ = settings.read(GROUP_SHARE_MIN_HEARTBEAT_INTERVAL_MS);
    let _ = settings.read(GROUP_SHARE_MIN_PARTITION_MAX_RECORD_LOCKS);
    let _ = settings.read(GROUP_SHARE_MIN_RECORD_LOCK_DURATION_MS);
    let _ = settings.read(GROUP_SHARE_MIN_SESSION_TIMEOUT_MS);
    let _ = settings.read(GROUP_SHARE_PARTITION_MAX_RECORD_LOCKS);
    let _ = settings.read(GROUP_SHARE_RECORD_LOCK_DURATION_MS);
    let _ = settings.read(GROUP_SHARE_SESSION_TIMEOUT_MS);
    let _ = settings.read(GROUP_STREAMS_ASSIGNMENT_INTERVAL_MS);
    let _ = settings.read(GROUP_STREAMS_HEARTBEAT_INTERVAL_MS);
    let _ = settings.read(GROUP_STREAMS_INITIAL_REBALANCE_DELAY_MS);
    let _ = settings.read(GROUP_STREAMS_MAX_ASSIGNMENT_INTERVAL_MS);
    let _ = settings.read(GROUP_STREAMS_MAX_HEARTBEAT_INTERVAL_MS);
    let _ = settings.read(GROUP_STREAMS_MAX_SESSION_TIMEOUT_MS);
    let _ = settings.read(GROUP_STREAMS_MAX_SIZE);
    let _ = settings.read(GROUP_STREAMS_MAX_STANDBY_REPLICAS);
    let _ = settings.read(GROUP_STREAMS_MIN_ASSIGNMENT_INTERVAL_MS);
    let _ = settings.read(GROUP_STREAMS_MIN_HEARTBEAT_INTERVAL_MS);
    let _ = settings.read(GROUP_STREAMS_MIN_SESSION_TIMEOUT_MS);
    let _ = settings.read(GROUP_STREAMS_MIN_TASK_OFFSET_INTERVAL_MS);
    let _ = settings.read(GROUP_STREAMS_NUM_STANDBY_REPLICAS);
    let _ = settings.read(GROUP_STREAMS_SESSION_TIMEOUT_MS);
    let _ = settings.read(GROUP_STREAMS_TASK_OFFSET_INTERVAL_MS);
    let _ = settings.read(INITIAL_BROKER_REGISTRATION_TIMEOUT_MS);
    let _ = settings.read(INTER_BROKER_LISTENER_NAME);
    let _ = settings.read(KLAMM_BACKUP_ENABLE);
    let _ = settings.read(KLAMM_BACKUP_HISTORY_MS);
    let _ = settings.read(KLAMM_BACKUP_INTERVAL_MS);
    let _ = settings.read(KLAMM_BUCKET_ARCHIVE_INTERVAL_MS);
    let _ = settings.read(KLAMM_BUCKET_CACHE_BYTES);
    let _ = settings.read(KLAMM_BUCKET_CREDENTIALS_DIR);
    let _ = settings.read(KLAMM_BUCKET_OBJECT_BYTES);
    let _ = settings.read(KLAMM_BUCKET_SCRUB_BYTES);
    let _ = settings.read(KLAMM_BUCKET_SCRUB_INTERVAL_MS);
    let _ = settings.read(KLAMM_BUCKET_TAKEOVER);
    let _ = settings.read(KLAMM_BUCKET_URL);
    let _ = settings.read(KLAMM_CHECK_READS);
    let _ = settings.read(KLAMM_CHECK_RECORDS);
    let _ = settings.read(KLAMM_CONTROL_LISTENER);
    let _ = settings.read(KLAMM_CONTROLLER_STEP_PARTITIONS);
    let _ = settings.read(KLAMM_DURABILITY);
    let _ = settings.read(KLAMM_FLUSH_PERIODIC);
    let _ = settings.read(KLAMM_HEALTH_INTERVAL_MS);
    let _ = settings.read(KLAMM_HTTP_LISTENER);
    let _ = settings.read(KLAMM_HTTP_PRODUCE_ENABLE);
    let _ = settings.read(KLAMM_JOURNAL_MAX_BYTES_PER_SECOND);
    let _ = settings.read(KLAMM_LEADER_DEMOTION_ENABLE);
    let _ = settings.read(KLAMM_LOG_LAZY_OPEN_THRESHOLD);
    let _ = settings.read(KLAMM_LOGIN_GRACE_MS);
    let _ = settings.read(KLAMM_MAX_PRODUCERS_PER_PARTITION);
    let _ = settings.read(KLAMM_MEMORY_BUDGET_BYTES);
    let _ = settings.read(KLAMM_METRICS_KAFKA_NAMES);
    let _ = settings.read(KLAMM_OAUTH_FALLBACK_CLAIM_NAMES);
    let _ = settings.read(KLAMM_OAUTH_GROUPS_CLAIM_NAME);
    let _ = settings.read(KLAMM_OAUTH_REQUIRED_CLAIMS);
    let _ = settings.read(KLAMM_ORPHAN_TRANSACTION_CHECK_INTERVAL_MS);
    let _ = settings.read(KLAMM_OTLP_ENDPOINT);
    let _ = settings.read(KLAMM_OTLP_HEADERS);
    let _ = settings.read(KLAMM_OTLP_METRICS_INTERVAL_MS);
    let _ = settings.read(KLAMM_OTLP_PROTOCOL);
    let _ = settings.read(KLAMM_OTLP_RESOURCE_ATTRIBUTES);
    let _ = settings.read(KLAMM_OTLP_SIGNALS);
    let _ = settings.read(KLAMM_OTLP_TRUST_FILE);
    let _ = settings.read(KLAMM_QUORUM_TRUST_EMPTY_LOG);
    let _ = settings.read(KLAMM_REGISTRY_ALLOWED_HOSTS);
    let _ = settings.read(KLAMM_REGISTRY_LISTENER);
    let _ = settings.read(KLAMM_REGISTRY_SECURITY_LISTENER);
    let _ = settings.read(KLAMM_REPLICA_LISTENER_NAMES);
    let _ = settings.read(KLAMM_REPLICATION_BUCKET_CREDENTIALS_DIR);
    let _ = settings.read(KLAMM_REPLICATION_BUCKET_MIN_BYTES);
    let _ = settings.read(KLAMM_REPLICATION_BUCKET_URL);
    let _ = settings.read(KLAMM_REPLICATION_FACTOR_EXCESS);
    let _ = settings.read(KLAMM_REPLICATION_TRANSPORT);
    let _ = settings.read(KLAMM_RESTORE_ACCEPT_LOSS);
    let _ = settings.read(KLAMM_RESTORE_ACCEPT_OPEN);
    let _ = settings.read(KLAMM_RESTORE_ACCEPT_REVOKED);
    let _ = settings.read(KLAMM_RESTORE_CREDENTIALS_DIR);
    let _ = settings.read(KLAMM_RESTORE_PARTIAL);
    let _ = settings.read(KLAMM_RESTORE_TIME);
    let _ = settings.read(KLAMM_RESTORE_URL);
    let _ = settings.read(KLAMM_RETENTION_FROM);
    let _ = settings.read(KLAMM_SCRUB_BYTES_PER_SECOND);
    let _ = settings.read(KLAMM_SCRUB_INTERVAL_MS);
    let _ = settings.read(KLAMM_STANDBY_ACCEPT_OPEN);
    let _ = settings.read(KLAMM_STANDBY_BOOTSTRAP_SERVERS);
    let _ = settings.read(KLAMM_STANDBY_CLIENT_PROPERTIES_FILE);
    let _ = settings.read(KLAMM_STANDBY_CONNECTOR_OFFSETS_TOPICS);
    let _ = settings.read(KLAMM_STANDBY_COPY_OPEN_ACLS);
    let _ = settings.read(KLAMM_STANDBY_EXCLUDE_TOPICS);
    let _ = settings.read(KLAMM_STANDBY_GROUPS);
    let _ = settings.read(KLAMM_STANDBY_INTERVAL_MS);
    let _ = settings.read(KLAMM_STANDBY_OWN_USERS);
    let _ = settings.read(KLAMM_STANDBY_THROTTLED_RATE);
    let _ = settings.read(KLAMM_TLS_CERTIFICATE_FILE);
    let _ = settings.read(KLAMM_TLS_KEY_FILE);
    let _ = settings.read(KLAMM_TLS_TRUST_FILE);
    let _ = settings.read(KLAMM_TRANSACTION_RECONNECT_ENABLE);
    let _ = settings.read(KLAMM_TRANSACTION_STATE_MAX_BYTES);
    let _ = settings.read(KLAMM_UNFLUSHED_BYTES);
    let _ = settings.read(LEADER_IMBALANCE_CHECK_INTERVAL_SECONDS);
    let _ = settings.read(LEADER_REPLICATION_THROTTLED_RATE);
    let _ = settings.read(LISTENER_SECURITY_PROTOCOL_MAP);
    let _ = settings.read(LISTENERS);
    let _ = settings.read(LOG_CLEANER_BACKOFF_MS);
    let _ = settings.read(LOG_CLEANER_DEDUPE_BUFFER_SIZE);
    let _ = settings.read(LOG_CLEANER_DELETE_RETENTION_MS);
    let _ = settings.read(LOG_CLEANER_ENABLE);
    let _ = settings.read(LOG_CLEANER_IO_BUFFER_LOAD_FACTOR);
    let _ = settings.read(LOG_CLEANER_IO_BUFFER_SIZE);
    let _ = settings.read(LOG_CLEANER_IO_MAX_BYTES_PER_SECOND);
    let _ = settings.read(LOG_CLEANER_MAX_COMPACTION_LAG_MS);
    let _ = settings.read(LOG_CLEANER_MIN_CLEANABLE_RATIO);
    let _ = settings.read(LOG_CLEANER_MIN_COMPACTION_LAG_MS);
    let _ = settings.read(LOG_CLEANER_THREADS);
    let _ = settings.read(LOG_CLEANUP_POLICY);
    let _ = settings.read(LOG_DIR);
    let _ = settings.read(LOG_DIRS);
    let _ = settings.read(LOG_FLUSH_INTERVAL_MESSAGES);
    let _ = settings.read(LOG_FLUSH_INTERVAL_MS);
    let _ = settings.read(LOG_FLUSH_SCHEDULER_INTERVAL_MS);
    let _ = settings.read(LOG_FLUSH_START_OFFSET_CHECKPOINT_INTERVAL_MS);
    let _ = settings.read(LOG_INDEX_INTERVAL_BYTES);
    let _ = settings.read(LOG_INDEX_SIZE_MAX_BYTES);
    let _ = settings.read(LOG_LOCAL_RETENTION_BYTES);
    let _ = settings.read(LOG_LOCAL_RETENTION_MS);
    let _ = settings.read(LOG_MESSAGE_TIMESTAMP_AFTER_MAX_MS);
    let _ = settings.read(LOG_MESSAGE_TIMESTAMP_BEFORE_MAX_MS);
    let _ = settings.read(LOG_MESSAGE_TIMESTAMP_TYPE);
    let _ = settings.read(LOG_RETENTION_BYTES);
    let _ = settings.read(LOG_RETENTION_CHECK_INTERVAL_MS);
    let _ = settings.read(LOG_RETENTION_HOURS);
    let _ = settings.read(LOG_RETENTION_MINUTES);
    let _ = settings.read(LOG_RETENTION_MS);
    let _ = settings.read(LOG_ROLL_HOURS);
    let _ = settings.read(LOG_ROLL_JITTER_HOURS);
    let _ = settings.read(LOG_ROLL_JITTER_MS);
    let _ = settings.read(LOG_ROLL_MS);
    let _ = settings.read(LOG_SEGMENT_BYTES);
    let _ = settings.read(MAX_CONNECTION_CREATION_RATE);
    let _ = settings.read(MAX_CONNECTIONS);
    let _ = settings.read(MAX_CONNECTIONS_PER_IP);
    let _ = settings.read(MAX_CONNECTIONS_PER_IP_OVERRIDES);
    let _ = settings.read(MAX_DECOMPRESSED_MESSAGE_BYTES);
    let _ = settings.read(MAX_INCREMENTAL_FETCH_SESSION_CACHE_SLOTS);
    let _ = settings.read(MAX_REQUEST_PARTITION_SIZE_LIMIT);
    let _ = settings.read(MESSAGE_MAX_BYTES);
    let _ = settings.read(METADATA_LOG_DIR);
    let _ = settings.read(METADATA_LOG_MAX_RECORD_BYTES_BETWEEN_SNAPSHOTS);
    let _ = settings.read(METADATA_LOG_MAX_SNAPSHOT_INTERVAL_MS);
    let _ = settings.read(METADATA_LOG_SEGMENT_BYTES);
    let _ = settings.read(METADATA_LOG_SEGMENT_MS);
    let _ = settings.read(MIN_INSYNC_REPLICAS);
    let _ = settings.read(NODE_ID);
    let _ = settings.read(NUM_PARTITIONS);
    let _ = settings.read(NUM_REPLICA_FETCHERS);
    let _ = settings.read(OFFSET_METADATA_MAX_BYTES);
    let _ = settings.read(OFFSETS_COMMIT_TIMEOUT_MS);
    let _ = settings.read(OFFSETS_LOAD_BUFFER_SIZE);
    let _ = settings.read(OFFSETS_RETENTION_CHECK_INTERVAL_MS);
    let _ = settings.read(OFFSETS_RETENTION_MINUTES);
    let _ = settings.read(OFFSETS_TOPIC_COMPRESSION_CODEC);
    let _ = settings.read(OFFSETS_TOPIC_NUM_PARTITIONS);
    let _ = settings.read(OFFSETS_TOPIC_REPLICATION_FACTOR);
    let _ = settings.read(OFFSETS_TOPIC_SEGMENT_BYTES);
    let _ = settings.read(PROCESS_ROLES);
    let _ = settings.read(PRODUCER_ID_EXPIRATION_MS);
    let _ = settings.read(QUOTA_WINDOW_NUM);
    let _ = settings.read(QUOTA_WINDOW_SIZE_SECONDS);
    let _ = settings.read(REMOTE_LOG_STORAGE_SYSTEM_ENABLE);
    let _ = settings.read(REPLICA_ALTER_LOG_DIRS_IO_MAX_BYTES_PER_SECOND);
    let _ = settings.read(REPLICA_FETCH_BACKOFF_MS);
    let _ = settings.read(REPLICA_FETCH_MAX_BYTES);
    let _ = settings.read(REPLICA_FETCH_MIN_BYTES);
    let _ = settings.read(REPLICA_FETCH_RESPONSE_MAX_BYTES);
    let _ = settings.read(REPLICA_FETCH_WAIT_MAX_MS);
    let _ = settings.read(REPLICA_HIGH_WATERMARK_CHECKPOINT_INTERVAL_MS);
    let _ = settings.read(REPLICA_LAG_TIME_MAX_MS);
    let _ = settings.read(REPLICA_SELECTOR_CLASS);
    let _ = settings.read(REQUEST_TIMEOUT_MS);
    let _ = settings.read(SASL_ENABLED_MECHANISMS);
    let _ = settings.read(SASL_JAAS_CONFIG);
    let _ = settings.read(SASL_KERBEROS_PRINCIPAL_TO_LOCAL_RULES);
    let _ = settings.read(SASL_KERBEROS_SERVICE_NAME);
    let _ = settings.read(SASL_LOGIN_CALLBACK_HANDLER_CLASS);
    let _ = settings.read(SASL_LOGIN_CONNECT_TIMEOUT_MS);
    let _ = settings.read(SASL_LOGIN_READ_TIMEOUT_MS);
    let _ = settings.read(SASL_LOGIN_REFRESH_WINDOW_FACTOR);
    let _ = settings.read(SASL_MECHANISM_CONTROLLER_PROTOCOL);
    let _ = settings.read(SASL_MECHANISM_INTER_BROKER_PROTOCOL);
    let _ = settings.read(SASL_OAUTHBEARER_ALLOW_UNVERIFIED_AUDIENCE);
    let _ = settings.read(SASL_OAUTHBEARER_ALLOW_UNVERIFIED_ISSUER);
    let _ = settings.read(SASL_OAUTHBEARER_ASSERTION_ALGORITHM);
    let _ = settings.read(SASL_OAUTHBEARER_ASSERTION_CLAIM_AUD);
    let _ = settings.read(SASL_OAUTHBEARER_ASSERTION_CLAIM_EXP_SECONDS);
    let _ = settings.read(SASL_OAUTHBEARER_ASSERTION_CLAIM_ISS);
    let _ = settings.read(SASL_OAUTHBEARER_ASSERTION_CLAIM_JTI_INCLUDE);
    let _ = settings.read(SASL_OAUTHBEARER_ASSERTION_CLAIM_NBF_SECONDS);
    let _ = settings.read(SASL_OAUTHBEARER_ASSERTION_CLAIM_SUB);
    let _ = settings.read(SASL_OAUTHBEARER_ASSERTION_FILE);
    let _ = settings.read(SASL_OAUTHBEARER_ASSERTION_PRIVATE_KEY_FILE);
    let _ = settings.read(SASL_OAUTHBEARER_ASSERTION_PRIVATE_KEY_PASSPHRASE);
    let _ = settings.read(SASL_OAUTHBEARER_ASSERTION_TEMPLATE_FILE);
    let _ = settings.read(SASL_OAUTHBEARER_CLIENT_CREDENTIALS_CLIENT_ID);
    let _ = settings.read(SASL_OAUTHBEARER_CLIENT_CREDENTIALS_CLIENT_SECRET);
    let _ = settings.read(SASL_OAUTHBEARER_CLOCK_SKEW_SECONDS);
    let _ = settings.read(SASL_OAUTHBEARER_EXPECTED_AUDIENCE);
    let _ = settings.read(SASL_OAUTHBEARER_EXPECTED_ISSUER);
    let _ = settings.read(SASL_OAUTHBEARER_JWKS_ENDPOINT_REFRESH_MS);
    let _ = settings.read(SASL_OAUTHBEARER_JWKS_ENDPOINT_RETRY_BACKOFF_MAX_MS);
    let _ = settings.read(SASL_OAUTHBEARER_JWKS_ENDPOINT_RETRY_BACKOFF_MS);
    let _ = settings.read(SASL_OAUTHBEARER_JWKS_ENDPOINT_URL);
    let _ = settings.read(SASL_OAUTHBEARER_JWT_RETRIEVER_CLASS);
    let _ = settings.read(SASL_OAUTHBEARER_SCOPE);
    let _ = settings.read(SASL_OAUTHBEARER_SCOPE_CLAIM_NAME);
    let _ = settings.read(SASL_OAUTHBEARER_SUB_CLAIM_NAME);
    let _ = settings.read(SASL_OAUTHBEARER_TOKEN_ENDPOINT_URL);
    let _ = settings.read(SASL_SERVER_CALLBACK_HANDLER_CLASS);
    let _ = settings.read(SASL_SERVER_MAX_RECEIVE_SIZE);
    let _ = settings.read(SECURITY_INTER_BROKER_PROTOCOL);
    let _ = settings.read(SHARE_COORDINATOR_COLD_PARTITION_SNAPSHOT_INTERVAL_MS);
    let _ = settings.read(SHARE_COORDINATOR_LOAD_BUFFER_SIZE);
    let _ = settings.read(SHARE_COORDINATOR_SNAPSHOT_UPDATE_RECORDS_PER_SNAPSHOT);
    let _ = settings.read(SHARE_COORDINATOR_STATE_TOPIC_MIN_ISR);
    let _ = settings.read(SHARE_COORDINATOR_STATE_TOPIC_NUM_PARTITIONS);
    let _ = settings.read(SHARE_COORDINATOR_STATE_TOPIC_PRUNE_INTERVAL_MS);
    let _ = settings.read(SHARE_COORDINATOR_STATE_TOPIC_REPLICATION_FACTOR);
    let _ = settings.read(SHARE_COORDINATOR_STATE_TOPIC_SEGMENT_BYTES);
    let _ = settings.read(SHARE_COORDINATOR_WRITE_TIMEOUT_MS);
    let _ = settings.read(SOCKET_REQUEST_MAX_BYTES);
    let _ = settings.read(SSL_ALLOW_DN_CHANGES);
    let _ = settings.read(SSL_ALLOW_SAN_CHANGES);
    let _ = settings.read(SSL_CIPHER_SUITES);
    let _ = settings.read(SSL_CLIENT_AUTH);
    let _ = settings.read(SSL_ENABLED_PROTOCOLS);
    let _ = settings.read(SSL_ENDPOINT_IDENTIFICATION_ALGORITHM);
    let _ = settings.read(SSL_KEY_PASSWORD);
    let _ = settings.read(SSL_KEYSTORE_CERTIFICATE_CHAIN);
    let _ = settings.read(SSL_KEYSTORE_KEY);
    let _ = settings.read(SSL_KEYSTORE_LOCATION);
    let _ = settings.read(SSL_KEYSTORE_PASSWORD);
    let _ = settings.read(SSL_KEYSTORE_TYPE);
    let _ = settings.read(SSL_PRINCIPAL_MAPPING_RULES);
    let _ = settings.read(SSL_TRUSTSTORE_CERTIFICATES);
    let _ = settings.read(SSL_TRUSTSTORE_LOCATION);
    let _ = settings.read(SSL_TRUSTSTORE_PASSWORD);
    let _ = settings.read(SSL_TRUSTSTORE_TYPE);
    let _ = settings.read(SUPER_USERS);
    let _ = settings.read(TELEMETRY_MAX_BYTES);
    let _ = settings.read(TRANSACTION_ABORT_TIMED_OUT_TRANSACTION_CLEANUP_INTERVAL_MS);
    let _ = settings.read(TRANSACTION_MAX_TIMEOUT_MS);
    let _ = settings.read(TRANSACTION_PARTITION_VERIFICATION_ENABLE);
    let _ = settings.read(TRANSACTION_STATE_LOG_LOAD_BUFFER_SIZE);
    let _ = settings.read(TRANSACTION_STATE_LOG_MIN_ISR);
    let _ = settings.read(TRANSACTION_STATE_LOG_NUM_PARTITIONS);
    let _ = settings.read(TRANSACTION_STATE_LOG_REPLICATION_FACTOR);
    let _ = settings.read(TRANSACTION_STATE_LOG_SEGMENT_BYTES);
    let _ = settings.read(TRANSACTIONAL_ID_EXPIRATION_MS);
    let _ = settings.read(UNCLEAN_LEADER_ELECTION_ENABLE);
}
