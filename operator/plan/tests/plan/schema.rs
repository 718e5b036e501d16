//! Schemas: their order, their conflicts, the deletion of subjects, and the status.

use k8s_openapi::{apimachinery::pkg::apis::meta::v1::Time, jiff::Timestamp};
use klamm_operator_api::Schema;
use klamm_plan::{
    Reason, Refusal,
    deletion::OrphanStep::{self, Delete, Release, Schedule, Wait},
    schema::{Deletable, Outcome, conflicts, in_order, status, subject},
    tenancy::Tenancy,
};

fn schema(metadata: &str, spec: &str) -> Schema {
    let text = format!("metadata: {{{metadata}}}\nspec: {{clusterRef: {{name: c}}, schema: x, {spec}}}");
    serde_saphyr::from_str(&text).unwrap()
}

#[test]
fn referenced_schemas_come_first_and_cycles_end() {
    let referring = |name: &str, to: &str| {
        schema(&format!("name: {name}"), &format!("references: [{{name: t, subject: {to}}}]"))
    };
    let all = [referring("a", "b"), referring("b", "c"), referring("c", "other"), referring("d", "d")];
    assert_eq!(in_order(&all.each_ref()).into_iter().map(subject).collect::<Vec<_>>(), ["c", "b", "a", "d"]);
}

#[test]
fn a_subject_belongs_to_its_oldest_schema() {
    let younger =
        schema("name: a, creationTimestamp: '2026-02-01T00:00:00Z'", "subject: s, onDelete: Delete");
    let older = schema("name: b, creationTimestamp: '2026-01-01T00:00:00Z'", "subject: s");
    assert_eq!(conflicts(&[&younger, &older]).into_keys().collect::<Vec<_>>(), ["a"]);
    let mut recorded = Deletable::default();
    recorded.follow(&[&accepted(younger), &older]);
    assert!(recorded.0.is_empty());
}

fn at(seconds: i64) -> Time {
    Time(Timestamp::from_second(seconds).unwrap())
}

fn accepted(mut schema: Schema) -> Schema {
    schema.status = status(&schema, &Outcome::Registered { id: 7, version: 2 }, at(0));
    schema
}

fn refused(mut schema: Schema) -> Schema {
    let refusal = Refusal { reason: Reason::Incompatible, message: "a field".into() };
    schema.status = status(&schema, &Outcome::Stalled(refusal), at(0));
    schema
}

fn deleting() -> Schema {
    schema("name: a, uid: first", "subject: s, onDelete: Delete")
}

/// The operator sees `states`, and then the deletion of `last`. `later` exists from the second 60 on.
#[track_caller]
fn check_steps(states: &[Schema], last: &[&Schema], later: &[&Schema], expected: &[OrphanStep]) {
    let mut recorded = Deletable::default();
    states.iter().for_each(|state| recorded.follow(&[state]));

    let mut steps = vec![];
    for (seconds, existing, deleted) in
        [(0, &[][..], last), (60, later, &[]), (119, later, &[]), (120, later, &[])]
    {
        recorded.follow(existing);
        for orphan in recorded.orphans(existing, deleted, &at(seconds)) {
            recorded.complete(&orphan, &at(seconds));
            steps.push(orphan.step);
        }
    }
    assert_eq!(steps, expected);
}

#[test]
fn a_subject_goes_two_minutes_after_its_schema_unless_one_claims_it() {
    let owner = [accepted(deleting())];
    check_steps(&owner, &[&deleting()], &[], &[Schedule, Wait, Wait, Delete]);
    check_steps(
        &owner,
        &[&deleting()],
        &[&schema("name: b, uid: second", "subject: s, onDelete: Delete")],
        &[Schedule],
    );

    let unreadable = schema("name: a, uid: second, annotations: {klamm.dev/unreadable: x}", "");
    check_steps(&owner, &[&deleting()], &[&unreadable], &[Schedule, Release]);
}

#[test]
fn a_subject_stays_unless_the_last_spec_asked_for_its_deletion() {
    let owner = [accepted(deleting())];
    let paused =
        schema("name: a, uid: first, annotations: {klamm.dev/pause: 'true'}", "subject: s, onDelete: Delete");

    check_steps(&owner, &[], &[], &[Release]);
    check_steps(&owner, &[&paused], &[], &[Release]);
    check_steps(&owner, &[&schema("name: a, uid: first", "subject: s")], &[], &[Release]);
    check_steps(&owner, &[&deleting(), &schema("name: b, uid: second", "subject: s")], &[], &[Release]);
    check_steps(&[accepted(deleting()), paused], &[&deleting()], &[], &[]);
}

#[test]
fn a_refused_schema_gains_no_right_to_delete() {
    check_steps(&[deleting(), refused(deleting())], &[&deleting()], &[], &[]);

    let retaining = accepted(schema("name: a, uid: first, generation: 1", "subject: s"));
    let mut edited = Schema { spec: deleting().spec, ..retaining.clone() };
    edited.metadata.generation = Some(2);
    check_steps(&[retaining, edited.clone(), refused(edited)], &[&deleting()], &[], &[]);

    let states = [accepted(deleting()), refused(accepted(deleting()))];
    check_steps(&states, &[&deleting()], &[], &[Schedule, Wait, Wait, Delete]);
}

#[test]
fn a_refusal_keeps_the_version_in_the_status() {
    let (mut schema, now) = (schema("name: a", ""), || Time(Timestamp::UNIX_EPOCH));
    let registered = Outcome::Registered { id: 7, version: 2 };
    schema.status = status(&schema, &registered, now());
    assert_eq!(status(&schema, &registered, now()), None);
    let refused = Outcome::Stalled(Refusal { reason: Reason::Incompatible, message: "a field".into() });
    let after = status(&schema, &refused, now()).unwrap();
    assert_eq!((after.id, after.version), (Some(7), Some(2)));
    let states: Vec<_> =
        after.conditions.unwrap().into_iter().map(|one| format!("{}={}", one.type_, one.status)).collect();
    assert_eq!(states, ["Ready=False", "Reconciling=False", "Stalled=True", "Applied=False"]);
}

fn of_tenant(namespace: &str, spec: &str) -> Schema {
    let mut schema = schema(&format!("name: a, namespace: {namespace}, uid: {namespace}"), spec);
    schema.spec.cluster_ref.namespace = Some("kafka".into());
    schema
}

fn tenancy(prefix: &str) -> Tenancy {
    let spec = serde_json::json!({"tenants": [{"namespace": "team", "prefix": prefix}]});
    Tenancy::new(&serde_json::from_value(spec).unwrap())
}

#[test]
fn the_subjects_and_references_of_a_tenant_end_at_its_prefix() {
    let tenancy = tenancy("a-");
    for (namespace, name, is_admitted) in [
        ("team", "a-b-value", true),
        ("team", "a-Money", true),
        ("team", "b-value", false),
        ("team", "a-value", false), // of the topic a
        ("team", ":.a-:b", false),
        ("stranger", "a-b", false),
        ("kafka", "b", true),
    ] {
        let named = of_tenant(namespace, &format!("subject: '{name}'"));
        let referring = of_tenant(namespace, &format!("references: [{{name: t, subject: '{name}'}}]"));
        let actual = [tenancy.admit_schema(&named).is_ok(), tenancy.admit_references(&referring).is_ok()];
        assert_eq!(actual, [is_admitted; 2], "{name} in {namespace}");
    }
}

#[test]
fn schemas_of_one_name_in_two_namespaces_are_two() {
    let all = [of_tenant("kafka", "subject: s"), of_tenant("team", "subject: s")];
    assert_eq!(conflicts(&all.each_ref()).into_keys().collect::<Vec<_>>(), ["team/a"]);
    assert_eq!(in_order(&all.each_ref()).len(), 2);
}

#[test]
fn a_tenant_that_loses_a_subject_cannot_delete_it() {
    let owner = accepted(of_tenant("team", "subject: a.s, onDelete: Delete"));
    for (prefix, expected) in [("a.", 1), ("b.", 0)] {
        let mut recorded = Deletable::default();
        recorded.follow(&[&owner]);
        recorded.release_revoked(&tenancy(prefix));
        assert_eq!(recorded.orphans(&[], &[&owner], &at(0)).len(), expected, "{prefix}");
    }
}
