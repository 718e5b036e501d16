//! The queues of the signals, and the tasks that empty them.

use crate::{
    Collector, KeyValue, LogRecord, MetricValues, Signal, Span,
    messages::encode_request,
    metrics::Period,
    queue::{Queue, fill_request},
    transport::Failure,
};
use klamm_world::{BoxFuture, World};
use opentelemetry_proto::tonic::resource::v1::Resource;
use parking_lot::{Mutex, MutexGuard};
use prost::Message;
use std::{sync::Arc, time::Duration};

/// The wait between two exports of a queue. It doubles after each failure.
const INTERVAL: Duration = Duration::from_millis(500);
const INTERVAL_MAX: Duration = Duration::from_secs(30);

/// Numbers of metrics, log records or spans.
#[derive(Clone, Copy, Debug, Default)]
pub struct Counts {
    pub exported: u64,
    pub dropped: u64,
}

#[derive(Default)]
struct SignalState {
    queue: Queue,
    counts: Counts,
    is_failing: bool,
    has_overflowed: bool,
}

pub struct Exporter {
    world: World,
    collector: Collector,
    resource: Resource,
    start_unix_nano: u64,
    states: [Mutex<SignalState>; Signal::ALL.len()],
    /// The items of each signal's current request. They stay here between attempts.
    requests: [tokio::sync::Mutex<Vec<Vec<u8>>>; Signal::ALL.len()],
}

impl Exporter {
    /// Starts the export. `attributes` describe this process.
    #[must_use]
    pub fn start(world: &World, collector: Collector, attributes: Vec<KeyValue>) -> Arc<Self> {
        let exporter = Arc::new(Self {
            world: world.clone(),
            collector,
            resource: Resource { attributes, ..Resource::default() },
            start_unix_nano: unix_nano(world),
            states: Default::default(),
            requests: Default::default(),
        });
        for signal in [Signal::Logs, Signal::Traces] {
            world.spawn.spawn("otlp", Box::pin(Arc::clone(&exporter).run(signal)));
        }
        exporter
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

    /// Sends metrics. Makes one attempt, because the next values replace these.
    pub fn send_metrics(&self, values: MetricValues) -> BoxFuture<'_, ()> {
        let period = Period { start: self.start_unix_nano, end: unix_nano(&self.world) };
        let encode = move || values.convert(period).map(|one| one.encode_to_vec()).collect::<Vec<_>>();
        Box::pin(async move {
            let mut metrics = self.world.blocking(encode).await.into_iter();
            while metrics.len() > 0 {
                let items = fill_request(&mut metrics);
                if self.send(Signal::Metrics, &items).await.is_err() {
                    return self.count_dropped(Signal::Metrics, items.len() + metrics.len());
                }
            }
        })
    }

    /// Makes one attempt to send all queued log records and spans.
    pub fn flush(&self) -> BoxFuture<'_, ()> {
        Box::pin(async {
            // failures are logged
            let _ = futures::join!(self.drain(Signal::Logs), self.drain(Signal::Traces));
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
        let mut wait = INTERVAL;
        loop {
            self.world.sleep(wait).await;
            wait = match self.drain(signal).await {
                Ok(()) => INTERVAL,
                Err(retry_after) => (wait * 2).max(retry_after).min(INTERVAL_MAX),
            };
        }
    }

    /// Sends the content of a queue. The error is the wait that the collector has requested.
    async fn drain(&self, signal: Signal) -> Result<(), Duration> {
        let mut items = self.requests[signal as usize].lock().await;
        // Later items wait for the next round. A steady trickle would otherwise cause one request for each.
        let mut left = items.len() + self.state(signal).queue.item_count();
        while left > 0 {
            if items.is_empty() {
                *items = self.state(signal).queue.pop();
            }
            match self.send(signal, &items).await {
                Ok(()) => {}
                Err(Failure { retry_after: Some(wait), .. }) => return Err(wait),
                Err(_) => self.count_dropped(signal, items.len()),
            }
            left = left.saturating_sub(std::mem::take(&mut *items).len());
        }
        Ok(())
    }

    async fn send(&self, signal: Signal, items: &[Vec<u8>]) -> Result<(), Failure> {
        let result = self
            .collector
            .send(&self.world, signal, encode_request(signal, &self.resource, items).into())
            .await;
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
        let rejected = result?.min(items.len() as u64);
        let counts = &mut self.state(signal).counts;
        counts.exported += items.len() as u64 - rejected;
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
