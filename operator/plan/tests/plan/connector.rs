//! Connectors, with workers that carry out each step at once.

use crate::connect::{connector, object, pool, secret, settle, with_password};
use klamm_advice::Losses;
use klamm_operator_api::{RunState, TargetState, WorkerKind::Java};
use klamm_plan::{
    Kind,
    connector::{
        Assignment, Instance, Observed, Outcome, Progress, Step, Validation, check_health, next_step, report,
    },
};
use serde_json::{Value, from_value, json};
use std::{sync::Arc, time::Duration};

pub fn new(spec: Value) -> Observed {
    let (connector, mut pool) = (connector(spec), pool(json!({})));
    pool.connectors = Some(vec![connector.clone()]);
    settle(&mut pool);
    let user = Some(Arc::new(from_value(object(&pool, Kind::User).clone()).unwrap()));
    let cluster = Some(Arc::new(pool.cluster));
    Observed {
        connector,
        now: pool.now,
        cluster,
        tenant: None,
        is_watched: true,
        user,
        secrets: pool.secrets,
        workers: pool.workers,
        instances: [(Java, Ok(None))].into(),
        repetition: None,
    }
}

fn running(spec: Value) -> Observed {
    let mut observed = new(spec);
    run(&mut observed, 2);
    check_ready(&observed, None, "Ready", "");
    observed
}

fn instance(observed: &mut Observed) -> &mut Instance {
    observed.instances.get_mut(&Java).unwrap().as_mut().unwrap().get_or_insert_default()
}

fn carry_out(observed: &mut Observed, step: &Step) {
    if let Step::Configure { settings, .. } = step {
        instance(observed).settings = settings.clone();
    }
    if let Step::Configure { initial_state: Some(state), .. } | Step::ChangeState(state) = step {
        let one = Assignment {
            state: from_value(json!(state)).unwrap(),
            worker: observed.workers[0].address,
            trace: None,
        };
        instance(observed).tasks =
            (*state != TargetState::Stopped).then(|| (0, one.clone())).into_iter().collect();
        instance(observed).connector = one;
    }
}

/// Reconciles once a second. Returns the seconds with a step, and the steps.
fn run(observed: &mut Observed, seconds: u64) -> (Vec<u64>, Vec<Step>) {
    let reconcile = |second| {
        let step = next_step(observed);
        let outcome = step.as_ref().map(|step| match step {
            Step::Configure { .. } => Outcome::Validation(Validation::default()),
            Step::Offsets(_) => Outcome::Offsets(vec![]),
            _ => Outcome::Done,
        });
        let report = report(observed, outcome.as_ref());
        (observed.connector.status, observed.repetition) = (Some(report.status), report.repetition);
        observed.now.0 += Duration::from_secs(1);
        step.inspect(|step| carry_out(observed, step)).map(|step| (second, step))
    };
    (0..seconds).filter_map(reconcile).unzip()
}

pub fn check_ready(observed: &Observed, outcome: Option<Outcome>, reason: &str, text: &str) {
    let status = report(observed, outcome.as_ref()).status;
    assert!(!json!(status).to_string().contains("hunter2"));
    let ready = status.conditions.unwrap().remove(0);
    assert!(ready.reason == reason && ready.message.contains(text), "{ready:?}");
}

fn fail(observed: &mut Observed) {
    let trace = format!("Outer\n{}Caused by: wrong password hunter2\n\tat b", "\tat a\n".repeat(50));
    let task = instance(observed).tasks.get_mut(&0).unwrap();
    (task.state, task.trace) = (RunState::Failed, Some(trace));
}

fn annotate(observed: &mut Observed, name: &str) {
    observed.connector.metadata.annotations = Some([(name.to_owned(), "true".to_owned())].into());
}

#[test]
fn a_task_without_progress_is_not_ready_and_is_not_restarted() {
    let mut observed = running(with_password());
    instance(&mut observed).tasks.get_mut(&0).unwrap().trace = Some("no answer for hunter2".into());

    assert_eq!(run(&mut observed, 60).1, []);
    check_ready(&observed, None, "Retrying", "Task 0 makes no progress: no answer for [hidden]");
}

#[test]
fn a_step_without_effect_stalls_until_it_has_one() {
    let accepted = Outcome::Validation(Validation::default());
    for (outcome, waiting, stalled) in [
        (accepted, "Starting", "NoEffect"),
        (Outcome::Failure("409".into()), "RequestFailed", "RequestFailed"),
    ] {
        let mut observed = running(with_password());
        instance(&mut observed).settings.clear();
        let attempt = |observed: &mut Observed, seconds| {
            observed.now.0 += Duration::from_secs(seconds);
            let report = report(observed, Some(&outcome));
            observed.repetition = report.repetition;
            assert!(!json!(report.status).to_string().contains("hunter2"));

            let applied = report.status.conditions.unwrap().into_iter().find(|one| one.type_ == "Applied");
            applied.map(|one| format!("{} {}", one.status, one.reason)).unwrap()
        };
        assert_eq!(attempt(&mut observed, 0), format!("Unknown {waiting}"));
        assert_eq!(attempt(&mut observed, 59), format!("Unknown {waiting}"));
        assert_eq!(attempt(&mut observed, 1), format!("False {stalled}"));

        run(&mut observed, 2);
        check_ready(&observed, None, "Ready", "");
        instance(&mut observed).settings.clear();
        assert_eq!(attempt(&mut observed, 0), format!("Unknown {waiting}"), "the deadline begins again");
    }
}

#[test]
fn restarts_back_off_and_end() {
    let mut observed = running(with_password());
    fail(&mut observed);
    assert_eq!(run(&mut observed, 2000).0, [0, 10, 30, 70, 150, 310, 630]);
    check_ready(&observed, None, "RestartsExhausted", "7 of 7 restarts: wrong password [hidden]");
    annotate(&mut observed, "klamm.dev/restart");
    assert_eq!(
        run(&mut observed, 5).1,
        [false, true].map(|only_failed| Step::Restart { only_failed, state: None })
    );
    carry_out(&mut observed, &Step::ChangeState(TargetState::Running));
    run(&mut observed, 600);
    assert_eq!(observed.connector.status.unwrap().restarts, None);
}

#[test]
fn a_resync_is_requested_until_the_workers_have_it() {
    let mut observed = running(json!({}));
    annotate(&mut observed, "klamm.dev/resync");
    assert_eq!(run(&mut observed, 1).1, [Step::Resync("true".into())]);
    check_ready(&observed, Some(Outcome::Refusal("no table".into())), "InvalidSpec", "resync: no table");

    let resync = json!({"observed": "true", "tables": ["true id=1: the snapshot is running"]});
    instance(&mut observed).resync = from_value(resync.clone()).unwrap();
    assert_eq!(run(&mut observed, 3).1, []);
    assert_eq!(json!(observed.connector.status)["resync"], resync);
}

#[test]
fn offsets_are_reset_once_for_each_id() {
    let mut observed = running(json!({}));
    for id in ["1", "2"] {
        observed.connector.spec.offsets = from_value(json!({"action": "Reset", "id": id})).unwrap();
        let reset = Step::Offsets(observed.connector.spec.offsets.clone().unwrap());
        assert_eq!(
            run(&mut observed, 9).1,
            [Step::ChangeState(TargetState::Stopped), reset, Step::ChangeState(TargetState::Running)]
        );
    }
}

#[test]
fn edits_are_reverted_unless_the_operator_is_paused() {
    let mut observed = running(json!({}));
    instance(&mut observed).settings.insert("added".into(), "1".into());
    carry_out(&mut observed, &Step::ChangeState(TargetState::Paused));
    annotate(&mut observed, "klamm.dev/pause");
    assert_eq!(run(&mut observed, 5).1, []);
    annotate(&mut observed, "other");
    assert!(matches!(
        run(&mut observed, 5).1[..],
        [Step::Configure { .. }, Step::ChangeState(TargetState::Running)]
    ));
}

#[test]
fn a_connector_with_invalid_settings_can_be_stopped() {
    let mut observed = running(json!({}));
    observed.connector.spec = connector(json!({"state": "Stopped", "config": {"name": "other"}})).spec;
    assert_eq!(run(&mut observed, 5).1, [Step::ChangeState(TargetState::Stopped)]);
    check_ready(&observed, None, "InvalidConfig", "metadata.name");
}

#[test]
fn unusable_secrets_are_named() {
    let check = |key: &str, value: &[u8], reason: &str, text: &str| {
        let mut observed = running(with_password());
        assert!(!json!(instance(&mut observed).settings).to_string().contains("hunter2"));
        observed.secrets.insert("db".into(), secret(key, value));
        fail(&mut observed);
        run(&mut observed, 1);
        check_ready(&observed, None, reason, text);
    };
    check("q", b"x", "SecretUnusable", "db has no key p");
    check("p", b"\xff", "SecretUnusable", "no UTF-8 text in line 1 of p");
    check("p", &vec![b'x'; 65_537], "SecretUnusable", "more than 65536 bytes");
    check("p", b"new", "Starting", "permissions and secrets");
    check("p", b"\xff\xfen\0", "Starting", "permissions and secrets");
}

#[test]
fn wrong_settings_get_messages_and_suggestions() {
    let mut spec = with_password();
    spec["config"] = json!({"hostnmae": "a", "driver.option": "b"});
    let observed = new(spec);
    let errors = [("hostname", "required"), ("password", "hunter2 is short")];
    let validation = Validation(errors.map(|(key, error)| (key.into(), vec![error.into()])).into());
    let expected = "hostname: required\npassword: [hidden] is short\nthe connector has no setting hostnmae; did you mean hostname?";
    check_ready(&observed, Some(Outcome::Validation(validation)), "InvalidConfig", expected);
    let classes = |class: &str| Some(Outcome::UnknownClass(vec![class.into()]));
    check_ready(&observed, classes("org.FileConnector"), "UnknownClass", "did you mean File?");
    check_ready(&observed, classes("org.Jdbc"), "UnknownClass", "spec.connect.plugins");
}

#[test]
fn tasks_of_a_lost_worker_are_not_ready() {
    let mut observed = running(json!({}));
    observed.workers[0].address = "127.0.0.2:8083".parse().ok();
    check_ready(&observed, None, "Starting", "Running");
    observed.workers.clear();
    check_ready(&observed, None, "NoWorkers", "no ready worker");
    observed.cluster = None;
    check_ready(&observed, None, "ClusterAbsent", "orders");
}

#[test]
fn secrets_of_the_operator_are_refused() {
    let mut spec = with_password();
    spec["secretConfig"][0]["secretKeyRef"] = json!({"name": "orders-connect-secrets", "key": "index"});
    check_ready(&new(spec), None, "SecretUnusable", "belongs to the operator");
}

#[test]
fn an_old_trace_does_not_reveal_the_previous_password() {
    let (mut observed, mut pool) = (running(with_password()), pool(json!({})));
    fail(&mut observed);
    run(&mut observed, 1);
    (pool.connectors, pool.secrets) = (Some(vec![observed.connector.clone()]), observed.secrets.clone());
    pool.secrets.insert("db".into(), secret("p", b"another"));
    settle(&mut pool);
    observed.secrets = pool.secrets;
    run(&mut observed, 3);
    check_ready(&observed, None, "TaskFailed", "wrong password [hidden]");
}

#[test]
fn a_connector_reaches_no_credentials_of_the_workers() {
    let check = |class: &str, key: &str, value: &str, is_allowed: bool| {
        let from_secret = json!({"secretConfig": [{"key": key, "secretKeyRef": {"name": "db", "key": "p"}}]});
        for spec in [json!({"config": {key: value}}), from_secret] {
            let mut observed = new(spec);
            observed.connector.spec.class = class.into();
            observed.secrets.insert("db".into(), secret("p", value.as_bytes()));
            let ready = report(&observed, None).status.conditions.unwrap().remove(0);
            assert_eq!(ready.reason != "InvalidConfig", is_allowed, "{value}: {ready:?}");
            assert!(is_allowed || (next_step(&observed).is_none() && !ready.message.contains(value)));
        }
    };
    for file in [
        "/run/klamm/user/client.properties",
        "/mnt/../etc/passwd",
        "/proc/1/environ",
        "proc/1/environ",
        "\u{1}/proc/1/environ",
        "/proc/thread-self/../../tmp/a",
        "/var/lock/../klamm/bucket/key",
        "/run/klamm/bucket/key",
        "/var//run/secrets/token",
        "/etc/./klamm/worker.properties",
        "/mnt/${env:A}",
    ] {
        check("FileStreamSource", "file", file, false);
        check("DatagenConnector", "schema.filename", file, false);
        check("org.apache.kafka.connect.file.FileStreamSourceConnector", "file", file, false);
    }
    for value in [
        "/var/run//klamm/./secrets/a",
        "file:///run/a/../klamm/user/password",
        "/run/klamm/",
        "${klammuser:a:b}",
        "${file:/run/klamm/user:password}/../..",
        "/run/klamm/user/password,/../../..",
    ] {
        check("Other", "input.path", value, false);
    }
    for file in ["/mnt/shared/rows", "/mnt/a/../b/rows", "/tmp/rows", "rows", "/data/rows", "/runs/rows"] {
        check("FileStreamSource", "file", file, true);
    }
    check("Other", "input.path", "/data", true);
    check("Other", "config.providers", "own", false);
    check("Other", "producer.override.config.providers", "own", false);
    for file in ["/proc/1/fd/5", "../proc/1/fd/5", "/mnt/../dev/fd/5", "/proc/thread-self/../../mem"] {
        check("FileStreamSink", "file", file, false);
    }
    for file in ["/mnt/shared/rows", "rows", "/dev/stdout", "/data/rows"] {
        check("FileStreamSink", "file", file, true);
    }
}

#[test]
fn another_server_does_not_get_the_password_of_the_workers() {
    let check = |prefix: &str, more: &[(&str, &str)], is_allowed: bool| {
        let settings = [&[("bootstrap.servers", "other:9092")], more].concat();
        let config: Value = settings.iter().map(|(key, value)| (format!("{prefix}{key}"), *value)).collect();
        let ready = report(&new(json!({ "config": config })), None).status.conditions.unwrap().remove(0);
        assert_eq!(ready.reason != "InvalidConfig", is_allowed, "{config}: {ready:?}");
    };
    let plain = ("sasl.mechanism", "PLAIN");
    for prefix in ["producer.override.", "admin.override.", "schema.history.internal.consumer."] {
        check(prefix, &[plain], false);
        check(prefix, &[plain, ("sasl.jaas.config", "own")], true);
        check(prefix, &[plain, ("security.protocol", "SSL")], true);
        check(prefix, &[], true); // SCRAM sends no password
    }
}

#[test]
fn the_condition_healthy_follows_the_checks() {
    let check = |observed: &mut Observed, expected: &str| {
        let status = observed.connector.status.insert(report(observed, None).status);
        let healthy = status.conditions.iter().flatten().find(|one| one.type_ == "Healthy").unwrap();
        assert_eq!(format!("{} {}", healthy.status, healthy.reason), expected);
    };
    let observed = &mut running(json!({}));
    check(observed, "True ChecksPassed");

    instance(observed).losses =
        vec![Losses { rejected: 50, rejection: Some("hunter2".into()), ..Losses::default() }];
    check(observed, "False ConnectorDroppingRecords");
    check_ready(observed, None, "Ready", "");

    instance(observed).losses = vec![Losses { rejected: 70, ..Losses::default() }];
    assert_eq!(Some(report(observed, None).status), observed.connector.status);

    fail(observed);
    check(observed, "False ConnectorFailing");
    assert_eq!(check_health([&observed.connector]).report().failing[0].name, "connector-failing");

    observed.instances.insert(Java, Err("timed out".into()));
    check(observed, "Unknown NoEvidence");
    assert_eq!(check_health([&observed.connector]).report().failing[0].name, "worker-down");
}

#[test]
fn a_connector_runs_only_with_tasks_that_make_progress() {
    let job = |state, trace: Option<&str>| Assignment { state, worker: None, trace: trace.map(Into::into) };
    for (task, expected) in [
        (None, Progress::NoTask),
        (Some(job(RunState::Running, None)), Progress::Reached),
        (Some(job(RunState::Paused, None)), Progress::OtherState),
        (Some(job(RunState::Running, Some("x"))), Progress::Retrying { task: Some(0), trace: "x" }),
        (Some(job(RunState::Failed, None)), Progress::Failed { task: Some(0), trace: None }),
    ] {
        let tasks = (0..).zip(task).collect();
        let instance = Instance { connector: job(RunState::Running, None), tasks, ..Instance::default() };
        assert_eq!(instance.progress(TargetState::Running, |job| job.state), expected);
    }
}

#[test]
fn a_masked_secret_is_sent_again_only_if_it_has_changed() {
    use klamm_plan::{connect::Settings, connector::Goal};
    use klamm_security::redaction::{HIDDEN, mask_with_digest};

    let settings = |value: &str| Settings::from([("password".to_owned(), value.to_owned())]);
    let mask = mask_with_digest("old");
    for (shown, wanted, steps) in
        [("old", "old", 0), (&mask, "old", 0), (&mask, "new", 1), (HIDDEN, "old", 1)]
    {
        let instance = Instance { settings: settings(shown), ..Instance::default() };
        let wanted = settings(wanted);
        let goal = Goal {
            settings: Some(&wanted),
            state: TargetState::Running,
            must_send_state: false,
            restart: None,
            offsets: None,
        };
        assert_eq!(instance.steps(goal).len(), steps, "{shown}");
    }
}

fn with_plain_password(password: &str) -> Value {
    json!({"config": {"topics": "a", "database.password": password}})
}

#[test]
fn a_password_in_the_config_reaches_no_worker() {
    let mut observed = new(with_plain_password("hunter2"));
    assert_eq!(run(&mut observed, 60).1, []);
    check_ready(&observed, None, "PasswordInConfig", "use spec.secretConfig: [{key: database.password, ");
    assert!(!json!(observed.user.as_deref()).to_string().contains("connect-files"), "it has permissions");

    let mut standby = (*observed.cluster.unwrap()).clone();
    standby.status.as_mut().unwrap().standby = Some(from_value(json!({"role": "Standby"})).unwrap());
    observed.cluster = Some(Arc::new(standby));
    check_ready(&observed, None, "PasswordInConfig", "");

    running(with_plain_password("${file:/mnt/db/login:password}"));
}

#[test]
fn a_connector_that_has_its_password_from_the_config_runs_on() {
    let warning = |observed: &Observed| {
        let conditions = observed.connector.status.clone().unwrap().conditions.unwrap();
        conditions.into_iter().find(|one| one.type_ == "Warning").map(|one| one.reason)
    };
    let mut observed = running(json!({"config": {"topics": "a"}}));
    let masked = klamm_security::redaction::mask_with_digest("hunter2");
    instance(&mut observed).settings.insert("database.password".into(), masked);
    observed.connector.spec = connector(with_plain_password("hunter2")).spec;
    assert_eq!(run(&mut observed, 60).1, []);
    check_ready(&observed, None, "Ready", "");
    assert_eq!(warning(&observed).as_deref(), Some("PasswordInConfig"));

    observed.connector.spec.tasks_max = Some(2);
    assert!(matches!(run(&mut observed, 60).1[..], [Step::Configure { .. }]));

    observed.connector.spec = connector(with_plain_password("hunter22")).spec;
    assert_eq!(run(&mut observed, 60).1, []);
    check_ready(&observed, None, "PasswordInConfig", "");

    observed.connector.spec = connector(json!({"config": {"topics": "a"}})).spec;
    run(&mut observed, 2);
    assert_eq!(warning(&observed), None);
}

#[test]
fn each_secret_of_the_native_connectors_counts_as_a_password() {
    let page = include_str!(concat!(env!("CARGO_MANIFEST_DIR"), "/../../docs/reference/connectors.md"));
    let keys = page.lines().filter_map(|row| Some(row.strip_prefix("| `")?.split_once("` | secret |")?.0));
    // The id of a key is sent with each request.
    let keys = Vec::from_iter(keys.filter(|key| !key.ends_with("access-key-id")));
    assert!(keys.contains(&"keyfile"));

    for key in keys {
        let value = match key {
            "keyfile" => r#"{"private_key": "-----BEGIN PRIVATE KEY-----\nx\n-----END PRIVATE KEY-----\n"}"#,
            "http.api.url" => "https://ann:hunter2@example.com/",
            "headers" => "Accept: text/plain|Authorization: Bearer hunter2",
            "oauth2.client.headers" => "X-Api-Key: hunter2",
            "sensitive.headers" => "X-Tenant: hunter2",
            _ => "eA==",
        };
        check_ready(&new(json!({"config": {key: value}})), None, "PasswordInConfig", key);
    }

    let headers = "X-Kind: ${kind}|Authorization: Bearer ${file:/mnt/hook:token}";
    running(
        json!({"config": {"topics": "a", "http.api.url": "https://example.com/${key}", "headers": headers}}),
    );
}

#[test]
fn a_reverted_or_empty_annotation_restarts_nothing() {
    let mut observed = running(with_password());
    for (value, restarts) in [("1", 1), ("2", 1), ("1", 0), ("", 0), ("2", 0), ("3", 1)] {
        observed.connector.metadata.annotations =
            Some([("klamm.dev/restart".to_owned(), value.to_owned())].into());
        assert_eq!(run(&mut observed, 5).1.len(), restarts, "{value:?}");
    }
}
