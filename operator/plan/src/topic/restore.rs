//! `spec.restoreFrom` of a Topic.
//!
//! The brokers store a token with the restored topic, in the same batch of metadata. It proves that the restore was
//! carried out, also for `klamm up` and after the loss of the status. So the field can stay in Git.

use super::{Observed, Plan, Step, is_owner, kafka_name, refusal_plan, validate, waiting_plan};
use crate::{Reason, Refusal, cluster::Effect};
use klamm_operator_api::{Topic, TopicRestoreSource};
use klamm_types::{Uuid, Wall};

/// What the brokers know of a topic that was restored.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ObservedRestore {
    pub token: Option<String>,
    /// Set until its groups have their offsets.
    pub waits_for: Option<String>,
    /// What the restore is known to lack.
    pub loss: Option<String>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Restore {
    /// The id of a deleted topic.
    pub id: Option<String>,
    pub time: Option<Wall>,
    /// The id of the live topic.
    pub replaces: Option<String>,
    pub accepts_loss: bool,
    /// `None` for the most recently deleted topic. Any restored topic satisfies that, because the next deleted one may
    /// be the topic that it has replaced.
    pub token: Option<String>,
}

impl Restore {
    fn of(source: &TopicRestoreSource) -> Result<Self, Refusal> {
        let invalid = |text: String| Refusal::new(Reason::InvalidSpec, format!("spec.restoreFrom{text}"));
        let restore = Self { accepts_loss: source.accept_loss == Some(true), ..Self::default() };

        match (&source.time, &source.topic_id) {
            (None, None) => Ok(restore),
            (Some(_), Some(_)) => Err(invalid(": set either time or topicId".to_owned())),
            (None, Some(id)) if id.parse::<Uuid>().is_err() => {
                Err(invalid(format!(".topicId: {id:?} is not an id from `klamm topics --deleted`")))
            }
            (None, Some(id)) => Ok(Self { id: Some(id.clone()), token: Some(id.clone()), ..restore }),
            // An age such as `1h` would mean another moment in each reconciliation.
            (Some(text), None) => match klamm_units::parse_time(text, 0) {
                Ok(time @ 1..) => {
                    Ok(Self { time: Some(Wall(time)), token: Some(format!("@{time}")), ..restore })
                }
                _ => Err(invalid(format!(".time: {text:?} is not a time such as 2027-01-31T09:30:00Z"))),
            },
        }
    }
}

/// Returns `None` if the Topic asks for no restore, or has it.
pub(super) fn plan(observed: &Observed) -> Option<Plan> {
    let source = observed.topic.spec.restore_from.as_ref()?;
    let restore = match Restore::of(source) {
        Ok(restore) => restore,
        Err(refusal) => return Some(refusal_plan(observed, &refusal)),
    };

    let present = observed.actual.as_ref().and_then(|actual| actual.restore.as_ref());
    if let Some(present) = present.filter(|present| restore.token.is_none() || present.token == restore.token)
    {
        let on = format!("the restore of the consumer group offsets, by {}", present.waits_for.as_ref()?);
        return Some(Plan { in_progress: true, ..waiting_plan(observed, Reason::RestoringOffsets, on) });
    }

    Some(match next_step(observed, source, restore) {
        Ok(step) => Plan { step: Some(step), status: None, in_progress: false },
        Err(refusal) => refusal_plan(observed, &refusal),
    })
}

fn next_step(observed: &Observed, source: &TopicRestoreSource, restore: Restore) -> Result<Step, Refusal> {
    // The spec need not fit the topic that is replaced.
    validate(&Observed { actual: None, ..observed.clone() })?;

    match &observed.actual {
        None if !is_owner(observed) => Ok(Step::Own),
        None => Ok(Step::Restore(restore)),
        Some(actual) if source.replace == Some(true) => {
            Ok(Step::Restore(Restore { replaces: Some(actual.id.clone()), ..restore }))
        }
        Some(_) => {
            let message = format!(
                "the topic {} exists, and is not the one of spec.restoreFrom; set spec.restoreFrom.replace to replace \
                 it, or remove spec.restoreFrom to keep it",
                kafka_name(&observed.topic)
            );
            Err(Refusal::new(Reason::NameConflict, message))
        }
    }
}

/// Explains a new or changed `spec.restoreFrom`, for `klamm plan`.
#[must_use]
pub fn preview_restore(desired: &Topic, current: Option<&Topic>) -> Option<Effect> {
    let source = desired.spec.restore_from.as_ref()?;
    if current.and_then(|current| current.spec.restore_from.as_ref()) == Some(source) {
        return None;
    }

    let effect = |action, text| Effect {
        action,
        detail: format!("topic {}: {text}", kafka_name(desired)),
        seconds: 0,
    };
    let state = match Restore::of(source) {
        Err(refusal) => return Some(effect("refuse", refusal.message)),
        Ok(Restore { time: Some(time), .. }) => format!("its state at {} UTC", klamm_units::time(time.0)),
        Ok(Restore { id: Some(id), .. }) => format!("the deleted topic {id}"),
        Ok(_) => "the most recently deleted topic".to_owned(),
    };

    let live = match source.replace {
        Some(true) => "a live topic of this name is replaced and stays restorable",
        _ => "a live topic of this name stalls the Topic, because replace is not set",
    };
    let consent = if source.accept_loss == Some(true) { ", even if records are missing" } else { "" };
    let text =
        format!("unless it is restored already, {state} returns with its group offsets{consent}; {live}");
    Some(effect("restore", text))
}
