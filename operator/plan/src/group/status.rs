//! The status of a ConsumerGroup. The lag changes all the time, and each write wakes etcd and every GitOps tool, so
//! only a changed condition is written at once.

use super::recorded_keys;
use crate::{ConditionState, Conditions, Reason, Refusal};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use klamm_advice::GroupStatus;
use klamm_evidence::Trend;
use klamm_operator_api::{ConsumerGroup, ConsumerGroupStatus};
use std::time::Duration;

/// Least time between two writes for other members, another trend, or a much different lag.
const LARGE_CHANGE_SECONDS: i64 = 55;
/// The same for any other change of a number.
const SMALL_CHANGE_SECONDS: i64 = 600;
/// The lag of a group that keeps up jumps below this value with each commit.
const LAG_NOISE_SECONDS: i64 = 15;

/// The result of a reconciliation.
#[derive(Clone, Debug, PartialEq)]
pub enum Outcome {
    /// The group has the settings `own` of the spec, and `others` from elsewhere.
    Ready {
        own: Vec<String>,
        others: Vec<String>,
    },
    /// These settings are about to be set. They are recorded first, so that a crash cannot lose their owner.
    Configuring(Vec<String>),
    Paused,
    /// The operator continues by itself.
    Waiting(Reason, String),
    Stalled(Refusal),
}

/// The state of a group in Kafka.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Measurement {
    pub members: Option<i32>,
    pub lag_messages: Option<i64>,
    /// The age of the oldest unread record, for a group of which the coordinator has no trend.
    pub lag_time: Option<Duration>,
    /// The limit that the group has now. The trend may be from before its change.
    pub max_lag: Option<Duration>,
    pub trend: Option<Trend>,
}

impl Measurement {
    fn current_trend(&self) -> Trend {
        let is_active = self.members != Some(0);
        let trend = self.trend.clone().unwrap_or_else(|| Trend { is_active, ..Trend::default() });

        Trend { max_lag: self.max_lag, lag_time: trend.lag_time.or(self.lag_time), ..trend }
    }
}

/// Returns the new status, or `None` if it needs no write yet. Without a measurement it shows nothing of the group.
#[must_use]
pub fn status(
    group: &ConsumerGroup,
    outcome: &Outcome,
    measurement: Option<&Measurement>,
    now: Time,
) -> Option<ConsumerGroupStatus> {
    let previous = group.status.clone().unwrap_or_default();
    let trend = measurement.map(Measurement::current_trend);
    let [ready, reconciling, stalled] = states(outcome, &previous);
    let (verdict, reason, message) = keeping_up(trend.as_ref());

    let conditions = Conditions::new(previous.conditions.as_ref(), group.metadata.generation, now.clone())
        .add("Ready", ready)
        .add("Reconciling", reconciling)
        .add("Stalled", stalled)
        .add_with_status("KeepingUp", verdict, reason.to_string(), message);
    let status = ConsumerGroupStatus {
        observed_generation: group.metadata.generation,
        own_namespace: group.metadata.namespace.clone(),
        conditions: Some(conditions.into_vec()),
        config_keys: Some(keys(group, outcome)).filter(|keys| !keys.is_empty()),
        members: measurement.and_then(|one| one.members),
        lag_messages: measurement.and_then(|one| one.lag_messages),
        lag_seconds: trend.as_ref().and_then(|trend| trend.lag_time?.as_secs().try_into().ok()),
        trend: trend.as_ref().map(|trend| GroupStatus::of(trend).label.to_owned()),
        measured_at: measurement.map(|_| now),
    };

    is_due(&previous, &status).then_some(status)
}

fn keys(group: &ConsumerGroup, outcome: &Outcome) -> Vec<String> {
    let mut keys = match outcome {
        Outcome::Ready { own, .. } => own.clone(),
        Outcome::Configuring(new) => [recorded_keys(group), new.as_slice()].concat(),
        _ => recorded_keys(group).to_vec(),
    };

    keys.sort();
    keys.dedup();
    keys
}

/// Returns Ready, Reconciling and Stalled. They ignore the lag, so that no sync wave waits for its own consumers.
fn states(outcome: &Outcome, previous: &ConsumerGroupStatus) -> [ConditionState; 3] {
    let no_error = || ConditionState::no(Reason::Progressing, "No error");
    let waiting = |reason: Reason, message: &str| {
        [ConditionState::no(reason, message), ConditionState::yes(reason, message), no_error()]
    };

    match outcome {
        Outcome::Ready { others, .. } => {
            let mut message = "The group has the settings of the spec".to_owned();
            if !others.is_empty() {
                message += &format!("; it keeps these from elsewhere: {}", others.join(", "));
            }
            let done = ConditionState::no(Reason::Done, "The group matches the spec");
            [ConditionState::yes(Reason::Ready, message), done, no_error()]
        }
        Outcome::Configuring(_) => waiting(Reason::Configuring, "The settings are being changed"),
        Outcome::Waiting(reason, message) => waiting(*reason, message),
        Outcome::Paused => {
            let message =
                "The annotation klamm.dev/pause is \"true\": the operator does not change this group";
            let paused = ConditionState::no(Reason::Paused, message);
            let ready = ConditionState::find(previous.conditions.as_ref(), "Ready");
            [ready.unwrap_or_else(|| paused.clone()), paused.clone(), paused]
        }
        Outcome::Stalled(Refusal { reason, message }) => {
            let no = ConditionState::no(*reason, message);
            [no.clone(), no, ConditionState::yes(*reason, message)]
        }
    }
}

/// The messages have no measured number, because each change of them is a write.
fn keeping_up(trend: Option<&Trend>) -> (&'static str, Reason, String) {
    let Some(trend) = trend else {
        return (
            "Unknown",
            Reason::LagUnknown,
            "The group is not measured; see the condition Ready".to_owned(),
        );
    };
    let Some(limit) = trend.max_lag else {
        return ("Unknown", Reason::NoLimit, "The group has no limit; spec.maxLag sets one".to_owned());
    };

    let seconds = limit.as_secs_f64();
    match trend.keeps_limit() {
        Some(true) => ("True", Reason::WithinLimit, format!("No record has waited longer than {seconds} s")),
        Some(false) => {
            let advice = "add consumers, or see `klamm doctor` for the cause";
            ("False", Reason::LimitExceeded, format!("Records wait longer than {seconds} s; {advice}"))
        }
        None => {
            let message = "The group has no offsets in a topic that this namespace may read, or its coordinator or a \
                           leader does not answer";
            ("Unknown", Reason::LagUnknown, message.to_owned())
        }
    }
}

fn is_due(old: &ConsumerGroupStatus, new: &ConsumerGroupStatus) -> bool {
    let (Some(written), Some(now)) = (&old.measured_at, &new.measured_at) else { return old != new };
    if (&old.conditions, &old.config_keys) != (&new.conditions, &new.config_keys) {
        return true;
    }

    // The clock may have been set back.
    let waited = (now.0.as_second() - written.0.as_second()).abs();
    let is_large =
        old.members != new.members || old.trend != new.trend || is_far(old.lag_seconds, new.lag_seconds);
    let is_changed = (old.lag_messages, old.lag_seconds) != (new.lag_messages, new.lag_seconds);

    (is_large && waited >= LARGE_CHANGE_SECONDS) || (is_changed && waited >= SMALL_CHANGE_SECONDS)
}

/// Returns true if the lag has doubled or halved, or has become known or unknown.
fn is_far(old: Option<i64>, new: Option<i64>) -> bool {
    let Some((old, new)) = old.zip(new) else { return old != new };
    old.max(new) >= LAG_NOISE_SECONDS && old.max(new) / 2 >= old.min(new)
}
