//! Who reaches and logs in to the ports of the brokers: peers, principals and the registry's listener.

use crate::fake::{FakeCluster, QUICKSTART};
use klamm_plan::{Kind, connect, resources};
use klamm_types::BrokerId;
use serde_json::{Value, json};

fn cluster(spec: Value) -> FakeCluster {
    let mut fake = FakeCluster::new(QUICKSTART);
    fake.change_spec(spec);
    fake.settle();
    fake
}

fn change(fake: &mut FakeCluster, spec: Value) -> String {
    fake.change_spec(spec);
    fake.settle();
    fake.condition("Stalled").2
}

fn app(name: &str) -> Value {
    json!({"podSelector": {"matchLabels": {"app": name}}})
}

fn open(name: &str, port: i32) -> Value {
    json!({"name": name, "port": port, "authentication": {"type": "none"}})
}

/// Returns the first source of each rule with this port. Null stands for all sources.
fn sources(fake: &mut FakeCluster, port: i32) -> Vec<Value> {
    fake.observed.objects.retain(|(kind, _), _| *kind != Kind::NetworkPolicy);
    let plan = fake.plan();
    let policy = &plan.apply.iter().find(|one| one.kind == Kind::NetworkPolicy).unwrap().manifest;
    let rules = policy["spec"]["ingress"].as_array().unwrap();
    assert!(rules.iter().all(|rule| rule["ports"] != json!([])), "such a rule opens all ports");
    let has_port = |rule: &&Value| rule["ports"].as_array().unwrap().iter().any(|one| one["port"] == port);
    rules.iter().filter(has_port).map(|rule| rule["from"][0].clone()).collect()
}

#[test]
fn each_port_admits_only_its_peers() {
    let own = json!({"name": "own", "port": 9092, "networkPolicyPeers": [app("shop")]});
    let mut fake = cluster(json!({"listeners": [own, open("open", 9093)], "registry": {}}));
    let pods = fake.pod_uids();
    let all = |fake: &mut FakeCluster| [9092, 9093, 8081, 9644].map(|port| sources(fake, port));
    assert_eq!(all(&mut fake), [[app("shop")], [Value::Null], [app("shop")], [Value::Null]]);

    let policy = json!({"metricsPeers": [app("prometheus")], "registryPeers": [app("ci")]});
    let closed = json!({"name": "open", "port": 9093, "networkPolicyPeers": [app("other")]});
    assert_eq!(change(&mut fake, json!({"listeners": [own, closed], "networkPolicy": policy})), "No error");
    assert_eq!(all(&mut fake), [[app("shop")], [app("other")], [app("ci")], [app("prometheus")]]);
    assert_eq!(fake.pod_uids(), pods);
}

#[test]
fn only_the_peers_of_its_listener_produce_through_the_registry() {
    let own = json!({"name": "own", "port": 9092, "networkPolicyPeers": [app("shop")]});
    let policy = json!({"registryPeers": [app("ci"), app("shop")]});
    let mut fake = cluster(json!({"listeners": [own], "registry": {}, "networkPolicy": policy}));
    let stalled = change(&mut fake, json!({"registry": {"produce": true}}));
    assert!(stalled.contains("registryPeers[0] could produce"), "{stalled}");

    // The port closes before the first broker produces, and opens after the last one has stopped to.
    let edit = json!({"registry": {"produce": true}, "networkPolicy": null, "rollout": {"pause": true}});
    change(&mut fake, edit);
    assert_eq!(sources(&mut fake, 8081), [app("shop")]);
    assert_eq!(change(&mut fake, json!({"rollout": null})), "No error");

    change(
        &mut fake,
        json!({"registry": {"produce": false}, "networkPolicy": policy, "rollout": {"pause": true}}),
    );
    assert_eq!(sources(&mut fake, 8081), [app("shop")]);
    change(&mut fake, json!({"rollout": null}));
    assert_eq!(sources(&mut fake, 8081), [app("ci")]);
}

#[test]
fn a_removed_port_keeps_its_peers_until_the_restart() {
    let listener = |port: i32| json!([{"name": "own", "port": port, "networkPolicyPeers": [app("shop")]}]);
    let mut fake = cluster(json!({"listeners": listener(9092), "rollout": {"pause": true}}));
    change(&mut fake, json!({"listeners": [open("open", 9093)]}));
    assert_eq!(sources(&mut fake, 9092), [app("shop")]);
    change(&mut fake, json!({"rollout": null}));
    assert_eq!(sources(&mut fake, 9092), [Value::Null; 0]);
    change(&mut fake, json!({"listeners": [open("open", 9092)]}));
    assert_eq!(sources(&mut fake, 9092), [Value::Null]);
}

#[test]
fn a_port_opens_only_when_its_brokers_have_the_new_security() {
    let closed = json!({"name": "own", "port": 9092, "networkPolicyPeers": [app("shop")]});
    let open = open("own", 9092);
    let login = json!({"name": "own", "port": 9092, "authentication": {"type": "plain"}});
    let check = |edits: &[Value], is_held: bool| {
        let mut fake = cluster(json!({"listeners": [closed], "registry": {}, "rollout": {"pause": true}}));
        for edit in edits {
            change(&mut fake, edit.clone());
        }
        let expected = if is_held { app("shop") } else { Value::Null };
        assert_eq!([9092, 8081].map(|port| sources(&mut fake, port)), [[expected.clone()], [expected]]);

        change(&mut fake, json!({"rollout": null}));
        assert_eq!([9092, 8081].map(|port| sources(&mut fake, port)), [[Value::Null], [Value::Null]]);
    };
    check(&[json!({"listeners": [open]})], false);
    check(&[json!({"listeners": [login], "authorization": {"enabled": false}})], true);
    check(&[json!({"authorization": {"enabled": true}}), json!({"listeners": [open]})], true);
}

#[test]
fn a_port_gets_external_services_only_when_its_brokers_guard_it() {
    let with = |kind: &str, login: &str| {
        let listener = json!({"name": "own", "port": 9092, "type": kind, "authentication": {"type": login}});
        json!({"listeners": [listener], "authorization": {"enabled": false}})
    };
    let is_open = |fake: &FakeCluster| !fake.observed.external_services.is_empty();
    let mut fake = cluster(json!({}));
    assert!(change(&mut fake, with("nodeport", "plain")).contains("the port 9092 would open"));
    assert!(!is_open(&fake));

    // The opening waits for the rollout of the guard, and then needs nobody.
    let mut authorized = with("nodeport", "none");
    authorized["authorization"] = json!({"enabled": true});
    for edits in [vec![authorized], vec![with("internal", "plain"), with("nodeport", "plain")]] {
        fake = cluster(json!({"rollout": {"pause": true}}));
        let stalled = Vec::from_iter(edits.into_iter().map(|edit| change(&mut fake, edit))).concat();
        assert!(stalled.contains("the port 9092 would open") && !is_open(&fake), "{stalled}");

        assert_eq!(change(&mut fake, json!({"rollout": null})), "No error");
        assert!(is_open(&fake));
    }

    // A change that has not reached all brokers can be reverted.
    change(&mut fake, json!({"rollout": {"pause": true}}));
    assert_eq!(change(&mut fake, with("internal", "none")), "No error");
    assert_eq!(change(&mut fake, with("nodeport", "plain")), "No error");
}

#[test]
fn the_switch_deletes_the_policy_and_brings_it_back() {
    let mut fake = cluster(json!({}));
    let key = (Kind::NetworkPolicy, "orders".to_owned());
    fake.observed.objects.get_mut(&key).unwrap().dependent = Some("uid".into());
    assert_eq!(change(&mut fake, json!({"networkPolicy": {"enabled": false}})), "No error");
    assert!(!fake.observed.objects.contains_key(&key));
    let valid = klamm_plan::cluster::effective_spec(&fake.observed.cluster, None, &fake.observed.defaults);
    assert!(!resources::keys(&valid.unwrap(), false, false).contains(&key), "the name is free for the user");
    change(&mut fake, json!({"networkPolicy": null, "listeners": [open("plain", 9092)]}));
    assert!(fake.observed.objects.contains_key(&key));
}

#[test]
fn peers_that_kubernetes_would_refuse_or_widen_are_refused() {
    let check = |peers: Value, expected: &str| {
        let message = cluster(json!({"networkPolicy": {"metricsPeers": peers}})).condition("Stalled").2;
        assert!(message.contains(expected), "{peers}: {message}");
    };
    let block = |cidr: &str, except: &str| json!([{"ipBlock": {"cidr": cidr, "except": [except]}}]);
    let expression = |one: Value| json!([{"namespaceSelector": {"matchExpressions": [one]}}]);
    check(json!([]), "would let all sources in");
    check(json!([{}]), "either ipBlock");
    check(json!([{"podSelector": {}, "ipBlock": {"cidr": "192.0.2.0/24"}}]), "either ipBlock");
    check(json!([app("two words")]), "not a valid label");
    check(expression(json!({"key": "a", "operator": "In"})), "need values");
    check(expression(json!({"key": "klamm.dev/cluster", "operator": "Exists"})), "No error");
    check(block("192.0.2.1/24", "192.0.2.0/25"), "is not a network");
    check(block("192.0.2.0/24", "192.0.3.0/25"), "not a smaller network");
    check(block("192.0.2.0/24", "192.0.2.0/24"), "not a smaller network");
    check(block("::/0", "192.0.2.0/24"), "not a smaller network");
    check(block("0.0.0.0/0", "192.0.2.128/25"), "No error");
    let off = json!({"networkPolicy": {"enabled": false, "metricsPeers": [app("a")]}});
    assert!(cluster(off).condition("Stalled").2.contains("no effect"));
}

#[test]
fn the_registry_keeps_its_listener_and_its_login() {
    let listener = |name: &str, port: i32, kind: &str| {
        let authentication = json!({"type": kind});
        json!({"name": name, "port": port, "authentication": authentication})
    };
    let [open, secure, other] =
        [listener("open", 9092, "none"), listener("secure", 9093, "plain"), listener("other", 9094, "plain")];
    let mut fake = cluster(json!({"listeners": [secure, open], "registry": {}}));
    let mut check = |spec: Value, expected: &str| {
        assert_eq!(change(&mut fake, spec), "No error");
        assert_eq!(fake.effective(BrokerId(0), "klamm.registry.security.listener").unwrap(), expected);
    };
    check(json!({"listeners": [open, secure]}), "SECURE");
    check(json!({"listeners": [open, other, secure]}), "SECURE");
    check(json!({"listeners": [open, other]}), "OTHER");
    check(json!({"registry": {"listener": "open"}}), "OPEN");
    check(json!({"listeners": [secure, open], "registry": {}}), "OPEN");
}

#[test]
fn the_principal_of_certificates_is_chosen_once_and_not_in_the_config() {
    const RULES: &str = "listener.name.tls.ssl.principal.mapping.rules";
    let tls =
        json!([{"name": "tls", "port": 9093, "tls": {"enabled": true}, "authentication": {"type": "mtls"}}]);
    let mut fake = cluster(json!({"authorization": {}}));
    assert_eq!(change(&mut fake, json!({"listeners": tls, "mtlsPrincipal": "Subject"})), "No error");
    assert!(change(&mut fake, json!({"mtlsPrincipal": "Name"})).contains("cannot be changed while"));
    for key in [RULES, "ssl.principal.mapping.rules"] {
        let spec = json!({"mtlsPrincipal": "Subject", "config": {key: "RULE:^.*$/a/"}});
        assert!(change(&mut fake, spec).contains("use spec.mtlsPrincipal"));
    }
    assert_eq!(fake.effective(BrokerId(0), RULES).unwrap(), "DEFAULT");

    // An earlier operator has accepted the setting.
    fake.observed.accepted.as_mut().unwrap().spec.config = fake.observed.cluster.spec.config.clone();
    assert_eq!(change(&mut fake, json!({})), "No error");
}

#[test]
fn workers_follow_the_peers_of_metrics_and_the_switch() {
    let mut pool = crate::connect::pool(json!({}));
    pool.cluster.spec.network_policy = serde_json::from_value(json!({"metricsPeers": [app("a")]})).unwrap();
    crate::connect::settle(&mut pool);
    let policy = pool.objects.iter().find(|((kind, _), _)| *kind == Kind::NetworkPolicy).unwrap().1;
    assert_eq!(policy.content["spec"]["ingress"][0]["from"][0], app("a"));

    pool.cluster.spec.network_policy = serde_json::from_value(json!({"enabled": false})).unwrap();
    let plan = connect::plan(&pool);
    assert!(plan.apply.is_empty());
    assert!(matches!(plan.steps[..], [connect::Step::DeleteObject { kind: Kind::NetworkPolicy, .. }]));
}
