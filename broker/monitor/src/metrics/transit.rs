//! Metrics of replication through a bucket.

use super::{
    ApiMetrics,
    definitions::{MetricRegistry, Series},
};
use prometheus_client::metrics::{counter::Counter, histogram::Histogram};
use std::time::Duration;

const PRODUCE_BUCKETS: [f64; 8] = [0.1, 0.25, 0.5, 0.75, 1.0, 1.5, 2.5, 5.0];

/// The kinds of requests to the replication bucket.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TransitMethod {
    Put,
    Get,
    Delete,
    List,
}

impl TransitMethod {
    pub const ALL: [Self; 4] = [Self::Put, Self::Get, Self::Delete, Self::List];

    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Put => "put",
            Self::Get => "get",
            Self::Delete => "delete",
            Self::List => "list",
        }
    }
}

pub struct TransitMetrics {
    requests: [Counter; TransitMethod::ALL.len()],
    failures: [Counter; TransitMethod::ALL.len()],
    produce_seconds: Histogram,
}

impl TransitMetrics {
    pub(super) fn new(registry: &mut MetricRegistry) -> Self {
        let mut by_method = |name, help| {
            let series: Series<Counter> = registry.series(name, help, "", &["method"], Counter::default);
            TransitMethod::ALL.map(|method| series.at([method.name()]))
        };

        Self {
            requests: by_method(
                "replication_bucket_requests",
                "Requests to the replication bucket: put, get, delete or list",
            ),
            failures: by_method(
                "replication_bucket_failures",
                "Failed or late attempts; after a put or a get, the records of a fetch took the network instead",
            ),
            produce_seconds: registry.histogram(
                "replication_bucket_produce_duration_seconds",
                "Duration of the produce requests of connections that write to a topic with \
                 klamm.replication.transport=bucket; klamm_request_duration_seconds leaves them out",
                "",
                &PRODUCE_BUCKETS,
            ),
        }
    }

    pub fn count_request(&self, method: TransitMethod) {
        self.requests[method as usize].inc();
    }

    pub fn count_failure(&self, method: TransitMethod) {
        self.failures[method as usize].inc();
    }

    /// Records a request that is slow by design, so that it raises no alert.
    pub fn record_produce(&self, of_api: &ApiMetrics, elapsed: Duration) {
        of_api.requests.inc();
        self.produce_seconds.observe(elapsed.as_secs_f64());
    }
}
