//! The export to an OpenTelemetry collector. It begins before the broker and ends after it, so that the collector gets their logs too.

mod logs;
mod settings;
mod spans;
mod variables;

pub use logs::LogLayer;

use crate::{start::running::Running, state::Broker};
use klamm_otlp::{Exporter, Signal};
use klamm_partition::trace::SpanInput;
use klamm_settings::Settings;
use klamm_world::World;
use std::{sync::Arc, time::Duration};
use tokio::sync::{Semaphore, mpsc};
use variables::Variables;

/// The memory for requests from their arrival until their records are searched for `traceparent`.
const RETAINED_BYTES_MAX: u32 = 32 << 20;

/// The longest delay of the end of the process.
const FLUSH_MAX: Duration = Duration::from_secs(1);

pub struct Export {
    world: World,
    exporter: Arc<Exporter>,
    retained: Arc<Semaphore>,
    /// The time between two exports of the metrics.
    interval: Duration,
}

impl Export {
    /// Fails if [`Export::start`] would fail.
    pub fn check(world: &World, settings: &Settings) -> anyhow::Result<()> {
        let variables = &mut Variables::of_process();
        for signal in Signal::ALL {
            settings::collector(settings, variables, signal, world.disk.as_ref())?;
        }
        Ok(())
    }

    /// Starts the export of logs. Returns `None` if no signal has a collector.
    pub fn start(
        world: &World,
        settings: &Settings,
        host: &str,
        logs: &LogLayer,
    ) -> anyhow::Result<Option<Self>> {
        let variables = &mut Variables::of_process();
        let [metrics, log_records, spans] =
            Signal::ALL.map(|signal| settings::collector(settings, variables, signal, world.disk.as_ref()));
        let collectors = [metrics?, log_records?, spans?];
        if collectors.iter().all(Option::is_none) {
            return Ok(None);
        }
        let exporter = Exporter::start(world, collectors, settings::resource(settings, variables, host));
        let interval = settings::metrics_interval(settings, variables);
        if exporter.has(Signal::Logs) {
            logs.connect(&exporter);
        }
        let retained = Arc::new(Semaphore::new(RETAINED_BYTES_MAX as usize));
        Ok(Some(Self { world: world.clone(), exporter, retained, interval }))
    }

    /// Starts the export of metrics and spans.
    pub fn attach(&self, Running { broker, .. }: &Running) {
        if self.exporter.has(Signal::Traces) {
            let (requests, receiver) = mpsc::unbounded_channel();
            broker.node.tracer.export_spans(SpanInput { memory: Arc::clone(&self.retained), requests });
            let task = spans::run(Arc::clone(broker), Arc::clone(&self.exporter), receiver);
            self.world.spawn.spawn("otlp spans", Box::pin(task));
        }
        if self.exporter.has(Signal::Metrics) {
            let exporter = Arc::clone(&self.exporter);
            broker.node.client_metrics.receiver.get_or_init(|| {
                Box::new(move |metrics, attributes| exporter.add_client_metrics(metrics, attributes))
            });
        }
        let task = export_metrics(Arc::clone(broker), Arc::clone(&self.exporter), self.interval);
        self.world.spawn.spawn("otlp metrics", Box::pin(task));
    }

    /// Sends the last log records and spans. `error` is the reason why the broker has failed.
    pub async fn finish(&self, logs: &LogLayer, error: Option<&anyhow::Error>) {
        if let Some(error) = error {
            logs.add_error(format_args!("{error:#}"));
        }
        let after = |wait| self.world.clock.now().mono.plus(wait);
        let deadline = after(FLUSH_MAX);
        // All permits are free when all spans are queued. The wait has a deadline, because a failed broker may never release them.
        let _ =
            self.world.deadline(after(FLUSH_MAX / 4), self.retained.acquire_many(RETAINED_BYTES_MAX)).await;
        let _ = self.world.deadline(deadline, self.exporter.flush()).await;
    }
}

async fn export_metrics(broker: Arc<Broker>, exporter: Arc<Exporter>, interval: Duration) {
    let node = &broker.node;
    loop {
        let next = node.now().plus(interval);
        for signal in Signal::ALL {
            node.metrics.otlp.add(signal, exporter.take_counts(signal));
        }
        if exporter.has(Signal::Metrics) {
            let values = klamm_monitor::metrics::read_values(broker.clone()).await;
            exporter.send_metrics(values, next).await;
        }
        node.world.clock.sleep_until(next).await;
    }
}
