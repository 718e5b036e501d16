//! Annotations that are commands. Each value acts once, so a `git revert` repeats none, and an empty one never acts.

use crate::hash;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;
use klamm_operator_api::annotation::{REBALANCE, RENEW_CERTIFICATES, RESTART};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The CRD of Connectors has the same limit.
const EARLIER_MAX: usize = 32;

/// The values that one annotation has had.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct History {
    pub(crate) last: Option<String>,
    /// Hashes, from the oldest on.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) earlier: Vec<String>,
}

impl History {
    /// Returns the value of the annotation `name`, if it is new.
    pub(crate) fn new_value<'a>(&self, object: &'a ObjectMeta, name: &str) -> Option<&'a String> {
        let value = object.annotations.as_ref()?.get(name).filter(|value| !value.trim().is_empty())?;
        (self.last.as_ref() != Some(value) && !self.earlier.contains(&hash(value))).then_some(value)
    }

    /// Adds that value.
    pub(crate) fn continued(mut self, object: &ObjectMeta, name: &str) -> Self {
        if let Some(value) = self.new_value(object, name) {
            self.earlier.extend(self.last.replace(value.clone()).map(|last| hash(&last)));
            self.earlier.drain(..self.earlier.len().saturating_sub(EARLIER_MAX));
        }
        self
    }
}

/// The commands of a Cluster, by annotation.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Commands(BTreeMap<String, History>);

impl Commands {
    pub(crate) fn continued(previous: Option<&Self>, cluster: &ObjectMeta) -> Self {
        let all = [REBALANCE, RENEW_CERTIFICATES, RESTART].map(|name| {
            let history = previous.and_then(|previous| previous.0.get(name)).cloned().unwrap_or_default();
            (name.to_owned(), history.continued(cluster, name))
        });
        Self(all.into_iter().filter(|(_, history)| history.last.is_some()).collect())
    }

    /// Returns the last new value of an annotation. It stays when the annotation is reverted or removed.
    #[must_use]
    pub fn last(&self, name: &str) -> Option<&String> {
        self.0.get(name)?.last.as_ref()
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }
}
