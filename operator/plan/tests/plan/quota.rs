//! The answers to dry runs under ResourceQuotas. The messages have the form of Kubernetes 1.35.

use klamm_plan::cluster::{Admission, Replacement, Trial, judge};
use serde_json::{Value, json};

fn container(name: &str, cpu: Option<&str>) -> Value {
    json!({"name": name, "resources": {"limits": cpu.map(|cpu| json!({"cpu": cpu}))}})
}

fn pod(containers: &[Value]) -> Value {
    json!({"kind": "Pod", "spec": {"containers": containers}})
}

/// The old pod has 1100m: a default of 1 for the broker, and an injected sidecar.
fn trial(cpu: Option<&str>, refusal: Option<&str>) -> Trial {
    let replacement = Replacement {
        old: Some(pod(&[container("broker", Some("1")), container("mesh", Some("100m"))])),
        old_template: Some(pod(&[container("broker", None)])),
        new: pod(&[container("broker", cpu)]),
    };
    Trial { replacement, refusal: refusal.map(|text| format!("pods \"a-0\" is forbidden: {text}")) }
}

fn quota(name: &str, resource: &str, used: &str, hard: &str) -> Value {
    json!({"metadata": {"name": name}, "status": {"used": {resource: used}, "hard": {resource: hard}}})
}

fn exceeded(name: &str, resource: &str, [requested, used, hard]: [&str; 3]) -> String {
    format!(
        "exceeded quota: {name}, requested: {resource}={requested}, used: {resource}={used}, limited: {resource}={hard}"
    )
}

/// `expected` has the end of each refusal, and nothing for an admitted object.
#[track_caller]
fn check(trials: &[Trial], quotas: &[Value], expected: &[&str]) {
    let answers = judge(trials, &Ok(serde_json::from_value(json!(quotas)).unwrap()));
    assert_eq!(answers.len(), expected.len());
    for (answer, end) in answers.iter().zip(expected) {
        match answer {
            Admission::Refused(text) => assert!(!end.is_empty() && text.ends_with(end), "{text}"),
            other => assert_eq!((other, *end), (&Admission::Admitted, "")),
        }
    }
}

#[test]
fn the_old_pod_makes_room() {
    let with = |requested: &str, hard: &str, expected: &str| {
        let refusal = exceeded("team", "limits.cpu", [requested, "3300m", hard]);
        check(&[trial(None, Some(&refusal))], &[quota("team", "limits.cpu", "3300m", hard)], &[expected]);
    };
    with("1100m", "3300m", "");
    with("1101m", "3300m", "requested: limits.cpu=1101m, used by others: 2200m, limited: 3300m");
    // The quota was lowered below what runs.
    with("1100m", "3", "used by others: 2200m, limited: 3");
}

#[test]
fn other_refusals_are_final() {
    let refusal = "failed quota: team: must specify limits.cpu for: broker";
    check(&[trial(None, Some(refusal))], &[], &[refusal]);
}

#[test]
fn a_quota_that_the_message_does_not_name_counts_defaults_and_sidecars() {
    let full = exceeded("count", "pods", ["1", "3", "3"]);
    let with = |cpu: Option<&str>, hard: &str, expected: &str| {
        let quotas = [quota("count", "pods", "3", "3"), quota("cpu", "limits.cpu", "3300m", hard)];
        check(&[trial(cpu, Some(&full))], &quotas, &[expected]);
    };
    with(None, "3300m", "");
    with(None, "3299m", "requested: limits.cpu=1100m, used by others: 2200m, limited: 3299m");
    with(Some("1200m"), "3500m", "");
    with(Some("1201m"), "3500m", "requested: limits.cpu=1301m, used by others: 2200m, limited: 3500m");
}

#[test]
fn a_pod_frees_nothing_outside_of_its_scope() {
    let mut high = quota("high", "pods", "2", "2");
    let selector = json!({"scopeName": "PriorityClass", "operator": "In", "values": ["high"]});
    high["spec"] = json!({"scopeSelector": {"matchExpressions": [selector]}});

    for (old_class, expected) in [("high", ""), ("low", "used by others: 2, limited: 2")] {
        let mut trial = trial(None, Some(&exceeded("high", "pods", ["1", "2", "2"])));
        trial.replacement.old.as_mut().unwrap()["spec"]["priorityClassName"] = json!(old_class);
        trial.replacement.new["spec"]["priorityClassName"] = json!("high");
        check(&[trial], &[high.clone()], &[expected]);
    }
}

#[test]
fn pods_that_stop_together_must_fit_together() {
    // Each dry run alone succeeds.
    let trials = [(); 3].map(|()| trial(Some("2"), None));
    check(&trials, &[quota("team", "limits.cpu", "3300m", "5400m")], &["", "", "limited: 5400m"]);
}

#[test]
fn init_containers_and_native_sidecars_count_as_in_kubernetes() {
    let mut trial = trial(None, Some(&exceeded("team", "limits.cpu", ["2500m", "2500m", "2500m"])));
    let mut sidecar = container("mesh", Some("500m"));
    sidecar["restartPolicy"] = json!("Always");
    trial.replacement.old.as_mut().unwrap()["spec"]["initContainers"] =
        json!([sidecar, container("init", Some("2"))]);

    check(&[trial], &[quota("team", "limits.cpu", "2500m", "2500m")], &[""]);
}

#[test]
fn a_claim_replaces_another() {
    let resource = "fast.storageclass.storage.k8s.io/requests.storage";
    let claim = |size: &str| {
        let spec = json!({"storageClassName": "fast", "resources": {"requests": {"storage": size}}});
        json!({"kind": "PersistentVolumeClaim", "spec": spec})
    };
    for (size, expected) in [("10Gi", ""), ("11Gi", "=11Gi, used by others: 20Gi, limited: 30Gi")] {
        let replacement = Replacement { old: Some(claim("10Gi")), old_template: None, new: claim(size) };
        let refusal =
            Some(format!("claim is forbidden: {}", exceeded("team", resource, [size, "30Gi", "30Gi"])));
        check(&[Trial { replacement, refusal }], &[quota("team", resource, "30Gi", "30Gi")], &[expected]);
    }
}

#[test]
fn without_the_list_of_quotas_the_message_decides() {
    let answer = |requested: &str| {
        let refusal = exceeded("team", "limits.cpu", [requested, "3300m", "3300m"]);
        judge(&[trial(None, Some(&refusal))], &Err("no right".to_owned())).remove(0)
    };
    assert_eq!(answer("1100m"), Admission::Unchecked("no right".to_owned()));
    assert!(matches!(answer("2"), Admission::Refused(_)));
}

/// OpenShift's ClusterResourceQuota is in no namespace.
#[test]
fn a_quota_that_only_the_message_names_counts() {
    for (requested, expected) in [("1100m", ""), ("1101m", "used by others: 2200m, limited: 3300m")] {
        let refusal = exceeded("projects", "limits.cpu", [requested, "3300m", "3300m"]);
        check(&[trial(None, Some(&refusal))], &[], &[expected]);
    }
}
