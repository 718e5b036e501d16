//! The workers in the namespace of a tenant, and their Connectors.

use crate::connect::{check_ready, connector, pool, secret, settle, with_password};
use klamm_operator_api::{Cluster, Connector, Topic, WorkerKind::Native};
use klamm_plan::{
    Kind,
    connect::{Observed, Step, Tenant, plan},
    connector::{self, next_step},
    tenancy::Tenancy,
};
use serde_json::{Value, from_value, json};
use std::sync::Arc;

const POOL: &str = "orders-worker";
const OUTSIDE: &str = "_a.klamm-worker-offsets";
const INSIDE: &str = "a.klamm-worker-offsets";
const EARLIER: &str = "2020-01-01T00:00:00Z";

/// Each value that the tenant must not get has the word `platform`.
fn platform(prefix: &str) -> Cluster {
    let oauth = json!({
        "tokenUrl": "https://platform.example",
        "clientId": "platform",
        "clientSecretRef": {"name": "platform", "key": "platform"},
        "username": "platform",
    });
    let template = json!({"spec": {"serviceAccountName": "platform"}});
    let spec = json!({
        "tenants": [{"namespace": "team", "prefix": prefix}],
        "authorization": {"enabled": true},
        "bucket": {"url": "s3://platform", "secretRef": {"name": "platform"}},
        "connect": {
            "oauth": oauth,
            "volumes": [{"name": "platform", "secretName": "platform"}],
            "config": {"config.providers": "platform"},
            "template": template,
            "native": {"image": "mirror/worker:1", "template": template, "config": {"a": "platform"}},
        },
    });
    let mut cluster = Cluster { spec: from_value(spec).unwrap(), ..pool(json!({})).cluster };
    let established = json!({
        "type": "Established", "status": "True", "reason": "Ready", "message": "", "lastTransitionTime": EARLIER,
    });
    cluster.status.as_mut().unwrap().conditions = Some(vec![from_value(established).unwrap()]);
    cluster
}

fn of_team(spec: Value) -> Connector {
    let mut connector = connector(spec);
    connector.metadata.namespace = Some("team".into());
    connector.spec.cluster_ref.namespace = Some("shop".into());
    connector
}

fn observe(observed: &mut Observed, cluster: &Cluster) {
    observe_with(observed, cluster, &[]);
}

/// Reads the Cluster as the operator does. Kafka has the `topics`.
fn observe_with(observed: &mut Observed, cluster: &Cluster, topics: &[&str]) {
    let offsets = observed.objects.get(&(Kind::Topic, format!("{POOL}-offsets")));
    let offsets: Option<Topic> = offsets.map(|one| from_value(one.content.clone()).unwrap());

    let mut tenant = Tenant::new(cluster, "team", offsets.as_ref());
    observed.cluster = tenant.view(cluster, observed.connectors.as_ref().unwrap(), None);
    if let Some(asked) = tenant.topics_to_find(&observed.cluster) {
        tenant.learn(|topic| asked.iter().any(|one| one == topic) && topics.contains(&topic));
    }
    observed.tenant = Some(tenant);
}

fn unsettled(cluster: &Cluster, specs: &[Value]) -> Observed {
    let mut observed = Observed {
        connectors: Some(specs.iter().cloned().map(of_team).collect()),
        workers: vec![crate::native::worker(Native)],
        running: [(Native, [].into())].into(),
        ..pool(json!({}))
    };
    observed.secrets.insert(POOL.into(), secret("client.properties", b"sasl.jaas.config=sesame\n"));
    observe(&mut observed, cluster);
    observed
}

fn settled(prefix: &str, specs: &[Value]) -> Observed {
    let mut observed = unsettled(&platform(prefix), specs);
    settle(&mut observed);
    observed
}

fn object(observed: &Observed, kind: Kind) -> &Value {
    &observed.objects[&(kind, POOL.to_owned())].content
}

fn deleted(observed: &Observed) -> Vec<Kind> {
    let kind = |step| if let Step::DeleteObject { kind, .. } = step { Some(kind) } else { None };
    plan(observed).steps.into_iter().filter_map(kind).collect()
}

/// Returns what the reconciliation of the first Connector sees.
fn first_connector(pool: &Observed) -> connector::Observed {
    let mut cluster = pool.cluster.clone();
    cluster.status.as_mut().unwrap().connect = plan(pool).status;
    let user = pool.objects.get(&(Kind::User, POOL.to_owned()));

    connector::Observed {
        connector: pool.connectors.as_ref().unwrap()[0].clone(),
        now: pool.now.clone(),
        cluster: Some(Arc::new(cluster)),
        tenant: pool.tenant.clone(),
        is_watched: true,
        user: user.map(|user| Arc::new(from_value(user.content.clone()).unwrap())),
        secrets: pool.secrets.clone(),
        workers: pool.workers.clone(),
        instances: [(Native, Ok(None))].into(),
        repetition: None,
    }
}

fn check_connector(pool: &Observed, reason: &str, text: &str) {
    crate::connector::check_ready(&first_connector(pool), None, reason, text);
}

#[test]
fn the_workers_get_nothing_of_the_platform() {
    let mut cluster = platform("a.");
    cluster.spec.restore_from =
        from_value(json!({"url": "s3://platform", "secretRef": {"name": "platform"}})).ok();
    let mut observed = settled("a.", &[with_password()]);
    observe(&mut observed, &cluster);
    check_ready(settle(&mut observed), "Ready", "1 of 1");

    for object in observed.objects.values() {
        assert!(!object.content.to_string().contains("platform"), "{}", object.content);
        assert_eq!(object.metadata.namespace.as_deref(), Some("team"));
        assert_eq!(object.metadata.owner_references, None);
    }

    let pod = &object(&observed, Kind::StatefulSet)["spec"]["template"]["spec"];
    assert_eq!([&pod["serviceAccountName"], &pod["containers"][0]["image"]], [POOL, "mirror/worker:1"]);
    let file = object(&observed, Kind::ConfigMap)["data"]["worker.properties"].as_str().unwrap();
    for line in [
        "group.id=_a.klamm-worker",
        "offset.storage.topic=_a.klamm-worker-offsets",
        "klamm.rest.authentication=token",
    ] {
        assert!(file.lines().any(|one| one == line), "{line}: {file}");
    }
}

#[test]
fn a_service_account_is_created_but_never_changed() {
    let mut observed = Observed { workers: vec![], ..unsettled(&platform("a."), &[json!({})]) };
    settle(&mut observed);

    observed.objects.get_mut(&(Kind::ServiceAccount, POOL.to_owned())).unwrap().metadata.labels = None;
    assert!(plan(&observed).apply.is_empty());
    check_ready(plan(&observed), "Starting", "0 of 1");
}

#[test]
fn permissions_end_at_the_prefix() {
    let rules = |pool: &Observed| {
        let text = |rule: &Value| {
            let star = if rule["pattern"] == "prefix" { "*" } else { "" };
            format!("{} {}{star}", rule["resource"], rule["name"]).replace('"', "")
        };
        let all = object(pool, Kind::User)["spec"]["acls"].as_array().unwrap().iter().map(text);
        Vec::from_iter(all.filter(|rule| !rule.contains(" _a.klamm-worker")))
    };

    let history = "schema.history.internal.kafka.topic";
    for (config, expected, default) in [
        (json!({"topics": "a.b"}), ["topic a.b", "group a.connect-files"], "a.connect-files"),
        (json!({"topics.regex": "a.b.*"}), ["group a.connect-files", "topic a.*"], "a.connect-files"),
        (
            json!({"topic.prefix": "a.db", "heartbeat.interval.ms": 1, history: "history"}),
            ["topic a.db*", "topic a.heartbeat.a.db"],
            "a.heartbeat",
        ),
    ] {
        let pool = settled("a.", &[json!({"config": config})]);
        let mut actual = rules(&pool);
        let mut expected = expected;
        actual.sort();
        expected.sort_unstable();
        assert_eq!(actual, expected);

        let Some(connector::Step::Configure { settings, .. }) = next_step(&first_connector(&pool)) else {
            panic!("{config} does not run")
        };
        assert!(settings.values().any(|value| value == default), "{settings:?}");
    }

    for (spec, text) in [
        (json!({"config": {"topics": "a.b,b.c"}}), "the topic b.c does not begin with \"a.\""),
        (json!({"config": {"topics.regex": "b\\..*"}}), "the topic b.* "),
        (json!({"config": {"topics": "a.b", "consumer.override.group.id": "g"}}), "the group g "),
        (
            json!({"config": {"topics": "a.b", "errors.deadletterqueue.topic.name": "dead"}}),
            "the topic dead ",
        ),
        (json!({"config": {"topic.prefix": "db"}}), "the topic db* "),
        (json!({"class": "MySqlConnector", "config": {"topic.prefix": "a"}}), "the schema change topic a "),
        (json!({"access": [{"consume": "a"}]}), "the topic a "),
        (json!({"worker": "Java"}), "only native workers"),
    ] {
        let pool = settled("a.", &[spec]);
        assert!(rules(&pool).is_empty(), "{text}");
        check_connector(&pool, "NotPermitted", text);
    }
}

#[test]
fn a_pattern_does_not_match_the_topics_of_the_workers() {
    for (regex, expected) in [
        (r"a\..*", r"(?!\Qa.klamm-worker-\E(?:configs|offsets|status)$)(?:a\..*)"),
        (
            r"a\.b|.*",
            concat!(
                r"(?!\Q_a.klamm-worker-\E(?:configs|offsets|status)$)",
                r"(?!\Qa.klamm-worker-\E(?:configs|offsets|status)$)(?:a\.b|.*)"
            ),
        ),
        (r"a\.db\..*", r"a\.db\..*"),
    ] {
        let pool = settled("a.", &[json!({"config": {"topics.regex": regex}})]);
        let Some(connector::Step::Configure { settings, .. }) = next_step(&first_connector(&pool)) else {
            panic!("{regex} does not run")
        };
        assert_eq!(settings["topics.regex"], expected);
    }
}

#[test]
fn the_workers_end_after_the_last_connector_and_keep_the_offsets() {
    assert!(plan(&unsettled(&platform("a."), &[])).apply.is_empty());

    let mut observed = settled("a.", &[json!({})]);
    observed.connectors = Some(vec![]);
    observed.running.insert(Native, [("files".into(), [].into())].into());
    assert_eq!(plan(&observed).steps, [Step::DeleteConnector(Native, "files".into())]);

    observed.running.insert(Native, [].into());
    assert_eq!(deleted(&observed), [Kind::StatefulSet]);

    observed.workers.clear();
    let all = deleted(&observed);
    assert_eq!((all.len(), all.last()), (observed.objects.len(), Some(&Kind::Service)));
    let mut topics = observed.objects.iter().filter(|((kind, _), _)| *kind == Kind::Topic);
    assert!(topics.all(|(_, topic)| topic.content["spec"]["onDelete"] == "Retain"));
}

#[test]
fn a_removed_tenant_loses_its_workers() {
    let mut observed = settled("a.", &[json!({})]);
    let mut cluster = platform("a.");
    cluster.spec.tenants = None;
    observe(&mut observed, &cluster);

    assert_eq!(deleted(&observed), [Kind::StatefulSet]);
    check_connector(&observed, "NotPermitted", "does not name the namespace team");
    assert_eq!(connector::report(&first_connector(&observed), None).status.worker, None);
}

#[test]
fn the_names_stay_while_the_prefix_covers_them() {
    let replaced = [Kind::User, Kind::Topic, Kind::Topic, Kind::Topic];
    for (prefix, expected) in [("a.", &[][..]), ("*", &[]), ("a.b.c.", &replaced), ("b.", &replaced)] {
        let mut observed = settled("a.b.", &[json!({})]);
        observe(&mut observed, &platform(prefix));
        assert_eq!(deleted(&observed), expected, "{prefix}");
    }

    let with_full_access = settled("*", &[json!({})]);
    assert_eq!(object(&with_full_access, Kind::User)["spec"]["username"], "orders-connect.team.klamm-worker");
}

fn offsets(observed: &Observed) -> &Value {
    &observed.objects[&(Kind::Topic, format!("{POOL}-offsets"))].content["spec"]["topicName"]
}

fn without_objects(cluster: &Cluster, topics: &[&str]) -> Observed {
    let mut observed = unsettled(cluster, &[json!({})]);
    observe_with(&mut observed, cluster, topics);
    observed
}

#[test]
fn only_workers_whose_offsets_are_in_the_prefix_get_names_there() {
    let cluster = platform("a.");
    let tenancy = Tenancy::new(&cluster.spec);
    for (in_kafka, expected) in [(&[][..], OUTSIDE), (&[OUTSIDE], OUTSIDE), (&[INSIDE], INSIDE)] {
        let mut observed = without_objects(&cluster, in_kafka);
        settle(&mut observed);
        assert_eq!(offsets(&observed), expected);
        assert_eq!(object(&observed, Kind::User)["spec"]["username"], "a.klamm-worker");

        let rules = object(&observed, Kind::User)["spec"]["acls"].as_array().unwrap();
        let worker = expected.strip_suffix("-offsets").unwrap();
        let own = rules.iter().filter(|rule| rule["name"].as_str().unwrap().starts_with(worker));
        assert_eq!(own.count(), 4, "three topics and the group: {rules:?}");
        for (_, topic) in observed.objects.iter().filter(|((kind, _), _)| *kind == Kind::Topic) {
            tenancy.admit_topic(&from_value(topic.content.clone()).unwrap()).unwrap();
        }

        // From now on the Topic decides.
        observe_with(&mut observed, &cluster, &[OUTSIDE, INSIDE]);
        let next = plan(&observed);
        assert!(next.apply.is_empty() && next.steps.is_empty());
    }

    for foreign in ["_b.klamm-worker-offsets", "_a.orders", "_a.klamm-worker", "__a.klamm-worker-offsets"] {
        assert!(!tenancy.permits_topic(Some("team"), foreign), "{foreign}");
    }
}

#[test]
fn the_names_are_never_guessed() {
    let (mut restoring, mut standby) = (platform("a."), platform("a."));
    restoring.status.as_mut().unwrap().conditions = None;
    standby.spec.standby = from_value(json!({"bootstrapServers": "west:9092"})).ok();

    for (cluster, in_kafka, reason, text) in [
        (restoring, &[][..], "ClusterNotReady", "Waiting for the topics"),
        (standby, &[], "ClusterNotReady", "Waiting for the topics"),
        (platform("a."), &[OUTSIDE, INSIDE], "NameConflict", "must delete the outdated one"),
    ] {
        let next = plan(&without_objects(&cluster, in_kafka));
        assert!(next.apply.is_empty() && next.steps.is_empty(), "{text}");
        check_ready(next, reason, text);
    }
}

#[test]
fn the_workers_of_a_deleted_cluster_do_not_name_the_topics_of_its_successor() {
    let mut cluster = platform("a.");
    let mut observed = settled("a.", &[json!({})]);
    let topic = observed.objects.get_mut(&(Kind::Topic, format!("{POOL}-offsets"))).unwrap();
    topic.content["metadata"]["creationTimestamp"] = json!(EARLIER);

    for (created, expected) in [(EARLIER, &[][..]), ("2020-01-01T00:00:01Z", &[Kind::StatefulSet])] {
        cluster.metadata.creation_timestamp = from_value(json!(created)).unwrap();
        observe_with(&mut observed, &cluster, &[INSIDE]);
        assert_eq!(deleted(&observed), expected);
    }

    observed.workers.clear();
    assert_eq!(deleted(&observed).len(), observed.objects.len());
}

#[test]
fn a_cluster_of_the_same_name_does_not_take_the_workers() {
    let mut observed = settled("a.", &[json!({})]);
    let mut other = platform("a.");
    other.metadata.namespace = Some("staging".into());
    observed.workers.clear();

    observe(&mut observed, &other);
    assert!(plan(&observed).apply.is_empty());
    check_connector(&observed, "NoWorkers", "StatefulSet orders-worker already exists");

    observed.connectors = Some(vec![]);
    assert_eq!(deleted(&observed), []);
}

#[test]
fn a_refused_pod_shows_on_the_connector_and_is_tried_again() {
    let mut observed = settled("a.", &[json!({})]);
    observed.workers.clear();
    observed.warnings.insert(Native, "exceeded quota: team".into());
    settle(&mut observed);
    check_connector(&observed, "NoWorkers", "exceeded quota: team");

    observed.now.0 += std::time::Duration::from_secs(30);
    assert_eq!(Vec::from_iter(plan(&observed).apply.iter().map(|one| one.kind)), [Kind::StatefulSet]);
}

#[test]
fn each_amount_is_the_highest_of_the_connectors() {
    let resources = |all: &[Value]| {
        let specs = Vec::from_iter(all.iter().map(|one| json!({"workerResources": one})));
        object(&settled("a.", &specs), Kind::StatefulSet)["spec"]["template"]["spec"]["containers"][0]["resources"]
            .clone()
    };
    let first = json!({"limits": {"memory": "1Gi", "cpu": 0.5}});
    let second = json!({"limits": {"memory": "900Mi", "cpu": "600m"}, "requests": {"cpu": "10m"}});

    assert_eq!(
        resources(&[first, second, Value::Null]),
        json!({"limits": {"memory": "1Gi", "cpu": "600m"}, "requests": {"cpu": "10m"}})
    );
    assert_eq!(resources(&[json!({})]), json!({}));
    assert_eq!(resources(&[Value::Null])["limits"]["memory"], "1Gi");
}
