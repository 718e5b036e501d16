//! The private requests with which `klamm doctor` and the console ask for traffic, clients and machine
//! (docs/internals/health.md).

use crate::api::call::Call;
use klamm_evidence::{ClientActivity, Evidence, Process};
use klamm_metadata::decide::{SCHEMAS, is_internal};
use klamm_monitor::{checks, metrics::topic_traffic};
use klamm_security::acl::Operation;
use klamm_types::{Mono, Str};
use std::time::Duration;

/// A consumer that no longer reads from other racks has been corrected, or has stopped.
const READER_SILENCE_MAX: Duration = Duration::from_secs(10);

/// The operator needs the users only of such topics, to tell whether they were locked out.
const JUST_FALLEN_SILENT_MILLIS: std::ops::Range<u64> = 60_000..3_600_000;

/// The same permission shows the end offsets of a topic.
pub fn traffic(call: &Call) -> Evidence {
    let mut evidence = Evidence { version: env!("CARGO_PKG_VERSION").to_owned(), ..Evidence::default() };
    evidence.topics = topic_traffic(call.broker.shards.outbox());
    let is_shown = |name: &str| !is_internal(name) && name != SCHEMAS && call.may_describe_topic(name);
    evidence.topics.retain(|name, _| is_shown(name));

    if call.may_on_cluster(Operation::Describe) {
        let counters = &call.broker.shards.outbox().topic_traffic;
        let age = |time: Mono| call.arrived.since(time).as_millis() as u64;

        for (name, time, users) in counters.last_uses().into_iter().filter(|(name, ..)| is_shown(name)) {
            evidence.unused_millis.insert(name.to_string(), age(time));
            if JUST_FALLEN_SILENT_MILLIS.contains(&age(time)) && !users.is_empty() {
                evidence.topic_users.insert(name.to_string(), users.iter().map(Str::to_string).collect());
            }
        }

        evidence.denied_users =
            counters.denials().into_iter().map(|(user, time)| (user.to_string(), age(time))).collect();
        evidence.denied_millis = evidence.denied_users.values().copied().min();
    }
    evidence
}

pub async fn of_broker(call: &Call) -> Evidence {
    let node = &call.broker.node;
    let mut evidence = checks::evidence::collect(&*call.broker, &call.broker.report()).await;
    evidence.refusals.retain(|one| one.topic.is_empty() || call.may_describe_topic(&one.topic));
    evidence.idle_topics.retain(|topic| call.may_describe_topic(&topic.name));
    for client in &mut evidence.throttled {
        client.topics.retain(|topic| call.may_describe_topic(topic));
    }

    evidence.clients = node.metrics.clients.report(node.now());
    evidence.readers = node.metrics.readers.report_active_within(node.now(), READER_SILENCE_MAX);
    evidence.process = node.world.usage().await.map(|usage| Process {
        cores: usage.cores,
        open_files: usage.open_files,
        open_files_max: usage.open_files_max,
        resident_bytes: usage.resident_bytes,
        swapped_bytes: usage.swapped_bytes,
        cpu_wait_micros: usage.cpu_wait_nanos / 1000,
    });
    evidence
}

impl Call {
    /// Adds a request to the recent activity of its client.
    pub(crate) fn record_activity(&self, activity: &ClientActivity) {
        let user = self.client.principal.name();
        self.broker.node.metrics.clients.record(self.arrived, user, &self.client_id, activity);
    }
}
