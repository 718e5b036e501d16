//! Builds the conditions of a status.

use crate::{
    Reason,
    applied::{APPLIED, Applied},
};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use klamm_operator_api::Condition;

/// Maximum length of a message in bytes: the API server rejects longer ones (metav1.Condition).
const MESSAGE_MAX: usize = 32_768;

/// Status, reason and message of a condition.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct ConditionState {
    pub(crate) is_true: bool,
    pub(crate) reason: String,
    pub(crate) message: String,
}

impl ConditionState {
    pub(crate) fn yes(reason: Reason, message: impl Into<String>) -> Self {
        Self { is_true: true, reason: reason.to_string(), message: message.into() }
    }

    pub(crate) fn no(reason: Reason, message: impl Into<String>) -> Self {
        Self { is_true: false, ..Self::yes(reason, message) }
    }

    /// Returns the state of the condition `kind` in `conditions`.
    pub(crate) fn find(conditions: Option<&Vec<Condition>>, kind: &str) -> Option<Self> {
        let found = conditions?.iter().find(|condition| condition.type_ == kind)?;
        let (reason, message) = (found.reason.clone(), found.message.clone());
        Some(Self { is_true: found.status == "True", reason, message })
    }
}

/// The conditions of a new status. A condition whose status stays the same keeps its `lastTransitionTime`.
pub(crate) struct Conditions<'a> {
    previous: &'a [Condition],
    generation: Option<i64>,
    now: Time,
    conditions: Vec<Condition>,
}

impl<'a> Conditions<'a> {
    pub(crate) fn new(previous: Option<&'a Vec<Condition>>, generation: Option<i64>, now: Time) -> Self {
        Self { previous: previous.map_or(&[], Vec::as_slice), generation, now, conditions: Vec::new() }
    }

    /// Starts with the previous conditions.
    pub(crate) fn update(previous: Option<&'a Vec<Condition>>, generation: Option<i64>, now: Time) -> Self {
        let conditions = previous.cloned().unwrap_or_default();
        Self { conditions, ..Self::new(previous, generation, now) }
    }

    pub(crate) fn previous(&self, kind: &str) -> Option<&'a Condition> {
        self.previous.iter().find(|condition| condition.type_ == kind)
    }

    /// Adds a condition, or replaces the one of this kind.
    #[must_use]
    pub(crate) fn add(self, kind: &str, state: ConditionState) -> Self {
        let status = if state.is_true { "True" } else { "False" };
        self.add_with_status(kind, status, state.reason, state.message)
    }

    /// Like [`Conditions::add`], for a condition that can also be `Unknown`.
    #[must_use]
    pub(crate) fn add_with_status(
        mut self,
        kind: &str,
        status: &str,
        reason: String,
        message: String,
    ) -> Self {
        let same = self.previous.iter().find(|c| c.type_ == kind && c.status == status);
        let condition = Condition {
            type_: kind.to_owned(),
            status: status.to_owned(),
            reason,
            message: truncate(message),
            observed_generation: self.generation,
            last_transition_time: same.map_or_else(|| self.now.clone(), |c| c.last_transition_time.clone()),
        };
        match self.conditions.iter_mut().find(|other| other.type_ == kind) {
            Some(other) => *other = condition,
            None => self.conditions.push(condition),
        }
        self
    }

    #[must_use]
    pub(crate) fn add_if_some(self, kind: &str, state: Option<ConditionState>) -> Self {
        match state {
            Some(state) => self.add(kind, state),
            None => self,
        }
    }

    /// Adds the condition Applied, which follows from the others.
    #[must_use]
    pub(crate) fn into_vec(self) -> Vec<Condition> {
        self.with_parts([])
    }

    /// The same for a resource that is applied only if its parts are. They have their own field managers.
    #[must_use]
    pub(crate) fn with_parts(self, parts: impl IntoIterator<Item = Applied>) -> Vec<Condition> {
        let Some(own) = Applied::of(&self.conditions) else { return self.conditions };
        let Applied { status, reason, message } = parts.into_iter().fold(own, Applied::and);

        self.add_with_status(APPLIED, status.as_str(), reason, message).conditions
    }
}

fn truncate(mut message: String) -> String {
    while message.len() > MESSAGE_MAX {
        message.pop();
    }
    message
}
