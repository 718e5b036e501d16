//! The StatefulSet of a pool. The ordinals of its pods start at `firstId` and are the broker ids.

use super::{
    broker_files,
    config_map::{ACCEPTED_ANNOTATION, annotation},
    metadata, pod_template,
};
use crate::{
    Kind, Resource,
    cluster::{Accepted, Observed, ValidatedCluster, ValidatedPool, ValidatedVolume, storage::volume_size},
};
use klamm_operator_api::OnDelete;
use serde_json::{Value, json};

/// Value of `rollingUpdate.partition` that is above all ordinals. Kubernetes then replaces no pod by itself, and a pod that is lost comes
/// back with its old revision.
const NO_POD: i32 = 10_000;

pub(super) fn build(
    cluster: &ValidatedCluster,
    observed: &Observed,
    pool: &ValidatedPool,
    accepted: &Accepted,
    replacing: bool,
    restart_requests: &[(&str, Option<&String>)],
    file_suffix: &str,
) -> Resource {
    let name = cluster.names.stateful_set(&pool.name);
    let labels = cluster.pool_labels(pool);
    let mut selector = cluster.peer_labels(pool);
    selector.insert("klamm.dev/pool".to_owned(), pool.name.clone());
    let update = match replacing {
        true => json!({ "type": "OnDelete" }),
        false => json!({ "type": "RollingUpdate", "rollingUpdate": { "partition": NO_POD } }),
    };
    let volumes = match pool.storage.on_delete {
        OnDelete::Retain => "Retain",
        OnDelete::Delete => "Delete",
    };
    let template = pod_template::build(cluster, pool, accepted.spread, restart_requests);
    let mut spec = json!({
        "serviceName": cluster.pod_domain(),
        "replicas": pool.nodes_of_set().len(),
        "ordinals": { "start": pool.brokers.first().map_or(0, |id| id.0) },
        "podManagementPolicy": "Parallel",
        "updateStrategy": update,
        "persistentVolumeClaimRetentionPolicy": { "whenDeleted": volumes, "whenScaled": "Retain" },
        "selector": { "matchLabels": selector },
        "template": broker_files::select(template, file_suffix),
    });
    if !pool.storage.is_ephemeral {
        spec["volumeClaimTemplates"] =
            pool.storage.volumes.iter().map(|one| claim(cluster, observed, pool, one)).collect();
    }
    let mut metadata = metadata(cluster, &name, &labels);
    metadata["annotations"][ACCEPTED_ANNOTATION] = annotation(accepted);
    Resource::new(Kind::StatefulSet, name, json!({ "metadata": metadata, "spec": spec }))
}

fn claim(
    cluster: &ValidatedCluster,
    observed: &Observed,
    pool: &ValidatedPool,
    volume: &ValidatedVolume,
) -> Value {
    let mut spec = json!({
        "accessModes": ["ReadWriteOnce"],
        "resources": { "requests": { "storage": volume_size::of_template(cluster, observed, pool, volume) } },
    });
    if let Some(class) = &volume.class {
        spec["storageClassName"] = json!(class);
    }
    // Kubernetes does not allow changes of a claim template, so it only has labels that never change.
    let mut labels = cluster.pool_labels(pool);
    // Argo CD tracks objects by this label. It would delete retained claims, which have no owner, when they are not in Git.
    labels.remove("app.kubernetes.io/instance");
    let mut metadata = json!({ "name": volume.name, "labels": labels });
    // Some provisioners read annotations when they create the volume.
    if !pool.storage.annotations.is_empty() {
        metadata["annotations"] = json!(pool.storage.annotations);
    }
    json!({ "apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": metadata, "spec": spec })
}
