//! Reads the addresses that Kubernetes has given to the Services of external listeners.

use crate::context::Context;
use klamm_plan::{
    Kind,
    cluster::{LISTENER_LABEL, ObservedService, Ownership, ValidatedCluster, ownership},
};
use kube::{ResourceExt, api::DynamicObject};
use std::collections::BTreeMap;

pub(super) fn of(context: &Context, valid: &ValidatedCluster) -> BTreeMap<String, ObservedService> {
    let is_ours = |service: &DynamicObject| {
        service.metadata.namespace.as_ref() == Some(&valid.names.namespace)
            && service.labels().contains_key(LISTENER_LABEL)
            && ownership(&service.metadata, &valid.names, &valid.uid) != Ownership::Foreign
    };
    let services = context.caches.objects(Kind::Service).map(|cache| cache.store().state_filter(is_ours));
    services.iter().flatten().filter_map(|service| Some((service.name_any(), describe(service)?))).collect()
}

fn describe(service: &DynamicObject) -> Option<ObservedService> {
    let ingress = &service.data["status"]["loadBalancer"]["ingress"][0];
    Some(ObservedService {
        uid: service.uid()?,
        created: service.creation_timestamp()?,
        terminating: service.metadata.deletion_timestamp.is_some(),
        node_port: service.data["spec"]["ports"][0]["nodePort"]
            .as_i64()
            .and_then(|port| port.try_into().ok()),
        ingress: ingress["hostname"].as_str().or(ingress["ip"].as_str()).map(str::to_owned),
    })
}
