//! The pods that the operator creates itself. Unlike those of a StatefulSet, they do not come back on their own.

use super::FakeCluster;
use klamm_plan::cluster::{ExtraPodStep, ObservedExtraPod};
use klamm_types::BrokerId;

fn id_of(pod: &str) -> BrokerId {
    BrokerId(pod.rsplit('-').next().unwrap().parse().unwrap())
}

impl FakeCluster {
    pub(super) fn extra_pod_step(&mut self, step: &ExtraPodStep) {
        match step {
            ExtraPodStep::Create { set, broker, revision } => {
                assert!(self.has_file(*broker), "a pod starts before its file exists");
                let update = self.observed.stateful_sets[set].update_revision.clone();
                let (_, of_kubernetes, _) = self.revisions_of(set, &self.sets[set].0.clone(), &update);
                assert_eq!(*revision, of_kubernetes);

                let name = format!("{set}-{broker}");
                self.observed.extra_pods.retain(|pod| pod.name != name);
                self.observed.extra_pods.push(ObservedExtraPod { uid: name.clone(), name, has_ended: false });
            }
            ExtraPodStep::Delete { pod, .. } => self.delete_pod(id_of(pod)),
            ExtraPodStep::SetClaimOwner { uid, is_owner, .. } => self.claim(uid).owned = *is_owner,
        }
    }

    pub(super) fn extra_ids(&self, set: &str) -> Vec<BrokerId> {
        let pods =
            self.observed.extra_pods.iter().filter(|pod| pod.name == format!("{set}-{}", id_of(&pod.name)));
        pods.map(|pod| id_of(&pod.name)).collect()
    }

    pub(super) fn forget_extra_pod(&mut self, id: BrokerId) {
        self.observed.extra_pods.retain(|pod| id_of(&pod.name) != id);
    }
}
