//! Broker settings that change without a restart.
//!
//! The pods have a hash of the brokers' files, so a file must stay as it is. The new value therefore becomes a dynamic
//! setting of all brokers, which has precedence, and the old one stays *pinned* in the files. All brokers then have the
//! same file and the same effective value, whenever they have started.
//!
//! Kafka itself records which dynamic settings are the operator's: each has a marker beside it. The record so lives as
//! long as the setting, also on the kept volumes of a deleted Cluster.

use crate::{
    cluster::{
        Accepted, Observed, Outcome, Step, ValidatedCluster, ValidatedPool, Wait, pools_or_default,
        status::was_ready,
    },
    kafka_settings::check_broker,
};
use klamm_metadata::config::{Scope, broker_def};
use klamm_operator_api::{ClusterSpec, Pool, Role};
use std::collections::{BTreeMap, BTreeSet};

/// Values by setting. `None` stands for a setting that is not set.
pub type OptionalSettings = BTreeMap<String, Option<String>>;

/// Beginning of a marker's name. Kafka accepts unknown dynamic settings, and shows their names.
pub(in crate::cluster) const MARKER: &str = "operator.sets.";

pub(in crate::cluster) const MIN_IN_SYNC: &str = "min.insync.replicas";

/// Dynamic settings that the operator uses for listeners and for the moves of partitions.
pub(in crate::cluster) const OWN: [&str; 5] = [
    "config.providers",
    "follower.replication.throttled.rate",
    "leader.replication.throttled.rate",
    "listener.security.protocol.map",
    "listeners",
];

/// Dynamic settings that released brokers read only from their files. To take one out of there would restart them.
const ONCE_STATIC: [&str; 2] =
    ["errors.deadletterqueue.auto.create.topics.enable", "errors.deadletterqueue.topic.name.prefix"];

/// Returns true if a dynamic setting of all brokers can take the place of this one in their files.
#[must_use]
pub fn is_live(key: &str) -> bool {
    let definition = broker_def(key).ok().filter(|one| one.name == key && !one.is_sensitive());
    definition.is_some_and(|one| one.scope == Scope::ClusterWide)
        && !OWN.contains(&key)
        && !ONCE_STATIC.contains(&key)
}

/// Returns the default of a broker setting.
#[must_use]
pub fn default_value(key: &str) -> Option<String> {
    broker_def(key).ok()?.default.map(str::to_owned)
}

/// The settings that a spec asks for.
struct Values {
    pools: Vec<BTreeMap<String, String>>,
    has_three_brokers: bool,
}

impl Values {
    fn of(spec: &ClusterSpec) -> Self {
        let pools = pools_or_default(spec);
        let has_three_brokers = crate::cluster::quorum::roles::count(&pools, Role::Broker) >= 3;
        let of_pool = |pool: &Pool| {
            let configs = spec
                .config
                .iter()
                .chain(&pool.config)
                .filter_map(|one| crate::kafka_settings::to_text("", Some(one)).ok());
            let default = has_three_brokers.then(|| (MIN_IN_SYNC.to_owned(), "2".to_owned()));
            default.into_iter().chain(configs.flatten()).collect()
        };
        Self { pools: pools.iter().map(of_pool).collect(), has_three_brokers }
    }

    fn common(&self, key: &str) -> Option<Option<String>> {
        common_value(&self.pools, key)
    }

    fn dynamic(&self, key: &str) -> Option<String> {
        dynamic_value(&self.pools, key)
    }
}

/// Returns `None` if the files differ. Settings of single brokers are no way out: a new broker would run with the
/// pinned value until it has got its own.
fn common_value(files: &[BTreeMap<String, String>], key: &str) -> Option<Option<String>> {
    let first = files.first()?.get(key);
    files.iter().all(|file| file.get(key) == first).then(|| first.cloned())
}

/// Returns the dynamic value with the effect of these files. There is none for a setting without a default: Kafka
/// has no value that hides the one with which a broker has started.
#[must_use]
pub fn dynamic_value(files: &[BTreeMap<String, String>], key: &str) -> Option<String> {
    let value = common_value(files, key)?.or_else(|| default_value(key));
    value.filter(|value| !value.contains("${")) // a provider is read at the start
}

/// Puts the values of the running brokers back into the files of `pools`, where a dynamic setting can take their
/// place. Returns these values.
pub(in crate::cluster) fn pin(
    pools: &mut [ValidatedPool],
    spec: &ClusterSpec,
    accepted: Option<&Accepted>,
) -> OptionalSettings {
    let Some(accepted) = accepted else { return OptionalSettings::new() };
    let (old, new) = (Values::of(&accepted.spec), Values::of(spec));
    let keys = old.pools.iter().chain(&new.pools).flat_map(BTreeMap::keys).chain(accepted.pinned.keys());
    let pin = |key: &String| {
        let in_file = accepted.pinned.get(key).cloned().or_else(|| old.common(key))?;
        // The rolling restart of a growing Cluster waits until the topics have their replicas.
        let follows_growth = key == MIN_IN_SYNC && old.has_three_brokers != new.has_three_brokers;
        let is_pinned = new.dynamic(key).is_some() && new.common(key)? != in_file && !follows_growth;
        (is_pinned && is_live(key)).then(|| (key.clone(), in_file))
    };
    let pinned: OptionalSettings = keys.filter_map(pin).collect();
    // An old value may contradict a new setting that needs a restart.
    let starts = |file: &BTreeMap<String, String>| check_broker("", &with(file, &pinned)).is_ok();
    if pinned.is_empty() || !pools.iter().filter_map(|pool| pool.settings.values().next()).all(starts) {
        return OptionalSettings::new();
    }
    for file in pools.iter_mut().flat_map(|pool| pool.settings.values_mut()) {
        *file = with(file, &pinned);
    }
    pinned
}

fn with(file: &BTreeMap<String, String>, pinned: &OptionalSettings) -> BTreeMap<String, String> {
    let others = file.clone().into_iter().filter(|(key, _)| !pinned.contains_key(key));
    others.chain(pinned.iter().filter_map(|(key, value)| Some((key.clone(), value.clone()?)))).collect()
}

/// Returns the settings that get another value from `before` to `after` while the files stay the same.
pub(in crate::cluster) fn changed(before: &Accepted, after: &Accepted) -> Vec<String> {
    let (old, new) = (Values::of(&before.spec), Values::of(&after.spec));
    let is_back = |key: &&String| new.common(key).as_ref() == before.pinned.get(*key);
    let keys: BTreeSet<_> = before.pinned.keys().filter(is_back).chain(after.pinned.keys()).collect();
    keys.into_iter().filter(|key| old.common(key) != new.common(key)).cloned().collect()
}

/// Makes Kafka's dynamic settings match the spec. `are_files_loaded` is true if no broker waits for a restart.
///
/// A dynamic setting that the files make needless is removed only then. Before, its removal would uncover the value
/// with which a broker has started, for example a short retention of long ago.
pub(in crate::cluster) fn phase(
    cluster: &ValidatedCluster,
    observed: &Observed,
    are_files_loaded: bool,
) -> Outcome {
    let (mut outcome, pinned) = (Outcome::default(), &cluster.accepted.pinned);
    let Some(actual) = &observed.dynamic_settings else {
        outcome.waiting_on = (!pinned.is_empty()).then_some(Wait::Settings);
        return outcome;
    };
    let values = Values::of(&cluster.accepted.spec);
    let marked = actual.keys().filter_map(|name| name.strip_prefix(MARKER)).filter(|key| is_live(key));
    let mut changes = OptionalSettings::new();
    for key in pinned.keys().map(String::as_str).chain(marked) {
        let marker = format!("{MARKER}{key}");
        // Kafka does not remove the common minimum (ADR 13).
        if are_files_loaded && !pinned.contains_key(key) && key != MIN_IN_SYNC {
            changes.extend([(key.to_owned(), None), (marker, None)]);
        } else if let Some(value) = values.dynamic(key)
            && (are_files_loaded || !waits_for_files(key, &value, pinned))
            && !(actual.contains_key(&marker) && is_same(key, &value, actual.get(key).cloned().flatten()))
        {
            changes.extend([(key.to_owned(), Some(value)), (marker, Some("true".to_owned()))]);
        }
    }
    if !changes.is_empty() {
        outcome.wait_for(Wait::Settings);
        outcome.steps.push(Step::Configure(changes));
    }
    outcome
}

/// Returns true if a value may rely on a part of the same edit that needs a restart. Deletion must not begin with the
/// old `log.retention.hours`, and a minimum that follows the number of brokers needs the new replicas.
fn waits_for_files(key: &str, value: &str, pinned: &OptionalSettings) -> bool {
    (key == "log.cleanup.policy" && value.contains("delete"))
        || (key == MIN_IN_SYNC && !pinned.contains_key(key))
}

/// Kafka reports a value in its normal form.
pub(in crate::cluster) fn is_same(key: &str, value: &str, actual: Option<String>) -> bool {
    broker_def(key)
        .ok()
        .zip(actual)
        .is_some_and(|(one, actual)| one.normal(&value.into()) == one.normal(&actual.into()))
}

/// Returns true if the plan needs [`Observed::dynamic_settings`]. Before a Cluster is ready, DNS may lack its names.
#[must_use]
pub fn needs_dynamic_settings(observed: &Observed) -> bool {
    was_ready(observed)
}
