//! The plan of a Cluster with `spec.adopt`, which takes over a paused Strimzi cluster on its volumes (ADR 78).
//!
//! The position follows from the observed objects and one [`Mark`], so the operator can stop after any write.
//!
//! 1. Nothing is written while there is an obstacle.
//! 2. Claims, Services, routes and authorities lose their owners. The Cluster gets Strimzi's authorities and all of its
//!    objects except the StatefulSets. Kafka runs on.
//! 3. The mark Trial ends the checks. The StrimziPodSets are emptied, and Kafka's pods end.
//! 4. When the last one is gone, Strimzi's Services lead to Klamm's pods, and the StatefulSets are created.
//! 5. Return deletes the StatefulSets, and undoes the edits when their last pod is gone.
//! 6. Finish sets the mark Finishing, which closes the way back, ends the brokers' trial, and sets the mark Finished.
//!
//! Both operators give a node's pod the same name. So even after a stale observation, Kubernetes lets only one of them
//! mount the node's volumes.

mod edit;
mod hand_over;
mod listeners;
mod node;
mod obstacles;
mod preview;
mod pruning;
mod report;
mod services;
mod settings;
mod spec;
mod strimzi;

pub use edit::Edit;
pub use preview::preview_adoption;
pub(super) use pruning::protection_of_claim;
pub use services::node_host;
pub(super) use services::node_service_prefix;
pub(crate) use spec::STATIC_VOTERS;
pub(super) use spec::{adapt, in_effect};
pub use spec::{is_adopting, with_inherited_services};
pub use strimzi::{CLUSTER_LABEL, KIND_LABEL, STANDALONE_SELECTOR, Strimzi, StrimziKind};

use super::{
    Accepted, Authority, Names, Observed, Plan, Served, Spec, Step, Successor, ValidatedCluster,
    admission::{self, Obstacle},
    plan_served, rollout, served, stalled,
    status::problem::answers,
};
use crate::{Kind, Reason, Refusal};
use klamm_operator_api::{AdoptionPhase as Phase, AdoptionStage, Cluster};
use report::{Report, status_after};

const CLOSED: &str =
    "the rollback window has closed, so Strimzi cannot take the cluster back; set spec.adopt.stage to Finish";

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum AdoptionStep {
    Edit(Edit),
    /// Copies the key and the certificate of Strimzi's cluster CA into the Secret of the Cluster's authority.
    ImportAuthority,
    /// Deletes a pod of Kafka.
    StopKafka {
        pod: String,
        uid: String,
    },
    /// Deletes a StatefulSet with its pods.
    StopKlamm {
        set: String,
        uid: String,
    },
    /// Raises the feature levels to those of a new cluster, and makes the quorum dynamic. It can be repeated.
    EndTrial,
}

/// The decisions that no other object shows. They are on Strimzi's headless Service, which outlives both the Cluster
/// and the Kafka.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Mark {
    Trial,
    Finishing,
    Finished,
}

impl Mark {
    const ANNOTATION: &'static str = "klamm.dev/adoption";

    fn of(strimzi: &Strimzi, names: &Names) -> Option<Self> {
        let text =
            strimzi.find(StrimziKind::SERVICE, &names.strimzi_brokers())?.annotation(Self::ANNOTATION)?;
        [Self::Trial, Self::Finishing, Self::Finished].into_iter().find(|mark| mark.name() == text)
    }

    fn name(self) -> &'static str {
        match self {
            Self::Trial => "trial",
            Self::Finishing => "finishing",
            Self::Finished => "finished",
        }
    }

    fn purpose(self) -> &'static str {
        match self {
            Self::Trial => "opened the rollback window",
            Self::Finishing => "closed the rollback window",
            Self::Finished => "finished the adoption",
        }
    }
}

/// Returns true if the plan needs only the Secret [`Names::strimzi_authority`] of Strimzi's objects.
#[must_use]
pub fn is_strimzi_removed(cluster: &Cluster, accepted: Option<&Accepted>) -> bool {
    let phase = cluster.status.as_ref().and_then(|status| status.adoption);
    phase == Some(Phase::Removed) && spec::is_finished(cluster, accepted, None)
}

pub(super) fn plan(requested: &Observed) -> Plan {
    let accepted = requested.accepted.as_ref();
    let (in_effect, refusal) = in_effect(&requested.cluster, accepted, requested.strimzi.as_ref());
    let mut observed = Observed { cluster: in_effect.into_owned(), ..requested.clone() };

    let Served { cluster, mut refusals } = match served(&observed) {
        Ok(served) => served,
        Err(refusal) => return stalled(Spec::Invalid(&refusal), &observed),
    };
    refusals.extend(refusal);
    if cluster.accepted.spec.adopt.is_none() {
        return plan_served(&cluster, &observed, refusals);
    }

    let nothing = Strimzi::default();
    let strimzi = requested.strimzi.as_ref().unwrap_or(&nothing);
    services::observe(&cluster, strimzi, &mut observed);

    let mark = match spec::is_finished(&requested.cluster, accepted, Some(strimzi)) {
        true => Some(Mark::Finished),
        false => Mark::of(strimzi, &cluster.names),
    };
    let stage = spec::stage(&requested.cluster.spec).unwrap_or_default();
    Adoption { cluster: &cluster, observed: &observed, strimzi, stage, mark, refusals }.plan()
}

struct Adoption<'a> {
    cluster: &'a ValidatedCluster,
    observed: &'a Observed,
    strimzi: &'a Strimzi,
    /// The stage that the user asks for.
    stage: AdoptionStage,
    mark: Option<Mark>,
    refusals: Vec<Refusal>,
}

impl Adoption<'_> {
    fn plan(mut self) -> Plan {
        if self.stage == AdoptionStage::Return {
            match self.obstacle_of_return() {
                None => return self.go_back(),
                Some(text) => self.refusals.insert(0, Refusal::new(Reason::AdoptionBlocked, text)),
            }
        }

        if let Some(refusal) = self.obstacles() {
            return self.report(Plan::default(), Report::Blocked(refusal));
        }

        // The ordinary plan would create an authority that no client trusts.
        let mut first = hand_over::keep(self.cluster, self.strimzi);
        let has_authority = self.observed.certificates.authorities.contains_key(&Authority::Cluster);
        if !has_authority && self.mark != Some(Mark::Finished) && !self.has_klamm() {
            first.push(AdoptionStep::ImportAuthority);
        }
        if !first.is_empty() && !self.has_klamm() {
            let report = Report::Waiting(Phase::Preparing, "the hand-over of claims and CAs".to_owned());
            return self.report(with_steps(Plan::default(), first), report);
        }

        if self.has_begun() { self.take_over(first) } else { self.prepare() }
    }

    /// Returns true if Klamm's pods exist, or would be created.
    fn has_klamm(&self) -> bool {
        !self.observed.stateful_sets.is_empty() || !self.observed.pods.is_empty()
    }

    fn has_begun(&self) -> bool {
        self.mark.is_some() || self.has_klamm()
    }

    /// A Cluster that is created in the middle of a trial is checked too, because its spec may be another one.
    fn obstacles(&self) -> Option<Refusal> {
        let mut found = vec![];
        if !self.has_begun() {
            found = obstacles::of_state(&self.cluster.names, self.strimzi);
            found.extend(self.other_authority());
        }
        if !self.has_begun() || (self.observed.accepted.is_none() && self.mark == Some(Mark::Trial)) {
            found.extend(obstacles::of_spec(self.cluster, self.strimzi));
        }

        let found = found.into_iter().map(|text| Refusal::new(Reason::AdoptionBlocked, text));
        let found = Refusal::join(found)?;
        Refusal::join(self.refusals.iter().cloned().chain([found]))
    }

    /// The authority of an earlier Cluster stays after its deletion. Strimzi may have renewed its own since.
    fn other_authority(&self) -> Option<String> {
        let names = &self.cluster.names;
        let ours = self.observed.certificates.authorities.get(&Authority::Cluster)?;
        let theirs = self.strimzi.find(StrimziKind::SECRET, &names.strimzi_authority())?.certificate()?;

        let is_same = !ours.trusted.is_empty()
            && ours.trusted.values().all(|one| one.split_whitespace().eq(theirs.split_whitespace()));
        (!is_same).then(|| {
            let private = Authority::Cluster.private(names);
            format!("Secret {private} has a different CA than Strimzi's; delete it and {private}-cert")
        })
    }

    fn ordinary_plan(&self) -> Plan {
        plan_served(self.cluster, self.observed, self.refusals.clone())
    }

    /// Kafka stops only when the StatefulSets are all that is missing, and Kubernetes accepts them and their pods in
    /// a dry run.
    fn prepare(&self) -> Plan {
        let ordinary = self.ordinary_plan();
        let only_lacks_sets = ordinary.apply.iter().all(|resource| resource.kind == Kind::StatefulSet)
            && !ordinary.apply.is_empty();
        let refusal = report::error(&status_after(&ordinary, self.observed));

        let mut plan = without_pods(ordinary);
        let pods =
            Vec::from_iter(self.cluster.brokers().map(|(pool, id)| Successor::new(self.cluster, pool, id)));
        let admission = pods.iter().try_for_each(|pod| admission::check(self.observed, Some(pod)));
        if only_lacks_sets && refusal.is_none() {
            plan.successors.push(pods);
        }

        match (refusal, admission) {
            (Some(refusal), _) => self.report(plan, Report::Blocked(refusal)),
            (None, Err(Obstacle::Refused(text))) => {
                let message =
                    format!("Kubernetes would refuse a pod of the Cluster: {text}. {}", admission::REMEDY);
                self.report(plan, Report::Blocked(Refusal::new(Reason::AdoptionBlocked, message)))
            }
            (None, Ok(())) if only_lacks_sets => {
                let begin = hand_over::mark(self.cluster, self.strimzi, Mark::Trial);
                self.report(
                    with_steps(plan, begin),
                    Report::Waiting(Phase::Stopping, "Kafka to stop".to_owned()),
                )
            }
            (None, _) => {
                let event = "the certificates, Services and addresses of the Cluster".to_owned();
                self.report(plan, Report::Waiting(Phase::Preparing, event))
            }
        }
    }

    /// `steps` are safe whatever Strimzi does. Others wait for them, because a plan can edit an object only once: the
    /// observed version is a precondition.
    fn take_over(mut self, mut steps: Vec<AdoptionStep>) -> Plan {
        let kafka_pods = hand_over::kafka_pods(self.cluster, self.strimzi);
        let redirections = hand_over::redirect(self.cluster, self.strimzi);
        let is_free = kafka_pods.is_empty() && redirections.is_empty() && !self.strimzi.is_reconciled();

        if self.strimzi.is_reconciled() {
            // Two operators would undo each other's edits without end.
            let text = obstacles::not_paused(&self.cluster.names);
            self.refusals.insert(0, Refusal::new(Reason::AdoptionBlocked, text));
        } else if steps.is_empty() {
            // Strimzi removes the mark from the Service if it is resumed.
            if self.mark.is_none() {
                steps = hand_over::mark(self.cluster, self.strimzi, Mark::Trial);
            }
            // Kafka's nodes need their names until the last one has ended.
            if steps.is_empty() && kafka_pods.is_empty() {
                steps = redirections;
            }
            steps.extend(hand_over::stop_kafka(self.cluster, self.strimzi));
        }

        // One may have been started since the first check. The error keeps the trial from ending.
        if self.mark <= Some(Mark::Trial) {
            let found = obstacles::of_standalone_operators(&self.cluster.names, self.strimzi);
            self.refusals.extend(found.map(|text| Refusal::new(Reason::AdoptionBlocked, text)));
        }

        let ordinary = self.ordinary_plan();
        if !is_free && !self.has_klamm() {
            let report = match Refusal::join(self.refusals.clone()).filter(|_| self.strimzi.is_reconciled()) {
                Some(refusal) => Report::Blocked(refusal),
                None if kafka_pods.is_empty() => {
                    Report::Waiting(Phase::Stopping, "Strimzi's Services".to_owned())
                }
                None => {
                    Report::Waiting(Phase::Stopping, format!("the end of the pods {}", kafka_pods.join(", ")))
                }
            };
            return self.report(with_steps(without_pods(ordinary), steps), report);
        }

        if is_free && steps.is_empty() {
            steps = self.finish(&ordinary);
        }
        self.report_running(ordinary, steps)
    }

    /// Returns the next steps towards the end of the trial.
    fn finish(&self, ordinary: &Plan) -> Vec<AdoptionStep> {
        let mark = |mark: Mark| hand_over::mark(self.cluster, self.strimzi, mark);
        match self.mark {
            Some(Mark::Trial) if self.stage == AdoptionStage::Finish && self.is_healthy(ordinary) => {
                mark(Mark::Finishing)
            }
            // A request that cannot succeed would hold back the steps that repair the cluster.
            Some(Mark::Finishing) if rollout::are_all_ready(self.cluster, self.observed) => {
                let services = hand_over::release_services(self.cluster, self.strimzi);
                [vec![AdoptionStep::EndTrial], services, mark(Mark::Finished)].concat()
            }
            Some(Mark::Finished) => {
                let published = hand_over::publish_authority(self.cluster, self.observed, self.strimzi);
                [mark(Mark::Finished), hand_over::release_users(self.strimzi), published].concat()
            }
            _ => vec![],
        }
    }

    /// A cluster that does not work needs its way back most.
    fn is_healthy(&self, ordinary: &Plan) -> bool {
        rollout::are_all_ready(self.cluster, self.observed)
            && !rollout::is_rolling(self.cluster, self.observed)
            && self.observed.controller().is_some()
            && answers(self.observed)
                .all(|broker| broker.offline_partitions + broker.under_replicated_partitions == 0)
            && report::error(&status_after(ordinary, self.observed)).is_none()
    }

    fn obstacle_of_return(&self) -> Option<String> {
        if self.mark > Some(Mark::Trial) {
            return Some(CLOSED.to_owned());
        }
        obstacles::of_return(self.cluster, self.strimzi).filter(|_| self.has_begun())
    }

    fn go_back(&self) -> Plan {
        if self.has_klamm() {
            let steps = hand_over::stop_klamm(self.cluster, self.observed);
            let report = Report::Waiting(Phase::Returning, "the end of Klamm's pods".to_owned());
            return self.report(Plan { steps, ..Plan::default() }, report);
        }

        let steps = hand_over::give_back(self.strimzi, &self.cluster.names);
        let report = match steps.is_empty() {
            true => Report::Returned(settings::changed(self.cluster, self.strimzi)),
            false => Report::Waiting(Phase::Returning, "Strimzi's objects to be restored".to_owned()),
        };
        self.report(with_steps(Plan::default(), steps), report)
    }

    fn report_running(&self, ordinary: Plan, steps: Vec<AdoptionStep>) -> Plan {
        let phase = match self.mark {
            Some(Mark::Finished) if steps.is_empty() && self.strimzi.kafka().is_none() => Phase::Removed,
            Some(Mark::Finished) if steps.is_empty() => Phase::Finished,
            Some(Mark::Finished | Mark::Finishing) => Phase::Finishing,
            _ if report::has_started(&status_after(&ordinary, self.observed)) => Phase::Trial,
            _ => Phase::Starting,
        };
        let awaits_finish = self.stage == AdoptionStage::Finish && self.mark != Some(Mark::Finished);
        self.report(with_steps(ordinary, steps), Report::Running { phase, awaits_finish })
    }

    fn report(&self, plan: Plan, report: Report) -> Plan {
        report.add_to(plan, self.cluster, self.observed)
    }
}

fn with_steps(mut plan: Plan, steps: Vec<AdoptionStep>) -> Plan {
    plan.steps.splice(..0, steps.into_iter().map(Step::Adoption));
    plan
}

/// Leaves of an ordinary plan only what may happen beside a running Kafka.
fn without_pods(mut plan: Plan) -> Plan {
    plan.apply.retain(|resource| resource.kind != Kind::StatefulSet);
    plan.steps
        .retain(|step| matches!(step, Step::Adopt { .. } | Step::KeepSecret { .. } | Step::Certificate(_)));
    plan.expansions.clear();
    plan
}
