//! The parts that all of Strimzi's resources have: a kind, metadata, and a status.

use super::{
    field::{Field, Remarks, Weight, compact},
    secrets,
};
use serde_json::{Value, json};

pub const GROUP: &str = "kafka.strimzi.io";

const CLUSTER_LABEL: &str = "strimzi.io/cluster";
const PAUSE: &str = "strimzi.io/pause-reconciliation";

/// Kubernetes and Strimzi write these members of `metadata`. No user has chosen them.
const GENERATED: &[&str] =
    &["creationTimestamp", "finalizers", "generation", "managedFields", "resourceVersion", "selfLink", "uid"];

/// Beginnings of the labels and annotations that describe the original object, and would be wrong on another one.
/// Argo CD would prune a copy with its tracking label that is not in Git.
const BOUND: &[&str] = &[
    "app.kubernetes.io/instance",
    "argocd.argoproj.io/instance",
    "argocd.argoproj.io/tracking-id",
    "helm.toolkit.fluxcd.io/name",
    "kustomize.toolkit.fluxcd.io/name",
    "kubectl.kubernetes.io/last-applied-configuration",
    "meta.helm.sh/",
];

pub struct Resource {
    pub kind: String,
    pub name: String,
    pub namespace: Option<String>,
    /// The name of its Kafka or KafkaConnect.
    pub parent: Option<String>,
    pub status: Value,
    pub spec: Field,
    metadata: Field,
}

impl Resource {
    /// Returns `None`, with a remark, for a document that is none of Strimzi's.
    pub fn new(document: Value, remarks: &Remarks) -> Option<Self> {
        let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
        let title = format!("{} {}", text(&document["kind"]), text(&document["metadata"]["name"]));
        let version = text(&document["apiVersion"]);
        let mut root = Field::root(document, &title, remarks);

        match version.split_once('/') {
            Some((GROUP, "v1" | "v1beta2")) => {}
            Some((GROUP, _)) => {
                root.skip(Weight::Obstacle, "only the versions v1 and v1beta2 are translated");
                return None;
            }
            Some(("access.strimzi.io", _)) => {
                root.skip(Weight::Lost, "the Secret of a User has the address and the credentials");
                return None;
            }
            _ if is_policy_for_strimzi(root.peek()) => {
                let text = "it selects by Strimzi's labels, which Klamm's pods lack; write it for klamm.dev/cluster, \
                            and give the listeners networkPolicyPeers, because policies add up";
                root.skip(Weight::Obstacle, text);
                return None;
            }
            _ => {
                root.skip(Weight::Note, "it is not translated; keep it if the new resources need it");
                return None;
            }
        }

        let _ = root.take("apiVersion").carry();
        let mut metadata = root.take("metadata");
        GENERATED.iter().for_each(|key| drop(metadata.take(key).carry()));
        let Some(name) = metadata.take("name").text() else {
            metadata.remark(Weight::Obstacle, "the name is missing");
            return None;
        };

        Some(Self {
            kind: root.take("kind").text().unwrap_or_default(),
            namespace: metadata.take("namespace").text(),
            parent: metadata.peek()["labels"][CLUSTER_LABEL].as_str().map(str::to_owned),
            status: root.take("status").carry(),
            spec: root.take("spec"),
            name,
            metadata,
        })
    }

    pub fn belongs_to(&self, parent: &Self) -> bool {
        self.parent.as_ref() == Some(&parent.name) && self.shares_namespace(parent)
    }

    /// A file often names the namespace in only some of its resources.
    pub fn shares_namespace(&self, other: &Self) -> bool {
        self.namespace.as_ref().zip(other.namespace.as_ref()).is_none_or(|(own, other)| own == other)
    }

    pub fn annotation(&self, key: &str) -> Option<&str> {
        self.metadata.peek()["annotations"][key].as_str()
    }

    /// Returns the metadata of the new resource.
    pub fn metadata(&mut self) -> Value {
        let is_idle = self.is_idle();
        let labels = self.own_entries("labels");
        let mut annotations = self.own_entries("annotations");
        if is_idle {
            self.spec.remark(
                Weight::Lost,
                "Strimzi does not apply it, so it has klamm.dev/pause; check the spec first",
            );
            annotations["klamm.dev/pause"] = "true".into();
        }
        compact(
            json!({ "name": self.name, "namespace": self.namespace, "labels": labels, "annotations": annotations }),
        )
    }

    /// Returns true for a topic or user whose spec is not in effect. It may have a retention that would delete records.
    fn is_idle(&self) -> bool {
        let managed = self.annotation("strimzi.io/managed");
        let mut conditions = self.status["conditions"].as_array().into_iter().flatten();
        let has_failed = conditions.any(|one| {
            (one["type"] == "Ready" && one["status"] == "False")
                || (one["type"] == "NotReady" && one["status"] == "True")
        });

        ["KafkaTopic", "KafkaUser"].contains(&self.kind.as_str())
            && (has_failed || managed.is_some_and(|text| text.eq_ignore_ascii_case("false")))
    }

    /// For a resource that becomes a part of another one.
    pub fn dissolve(&mut self) {
        for key in ["labels", "annotations"] {
            if !self.own_entries(key).is_null() {
                self.metadata.take(key).remark(Weight::Lost, "the resource becomes a part of a Cluster");
            }
        }
    }

    /// Leaves the whole resource out.
    pub fn skip(self, weight: Weight, text: &str) {
        let _ = self.metadata.carry();
        self.spec.remark(weight, text);
        let _ = self.spec.carry();
    }

    fn own_entries(&mut self, key: &str) -> Value {
        let mut entries = Value::Null;
        for (key, entry) in self.metadata.take(key).members() {
            if key == CLUSTER_LABEL || BOUND.iter().any(|bound| key.starts_with(bound)) {
                let _ = entry.carry();
            } else if key == PAUSE
                && ["KafkaTopic", "KafkaUser", "KafkaConnector"].contains(&self.kind.as_str())
            {
                entries["klamm.dev/pause"] = entry.carry();
            } else if key.starts_with("strimzi.io/") {
                entry.skip(Weight::Note, "only Strimzi reads it");
            } else {
                entries[&key] = secrets::public_text(&key, entry);
            }
        }
        compact(entries)
    }
}

/// Returns true for a policy of the user, such as a NetworkPolicy, that refers to Strimzi's pods.
pub fn is_policy_for_strimzi(document: &Value) -> bool {
    document["kind"].as_str().is_some_and(|kind| kind.ends_with("Policy"))
        && document["spec"].to_string().contains("strimzi.io/")
        && document["metadata"]["labels"]["app.kubernetes.io/managed-by"] != "strimzi-cluster-operator"
}

pub fn object(kind: &str, metadata: Value, spec: Value) -> Value {
    json!({ "apiVersion": "klamm.dev/v1alpha1", "kind": kind, "metadata": metadata, "spec": compact(spec) })
}

/// Translates a `metadata` in a template, which has only labels and annotations.
pub fn template_metadata(mut metadata: Field) -> Value {
    compact(
        json!({ "labels": texts(metadata.take("labels")), "annotations": texts(metadata.take("annotations")) }),
    )
}

/// Carries a map of labels or annotations.
pub fn texts(map: Field) -> Value {
    compact(
        map.members()
            .into_iter()
            .map(|(key, text)| (key.clone(), secrets::public_text(&key, text)))
            .collect(),
    )
}
