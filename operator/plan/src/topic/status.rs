//! The status of a Topic.

use super::{Observed, ObservedTopic, ValidatedTopic, config_keys, replicas::desired_count};
use crate::{
    ConditionState, Conditions, Reason, Refusal,
    applied::{Applied, Verdict},
};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use klamm_operator_api::{Condition, Topic, TopicStatus};

/// Condition that is true if the topic existed before the Topic object.
pub(super) const ADOPTED: &str = "Adopted";

/// The status while the Cluster is not available.
pub(super) fn waiting(observed: &Observed, reason: Reason, on: String) -> Option<TopicStatus> {
    let message = format!("Waiting: {on}");
    let conditions = conditions(observed)
        .add("Ready", ConditionState::no(reason, message.clone()))
        .add("Reconciling", ConditionState::yes(reason, message))
        .add("Stalled", ConditionState::no(Reason::Progressing, "No error"));
    if_changed(observed, keep_others(observed, conditions))
}

/// The status on a standby, where the source decides whether the topic exists and what it is like.
pub(super) fn mirrored(observed: &Observed, adopted: bool) -> Option<TopicStatus> {
    let Some(actual) = &observed.actual else {
        let on = "the Cluster is a standby, and has no copy of this topic; it is created after the promotion";
        return waiting(observed, Reason::Standby, on.to_owned());
    };

    let message = "The topic is a read-only copy. The spec takes effect after the Cluster's promotion";
    let conditions = conditions(observed)
        .add("Ready", ConditionState::yes(Reason::Standby, message))
        .add("Reconciling", ConditionState::no(Reason::Standby, message))
        .add("Stalled", ConditionState::no(Reason::Progressing, "No error"))
        .add(ADOPTED, origin(adopted));

    let status = TopicStatus {
        topic_id: Some(actual.id.clone()),
        partitions: Some(actual.partition_count()),
        replicas: Some(actual.replicas()),
        ..keep_others(observed, conditions)
    };
    if_changed(observed, status)
}

/// The status of a paused Topic. The condition Ready stays as it was.
pub(super) fn paused(observed: &Observed) -> Option<TopicStatus> {
    let message = "The annotation klamm.dev/pause is \"true\": the operator does not change this Topic or its Kafka topic";
    let previous = observed.topic.status.as_ref().and_then(|status| status.conditions.as_ref());
    let paused = ConditionState::no(Reason::Paused, message);
    let conditions = conditions(observed)
        .add("Ready", ConditionState::find(previous, "Ready").unwrap_or_else(|| paused.clone()))
        .add("Reconciling", paused.clone())
        .add("Stalled", paused);
    if_changed(observed, keep_others(observed, conditions))
}

/// The status after an error that only a user can resolve.
pub(super) fn stalled(observed: &Observed, refusal: &Refusal) -> Option<TopicStatus> {
    let no = ConditionState::no(refusal.reason, refusal.message.clone());
    let conditions = conditions(observed)
        .add("Ready", no.clone())
        .add("Reconciling", no)
        .add("Stalled", ConditionState::yes(refusal.reason, refusal.message.clone()));
    if_changed(observed, keep_others(observed, conditions))
}

/// Returns the status after a failed request of the operator, or `None` if it is unchanged. A topic that was ready stays ready.
#[must_use]
pub fn failed_status(topic: &Topic, now: Time, error: &Refusal) -> Option<TopicStatus> {
    let conditions = topic.status.as_ref().and_then(|status| status.conditions.as_ref());
    error_status(topic, now, error, ConditionState::find(conditions, "Ready").filter(|ready| ready.is_true))
}

/// Returns the status of a Topic that its Cluster does not admit, or `None` if it is unchanged.
#[must_use]
pub fn excluded_status(topic: &Topic, now: Time, error: &Refusal) -> Option<TopicStatus> {
    error_status(topic, now, error, None)
}

fn error_status(
    topic: &Topic,
    now: Time,
    error: &Refusal,
    ready: Option<ConditionState>,
) -> Option<TopicStatus> {
    let previous = topic.status.clone().unwrap_or_default();
    let observed_generation = topic.metadata.generation;
    let no = ConditionState::no(error.reason, error.message.clone());

    let conditions = Conditions::update(previous.conditions.as_ref(), observed_generation, now)
        .add("Ready", ready.unwrap_or_else(|| no.clone()))
        .add("Reconciling", no)
        .add("Stalled", ConditionState::yes(error.reason, error.message.clone()))
        .into_vec();
    let own_namespace = topic.metadata.namespace.clone();
    let status = TopicStatus { conditions: Some(conditions), observed_generation, own_namespace, ..previous };
    (topic.status.as_ref() != Some(&status)).then_some(status)
}

/// The status of a topic that matches its spec, except for refused fields.
pub(super) fn settled(
    observed: &Observed,
    valid: &ValidatedTopic,
    actual: &ObservedTopic,
    adopted: bool,
    brokers: i32,
) -> Option<TopicStatus> {
    let desired = desired_count(observed, valid, adopted);
    let remark = super::restore::remark(&observed.topic, actual).unwrap_or_default();
    let ready = match actual.leaderless_count() {
        0 => ConditionState::yes(
            Reason::Ready,
            format!("The topic exists and every partition has a leader{remark}"),
        ),
        count => {
            ConditionState::no(Reason::PartitionsOffline, format!("Partitions without a leader: {count}"))
        }
    };
    let (reconciling, stalled) = match &valid.refusal {
        Some(Refusal { reason, message }) => {
            (ConditionState::no(*reason, message.clone()), ConditionState::yes(*reason, message.clone()))
        }
        None => (
            ConditionState::no(Reason::Done, "The topic matches the spec"),
            ConditionState::no(Reason::Progressing, "No error"),
        ),
    };
    let conditions = conditions(observed)
        .add("Ready", ready)
        .add("Reconciling", reconciling)
        .add("Stalled", stalled)
        .add("FullyReplicated", fully_replicated(observed, actual, desired, brokers))
        .add(ADOPTED, origin(adopted));
    let status = TopicStatus {
        observed_generation: observed.topic.metadata.generation,
        own_namespace: observed.topic.metadata.namespace.clone(),
        conditions: Some(conditions.with_parts(table(&observed.topic))),
        topic_id: Some(actual.id.clone()),
        partitions: Some(actual.partition_count()),
        replicas: Some(actual.replicas()),
        config_keys: config_keys(observed, valid, actual),
        table: observed.topic.status.as_ref().and_then(|status| status.table.clone()),
    };
    if_changed(observed, status)
}

fn origin(adopted: bool) -> ConditionState {
    match adopted {
        true => ConditionState::yes(Reason::FoundExisting, "The topic existed before this Topic object"),
        false => ConditionState::no(Reason::MadeHere, "This Topic object created the topic"),
    }
}

/// Returns `None` unless the Topic waits for its table. The message is fixed, because that of the table has figures.
fn table(topic: &Topic) -> Option<Applied> {
    const PASSING: [Reason; 7] = {
        use Reason::{
            BucketFailed, ClusterNotReady, NoWorkers, Retrying, Starting, SwitchingOver, TaskFailed,
        };
        [BucketFailed, ClusterNotReady, NoWorkers, Retrying, Starting, SwitchingOver, TaskFailed]
    };
    topic.spec.table.as_ref()?;

    let all = topic.status.as_ref().and_then(|status| status.table.as_ref()?.conditions.as_ref());
    let is_current =
        |one: &&Condition| one.type_ == "Ready" && one.observed_generation == topic.metadata.generation;
    let reason = match all.into_iter().flatten().find(is_current) {
        Some(ready) if ready.status == "True" || ready.reason == Reason::Paused.as_str() => return None,
        Some(ready) => ready.reason.clone(),
        None => Reason::Starting.to_string(),
    };

    let is_passing = PASSING.iter().any(|passing| passing.as_str() == reason);
    let status = if is_passing { Verdict::InProgress } else { Verdict::Stopped };
    Some(Applied { status, reason, message: "The table is not ready; status.table has the cause".to_owned() })
}

/// Returns the condition FullyReplicated. A spec that sets no number of replicas is satisfied with one replica per broker.
fn fully_replicated(
    observed: &Observed,
    actual: &ObservedTopic,
    desired: Option<usize>,
    brokers: i32,
) -> ConditionState {
    let (current, is_set) = (actual.replicas(), observed.topic.spec.replicas.is_some());
    let desired = desired.map_or(current, |desired| i32::try_from(desired).unwrap_or(i32::MAX));
    let desired = if is_set { desired } else { desired.min(brokers) };
    let reassigning = actual.reassigning_count();
    if reassigning > 0 {
        let message = format!(
            "Partitions that are being reassigned to {} replicas: {reassigning}",
            desired.min(brokers)
        );
        ConditionState::no(Reason::Reassigning, message)
    } else if current >= desired {
        ConditionState::yes(Reason::AllReplicas, format!("Replicas of every partition: {current}"))
    } else if brokers < desired {
        let message = format!(
            "Partitions have {current} of {desired} replicas, because the Cluster has {brokers} brokers"
        );
        ConditionState::no(Reason::NotEnoughBrokers, message)
    } else {
        let live = observed.racks.len();
        let message = format!(
            "Partitions have {current} of {desired} replicas; waiting for more brokers: {live} of {brokers} are live"
        );
        ConditionState::no(Reason::BrokersAway, message)
    }
}

fn conditions(observed: &Observed) -> Conditions<'_> {
    let topic = &observed.topic;
    let previous = topic.status.as_ref().and_then(|status| status.conditions.as_ref());
    Conditions::new(previous, topic.metadata.generation, observed.now.clone())
}

/// Completes a status with the fields and conditions of the previous one, for a topic whose state is not known now.
fn keep_others(observed: &Observed, conditions: Conditions<'_>) -> TopicStatus {
    let previous = observed.topic.status.clone().unwrap_or_default();
    let mut conditions = conditions.into_vec();
    let old = previous.conditions.iter().flatten();
    let others: Vec<Condition> =
        old.filter(|old| conditions.iter().all(|new| new.type_ != old.type_)).cloned().collect();
    conditions.extend(others);
    let observed_generation = observed.topic.metadata.generation;
    let own_namespace = observed.topic.metadata.namespace.clone();
    TopicStatus { conditions: Some(conditions), observed_generation, own_namespace, ..previous }
}

fn if_changed(observed: &Observed, status: TopicStatus) -> Option<TopicStatus> {
    (observed.topic.status.as_ref() != Some(&status)).then_some(status)
}
