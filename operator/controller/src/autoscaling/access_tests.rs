//! Who gets the lag of which group, with Kubernetes in memory.

use super::{
    access::{Caller, admit},
    readings::ReadError,
};
use crate::{context::Context, fake_api::FakeApi, reconcile::tests::parse};
use klamm_plan::autoscaling::Query;
use kube::runtime::watcher::Event;
use serde_json::json;
use std::sync::Arc;

const SCALED: &str = "/apis/keda.sh/v1alpha1/namespaces/kafka/scaledobjects/old";

/// The tenants shop and billing each have the User app, whose token is `app:` and the namespace.
fn context(api: &FakeApi) -> Context {
    let context = Context::new(api.client(), "registry".into(), "system".into(), "a".into(), Arc::default());
    let tenants =
        json!([{"namespace": "shop", "prefix": "shop."}, {"namespace": "billing", "prefix": "billing."}]);
    let cluster = json!({"metadata": {"name": "orders", "namespace": "kafka"}, "spec": {"tenants": tenants}});
    context.caches.clusters.record(&Event::Apply(parse(&cluster)));

    for namespace in ["shop", "billing"] {
        let mut metadata =
            json!({"name": "app", "namespace": namespace, "uid": namespace, "resourceVersion": "1"});
        let spec = json!({"clusterRef": {"name": "orders", "namespace": "kafka"}});
        context.caches.users.record(&Event::Apply(parse(&json!({"metadata": metadata, "spec": spec}))));

        metadata["ownerReferences"] =
            json!([{"apiVersion": "v1", "kind": "User", "name": "app", "uid": namespace}]);
        let token = k8s_openapi::ByteString(format!("app:{namespace}").into_bytes());
        context.caches.add_secret(parse(&json!({"metadata": metadata, "data": {"scalerToken": token}})));
    }
    context
}

#[tokio::test]
async fn a_claimed_namespace_opens_no_group_of_a_tenant() {
    let api = FakeApi::default();
    let context = context(&api);
    let trigger = json!({"metadata": {"scalerAddress": "a:9646", "cluster": "orders", "group": "shop.old"}});
    api.merge(SCALED, &json!({"spec": {"triggers": [trigger]}}));

    let open =
        |name: &str, token: &str| Caller::OpenPort { scaled_object: name.into(), token: Some(token.into()) };
    for (namespace, cluster, group, caller, expected) in [
        ("kafka", "orders", "shop.app", Caller::ApiServer, "admitted"),
        ("shop", "orders", "shop.app", Caller::ApiServer, "admitted"),
        ("billing", "orders", "shop.app", Caller::ApiServer, "not permitted"),
        ("stranger", "orders", "shop.app", Caller::ApiServer, "not permitted"),
        ("shop", "orders", "shop.app", open("a", "app:shop"), "admitted"),
        ("shop", "orders", "platform", open("a", "app:shop"), "not permitted"),
        ("billing", "orders", "shop.app", open("a", "app:billing"), "not permitted"),
        ("shop", "orders", "shop.app", open("a", "app:billing"), "unauthenticated"),
        ("shop", "orders", "shop.app", open("a", ""), "unauthenticated"),
        ("shop", "other", "shop.app", open("a", "app:shop"), "unauthenticated"),
        ("stranger", "orders", "shop.app", open("a", "app:shop"), "unauthenticated"),
        ("kafka", "orders", "platform", open("a", ""), "admitted"),
        ("kafka", "orders", "shop.old", open("old", ""), "admitted"),
        ("kafka", "orders", "shop.app", open("old", ""), "not permitted"),
        ("kafka", "orders", "shop.old", open("a", ""), "not permitted"),
        ("kafka", "orders", "shop.old", open("../scaledobjects/old", ""), "not permitted"),
    ] {
        let selector = format!("cluster={cluster},clusterNamespace=kafka,group={group}");
        let query = Query::from_selector(namespace, &selector).unwrap();
        let found = match admit(&context, &query, &caller).await {
            Ok(_) => "admitted",
            Err(ReadError::NotPermitted(_)) => "not permitted",
            Err(ReadError::Unauthenticated) => "unauthenticated",
            Err(other) => panic!("{other}"),
        };
        assert_eq!(found, expected, "{namespace} asks for {selector}");
    }
}
