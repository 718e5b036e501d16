//! The metrics of the broker. Names are `klamm_<subsystem>_<what>_<unit>`. Labels must have few values.
//!
//! Counters of the hot path are looked up once, at start. Most gauges are views of the [`Snapshot`] of a scrape.

mod bucket;
mod clients;
mod compaction;
mod damage;
mod definitions;
mod demotion;
mod groups;
mod health;
pub mod kafka_names;
mod lag;
mod listeners;
mod machine;
mod open_transactions;
mod otlp;
mod produce_results;
mod producers;
mod recent_latency;
mod schema_registry;
mod share;
mod snapshot;
mod standby;
#[cfg(test)]
mod tests;
mod traffic;
mod transactions;
mod transit;

pub use compaction::CompactionMetrics;
pub use definitions::Definition;
pub use groups::GroupCounters;
pub use snapshot::Snapshot;
pub use traffic::topic_traffic;
pub use transactions::TransactionCounters;
pub use transit::TransitMethod;

use crate::Host;
use definitions::{MetricRegistry, Series, views};
use kafka_names::ExporterRole;
use klamm_otlp::MetricValues;
use klamm_protocol::ApiKey;
use parking_lot::Mutex;
use prometheus_client::{
    encoding::text::encode,
    metrics::{counter::Counter, gauge::Gauge, histogram::Histogram},
};
use std::{collections::BTreeMap, sync::Arc, time::Duration};

/// Upper bounds of the latency buckets in seconds, from a write to the page cache to a long poll.
const LATENCY_BUCKETS: [f64; 12] =
    [0.0005, 0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1.0, 5.0];

const SLOW: Duration = Duration::from_millis(500);

/// The metrics of one API.
#[derive(Clone, Debug)]
pub struct ApiMetrics {
    pub(crate) requests: Counter,
    /// Those that took longer than [`SLOW`].
    pub(crate) slow: Counter,
    seconds: Histogram,
}

impl ApiMetrics {
    /// Records an answered request and the time that it took.
    #[inline]
    pub fn record(&self, elapsed: Duration) {
        self.requests.inc();
        if elapsed > SLOW {
            self.slow.inc();
        }
        self.seconds.observe(elapsed.as_secs_f64());
    }
}

/// The metrics that are changed where their events happen.
pub struct Metrics {
    /// A scrape and an export must not overlap, because each removes series and adds them again.
    registry: Mutex<MetricRegistry>,
    by_api: BTreeMap<ApiKey, ApiMetrics>,
    pub health: health::HealthMetrics,
    pub isolated: Gauge,
    pub isr_shrinks: Counter,
    pub isr_shrinks_of_active_brokers: Counter,
    pub isr_expands: Counter,
    pub replicas_refused: Counter,
    pub failed_logins: Counter,
    pub producers_evicted: Counter,
    pub traffic: traffic::TrafficMetrics,
    pub machine: machine::MachineMetrics,
    pub groups: GroupCounters,
    pub transactions: TransactionCounters,
    pub shares: klamm_share_runtime::ShareCounters,
    pub compaction: CompactionMetrics,
    pub demotion: demotion::DemotionMetrics,
    pub damage: damage::DamageMetrics,
    pub open_transactions: open_transactions::OpenTransactionMetrics,
    pub bucket: klamm_tiering::BucketRequests,
    pub otlp: otlp::OtlpMetrics,
    pub produce_results: produce_results::ProduceResults,
    pub producers: producers::ProducerMetrics,
    pub registry_metrics: klamm_registry_server::Metrics,
    pub produce_latency: recent_latency::RecentLatency,
    pub clients: clients::RecentClients,
    /// Consumers outside of this broker's rack. They have their own table, so that they displace no producers.
    pub readers: clients::RecentClients,
    pub transit: transit::TransitMetrics,
}

impl Metrics {
    /// Creates the metrics. `apis` are the APIs that have request metrics.
    #[must_use]
    pub fn new(apis: impl Iterator<Item = ApiKey>) -> Self {
        let mut registry = MetricRegistry::default();
        let health = health::define(&mut registry);
        let by_api = by_api(&mut registry, apis);
        define_views(&mut registry);
        listeners::define(&mut registry);
        lag::define(&mut registry);
        standby::define(&mut registry);

        Self {
            health,
            by_api,
            isolated: registry.add(
                "broker_isolated",
                "1 while this broker is isolated from its cluster and disconnects its clients; /readyz has \
                 the cause",
                "",
            ),
            isr_shrinks: registry.add(
                "isr_shrinks",
                "Replicas that left the ISR of a partition led by this broker",
                "kafka.server:type=ReplicaManager,name=IsrShrinksPerSec",
            ),
            isr_shrinks_of_active_brokers: Counter::default(),
            isr_expands: registry.add(
                "isr_expands",
                "Replicas that joined the ISR of a partition led by this broker",
                "kafka.server:type=ReplicaManager,name=IsrExpandsPerSec",
            ),
            replicas_refused: registry.add(
                "replica_requests_refused",
                "Requests of replicas that were refused because they came through another listener than \
                 inter.broker.listener.name",
                "",
            ),
            failed_logins: registry.add(
                "failed_authentications",
                "Clients that failed to authenticate with SASL",
                "kafka.server:type=socket-server-metrics,name=failed-authentication-total",
            ),
            producers_evicted: registry.add(
                "producers_evicted",
                "Idle producers that a partition has forgotten because of klamm.max.producers.per.partition; \
                 look for a client that creates a producer for each record",
                "",
            ),
            traffic: traffic::TrafficMetrics::new(&mut registry),
            machine: machine::define(&mut registry),
            groups: groups::define(&mut registry),
            transactions: transactions::define(&mut registry),
            shares: share::define(&mut registry),
            compaction: CompactionMetrics::new(&mut registry),
            demotion: demotion::define(&mut registry),
            damage: damage::define(&mut registry),
            open_transactions: open_transactions::define(&mut registry),
            bucket: bucket::define(&mut registry),
            otlp: otlp::define(&mut registry),
            produce_results: produce_results::ProduceResults::new(&mut registry),
            producers: producers::ProducerMetrics::new(&mut registry),
            registry_metrics: schema_registry::define(&mut registry),
            produce_latency: recent_latency::RecentLatency::default(),
            clients: clients::RecentClients::default(),
            readers: clients::RecentClients::default(),
            transit: transit::TransitMetrics::new(&mut registry),
            registry: Mutex::new(registry),
        }
    }

    /// The metrics of one API. `None` if they were not created.
    #[must_use]
    #[inline]
    pub fn api(&self, key: ApiKey) -> Option<&ApiMetrics> {
        self.by_api.get(&key)
    }

    pub(crate) fn set_checks(&self, advice: &klamm_advice::Advice) {
        // A scrape that misses a series would restart the pending time of its alert.
        let _rendering = self.registry.lock();
        self.health.set_checks(advice);
    }

    /// The definitions of all metrics, for `docs/reference/metrics.md`.
    #[must_use]
    pub fn definitions(&self) -> Vec<Definition> {
        self.registry.lock().definitions.clone()
    }

    /// Sets the gauges and encodes all metrics in the text format of OpenMetrics.
    #[must_use]
    pub fn render(&self, snapshot: &Snapshot) -> String {
        let mut text = String::new();
        encode(&mut text, self.registry.lock().update(snapshot)).expect("writing to a String cannot fail");
        text
    }
}

/// Returns the page of `/metrics`.
pub async fn scrape(broker: Arc<dyn Host>) -> String {
    let report = broker.report();
    let role = ExporterRole::of(&*broker, &report);
    let is_exporter = role.is_some_and(|role| role != ExporterRole::Nothing);
    let snapshot = Snapshot::collect(&broker, report, is_exporter).await;

    let page = broker.metrics().render(&snapshot);
    match role {
        Some(role) => kafka_names::extend_page(&broker, role, snapshot, page).await,
        None => page,
    }
}

/// Returns the values of all metrics, for the export by OTLP.
pub async fn read_values(broker: Arc<dyn Host>) -> MetricValues {
    let snapshot = Snapshot::collect(&broker, broker.report(), false).await;
    let registry = broker.metrics().registry.lock();
    MetricValues::read(registry.update(&snapshot)).expect("all labels can be encoded")
}

fn define_views(registry: &mut MetricRegistry) {
    views! { registry, node:
        /// Partitions of the cluster without a leader
        #[kafka = "kafka.controller:type=KafkaController,name=OfflinePartitionsCount"]
        integer "partitions_offline" = node.report.partitions.cluster.offline;
        /// Partitions led by this broker with fewer in-sync replicas than replicas
        #[kafka = "kafka.server:type=ReplicaManager,name=UnderReplicatedPartitions"]
        integer "partitions_under_replicated" = node.report.partitions.led.under_replicated;
        /// Partitions led by this broker with fewer in-sync replicas than min.insync.replicas; produce requests with
        /// acks=all fail
        #[kafka = "kafka.server:type=ReplicaManager,name=UnderMinIsrPartitionCount"]
        integer "partitions_under_min_isr" = node.under_min_isr;
        /// Partitions led by this broker with exactly min.insync.replicas in-sync replicas; if one more replica fails,
        /// produce requests with acks=all fail
        #[kafka = "kafka.server:type=ReplicaManager,name=AtMinIsrPartitionCount"]
        integer "partitions_at_min_isr" = node.at_min_isr;
        /// Partitions led by this broker
        #[kafka = "kafka.server:type=ReplicaManager,name=LeaderCount"]
        integer "partitions_led" = node.report.partitions.led.total;
        /// Partitions led by this broker that are being reassigned
        #[kafka = "kafka.server:type=ReplicaManager,name=ReassigningPartitions"]
        integer "partitions_reassigning" = node.report.partitions.led.reassigning;
        /// Largest number of committed records that a follower on this broker has not fetched yet, as of its last fetch
        #[kafka = "kafka.server:type=ReplicaFetcherManager,name=MaxLag,clientId=Replica"]
        integer "replica_lag_max_records" = node.logs.replica_lag_max;
        /// Failed log directories
        #[kafka = "kafka.log:type=LogManager,name=OfflineLogDirectoryCount"]
        integer "log_directories_offline" = node.report.directories.iter().filter(|one| one.is_offline).count();
        /// Log directories that cordoned.log.dirs names
        #[kafka = "kafka.log:type=LogManager,name=CordonedLogDirectoryCount"]
        integer "log_directories_cordoned" = node.report.directories.iter().filter(|one| one.is_cordoned).count();
        /// Partitions with a replica on this broker
        #[kafka = "kafka.server:type=ReplicaManager,name=PartitionCount"]
        integer "partitions_hosted" = node.report.partitions.hosted;
        /// Work items in the queues of the log threads
        #[kafka = "kafka.network:type=RequestChannel,name=RequestQueueSize"]
        integer "log_queue_length" = node.report.queued;
        /// Free memory for request bodies
        #[kafka = "kafka.network:type=SocketServer,name=MemoryPoolAvailable"]
        integer "memory_requests_free_bytes" = node.report.free_request_memory_bytes;
        /// Total memory for request bodies
        integer "memory_requests_bytes" = node.report.request_memory_bytes;
    }
    registry.view_series(
        "log_size_bytes",
        "Bytes of the logs on this broker, by topic",
        "kafka.log:type=Log,name=Size",
        &["topic"],
        |node, series: &Series<Gauge>| {
            for log in &node.logs.sizes {
                series.at([log.name.topic.to_string()]).inc_by(log.bytes as i64);
            }
        },
    );
}

fn by_api(registry: &mut MetricRegistry, apis: impl Iterator<Item = ApiKey>) -> BTreeMap<ApiKey, ApiMetrics> {
    let requests: Series<Counter> = registry.series(
        "requests",
        "Requests answered, by API; Fetch includes those of followers and of the metadata quorum",
        "kafka.network:type=RequestMetrics,name=RequestsPerSec",
        &["api"],
        Counter::default,
    );
    let seconds: Series<Histogram> = registry.series(
        "request_duration_seconds",
        "Time from the arrival of a request until its response is ready, by API, including the wait of long \
         polls",
        "kafka.network:type=RequestMetrics,name=TotalTimeMs",
        &["api"],
        || Histogram::new(LATENCY_BUCKETS),
    );

    let metrics = |name: &'static str| ApiMetrics {
        requests: requests.at([name]),
        slow: Counter::default(),
        seconds: seconds.at([name]),
    };
    apis.map(|key| (key, metrics(key.name()))).collect()
}
