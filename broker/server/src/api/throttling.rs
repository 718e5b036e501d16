//! The quotas that a request uses. The response tells the client for how long it must pause, and the connection is not read for that time
//! (KIP-219).

use super::call::{BrokerRef, Call, Scope};
use klamm_evidence::QuotaKind;
use klamm_metadata::decide::Refused;
use klamm_monitor::history::millis;
use klamm_net::PendingAnswer;
use klamm_protocol::{ApiKey, ErrorCode, Response};
use klamm_security::quota::{Kind, QuotaClient};
use klamm_types::Mono;
use std::{
    future::poll_fn,
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicU64, Ordering::Relaxed},
    },
    time::Duration,
};

/// The consumption of one request. Requests have none while no client has a quota.
#[derive(Debug, Default)]
pub struct Throttling {
    request_bytes: usize,
    /// True for requests of followers.
    is_exempt: AtomicBool,
    /// The pause because of changed partitions, in nanoseconds.
    partition_delay: AtomicU64,
    /// The time that the connection's task has spent on the request, in nanoseconds, without the part since `resumed`.
    spent: AtomicU64,
    resumed: AtomicU64,
}

impl Throttling {
    /// Returns `None` if the client has no quotas.
    pub fn of(call: &Call, request_bytes: usize) -> Option<Arc<Self>> {
        let has_quotas = call.broker.quotas.is_active()
            && call.scope == Scope::Broker
            && !call.client.is_member()
            && call.key != ApiKey::WriteTxnMarkers;
        let start = || Self { request_bytes, resumed: AtomicU64::new(call.arrived.0), ..Self::default() };
        has_quotas.then(|| Arc::new(start()))
    }

    /// Measures the time that the connection's task spends on the answer.
    pub fn measure(self: Arc<Self>, broker: BrokerRef, mut answer: PendingAnswer) -> PendingAnswer {
        self.spent.store(self.spent_until(broker.node.now()), Relaxed);
        Box::pin(poll_fn(move |context| {
            self.resumed.store(broker.node.now().0, Relaxed);
            let polled = answer.as_mut().poll(context);
            self.spent.store(self.spent_until(broker.node.now()), Relaxed);
            polled
        }))
    }

    fn spent_until(&self, now: Mono) -> u64 {
        self.spent.load(Relaxed) + now.0.saturating_sub(self.resumed.load(Relaxed))
    }
}

impl Call {
    /// Frees the request from quotas.
    pub fn exempt_from_quotas(&self) {
        if let Some(throttling) = &self.throttling {
            throttling.is_exempt.store(true, Relaxed);
        }
    }

    /// Limits the bytes of a response, so that a client with a quota can have it without a pause.
    pub fn limit_fetched_bytes(&self, bytes_max: u32) -> u32 {
        let limit = self.throttling().and_then(|_| {
            self.broker
                .quotas
                .with_usage(|usage| usage.largest_value(Kind::FetchedBytes, self.quota_client()))
        });
        limit.map_or(bytes_max, |limit| bytes_max.min(limit as u32))
    }

    /// Counts partitions that the request creates or deletes (KIP-599). From the version `refused_from`, clients can handle a refusal.
    ///
    /// # Errors
    /// `THROTTLING_QUOTA_EXCEEDED`.
    pub fn count_changed_partitions(&self, count: usize, refused_from: i16) -> Result<(), Refused> {
        let Some(throttling) = self.throttling() else { return Ok(()) };
        let (client, now, count) = (self.quota_client(), self.broker.node.now(), count as f64);
        let taken = self.broker.quotas.with_usage(|usage| match self.version >= refused_from {
            true => usage.take(client, count, now).map(|()| Duration::ZERO),
            false => Ok(usage.charge(client, count, now)),
        });
        let delay = taken.unwrap_or_else(|delay| delay);
        self.record_pause(Kind::PartitionChanges, delay);
        throttling.partition_delay.fetch_max(delay.as_nanos() as u64, Relaxed);
        let refused = |_| {
            let text = format!("It is {}: try again in {delay:?}.", Kind::PartitionChanges.name());
            Refused::with_detail(ErrorCode::ThrottlingQuotaExceeded, text)
        };
        taken.map(drop).map_err(refused)
    }

    /// Writes the client's pause into the response. Returns the pause, which may be that of a forwarded request.
    pub fn throttle<R: Response>(&self, response: &mut R) -> Duration {
        let own = match self.throttling() {
            None => Duration::ZERO,
            Some(throttling) => {
                self.delay(throttling, || response.encoded_size(self.version).map_or(0, |size| size.total))
            }
        };
        let Some(throttle_time) = response.throttle_time_ms() else { return own };
        let pause = own.max(Duration::from_millis(u64::try_from(*throttle_time).unwrap_or_default()));
        if !pause.is_zero() {
            *throttle_time = i32::try_from(pause.as_millis()).unwrap_or(i32::MAX);
        }
        pause
    }

    /// The pause after a request without a response. As in Kafka, its time does not count.
    pub fn delay_without_response(&self) -> Duration {
        self.throttling().map_or(Duration::ZERO, |throttling| {
            self.record(Kind::ProducedBytes, throttling.request_bytes as f64)
        })
    }

    /// Writes the pause because of changed partitions into the response to a forwarded request.
    pub fn set_partition_delay<R: Response>(&self, response: &mut R) {
        if let (Some(throttling), Some(throttle_time)) = (self.throttling(), response.throttle_time_ms()) {
            let delay = Duration::from_nanos(throttling.partition_delay.load(Relaxed));
            *throttle_time = i32::try_from(delay.as_millis()).unwrap_or(i32::MAX);
        }
    }

    fn delay(&self, throttling: &Throttling, response_bytes: impl FnOnce() -> usize) -> Duration {
        let percent = throttling.spent_until(self.broker.node.now()) as f64 / 1e9 * 100.0;
        let bytes = match self.key {
            ApiKey::Produce => self.record(Kind::ProducedBytes, throttling.request_bytes as f64),
            ApiKey::Fetch | ApiKey::ShareFetch => self.record(Kind::FetchedBytes, response_bytes() as f64),
            _ => Duration::from_nanos(throttling.partition_delay.load(Relaxed)),
        };
        bytes.max(self.record(Kind::RequestTime, percent))
    }

    fn record(&self, kind: Kind, value: f64) -> Duration {
        let now = self.broker.node.now();
        let pause =
            self.broker.quotas.with_usage(|usage| usage.record(kind, self.quota_client(), value, now));

        self.record_pause(kind, pause);
        pause
    }

    fn record_pause(&self, kind: Kind, pause: Duration) {
        if pause.is_zero() {
            return;
        }

        let kind = match kind {
            Kind::ProducedBytes => QuotaKind::ProducerByteRate,
            Kind::FetchedBytes => QuotaKind::ConsumerByteRate,
            Kind::RequestTime => QuotaKind::RequestPercentage,
            Kind::PartitionChanges => QuotaKind::ControllerMutationRate,
        };
        self.broker.node.metrics.producers.count_pause(kind, pause);

        let history = &self.broker.history;
        if let Some(quota) = self.broker.quotas.find(kind, self.quota_client()).filter(|_| history.is_enabled)
        {
            let now = millis(self.broker.node.now());
            history.throttles.lock().record(now, self.client_name(), quota, pause.as_millis() as u64);
        }
    }

    fn throttling(&self) -> Option<&Throttling> {
        self.throttling.as_deref().filter(|throttling| !throttling.is_exempt.load(Relaxed))
    }

    fn quota_client(&self) -> QuotaClient<'_> {
        QuotaClient { user: self.client.principal.name(), client_id: &self.client_id }
    }
}
