//! The brokers' files of settings. Each pod template has its own, so that a pod never reads settings whose
//! certificates, variables or mounts it lacks.
//!
//! 1. The first template of a pool reads `broker-<id>.yaml`, and each later one `broker-<id>-<template hash>.yaml`. A
//!    template keeps its name for as long as the StatefulSet or a pod has it, so a new operator restarts no broker.
//! 2. The files of the current template follow the spec. Those of older templates keep their content.
//! 3. An older file is removed only on proof that no pod has its template or can return with it.

use super::template_hash;
use crate::cluster::{
    BOOTSTRAP_SERVERS, BrokerAddresses, Observed, ValidatedCluster, ValidatedPool, access,
    has_foreign_address, standby, yaml,
};
use klamm_types::BrokerId;
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};

type Settings = BTreeMap<String, String>;

/// The part of the broker's argument that comes before the suffix.
const STEM: &str = "/broker-$(KLAMM_BROKER_ID)";

/// Kubernetes refuses a ConfigMap with more than 1 MiB of files. The rest is for addresses and brokers that are added.
const BYTES_MAX: usize = 900_000;

const ADVERTISED: &str = "advertised.listeners";

/// Follower fetching. The hash of the settings does not cover this default, so a running broker gets it with its next
/// restart, and is not restarted for it.
const SELECTOR: (&str, &str) =
    ("replica.selector.class", "org.apache.kafka.common.replica.RackAwareReplicaSelector");

/// Makes a line a comment for brokers that do not know its setting, and would not start with it. The hash of the
/// settings does not cover such lines either.
const IF_KNOWN: &str = "#if-known ";

/// Returns what follows the broker's id in the name of its file, if this argument of the broker names the file.
#[must_use]
pub fn file_suffix(argument: &str) -> Option<&str> {
    argument.split_once(STEM)?.1.strip_suffix(".yaml")
}

/// Makes the pods of a template read the files with this suffix. The template's hash does not cover the name.
pub(super) fn select(mut template: Value, suffix: &str) -> Value {
    for argument in template["spec"]["containers"][0]["args"].as_array_mut().into_iter().flatten() {
        if let Some((folder, _)) = argument.as_str().and_then(|text| text.split_once(STEM)) {
            *argument = json!(format!("{folder}{STEM}{suffix}.yaml"));
        }
    }
    template
}

fn file_name(id: BrokerId, suffix: &str) -> String {
    format!("broker-{id}{suffix}.yaml")
}

/// Returns the suffix for the pool's current template.
pub(super) fn suffix(cluster: &ValidatedCluster, observed: &Observed, pool: &ValidatedPool) -> String {
    let set = observed.stateful_sets.get(&cluster.names.stateful_set(&pool.name));
    let pods = pool.brokers.iter().filter_map(|id| observed.pods.get(id));
    let of_set = set.map(|set| (&set.template_hash, &set.file_suffix));
    let known: Vec<_> =
        of_set.into_iter().chain(pods.map(|pod| (&pod.template_hash, &pod.file_suffix))).collect();

    let hash = template_hash(cluster, pool);
    match (known.iter().find(|(other, _)| **other == hash), known.first()) {
        (Some((_, suffix)), _) => (*suffix).clone(),
        (None, None) => String::new(),
        // Two templates share their files rather than make the change impossible.
        (None, Some((_, shared))) if !has_room(cluster, observed) => (*shared).clone(),
        (None, Some(_)) => format!("-{hash}"),
    }
}

/// Returns true if the ConfigMap can take new files for all brokers.
fn has_room(cluster: &ValidatedCluster, observed: &Observed) -> bool {
    let mut sizes: BTreeMap<String, usize> =
        observed.broker_files.iter().map(|(name, text)| (name.clone(), text.len())).collect();
    for pool in &cluster.pools {
        let suffix = format!("-{}", template_hash(cluster, pool));
        let files =
            pool.settings.iter().map(|(id, settings)| (file_name(*id, &suffix), yaml(settings).len()));
        sizes.extend(files);
    }
    sizes.values().sum::<usize>() <= BYTES_MAX
}

/// Returns the suffixes of the older templates that a pod has or can return with.
fn older_suffixes<'a>(
    cluster: &ValidatedCluster,
    observed: &'a Observed,
    pool: &ValidatedPool,
    current: &str,
) -> BTreeSet<&'a str> {
    let set = observed.stateful_sets.get(&cluster.names.stateful_set(&pool.name));
    let pods: Vec<_> = pool.brokers.iter().filter_map(|id| observed.pods.get(id)).collect();
    let mut suffixes: BTreeSet<&str> = pods.iter().map(|pod| pod.file_suffix.as_str()).collect();
    suffixes.extend(set.map(|set| set.file_suffix.as_str()));

    // Kubernetes may be creating a missing pod right now. And only the StatefulSet's template or a pod shows which
    // files belong to the revision with which a lost pod returns.
    let is_complete = pods.iter().filter(|pod| !pod.terminating).count() == pool.brokers.len();
    let is_return_known = set.is_some_and(|set| {
        let has_revision = pods.iter().any(|pod| pod.revision == set.current_revision);
        set.settled && (has_revision || set.current_revision == set.update_revision)
    });
    if !is_complete || !is_return_known {
        suffixes.extend(observed.broker_files.keys().filter_map(|name| {
            let rest = name.strip_prefix("broker-")?.strip_suffix(".yaml")?;
            let (id, suffix) = rest.split_at(rest.find('-').unwrap_or(rest.len()));
            pool.brokers.contains(&BrokerId(id.parse().ok()?)).then_some(suffix)
        }));
    }
    suffixes.retain(|suffix| *suffix != current && !pool.brokers.is_empty());
    suffixes
}

/// Returns true if a broker may still start with the settings of an older template.
pub(crate) fn has_older_files(cluster: &ValidatedCluster, observed: &Observed) -> bool {
    let mut pools = cluster.pools.iter();
    pools.any(|pool| !older_suffixes(cluster, observed, pool, &suffix(cluster, observed, pool)).is_empty())
}

/// Returns the content of all files by name.
pub(super) fn all(cluster: &ValidatedCluster, observed: &Observed) -> BTreeMap<String, String> {
    let mut files = BTreeMap::new();
    for pool in &cluster.pools {
        let settings = |id: &BrokerId| {
            let mut settings = BrokerAddresses::new(cluster, observed, pool, *id).settings();
            if pool.roles.broker {
                settings.entry(SELECTOR.0.to_owned()).or_insert_with(|| SELECTOR.1.to_owned());
            }
            let spec = &cluster.accepted.spec;
            standby::exclude_workers(&mut settings, &cluster.names);

            let consents = access::consents(spec).map(|consent| (consent, "true"));
            for (name, value) in consents.chain(spec.standby.as_ref().map(|_| (standby::GROUPS, ""))) {
                if !settings.contains_key(name) {
                    settings.insert(format!("{IF_KNOWN}{name}"), value.to_owned());
                }
            }
            (*id, settings)
        };
        let current: BTreeMap<BrokerId, Settings> = pool.brokers.iter().map(settings).collect();
        let suffix = suffix(cluster, observed, pool);
        for older in older_suffixes(cluster, observed, pool, &suffix) {
            let kept = keep(cluster, observed, older, &current);
            files.extend(kept.iter().map(|(id, settings)| (file_name(*id, older), yaml(settings))));
        }
        files.extend(current.iter().map(|(id, settings)| (file_name(*id, &suffix), yaml(settings))));
    }
    files
}

/// Returns the settings of an older template for each broker of a pool. If its files are lost or belong to another
/// namespace, the current settings are the best that a pod can get.
fn keep(
    cluster: &ValidatedCluster,
    observed: &Observed,
    suffix: &str,
    current: &BTreeMap<BrokerId, Settings>,
) -> BTreeMap<BrokerId, Settings> {
    let read = |id: &BrokerId| {
        let text = observed.broker_files.get(&file_name(*id, suffix));
        Some((*id, parse(text.filter(|text| !has_foreign_address(&cluster.names, text))?)?))
    };
    let stored: BTreeMap<BrokerId, Settings> = current.keys().filter_map(read).collect();
    let Some((first, model)) = stored.first_key_value() else { return current.clone() };

    let mut all = BTreeMap::new();
    for (id, now) in current {
        // The addresses of a new broker may still become known until its pod is created.
        let has_existed = id == first || observed.pods.contains_key(id) || observed.claims.contains_key(id);
        let mut settings = match stored.get(id).filter(|_| has_existed) {
            Some(settings) => settings.clone(),
            None => like(model, &current[first], now),
        };
        // A broker with a new volume must find the present voters.
        settings
            .extend(now.get_key_value(BOOTSTRAP_SERVERS).map(|(key, value)| (key.clone(), value.clone())));
        all.insert(*id, settings);
    }
    all
}

/// Returns older settings for an added broker, which Kubernetes also creates from the older template. `model` has those
/// of another broker. What differs between their current settings, `model_now` and `own_now`, depends on the id.
fn like(model: &Settings, model_now: &Settings, own_now: &Settings) -> Settings {
    let mut settings = model.clone();
    let own = own_now.iter().filter(|(key, value)| model_now.get(*key) != Some(*value));
    settings.extend(own.map(|(key, value)| (key.clone(), value.clone())));
    settings.extend(advertised(model, own_now).map(|addresses| (ADVERTISED.to_owned(), addresses)));
    settings
}

/// Returns the broker's own addresses for the listeners of `model`. A listener without a usable one gets the broker's
/// internal host until its restart.
fn advertised(model: &Settings, own_now: &Settings) -> Option<String> {
    let own = addresses(own_now.get(ADVERTISED)?);
    let bound = addresses(model.get("listeners")?);
    let (internal_host, _) = own.get("BROKERS")?.rsplit_once(':')?;
    let knows_node = model.contains_key("config.providers.pod.class");
    let all = addresses(model.get(ADVERTISED)?).into_keys().map(|name| {
        let is_internal =
            |address: &str| address.rsplit_once(':').is_some_and(|(host, _)| host == internal_host);
        match own.get(name).filter(|address| !is_internal(address) && (knows_node || !address.contains("${")))
        {
            Some(address) => Some(format!("{name}://{address}")),
            None => Some(format!("{name}://{internal_host}{}", bound.get(name)?)),
        }
    });
    Some(all.collect::<Option<Vec<_>>>()?.join(","))
}

/// Splits a list of listeners into their names and addresses.
fn addresses(listeners: &str) -> BTreeMap<&str, &str> {
    listeners.split(',').filter_map(|listener| listener.split_once("://")).collect()
}

/// The inverse of [`yaml`].
fn parse(text: &str) -> Option<Settings> {
    let setting = |line: &str| {
        let (key, value) = line.split_once(": ")?;
        Some((key.to_owned(), serde_json::from_str(value).ok()?))
    };
    text.lines()
        .map(setting)
        .collect::<Option<Settings>>()
        .filter(|settings| settings.contains_key("node.id"))
}
