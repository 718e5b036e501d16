//! Keeps `status.standby` of a Cluster. A command can demote any Cluster, so the brokers of each are asked.

mod clients;
mod sites;

use crate::{apply, context::Context, error::Error, managers, observe, workers::Worker};
use k8s_openapi::{apimachinery::pkg::apis::meta::v1::Time, jiff::Timestamp};
use klamm_operator_api::{Cluster, ClusterStatus, StandbyRole, StandbyStatus};
use klamm_plan::{
    cluster::{Names, is_adopting, standby},
    topic::ClusterState,
};
use klamm_private::DescribeStandby;
use kube::Resource;
use std::time::Duration;
use tracing::warn;

/// Topics and workers follow a promotion within this time.
const CHECK_EVERY: Duration = Duration::from_secs(5);

#[derive(Default)]
pub(crate) struct StandbyWorker {
    is_failing: bool,
}

impl Worker for StandbyWorker {
    async fn reconcile(&mut self, context: &Context, names: &Names) -> Option<Duration> {
        let cluster = observe::cluster_of_topics(context, names)?;
        if !observe::is_in_charge(context, names) {
            return Some(CHECK_EVERY);
        }

        let outcome = refresh(context, names, &cluster).await;
        if let Err(error) = &outcome
            && !self.is_failing
            && standby::may_change_role(&cluster)
        {
            warn!(namespace = names.namespace, cluster = names.cluster, %error, "cannot update status.standby");
        }
        self.is_failing = outcome.is_err();
        Some(outcome.unwrap_or(CHECK_EVERY))
    }
}

/// Returns the time until the next call.
async fn refresh(context: &Context, names: &Names, cluster: &Cluster) -> Result<Duration, Error> {
    let outcome = ask_brokers(context, names, cluster).await;
    let (report, round) = match &outcome {
        Ok(Some((report, round))) => (Some(report), round.as_ref()),
        _ => (None, None),
    };

    let previous = cluster.status.as_ref().and_then(|status| status.standby.as_ref());
    let next = standby::status(cluster, report, round.map(|round| &round.state), Time(Timestamp::now()));
    if next.as_ref() != previous {
        announce(context, cluster, previous, next.as_ref()).await;

        let (status, clusters) =
            (ClusterStatus { standby: next, ..ClusterStatus::default() }, &context.caches.clusters);
        apply::write_status_with_manager(context, managers::STANDBY, clusters, cluster, &status).await?;
    }

    let pause = round.map_or(CHECK_EVERY, |round| round.pause);
    outcome.map(|_| pause)
}

/// Returns `None` while there is no active controller, or if it is of an earlier version.
async fn ask_brokers(
    context: &Context,
    names: &Names,
    cluster: &Cluster,
) -> Result<Option<(standby::Report, Option<sites::Round>)>, Error> {
    // The nodes of an adoption may be Kafka's.
    let accepted = observe::accepted(context, cluster);
    let is_available = matches!(observe::availability(cluster), ClusterState::Available { .. });
    if !is_available || is_adopting(cluster, accepted.as_ref()) {
        return Ok(None);
    }

    let client = observe::admin(context, names).await?.concurrent_client();
    let Ok(report) = client.call(None, &DescribeStandby).await? else { return Ok(None) };
    let spec = accepted.map(|accepted| accepted.spec).unwrap_or_default();

    let has_sites = cluster.spec.sites.is_some() || spec.sites.is_some() || standby::has_sites(cluster);
    let round = match has_sites {
        true => Some(sites::round(context, &client, cluster, &spec, &report).await?),
        false => None,
    };
    Ok(Some((report, round)))
}

/// It comes before the status, so that no restart of the operator loses the Event.
async fn announce(
    context: &Context,
    cluster: &Cluster,
    old: Option<&StandbyStatus>,
    new: Option<&StandbyStatus>,
) {
    let (reason, note) = match (old.map(|old| old.role), new.map(|new| new.role)) {
        (old, new) if old == new => return,
        (None, _) if standby::has_source(&cluster.spec) => return,
        (_, Some(StandbyRole::Standby)) => ("Demoted", "The Cluster is a standby now, and refuses producers"),
        (_, Some(StandbyRole::Promoted)) => ("Promoted", "The Cluster is the primary now, and takes records"),
        _ => return,
    };
    context.announce(&cluster.object_ref(&()), reason, "ChangeRole", note.to_owned()).await;
}
