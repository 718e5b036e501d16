//! Names, labels and paths of a pool. Users and stored connectors rely on them: never change one.

use crate::{
    Kind,
    cluster::{Names, names},
};
use klamm_operator_api::Cluster;
use std::collections::BTreeMap;

pub const REST_PORT: u16 = 8083;
/// `Dockerfile.connect` has the same port.
pub(super) const METRICS_PORT: u16 = 9404;
pub(crate) const COMPONENT_LABEL: &str = "app.kubernetes.io/component";
pub(super) const SECRETS_FOLDER: &str = "/run/klamm/secrets";
pub(super) const USER_FOLDER: &str = "/run/klamm/user";
pub(super) const PLUGINS_FOLDER: &str = "/plugins";

pub struct PoolNames(pub Names);

impl PoolNames {
    #[must_use]
    pub fn of(cluster: &Cluster) -> Self {
        Self(names(cluster))
    }

    /// Name of most objects, of the User's Secret and of the workers' group.
    #[must_use]
    pub fn pool(&self) -> String {
        format!("{}-connect", self.0.cluster)
    }

    /// Name of the Secret with the values that Connectors refer to.
    #[must_use]
    pub fn secrets(&self) -> String {
        format!("{}-secrets", self.pool())
    }

    /// Address of the workers' REST API.
    pub(crate) fn url(&self) -> String {
        format!("http://{}:{REST_PORT}", self.0.host(&self.pool()))
    }

    pub(super) fn topics(&self) -> [String; 3] {
        ["configs", "offsets", "status"].map(|content| format!("{}-{content}", self.pool()))
    }

    /// Returns all objects that a pool can have.
    #[must_use]
    pub fn objects(&self) -> Vec<(Kind, String)> {
        use Kind::{
            ConfigMap, NetworkPolicy, PodDisruptionBudget, Secret, Service, StatefulSet, Topic, User,
        };
        let kinds = [StatefulSet, ConfigMap, NetworkPolicy, PodDisruptionBudget, Service, User];
        let own = kinds.map(|kind| (kind, self.pool())).into_iter();
        own.chain([(Secret, self.secrets())]).chain(self.topics().map(|name| (Topic, name))).collect()
    }

    pub(super) fn labels(&self) -> BTreeMap<String, String> {
        self.0.labels().into_iter().chain(self.selector()).collect()
    }

    /// Label selector for the workers' pods.
    #[must_use]
    pub fn selector(&self) -> BTreeMap<String, String> {
        let mut labels = self.0.selector();
        labels.insert(COMPONENT_LABEL.to_owned(), "connect".to_owned());
        labels
    }
}
