//! Reports dynamic settings that somebody has set by hand, and that win over a value in the spec.
//!
//! The operator does not remove them. Such a value may be what keeps records, as a retention raised in an emergency.

use super::live_settings::{MARKER, MIN_IN_SYNC, OWN, is_same};
use crate::{
    Reason, Refusal,
    cluster::{
        Observed, OptionalSettings, ValidatedCluster, pools_or_default,
        rollout::{are_all_ready, is_rolling},
        status::problem::list,
    },
};
use klamm_operator_api::Role;
use klamm_types::BrokerId;
use std::collections::{BTreeMap, BTreeSet};

type Settings = BTreeMap<String, String>;

/// Returns each broker for which the spec has settings, with these settings.
fn asked(cluster: &ValidatedCluster) -> BTreeMap<BrokerId, Settings> {
    let spec = &cluster.accepted.spec;
    let mut all = BTreeMap::new();
    for pool in pools_or_default(spec) {
        let configs = spec.config.iter().chain(&pool.config).filter_map(|one| one.values_as_text().ok());
        let settings: Settings = configs.flatten().filter(|(key, _)| !OWN.contains(&key.as_str())).collect();
        let brokers = cluster.brokers().filter(|(own, _)| own.name == pool.name && !settings.is_empty());
        all.extend(brokers.map(|(_, id)| (id, settings.clone())));
    }
    all
}

/// Returns the brokers whose [`Observed::broker_overrides`] the plan needs. None is asked while one may not answer.
#[must_use]
pub fn needs_broker_overrides(cluster: &ValidatedCluster, observed: &Observed) -> Vec<BrokerId> {
    let is_quiet = are_all_ready(cluster, observed) && !is_rolling(cluster, observed);
    let is_broker = |id: &BrokerId| cluster.with_role(Role::Broker).any(|(_, broker)| broker == *id);
    asked(cluster).into_keys().filter(|id| is_quiet && is_broker(id)).collect()
}

/// Returns true if this dynamic setting gives a broker another value than `asked` does.
fn contradicts(key: &str, value: Option<&String>, asked: &Settings) -> bool {
    if let Some(wanted) = asked.get(key) {
        return value != Some(wanted) && !is_same(key, wanted, value.cloned());
    }

    // A time in milliseconds wins over its forms with larger units.
    let Some(stem) = key.strip_suffix(".ms") else { return false };
    let units = [("minutes", 60_000), ("hours", 3_600_000)];
    let wanted =
        units.into_iter().find_map(|(unit, millis)| Some((asked.get(&format!("{stem}.{unit}"))?, millis)));
    wanted.is_some_and(|(count, millis)| {
        let wanted = count.trim().parse::<i64>().ok().map(|count| count.saturating_mul(millis).max(-1));
        wanted != value.and_then(|value| value.trim().parse().ok())
    })
}

/// Returns true if the operator or the active controller has set this default of all brokers.
fn is_managed(key: &str, defaults: &OptionalSettings, asked: &BTreeMap<BrokerId, Settings>) -> bool {
    // The controller takes the common minimum from its own file (ADR 13), and pools may differ in it.
    let is_from_a_file =
        key == MIN_IN_SYNC && asked.values().any(|one| !contradicts(key, defaults[key].as_ref(), one));
    is_from_a_file || defaults.contains_key(&format!("{MARKER}{key}"))
}

/// The message has no values, because some are secret.
pub(in crate::cluster) fn refusal(cluster: &ValidatedCluster, observed: &Observed) -> Option<Refusal> {
    let asked = asked(cluster);
    let mut found = BTreeSet::new();
    if let Some(defaults) = &observed.dynamic_settings {
        for (key, value) in defaults {
            // This plan sets a pinned one, because the spec has changed it.
            let is_own = cluster.accepted.pinned.contains_key(key) || is_managed(key, defaults, &asked);
            if !is_own && asked.values().any(|settings| contradicts(key, value.as_ref(), settings)) {
                found.insert(format!("{key} of all brokers"));
            }
        }
    }

    let mut brokers = BTreeMap::<&String, Vec<BrokerId>>::new();
    for (id, settings) in &asked {
        let overrides = observed.broker_overrides.get(id).into_iter().flatten();
        for (key, _) in overrides.filter(|(key, value)| contradicts(key, value.as_ref(), settings)) {
            brokers.entry(key).or_default().push(*id);
        }
    }
    found.extend(brokers.iter().map(|(key, ids)| format!("{key} of broker {}", list(ids))));

    let message = format!(
        "These dynamic settings were set by hand and win over the spec: {}. Put their values into the spec, or remove \
         them with `klamm cluster config --unset NAME`, and `--broker ID` for one broker",
        Vec::from_iter(found.iter().map(String::as_str)).join(", ")
    );
    (!found.is_empty()).then(|| Refusal::new(Reason::SetByHand, message))
}
