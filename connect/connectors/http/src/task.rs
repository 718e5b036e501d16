//! The task. A `put` returns only when each of its records is delivered or rejected, so no commit passes a record that
//! the receiver lacks.
//!
//! 1. It makes a [`Plan`] of the records.
//! 2. A round sends requests until none is left or one fails, and then waits for those in flight.
//! 3. After a failure it pauses, and begins another round. If the round has achieved nothing or the pause is long, it
//!    returns the cause instead. The worker shows that, and calls `put` with the same records, which continues the plan.

use crate::{
    config::{Config, Rejection, Tombstones},
    ids::RecordIds,
    login::Login,
    plan::{Item, Plan},
    portion::Portion,
    receiver::{self, Attempt},
    retries::Verdict,
    window::Window,
};
use async_trait::async_trait;
use futures::{FutureExt, StreamExt, stream::FuturesUnordered};
use klamm_connect_api::{
    Error, Logs, Offsets, Rejected, Result, SinkRecord, SinkTask, Stored, TopicPartition, Trace,
};
use klamm_connect_core::{DataError, Settings, java};
use klamm_http::client::Client;
use std::{collections::BTreeMap, time::Duration};
use tokio::time::{Instant, sleep_until};

/// The longest pause within a call. The worker cannot stop the task meanwhile.
const PAUSE_MAX: Duration = Duration::from_secs(2);
/// A killed worker repeats the calls since the last commit.
const COMMIT_INTERVAL: Duration = Duration::from_secs(1);

pub struct HttpTask {
    config: Config,
    client: Client,
    login: Login,
    ids: RecordIds,
    window: Window,
    portion: Portion,
    /// That of a `put` which the worker will repeat.
    interrupted: Option<Delivery>,
    skipped: Vec<DataError>,
    committed_at: Instant,
}

/// The state of one `put`.
struct Delivery {
    plan: Plan,
    rejected: Vec<Rejected>,
    pause: Option<Pause>,
    slowest: Duration,
}

struct Pause {
    until: Instant,
    cause: String,
}

impl HttpTask {
    pub fn new(settings: &Settings, connector: &str) -> Result<Self> {
        let config = Config::new(settings)?;
        Ok(Self {
            client: receiver::connect(settings)?,
            login: Login::new(settings)?,
            ids: RecordIds::new(connector),
            window: Window::new(config.in_flight_max),
            portion: Portion::new(config.batch_size),
            interrupted: None,
            skipped: Vec::new(),
            committed_at: Instant::now(),
            config,
        })
    }

    fn prepare(&self, records: &[SinkRecord]) -> Delivery {
        let mut items = Vec::with_capacity(records.len());
        let mut rejected = Vec::new();
        for (index, record) in records.iter().enumerate() {
            match self.item(index, record) {
                Ok(item) => items.extend(item),
                Err(reason) => rejected.push(Rejected { index, reason, needs: Trace::DeadLetter }),
            }
        }
        Delivery {
            plan: Plan::new(items, self.config.batch_size),
            rejected,
            pause: None,
            slowest: Duration::ZERO,
        }
    }

    fn item(
        &self,
        index: usize,
        SinkRecord { record, origin }: &SinkRecord,
    ) -> Result<Option<Item>, DataError> {
        let Config { targets, bodies, batch_key, tombstones, .. } = &self.config;
        let (content, batch_key) = match tombstones {
            _ if !record.value.value.is_null() => {
                (Some(bodies.content(&record.value)?), batch_key.fill(record)?)
            }
            Tombstones::Delete => (None, String::new()),
            Tombstones::Fail => {
                return Err(DataError("the value is null, and behavior.on.null.values is fail".into()));
            }
            Tombstones::Log | Tombstones::Ignore => {
                if *tombstones == Tombstones::Log {
                    let (topic, partition) = &origin.partition;
                    tracing::info!(%topic, partition, offset = origin.offset, "a tombstone is not sent");
                }
                return Ok(None);
            }
        };

        // Without a key, two requests for the same resource still keep their order.
        let target = targets.of(record)?;
        let lane = match record.key.value.is_null() {
            true => targets.has_urls_of_records().then(|| target.url.clone()),
            false => Some(java::text(&record.key.value)),
        };
        Ok(Some(Item { index, id: self.ids.of(origin), lane, target, batch_key, content }))
    }

    /// A record that fails the task will be sent again after a restart, so no later one may overtake it.
    fn must_stop(&self, delivery: &Delivery) -> bool {
        self.config.rejection == Rejection::Fail && !delivery.rejected.is_empty()
    }

    /// An error is the cause of an outage.
    async fn deliver(&mut self, delivery: &mut Delivery) -> Result<(), String> {
        while delivery.plan.unfinished() > 0 && !self.must_stop(delivery) {
            if let Some(Pause { until, cause }) = &delivery.pause {
                if *until > Instant::now() + PAUSE_MAX {
                    return Err(cause.clone());
                }
                sleep_until(*until).await;
            }
            delivery.pause = None;
            self.login.refresh(&self.client).await?;

            let before = delivery.plan.unfinished();
            self.run_round(delivery).await;
            if let Some(Pause { cause, .. }) = &delivery.pause {
                self.window.halve();
                if delivery.plan.unfinished() == before && !self.must_stop(delivery) {
                    return Err(cause.clone());
                }
            }
        }
        Ok(())
    }

    async fn run_round(&mut self, delivery: &mut Delivery) {
        let client = self.client.clone();
        let mut flying = FuturesUnordered::new();
        let mut may_send = true;

        loop {
            while may_send
                && flying.len() < self.window.size()
                && let Some(at) = delivery.plan.take_next()
            {
                let request =
                    receiver::build(&client, &self.config, &self.login, &delivery.plan.requests[at]);
                flying.push(receiver::send(&client, request).map(move |attempt| (at, attempt)));
            }

            let Some((at, attempt)) = flying.next().await else { return };
            self.settle(delivery, at, &attempt);
            may_send = delivery.pause.is_none() && !self.must_stop(delivery) && !self.login.needs_token();
        }
    }

    fn settle(&mut self, delivery: &mut Delivery, at: usize, attempt: &Attempt) {
        let request = &mut delivery.plan.requests[at];
        let status = attempt.status();
        if matches!(status, Some(401 | 403)) {
            self.login.forget_token();
        }

        // A token can expire at any time, so that must not use up the retries.
        let lacks_token = status == Some(401) && self.login.has_tokens();
        let verdict = if lacks_token { Verdict::Retry } else { self.config.retries.judge(request, status) };
        let cause = || attempt.describe(&self.config.targets.origin);
        match verdict {
            Verdict::Delivered => {
                delivery.slowest = delivery.slowest.max(attempt.took);
                if attempt.took < self.config.slow {
                    self.window.grow()
                } else {
                    self.window.shrink()
                }
                delivery.plan.finish(at);
            }
            Verdict::Rejected => {
                let reason = DataError(cause());
                let reject =
                    |&index: &usize| Rejected { index, reason: reason.clone(), needs: Trace::DeadLetter };
                delivery.rejected.extend(request.indexes.iter().map(reject));
                delivery.plan.finish(at);
            }
            Verdict::Retry => {
                request.failures = request.failures.saturating_add((!lacks_token).into());
                request.may_be_running |= matches!(status, None | Some(502 | 504));
                delivery.plan.put_back(at);

                let until = Instant::now() + attempt.retry_after.max(self.config.retries.backoff);
                if delivery.pause.as_ref().is_none_or(|pause| pause.until < until) {
                    delivery.pause = Some(Pause { until, cause: cause() });
                }
            }
        }
    }
}

#[async_trait]
impl SinkTask for HttpTask {
    async fn open(&mut self, partitions: &Logs) -> Result<BTreeMap<TopicPartition, Stored>> {
        self.ids.learn(partitions);
        self.interrupted = None;
        Ok(BTreeMap::new())
    }

    async fn put(&mut self, records: &[SinkRecord]) -> Result<Vec<Rejected>> {
        let (began, is_whole) = (Instant::now(), self.interrupted.is_none());
        let mut delivery = self.interrupted.take().unwrap_or_else(|| self.prepare(records));
        if let Err(cause) = self.deliver(&mut delivery).await {
            self.interrupted = Some(delivery);
            return Err(Error::Retriable(cause));
        }
        if is_whole {
            self.portion.learn(records.len(), began.elapsed(), delivery.slowest);
        }

        delivery.rejected.sort_by_key(|rejected| rejected.index);
        if matches!(self.config.rejection, Rejection::DeadLetter | Rejection::Fail) {
            return Ok(delivery.rejected);
        }

        for Rejected { index, reason, .. } in delivery.rejected {
            if self.config.rejection == Rejection::Log {
                let origin = &records[index].origin;
                let (topic, partition) = &origin.partition;
                tracing::warn!(%topic, partition, offset = origin.offset, %reason, "a rejected record is skipped");
            }
            self.skipped.push(reason);
        }
        Ok(Vec::new())
    }

    fn records_max(&self) -> usize {
        self.portion.records
    }

    fn take_skipped(&mut self) -> Vec<DataError> {
        std::mem::take(&mut self.skipped)
    }

    async fn committable(&mut self, consumed: &Offsets) -> Result<Offsets> {
        self.committed_at = Instant::now();
        Ok(consumed.clone())
    }

    fn wants_commit(&self) -> bool {
        self.committed_at.elapsed() >= COMMIT_INTERVAL
    }

    fn writes_through(&self) -> bool {
        true
    }

    fn stores_keys(&self, _topic: &str) -> bool {
        self.config.targets.has_key() || self.config.tombstones == Tombstones::Delete
    }
}
