//! Elections that the active controller starts by itself: back to preferred leaders, and for partitions without a leader after a setting
//! has changed, such as `unclean.leader.election.enable`.

use super::{Controller, Decision};
use klamm_metadata::{
    Delta, Record,
    decide::{Rules, elect_where_leaderless, rebalance_leaders},
};
use klamm_net::ShutdownSignal;
use klamm_settings::{Settings, keys};
use klamm_world::World;
use std::time::Duration;

/// Runs until `shutdown`. Has no effect while this node is not the active controller.
pub async fn run(world: World, settings: Settings, controller: Controller, shutdown: ShutdownSignal) {
    let seconds = settings.read(keys::LEADER_IMBALANCE_CHECK_INTERVAL_SECONDS).max(1);
    let interval = Duration::from_secs(seconds);
    let mut balance_at = world.clock.now().mono.plus(interval);
    loop {
        tokio::select! {
            biased;
            () = shutdown.wait() => return,
            () = controller.context.settings_changed.notified() => {
                decide(&controller, elect_where_leaderless, "leaders elected for partitions without one").await;
            }
            () = world.clock.sleep_until(balance_at) => {
                balance_at = world.clock.now().mono.plus(interval);
                decide(&controller, rebalance, "preferred leaders elected").await;
            }
        }
    }
}

fn rebalance(rules: Rules<'_>) -> Vec<Record> {
    match rules.layers().read(keys::AUTO_LEADER_REBALANCE_ENABLE) {
        true => rebalance_leaders(rules),
        false => Vec::new(),
    }
}

async fn decide(controller: &Controller, decision: fn(Rules<'_>) -> Vec<Record>, text: &'static str) {
    if !controller.leadership().active {
        return;
    }
    let decided = controller.decide_moves(move |rules| {
        let records = decision(rules);
        let answer = records.len();
        Decision { records, answer }
    });
    if let Ok(count @ 1..) = decided.await {
        tracing::info!(count, "{text}");
    }
}

impl Controller {
    /// Notes that this broker has applied a change of the metadata, which may contain new settings.
    pub fn published(&self, delta: &Delta) {
        if !delta.configs.is_empty() {
            self.context.settings_changed.notify_one();
        }
    }
}
