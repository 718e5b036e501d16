//! What a demoted broker tells the controllers, besides its changes of ISRs.

use super::{Job, questions};
use crate::{mutants, state::Broker};
use futures::future::join_all;
use klamm_protocol::BrokerHeartbeatRequest;
use std::{sync::atomic::Ordering, time::Duration};

/// The active controller keeps a report only in memory, and for a few seconds.
const REPORT_PAUSE: Duration = Duration::from_millis(500);

const FENCE_RESPONSE_MAX: Duration = Duration::from_secs(1);

/// The pause after a controller has confirmed the fencing.
const FENCED_PAUSE: Duration = Duration::from_secs(2);

/// Returns the jobs that are due.
pub(super) fn review(broker: &Broker) -> Vec<Job> {
    let now = broker.node.now();
    let demotions = &broker.demotions;
    let mut jobs = Vec::new();

    if broker.node.settings.is_broker() && demotions.is_demoted(now) && !mutants::LeadOnProbation.active() {
        jobs.push(Job::ReportDemotion);
    }

    if demotions.wants_fence.load(Ordering::Relaxed)
        && demotions.metadata_disk_hangs(now)
        && !mutants::AskOnlyKnownControllerToFence.active()
    {
        jobs.push(Job::RequestFence);
    }
    jobs
}

pub(super) async fn report_demotion(broker: &Broker) {
    questions::report_demotion(broker).await;
    broker.node.world.sleep(REPORT_PAUSE).await;
}

/// A node whose metadata disk hangs learns of no election, so its heartbeats may go to a former controller, often to
/// itself. The successor would wait for a whole session. So this asks all other voters.
pub(super) async fn request_fence(broker: &Broker) {
    let Some(epoch) = broker.session.epoch() else { return };
    let request = BrokerHeartbeatRequest {
        broker_id: broker.node.id.0,
        broker_epoch: epoch.0,
        current_metadata_offset: broker.metadata.image().offset().0,
        want_fence: true,
        ..Default::default()
    };
    let deadline = broker.node.now().plus(questions::time_limit(broker, FENCE_RESPONSE_MAX));

    let voters = broker.other_voters();
    let mut requests = Vec::new();
    for voter in &voters {
        requests.push(voter.ask(broker, &request, deadline));
    }

    let responses = join_all(requests).await;
    if responses.iter().flatten().any(|response| response.error_code == 0 && response.is_fenced) {
        broker.node.world.sleep(FENCED_PAUSE).await;
    }
}
