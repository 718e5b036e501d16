//! The passing of time, and the invariant of waiting.

use super::FakeCluster;
use klamm_types::BrokerId;

impl FakeCluster {
    pub(crate) fn pass_seconds(&mut self, seconds: u64) {
        self.observed.now.0 += std::time::Duration::from_secs(seconds);

        let members = self.members.voters.iter_mut().chain(&mut self.members.observers);
        members.filter(|one| one.behind_millis > 0).for_each(|one| one.behind_millis += seconds * 1000);
    }

    /// Reconciles once a minute, each time after `disturb`.
    pub(crate) fn run_minutes(&mut self, minutes: u64, mut disturb: impl FnMut(&mut Self)) {
        for _ in 0..minutes {
            self.pass_seconds(60);
            disturb(self);

            let plan = self.plan();
            self.carry_out(&plan, usize::MAX);
        }
    }

    /// Ends a pod whose successor gets no Kubernetes node.
    pub(crate) fn strand(&mut self, id: i32) {
        self.unschedulable.insert(BrokerId(id));
        self.delete_pod(BrokerId(id));
    }

    #[track_caller]
    pub(crate) fn assert_stalled(&self, reason: &str, text: &str) {
        let stalled = self.condition("Stalled");
        assert!(
            stalled.1 == reason && stalled.2.contains(text),
            "{stalled:?}, {:?}",
            self.condition("Reconciling")
        );
    }

    /// Runs after each write of the status, so every test of the plan checks that no change waits without a deadline.
    pub(super) fn check_clock_runs(&self) {
        let (state, _, message) = self.condition("Reconciling");
        let cluster = &self.observed.cluster;
        let is_paused = cluster.spec.rollout.as_ref().is_some_and(|rollout| rollout.pause == Some(true));

        let has_clock = cluster.status.as_ref().unwrap().waits.is_some();
        assert!(state == "False" || has_clock || is_paused, "a wait has no deadline: {message}");
    }
}
