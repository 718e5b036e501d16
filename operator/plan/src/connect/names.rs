//! Names, labels and paths of the pools. Users and stored connectors rely on them: never change one.

use super::Tenant;
use crate::{
    Kind,
    cluster::{INSTANCE_LABEL, Names, names},
    tenancy::{cluster_of, tenant_of},
};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;
use klamm_operator_api::{Cluster, Connector, WorkerKind};
use std::collections::BTreeMap;

pub const REST_PORT: u16 = 8083;
/// `Dockerfile.connect` has the same port.
pub(super) const METRICS_PORT: u16 = 9404;
pub(crate) const COMPONENT_LABEL: &str = "app.kubernetes.io/component";
pub(super) const SECRETS_FOLDER: &str = "/run/klamm/secrets";
pub(super) const USER_FOLDER: &str = "/run/klamm/user";
pub(super) const PLUGINS_FOLDER: &str = "/plugins";
/// Variable with the IP address of a native worker's pod.
pub(super) const POD_IP: &str = "KLAMM_POD_IP";
/// Variable with the pod's zone. It is empty if the node has none.
pub(super) const POD_RACK: &str = "KLAMM_RACK";

/// Follows the name of the Cluster in the names of a tenant's pool.
pub(super) const TENANT_SUFFIX: &str = "-worker";
/// Label of the objects of a tenant's pool. They have no owner, because Kubernetes allows none in another namespace.
const CLUSTER_NAMESPACE_LABEL: &str = "klamm.dev/cluster-namespace";

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct PoolNames {
    pub cluster: Names,
    /// The namespace of the pool, unless it is that of the Cluster.
    pub tenant: Option<String>,
}

impl PoolNames {
    #[must_use]
    pub fn of(cluster: &Cluster) -> Self {
        Self { cluster: names(cluster), tenant: None }
    }

    pub(crate) fn with(cluster: &Cluster, tenant: Option<&Tenant>) -> Self {
        Self { cluster: names(cluster), tenant: tenant.map(|tenant| tenant.namespace.clone()) }
    }

    #[must_use]
    pub fn of_connector(connector: &Connector) -> Self {
        let metadata = &connector.metadata;
        let reference = &connector.spec.cluster_ref;
        Self {
            cluster: cluster_of(metadata, reference),
            tenant: tenant_of(metadata, reference).map(str::to_owned),
        }
    }

    /// Returns the pool of a tenant that an object belongs to.
    #[must_use]
    pub fn of_tenant_object(object: &ObjectMeta) -> Option<Self> {
        let label = |name: &str| object.labels.as_ref()?.get(name).cloned();
        let cluster =
            Names { namespace: label(CLUSTER_NAMESPACE_LABEL)?, cluster: label("klamm.dev/cluster")? };
        let tenant = object.namespace.clone().filter(|own| *own != cluster.namespace)?;

        Some(Self { cluster, tenant: Some(tenant) })
    }

    /// The namespace of the pool's objects, with the name of the Cluster.
    #[must_use]
    pub fn home(&self) -> Names {
        let namespace = self.tenant.as_ref().unwrap_or(&self.cluster.namespace);
        Names { namespace: namespace.clone(), cluster: self.cluster.cluster.clone() }
    }

    /// The pools that can exist.
    #[must_use]
    pub fn kinds(&self) -> Vec<WorkerKind> {
        if self.tenant.is_some() { vec![WorkerKind::Native] } else { WorkerKind::ALL.into() }
    }

    /// The value of [`COMPONENT_LABEL`]. The objects that both pools share have that of the Java pool.
    pub(super) fn component(&self, kind: WorkerKind) -> &'static str {
        match kind {
            _ if self.tenant.is_some() => "connect-tenant",
            WorkerKind::Java => "connect",
            WorkerKind::Native => "connect-native",
        }
    }

    /// Name of most objects of a pool, and of its workers' group.
    #[must_use]
    pub fn pool(&self, kind: WorkerKind) -> String {
        match self.tenant {
            Some(_) => format!("{}{TENANT_SUFFIX}", self.cluster.cluster),
            None => format!("{}-{}", self.cluster.cluster, self.component(kind)),
        }
    }

    /// Name of the User of all workers, and of its Secret.
    #[must_use]
    pub fn user(&self) -> String {
        self.pool(WorkerKind::Java)
    }

    /// Name of the Secret with the values that Connectors refer to.
    #[must_use]
    pub fn secrets(&self) -> String {
        format!("{}-secrets", self.user())
    }

    /// Both pools keep the offsets of sources in this topic, so a move copies nothing.
    #[must_use]
    pub fn offsets(&self) -> String {
        format!("{}-offsets", self.user())
    }

    /// Address of the workers' REST API.
    pub(crate) fn url(&self, kind: WorkerKind) -> String {
        format!("http://{}:{REST_PORT}", self.home().host(&self.pool(kind)))
    }

    /// The topics for settings, offsets and states.
    pub(super) fn topics(&self, kind: WorkerKind) -> [String; 3] {
        [format!("{}-configs", self.pool(kind)), self.offsets(), format!("{}-status", self.pool(kind))]
    }

    /// Returns the objects that only this pool has.
    #[must_use]
    pub fn own_objects(&self, kind: WorkerKind) -> Vec<(Kind, String)> {
        use Kind::{ConfigMap, NetworkPolicy, PodDisruptionBudget, Service, StatefulSet, Topic};
        let ([configs, _, status], kinds) =
            (self.topics(kind), [StatefulSet, ConfigMap, NetworkPolicy, PodDisruptionBudget, Service]);
        kinds
            .map(|one| (one, self.pool(kind)))
            .into_iter()
            .chain([(Topic, configs), (Topic, status)])
            .collect()
    }

    /// Returns the objects that exist as long as any pool.
    #[must_use]
    pub fn shared_objects(&self) -> Vec<(Kind, String)> {
        vec![(Kind::User, self.user()), (Kind::Secret, self.secrets()), (Kind::Topic, self.offsets())]
    }

    pub(super) fn labels(&self, kind: WorkerKind) -> BTreeMap<String, String> {
        let mut labels = self.cluster.labels();
        labels.extend(self.selector(kind));
        // Argo CD would prune an object that has this label and no owner.
        labels.retain(|name, _| name != INSTANCE_LABEL || self.tenant.is_none());
        labels
    }

    /// Label selector for the workers' pods.
    #[must_use]
    pub fn selector(&self, kind: WorkerKind) -> BTreeMap<String, String> {
        let mut labels = self.cluster.selector();
        labels.insert(COMPONENT_LABEL.to_owned(), self.component(kind).to_owned());
        if self.tenant.is_some() {
            labels.insert(CLUSTER_NAMESPACE_LABEL.to_owned(), self.cluster.namespace.clone());
        }
        labels
    }
}
