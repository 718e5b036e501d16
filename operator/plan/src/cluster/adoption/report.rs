//! The status and the requeue time of an adoption.

use crate::{
    ConditionState, Conditions, Reason, Refusal,
    cluster::{
        Observed, Plan, ValidatedCluster, Wait,
        status::{
            deadline::{Activity, Deadlines},
            requeue,
        },
    },
};
use klamm_operator_api::{AdoptionPhase as Phase, ClusterStatus};

pub(super) enum Report {
    /// Klamm does not run, and a user has to act.
    Blocked(Refusal),
    /// Klamm does not run, and the adoption waits for this event.
    Waiting(Phase, String),
    /// Strimzi has the cluster back. It lacks the changes of these settings.
    Returned(Vec<String>),
    /// The ordinary plan runs the Cluster and decides its conditions.
    Running { phase: Phase, awaits_finish: bool },
}

/// Returns the status that the Cluster has after the plan.
pub(super) fn status_after(plan: &Plan, observed: &Observed) -> ClusterStatus {
    plan.status.clone().or_else(|| observed.cluster.status.clone()).unwrap_or_default()
}

fn condition(status: &ClusterStatus, kind: &str) -> Option<ConditionState> {
    ConditionState::find(status.conditions.as_ref(), kind).filter(|state| state.is_true)
}

/// Returns the error that an ordinary plan has found.
pub(super) fn error(status: &ClusterStatus) -> Option<Refusal> {
    condition(status, "Stalled").map(|stalled| Refusal::new(Reason::AdoptionBlocked, stalled.message))
}

/// Returns true if Klamm serves clients, or has done so in this trial.
pub(super) fn has_started(status: &ClusterStatus) -> bool {
    condition(status, "Ready").is_some() || status.adoption == Some(Phase::Trial)
}

impl Report {
    pub(super) fn add_to(self, mut plan: Plan, cluster: &ValidatedCluster, observed: &Observed) -> Plan {
        // The operator does not watch Strimzi's objects.
        let has_writes = !plan.apply.is_empty() || !plan.steps.is_empty();
        plan.requeue_millis = match &self {
            _ if has_writes => requeue::EFFECT_MILLIS,
            Self::Blocked(_) => requeue::back_off(observed, requeue::STALLED_MILLIS),
            Self::Waiting(..) => requeue::back_off(observed, requeue::STARTING_MILLIS),
            Self::Returned(_) => requeue::REST_MILLIS,
            Self::Running { .. } => plan.requeue_millis,
        };

        let status = self.status(status_after(&plan, observed), cluster, observed);
        plan.status = Some(status).filter(|status| observed.cluster.status.as_ref() != Some(status));
        plan
    }

    /// Returns the event that the adoption itself waits for.
    fn event(&self, status: &ClusterStatus) -> Option<Wait> {
        let is_idle = condition(status, "Reconciling").or_else(|| condition(status, "Stalled")).is_none();
        match self {
            Self::Waiting(_, event) => Some(Wait::Adoption(event.clone())),
            Self::Running { awaits_finish, .. } => (*awaits_finish && is_idle).then_some(Wait::AdoptionEnd),
            Self::Blocked(_) | Self::Returned(_) => None,
        }
    }

    fn status(
        self,
        mut status: ClusterStatus,
        cluster: &ValidatedCluster,
        observed: &Observed,
    ) -> ClusterStatus {
        let waits = self.event(&status).map(|event| (Activity::Adoption, event)).into_iter().collect();
        let deadlines = Deadlines::check(&waits, cluster, observed);
        // The ordinary plan also waits for the pods that the adoption holds back.
        if !waits.is_empty() || !matches!(self, Self::Running { .. }) {
            status.waits = deadlines.records;
        }

        let error = observed.failed.clone().or(deadlines.overdue);
        let (phase, changed) = self.conditions(&status, cluster, error);
        let generation = observed.cluster.metadata.generation;

        // A condition keeps its time if its state is the same as in the stored status.
        let stored = observed.cluster.status.as_ref().and_then(|stored| stored.conditions.as_ref());
        let mut conditions = Conditions::new(stored, generation, observed.now.clone());
        for (kind, state) in changed {
            conditions = conditions.add(kind, state);
        }

        let all = status.conditions.get_or_insert_default();
        for new in conditions.into_vec() {
            match all.iter_mut().find(|old| old.type_ == new.type_) {
                Some(old) => *old = new,
                None => all.push(new),
            }
        }

        if !matches!(phase, Phase::Trial | Phase::Finished | Phase::Removed) {
            status.summary.get_or_insert_default().rollout = format!("{phase:?}");
        }
        ClusterStatus { adoption: Some(phase), observed_generation: generation, ..status }
    }

    /// Returns the phase, and the conditions that replace those in `status`.
    fn conditions(
        self,
        status: &ClusterStatus,
        cluster: &ValidatedCluster,
        error: Option<Refusal>,
    ) -> (Phase, Vec<(&'static str, ConditionState)>) {
        let no_error = ConditionState::no(Reason::Progressing, "No error");
        let stalled = |refusal: Refusal| {
            let reconciling = ConditionState::no(Reason::Stalled, refusal.message.clone());
            (reconciling, ConditionState::yes(refusal.reason, refusal.message))
        };

        let (phase, ready, (reconciling, stalled)) = match self {
            Self::Blocked(refusal) => (
                Phase::Blocked,
                ConditionState::no(refusal.reason, refusal.message.clone()),
                stalled(refusal),
            ),
            Self::Waiting(phase, event) => {
                let message = format!("Waiting for {event}");
                let progress = (ConditionState::yes(Reason::Adopting, message.clone()), no_error);
                (phase, ConditionState::no(Reason::Adopting, message), error.map_or(progress, stalled))
            }
            Self::Returned(settings) => {
                let settings = match settings.is_empty() {
                    true => String::new(),
                    false => format!(" and of spec.config ({})", settings.join(", ")),
                };
                let message = format!(
                    "Strimzi has the cluster back. Copy the changes of Topics and Users{settings} into its resources, \
                     then remove the pause from the Kafka, and delete this Cluster"
                );
                let done = ConditionState::no(Reason::Done, "The Cluster matches the spec");
                (Phase::Returned, ConditionState::no(Reason::Returned, message), (done, no_error))
            }
            Self::Running { phase, .. } => {
                let Some(event) = self.event(status) else { return (phase, vec![]) };
                let progress = (ConditionState::yes(Reason::Adopting, event.message(cluster)), no_error);
                let (reconciling, stalled) = error.map_or(progress, stalled);
                return (phase, vec![("Reconciling", reconciling), ("Stalled", stalled)]);
            }
        };
        (phase, vec![("Ready", ready), ("Reconciling", reconciling), ("Stalled", stalled)])
    }
}
