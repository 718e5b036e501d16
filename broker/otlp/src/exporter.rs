//! The queues of the signals, and the tasks that empty them.

use crate::{
    Collector, KeyValue, LogRecord, MetricValues, Signal, Span,
    failure::Failure,
    messages::{client_request, encode_request},
    metrics::Period,
    queue::{Queue, fill_request},
};
use klamm_types::{Backoff, Mono};
use klamm_world::{BoxFuture, World};
use opentelemetry_proto::tonic::resource::v1::Resource;
use parking_lot::{Mutex, MutexGuard};
use prost::Message;
use std::{sync::Arc, time::Duration};

/// The wait between two exports of a queue, and the first pause after a failure.
const INTERVAL: Duration = Duration::from_millis(500);
const INTERVAL_MAX: Duration = Duration::from_secs(30);

/// Numbers of metrics, log records or spans.
#[derive(Clone, Copy, Debug, Default)]
pub struct Counts {
    pub exported: u64,
    pub dropped: u64,
}

/// A request has failed and may be repeated.
struct TryAgain;

#[derive(Default)]
struct SignalState {
    queue: Queue,
    counts: Counts,
    is_failing: bool,
    has_overflowed: bool,
    has_rejections: bool,
    /// The collector has asked for no request before this time.
    throttled_until: Option<Mono>,
}

pub struct Exporter {
    world: World,
    collectors: [Option<Collector>; Signal::ALL.len()],
    resource: Resource,
    start_unix_nano: u64,
    states: [Mutex<SignalState>; Signal::ALL.len()],
    /// The items of each signal's current request. They stay here between attempts.
    requests: [tokio::sync::Mutex<Vec<Vec<u8>>>; Signal::ALL.len()],
}

impl Exporter {
    /// Starts the export. `collectors` are in the order of [`Signal::ALL`], and `attributes` describe this process.
    #[must_use]
    pub fn start(
        world: &World,
        collectors: [Option<Collector>; Signal::ALL.len()],
        attributes: Vec<KeyValue>,
    ) -> Arc<Self> {
        let exporter = Arc::new(Self {
            world: world.clone(),
            collectors,
            resource: Resource { attributes, ..Resource::default() },
            start_unix_nano: unix_nano(world),
            states: Default::default(),
            requests: Default::default(),
        });
        for signal in Signal::ALL.into_iter().filter(|signal| exporter.has(*signal)) {
            world.spawn.spawn("otlp", Box::pin(Arc::clone(&exporter).run(signal)));
        }
        exporter
    }

    /// Returns true if the signal has a collector. The items of other signals are discarded.
    pub fn has(&self, signal: Signal) -> bool {
        self.collectors[signal as usize].is_some()
    }

    /// Queues a record with the present time. Drops it if the queue is full.
    pub fn add_log(&self, record: LogRecord) {
        let now = unix_nano(&self.world);
        let record = LogRecord { time_unix_nano: now, observed_time_unix_nano: now, ..record };
        self.enqueue(Signal::Logs, vec![record.encode_to_vec()]);
    }

    /// Queues spans. Drops all of them if the queue is full.
    pub fn add_spans(&self, spans: &[Span]) {
        self.enqueue(Signal::Traces, spans.iter().map(Message::encode_to_vec).collect());
    }

    /// Queues the metrics that a client has pushed, or drops them if the queue is full. Returns false if they are malformed.
    pub fn add_client_metrics(&self, metrics: &[u8], attributes: &[(&str, &str)]) -> bool {
        client_request(metrics, attributes)
            .map(|request| self.enqueue(Signal::Metrics, vec![request]))
            .is_some()
    }

    /// Sends metrics. Repeats failed requests only until `next_export`, because the next values replace these.
    pub fn send_metrics(&self, values: MetricValues, next_export: Mono) -> BoxFuture<'_, ()> {
        let period = Period { start: self.start_unix_nano, end: unix_nano(&self.world) };
        let encode = move || values.convert(period).map(|one| one.encode_to_vec()).collect::<Vec<_>>();
        Box::pin(async move {
            let mut metrics = self.world.blocking(encode).await.into_iter();
            while metrics.len() > 0 {
                let items = fill_request(&mut metrics);
                if self.send_metrics_request(&items, next_export).await.is_err() {
                    return self.count_dropped(Signal::Metrics, items.len() + metrics.len());
                }
            }
        })
    }

    async fn send_metrics_request(&self, items: &[Vec<u8>], next_export: Mono) -> Result<(), TryAgain> {
        let mut backoff = Backoff::new(INTERVAL, INTERVAL_MAX);
        while self.state(Signal::Metrics).throttled_until.is_none_or(|end| end < next_export) {
            let request = encode_request(Signal::Metrics, &self.resource, items);
            if self.send(Signal::Metrics, request, items.len() as u64).await.is_ok() {
                return Ok(());
            }
            let next_attempt = self.world.clock.now().mono.plus(self.with_jitter(backoff.next_pause()));
            if next_attempt >= next_export {
                break;
            }
            self.world.clock.sleep_until(next_attempt).await;
        }
        Err(TryAgain)
    }

    /// Makes one attempt to send everything in the queues.
    pub fn flush(&self) -> BoxFuture<'_, ()> {
        Box::pin(async {
            // failures are logged
            let _ = futures::future::join_all(Signal::ALL.map(|signal| self.drain(signal))).await;
        })
    }

    /// Returns the counts since the last call.
    pub fn take_counts(&self, signal: Signal) -> Counts {
        std::mem::take(&mut self.state(signal).counts)
    }

    fn enqueue(&self, signal: Signal, items: Vec<Vec<u8>>) {
        let count = items.len();
        if self.state(signal).queue.push(items) {
            return;
        }
        self.count_dropped(signal, count);
        // A warning about the queue of log records would call this function again.
        if signal == Signal::Traces && !std::mem::replace(&mut self.state(signal).has_overflowed, true) {
            tracing::warn!(
                "the queue for klamm.otlp.endpoint is full; klamm_otlp_dropped_items_total counts the lost spans"
            );
        }
    }

    async fn run(self: Arc<Self>, signal: Signal) {
        let (mut wait, mut backoff) = (INTERVAL, Backoff::new(INTERVAL, INTERVAL_MAX));
        loop {
            self.world.sleep(wait).await;
            wait = match self.drain(signal).await {
                Ok(()) => {
                    backoff.reset();
                    INTERVAL
                }
                Err(TryAgain) => self.with_jitter(backoff.next_pause()),
            };
        }
    }

    /// Adds up to a half, so that the brokers of a cluster do not return to a collector at the same moment.
    fn with_jitter(&self, pause: Duration) -> Duration {
        pause + pause * (self.world.random_u64() % 500) as u32 / 1000
    }

    /// Sends the content of a queue.
    async fn drain(&self, signal: Signal) -> Result<(), TryAgain> {
        let mut items = self.requests[signal as usize].lock().await;
        // Later items wait for the next round. A steady trickle would otherwise cause one request for each.
        let mut left = items.len() + self.state(signal).queue.item_count();
        while left > 0 {
            if items.is_empty() {
                *items = self.state(signal).queue.pop();
            }
            let request = match signal {
                Signal::Metrics => items.concat(), // whole requests of clients, which Protobuf merges
                _ => encode_request(signal, &self.resource, &items),
            };
            self.send(signal, request, items.len() as u64).await?;
            left = left.saturating_sub(std::mem::take(&mut *items).len());
        }
        Ok(())
    }

    /// Makes one attempt when the collector permits it. Counts the items, unless the request may be repeated.
    async fn send(&self, signal: Signal, request: Vec<u8>, count: u64) -> Result<(), TryAgain> {
        let Some(collector) = &self.collectors[signal as usize] else { return Ok(()) };
        let throttled_until = self.state(signal).throttled_until;
        if let Some(end) = throttled_until {
            self.world.clock.sleep_until(end).await;
        }
        let result = collector.send(&self.world, signal, request.into()).await;
        let was_failing = std::mem::replace(&mut self.state(signal).is_failing, result.is_err());
        match (&result, was_failing) {
            (Err(Failure { reason, .. }), false) => {
                tracing::warn!(signal = signal.name(), reason, "the export to klamm.otlp.endpoint fails")
            }
            (Ok(_), true) => {
                tracing::info!(signal = signal.name(), "the export to klamm.otlp.endpoint works again")
            }
            _ => {}
        }
        let rejected = match result {
            Ok(rejected) => {
                // Only once, because the collector may reject this log record too.
                if rejected > 0 && !std::mem::replace(&mut self.state(signal).has_rejections, true) {
                    tracing::warn!(
                        signal = signal.name(),
                        rejected,
                        "the collector rejects a part of the export; its own log may have the reason"
                    );
                }
                // The collector counts data points, and does not say to which metrics they belong.
                rejected.min(count)
            }
            Err(Failure { retry_after: None, .. }) => count,
            Err(Failure { retry_after: Some(wait), .. }) => {
                let end = self.world.clock.now().mono.plus(wait);
                self.state(signal).throttled_until = (!wait.is_zero()).then_some(end);
                return Err(TryAgain);
            }
        };
        let counts = &mut self.state(signal).counts;
        counts.exported += count - rejected;
        counts.dropped += rejected;
        Ok(())
    }

    fn count_dropped(&self, signal: Signal, count: usize) {
        self.state(signal).counts.dropped += count as u64;
    }

    /// The caller must not log while it has the lock, because log records need it too.
    fn state(&self, signal: Signal) -> MutexGuard<'_, SignalState> {
        self.states[signal as usize].lock()
    }
}

fn unix_nano(world: &World) -> u64 {
    world.clock.now().wall.0 as u64 * 1_000_000
}
