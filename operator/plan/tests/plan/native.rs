//! The pool of native workers, beside the Java pool or alone.

use crate::connect::{check_ready, connector, object, pool, settle, with_password};
use klamm_operator_api::{
    Connector,
    WorkerKind::{self, Java, Native},
};
use klamm_plan::{
    Kind,
    connect::{Observed, PoolNames, Step, Worker, plan, rest_token},
};
use serde_json::{Value, from_value, json};

pub fn worker(kind: WorkerKind) -> Worker {
    let address = format!("127.0.0.{}:8083", kind as u8 + 1).parse().ok();
    Worker { kind, name: format!("{kind:?}"), address, revision: "1".into(), ..Worker::default() }
}

/// Both pools have a worker.
fn pools(connect: Value) -> Observed {
    let running = WorkerKind::ALL.map(|kind| (kind, [].into())).into();
    Observed { workers: WorkerKind::ALL.map(worker).into(), running, ..pool(connect) }
}

fn placed(kind: WorkerKind) -> Connector {
    Connector { status: from_value(json!({"worker": kind})).unwrap(), ..connector(with_password()) }
}

fn sets(observed: &Observed) -> Vec<&str> {
    observed
        .objects
        .keys()
        .filter(|(kind, _)| *kind == Kind::StatefulSet)
        .map(|(_, name)| &name[7..])
        .collect()
}

fn deleted(observed: &Observed) -> Vec<String> {
    let name = |step| {
        if let Step::DeleteObject { kind, name, .. } = step { Some(format!("{kind:?} {name}")) } else { None }
    };
    plan(observed).steps.into_iter().filter_map(name).collect()
}

const NATIVE: &str = "orders-connect-native";

#[test]
fn pools_with_users_authenticate_by_default() {
    let on = "klamm.rest.authentication=kafka\n";
    let config = |value| json!({"native": {"config": {"klamm.rest.authentication": value}}});
    for (spec, console, expected) in [
        (json!({"native": {}}), None, Some(on)),
        (json!({"native": {}}), Some("tokens"), Some("klamm.rest.client.bootstrap.servers=b\\:9094\n")),
        (json!({"native": {}}), Some("plain"), None),
        (json!({"native": {}, "listener": "plain"}), None, None),
        (config("kafka"), None, Some("klamm.rest.token.file=/run/klamm/secrets/rest-token\n")),
        (config("none"), None, None),
    ] {
        let mut observed = Observed { console_listener: console.map(str::to_owned), ..pools(spec) };
        settle(&mut observed);

        let files = &observed.objects[&(Kind::ConfigMap, NATIVE.to_owned())].content["data"];
        let file = files["worker.properties"].as_str().unwrap();
        assert_eq!(file.contains(on), expected.is_some(), "{file}");
        assert!(expected.is_none_or(|line| file.contains(line)), "{file}");

        observed.fresh_token = "second".into();
        settle(&mut observed);
        assert_eq!(
            rest_token(&observed.secrets, &PoolNames::of(&observed.cluster)).unwrap().expose(),
            "first"
        );
    }
}

/// A change of the Java pool's files restarts the workers of each existing Cluster.
#[test]
#[expect(clippy::disallowed_methods, reason = "the test reads the golden files, and writes them on request")]
fn pools_match_the_golden_files() {
    let mut observed = pools(json!({"replicas": 1, "native": {}}));
    observed.cluster.spec.bucket =
        from_value(json!({"url": "s3://acme", "secretRef": {"name": "s3"}})).unwrap();
    settle(&mut observed);
    let status = settle(&mut observed).status.unwrap();
    assert_eq!((status.ready_replicas, status.native.unwrap().ready_replicas), (2, 1));
    for name in ["orders-connect", "orders-connect-native"] {
        for kind in [Kind::ConfigMap, Kind::NetworkPolicy, Kind::StatefulSet] {
            let path = format!(
                "{}/tests/golden/{}-{name}.yaml",
                env!("CARGO_MANIFEST_DIR"),
                kind.names().2.to_lowercase()
            );
            let mut manifest = observed.objects[&(kind, name.to_owned())].content.clone();
            manifest.as_object_mut().unwrap().remove("status");
            let text = serde_saphyr::to_string(&manifest).unwrap();
            if std::env::var_os("UPDATE_GOLDEN").is_some() {
                std::fs::write(&path, &text).unwrap();
            }
            assert_eq!(
                text,
                std::fs::read_to_string(&path).unwrap_or_default(),
                "{path}: UPDATE_GOLDEN=1 updates it"
            );
        }
    }
}

#[test]
fn workers_get_their_zone_unless_their_image_may_lack_the_provider() {
    for (spec, expected) in
        [(json!({"replicas": 1}), true), (json!({"replicas": 1, "image": "r/own:1"}), false)]
    {
        let mut observed = pool(spec);
        settle(&mut observed);
        assert_eq!(object(&observed, Kind::StatefulSet).to_string().contains("KLAMM_RACK"), expected);
    }
}

#[test]
fn a_second_pool_changes_only_the_permissions_of_the_first() {
    let mut observed = Observed { connectors: Some(vec![placed(Java)]), ..pool(json!({})) };
    settle(&mut observed);
    observed.cluster.spec.connect = from_value(json!({"native": {}})).unwrap();
    let changes = plan(&observed);
    let changed =
        changes.apply.iter().filter(|one| observed.objects.contains_key(&(one.kind, one.name.clone())));

    // The shared Secret gets the token for the native workers' REST API.
    assert_eq!(Vec::from_iter(changed.map(|one| one.kind)), [Kind::Secret, Kind::User]);
    assert_eq!(changes.steps, vec![]);
    check_ready(settle(&mut observed), "Starting", "0 of 1 native workers");
    assert!(object(&observed, Kind::User).to_string().contains("orders-connect-native-configs"));
}

#[test]
fn a_pool_exists_if_the_spec_names_it_or_a_connector_uses_it() {
    let check = |connect: Value, connectors: &[Connector], expected: &[&str]| {
        let mut observed = Observed { connectors: Some(connectors.into()), ..pool(connect) };
        settle(&mut observed);
        assert_eq!(sets(&observed), expected);
    };
    let both = ["connect", "connect-native"];
    check(json!({}), &[], &["connect"]);
    check(json!({"native": {}, "listener": "secure"}), &[connector(json!({}))], &["connect-native"]);
    check(json!({"native": {}, "plugins": []}), &[], &both);
    check(json!({"native": {}}), &[placed(Java)], &both);
    check(json!({}), &[connector(json!({"worker": "Native"}))], &both);
    check(Value::Null, &[placed(Native)], &[]);
    check(Value::Null, &[crate::table::derived()], &["connect-native"]);
}

#[test]
fn the_java_pool_ends_after_its_last_connector_and_leaves_what_it_shares() {
    let mut observed = Observed { connectors: Some(vec![connector(json!({}))]), ..pools(json!({})) };
    settle(&mut observed);
    observed.cluster.spec.connect = from_value(json!({"native": {}})).unwrap();
    assert_eq!(settle(&mut observed).steps, [], "the Java workers may have this connector");
    observed.connectors = None;
    assert_eq!(deleted(&observed), [""; 0]);
    observed.connectors = Some(vec![placed(Native)]);
    assert_eq!(deleted(&observed), ["StatefulSet orders-connect"]);
    observed.workers.remove(0);
    let deleted = deleted(&observed).join(",");
    assert!(deleted.contains("Topic orders-connect-configs"), "{deleted}");
    assert!(["User", "Secret", "offsets", "native"].iter().all(|kept| !deleted.contains(kept)), "{deleted}");
}

#[test]
fn a_connector_is_deleted_in_the_pool_that_its_status_does_not_name() {
    let mut observed = pools(json!({"replicas": 1, "native": {}}));
    observed.running.values_mut().for_each(|all| drop(all.insert("files".into(), [].into())));
    observed.connectors = Some(vec![connector(json!({}))]);
    assert_eq!(settle(&mut observed).steps, []);
    observed.connectors = Some(vec![placed(Native)]);
    assert_eq!(settle(&mut observed).steps, [Step::DeleteConnector(Java, "files".into())]);
}

#[test]
fn secrets_stay_while_one_pool_does_not_answer() {
    let mut observed =
        Observed { connectors: Some(vec![placed(Native)]), ..pools(json!({"replicas": 1, "native": {}})) };
    settle(&mut observed);
    observed.connectors = Some(vec![]);
    let answer = observed.running.remove(&Native).unwrap();
    assert_eq!(plan(&observed).apply, []);
    observed.running.insert(Native, answer);
    assert_eq!(Vec::from_iter(plan(&observed).apply.iter().map(|one| one.kind)), [Kind::Secret, Kind::User]);
}

#[test]
fn an_error_of_one_pool_does_not_stop_the_other() {
    let mut observed = pools(json!({"replicas": 1, "native": {"config": {"group.id": "a"}}}));
    check_ready(
        settle(&mut observed),
        "InvalidConfig",
        "spec.connect.native.config: the operator sets group.id",
    );
    assert_eq!(sets(&observed), ["connect"]);
}
