//! The part of a plan that goes on after Kubernetes has refused another part.

use super::{CertificateStep, ExtraPodStep, Operation, Step};
use crate::Kind;

/// What Kubernetes has refused of one plan so far.
#[derive(Debug, Default)]
pub struct Refused {
    /// The ConfigMap, which stores the accepted spec and the files of new pods.
    config: bool,
    policy: bool,
    service: bool,
    /// A step on which later ones may rely, as a deletion of a pod relies on its ticket.
    step: bool,
}

impl Refused {
    pub fn add_object(&mut self, kind: Kind) {
        self.config |= kind == Kind::ConfigMap;
        self.policy |= kind == Kind::NetworkPolicy;
        self.service |= kind == Kind::Service;
    }

    pub fn add_step(&mut self, step: &Step) {
        self.step |= !step.is_independent();
    }

    /// The NetworkPolicy and the Services decide who reaches a port. Nothing may open one before they are in place.
    #[must_use]
    pub fn permits_object(&self, kind: Kind) -> bool {
        match kind {
            Kind::StatefulSet => !self.config && !self.policy && !self.service,
            Kind::Service | Kind::TlsRoute => !self.config && !self.policy,
            _ => !self.config,
        }
    }

    /// A plan's steps rely on the observed objects, not on those that it applies. So most go on.
    #[must_use]
    pub fn permits_step(&self, step: &Step) -> bool {
        let has_successor =
            !matches!(step, Step::DeleteStatefulSet { .. }) || self.permits_object(Kind::StatefulSet);
        has_successor && (!self.step || step.is_independent()) && (!self.config || keeps_running(step))
    }
}

/// Returns true for the steps that keep the running brokers alive, and that are right for the stored spec too.
fn keeps_running(step: &Step) -> bool {
    match step {
        Step::Certificate(step) => {
            matches!(step, CertificateStep::IssueForListener { .. } | CertificateStep::RefreshPod { .. })
        }
        Step::Operate(_, operation) => matches!(operation, Operation::ReleaseTicket(_)),
        Step::ExtraPod(step) => matches!(step, ExtraPodStep::Create { .. }),
        Step::Format { is_voter, .. } => !is_voter,
        Step::AddVoter { .. } | Step::MarkClaim { .. } | Step::RecordVoters { .. } => true,
        _ => false,
    }
}

impl Step {
    /// Returns true if the step relies on no other step of its plan, and no other relies on it.
    pub(super) fn is_independent(&self) -> bool {
        matches!(
            self,
            Self::Configure(_)
                | Self::DeleteBudget { .. }
                | Self::DeleteRoute { .. }
                | Self::DeleteService { .. }
                | Self::ExtraPod(_)
                | Self::RecordVoters { .. }
                | Self::Operate(_, Operation::ReleaseTicket(_))
        )
    }
}
