//! The results of produced batches.

use super::definitions::{MetricRegistry, Series};
use klamm_protocol::ErrorCode;
use prometheus_client::metrics::counter::Counter;

/// The metric by error code, and its sums for the operator.
pub struct ProduceResults {
    by_error: Series<Counter>,
    pub successes: Counter,
    pub retriable: Counter,
    pub fatal: Counter,
    /// The retriable errors that send the producer to another leader.
    pub redirects: Counter,
}

impl ProduceResults {
    pub(super) fn new(registry: &mut MetricRegistry) -> Self {
        let by_error: Series<Counter> = registry.series(
            "produce_batches",
            "Batches of producers, by the error code of their result; NONE is a success",
            "kafka.network:type=RequestMetrics,name=ErrorsPerSec,request=Produce",
            &["error"],
            Counter::default,
        );
        let counter = |code: ErrorCode| by_error.at([code.name()]);
        let (successes, redirects) = (counter(ErrorCode::None), counter(ErrorCode::NotLeaderOrFollower));
        Self { by_error, successes, redirects, retriable: Counter::default(), fatal: Counter::default() }
    }

    #[inline]
    pub fn count(&self, error: Option<ErrorCode>) {
        let Some(code) = error else {
            self.successes.inc();
            return;
        };
        self.by_error.at([code.name()]).inc();
        // An idempotent producer sends a batch again if only the failure of an earlier batch has put it out of order.
        let is_retriable = code.is_retriable() || code == ErrorCode::OutOfOrderSequenceNumber;
        let sum = if is_retriable { &self.retriable } else { &self.fatal };
        sum.inc();
    }
}
