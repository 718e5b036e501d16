//! Strimzi's templates of pods and containers become one pod template.

use super::{
    field::{Field, Weight, compact, extend},
    resource::{template_metadata, texts},
    secrets, selectors,
};
use serde_json::{Value, json};

/// Fields of Strimzi's `template.pod` that a pod's spec has in the same form.
const POD_FIELDS: &[&str] = &[
    "dnsConfig",
    "dnsPolicy",
    "hostAliases",
    "hostUsers",
    "imagePullSecrets",
    "priorityClassName",
    "schedulerName",
    "securityContext",
    "terminationGracePeriodSeconds",
    "tolerations",
    "volumes",
];

/// Templates of objects that Klamm lacks, or that take no template.
const OTHER_OBJECTS: &[&str] = &[
    "apiService",
    "bootstrapService",
    "brokersService",
    "buildConfig",
    "buildContainer",
    "buildPod",
    "buildServiceAccount",
    "clusterCaCert",
    "clusterRoleBinding",
    "deployment",
    "externalBootstrapIngress",
    "externalBootstrapRoute",
    "headlessService",
    "initContainer",
    "jmxSecret",
    "perPodIngress",
    "perPodRoute",
    "podDisruptionBudget",
    "podSet",
    "statefulset",
];

#[derive(Clone, Default)]
pub struct Pod {
    metadata: Value,
    spec: Value,
    container: Value,
    probes: Value,
}

impl Pod {
    /// Each part that `template` has replaces the one that was read before, as a pool's replaces the Kafka's.
    pub fn read(&mut self, template: &mut Field, container: &str, owner: &str) {
        let mut pod = template.take("pod");
        if pod.exists() {
            self.metadata = template_metadata(pod.take("metadata"));
            self.spec = POD_FIELDS.iter().map(|key| (*key, pod.take(key).carry())).collect();
            for key in ["affinity", "topologySpreadConstraints"] {
                self.spec[key] = selectors::translate(pod.take(key));
            }
        }

        let mut container = template.take(container);
        if container.exists() {
            self.container = json!({
                "env": compact(container.take("env").items().into_iter().map(|one| variable(one, owner)).collect()),
                "securityContext": container.take("securityContext").carry(),
                "volumeMounts": container.take("volumeMounts").carry(),
            });
        }
    }

    pub fn read_probes(&mut self, spec: &mut Field) {
        self.probes = ["livenessProbe", "readinessProbe"]
            .into_iter()
            .map(|key| (key, spec.take(key).carry()))
            .collect();
    }

    /// Reads `externalConfiguration` of v1beta2. The files keep their paths, because settings name them.
    pub fn read_external(&mut self, mut external: Field, owner: &str) {
        for one in external.take("env").items() {
            push(&mut self.container["env"], variable(one, owner));
        }
        for volume in external.take("volumes").items() {
            let volume = volume.carry();
            let path =
                format!("/opt/kafka/external-configuration/{}", volume["name"].as_str().unwrap_or_default());
            push(&mut self.container["volumeMounts"], json!({ "name": volume["name"], "mountPath": path }));
            push(&mut self.spec["volumes"], volume);
        }
    }

    pub fn template(&self, container_name: &str) -> Value {
        let mut container = self.container.clone();
        extend(&mut container, &self.probes);

        let mut spec = self.spec.clone();
        let mut container = compact(container);
        if !container.is_null() {
            container["name"] = container_name.into();
            spec["containers"] = json!([container]);
        }
        compact(json!({ "metadata": self.metadata, "spec": compact(spec) }))
    }
}

fn push(list: &mut Value, item: Value) {
    match list.as_array_mut() {
        Some(items) => items.push(item),
        None => *list = json!([item]),
    }
}

fn variable(mut field: Field, owner: &str) -> Value {
    let name = field.take("name").text().unwrap_or_default();
    let value = field.take("value");

    if value.exists() && secrets::is_secret(&name, value.peek()) {
        return json!({ "name": name, "valueFrom": { "secretKeyRef": secrets::move_out(value, owner, &name) } });
    }
    compact(json!({ "name": name, "value": value.carry(), "valueFrom": field.take("valueFrom").carry() }))
}

/// Translates the template of an object of which Klamm takes only the annotations.
pub fn annotations(mut template: Field) -> Value {
    let mut metadata = template.take("metadata");
    metadata.take("labels").skip(Weight::Lost, "Klamm takes only annotations here");
    texts(metadata.take("annotations"))
}

pub fn skip_other_objects(template: &mut Field) {
    template.skip_all(OTHER_OBJECTS, Weight::Lost, "Klamm has no template for this object");
    template
        .take("serviceAccount")
        .skip(Weight::Lost, "create a ServiceAccount, and set serviceAccountName in the pod");
}
