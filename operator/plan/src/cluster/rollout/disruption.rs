//! Adds up the produce gaps and errors that the brokers report during a rollout. The status has the last counters of each broker, so that
//! the next operator can continue.

use crate::cluster::{
    Observed, ObservedProducers, Progress, Step, ValidatedCluster, status::problem::age_millis,
};
use klamm_operator_api::{Disruption, DisruptionReading, RolloutStatus};
use std::collections::BTreeMap;

/// The measurement ends this long after the rollout, when the producers have reached the last new leaders. A stuck connection
/// attempt delays the Java client for up to `socket.connection.setup.timeout.ms`.
const LAST_READING_MILLIS: u64 = 10_000;

pub(in crate::cluster) fn measure(
    cluster: &ValidatedCluster,
    observed: &Observed,
    steps: &[Step],
    progress: &mut Progress,
) {
    let Some(status) = &observed.cluster.status else { return };
    match (&mut progress.rollout, &status.rollout) {
        (Some(rollout), previous) => {
            rollout.disruption = previous.as_ref().and_then(|previous| previous.disruption.clone());
            // Each write of the status causes a reconciliation, so counters alone must not change it.
            if !steps.is_empty() || previous.as_ref() != Some(rollout) {
                read(rollout, observed, steps, !cluster.rollout_paused || !steps.is_empty());
            }
        }
        (None, Some(previous)) => {
            let finished_at = Some(observed.now.clone());
            let last = RolloutStatus {
                done: previous.total,
                current: None,
                waiting_on: None,
                finished_at,
                ..previous.clone()
            };
            read(progress.last_rollout.insert(last), observed, steps, true);
        }
        (None, None) => {
            progress.last_rollout.clone_from(&status.last_rollout);
            let is_due = |last: &&mut RolloutStatus| {
                is_measuring(last)
                    && last
                        .finished_at
                        .as_ref()
                        .is_some_and(|end| age_millis(observed, end) >= LAST_READING_MILLIS)
            };
            if let Some(last) = progress.last_rollout.as_mut().filter(is_due) {
                read(last, observed, steps, false);
            }
        }
    }
}

pub(in crate::cluster) fn is_measuring(rollout: &RolloutStatus) -> bool {
    rollout.disruption.as_ref().is_some_and(|disruption| disruption.readings.is_some())
}

fn read(rollout: &mut RolloutStatus, observed: &Observed, steps: &[Step], continues: bool) {
    let sum = rollout.disruption.get_or_insert(Disruption { complete: true, ..Disruption::default() });
    let mut readings: BTreeMap<i32, _> =
        sum.readings.take().into_iter().flatten().map(|reading| (reading.id, reading)).collect();
    for id in observed.brokers.keys() {
        let Some(broker) = observed.broker(*id).filter(|broker| broker.serving) else { continue };
        let Some(producers) = &broker.producers else {
            sum.complete = false;
            continue;
        };
        let reading = DisruptionReading {
            id: id.0,
            incarnation: producers.incarnation.clone(),
            gaps: producers.gap_millis.keys().last().copied().unwrap_or(0),
            retriable_errors: producers.retriable_errors,
            fatal_errors: producers.fatal_errors,
            last: steps.iter().any(|step| matches!(step, Step::DeletePod { broker, .. } if broker == id)),
        };
        if let Some(previous) = readings.insert(id.0, reading) {
            add_increase(sum, previous, producers);
        }
    }
    sum.complete &= !steps.iter().any(|step| matches!(step, Step::DeletePod { impact: Some(_), .. }));
    sum.readings = (continues && !readings.is_empty()).then(|| readings.into_values().collect());
}

fn add_increase(sum: &mut Disruption, mut previous: DisruptionReading, now: &ObservedProducers) {
    if previous.incarnation != now.incarnation {
        sum.complete &= previous.last;
        previous = DisruptionReading::default();
    }
    sum.retriable_errors += now.retriable_errors - previous.retriable_errors;
    sum.fatal_errors += now.fatal_errors - previous.fatal_errors;
    let gaps = now.gap_millis.range(previous.gaps + 1..).map(|(_, millis)| *millis);
    sum.longest_produce_gap_millis = gaps.fold(sum.longest_produce_gap_millis, i64::max);
}
