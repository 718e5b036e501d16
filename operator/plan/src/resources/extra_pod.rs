//! The pod and the claims of a node outside of its pool's StatefulSet, as the StatefulSet controller would build them.

use super::metadata;
use crate::{
    Kind, Resource,
    cluster::{Names, ValidatedCluster},
};
use klamm_types::BrokerId;
use serde_json::{Value, json};

/// Returns the empty ConfigMap that owns the extra pods. A StatefulSet would adopt a pod without an owner and delete
/// it as surplus. That would happen after `kubectl delete --cascade=orphan` if the Cluster itself were the owner.
pub(super) fn owner(cluster: &ValidatedCluster) -> Option<Resource> {
    cluster.pools.iter().find(|pool| !pool.extra_nodes().is_empty())?;

    let name = cluster.names.pod_owner();
    let metadata = metadata(cluster, &name, &cluster.names.labels());
    Some(Resource::new(Kind::ConfigMap, name, json!({ "metadata": metadata })))
}

/// A node, and the objects from which its pod is built, as Kubernetes has returned them.
pub struct ExtraPod<'a> {
    pub names: &'a Names,
    pub id: BrokerId,
    pub set: Value,
    /// A ControllerRevision of the StatefulSet.
    pub revision: Value,
    /// Uid of the ConfigMap [`Names::pod_owner`].
    pub owner_uid: String,
}

impl ExtraPod<'_> {
    #[must_use]
    pub fn claims(&self) -> Vec<Value> {
        let claim = |template: &Value| {
            let mut claim = json!({ "metadata": template["metadata"], "spec": template["spec"] });
            claim["metadata"]["name"] = json!(self.claim_name(template));
            claim
        };
        self.claim_templates().map(claim).collect()
    }

    #[must_use]
    pub fn pod(&self) -> Value {
        let template = &self.revision["data"]["spec"]["template"];

        let mut metadata = template["metadata"].clone();
        metadata["name"] = json!(self.name());
        metadata["labels"]["apps.kubernetes.io/pod-index"] = json!(self.id.to_string());
        metadata["labels"]["controller-revision-hash"] = json!(name_of(&self.revision));
        metadata["labels"]["statefulset.kubernetes.io/pod-name"] = json!(self.name());
        metadata["ownerReferences"] = json!([{
            "apiVersion": "v1",
            "kind": "ConfigMap",
            "name": self.names.pod_owner(),
            "uid": self.owner_uid,
            "controller": true,
        }]);

        let claims = self.claim_templates().map(|claim| {
            json!({ "name": name_of(claim), "persistentVolumeClaim": { "claimName": self.claim_name(claim) } })
        });
        let others = template["spec"]["volumes"].as_array().into_iter().flatten().cloned();

        let mut spec = template["spec"].clone();
        spec["hostname"] = json!(self.name());
        spec["subdomain"] = self.set["spec"]["serviceName"].clone();
        spec["volumes"] = claims.chain(others).collect();
        json!({ "metadata": metadata, "spec": spec })
    }

    fn name(&self) -> String {
        format!("{}-{}", name_of(&self.set), self.id)
    }

    fn claim_name(&self, template: &Value) -> String {
        format!("{}-{}", name_of(template), self.name())
    }

    fn claim_templates(&self) -> impl Iterator<Item = &Value> {
        self.set["spec"]["volumeClaimTemplates"].as_array().into_iter().flatten()
    }
}

fn name_of(object: &Value) -> &str {
    object["metadata"]["name"].as_str().unwrap_or_default()
}
