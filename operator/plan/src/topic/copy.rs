//! The Topic of a topic that a standby takes from its source.
//!
//! It owns the copy, which is deleted once the Topic is deleted here and the topic in the source. After a promotion it
//! must know whether its twin had created the topic or adopted it, so the primary records that in a setting.

use super::{
    Observed, ObservedTopic, Plan, Step, adopted_condition, is_owner, is_retained_as, refusal_plan, status,
    valid_settings,
};
use crate::Refusal;
use klamm_operator_api::Topic;

pub const CREATED: &str = "klamm.operator.created";

/// An adopted topic needs no protection here, because the source decides.
#[must_use]
pub fn is_copy_retained(topic: &Topic) -> bool {
    is_retained_as(topic, false)
}

pub(super) fn plan(observed: &Observed) -> Plan {
    // A failover is too late to learn of this.
    if let Some(refusal) = Refusal::join(valid_settings(observed.topic.spec.config.as_ref()).1) {
        return refusal_plan(observed, &refusal);
    }

    let recorded = adopted_condition(&observed.topic);
    let adopted = match &observed.actual {
        Some(actual) if observed.has_sites => !actual.has(CREATED, "true"),
        _ => recorded.unwrap_or(true),
    };

    // The condition comes first, because an owner without it counts as the creator.
    let is_due = observed.actual.is_some() && recorded.is_some() && !is_owner(observed);
    let step = (is_due && !is_copy_retained(&observed.topic)).then_some(Step::Own);
    Plan { step, status: status::mirrored(observed, adopted), in_progress: false }
}

/// The setting of an adopted topic is from an earlier Topic.
pub(super) fn record_origin(observed: &Observed, actual: &ObservedTopic, adopted: bool) -> Option<Step> {
    let is_stated = observed.topic.spec.config.as_ref().is_some_and(|config| config.0.contains_key(CREATED));
    if !observed.has_sites || is_stated || actual.has(CREATED, "true") != adopted {
        return None;
    }

    Some(Step::Configure {
        set: (!adopted).then(|| (CREATED.to_owned(), "true".to_owned())).into_iter().collect(),
        reset: adopted.then(|| CREATED.to_owned()).into_iter().collect(),
    })
}
