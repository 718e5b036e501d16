//! Tables of Topics: their Connectors, and `status.table`.

use crate::connect::{object, pool, secret, settle};
use klamm_operator_api::{Connector, Topic, WorkerKind::Native};
use klamm_plan::{
    Kind,
    connector::{self, Step},
    table::{Figures, Observed, connector_name, plan},
};
use serde_json::{Value, from_value, json};
use std::sync::Arc;

const NAME: &str = "orders-table-sales";

fn topic(namespace: &str, name: &str, table: Value) -> Topic {
    let spec = json!({"clusterRef": {"name": "orders", "namespace": "shop"}, "table": table});
    from_value(json!({"metadata": {"name": name, "namespace": namespace}, "spec": spec})).unwrap()
}

fn conditions(all: &[(&str, &str, &str)]) -> Option<Vec<klamm_operator_api::Condition>> {
    let time = "2025-12-31T23:59:00Z";
    let all = all.iter().map(|(kind, status, reason)| {
        json!({"type": kind, "status": status, "reason": reason, "message": "why", "lastTransitionTime": time})
    });
    from_value(all.collect()).unwrap()
}

fn observed(topics: Vec<Topic>) -> Observed {
    let mut pool = pool(Value::Null);
    pool.cluster.status.as_mut().unwrap().conditions =
        conditions(&[("BucketAvailable", "True", "BucketWorks")]);
    let bucket = json!({"url": "s3://acme/orders", "secretRef": {"name": "s3"}});
    Observed {
        cluster: pool.cluster,
        accepted: from_value(
            json!({"bucket": bucket, "tenants": [{"namespace": "team", "prefix": "team."}]}),
        )
        .unwrap(),
        now: pool.now,
        topics,
        connectors: Some([].into()),
        secrets: [("s3".into(), Ok([].into())), ("login".into(), Ok(["token".into()].into()))].into(),
        readings: [].into(),
        failed: None,
    }
}

/// Carries out plans until nothing changes, and returns the status of the last Topic.
fn converge(observed: &mut Observed) -> Value {
    for _ in 0..2 {
        let plan = plan(observed);
        let connectors = observed.connectors.as_mut().unwrap();
        plan.delete.iter().for_each(|(name, _)| drop(connectors.remove(name)));
        for mut resource in plan.apply {
            resource.manifest["metadata"]["uid"] = json!("u");
            connectors.insert(resource.name, from_value(resource.manifest).unwrap());
        }
        for (index, status) in plan.statuses {
            observed.topics[index].status.get_or_insert_default().table = status;
        }
    }
    let last = plan(observed);
    assert!(last.apply.is_empty() && last.delete.is_empty() && last.statuses.is_empty(), "{last:?}");
    json!(observed.topics.last().and_then(|topic| topic.status.as_ref()?.table.as_ref()))
}

fn names(observed: &Observed) -> Vec<&String> {
    observed.connectors.iter().flatten().map(|(name, _)| name).collect()
}

#[track_caller]
fn check_ready(status: &Value, reason: &str, text: &str) {
    let ready = &status["conditions"][0];
    assert!(ready["reason"] == reason && ready["message"].as_str().unwrap().contains(text), "{status}");
}

fn connector_of(table: Value) -> Connector {
    let mut observed = observed(vec![topic("shop", "sales", table)]);
    converge(&mut observed);
    observed.connectors.unwrap().remove(NAME).unwrap()
}

pub fn derived() -> Connector {
    connector_of(json!({}))
}

#[test]
fn the_remedies_of_a_table_reach_its_connector() {
    let spec = json!(connector_of(json!({"takeover": "from-1", "replay": 2, "deletionVectors": true})).spec);

    assert_eq!(spec["config"]["table.takeover"], "from-1");
    assert_eq!(spec["config"]["table.replay"], "2");
    assert_eq!(spec["config"]["table.deletion.vectors"], "true");
}

#[test]
fn the_table_of_a_tenant_gets_only_the_schemas_of_its_prefix() {
    let mut observed = observed(vec![topic("shop", "sales", json!({})), topic("team", "team.a", json!({}))]);
    observed.accepted.authorization = from_value(json!({"enabled": true})).unwrap();
    converge(&mut observed);

    let connectors = json!(observed.connectors);
    let prefix = |name: &str| &connectors[name]["spec"]["config"]["schema.registry.subject.prefix"];
    assert_eq!([prefix(NAME), prefix("orders-table-team.a")], [&Value::Null, &json!("team.")]);
}

#[test]
fn a_table_becomes_a_native_connector() {
    let spec =
        json!(connector_of(json!({"format": "Delta", "partitionBy": ["day(time)", "bucket(4, id)"]})).spec);
    let config = json!({
        "topics": "sales",
        "table.format": "Delta",
        "table.partition.by": "day(time),bucket(4, id)",
        "table.bucket.url": "s3://acme/orders",
        "table.bucket.credentials.dir": "/run/klamm/bucket",
    });
    let cluster = json!({"name": "orders"});
    assert_eq!(
        spec,
        json!({"clusterRef": cluster, "class": "klamm.TableSink", "worker": "Native", "config": config})
    );

    let spec =
        json!(connector_of(json!({"catalog": {"url": "https://c", "secretRef": {"name": "login"}}})).spec);
    assert_eq!(
        (&spec["config"]["table.catalog.url"], &spec["config"]["table.bucket.url"]),
        (&json!("https://c"), &Value::Null)
    );
    assert_eq!(
        spec["secretConfig"],
        json!([{"key": "table.catalog.token", "secretKeyRef": {"name": "login", "key": "token"}}])
    );
}

#[test]
fn the_properties_of_a_catalog_become_settings() {
    let catalog = json!({
        "url": "https://c", "namespace": "shop", "tableName": "all_sales", "secretRef": {"name": "aws"},
        "properties": {"rest.sigv4-enabled": true, "rest.signing-name": "glue", "url": "https://other"},
    });
    let mut observed = observed(vec![topic("shop", "sales", json!({"catalog": catalog}))]);
    let keys = ["README", "rest.access-key-id", "rest.secret-access-key"];
    observed.secrets.insert("aws".into(), Ok(keys.map(String::from).into()));
    converge(&mut observed);

    let spec = json!(observed.connectors.unwrap()[NAME].spec);
    for (name, value) in [
        ("table.catalog.url", "https://c"),
        ("table.catalog.rest.sigv4-enabled", "true"),
        ("table.catalog.rest.signing-name", "glue"),
        ("table.namespace", "shop"),
        ("table.name", "all_sales"),
    ] {
        assert_eq!(spec["config"][name], value);
    }
    let secrets: Vec<_> = spec["secretConfig"].as_array().unwrap().iter().map(|one| &one["key"]).collect();
    assert_eq!(secrets, ["table.catalog.rest.access-key-id", "table.catalog.rest.secret-access-key"]);
}

#[test]
fn each_topic_has_its_own_valid_name() {
    let long = "a".repeat(249);
    let names =
        ["a.b", "a_b", "A.b", "a-b", "a..b", "a-", &long].map(|topic| connector_name("orders", topic));
    assert_eq!(std::collections::BTreeSet::from_iter(&names).len(), names.len());
    assert_eq!(names[0], "orders-table-a.b");
    for name in &names[1..] {
        assert!(name.len() <= 253 && !name.ends_with('-'), "{name}");
        assert!(
            name.chars().all(|one| one.is_ascii_lowercase() || one.is_ascii_digit() || one == '-'),
            "{name}"
        );
    }
}

#[test]
fn the_connector_reads_its_topic_and_the_registry_as_the_workers_user() {
    let mut pool = pool(Value::Null);
    pool.cluster.status.as_mut().unwrap().registry =
        from_value(json!({"url": "https://r", "listener": "secure"})).unwrap();
    pool.secrets
        .insert("orders-connect".into(), secret("client.properties", b"basic.auth.user.info=u:hunter2\n"));
    pool.connectors = Some(vec![derived()]);
    settle(&mut pool);
    let user = object(&pool, Kind::User).clone();
    assert!(user.to_string().contains(r#""name":"sales","operations":["Read","DescribeConfigs"]"#), "{user}");
    let observed = connector::Observed {
        connector: derived(),
        now: pool.now,
        cluster: Some(Arc::new(pool.cluster)),
        tenant: None,
        is_watched: true,
        user: Some(Arc::new(from_value(user).unwrap())),
        secrets: pool.secrets,
        workers: vec![crate::native::worker(Native)],
        instances: [(Native, Ok(None))].into(),
        repetition: None,
    };
    let Some(Step::Configure { settings, .. }) = connector::next_step(&observed) else {
        panic!("no settings")
    };
    assert_eq!(settings["schema.registry.url"], "https://r");
    assert_eq!(
        settings["basic.auth.user.info"],
        "${klammuser:/run/klamm/user/client.properties:basic.auth.user.info}"
    );
}

#[test]
fn the_status_has_the_figures_or_the_cause() {
    let mut observed = observed(vec![topic("shop", "sales", json!({}))]);
    check_ready(&converge(&mut observed), "Starting", NAME);
    let now = observed.now.clone();
    let set_status = |observed: &mut Observed, status: &str, reason: &str| {
        let ready = json!({
            "type": "Ready", "status": status, "reason": reason, "message": "m", "lastTransitionTime": now,
        });
        let connector = observed.connectors.as_mut().unwrap().get_mut(NAME).unwrap();
        connector.status = from_value(json!({"conditions": [ready], "state": "Running"})).unwrap();
    };
    set_status(&mut observed, "True", "Ready");
    let figures =
        Figures { location: "s3://l".into(), rows: 7, bad_records: 2, lag_seconds: Some(3), notices: vec![] };
    observed.readings.insert(NAME.into(), Ok(Some(figures)));
    let status = converge(&mut observed);
    check_ready(&status, "Ready", "Rejected records: 2");
    assert_eq!(json!([status["location"], status["rows"], status["lagSeconds"]]), json!(["s3://l", 7, 3]));

    observed.readings.insert(NAME.into(), Err("access denied".into()));
    let status = converge(&mut observed);
    check_ready(&status, "BucketFailed", "access denied");
    assert_eq!(json!([status["rows"], status["lagSeconds"]]), json!([7, null]));
    set_status(&mut observed, "False", "Retrying");
    let connector = observed.connectors.as_mut().unwrap().get_mut(NAME).unwrap();
    connector.status.as_mut().unwrap().tasks =
        from_value(json!([{"id": 0, "state": "Running", "trace": "no answer"}])).unwrap();
    check_ready(&converge(&mut observed), "BucketFailed", "no answer");
    set_status(&mut observed, "False", "TaskFailed");
    check_ready(&converge(&mut observed), "TaskFailed", "Connector orders-table-sales: m");

    observed.topics[0].spec.table = None;
    assert_eq!((converge(&mut observed), names(&observed).len()), (Value::Null, 0));
}

#[test]
fn a_refused_table_has_no_connector() {
    let catalog = |secret: Value| json!({"catalog": {"url": "https://c", "secretRef": secret}});
    let mut twin = topic("shop", "twin", json!({}));
    twin.spec.topic_name = Some("sales".into());
    for (other, reason, text) in [
        (topic("team", "other", json!({})), "NotPermitted", "the prefix"),
        (topic("team", "team.a", catalog(Value::Null)), "NotPermitted", "only for Topics in the namespace"),
        (topic("shop", "a", catalog(json!({"name": "s3"}))), "SecretUnusable", "neither the key token"),
        (topic("shop", "sales_errors", json!({})), "NameConflict", "rejected records"),
        (twin, "NameConflict", "the Topic sales has the table"),
    ] {
        let mut observed = observed(vec![topic("shop", "sales", json!({})), other]);
        check_ready(&converge(&mut observed), reason, text);
        assert_eq!(names(&observed), [NAME]);
    }
    let mut observed = observed(vec![topic("team", "team.a", json!({}))]);
    converge(&mut observed);
    assert_eq!(names(&observed), ["orders-table-team.a"]);
    observed.accepted.bucket = None;
    check_ready(&converge(&mut observed), "InvalidSpec", "needs spec.bucket of the Cluster");
    assert_eq!(names(&observed).len(), 0);
}

#[test]
fn connectors_of_users_and_of_paused_topics_stay() {
    let mut observed = observed(vec![topic("shop", "sales", json!({}))]);
    converge(&mut observed);
    observed.secrets.insert("s3".into(), Err("does not exist".into()));
    check_ready(&converge(&mut observed), "SecretUnusable", "the Secret s3 does not exist");
    observed.topics[0].spec.table = None;
    observed.topics[0].metadata.annotations = Some([("klamm.dev/pause".into(), "true".into())].into());
    converge(&mut observed);
    assert_eq!(names(&observed), [NAME]);

    observed.topics = vec![topic("shop", "sales", json!({}))];
    observed.connectors = Some([(NAME.into(), crate::connect::connector(json!({})))].into());
    check_ready(&converge(&mut observed), "NameConflict", "does not belong to this table");
    observed.topics.clear();
    converge(&mut observed);
    assert_eq!(names(&observed), [NAME]);
}

#[test]
fn a_table_of_changes_sets_the_mode() {
    assert_eq!(json!(connector_of(json!({"changes": true})).spec)["config"]["table.mode"], "changes");
}

#[test]
fn no_table_starts_in_a_bucket_that_the_brokers_refuse() {
    let mut observed = observed(vec![topic("shop", "sales", json!({}))]);
    let refused = conditions(&[("BucketAvailable", "False", "BucketFailed")]);
    let accepted =
        std::mem::replace(&mut observed.cluster.status.as_mut().unwrap().conditions, refused.clone());
    check_ready(&converge(&mut observed), "BucketFailed", "why");

    observed.cluster.status.as_mut().unwrap().conditions = accepted;
    observed.now.0 -= std::time::Duration::from_secs(55);
    check_ready(&converge(&mut observed), "Starting", "until the brokers use the bucket");
    assert_eq!(names(&observed).len(), 0);

    observed.cluster.status.as_mut().unwrap().backup =
        from_value(json!({"ageSeconds": 15, "bytes": 1})).unwrap();
    converge(&mut observed);
    observed.cluster.status.as_mut().unwrap().conditions = refused;
    check_ready(&converge(&mut observed), "Starting", NAME);
}

#[test]
fn a_table_follows_its_bucket_with_its_rows() {
    let mut observed = observed(vec![topic("shop", "sales", json!({}))]);
    let urls = |observed: &mut Observed, location: Option<&str>| {
        let figures = location.map(|location| Figures { location: location.into(), ..Figures::default() });
        converge(observed);
        observed.readings.insert(NAME.into(), Ok(figures));
        converge(observed);
        let config = json!(observed.connectors.as_ref().unwrap()[NAME].spec.config);
        json!([config["table.bucket.url"], config["table.restore.url"]])
    };
    let old = Some("s3://acme/orders/tables/sales");
    assert_eq!(urls(&mut observed, old), json!(["s3://acme/orders", null]));

    observed.accepted.bucket.as_mut().unwrap().url = "s3://acme/new".into();
    let rolling =
        conditions(&[("BucketAvailable", "True", "BucketWorks"), ("Reconciling", "True", "Rolling")]);
    let done = std::mem::replace(&mut observed.cluster.status.as_mut().unwrap().conditions, rolling);
    assert_eq!(urls(&mut observed, old), json!(["s3://acme/orders", null]));

    observed.cluster.status.as_mut().unwrap().conditions = done;
    assert_eq!(urls(&mut observed, None), json!(["s3://acme/new", "s3://acme/orders"]));
    assert_eq!(urls(&mut observed, Some("s3://acme/new/tables/sales")), json!(["s3://acme/new", null]));
}

#[test]
fn a_table_has_the_health_of_its_connector() {
    let mut observed = observed(vec![topic("shop", "sales", json!({}))]);
    assert_eq!(converge(&mut observed)["conditions"][1]["status"], "Unknown");

    let connector = observed.connectors.as_mut().unwrap().get_mut(NAME).unwrap();
    connector.status.get_or_insert_default().conditions = conditions(&[("Healthy", "False", "TableFailing")]);
    let healthy = &converge(&mut observed)["conditions"][1];
    assert_eq!(
        [&healthy["type"], &healthy["status"], &healthy["reason"]],
        ["Healthy", "False", "TableFailing"]
    );
}
