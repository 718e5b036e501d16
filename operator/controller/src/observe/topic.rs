//! Reads the state of a Cluster that its Topics and Users depend on.

use super::Authorities;
use crate::{
    broker_admin::{Admin, ConnectionSettings},
    context::Context,
    error::{During, Error},
};
use k8s_openapi::api::core::v1::Namespace;
use klamm_operator_api::Cluster;
use klamm_plan::{
    Reason,
    cluster::{Names, node_host, port},
    topic::ClusterState,
};
use klamm_types::BrokerId;
use kube::{Api, Client, ResourceExt};
use std::sync::Arc;

/// Returns the Cluster unless it is being deleted.
pub(crate) fn cluster_of_topics(context: &Context, names: &Names) -> Option<Arc<Cluster>> {
    let cluster = context.caches.clusters.get(&names.namespace, &names.cluster)?;
    cluster.metadata.deletion_timestamp.is_none().then_some(cluster)
}

/// Returns the state of the Cluster according to its condition Ready. A Cluster with offline partitions or a full disk is available too: its
/// other topics work, and topics can be deleted.
pub(crate) fn availability(cluster: &Cluster) -> ClusterState {
    let (name, status) = (cluster.name_any(), cluster.status.clone().unwrap_or_default());
    let conditions = status.conditions.unwrap_or_default();
    let accepts_changes = [Reason::PartitionsOffline, Reason::DiskFull].map(Reason::as_str);
    match conditions.iter().find(|condition| condition.type_ == "Ready") {
        Some(ready) if ready.status == "True" || accepts_changes.contains(&ready.reason.as_str()) => {
            let brokers = status.brokers.map_or(0, |brokers| brokers.len());
            ClusterState::Available { brokers: i32::try_from(brokers).unwrap_or(i32::MAX) }
        }
        // The message has no details, because each change of them would write all Topics and Users.
        _ => ClusterState::Unavailable(format!("the Cluster {name} is not ready")),
    }
}

/// Returns the Kafka client of the Cluster.
pub(crate) async fn admin(context: &Context, names: &Names) -> Result<Admin, Error> {
    let absent = || Error::Unreadable(format!("Cluster {} does not exist", names.cluster));
    let cluster = context.caches.clusters.get(&names.namespace, &names.cluster).ok_or_else(absent)?;
    let uid = cluster.uid().unwrap_or_default();
    let authorities = Authorities::read(context, names, &uid).await?;
    let ca = authorities.trusted()?;
    if let Some(admin) = context.admins.existing_client(names, &ca).await {
        return Ok(admin);
    }
    let operator = authorities.operator_certificate(names)?;
    let brokers = cluster.status.as_ref().and_then(|status| status.brokers.as_ref());
    let accepted = super::accepted(context, &cluster);
    let spec = accepted.as_ref().map_or(&cluster.spec, |accepted| &accepted.spec);
    let hosts = brokers.into_iter().flatten().map(|one| node_host(names, spec, &one.pool, BrokerId(one.id)));
    let bootstrap = hosts.map(|host| (host, port::BROKERS.unsigned_abs() as u16)).collect();
    context.admins.open(names, ConnectionSettings { ca, operator, bootstrap }).await
}

/// Returns true if the namespace is being deleted. Returns false if the operator's role does not allow it to read namespaces.
pub(crate) async fn is_ending(client: &Client, namespace: &str) -> Result<bool, Error> {
    match Api::<Namespace>::all(client.clone()).get_opt(namespace).await {
        Err(kube::Error::Api(status)) if status.code == 403 => Ok(false),
        found => {
            let found = found.during(|| format!("read namespace {namespace}"))?;
            Ok(found.is_none_or(|found| found.metadata.deletion_timestamp.is_some()))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn a_cluster_that_lost_partitions_answers() {
        let check = |status: &str, reason: &str| {
            let ready = json!({
                "type": "Ready", "status": status, "reason": reason, "message": "m", "lastTransitionTime": "2026-11-23T00:00:00Z",
            });
            let cluster = json!({
                "apiVersion": "klamm.dev/v1alpha1", "kind": "Cluster", "metadata": {"name": "orders"}, "spec": {},
                "status": {"conditions": [ready]},
            });
            availability(&serde_json::from_value(cluster).unwrap())
        };
        assert_eq!(check("True", "Ready"), ClusterState::Available { brokers: 0 });
        assert_eq!(check("False", "PartitionsOffline"), ClusterState::Available { brokers: 0 });
        assert_eq!(check("False", "DiskFull"), ClusterState::Available { brokers: 0 });
        let away = ClusterState::Unavailable("the Cluster orders is not ready".to_owned());
        assert_eq!(check("False", "NoQuorumLeader"), away);
    }
}
