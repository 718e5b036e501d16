//! Decisions that the active controller starts by itself: the return to preferred leaders, and the steps that follow a
//! change of a broker or of settings (docs/internals/large-brokers.md).

use super::{Controller, Decision, mutants};
use klamm_metadata::{
    Delta, Record,
    decide::{Rules, follow_up, rebalance_leaders},
};
use klamm_net::ShutdownSignal;
use klamm_settings::{Settings, keys};
use klamm_types::BrokerId;
use klamm_world::World;
use std::time::Duration;

/// A demoted broker repeats its report several times within this time.
const DEMOTION_REPORT_LIFETIME: Duration = Duration::from_secs(3);

/// Runs until `shutdown`. Has no effect while this node is not the active controller.
pub async fn run(world: World, settings: Settings, controller: Controller, shutdown: ShutdownSignal) {
    let seconds = settings.read(keys::LEADER_IMBALANCE_CHECK_INTERVAL_SECONDS).max(1);
    let interval = Duration::from_secs(seconds);
    let balancing = async {
        loop {
            world.sleep(interval).await;
            elect_preferred_leaders(&controller).await;
        }
    };

    // side by side, so that no step waits for a hand-over
    tokio::select! {
        biased;
        () = shutdown.wait() => {}
        () = take_steps(&controller) => {}
        () = balancing => {}
    }
}

async fn take_steps(controller: &Controller) {
    let mut has_followed = false;
    loop {
        let seen = controller.leadership();
        has_followed |= seen.leader.is_some_and(|leader| leader != controller.context.me);

        if seen.active && !(has_followed && mutants::AbandonInheritedSteps.active()) {
            // each step waits for the commit of the one before
            while let Ok(count @ 1..) = controller.decide_by_rules(|rules| counted(follow_up(rules))).await {
                tracing::info!(count, "leaders and ISRs were updated after a change of brokers or settings");
            }
        }

        tokio::select! {
            biased;
            () = controller.context.needs_follow_up.notified() => {}
            _ = controller.leadership_changed(&seen) => {}
        }
    }
}

fn counted(records: Vec<Record>) -> Decision<usize> {
    Decision { answer: records.len(), records }
}

fn rebalance(rules: Rules<'_>, demoted: &[BrokerId]) -> Vec<Record> {
    match rules.layers().read(keys::AUTO_LEADER_REBALANCE_ENABLE) {
        true => rebalance_leaders(rules, demoted),
        false => Vec::new(),
    }
}

async fn elect_preferred_leaders(controller: &Controller) {
    let demoted = controller.demoted_brokers();
    if controller.leadership().active
        && let Ok(count @ 1..) =
            controller.decide_moves(move |rules| counted(rebalance(rules, &demoted))).await
    {
        tracing::info!(count, "preferred leaders elected");
    }
}

impl Controller {
    /// Keeps leaderships from returning to a broker automatically, for a few seconds (`docs/internals/demotion.md`).
    pub fn note_demoted(&self, id: BrokerId) {
        let sessions = &self.context.broker_sessions;
        if sessions.image().broker(id).is_some() {
            self.context.demoted.lock().insert(id, sessions.now());
        }
    }

    fn demoted_brokers(&self) -> Vec<BrokerId> {
        let now = self.context.broker_sessions.now();
        let mut demoted = self.context.demoted.lock();

        demoted.retain(|_, reported| now.since(*reported) < DEMOTION_REPORT_LIFETIME);
        demoted.keys().copied().collect()
    }

    /// Notes that this broker has applied a change of the metadata, which may contain new settings or registrations.
    pub fn published(&self, delta: &Delta) {
        if !delta.configs.is_empty() || !delta.brokers.is_empty() {
            self.context.needs_follow_up.notify_one();
        }
    }
}
