//! The export to an OpenTelemetry collector. It begins before the broker and ends after it, so that the collector gets their logs too.

mod logs;
mod settings;
mod spans;

pub use logs::LogLayer;

use crate::{start::running::Running, state::Broker, status::health::BrokerHealth};
use klamm_otlp::{Exporter, Signal};
use klamm_partition::trace::SpanInput;
use klamm_settings::Settings;
use klamm_world::World;
use std::{sync::Arc, time::Duration};
use tokio::sync::{Semaphore, mpsc};

/// The memory for requests from their arrival until their records are searched for `traceparent`.
const RETAINED_BYTES_MAX: u32 = 32 << 20;

/// The longest delay of the end of the process.
const FLUSH_MAX: Duration = Duration::from_secs(1);

pub struct Export {
    world: World,
    exporter: Arc<Exporter>,
    retained: Arc<Semaphore>,
}

impl Export {
    /// Starts the export of logs. Returns `None` without `klamm.otlp.endpoint`.
    pub fn start(
        world: &World,
        settings: &Settings,
        host: &str,
        logs: &LogLayer,
    ) -> anyhow::Result<Option<Self>> {
        let Some(collector) = settings::collector(settings, world.disk.as_ref())? else { return Ok(None) };
        let exporter = Exporter::start(world, collector, settings::resource(settings, host));
        if settings::has_signal(settings, Signal::Logs) {
            logs.connect(&exporter);
        }
        let retained = Arc::new(Semaphore::new(RETAINED_BYTES_MAX as usize));
        Ok(Some(Self { world: world.clone(), exporter, retained }))
    }

    /// Starts the export of metrics and spans.
    pub fn attach(&self, Running { broker, status, .. }: &Running) {
        if settings::has_signal(&broker.node.settings, Signal::Traces) {
            let (requests, receiver) = mpsc::unbounded_channel();
            broker.node.tracer.export_spans(SpanInput { memory: Arc::clone(&self.retained), requests });
            let task = spans::run(Arc::clone(broker), Arc::clone(&self.exporter), receiver);
            self.world.spawn.spawn("otlp spans", Box::pin(task));
        }
        let health = BrokerHealth::new(Arc::clone(status));
        let task = export_metrics(Arc::clone(broker), Arc::clone(&self.exporter), health);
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

async fn export_metrics(broker: Arc<Broker>, exporter: Arc<Exporter>, health: BrokerHealth) {
    let node = &broker.node;
    let interval = node.settings.number("klamm.otlp.metrics.interval.ms").expect("it has a default");
    loop {
        let next = node.now().plus(Duration::from_millis(interval));
        for signal in Signal::ALL {
            node.metrics.otlp().add(signal, exporter.take_counts(signal));
        }
        if settings::has_signal(&node.settings, Signal::Metrics) {
            let values = node.metrics.values(&health.snapshot(&broker).await);
            exporter.send_metrics(values, next).await;
        }
        node.world.clock.sleep_until(next).await;
    }
}
