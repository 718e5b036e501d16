//! An annotation that is a command acts once for each value that is new and not empty.

use crate::{
    cluster_rules::below,
    fake::{FakeCluster, THREE},
};
use serde_json::json;
use std::collections::BTreeSet;

const RENEW: &str = "klamm.dev/renew-certificates";
const CONSENT: &str = "klamm.dev/drop-previous-ca";

fn authorities(fake: &FakeCluster) -> Vec<String> {
    fake.observed.certificates.authorities.values().flat_map(|one| one.trusted.keys().cloned()).collect()
}

/// Returns true if it has restarted brokers, changed a CA or asked for a rebalance.
fn acts(fake: &mut FakeCluster, name: &str, value: Option<&str>) -> bool {
    let state = |fake: &FakeCluster| {
        (fake.pod_uids(), authorities(fake), json!(fake.observed.accepted)["rebalance"].clone())
    };
    let before = state(fake);
    let annotations = fake.observed.cluster.metadata.annotations.get_or_insert_default();
    annotations.remove(name);
    annotations.extend(value.map(|value| (name.to_owned(), value.to_owned())));

    fake.settle();
    before != state(fake)
}

#[test]
fn only_new_values_act() {
    let ready = FakeCluster::ready(THREE);
    for name in ["klamm.dev/restart", "klamm.dev/rebalance", RENEW] {
        for mut random in 0..klamm_sweep::scaled(8) {
            let (mut fake, mut seen) = (ready.clone(), BTreeSet::new());
            for _ in 0..10 {
                let value =
                    [None, Some(""), Some(" "), Some("1"), Some("2"), Some("3")][below(&mut random, 6)];
                fake.annotate(CONSENT, value.unwrap_or_default());

                let is_new = value.is_some_and(|value| !value.trim().is_empty() && seen.insert(value));
                assert_eq!(acts(&mut fake, name, value), is_new, "{name}: {value:?} after {seen:?}");
                assert_eq!(fake.condition("Applied").0, "True", "{:?}", fake.condition("Applied"));
            }
        }
    }
}

#[test]
fn a_second_renewal_ends_the_overlap_only_with_consent() {
    let mut fake = FakeCluster::ready(THREE);
    assert!(acts(&mut fake, RENEW, Some("1")));
    assert!(!acts(&mut fake, RENEW, Some("2")));
    fake.assert_stalled("RenewalNeedsConsent", CONSENT);

    assert!(!acts(&mut fake, RENEW, Some("1")));
    assert_eq!(fake.condition("Applied").0, "True");

    assert!(!acts(&mut fake, CONSENT, Some("1")) && !acts(&mut fake, RENEW, Some("2")));
    assert!(acts(&mut fake, CONSENT, Some("2")));
    assert_eq!(fake.condition("Applied").0, "True");
}

#[test]
fn a_rejected_edit_is_not_applied_until_its_revert() {
    let mut fake = FakeCluster::ready(THREE);
    fake.change_spec(json!({"config": {"log.retention.msec": 1}}));
    fake.settle();
    assert_eq!((fake.condition("Ready").0, fake.condition("Applied").0), ("True".into(), "False".into()));

    fake.change_spec(json!({"config": null}));
    fake.settle();
    assert_eq!(fake.condition("Applied").0, "True");
}
