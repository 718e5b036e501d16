//! The condition Applied of all kinds. `kubectl wait`, the column REASON and Argo CD's health all read this one.

use crate::Reason;
use klamm_operator_api::Condition;

pub(crate) const APPLIED: &str = "Applied";

/// Ordered from the best to the worst.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Verdict {
    Done,
    /// The operator goes on by itself.
    InProgress,
    /// It needs a person.
    Stopped,
}

impl Verdict {
    pub(crate) fn as_str(self) -> &'static str {
        match self {
            Self::Done => "True",
            Self::InProgress => "Unknown",
            Self::Stopped => "False",
        }
    }
}

pub(crate) struct Applied {
    pub(crate) status: Verdict,
    pub(crate) reason: String,
    pub(crate) message: String,
}

impl Applied {
    /// Returns `None` unless there are the conditions Ready, Reconciling and Stalled.
    pub(crate) fn of(conditions: &[Condition]) -> Option<Self> {
        let find = |kind: &str| conditions.iter().find(|condition| condition.type_ == kind);
        let is_true = |condition: &Condition| condition.status == "True";
        let has = |condition: &Condition, reason: Reason| condition.reason == reason.as_str();

        let (ready, reconciling, stalled) = (find("Ready")?, find("Reconciling")?, find("Stalled")?);
        let moving = find("FullyReplicated").filter(|one| has(one, Reason::Reassigning));

        let (status, cause) = match moving {
            _ if is_true(stalled) || has(stalled, Reason::Paused) => (Verdict::Stopped, stalled),
            // It waits for a promotion, which may never come.
            _ if has(ready, Reason::Standby) => (Verdict::Done, ready),
            _ if is_true(reconciling) => {
                (Verdict::InProgress, if is_true(ready) { reconciling } else { ready })
            }
            _ if has(ready, Reason::Returned) => (Verdict::Done, ready),
            _ if !is_true(ready) => (Verdict::Stopped, ready),
            Some(moving) => (Verdict::InProgress, moving),
            None => (Verdict::Done, reconciling),
        };
        Some(Self { status, reason: cause.reason.clone(), message: cause.message.clone() })
    }

    /// Conditions for an earlier generation say nothing about this one. `field` names the part.
    pub(crate) fn of_part(field: &str, conditions: Option<&Vec<Condition>>, generation: Option<i64>) -> Self {
        let current = conditions.filter(|all| all.iter().all(|one| one.observed_generation == generation));

        current.and_then(|all| Self::of(all)).unwrap_or_else(|| Self {
            status: Verdict::InProgress,
            reason: Reason::Progressing.to_string(),
            message: format!("Waiting for {field}"),
        })
    }

    pub(crate) fn and(self, other: Self) -> Self {
        if other.status > self.status { other } else { self }
    }
}
