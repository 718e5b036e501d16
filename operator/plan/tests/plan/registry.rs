//! `spec.registry`: its objects, its status, and the Secrets of Users.

use crate::{
    fake::{FakeCluster, QUICKSTART},
    user::Fake,
};
use klamm_operator_api::RegistryStatus;
use klamm_plan::cluster::{Defaults, ValidatedCluster};
use klamm_types::BrokerId;
use serde_json::{Value, from_value, json};

fn listeners() -> Value {
    json!([
        {"name": "plain", "port": 9092},
        {"name": "secure", "port": 9093, "tls": {"enabled": true}, "authentication": {"type": "scram-sha-512"}},
    ])
}

/// The kinds and names of the objects that have the registry's port.
fn objects_with_the_port(spec: Value) -> Vec<String> {
    let mut fake = FakeCluster::new(QUICKSTART);
    fake.change_spec(spec);
    let cluster = validate(json!(fake.observed.cluster.spec)).unwrap();
    let all = klamm_plan::resources::all(&cluster, &fake.observed, &cluster.accepted, &[false]);
    let has_port = |text: String| ["ort\":8081", "0.0.0.0:8081"].iter().any(|form| text.contains(form));
    let found = all.iter().filter(|one| has_port(one.manifest.to_string()));
    found.map(|one| format!("{:?} {}", one.kind, one.name)).collect()
}

fn validate(spec: Value) -> Result<ValidatedCluster, String> {
    let cluster: klamm_operator_api::Cluster =
        from_value(json!({"metadata": {"name": "orders"}, "spec": spec})).unwrap();
    let defaults = Defaults {
        version: "0.1.0".into(),
        registry: "r".into(),
        namespace: "n".into(),
        brokers_max: 9,
        assigned_ids: false,
    };
    ValidatedCluster::new(&cluster, &cluster.spec, None, &defaults).map_err(|refusal| refusal.message)
}

#[test]
fn only_a_cluster_with_the_field_gets_the_port() {
    assert_eq!(objects_with_the_port(json!({})), [""; 0]);
    assert_eq!(
        objects_with_the_port(json!({"registry": {}})),
        [
            "ConfigMap orders-config",
            "Service orders-bootstrap",
            "NetworkPolicy orders",
            "StatefulSet orders-brokers"
        ]
    );
}

#[test]
fn the_status_follows_the_field_through_restarts() {
    let mut fake = FakeCluster::new(QUICKSTART);
    fake.change_spec(json!({"listeners": listeners()}));
    fake.settle();
    for (registry, expected) in [
        (json!({}), json!({"url": "http://orders-bootstrap.shop.svc:8081", "listener": "plain"})),
        (
            json!({"listener": "secure"}),
            json!({"url": "https://orders-bootstrap.shop.svc:8081", "listener": "secure"}),
        ),
        (json!(null), json!(null)),
    ] {
        let pods = fake.pod_uids();
        fake.change_spec(json!({ "registry": registry }));
        fake.settle();
        assert_eq!(json!(fake.observed.cluster.status.as_ref().unwrap().registry), expected);
        assert_ne!(fake.pod_uids(), pods);
    }
}

#[test]
fn only_produce_true_changes_the_brokers() {
    let mut fake = FakeCluster::new(QUICKSTART);
    fake.change_spec(json!({"registry": {}}));
    fake.settle();
    let pods = fake.pod_uids();

    for (produce, expected) in [(false, None), (true, Some("true"))] {
        fake.change_spec(json!({"registry": {"produce": produce}}));
        fake.settle();
        assert_eq!(fake.settings(BrokerId(0)).get("klamm.http.produce.enable").map(String::as_str), expected);
        assert_eq!(fake.pod_uids() != pods, produce);
    }
}

#[test]
fn fields_that_cannot_work_are_refused() {
    for (spec, expected) in [
        (
            json!({"registry": {"listener": "other"}}),
            "spec.registry.listener: the Cluster has no listener other",
        ),
        (json!({"registry": {}, "listeners": [{"name": "registry", "port": 9092}]}), "the listener registry"),
        (json!({"config": {"klamm.registry.listener": "0.0.0.0:1"}}), "use spec.registry instead"),
        (json!({"config": {"klamm.http.produce.enable": "true"}}), "use spec.registry instead"),
    ] {
        let message = validate(spec).unwrap_err();
        assert!(message.contains(expected), "{message}");
    }
}

#[test]
fn a_secret_has_the_credentials_that_the_registry_takes() {
    let check =
        |listener: &str, kind: &str, has_password: bool, has_key: bool| {
            let mut fake = Fake::default();
            let user = json!({"authentication": {"type": kind}});
            fake.settle(user.clone());
            let without = fake.secret.clone();
            assert!(!format!("{without:?}").contains("schema.registry"));
            fake.registry = Some(RegistryStatus { url: "https://r:8081".into(), listener: listener.into() });
            fake.settle(user);
            let (secret, file) = (&fake.secret, &fake.secret["client.properties"]);
            assert_eq!(
                [&secret["schema.registry.url"], &secret["schema.registry.ca.crt"]],
                ["https://r:8081", "CA\n"]
            );
            assert!(file.starts_with(&format!(
                "{}schema.registry.url=https://r:8081\n",
                without["client.properties"]
            )));
            let user_info = has_password.then(|| format!("ann:{}", without["password"]));
            assert_eq!(secret.get("basic.auth.user.info"), user_info.as_ref());
            assert_eq!(file.contains("basic.auth.user.info=ann:"), has_password);
            assert_eq!(file.contains("schema.registry.ssl.keystore.key=KEY\n"), has_key);
        };
    check("in", "scram-sha-512", true, false);
    check("tls", "mtls", false, true);
    check("tls", "scram-sha-512", false, false);
}
