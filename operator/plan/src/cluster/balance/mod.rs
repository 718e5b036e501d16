//! Moves partitions away from leaving brokers, and between all brokers with `balance.mode: Auto` or on request.
//!
//! Each batch of moves is computed from the observed assignment. The status lists a topic before the topic gets a throttle, so the next
//! operator can remove the throttle.

mod adaptive_rate;
mod log_dirs;
pub(super) mod moves;
mod request;

pub use log_dirs::{LogMove, ObservedLogDir};
pub use moves::{ObservedPlacement, PartitionPlacement};
pub use request::RebalanceRequest;

use super::{
    Observed, Outcome, Step, ValidatedCluster, Wait, removal,
    rollout::{are_all_ready, is_ready},
};
use klamm_balance::{Broker, Goal};
use klamm_operator_api::{BalanceMode, BalanceStatus, Role};
use klamm_types::{BrokerId, PartitionIndex};
use moves::{Move, added};
use std::collections::{BTreeMap, BTreeSet};

const BATCH_MOVES_MAX: usize = 50;
/// A batch is about this long, because restarts wait for its end.
const BATCH_SECONDS: u64 = 60;

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum BalanceStep {
    /// Sets or removes the default `follower.replication.throttled.rate`.
    SetRate(Option<i64>),
    /// Sets or removes `follower.replication.throttled.replicas`.
    Throttle {
        topic: String,
        replicas: Option<String>,
    },
    Move {
        topic: String,
        targets: BTreeMap<PartitionIndex, Vec<BrokerId>>,
        /// False lets the move fail if somebody has changed the replication factor in the meantime.
        removes_replicas: bool,
    },
    MoveLog(LogMove),
}

#[must_use]
pub fn needs_placement(cluster: &ValidatedCluster, observed: &Observed) -> bool {
    goal(cluster, observed) != Goal::Drain
        || !removal::draining(cluster, observed).is_empty()
        || has_throttles(observed)
}

/// Returns true if moves of the operator may be running.
pub(super) fn has_throttles(observed: &Observed) -> bool {
    previous(observed).is_some_and(|status| !status.throttled_topics.is_empty())
}

pub(super) fn previous(observed: &Observed) -> Option<&BalanceStatus> {
    observed.cluster.status.as_ref()?.balance.as_ref()
}

fn fixed_rate(cluster: &ValidatedCluster) -> Option<i64> {
    cluster.accepted.spec.balance.as_ref()?.bytes_per_second
}

pub(super) fn highest_rate(cluster: &ValidatedCluster) -> i64 {
    fixed_rate(cluster).unwrap_or(adaptive_rate::MAX_BYTES_PER_SECOND)
}

pub(super) fn mode(cluster: &ValidatedCluster) -> BalanceMode {
    if cluster.accepted.rebalance.is_open {
        return BalanceMode::Auto;
    }
    cluster.accepted.spec.balance.as_ref().and_then(|balance| balance.mode).unwrap_or(BalanceMode::Off)
}

fn goal(cluster: &ValidatedCluster, observed: &Observed) -> Goal {
    if !removal::draining(cluster, observed).is_empty() {
        Goal::Drain
    } else if mode(cluster) != BalanceMode::Off {
        Goal::Balance
    } else if cluster.accepted.rebalance.is_open_for_racks && are_all_ready(cluster, observed) {
        Goal::Racks
    } else {
        Goal::Drain
    }
}

/// Returns the steps and the new status, and closes a request that is fulfilled.
pub(super) fn phase(
    cluster: &ValidatedCluster,
    observed: &Observed,
    is_rolling: bool,
    request: &mut RebalanceRequest,
) -> (Outcome, Option<BalanceStatus>) {
    let mut outcome = Outcome::default();
    request.watch_racks(cluster, observed);
    if !needs_placement(cluster, observed) {
        return (outcome, None);
    }
    let mut status = previous(observed).cloned().unwrap_or_default();
    let mut adaptive = adaptive_rate::next(status.adaptive_rate.take(), observed);
    let rate = fixed_rate(cluster).unwrap_or(adaptive.bytes_per_second);
    let is_draining = !removal::draining(cluster, observed).is_empty();
    let goal = goal(cluster, observed);
    let may_move = is_draining || goal == Goal::Racks || mode(cluster) == BalanceMode::Auto;
    let steps = match &observed.placement {
        Some(placement) if placement.reassignments == 0 => {
            let moves = if is_rolling { None } else { next_moves(cluster, observed, placement) };
            let is_goal_met = moves.as_ref().is_some_and(Vec::is_empty);
            request.is_open_for_racks &= !is_goal_met || goal == Goal::Drain;
            if moves.is_none() && (is_draining || request.is_open) {
                outcome.wait_for(Wait::ReadyBeforeMoves);
            }
            let moves = moves.unwrap_or_default();
            status.partitions = i32::try_from(moves.len()).unwrap_or(i32::MAX);
            status.moves = moves.iter().take(BATCH_MOVES_MAX).map(describe).collect();
            if is_goal_met && goal == Goal::Balance {
                outcome = even_volumes(placement, may_move, &mut status);
                request.is_open &= outcome.waiting_on.is_some();
            }
            let batch = if may_move { batch(&moves, rate) } else { &[] };
            adaptive.overdue_at =
                adaptive_rate::overdue_at(&observed.now, batch.iter().map(copied_bytes).sum());
            next_steps(batch, rate, &mut status)
        }
        Some(placement) => {
            if may_move {
                outcome.wait_for(Wait::Moves { partitions: placement.reassignments });
            }
            let is_changed = has_throttles(observed) && status.bytes_per_second.replace(rate) != Some(rate);
            Vec::from_iter(is_changed.then_some(BalanceStep::SetRate(Some(rate))))
        }
        None => {
            if is_draining || (may_move && are_all_ready(cluster, observed)) {
                outcome.wait_for(Wait::PlacementReported);
            }
            vec![]
        }
    };
    if !status.throttled_topics.is_empty() {
        outcome.wait_for(Wait::Moves { partitions: usize::try_from(status.partitions).unwrap_or_default() });
        status.adaptive_rate = fixed_rate(cluster).is_none().then_some(adaptive);
    }
    outcome.steps.extend(steps.into_iter().map(Step::Balance));
    (outcome, Some(status).filter(|status| *status != BalanceStatus::default()))
}

/// The last goal, because each move between brokers changes their volumes again.
fn even_volumes(placement: &ObservedPlacement, may_move: bool, status: &mut BalanceStatus) -> Outcome {
    let mut outcome = Outcome::default();
    for (broker, dirs) in &placement.log_dirs {
        let next = log_dirs::next(*broker, dirs);
        status.partitions += i32::from(next.is_some());
        status.moves.extend(next.as_ref().map(ToString::to_string));

        let running = dirs.iter().filter_map(|dir| dir.copied_bytes).max();
        if may_move && (next.is_some() || running.is_some()) {
            let logs = dirs.iter().map(|dir| dir.logs.len()).collect();
            outcome.wait_for(Wait::LogMove { broker: *broker, logs, copied_bytes: running.unwrap_or(0) });
            outcome.steps.extend(next.map(|next| Step::Balance(BalanceStep::MoveLog(next))));
        }
    }
    outcome
}

/// Returns `None` while a remaining broker is down.
fn next_moves<'a>(
    cluster: &ValidatedCluster,
    observed: &Observed,
    placement: &'a ObservedPlacement,
) -> Option<Vec<Move<'a>>> {
    let leaving = removal::draining(cluster, observed);
    let broker = |id| {
        let rack = observed.pods.get(&id).and_then(|pod| pod.rack.clone());
        if leaving.contains(&id) {
            return Some(Broker { id, rack, free_bytes: 0, is_leaving: true });
        }
        let volume = placement.volumes.get(&id).filter(|_| is_ready(observed, id))?;
        Some(Broker { id, rack, free_bytes: moves::usable_bytes(*volume), is_leaving: false })
    };
    let ids: BTreeSet<BrokerId> =
        cluster.with_role(Role::Broker).map(|(_, id)| id).chain(leaving.iter().copied()).collect();
    let brokers: Vec<Broker> = ids.into_iter().map(broker).collect::<Option<_>>()?;
    Some(moves::next(&brokers, &placement.partitions, goal(cluster, observed)))
}

fn copied_bytes(one: &Move<'_>) -> u64 {
    one.0.bytes * added(one).count() as u64
}

/// A batch has at least two moves, because an exchange of replicas has two.
fn batch<'a, 'b>(moves: &'a [Move<'b>], rate: i64) -> &'a [Move<'b>] {
    let mut bytes = 0;
    let fits = |one: &&Move<'_>| {
        bytes += copied_bytes(one);
        bytes / BATCH_SECONDS <= rate.unsigned_abs()
    };
    let count = moves.iter().take(BATCH_MOVES_MAX).take_while(fits).count();
    &moves[..count.max(2).min(moves.len())]
}

/// Removes the throttles of the last batch, and starts `batch` if the status has listed its topics before.
fn next_steps(batch: &[Move<'_>], rate: i64, status: &mut BalanceStatus) -> Vec<BalanceStep> {
    let topics: BTreeSet<String> = batch.iter().map(|(partition, _)| partition.topic.clone()).collect();
    let listed = BTreeSet::from_iter(std::mem::replace(
        &mut status.throttled_topics,
        topics.iter().cloned().collect(),
    ));
    let finished = listed
        .difference(&topics)
        .map(|topic| BalanceStep::Throttle { topic: topic.clone(), replicas: None });
    let mut steps: Vec<_> = finished.collect();
    if !listed.is_empty() && topics.is_subset(&listed) {
        status.bytes_per_second = (!batch.is_empty()).then_some(rate);
        steps.push(BalanceStep::SetRate(status.bytes_per_second));
        steps.extend(topics.into_iter().flat_map(|topic| start(topic, batch)));
    }
    steps
}

fn start(topic: String, batch: &[Move<'_>]) -> [BalanceStep; 2] {
    let moves = || batch.iter().filter(|(partition, _)| partition.topic == topic);
    let new: Vec<_> =
        moves().flat_map(|one| added(one).map(|id| format!("{}:{id}", one.0.index.0))).collect();
    let targets = moves().map(|(partition, target)| (partition.index, target.clone())).collect();
    let removes_replicas = moves().any(|(partition, target)| target.len() < partition.replicas.len());
    [
        BalanceStep::Throttle { topic: topic.clone(), replicas: Some(new.join(",")) },
        BalanceStep::Move { topic, targets, removes_replicas },
    ]
}

fn describe((partition, target): &Move<'_>) -> String {
    let list = |ids: &[BrokerId]| ids.iter().map(ToString::to_string).collect::<Vec<_>>().join(",");
    format!("{}-{}: {} -> {}", partition.topic, partition.index.0, list(&partition.replicas), list(target))
}
