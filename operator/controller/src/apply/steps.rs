//! Carries out the steps of a Cluster's plan.

use super::{
    balance,
    certificates::{self, CertificateWriter},
    claims, extra_pods, object,
};
use crate::{
    certificates::Pair,
    context::Context,
    control,
    error::{During, Error, is_absent},
    managers::{self, FORMATION},
    observe::{self, ClusterView, broker_address},
};
use k8s_openapi::{
    NamespaceResourceScope,
    api::{
        apps::v1::StatefulSet,
        core::v1::{ObjectReference, PersistentVolumeClaim, Pod, Service},
    },
};
use klamm_plan::{
    Kind,
    cluster::{
        CLUSTER_ID_ANNOTATION, Names, QuorumRecord, RETIRED_ANNOTATION, Step, VOTERS_ANNOTATION,
        ValidatedCluster,
    },
    resources::quorum_record,
};
use klamm_sdk::ConfigResource;
use klamm_types::BrokerId;
use kube::{
    Api, Resource,
    api::{DeleteParams, DynamicObject, Preconditions, PropagationPolicy},
    runtime::events::{Event, EventType},
};
use serde::de::DeserializeOwned;
use serde_json::json;
use std::{collections::BTreeMap, fmt::Debug, time::Duration};
use tokio::time::timeout;
use tracing::info;

/// Time-out of an eviction. kube retries for minutes while the disruption budget refuses it, but the plan must be computed again.
const EVICTION_MAX: Duration = Duration::from_secs(5);

pub(super) async fn carry_out(
    context: &Context,
    view: &ClusterView,
    valid: &ValidatedCluster,
    step: &Step,
) -> Result<(), Error> {
    let cluster = &valid.names.cluster;
    match step {
        Step::Adopt { kind, name, uid } => object::adopt(context, valid, *kind, name, uid).await?,
        Step::Adoption(step) => crate::adoption::carry_out(context, &valid.names, step).await?,
        Step::KeepSecret { name, uid } => object::keep_secret(context, valid, name, uid).await?,
        Step::Balance(step) => {
            balance::carry_out(&observe::admin(context, &valid.names).await?, step).await?
        }
        Step::Configure(changes) => {
            observe::admin(context, &valid.names)
                .await?
                .client()
                .await
                .alter_configs(&ConfigResource::AllBrokers, changes)
                .await?;
        }
        Step::Certificate(step) => CertificateWriter { context, view, valid }.carry_out(step).await?,
        Step::ExtraPod(step) => extra_pods::carry_out(context, valid, step).await?,
        Step::Operate(broker, operation) => {
            let (address, ca, operator) = control_access(view, valid, *broker)?;
            control::operate(&address, &ca, &operator, operation).await?;
        }
        Step::RetireClaim { name, uid } => {
            claims::annotate(context, &valid.names, name, Some(uid), json!({ RETIRED_ANNOTATION: "true" }))
                .await?;
        }
        Step::DeleteService { name, uid } => {
            delete::<Service>(context, valid, name, uid, None, DeleteParams::default()).await?;
        }
        Step::DeleteBudget { name, uid } => {
            object::delete(context, &valid.names, Kind::PodDisruptionBudget, name, uid).await?
        }
        Step::Relocate { pod, pod_uid, claims, .. } => {
            relocate(context, view, valid, pod, pod_uid, claims).await?
        }
        Step::DeleteNetworkPolicy { uid } => {
            object::delete(context, &valid.names, Kind::NetworkPolicy, &valid.names.cluster, uid).await?
        }
        Step::DeleteRoute { name, uid } => {
            object::delete(context, &valid.names, Kind::TlsRoute, name, uid).await?
        }
        Step::RecordQuorum(record) => record_quorum(context, valid, record).await?,
        Step::Format { broker, cluster_id, is_voter } => {
            format(view, valid, *broker, cluster_id, *is_voter).await?;
        }
        Step::AddVoter { broker, directory } => {
            let pool = valid.brokers().find(|(_, id)| id == broker).map(|(pool, _)| pool.name.as_str());
            let host = valid.node_host(pool.unwrap_or_default(), *broker);
            let admin = observe::admin(context, &valid.names).await?;
            admin.add_voter(*broker, directory, &host).await?;
        }
        Step::RemoveVoter { broker, directory } => {
            observe::admin(context, &valid.names).await?.remove_voter(*broker, directory).await?;
        }
        Step::MarkClaim { broker, cluster_id } => {
            mark_claim(context, view, valid, *broker, cluster_id).await?
        }
        Step::AnnotateClaim { name, uid, changes } => {
            claims::annotate(context, &valid.names, name, Some(uid), json!(changes)).await?;
        }
        Step::RecordVoters { claim, uid, voters } => {
            claims::annotate(context, &valid.names, claim, Some(uid), json!({ VOTERS_ANNOTATION: voters }))
                .await?;
        }
        Step::DeletePod { broker, pod, uid, resource_version, evict, reason, impact } => {
            let impact = impact.as_ref().map(|impact| format!("; {impact}")).unwrap_or_default();
            let note = format!("Restarting {}: {reason}{impact}", valid.node_name(*broker));
            publish_event(context, view, pod_reference(&valid.names, pod, uid), "RestartingBroker", note)
                .await?;
            match evict {
                true => evict_pod(context, valid, pod, uid).await?,
                false => delete_pod(context, valid, pod, uid, resource_version).await?,
            }
            read_pod(context, valid, pod).await?;
        }
        Step::DeleteStatefulSet { name, uid } => {
            let orphan = DeleteParams {
                propagation_policy: Some(PropagationPolicy::Orphan),
                ..DeleteParams::default()
            };
            delete::<StatefulSet>(context, valid, name, uid, None, orphan).await?;
        }
        Step::DeleteClaim { name, uid, resource_version } => {
            delete_claim(context, valid, name, uid, Some(resource_version.clone())).await?;
        }
        Step::ReplaceVolume { broker, node, claims, pod, pod_uid } => {
            let note = format!("Replacing the volume of broker {broker}: it blocks the drain of node {node}");
            publish_event(context, view, pod_reference(&valid.names, pod, pod_uid), "ReplacingVolume", note)
                .await?;
            for (claim, uid) in claims {
                delete_claim(context, valid, claim, uid, None).await?;
            }
            // The pod must end even if it has got a node by now, because it cannot mount a deleted claim.
            delete::<Pod>(context, valid, pod, pod_uid, None, DeleteParams::default()).await?;
        }
    }
    info!(namespace = valid.names.namespace, cluster, "{}", describe(step));
    Ok(())
}

fn describe(step: &Step) -> String {
    match step {
        Step::Adopt { kind, name, .. } => format!("adopted {kind:?} {name}"),
        Step::Adoption(step) => crate::adoption::describe(step),
        Step::KeepSecret { name, .. } => format!("detached Secret {name}, which stays with the volumes"),
        Step::Balance(step) => format!("carried out {step:?}"),
        Step::Configure(changes) => format!("changed the dynamic settings {:?}", changes.keys()),
        Step::Certificate(step) => certificates::describe(step),
        Step::ExtraPod(step) => extra_pods::describe(step),
        Step::Operate(broker, operation) => format!("broker {broker} carried out {operation:?}"),
        Step::RetireClaim { name, .. } => format!("retired volume claim {name}"),
        Step::DeleteBudget { name, .. } => format!("deleted PodDisruptionBudget {name}"),
        Step::Relocate { pod, claims, .. } => {
            format!("evicted pod {pod} to restore the spread, and deleted the claims {:?}", claims.keys())
        }
        Step::DeleteNetworkPolicy { .. } => "deleted the NetworkPolicy".to_owned(),
        Step::DeleteRoute { name, .. } => format!("deleted TLSRoute {name}"),
        Step::DeleteService { name, .. } => format!("deleted Service {name}"),
        Step::RecordQuorum(record) => format!("created the quorum record of cluster {}", record.cluster_id),
        Step::Format { broker, cluster_id, .. } => {
            format!("formatted the volume of broker {broker} with cluster id {cluster_id}")
        }
        Step::AddVoter { broker, .. } => format!("added broker {broker} to the voters"),
        Step::RemoveVoter { broker, directory } => {
            format!("removed broker {broker} with log directory {directory} from the voters")
        }
        Step::MarkClaim { broker, .. } => format!("annotated the volume claim of broker {broker}"),
        Step::RecordVoters { claim, .. } => format!("recorded the voters on volume claim {claim}"),
        Step::DeletePod { pod, reason, .. } => format!("deleted pod {pod}: {reason}"),
        Step::DeleteStatefulSet { name, .. } => {
            format!("deleted StatefulSet {name} without its pods")
        }
        Step::AnnotateClaim { name, .. } => format!("changed the annotations of volume claim {name}"),
        Step::DeleteClaim { name, .. } => format!("deleted volume claim {name}"),
        Step::ReplaceVolume { claims, .. } => {
            format!(
                "deleted volume claim {}",
                Vec::from_iter(claims.keys().map(String::as_str)).join(" and ")
            )
        }
    }
}

/// Creates the quorum record, which serves as a lock. If another operator has created it, this one reads it in the next reconciliation.
async fn record_quorum(
    context: &Context,
    valid: &ValidatedCluster,
    record: &QuorumRecord,
) -> Result<(), Error> {
    let unreadable = |error: serde_json::Error| Error::Unreadable(format!("quorum record: {error}"));
    let map: DynamicObject = serde_json::from_value(quorum_record(valid, record)).map_err(unreadable)?;
    let maps = object::api(context, &valid.names, Kind::ConfigMap);
    let created = maps.create(&managers::posts(FORMATION), &map).await;
    let created = created.during(|| "create the quorum record".to_owned())?;
    context.caches.add_object(Kind::ConfigMap, created);
    Ok(())
}

async fn format(
    view: &ClusterView,
    valid: &ValidatedCluster,
    broker: BrokerId,
    cluster_id: &str,
    is_voter: bool,
) -> Result<(), Error> {
    let (address, ca, operator) = control_access(view, valid, broker)?;
    control::format(&address, &ca, &operator, cluster_id, is_voter).await
}

/// Returns the address of a broker's control service, the trusted authorities and the operator's certificate.
fn control_access(
    view: &ClusterView,
    valid: &ValidatedCluster,
    broker: BrokerId,
) -> Result<(control::Address, String, Pair), Error> {
    let gone = || Error::Control { broker: broker.0, message: "its pod does not run any more".to_owned() };
    let address =
        view.addresses.get(&broker).and_then(|ip| broker_address(valid, broker, ip)).ok_or_else(gone)?;
    Ok((address, view.authorities.trusted()?, view.authorities.operator_certificate(&valid.names)?))
}

async fn mark_claim(
    context: &Context,
    view: &ClusterView,
    valid: &ValidatedCluster,
    broker: BrokerId,
    cluster_id: &str,
) -> Result<(), Error> {
    let Some((pool, _)) = valid.brokers().find(|(_, id)| *id == broker) else { return Ok(()) };
    for (volume, claim) in view.observed.claims_of(pool, broker) {
        let name = valid.names.claim(&volume.name, &pool.name, broker);
        let mark = json!({ CLUSTER_ID_ANNOTATION: cluster_id });
        claims::annotate(context, &valid.names, &name, Some(&claim.uid), mark).await?;
    }
    Ok(())
}

/// The eviction comes first, because the disruption budget may refuse it, and a deleted claim cannot be taken back.
async fn relocate(
    context: &Context,
    view: &ClusterView,
    valid: &ValidatedCluster,
    pod: &str,
    pod_uid: &str,
    claims: &BTreeMap<String, String>,
) -> Result<(), Error> {
    // Under a policy that protects the claims, each reconciliation would evict the pod in vain.
    for (name, uid) in claims {
        let dry_run = DeleteParams::default().dry_run();
        delete::<PersistentVolumeClaim>(context, valid, name, uid, None, dry_run).await?;
    }

    let volumes = if claims.is_empty() { "" } else { " with new volumes" };
    let note = format!("Moving pod {pod}{volumes}, to restore the spread over nodes and zones");
    publish_event(context, view, pod_reference(&valid.names, pod, pod_uid), "RestoringSpread", note).await?;

    evict_pod(context, valid, pod, pod_uid).await?;
    for (name, uid) in claims {
        delete_claim(context, valid, name, uid, None).await?;
    }
    read_pod(context, valid, pod).await
}

/// Publishes an Event about the Cluster. It also refers to the pod: kube merges Events about the same objects and keeps only the first note.
async fn publish_event(
    context: &Context,
    view: &ClusterView,
    pod: ObjectReference,
    reason: &str,
    note: String,
) -> Result<(), Error> {
    let event = Event {
        type_: EventType::Normal,
        reason: reason.to_owned(),
        note: Some(note),
        action: "DeletePod".to_owned(),
        secondary: Some(pod),
    };
    let reference = view.observed.cluster.object_ref(&());
    context.recorder.publish(&event, &reference).await.during(|| "publish an Event".to_owned())
}

fn pod_reference(names: &Names, pod: &str, uid: &str) -> ObjectReference {
    ObjectReference {
        api_version: Some("v1".to_owned()),
        kind: Some("Pod".to_owned()),
        name: Some(pod.to_owned()),
        namespace: Some(names.namespace.clone()),
        uid: Some(uid.to_owned()),
        ..ObjectReference::default()
    }
}

/// Evicts the pod if the disruption budget allows it. The uid is the only precondition: after an eviction that fails because of the pod's
/// version, the budget would count the pod as disrupted for two minutes.
async fn evict_pod(context: &Context, valid: &ValidatedCluster, name: &str, uid: &str) -> Result<(), Error> {
    let pods: Api<Pod> = Api::namespaced(context.client.clone(), &valid.names.namespace);
    let eviction = json!({
        "apiVersion": "policy/v1",
        "kind": "Eviction",
        "metadata": { "name": name },
        "deleteOptions": { "preconditions": { "uid": uid } },
    });
    let params = managers::posts(managers::CLUSTER);
    let request = pods.create_subresource::<_, serde_json::Value>("eviction", name, &params, &eviction);
    let result = timeout(EVICTION_MAX, request).await;
    match result.unwrap_or_else(|elapsed| Err(kube::Error::Service(elapsed.into()))) {
        Err(error) if is_absent(&error) => Ok(()),
        result => result
            .map(drop)
            .during(|| format!("evict pod {name} (its disruption budget may not allow it now)")),
    }
}

/// Reads a pod that is ending, so that the next reconciliation does not end it again before the watch reports the change.
async fn read_pod(context: &Context, valid: &ValidatedCluster, name: &str) -> Result<(), Error> {
    let pods: Api<Pod> = Api::namespaced(context.client.clone(), &valid.names.namespace);
    let found = pods.get_opt(name).await.during(|| format!("read pod {name}"))?;
    found.into_iter().for_each(|pod| context.caches.pods.add(pod));
    Ok(())
}

/// Deletes the observed pod. The preconditions protect a pod that was replaced or has changed.
async fn delete_pod(
    context: &Context,
    valid: &ValidatedCluster,
    name: &str,
    uid: &str,
    resource_version: &str,
) -> Result<(), Error> {
    let version = Some(resource_version.to_owned());
    delete::<Pod>(context, valid, name, uid, version, DeleteParams::default()).await.map(drop)
}

async fn delete_claim(
    context: &Context,
    valid: &ValidatedCluster,
    name: &str,
    uid: &str,
    version: Option<String>,
) -> Result<(), Error> {
    let ending =
        delete::<PersistentVolumeClaim>(context, valid, name, uid, version, DeleteParams::default()).await?;
    // The next reconciliation would delete the changed claim again if the watch has not reported it yet.
    ending.into_iter().for_each(|claim| context.caches.claims.add(claim));
    Ok(())
}

/// Deletes an object if it still has this uid and, if it is set, this version. Returns the object if Kubernetes deletes it later.
pub(super) async fn delete<K>(
    context: &Context,
    valid: &ValidatedCluster,
    name: &str,
    uid: &str,
    resource_version: Option<String>,
    params: DeleteParams,
) -> Result<Option<K>, Error>
where
    K: Resource<Scope = NamespaceResourceScope, DynamicType = ()> + Clone + DeserializeOwned + Debug,
{
    let objects: Api<K> = Api::namespaced(context.client.clone(), &valid.names.namespace);
    let preconditions = Preconditions { uid: Some(uid.to_owned()), resource_version };
    match objects.delete(name, &DeleteParams { preconditions: Some(preconditions), ..params }).await {
        Err(error) if is_absent(&error) => Ok(None),
        result => Ok(result.during(|| format!("delete {} {name}", K::kind(&())))?.left()),
    }
}
