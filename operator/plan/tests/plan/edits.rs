//! Objects that somebody has edited or that have lost their owner.

use crate::fake::{FakeCluster, QUICKSTART};
use klamm_plan::{
    Kind,
    cluster::{ObservedObject, Step},
};

fn seen<'a>(fake: &'a mut FakeCluster, kind: Kind, name: &str) -> &'a mut ObservedObject {
    fake.observed.objects.get_mut(&(kind, name.to_owned())).unwrap()
}

#[test]
fn only_edited_objects_are_applied_again() {
    let mut fake = FakeCluster::ready(QUICKSTART);
    assert_eq!(fake.plan().apply, []);
    for (kind, name) in fake.observed.objects.clone().into_keys() {
        seen(&mut fake, kind, &name).edited = true;
        let applied: Vec<_> = fake.plan().apply.into_iter().map(|one| (one.kind, one.name)).collect();
        assert_eq!(applied, [(kind, name)]);
        fake.settle();
    }
}

#[test]
fn objects_without_an_owner_are_adopted() {
    // A Cluster owns its authorities only if its volumes are deleted with it.
    let mut fake =
        FakeCluster::ready(&QUICKSTART.replace("replicas: 1", "replicas: 1, storage: {onDelete: Delete}"));
    for secret in ["orders-ca", "orders-ca-cert"] {
        fake.observed
            .objects
            .insert((Kind::Secret, secret.into()), ObservedObject { ours: true, ..Default::default() });
    }
    let all = fake.observed.objects.len();
    fake.observed.objects.values_mut().for_each(|seen| seen.orphan = Some("uid".into()));
    let plan = fake.plan();
    let is_adoption =
        |step: &Step| matches!(step, Step::Adopt { kind: Kind::Secret, uid, .. } if uid == "uid");
    assert_eq!(plan.steps.iter().filter(|step| is_adoption(step)).count(), 2, "{:?}", plan.steps);
    fake.settle();
    assert_eq!(fake.observed.objects.values().filter(|seen| seen.orphan.is_none()).count(), all);
    assert_eq!(fake.condition("Stalled").0, "False");
}

#[test]
fn a_second_operator_is_reported() {
    let mut fake = FakeCluster::ready(QUICKSTART);
    fake.observed.other_operator = Some("shop".into());
    fake.settle();
    let (status, reason, message) = fake.condition("Stalled");
    assert_eq!((status.as_str(), reason.as_str()), ("True", "TwoOperators"));
    assert!(
        message.contains("namespace klamm-system reconciles it, and the one in namespace shop"),
        "{message}"
    );
    assert_eq!(fake.condition("Ready").0, "True", "clients notice nothing");
    fake.observed.other_operator = None;
    fake.settle();
    assert_eq!(fake.condition("Stalled").0, "False");
}
