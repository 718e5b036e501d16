//! `spec.restoreFrom` of a Topic.
//!
//! The brokers store a token with the restored topic, in the same batch of metadata. It proves that the restore was
//! carried out, also for `klamm up` and after the loss of the status. They keep it when the topic is deleted, and
//! answer the same request with an undelete. So the field can stay in Git.

use super::{
    Observed, ObservedTopic, Plan, RestorableTopic, Step, TopicRestores, is_owner, kafka_name, refusal_plan,
    validate, waiting_plan,
};
use crate::{Reason, Refusal, cluster::Effect};
use klamm_operator_api::{Topic, TopicRestoreSource};
use klamm_types::{Uuid, Wall};

const NAMED_PREDECESSORS_MAX: usize = 3;

/// What the brokers know of a topic that was restored.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ObservedRestore {
    pub token: Option<String>,
    /// Set until its groups have their offsets.
    pub waits_for: Option<String>,
    /// What the restore is known to lack.
    pub loss: Option<String>,
}

impl ObservedTopic {
    /// Adds what a Topic with `spec.restoreFrom` has to know.
    pub fn add_restores(&mut self, name: &str, all: &TopicRestores) {
        let restored = all.restored.iter().find(|one| one.id == self.id).cloned();
        self.restore = restored.map(|one| ObservedRestore {
            token: one.token,
            waits_for: one.waits_for,
            loss: one.loss,
        });
        self.predecessors = all.deleted.iter().filter(|one| one.name == name).cloned().collect();
    }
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

/// Returns `None` if the Topic asks for no restore, has it, or has nothing to undelete.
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

    if restore.token.is_none()
        && observed.actual.as_ref().is_some_and(|actual| actual.predecessors.is_empty())
    {
        return None;
    }

    Some(match next_step(observed, source, restore) {
        Ok(step) => Plan { step: Some(step), status: None, in_progress: false },
        Err(refusal) => refusal_plan(observed, &refusal),
    })
}

fn next_step(observed: &Observed, source: &TopicRestoreSource, restore: Restore) -> Result<Step, Refusal> {
    if !observed.may_restore {
        let message = "spec.restoreFrom needs full access to the Cluster, and this namespace has only a prefix; ask \
                       an administrator to run `klamm topics restore`, and then remove the field";
        return Err(Refusal::new(Reason::NotPermitted, message));
    }

    // The spec need not fit the topic that is replaced.
    validate(&Observed { actual: None, ..observed.clone() })?;

    match &observed.actual {
        None if !is_owner(observed) => Ok(Step::Own),
        None => Ok(Step::Restore(restore)),
        // Nothing tells a recreated topic from one that has outlived its Topic object, so the user has to choose.
        Some(actual) if restore.token.is_none() => {
            let choices =
                Vec::from_iter(actual.predecessors.iter().take(NAMED_PREDECESSORS_MAX).map(describe));
            let message = format!(
                "the topic {} exists, and may be the one that you want; remove spec.restoreFrom to keep it. To replace \
                 it with a deleted topic, set spec.restoreFrom.replace and spec.restoreFrom.topicId: {}",
                kafka_name(&observed.topic),
                choices.join(" or ")
            );
            Err(Refusal::new(Reason::NameConflict, message))
        }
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

fn describe(topic: &RestorableTopic) -> String {
    let time = topic.deleted_at.map(|time| format!(" (deleted at {} UTC)", klamm_units::time(time)));
    format!("{}{}", topic.id, time.unwrap_or_default())
}

/// Returns the end of the message of the condition Ready.
pub(super) fn remark(topic: &Topic, actual: &ObservedTopic) -> Option<String> {
    topic.spec.restore_from.as_ref()?;

    Some(match &actual.restore {
        Some(restore) => format!(". It was restored with a loss: {}", restore.loss.as_ref()?),
        None => ". Nothing was restored, because no deleted topic of this name is in a backup".to_owned(),
    })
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
        _ if source.time.is_none() && source.topic_id.is_none() => {
            "a live topic of this name is kept, because neither topicId nor time is set"
        }
        Some(true) => "a live topic of this name is replaced and stays restorable",
        _ => "a live topic of this name stalls the Topic, because replace is not set",
    };
    let consent = if source.accept_loss == Some(true) { ", even if records are missing" } else { "" };
    let text =
        format!("unless it is restored already, {state} returns with its group offsets{consent}; {live}");
    Some(effect("restore", text))
}
