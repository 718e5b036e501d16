//! The objects of a Strimzi cluster, and the names and labels that Strimzi gives them.

use crate::cluster::Names;
use k8s_openapi::ByteString;
use serde_json::{Value, json};

/// Strimzi puts this label on all objects of a Kafka, with its name.
pub const CLUSTER_LABEL: &str = "strimzi.io/cluster";
/// Label with the kind of the resource that an object belongs to. A KafkaConnect may have the name of a Kafka.
pub const KIND_LABEL: &str = "strimzi.io/kind";
/// Selects the Deployments among which a standalone topic or user operator may be.
pub const STANDALONE_SELECTOR: &str = "!strimzi.io/kind";
/// Both operators give each pod this label.
pub(super) const POD_NAME_LABEL: &str = "statefulset.kubernetes.io/pod-name";
const NAME_LABEL: &str = "strimzi.io/name";

pub(super) const PAUSE_ANNOTATION: &str = "strimzi.io/pause-reconciliation";
pub(super) const CERTIFICATE: &str = "ca.crt";

/// A kind of object that an adoption reads.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct StrimziKind {
    pub kind: &'static str,
    pub plural: &'static str,
    pub group: &'static str,
}

const fn kind(kind: &'static str, plural: &'static str, group: &'static str) -> StrimziKind {
    StrimziKind { kind, plural, group }
}

impl StrimziKind {
    pub const KAFKA: Self = kind("Kafka", "kafkas", "kafka.strimzi.io");
    pub const POD_SET: Self = kind("StrimziPodSet", "strimzipodsets", "core.strimzi.io");
    pub const DEPLOYMENT: Self = kind("Deployment", "deployments", "apps");
    pub const POD: Self = kind("Pod", "pods", "");
    pub const CLAIM: Self = kind("PersistentVolumeClaim", "persistentvolumeclaims", "");
    pub const CONFIG_MAP: Self = kind("ConfigMap", "configmaps", "");
    pub const SECRET: Self = kind("Secret", "secrets", "");
    pub const SERVICE: Self = kind("Service", "services", "");
    pub const INGRESS: Self = kind("Ingress", "ingresses", "networking.k8s.io");
    pub const ROUTE: Self = kind("Route", "routes", "route.openshift.io");
    pub const TLS_ROUTE: Self = kind("TLSRoute", "tlsroutes", "gateway.networking.k8s.io");

    /// The kinds through which clients reach the brokers.
    pub(super) const ENTRANCES: [Self; 4] = [Self::SERVICE, Self::INGRESS, Self::ROUTE, Self::TLS_ROUTE];

    /// The kinds whose objects have [`CLUSTER_LABEL`]. The Kafka itself is found by its name.
    pub const LABELLED: [Self; 10] = [
        Self::POD_SET,
        Self::DEPLOYMENT,
        Self::POD,
        Self::CLAIM,
        Self::CONFIG_MAP,
        Self::SECRET,
        Self::SERVICE,
        Self::INGRESS,
        Self::ROUTE,
        Self::TLS_ROUTE,
    ];
}

/// The objects of one Strimzi cluster. It contains no keys and no passwords.
#[derive(Clone, Debug, Default)]
pub struct Strimzi {
    objects: Vec<Object>,
    /// The topic and user operators that run without a Kafka resource, with their bootstrap servers.
    standalone: Vec<(String, String)>,
}

#[derive(Clone, Debug)]
pub(super) struct Object {
    pub(super) kind: StrimziKind,
    pub(super) json: Value,
}

impl Strimzi {
    /// Adds an object as Kubernetes has returned it. Of a Secret only the names of the files and `ca.crt` stay.
    pub fn add(&mut self, kind: StrimziKind, mut json: Value) {
        if kind == StrimziKind::DEPLOYMENT && json["metadata"]["labels"][KIND_LABEL].is_null() {
            return self.standalone.extend(standalone_operator(&json));
        }

        // An absent map would make the undo of one new entry remove the entries of others too.
        for map in ["labels", "annotations"] {
            if json["metadata"][map].is_null() {
                json["metadata"][map] = json!({});
            }
        }

        if kind == StrimziKind::SECRET {
            let files = json.get_mut("data").and_then(Value::as_object_mut).into_iter().flatten();
            files.filter(|(name, _)| *name != CERTIFICATE).for_each(|(_, content)| *content = json!(""));
        }
        self.objects.push(Object { kind, json });
    }

    pub(super) fn all(&self) -> impl Iterator<Item = &Object> {
        self.objects.iter()
    }

    pub(super) fn kafka(&self) -> Option<&Object> {
        self.all().find(|object| object.kind == StrimziKind::KAFKA)
    }

    /// Returns the objects that Strimzi has created for the Kafka, without those of its users.
    pub(super) fn of_kafka(&self, kind: StrimziKind) -> impl Iterator<Item = &Object> {
        self.all().filter(move |object| object.kind == kind && object.label(KIND_LABEL) == Some("Kafka"))
    }

    /// Returns the objects of Kafka's nodes, without those of the entity operator, Cruise Control and the exporter.
    pub(super) fn of_nodes(
        &self,
        kind: StrimziKind,
        names: &Names,
    ) -> impl Iterator<Item = &Object> + use<'_> {
        let component = format!("{}-kafka", names.cluster);
        self.of_kafka(kind).filter(move |object| object.label(NAME_LABEL) == Some(&component))
    }

    /// Returns the names of the Deployments with a standalone operator for this Kafka. No pause covers them.
    pub(super) fn standalone_operators(&self, names: &Names) -> Vec<&str> {
        let is_ours = |server: &str| {
            let mut labels = server.trim().split(':').next().unwrap_or_default().split('.');
            let is_service =
                |name: &str| self.of_nodes(StrimziKind::SERVICE, names).any(|one| one.name() == name);
            labels.any(is_service) && labels.next().is_none_or(|namespace| namespace == names.namespace)
        };

        let ours = self.standalone.iter().filter(|(_, servers)| servers.split(',').any(is_ours));
        ours.map(|(name, _)| name.as_str()).collect()
    }

    pub(super) fn user_secrets(&self) -> impl Iterator<Item = &Object> {
        self.all().filter(|one| one.kind == StrimziKind::SECRET && one.label(KIND_LABEL) == Some("KafkaUser"))
    }

    pub(super) fn find(&self, kind: StrimziKind, name: &str) -> Option<&Object> {
        self.of_kafka(kind).find(|object| object.name() == name)
    }

    /// Returns true if the Kafka exists and Strimzi may change its objects. The annotation alone proves nothing: a
    /// reconciliation that began before it runs to its end, and only the next one sets the condition.
    pub(super) fn is_reconciled(&self) -> bool {
        self.kafka().is_some_and(|kafka| {
            let is_asked =
                kafka.annotation(PAUSE_ANNOTATION).is_some_and(|text| text.eq_ignore_ascii_case("true"));
            !(is_asked && kafka.has_condition("ReconciliationPaused"))
        })
    }
}

impl Object {
    pub(super) fn name(&self) -> &str {
        self.json["metadata"]["name"].as_str().unwrap_or_default()
    }

    pub(super) fn uid(&self) -> &str {
        self.json["metadata"]["uid"].as_str().unwrap_or_default()
    }

    pub(super) fn label(&self, name: &str) -> Option<&str> {
        self.json["metadata"]["labels"][name].as_str()
    }

    pub(super) fn annotation(&self, name: &str) -> Option<&str> {
        self.json["metadata"]["annotations"][name].as_str()
    }

    pub(super) fn is_deleted(&self) -> bool {
        !self.json["metadata"]["deletionTimestamp"].is_null()
    }

    pub(super) fn has_condition(&self, kind: &str) -> bool {
        items(&self.json["status"]["conditions"]).any(|one| one["type"] == kind && one["status"] == "True")
    }

    /// Returns the pod of a Service that leads to only one.
    pub(super) fn selected_pod(&self) -> Option<&str> {
        let selector = &self.json["spec"]["selector"];
        [POD_NAME_LABEL, "strimzi.io/pod-name"].into_iter().find_map(|label| selector[label].as_str())
    }

    pub(super) fn node_port(&self) -> Option<i32> {
        self.json["spec"]["ports"][0]["nodePort"].as_i64()?.try_into().ok()
    }

    /// Returns the address of a Service's load balancer.
    pub(super) fn ingress(&self) -> Option<String> {
        let ingress = &self.json["status"]["loadBalancer"]["ingress"][0];
        ingress["hostname"].as_str().or(ingress["ip"].as_str()).map(str::to_owned)
    }

    /// Returns the text of a Secret's `ca.crt`.
    pub(super) fn certificate(&self) -> Option<String> {
        let bytes: ByteString = serde_json::from_value(self.json["data"][CERTIFICATE].clone()).ok()?;
        String::from_utf8(bytes.0).ok()
    }
}

fn standalone_operator(deployment: &Value) -> Option<(String, String)> {
    if deployment["spec"]["replicas"] == 0 {
        return None;
    }

    let containers = &deployment["spec"]["template"]["spec"]["containers"];
    let servers = variable(containers, "STRIMZI_KAFKA_BOOTSTRAP_SERVERS")?;
    Some((deployment["metadata"]["name"].as_str()?.to_owned(), servers.to_owned()))
}

/// Returns the value of an environment variable in one of these containers.
pub(super) fn variable<'a>(containers: &'a Value, name: &str) -> Option<&'a str> {
    let mut variables = items(containers).flat_map(|container| items(&container["env"]));
    variables.find(|one| one["name"] == name)?["value"].as_str()
}

/// Returns the elements of a list that may be absent.
pub(super) fn items(list: &Value) -> impl Iterator<Item = &Value> {
    list.as_array().into_iter().flatten()
}

/// The names that Strimzi gives the objects of a Kafka with the name of the Cluster.
impl Names {
    /// Name of the headless Service, in whose domain Strimzi's brokers have their addresses.
    pub(crate) fn strimzi_brokers(&self) -> String {
        format!("{}-kafka-brokers", self.cluster)
    }

    pub(super) fn strimzi_bootstrap(&self) -> String {
        format!("{}-kafka-bootstrap", self.cluster)
    }

    /// Name of the Deployment with the topic and the user operator.
    pub(super) fn strimzi_entity_operator(&self) -> String {
        format!("{}-entity-operator", self.cluster)
    }

    /// Name of the Secret with the key of the CA of the brokers' certificates.
    #[must_use]
    pub fn strimzi_authority_key(&self) -> String {
        format!("{}-cluster-ca", self.cluster)
    }

    /// Name of the Secret with the certificate of that CA. Clients mount it.
    #[must_use]
    pub fn strimzi_authority(&self) -> String {
        format!("{}-cluster-ca-cert", self.cluster)
    }
}
