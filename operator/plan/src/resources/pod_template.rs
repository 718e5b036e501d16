//! The pod template of a pool. The pods comply with the restricted Pod Security Standard.

use crate::cluster::{
    Authority, BOOTSTRAP_SERVERS, CONFIG_FOLDER, NODE_IP, NODE_NAME, ValidatedCluster, ValidatedListener,
    ValidatedPool,
    backup::{bucket, standby},
    merge, port, yaml,
};
use serde_json::{Value, json};

/// Pod annotation with the value of [`config_hash`].
pub const CONFIG_ANNOTATION: &str = "klamm.dev/config-hash";
/// Pod annotation with the value of [`template_hash`].
pub const TEMPLATE_ANNOTATION: &str = "klamm.dev/template-hash";
/// Pod annotation that `kubectl rollout restart` sets.
pub const RESTARTED_AT_ANNOTATION: &str = "kubectl.kubernetes.io/restartedAt";

/// User id in the broker's image, and id of the group that owns the volume.
const USER: i64 = 65532;

/// Returns a hash of the pool's settings. A broker with another hash has to be restarted. The settings of the pool's first broker
/// represent those of the others, which only differ in values that depend on the id; an added broker therefore restarts no other.
#[must_use]
pub fn config_hash(pool: &ValidatedPool) -> String {
    let Some(mut settings) = pool.settings.values().next().cloned() else { return String::new() };
    settings.remove(BOOTSTRAP_SERVERS);
    settings.remove(crate::cluster::STATIC_VOTERS);
    crate::hash(&yaml(&settings))
}

/// Returns a hash of the pool's pod template. A pod with another hash has to be replaced. The hash does not depend on
/// [`Accepted::spread`](crate::cluster::Accepted::spread), which only concerns the scheduler.
#[must_use]
pub fn template_hash(cluster: &ValidatedCluster, pool: &ValidatedPool) -> String {
    crate::hash(&plain(cluster, pool).to_string())
}

pub(super) fn build(
    cluster: &ValidatedCluster,
    pool: &ValidatedPool,
    spread: bool,
    restart_requests: &[(&str, Option<&String>)],
) -> Value {
    let mut template = plain(cluster, pool);
    let hash = crate::hash(&template.to_string());
    template["metadata"]["annotations"][TEMPLATE_ANNOTATION] = json!(hash);
    if spread && pool.template["spec"].get("topologySpreadConstraints").is_none() {
        let by_node = &mut template["spec"]["topologySpreadConstraints"][1];
        by_node["whenUnsatisfiable"] = json!("DoNotSchedule");
        by_node["nodeTaintsPolicy"] = json!("Honor"); // nodes that accept no pods do not count as empty
    }
    for (name, value) in restart_requests.iter().filter(|(_, value)| value.is_some()) {
        template["metadata"]["annotations"][name] = json!(value);
    }
    template
}

fn plain(cluster: &ValidatedCluster, pool: &ValidatedPool) -> Value {
    let mut template = json!({
        "metadata": {
            "labels": cluster.pool_labels(pool),
            "annotations": { CONFIG_ANNOTATION: config_hash(pool), "kubectl.kubernetes.io/default-container": "broker" },
        },
        "spec": {
            "automountServiceAccountToken": false,
            "enableServiceLinks": false,
            "terminationGracePeriodSeconds": 300,
            "securityContext": {
                "runAsNonRoot": true,
                "runAsUser": USER,
                "runAsGroup": USER,
                "fsGroup": USER,
                "fsGroupChangePolicy": "OnRootMismatch",
                "seccompProfile": { "type": "RuntimeDefault" },
            },
            "topologySpreadConstraints": [spread(cluster, pool, &cluster.rack_key), spread(cluster, pool, "kubernetes.io/hostname")],
            "containers": [container(cluster, pool)],
            "volumes": volumes(cluster, pool),
        },
    });
    for field in bucket::ALL {
        field.mount(&cluster.accepted.spec, &mut template);
    }
    standby::mount(&cluster.accepted.spec, &mut template);
    merge(&mut template, &pool.template, cluster.assigned_ids);
    template
}

fn container(cluster: &ValidatedCluster, pool: &ValidatedPool) -> Value {
    let port =
        |(name, number): (&str, i32)| json!({ "name": name, "containerPort": number, "protocol": "TCP" });
    let probe = |path: &str, period: i32, failures: i32| {
        json!({
            "httpGet": { "path": path, "port": "http" },
            "periodSeconds": period,
            "timeoutSeconds": 5,
            "failureThreshold": failures,
        })
    };
    json!({
        "name": "broker",
        "image": cluster.image,
        "args": [
            "--config",
            format!("{CONFIG_FOLDER}/broker-$(KLAMM_BROKER_ID).yaml"),
            "--override",
            "broker.rack=$(KLAMM_RACK)",
        ],
        "env": environment(cluster, pool),
        "ports": ports(cluster, pool).into_iter().map(port).collect::<Vec<_>>(),
        "livenessProbe": probe("/livez", 10, 6),
        "readinessProbe": probe("/readyz", 1, 3),
        "resources": pool.resources,
        "securityContext": {
            "allowPrivilegeEscalation": false,
            "readOnlyRootFilesystem": true,
            "runAsNonRoot": true,
            "capabilities": { "drop": ["ALL"] },
        },
        "terminationMessagePolicy": "FallbackToLogsOnError",
        "volumeMounts": mounts(pool),
    })
}

/// The port of the controller listener also tells the plan that a pod can vote.
fn ports<'a>(cluster: &'a ValidatedCluster, pool: &ValidatedPool) -> Vec<(&'a str, i32)> {
    let roles = pool.roles;
    let mut ports = vec![];
    if roles.broker {
        ports.extend(cluster.listeners.iter().map(|listener| (listener.name.as_str(), listener.port)));
    }

    ports.extend(roles.controller.then_some(("controller", port::CONTROLLER)));
    ports.extend(roles.broker.then_some(("brokers", port::BROKERS)));
    ports.extend([("control", port::CONTROL), ("http", port::HTTP)]);
    ports.extend(crate::cluster::registry::port(cluster).filter(|_| roles.broker));
    ports
}

fn mounts(pool: &ValidatedPool) -> Vec<Value> {
    let data =
        pool.storage.volumes.iter().map(|one| json!({ "name": one.name, "mountPath": one.mount_path() }));
    data.chain([json!({ "name": "config", "mountPath": CONFIG_FOLDER, "readOnly": true })]).collect()
}

/// The StatefulSet adds the volumes that have claims.
fn volumes(cluster: &ValidatedCluster, pool: &ValidatedPool) -> Vec<Value> {
    let mut volumes = vec![configuration(cluster)];
    for volume in pool.storage.volumes.iter().filter(|_| pool.storage.is_ephemeral) {
        let limit = if volume.has_default_size { json!({}) } else { json!({ "sizeLimit": volume.size }) };
        volumes.push(json!({ "name": volume.name, "emptyDir": limit }));
    }
    volumes
}

/// Spreads the brokers over the values of a node label, so that the loss of a rack or node stops as few brokers as possible. Pods are still
/// scheduled if this is not possible. A pool's template can replace the constraints. Nodes that are only
/// controllers are spread among themselves.
fn spread(cluster: &ValidatedCluster, pool: &ValidatedPool, topology: &str) -> Value {
    json!({
        "maxSkew": 1,
        "topologyKey": topology,
        "whenUnsatisfiable": "ScheduleAnyway",
        "labelSelector": { "matchLabels": cluster.peer_labels(pool) },
    })
}

fn environment(cluster: &ValidatedCluster, pool: &ValidatedPool) -> Vec<Value> {
    let field = |variable: &str, path: &str| json!({ "name": variable, "valueFrom": { "fieldRef": { "fieldPath": path } } });
    let label = |variable: &str, label: &str| field(variable, &format!("metadata.labels['{label}']"));
    let mut variables = vec![
        // The ordinal of the pod, which is the broker id. Kubernetes sets the label from version 1.28 on.
        label("KLAMM_BROKER_ID", "apps.kubernetes.io/pod-index"),
        // Kubernetes copies the label from the node from version 1.35 on. The variable is empty on older versions.
        label("KLAMM_RACK", &cluster.rack_key),
    ];
    if pool.roles.broker && cluster.listeners.iter().any(ValidatedListener::depends_on_node) {
        variables.extend([field(NODE_NAME, "spec.nodeName"), field(NODE_IP, "status.hostIP")]);
    }
    let level = cluster.accepted.spec.log_level;
    variables.extend(level.map(|level| json!({ "name": "KLAMM_LOG", "value": level })));
    variables
}

/// Returns the volume that combines the ConfigMap and the Secrets.
fn configuration(cluster: &ValidatedCluster) -> Value {
    let names = &cluster.names;
    let authority = |authority: Authority, file: &str| {
        let items = json!([{ "key": "ca.crt", "path": format!("certs/{file}") }]);
        json!({ "secret": { "name": authority.public(names), "items": items } })
    };
    json!({
        "name": "config",
        "projected": {
            "defaultMode": 0o440,
            "sources": [
                { "configMap": { "name": names.config() } },
                // All keys of the Secret: a list of files per broker would change the template of all pods when a broker is added.
                { "secret": { "name": names.broker_certificates() } },
                authority(Authority::Cluster, "ca.crt"),
                authority(Authority::Clients, "clients-ca.crt"),
            ],
        },
    })
}
