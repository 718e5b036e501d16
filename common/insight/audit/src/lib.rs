//! The audit log (docs/guides/audit.md). Each event is a line in the log of its process, and then goes to a [`Sink`],
//! which takes it to the timeline. Recording never waits for the network.

mod limiter;

pub use klamm_evidence::history::audit::{AuditEvent, AuditResult};

use klamm_world::World;
use limiter::Limiter;
use parking_lot::Mutex;
use std::{sync::Arc, time::Duration};

/// The logger of the events.
pub const TARGET: &str = "klamm_audit";

/// The time between two lines with the count of an event.
const PERIOD: Duration = Duration::from_secs(60);

pub type Sink = Arc<dyn Fn(AuditEvent) + Send + Sync>;

/// Extends the filter of a log, so that only a directive for [`TARGET`] itself switches the events off.
#[must_use]
pub fn keep_in_filter(filter: &str) -> String {
    // An empty filter selects the errors.
    format!("{TARGET}=info,{}", if filter.is_empty() { "error" } else { filter })
}

/// Cheap to clone.
#[derive(Clone)]
pub struct AuditLog {
    world: World,
    limiter: Arc<Mutex<Limiter<Sink>>>,
    sink: Sink,
}

impl AuditLog {
    /// Its events go only to the log of the process.
    #[must_use]
    pub fn new(world: World) -> Self {
        Self { world, limiter: Arc::default(), sink: Arc::new(drop) }
    }

    /// Returns the same log with another sink.
    #[must_use]
    pub fn with_sink(&self, sink: Sink) -> Self {
        Self { sink, ..self.clone() }
    }

    pub fn record(&self, mut event: AuditEvent) {
        event.limit_size();

        let mut limiter = self.limiter.lock();
        let was_idle = limiter.is_idle();
        let is_admitted = limiter.admit(&event, &self.sink);
        let begins_period = was_idle && !limiter.is_idle();
        drop(limiter);

        if is_admitted {
            write(event, &self.sink);
        }
        if begins_period {
            self.world.spawn.spawn("audit counts", Box::pin(self.clone().flush_until_idle()));
        }
    }

    /// Begins a request that may change something.
    #[must_use]
    pub fn attempt(&self, event: AuditEvent) -> Attempt {
        Attempt { log: self.clone(), event, is_change: true }
    }

    /// Begins an anonymous request that changes nothing. The server corrects both as it learns more.
    #[must_use]
    pub fn http_attempt(&self, server: &str, address: String, method: &str, path: &str) -> Attempt {
        // Routers ignore empty segments, with which a client could push the name beyond the size limit.
        let segments = Vec::from_iter(path.split('/').filter(|segment| !segment.is_empty()));
        let event = AuditEvent {
            server: server.to_owned(),
            principal: "User:ANONYMOUS".to_owned(),
            address,
            operation: method.to_owned(),
            resource: format!("/{}", segments.join("/")),
            ..AuditEvent::default()
        };

        Attempt { log: self.clone(), event, is_change: false }
    }

    /// Writes the counts, and begins the next period. Returns true if nothing is being counted any more.
    pub fn flush(&self) -> bool {
        let mut limiter = self.limiter.lock();
        let counts = limiter.end_period();
        let is_idle = limiter.is_idle();
        drop(limiter);

        for (event, sink) in counts {
            write(event, &sink);
        }
        is_idle
    }

    async fn flush_until_idle(self) {
        loop {
            self.world.sleep(PERIOD).await;
            if self.flush() {
                return;
            }
        }
    }
}

/// Records its event when it is dropped. So a client cannot avoid the event by hanging up before the response.
pub struct Attempt {
    pub log: AuditLog,
    pub event: AuditEvent,
    /// Other requests are recorded only if they are denied.
    pub is_change: bool,
}

impl Attempt {
    pub fn finish(mut self, result: AuditResult) {
        self.event.result = result;
    }

    pub fn finish_with_status(mut self, status: u16) {
        if status >= 400 {
            self.event.add_detail(&format!("HTTP {status}"));
        }
        self.finish(AuditResult::of_http(status));
    }

    pub fn discard(mut self) {
        self.is_change = false;
    }
}

impl Drop for Attempt {
    fn drop(&mut self) {
        if self.is_change || self.event.result == AuditResult::Denied {
            self.log.record(std::mem::take(&mut self.event));
        }
    }
}

/// The log quotes and escapes fields of the type `str`, so a name cannot forge a line or a field.
fn write(event: AuditEvent, sink: &Sink) {
    tracing::info!(
        target: TARGET,
        server = event.server.as_str(),
        principal = event.principal.as_str(),
        address = event.address.as_str(),
        operation = event.operation.as_str(),
        resource = event.resource.as_str(),
        result = event.result.name(),
        detail = (!event.detail.is_empty()).then_some(event.detail.as_str()),
        via = event.via.as_deref(),
        repeats = (event.repeats > 0).then_some(event.repeats),
        "audit event"
    );
    sink(event);
}
