//! Loss of the key of a certificate authority.

use crate::fake::{FakeCluster, QUICKSTART};
use klamm_plan::cluster::{Authority, Plan, Step};
use serde_json::json;

/// Deletes the Secret with the key. Without it, the operator has no certificate for requests to the brokers.
fn delete_key(fake: &mut FakeCluster) {
    fake.observed.certificates.authorities.remove(&Authority::Cluster);
    fake.observed.certificates.keyless.insert(Authority::Cluster);
    fake.observed.brokers.clear();
}

#[test]
fn a_lost_key_stops_all_changes() {
    let mut fake = FakeCluster::new(QUICKSTART);
    fake.settle();
    delete_key(&mut fake);
    // Without the loss, these changes would issue certificates and replace pods.
    fake.observed.certificates.requests_hash = None;
    fake.observed.cluster.spec.config = serde_json::from_value(json!({"log.retention.hours": 1})).unwrap();
    let plan = fake.plan();
    let Plan { dry_run, apply, steps, .. } = &plan;
    assert!(dry_run.is_empty() && apply.is_empty() && steps.is_empty(), "{plan:?}");
    fake.observed.cluster.status = plan.status;
    let (status, reason, message) = fake.condition("Stalled");
    assert_eq!((status.as_str(), reason.as_str()), ("True", "AuthorityLost"), "{message}");
    assert!(message.contains("Restore the Secret orders-ca,"), "{message}");
    assert_eq!(fake.condition("Ready").0, "True", "the broker serves");
    assert_eq!(fake.observed.cluster.status.clone().unwrap().summary.unwrap().in_sync, "1/1");
    let again = fake.plan();
    assert_eq!((again.steps, again.status), (vec![], None), "the status is written once");
    fake.observed.pods.values_mut().for_each(|pod| pod.ready = false);
    fake.observed.cluster.status = fake.plan().status;
    assert_eq!(fake.condition("Ready").0, "False");
}

#[test]
fn a_restored_key_resolves_the_error() {
    let mut fake = FakeCluster::new(QUICKSTART);
    fake.settle();
    let (brokers, certificates) = (fake.observed.brokers.clone(), fake.observed.certificates.clone());
    delete_key(&mut fake);
    fake.settle();
    fake.observed.certificates = certificates;
    fake.observed.brokers = brokers;
    let creates = |step: &Step| matches!(step, Step::Certificate(_));
    assert!(!fake.plan().steps.iter().any(creates));
    fake.settle();
    assert_eq!(fake.condition("Stalled").0, "False");
    assert_eq!(fake.condition("Ready").0, "True");
}
