//! Seeded changes and faults in each shape. Each run converges or is stalled, and converges once its faults have ended.
//!
//! The operator is killed at random. The fake checks the majority, the budgets and the roles in each round.

use crate::{fake::FakeCluster, pools::ready, shape::Shape};
use klamm_types::BrokerId;
use std::panic::{AssertUnwindSafe, catch_unwind};

type Fault = fn(&mut FakeCluster, BrokerId);

struct Run {
    random: u64,
    fake: FakeCluster,
    shape: Shape,
    brokers: usize,
    /// What has happened, for the message of a failure.
    story: Vec<String>,
}

impl Drop for Run {
    fn drop(&mut self) {
        if std::thread::panicking() {
            eprintln!("{}\nvoters: {:?}", self.story.join("\n"), self.fake.voter_ids());
        }
    }
}

impl Run {
    fn below(&mut self, limit: usize) -> usize {
        crate::cluster_rules::below(&mut self.random, limit)
    }

    fn change(&mut self) {
        match self.below(4) {
            0 => self.brokers = 1 + self.below(5),
            1 => self.fake.annotate("klamm.dev/restart", &self.random.to_string()),
            _ => self.shape.is_separate ^= true,
        }

        self.story.push(format!("change: {} brokers, {:?}", self.brokers, self.shape));
        self.fake.change_spec(self.shape.spec(self.brokers));
    }

    fn cause_fault(&mut self) {
        let pods = Vec::from_iter(self.fake.observed.pods.keys().copied());
        let id = pods[self.below(pods.len())];
        let faults: [(_, Fault); 4] = [
            ("pod", FakeCluster::delete_pod),
            ("volume", FakeCluster::lose_volume),
            ("Kubernetes node", |fake, id| fake.strand(id.0)),
            ("updates of Secrets", |fake, id| fake.stale_mounts.extend([id])),
        ];

        let (lost, cause) = faults[self.below(faults.len())];
        self.story.push(format!("{id} loses its {lost}; the voters are {:?}", self.fake.voter_ids()));
        cause(&mut self.fake, id);
        self.fake.run_round();
    }

    fn reconcile_with_kills(&mut self) {
        for _ in 0..self.below(16) {
            let plan = self.fake.plan();
            let count = self.below(4 * FakeCluster::effects(&plan) + 1);
            self.fake.carry_out(&plan, count);
            self.fake.pass_seconds(1);
        }
    }

    fn run_until(&mut self, goal: &str, is_reached: impl Fn(&FakeCluster) -> bool) {
        for _ in 0..200 {
            self.fake.run_minutes(1, |_| {});
            if is_reached(&self.fake) || self.fake.condition("Reconciling").1 == "Done" {
                return;
            }
        }
        panic!("the Cluster is not {goal}: {:?}", self.fake.condition("Reconciling"));
    }
}

fn is_quorum_lost(fake: &FakeCluster) -> bool {
    fake.observed.quorum_members.is_none()
        && fake.condition("Stalled").2.contains("klamm.dev/accept-data-loss")
}

fn play(start: &FakeCluster, shape: Shape, seed: u64) {
    let story = vec![format!("seed {seed}, {shape:?}")];
    let mut run = Run { random: seed, fake: start.clone(), shape, brokers: 3, story };
    for _ in 0..2 {
        run.change();
        run.reconcile_with_kills();
        run.cause_fault();
        run.reconcile_with_kills();
    }

    run.run_until("done or stalled", |fake| fake.condition("Stalled").0 == "True");
    let has_fault = !run.fake.unschedulable.is_empty() || !run.fake.stale_mounts.is_empty();
    let stalled = run.fake.condition("Stalled");
    assert!(
        has_fault || stalled.0 == "False" || is_quorum_lost(&run.fake),
        "stalled without a fault: {stalled:?}"
    );

    run.fake.unschedulable.clear();
    run.fake.stale_mounts.clear();
    run.run_until("done", is_quorum_lost);
    if is_quorum_lost(&run.fake) {
        return;
    }
    assert_ne!(stalled.1, "QuorumLost", "a majority had its volumes: {stalled:?}");

    let voters = run.fake.voter_ids();
    let expected = if run.shape.is_separate { 3 } else { (run.brokers - 1) | 1 };
    assert_eq!(voters.len(), expected);
    assert!(voters.iter().all(|id| (*id >= 10) == run.shape.is_separate));
}

/// `KLAMM_SEEDS` gives more seeds for each shape than CI has.
#[test]
#[expect(clippy::disallowed_methods, reason = "a developer asks for more seeds in the environment")]
fn each_run_converges_or_is_stalled() {
    let count = std::env::var("KLAMM_SEEDS").map_or(klamm_sweep::scaled(8), |count| count.parse().unwrap());

    let mut failed = vec![];
    for (first, shape) in (0..).step_by(10_000).zip(Shape::ALL) {
        let start = ready(shape.spec(3));
        let fails = |seed: &u64| catch_unwind(AssertUnwindSafe(|| play(&start, shape, *seed))).is_err();
        failed.extend((first..first + count).filter(fails));
    }
    assert!(failed.is_empty(), "these seeds fail: {failed:?}");
}

#[test]
#[should_panic(expected = "the Cluster is not done or stalled")]
fn seeded_bug_the_operator_forgets_its_waits() {
    let mut start = ready(Shape::SIMPLE.spec(3));
    start.bug = Some(|observed| observed.cluster.status.as_mut().unwrap().waits = None);

    (0..20).for_each(|seed| play(&start, Shape::SIMPLE, seed));
}
