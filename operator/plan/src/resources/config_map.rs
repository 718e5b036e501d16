//! The ConfigMap of the brokers: a file `broker-<id>.yaml` for each broker, and the last accepted spec.

use super::metadata;
use crate::{
    Kind, Resource,
    cluster::{Accepted, BrokerAddresses, OPERATOR_ANNOTATION, Observed, ValidatedCluster, yaml},
};
use serde_json::{Value, json};

/// Annotation with the last [accepted spec](Accepted). The StatefulSets have it too, in case the ConfigMap is deleted.
pub const ACCEPTED_ANNOTATION: &str = "klamm.dev/accepted";

pub(super) fn build(cluster: &ValidatedCluster, observed: &Observed, accepted: &Accepted) -> Resource {
    let name = cluster.names.config();
    let files = cluster
        .brokers()
        .map(|(pool, id)| (id, BrokerAddresses::new(cluster, observed, pool, id).settings()));
    let data: serde_json::Map<String, Value> =
        files.map(|(id, settings)| (format!("broker-{}.yaml", id.0), yaml(&settings).into())).collect();
    let mut metadata = metadata(cluster, &name, &cluster.names.labels());
    metadata["annotations"][ACCEPTED_ANNOTATION] = annotation(accepted);
    metadata["annotations"][OPERATOR_ANNOTATION] = json!(cluster.operator_namespace);
    Resource::new(Kind::ConfigMap, name, json!({ "metadata": metadata, "data": data }))
}

/// Returns the value of [`ACCEPTED_ANNOTATION`].
pub(super) fn annotation(accepted: &Accepted) -> Value {
    json!(json!(accepted).to_string())
}
