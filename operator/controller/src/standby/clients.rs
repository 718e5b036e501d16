//! Finds the clients of a primary that have to end before its demotion.

use crate::{connect::workers, context::Context, error::Error};
use klamm_operator_api::{Cluster, ClusterSpec};
use klamm_plan::{cluster::standby::Mirrored, connect::PoolNames};
use klamm_protocol::ErrorCode;
use klamm_sdk::{Cluster as Client, MemberInfo};

/// Returns what an application does, and what the workers do, that is in the way.
pub(super) async fn read(
    context: &Context,
    client: &Client,
    cluster: &Cluster,
    spec: &ClusterSpec,
) -> Result<(Option<String>, Option<String>), Error> {
    let (groups, silent) = client.groups_and_silent_brokers().await?;
    if let Some(broker) = silent.first() {
        return Ok((Some(format!("broker {broker} does not list its groups")), None));
    }

    let copied = Mirrored::all_of(spec);
    let is_elsewhere = |member: &MemberInfo| {
        let mut topics = member.assignment.iter().map(|(topic, _)| topic);
        !member.assignment.is_empty()
            && member.protocol != "streams"
            && !topics.any(|topic| copied.contains(topic))
    };

    let mut worker = running_pod(context, cluster, spec);
    for group in groups.iter().filter(|group| !matches!(group.state.as_str(), "Empty" | "Dead")) {
        let members = match client.describe_group(&group.id).await {
            Err(error) if error.code() == Some(ErrorCode::GroupIdNotFound) => continue,
            description => description?.members,
        };
        if members.iter().all(is_elsewhere) {
            continue;
        }

        let text = format!("the group {} still has members", group.id);
        if !members.iter().all(is_of_connect) {
            return Ok((Some(text), worker));
        }
        worker.get_or_insert(text);
    }
    Ok((None, worker))
}

/// These are the default client ids of workers and of sinks, also of those that the operator does not run.
fn is_of_connect(member: &MemberInfo) -> bool {
    ["connect-", "connector-consumer-"].iter().any(|start| member.client_id.starts_with(start))
}

fn running_pod(context: &Context, cluster: &Cluster, spec: &ClusterSpec) -> Option<String> {
    let tenants = spec.tenants.iter().flatten().map(|tenant| Some(tenant.namespace.clone()));

    [None].into_iter().chain(tenants).find_map(|tenant| {
        let pool = PoolNames { tenant, ..PoolNames::of(cluster) };
        let pod = pool.kinds().into_iter().flat_map(|kind| workers::of_pool(context, &pool, kind)).next()?;
        Some(format!("the worker {}/{} has not ended", pool.home().namespace, pod.name))
    })
}
