//! Specs and objects that the operator refuses.

use crate::{
    fake::{FakeCluster, QUICKSTART},
    rollout::deletions,
};
use klamm_plan::{Kind, Reason, Refusal, cluster::ObservedObject};
use klamm_types::BrokerId;
use serde_json::{Value, json};

#[test]
fn unsupported_fields_are_refused() {
    let ready = FakeCluster::ready(QUICKSTART);
    let check = |spec: Value, reason: &str, text: &str| {
        let mut fake = ready.clone();
        let objects = fake.observed.objects.clone();
        fake.change_spec(spec);
        assert_eq!(deletions(&mut fake), [""; 0], "the accepted spec stays in effect");
        let (status, actual, message) = fake.condition("Stalled");
        assert_eq!((status.as_str(), actual.as_str()), ("True", reason), "{message}");
        assert!(message.contains(text), "{message}");
        assert_eq!(fake.condition("Ready").0, "True", "{message}");
        assert_eq!(fake.observed.objects, objects);
    };
    let pool = |with: Value| {
        let mut pool = json!({"name": "brokers", "replicas": 1});
        pool.as_object_mut().unwrap().extend(with.as_object().unwrap().clone());
        json!({ "pools": [pool] })
    };
    // The setting of the accepted spec stays.
    let config = |key: &str, value: Value| json!({"config": {"auto.create.topics.enable": true, key: value}});
    let listener = |with: Value| {
        let mut listener = json!({"name": "plain", "port": 9092});
        listener.as_object_mut().unwrap().extend(with.as_object().unwrap().clone());
        json!({ "listeners": [listener] })
    };
    let unsupported = "NotSupportedYet";
    check(pool(json!({"replicas": 101})), unsupported, "a Cluster of 101 brokers is not supported");
    check(pool(json!({"replicas": 0})), "InvalidSpec", "at least one pool must have replicas");
    check(pool(json!({"roles": ["broker"]})), "InvalidSpec", "must have the role controller");
    check(
        pool(json!({"storage": {"class": "fast"}})),
        unsupported,
        "storage.class: a change of existing volumes",
    );
    check(pool(json!({"resources": {"limits": {"cpu": [1]}}})), "InvalidSpec", "limits.cpu must be a number");
    check(json!({"version": "0.1.1"}), unsupported, "versions up to 0.1.0; upgrade the operator first");
    check(
        pool(json!({"template": {"spec": {"hostNetwork": true}}})),
        unsupported,
        "template.spec.hostNetwork",
    );
    let broker =
        |fields: &str, value: Value| json!({"spec": {"containers": [{"name": "broker", fields: value}]}});
    check(
        pool(json!({"template": broker("image", json!("other"))})),
        unsupported,
        "containers[broker].image",
    );
    for (template, text) in [
        (json!({"metadata": "a"}), "template.metadata must be a map"),
        (json!({"metadata": {"labels": null}}), "template.metadata.labels must be a map"),
        (json!({"metadata": {"annotations": [{"a": "b"}]}}), "template.metadata.annotations must be a map"),
        (json!({"metadata": {"labels": {"on": true}}}), "template.metadata.labels.on must be a string"),
        (json!({"spec": []}), "template.spec must be a map"),
        (json!({"spec": {"volumes": null}}), "template.spec.volumes must be a list"),
        (json!({"spec": {"volumes": [{"name": "data", "emptyDir": {}}]}}), "the operator uses data"),
        (json!({"spec": {"containers": [{"image": "a"}]}}), "each element needs name"),
        (
            broker("volumeMounts", json!([{"name": "a", "mountPath": "/var/lib/klamm/data"}])),
            "the operator uses /var",
        ),
        (
            broker("env", json!([{"name": "KLAMM_BROKER_ID", "value": "7"}])),
            "the operator uses KLAMM_BROKER_ID",
        ),
    ] {
        check(pool(json!({ "template": template })), "InvalidSpec", text);
    }
    check(pool(json!({"firstId": 5})), "ImmutableField", "the pool named brokers with firstId 0 is missing");
    check(json!({"rackKey": "zone"}), unsupported, "spec.rackKey");
    for name in ["bootstrap", "brokers", "control", "controller", "http"] {
        check(listener(json!({ "name": name })), "InvalidSpec", "Klamm reserves the names");
    }
    check(listener(json!({"type": "sni"})), "InvalidSpec", "spec.listeners[plain].type");
    check(
        listener(json!({"tls": {"enabled": false, "certificateRef": {"name": "a"}}})),
        "InvalidSpec",
        "needs tls",
    );
    check(listener(json!({"authentication": {"type": "mtls"}})), "InvalidSpec", "mtls needs tls");
    check(listener(json!({"authentication": {"type": "oauth"}})), "InvalidConfig", "jwks.endpoint.url");
    check(listener(json!({"type": "nodeport", "name": "connect"})), "InvalidSpec", "the same names");
    for host in ["", "a,B://b", "{rack}", "0.0.0.0", "${pod:A}"] {
        check(listener(json!({"advertised": {"host": host}})), "InvalidSpec", "advertised.host");
    }
    check(json!({"authorization": {"enabled": true, "superUsers": ["admin"]}}), "InvalidSpec", "User:admin");
    check(config("ssl.keystore.location", json!("/a")), "InvalidConfig", "use spec.listeners[].tls");
    check(json!({"rollout": {"soak": "1d"}}), "InvalidSpec", "spec.rollout.soak");
    check(json!({"metrics": {"otlp": {"endpoint": "h"}}}), "InvalidSpec", "spec.metrics.otlp.endpoint");
    check(config("klamm.otlp.endpoint", json!("h:1")), "InvalidConfig", "use spec.metrics.otlp.endpoint");
    check(config("security.inter.broker.protocol", json!("SSL")), "InvalidConfig", "exclude each other");
    check(config("node.id", json!(7)), "InvalidConfig", "the operator sets node.id");
    check(config("log.retention.msec", json!(7)), "InvalidConfig", "did you mean log.retention.ms?");
    check(config("num.partitions", json!("many")), "InvalidConfig", "num.partitions takes a whole number");
    check(config("num.partitions", json!([1])), "InvalidConfig", "not a list or a map");
}

#[test]
fn data_loss_is_accepted_only_with_the_cluster_id() {
    let name = "klamm.dev/accept-data-loss";
    let mut fake = FakeCluster::ready(QUICKSTART);
    let annotations = fake.observed.cluster.metadata.annotations.get_or_insert_default();
    annotations.insert(name.into(), "1".into());
    fake.change_spec(json!({"config": {"log.retention.hours": 1000}}));
    assert_eq!(deletions(&mut fake), ["the settings changed"], "the spec takes effect");
    let (_, reason, message) = fake.condition("Stalled");
    assert_eq!(reason, "InvalidSpec", "{message}");
    assert!(message.contains(name), "{message}");

    fake.broker(BrokerId(0)).cluster_id = None;
    deletions(&mut fake);
    let (_, reason, message) = fake.condition("Stalled");
    assert_eq!(reason, "QuorumLost", "the reason is that of the worse error");
    assert!(message.contains(name), "{message}");
}

#[test]
fn an_invalid_pod_template_is_refused() {
    let mut fake = FakeCluster::ready(QUICKSTART);
    let objects = fake.observed.objects.clone();
    let template = json!({"spec": {"tolerations": [{"operator": "Sometimes"}]}});
    fake.change_spec(json!({"pools": [{"name": "brokers", "replicas": 1, "template": template}]}));
    fake.observed.rejected = Some("tolerations[0].operator: Unsupported value".into());
    assert_eq!(deletions(&mut fake), [""; 0], "the accepted spec stays in effect");
    let (status, reason, message) = fake.condition("Stalled");
    assert_eq!((status.as_str(), reason.as_str()), ("True", "InvalidTemplate"));
    assert!(message.contains("tolerations[0].operator"), "{message}");
    assert_eq!(fake.observed.objects, objects);
}

#[test]
fn refused_requests_are_in_the_status() {
    for mut fake in [FakeCluster::new(QUICKSTART), FakeCluster::ready(QUICKSTART)] {
        let message = "Kubernetes refused to apply Service orders-bootstrap: exceeded quota";
        fake.observed.failed = Some(Refusal { reason: Reason::Refused, message: message.into() });
        fake.observed.cluster.status = fake.plan().status;
        let (status, reason, actual) = fake.condition("Stalled");
        assert_eq!((status.as_str(), reason.as_str()), ("True", "Refused"));
        assert_eq!(actual, message);
        assert_eq!(fake.plan().status, None, "the status is written once");
    }
}

/// Creates an object that does not belong to the Cluster.
fn create_foreign(fake: &mut FakeCluster, kind: Kind, name: &str) {
    let foreign = ObservedObject::default();
    fake.observed.objects.insert((kind, name.into()), foreign);
}

#[test]
fn foreign_objects_block_a_new_cluster() {
    for (kind, name) in FOREIGN {
        let mut fake = FakeCluster::new(QUICKSTART);
        create_foreign(&mut fake, kind, name);
        fake.settle();
        let (_, reason, message) = fake.condition("Stalled");
        assert_eq!(reason, "NameConflict");
        assert!(
            message.starts_with(&format!("{kind:?} {name} already exists and does not belong")),
            "{message}"
        );
        assert_eq!(fake.observed.objects.len(), 1, "nothing is created");
        assert_eq!(fake.observed.certificates.authorities.len(), 0, "nothing is created");
    }
}

const FOREIGN: [(Kind, &str); 5] = [
    (Kind::Service, "orders-brokers"),
    (Kind::Secret, "orders-clients-ca"),
    (Kind::Secret, "orders-ca-cert"),
    (Kind::Secret, "orders-broker-certs"),
    (Kind::ConfigMap, "orders-quorum"),
];

#[test]
fn foreign_objects_do_not_block_an_existing_cluster() {
    for (kind, name) in FOREIGN {
        let mut fake = FakeCluster::ready(QUICKSTART);
        create_foreign(&mut fake, kind, name);
        // The operator ignores the content of the foreign object.
        match name {
            "orders-quorum" => fake.observed.quorum = None,
            "orders-broker-certs" => fake.observed.certificates.requests_hash = None,
            _ if kind == Kind::Secret => fake.observed.certificates.authorities.clear(),
            _ => {}
        }
        let id = fake.observed.cluster.status.as_ref().unwrap().cluster_id.clone();
        fake.change_spec(json!({"config": {"log.retention.hours": 1000}}));
        assert_eq!(deletions(&mut fake), ["the settings changed"], "{name}");
        assert_eq!(fake.condition("Stalled").1, "NameConflict", "{name}");
        assert_eq!(fake.condition("Ready").0, "True", "{name}");
        assert_eq!(fake.observed.cluster.status.as_ref().unwrap().cluster_id, id, "{name}");
        assert!(!fake.observed.objects[&(kind, name.to_owned())].ours);
        match name {
            "orders-quorum" => assert_eq!(fake.observed.quorum, None, "the record is not created again"),
            "orders-broker-certs" => assert_eq!(fake.observed.certificates.requests_hash, None),
            _ if kind == Kind::Secret => assert!(fake.observed.certificates.authorities.is_empty()),
            _ => {}
        }
        assert_eq!(
            fake.plan().requeue_millis,
            2_000,
            "{name}: no watch reports the deletion of the foreign object"
        );
    }
}

#[test]
fn otlp_settings_that_stop_a_broker_are_refused() {
    for (name, value, expected) in [
        ("klamm.otlp.headers", "Authorization: Basic YQ==", "NAME=VALUE"),
        ("klamm.otlp.headers", "Authorization=Basic%20YQ==", "No error"),
        ("klamm.otlp.headers", "tenant=a%0Ab", "NAME=VALUE"),
        ("klamm.otlp.trust.file", "/ca.pem", "needs https://"),
    ] {
        let mut fake = FakeCluster::ready(QUICKSTART);
        fake.change_spec(json!({"metrics": {"otlp": {"endpoint": "h:1"}}, "config": {name: value}}));
        fake.settle();
        let (.., message) = fake.condition("Stalled");
        assert!(message.contains(expected) && !message.contains(value), "{message}");
    }
}
