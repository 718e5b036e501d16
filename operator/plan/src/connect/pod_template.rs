//! The pod template of the workers. The pods comply with the restricted Pod Security Standard.

use super::{
    Observed,
    names::{METRICS_PORT, PLUGINS_FOLDER, POD_IP, POD_RACK, REST_PORT, SECRETS_FOLDER, USER_FOLDER},
    validated::ValidatedPool,
};
use crate::{
    cluster::{
        CONFIG_FOLDER, ZONE,
        backup::bucket::{BUCKET, RESTORE},
        merge,
    },
    resources::CONFIG_ANNOTATION,
};
use klamm_operator_api::WorkerKind;
use serde_json::{Value, json};

/// User id in the workers' image.
const USER: i64 = 65532;

pub(super) fn build(
    pool: &ValidatedPool<'_>,
    observed: &Observed,
    config_hash: &str,
    has_rack: bool,
) -> Value {
    let (volumes, defaults) = (Volumes::of(pool), &observed.defaults);
    let mut template = json!({
        "metadata": { "labels": pool.names.labels(pool.kind), "annotations": { CONFIG_ANNOTATION: config_hash } },
        "spec": {
            "automountServiceAccountToken": false,
            "enableServiceLinks": false,
            "securityContext": {
                "runAsNonRoot": true,
                "runAsUser": USER,
                "runAsGroup": USER,
                "fsGroup": USER,
                "fsGroupChangePolicy": "OnRootMismatch",
                "seccompProfile": { "type": "RuntimeDefault" },
            },
            "topologySpreadConstraints": [{
                "maxSkew": 1,
                "topologyKey": "kubernetes.io/hostname",
                "whenUnsatisfiable": "ScheduleAnyway",
                "labelSelector": { "matchLabels": pool.names.selector(pool.kind) },
            }],
            "containers": [container(pool, &defaults.registry, &volumes.mounts)],
            "volumes": volumes.sources,
        },
    });
    if pool.kind == WorkerKind::Native {
        BUCKET.mount(&observed.cluster.spec, &mut template);
        RESTORE.mount(&observed.cluster.spec, &mut template);
    }
    if has_rack {
        let label = observed.cluster.spec.rack_key.as_deref().unwrap_or(ZONE);
        let source = json!({ "fieldRef": { "fieldPath": format!("metadata.labels['{label}']") } });
        let variables = &mut template["spec"]["containers"][0]["env"];
        let own = variables.as_array().cloned().unwrap_or_default();
        *variables = own.into_iter().chain([json!({ "name": POD_RACK, "valueFrom": source })]).collect();
    }
    if observed.tenant.is_some() {
        template["spec"]["serviceAccountName"] = json!(pool.name());
    }
    merge(&mut template, &pool.template, defaults.assigned_ids);
    template
}

fn container(pool: &ValidatedPool<'_>, registry: &str, mounts: &[Value]) -> Value {
    let probe = |path: &str, period: i32, failures: i32| json!({ "httpGet": { "path": path, "port": "rest" }, "periodSeconds": period, "timeoutSeconds": 10, "failureThreshold": failures });
    // A native worker answers `/` only after it has read its topics.
    let (program, alive) = match pool.kind {
        WorkerKind::Java => ("klamm-connect", "/"),
        WorkerKind::Native => ("klamm-worker", "/metrics"),
    };
    let image = pool.image.cloned().unwrap_or_else(|| format!("{registry}/{program}:{}", pool.version));
    let mut container = json!({
        "name": "worker",
        "image": image,
        "ports": [
            { "name": "rest", "containerPort": REST_PORT, "protocol": "TCP" },
            { "name": "metrics", "containerPort": METRICS_PORT, "protocol": "TCP" },
        ],
        // `/health` also fails without brokers, and a restart does not help then.
        "startupProbe": probe(alive, 1, 600),
        "livenessProbe": probe(alive, 10, 6),
        "readinessProbe": probe("/health", 2, 3),
        "resources": pool.resources,
        "securityContext": { "allowPrivilegeEscalation": false, "readOnlyRootFilesystem": true, "capabilities": { "drop": ["ALL"] } },
        "terminationMessagePolicy": "FallbackToLogsOnError",
        "volumeMounts": mounts,
    });
    if pool.kind == WorkerKind::Native {
        container["env"] =
            json!([{ "name": POD_IP, "valueFrom": { "fieldRef": { "fieldPath": "status.podIP" } } }]);
    } else if let Some(client) = &pool.spec.oauth {
        let option = format!("-Dorg.apache.kafka.sasl.oauthbearer.allowed.urls={}", client.token_url);
        container["env"] = json!([{ "name": "JDK_JAVA_OPTIONS", "value": option }]);
    }
    container
}

#[derive(Default)]
struct Volumes {
    sources: Vec<Value>,
    mounts: Vec<Value>,
}

impl Volumes {
    fn of(pool: &ValidatedPool<'_>) -> Self {
        let secret = |name: &String| json!({ "secret": { "secretName": name, "defaultMode": 0o440 } });
        let claim = |name: &Option<String>| json!({ "persistentVolumeClaim": { "claimName": name } });
        let mut all = Self::default();
        all.add(
            "config",
            json!({ "configMap": { "name": pool.name() } }),
            json!({ "mountPath": CONFIG_FOLDER }),
        );
        all.add("secrets", secret(&pool.names.secrets()), json!({ "mountPath": SECRETS_FOLDER }));
        all.add("tmp", json!({ "emptyDir": {} }), json!({ "mountPath": "/tmp" }));
        if pool.credentials.is_some() {
            all.add("user", secret(&pool.names.user()), json!({ "mountPath": USER_FOLDER }));
        }
        for plugin in pool.spec.plugins.iter().flatten().filter(|_| pool.kind == WorkerKind::Java) {
            let image = plugin.image.as_ref().map(|image| json!({ "image": { "reference": image } }));
            let path = plugin.path.as_deref().unwrap_or_default().trim_matches('/');
            let mount = json!({ "mountPath": format!("{PLUGINS_FOLDER}/{}", plugin.name), "subPath": path, "readOnly": true });
            all.add(
                &format!("plugin-{}", plugin.name),
                image.unwrap_or_else(|| claim(&plugin.claim_name)),
                mount,
            );
        }
        for volume in pool.spec.volumes.iter().flatten() {
            let source = volume.secret_name.as_ref().map_or_else(|| claim(&volume.claim_name), secret);
            all.add(
                &format!("volume-{}", volume.name),
                source,
                json!({ "mountPath": format!("/mnt/{}", volume.name) }),
            );
        }
        all
    }

    /// Mounts with the same source share a volume: the kubelet never starts a pod that has one claim twice.
    fn add(&mut self, name: &str, mut source: Value, mut mount: Value) {
        let claim = source.get("persistentVolumeClaim");
        let same =
            self.sources.iter().find(|other| claim.is_some() && other.get("persistentVolumeClaim") == claim);
        mount["name"] = same.map_or_else(|| json!(name), |same| same["name"].clone());
        if same.is_none() {
            source["name"] = json!(name);
            self.sources.push(source);
        }
        self.mounts.push(mount);
    }
}
