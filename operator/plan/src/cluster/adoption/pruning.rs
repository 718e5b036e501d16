//! Keeps Argo CD from deleting the objects that an adoption leaves without an owner.
//!
//! Strimzi copies the labels of a Kafka to its objects, among them the one by which Argo CD tracks the Kafka. Argo CD
//! prunes each object that has this label, has no owner, and is not in Git. The key of the label is configurable, so
//! only these annotations are safe. Flux needs none, because it prunes only what it has applied.

use super::edit::UNDO_ANNOTATION;
use crate::cluster::ObservedClaim;
use klamm_metadata::config::elements;
use std::collections::BTreeMap;

/// `Delete` covers the deletion of the Application. `IgnoreExtraneous` keeps it from being OutOfSync for good.
const OPTIONS: [(&str, &[&str]); 2] = [
    ("argocd.argoproj.io/compare-options", &["IgnoreExtraneous"]),
    ("argocd.argoproj.io/sync-options", &["Prune=false", "Delete=false"]),
];

pub(super) fn keys() -> [&'static str; 2] {
    OPTIONS.map(|(key, _)| key)
}

/// Returns the protecting annotations. They keep the other options of their `present` values.
pub(super) fn protection<'a>(present: impl Fn(&str) -> Option<&'a str>) -> [(&'static str, String); 2] {
    OPTIONS.map(|(key, needed)| {
        let is_other =
            |option: &&str| needed.iter().all(|one| one.split('=').next() != option.split('=').next());
        let others = present(key).into_iter().flat_map(elements).filter(is_other);
        (key, Vec::from_iter(others.chain(needed.iter().copied())).join(","))
    })
}

/// Returns the annotations that an adopted claim needs on top of `changes`, which come from `storage.annotations`.
pub(in crate::cluster) fn protection_of_claim(
    claim: &ObservedClaim,
    changes: &BTreeMap<String, Option<String>>,
) -> Vec<(String, Option<String>)> {
    if !claim.annotations.contains_key(UNDO_ANNOTATION) {
        return vec![];
    }

    let planned =
        |key: &str| changes.get(key).map_or(claim.annotations.get(key), Option::as_ref).map(String::as_str);
    protection(planned).map(|(key, value)| (key.to_owned(), Some(value))).into()
}
