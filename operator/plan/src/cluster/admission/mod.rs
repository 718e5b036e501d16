//! Admission of pods: whether Kubernetes would create the pod that follows a stopped one (docs/internals/rollouts.md).
//!
//! 1. A plan that wants to stop a pod lists its [`Successor`] in [`Plan::successors`](super::Plan::successors).
//! 2. The controller creates each as a dry run, [`judge`]s the answers, and plans again with [`Observed::admissions`].
//! 3. Only a plan that has the answer stops the pod. No answer outlives its reconciliation.

mod quota;
mod usage;

pub use quota::{Replacement, Trial, judge};

use super::{
    Observed, ObservedStatefulSet, ValidatedCluster, ValidatedPool, backup,
    status::problem::{REFUSED_MILLIS, age_millis},
    storage::volumes,
};
use crate::{ConditionState, Reason, resources::template_hash};
use klamm_types::BrokerId;
use std::collections::BTreeMap;

/// Condition that exists while the operator lacks a right for the dry runs.
pub(super) const CONDITION: &str = "AdmissionUnchecked";

pub(super) const REMEDY: &str =
    "Change resources or template of the pool, or the quota, LimitRange or policy that refuses it";

/// The next pod of a node.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Successor {
    /// Name of the StatefulSet.
    pub set: String,
    pub broker: BrokerId,
    /// The ControllerRevision with its template. `None` if the StatefulSet only exists in [`super::Plan::dry_run`].
    pub revision: Option<String>,
    /// The names of the claims that are replaced with the pod.
    pub claims: Vec<String>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Admission {
    Admitted,
    /// With the text of the refusal.
    Refused(String),
    /// The operator lacks a right to find out, and goes on without the answer. With the error of Kubernetes.
    Unchecked(String),
}

/// The reason why a pod must not stop yet.
pub(super) enum Obstacle<'a> {
    NotTried,
    Refused(&'a str),
}

impl Obstacle<'_> {
    /// Completes a sentence with "because".
    pub(super) fn reason(&self) -> String {
        match self {
            Self::NotTried => "its StatefulSet is changing".to_owned(),
            Self::Refused(text) => format!("Kubernetes would refuse its new pod or claim: {text}. {REMEDY}"),
        }
    }
}

impl Successor {
    pub(super) fn new(cluster: &ValidatedCluster, pool: &ValidatedPool, broker: BrokerId) -> Self {
        Self { set: cluster.names.stateful_set(&pool.name), broker, revision: None, claims: vec![] }
    }

    fn with_revision(self, revision: &str) -> Self {
        Self { revision: Some(revision.to_owned()), ..self }
    }

    /// Returns the pod that a rollout creates. It is unknown until Kubernetes has a revision of the pool's template.
    pub(super) fn newest(
        cluster: &ValidatedCluster,
        observed: &Observed,
        pool: &ValidatedPool,
        broker: BrokerId,
    ) -> Option<Self> {
        let set = settled_set(cluster, observed, pool)?;
        (set.template_hash == template_hash(cluster, pool))
            .then(|| Self::new(cluster, pool, broker).with_revision(&set.update_revision))
    }

    /// Returns the pod that Kubernetes creates if the present one is deleted now, together with these claims. It is
    /// unknown while the StatefulSet is replaced, because the templates of the claims change.
    pub(super) fn returning(
        cluster: &ValidatedCluster,
        observed: &Observed,
        pool: &ValidatedPool,
        broker: BrokerId,
        claims: &BTreeMap<String, String>,
    ) -> Option<Self> {
        let set = settled_set(cluster, observed, pool)?;
        let successor = Self { claims: claims.keys().cloned().collect(), ..Self::new(cluster, pool, broker) };

        (!volumes::is_replacing_stateful_set(cluster, observed))
            .then(|| successor.with_revision(set.revision_of_lost_pod()))
    }
}

fn settled_set<'a>(
    cluster: &ValidatedCluster,
    observed: &'a Observed,
    pool: &ValidatedPool,
) -> Option<&'a ObservedStatefulSet> {
    observed.stateful_sets.get(&cluster.names.stateful_set(&pool.name)).filter(|set| set.settled)
}

/// Checks that a pod with this successor may stop.
pub(super) fn check<'a>(observed: &'a Observed, successor: Option<&Successor>) -> Result<(), Obstacle<'a>> {
    match successor.and_then(|successor| observed.admissions.get(successor)) {
        None => Err(Obstacle::NotTried),
        Some(Admission::Refused(text)) => Err(Obstacle::Refused(text)),
        Some(Admission::Admitted | Admission::Unchecked(_)) => Ok(()),
    }
}

/// A pod that does not exist, while its StatefulSet has two revisions that it could get.
pub(super) struct MissingPod {
    pub(super) older: Successor,
    pub(super) newest: Successor,
    /// True if Kubernetes has refused it for longer than a quota counts its predecessor.
    is_overdue: bool,
}

impl MissingPod {
    /// The first pod that is overdue stands for all of its pool, or else the first that is missing.
    pub(super) fn find(
        cluster: &ValidatedCluster,
        observed: &Observed,
        pool: &ValidatedPool,
    ) -> Option<Self> {
        let set = settled_set(cluster, observed, pool)?;
        let is_overdue = |id: &BrokerId| {
            observed.warnings.get(id).is_some_and(|one| age_millis(observed, &one.since) >= REFUSED_MILLIS)
        };

        let mut missing = pool.brokers.iter().filter(|id| !observed.pods.contains_key(id));
        let id = missing.clone().find(|id| is_overdue(id)).or_else(|| missing.next())?;
        let with_revision = |revision: &str| Successor::new(cluster, pool, *id).with_revision(revision);

        // Each pod of a rollout is missing for a moment.
        let is_in_doubt = set.current_revision != set.update_revision && (is_overdue(id) || !set.replacing);
        is_in_doubt.then(|| Self {
            older: with_revision(&set.current_revision),
            newest: with_revision(&set.update_revision),
            is_overdue: is_overdue(id),
        })
    }

    /// Returns true if the pod needs the newest revision, false if it needs the older one, and `None` if nothing shows
    /// that it will not come as it is. It keeps the older one only if that is the one way to bring its broker back.
    pub(super) fn needs_newest(&self, cluster: &ValidatedCluster, observed: &Observed) -> Option<bool> {
        let is_refused =
            |one: &Successor| matches!(observed.admissions.get(one), Some(Admission::Refused(_)));

        if is_refused(&self.older) {
            // Events can be late or lost, so the dry run is enough, unless the user has asked to wait.
            (self.is_overdue || !cluster.rollout_paused).then_some(true)
        } else {
            self.is_overdue.then(|| !is_refused(&self.newest))
        }
    }
}

pub(super) fn condition(observed: &Observed) -> Option<ConditionState> {
    let error = observed.admissions.values().find_map(|admission| match admission {
        Admission::Unchecked(error) => Some(error),
        Admission::Admitted | Admission::Refused(_) => None,
    })?;

    let message = format!(
        "The operator restarts pods without knowing that Kubernetes admits the new ones. Install its current role: \
         {error}"
    );
    Some(ConditionState::yes(Reason::NotPermitted, message))
}

/// Returns a dry run that shows whether the condition still holds.
pub(super) fn recheck(cluster: &ValidatedCluster, observed: &Observed) -> Option<Successor> {
    backup::condition(&observed.cluster, CONDITION)?;

    let (pool, broker) = cluster.brokers().next()?;
    let set = observed.stateful_sets.get(&cluster.names.stateful_set(&pool.name))?;
    let revision = Some(&set.update_revision).filter(|revision| !revision.is_empty())?;
    Some(Successor::new(cluster, pool, broker).with_revision(revision))
}
