//! The guard for data that is deleted with a resource: a topic with its Topic, and a subject with its Schema.
//!
//! The data is deleted only if all of this holds (`docs/adr/0018-topics-without-finalizers.md`):
//!
//! 1. The object was recorded as its owner, which needs a spec that was not refused.
//! 2. A watch has seen the deletion of the object, and its last spec asked for that of the data.
//! 3. No other object claims the data, from then until the end of a wait.
//! 4. The object has not gone with its definition, its namespace or its Cluster.
//! 5. The data still has the identity that the object knew.
//! 6. For a topic: no client uses it, or the object had consented to that (`topic/usage.rs`).
//!
//! This module decides 2 to 4. The operator reads the facts for 4 to 6 just before it deletes. Where it may not read
//! one, the data stays.

use k8s_openapi::{apimachinery::pkg::apis::meta::v1::Time, jiff::Timestamp};

/// Seconds between the deletion of an object and that of its data. If the Cluster is deleted in this time, its volumes
/// keep the data. GitOps tools delete the two objects with a pause between them.
pub const DELETE_AFTER_SECONDS: i64 = 120;

/// Each deletion of another object of the kind starts the wait again, up to this total. Kubernetes needs many minutes
/// for thousands.
const DELETE_AFTER_SECONDS_MAX: i64 = 1800;

/// The operator records a deletion within this time.
pub(crate) const NOTICE_SECONDS_MAX: i64 = 60;

/// The knowledge about the deletion of an owner.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Evidence<'a> {
    /// The object has vanished while no watch ran. Its last spec may have had `onDelete: Retain`.
    Unseen,
    /// Its last spec keeps the data, or another object claims it.
    Kept,
    /// Its last spec asks for the deletion.
    Requested,
    /// The request was recorded at this time.
    Scheduled(&'a Time),
}

/// Reaction to data whose owner was deleted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OrphanStep {
    /// Keeps the data and removes the record of its owner.
    Release,
    /// Records the deletion of the owner.
    Schedule,
    /// Deletes the data.
    Delete,
    /// Waits until the data can be deleted.
    Wait,
}

/// `latest` is the time of the last deletion of an owner of this kind in the Cluster.
#[must_use]
pub fn next_step(evidence: Evidence<'_>, latest: &Time, now: &Time) -> OrphanStep {
    match evidence {
        Evidence::Unseen | Evidence::Kept => OrphanStep::Release,
        Evidence::Requested => OrphanStep::Schedule,
        Evidence::Scheduled(time) if due_time(time, latest) <= *now => OrphanStep::Delete,
        Evidence::Scheduled(_) => OrphanStep::Wait,
    }
}

/// Returns the end of the wait, in whole seconds, for a deletion that was noticed at `time`.
#[must_use]
pub fn due_time(time: &Time, latest: &Time) -> Time {
    let second =
        (latest.0.as_second() + DELETE_AFTER_SECONDS).min(time.0.as_second() + DELETE_AFTER_SECONDS_MAX);
    Time(Timestamp::from_second(second).unwrap_or(Timestamp::MAX))
}

/// What the operator has read of a CRD or a namespace. Kubernetes deletes all objects with either of them, but nobody
/// has then asked to delete their data.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Container {
    Exists { created: Option<Time> },
    Deleted,
    Forbidden,
}

/// The reason why the deletion of an object does not prove that somebody wants to delete its data.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Doubt {
    Unseen,
    WithDefinition,
    DefinitionUnknown,
    WithNamespace,
    NamespaceUnknown,
    Promoted,
}

impl Doubt {
    #[must_use]
    pub fn describe(self, kind: &str) -> String {
        match self {
            Self::Unseen => format!("its {kind} was deleted while no operator watched"),
            Self::Promoted => "the standby was promoted before its source had deleted it".to_owned(),
            Self::WithDefinition => format!("its {kind} was deleted together with the CRD"),
            Self::DefinitionUnknown => format!(
                "its {kind} may have been deleted with the CRD: the operator's watch was interrupted, and it may not \
                 read the CRD"
            ),
            Self::WithNamespace => format!("its {kind} was deleted together with its namespace"),
            // Kubernetes deletes the operator's Role with the namespace, and then answers 403 instead of 404.
            Self::NamespaceUnknown => format!(
                "the namespace of its {kind} was deleted too, or the operator has lost its Role in that namespace"
            ),
        }
    }
}

/// `is_witnessed` is true if the watch that reported the deletion still runs, which it would not after the deletion of
/// its CRD. `noticed` is the time in the record of the deletion.
#[must_use]
pub fn doubt(
    definition: &Container,
    namespace: &Container,
    is_witnessed: bool,
    noticed: &Time,
) -> Option<Doubt> {
    let is_new = |created: &Time| created.0.as_second() > noticed.0.as_second() - NOTICE_SECONDS_MAX;

    match (definition, namespace) {
        (Container::Deleted, _) => Some(Doubt::WithDefinition),
        (_, Container::Deleted) => Some(Doubt::WithNamespace),
        (_, Container::Forbidden) => Some(Doubt::NamespaceUnknown),
        (_, Container::Exists { created: Some(created) }) if created > noticed => Some(Doubt::WithNamespace),
        _ if is_witnessed => None,
        (Container::Forbidden, _) => Some(Doubt::DefinitionUnknown),
        (Container::Exists { created }, _) => {
            created.as_ref().is_some_and(is_new).then_some(Doubt::WithDefinition)
        }
    }
}
