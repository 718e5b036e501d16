//! One round of a Cluster with `spec.sites`: reads both sites, and carries out the next step of a switchover.

use super::clients;
use crate::{context::Context, error::Error};
use klamm_operator_api::{Cluster, ClusterSpec, annotation};
use klamm_plan::cluster::{
    names, sites,
    standby::Report,
    switchover::{self, Observed, State, Step},
};
use klamm_private::{AwaitPromotion, ChangeStandby, DescribeOtherSite, DescribeSite, Failure, StandbyAction};
use klamm_protocol::ErrorCode;
use klamm_sdk::Cluster as Client;
use std::time::Duration;
use tracing::info;

/// A former primary sees a failover within this time.
const PAUSE: Duration = Duration::from_secs(2);
/// Producers may be waiting.
const URGENT_PAUSE: Duration = Duration::from_millis(250);

pub(super) struct Round {
    pub(super) state: State,
    pub(super) pause: Duration,
}

/// `spec` is the accepted one, so that a refused edit starts nothing.
pub(super) async fn round(
    context: &Context,
    client: &Client,
    cluster: &Cluster,
    spec: &ClusterSpec,
    report: &Report,
) -> Result<Round, Error> {
    let waiting = |event| Round { state: State::waiting(cluster, event), pause: PAUSE };
    let Ok(own) = client.call(None, &DescribeSite).await? else {
        return Ok(waiting("brokers that support spec.sites; set spec.version"));
    };
    let other = client.call(None, &DescribeOtherSite).await?.map_err(describe);

    let mut observed = Observed {
        site: sites::own(spec).map(|site| site.name.clone()).unwrap_or_default(),
        primary: spec.primary.clone().unwrap_or_default(),
        obstacle: switchover::obstacle(cluster, report),
        worker: None,
        own,
        other,
    };
    if !observed.own.is_standby && observed.site != observed.primary && observed.obstacle.is_none() {
        (observed.obstacle, observed.worker) = clients::read(context, client, cluster, spec).await?;
    }

    let switchover::Plan { step, mut state, is_urgent } = switchover::plan(&observed);
    // The note of a paused Cluster takes back its offer.
    if let Some(step) = step.filter(|step| !annotation::is_paused(cluster) || matches!(step, Step::Write(_)))
    {
        match carry_out(client, &observed, &step).await? {
            Answer::Done => {
                info!(namespace = names(cluster).namespace, cluster = names(cluster).cluster, ?step, "sites")
            }
            Answer::Outdated => {}
            Answer::Waits(text) => state.explain(&text),
        }
    }

    if state.is_done() && spec.primary != cluster.spec.primary {
        state = State::waiting(cluster, "the acceptance of spec.primary");
    }
    Ok(Round { state, pause: if is_urgent { URGENT_PAUSE } else { PAUSE } })
}

enum Answer {
    Done,
    /// The role or the note was not the one from which the step was planned.
    Outdated,
    Waits(String),
}

impl From<Result<Vec<String>, Failure>> for Answer {
    fn from(outcome: Result<Vec<String>, Failure>) -> Self {
        match outcome {
            Ok(waits) => waits.into_iter().next().map_or(Self::Done, Self::Waits),
            Err(Failure::Refused(ErrorCode::InvalidUpdateVersion, _)) => Self::Outdated,
            Err(failure) => Self::Waits(describe(failure)),
        }
    }
}

async fn carry_out(client: &Client, observed: &Observed, step: &Step) -> Result<Answer, Error> {
    let condition = Some(observed.own.version().as_str().into());
    let request = |action: StandbyAction| ChangeStandby { condition: condition.clone(), ..action.into() };
    let write = |note: &switchover::Note| ChangeStandby {
        to: Some(note.text().as_str().into()),
        ..request(StandbyAction::Note)
    };

    let (first, change) = match step {
        Step::Write(note) => (Answer::Done, write(note)),
        Step::Grant(note) => (client.call(None, &request(StandbyAction::Demote)).await?.into(), write(note)),
        Step::Demote => (Answer::Done, request(StandbyAction::Demote)),
        Step::Resume => (Answer::Done, request(StandbyAction::Failover)),
        // Each attempt of the promotion itself would be an audit event.
        Step::Promote => {
            let promotion = request(StandbyAction::Promote);
            (client.call(None, &AwaitPromotion(promotion.clone())).await?.into(), promotion)
        }
    };
    Ok(match first {
        Answer::Done => client.call(None, &change).await?.into(),
        other => other,
    })
}

fn describe(failure: Failure) -> String {
    match failure {
        Failure::Refused(code, message) => message.as_deref().unwrap_or(code.message()).to_owned(),
        Failure::Unsupported | Failure::Malformed => "the brokers do not support spec.sites".to_owned(),
    }
}
