//! The effect of `spec.adopt` on the rest of the spec.

use super::{Mark, Strimzi, services};
use crate::{
    Reason, Refusal,
    cluster::{
        Accepted, BOOTSTRAP_SERVERS, Roles, ValidatedCluster, ValidatedPool, broker_ids, check_storage,
        names, pools_or_default, port, size_bytes, validated::node_ids,
    },
};
use klamm_operator_api::{AdoptionStage, Cluster, ClusterSpec, OnDelete, Pool, Role};
use serde_json::{Value, json};
use std::{borrow::Cow, collections::BTreeSet};

/// The voters of a static quorum. They are in the files only during the trial, and their removal needs no restart.
pub(crate) const STATIC_VOTERS: &str = "controller.quorum.voters";

/// The ids with which Strimzi's pods run by default. Kafka and Klamm must be able to write each other's files.
const OWNER: [(&str, i64); 3] = [("runAsUser", 1001), ("runAsGroup", 0), ("fsGroup", 0)];

const UNTIL_FINISH: &str = "until spec.adopt.stage is Finish and status.adoption is Finished";

pub(super) fn stage(spec: &ClusterSpec) -> Option<AdoptionStage> {
    spec.adopt.as_ref().map(|adopt| adopt.stage.unwrap_or_default())
}

/// Returns true if the Cluster adopts a Kafka, has adopted one, or asks for it.
#[must_use]
pub fn is_adopting(cluster: &Cluster, accepted: Option<&Accepted>) -> bool {
    cluster.spec.adopt.is_some() || accepted.is_some_and(|accepted| accepted.spec.adopt.is_some())
}

pub(super) fn is_finished(cluster: &Cluster, accepted: Option<&Accepted>, strimzi: Option<&Strimzi>) -> bool {
    accepted.is_some_and(|accepted| stage(&accepted.spec) == Some(AdoptionStage::Finish))
        || strimzi.is_some_and(|strimzi| Mark::of(strimzi, &names(cluster)) == Some(Mark::Finished))
}

/// Returns the Cluster that the rest of the plan sees. Its stage is Finish only when the trial has ended, and Trial
/// before. An edit that the adoption forbids waits as a whole, because its other parts may rely on the forbidden one.
pub(in crate::cluster) fn in_effect<'a>(
    cluster: &'a Cluster,
    accepted: Option<&Accepted>,
    strimzi: Option<&Strimzi>,
) -> (Cow<'a, Cluster>, Option<Refusal>) {
    if !is_adopting(cluster, accepted) {
        return (Cow::Borrowed(cluster), None);
    }

    // Strimzi's objects are read after the first validation. A Cluster on kept volumes must pass that one.
    let may_be_finished =
        accepted.is_none() && strimzi.is_none() && stage(&cluster.spec) == Some(AdoptionStage::Finish);
    let has_ended = is_finished(cluster, accepted, strimzi) || may_be_finished;

    let mut result = with_inherited_services(cluster, accepted, strimzi).into_owned();
    let refusal = accepted.and_then(|accepted| check_change(&cluster.spec, accepted, has_ended).err());
    if let (Some(accepted), Some(_)) = (accepted, &refusal) {
        result.spec = accepted.spec.clone();
    }
    if let Some(adopt) = &mut result.spec.adopt {
        adopt.stage = Some(if has_ended { AdoptionStage::Finish } else { AdoptionStage::Trial });
    }
    (Cow::Owned(result), refusal)
}

/// Returns the Cluster with the record of Strimzi's Services, on which the names of its own depend.
#[must_use]
pub fn with_inherited_services<'a>(
    cluster: &'a Cluster,
    accepted: Option<&Accepted>,
    strimzi: Option<&Strimzi>,
) -> Cow<'a, Cluster> {
    let mut result = Cow::Borrowed(cluster);
    let record = match (accepted, strimzi) {
        (Some(accepted), _) => services::record(&accepted.spec).cloned(),
        (None, Some(strimzi)) => services::discover(&names(cluster), &cluster.spec, strimzi),
        (None, None) => None,
    };

    if record.is_some()
        && let Some(adopt) = &mut result.to_mut().spec.adopt
    {
        adopt.services = record;
    }
    result
}

fn check_change(new: &ClusterSpec, accepted: &Accepted, has_ended: bool) -> Result<(), Refusal> {
    let new = &node_ids::assign(new, Some(accepted));
    let old = &accepted.spec;
    let refuse =
        |text: &str| Err(Refusal::new(Reason::ImmutableField, format!("{text} (the whole edit waits)")));
    if new.adopt.as_ref().map(|one| &one.strimzi) != old.adopt.as_ref().map(|one| &one.strimzi) {
        return refuse(
            "spec.adopt cannot be added, removed or renamed, because it decides where the data is",
        );
    }

    if !has_ended && layout(new) != layout(old) {
        return refuse(&format!(
            "spec.pools: Strimzi could not return to other nodes, roles or volumes, so these stay {UNTIL_FINISH}"
        ));
    }

    if !has_ended && let Some(name) = services::changed_listener(new, old) {
        return refuse(&format!(
            "spec.listeners[{name}] uses Strimzi's Services, so its name, type, port and service stay {UNTIL_FINISH}"
        ));
    }
    Ok(())
}

/// Returns all of the pools that Strimzi's resources describe too.
fn layout(spec: &ClusterSpec) -> BTreeSet<String> {
    let describe = |pool: &Pool| {
        let volumes = check_storage(pool).map(|storage| storage.volumes).unwrap_or_default();
        let volumes =
            Vec::from_iter(volumes.iter().map(|one| (&one.name, size_bytes(&one.size), one.is_metadata)));
        format!("{:?}", (&pool.name, Vec::from_iter(broker_ids(pool)), Roles::of(pool), volumes))
    };
    pools_or_default(spec).iter().map(describe).collect()
}

/// Gives the nodes of an adopted Cluster the folders, the owner and the voters that they had under Strimzi.
pub(in crate::cluster) fn adapt(
    mut cluster: ValidatedCluster,
    accepted: Option<&Accepted>,
) -> Result<ValidatedCluster, Refusal> {
    let Some(adopt) = &cluster.accepted.spec.adopt else { return Ok(cluster) };
    if adopt.strimzi.name != cluster.names.cluster {
        return Err(invalid(format!(
            "spec.adopt.strimzi.name: give the Cluster the name {}, because the names of the volume claims contain it",
            adopt.strimzi.name
        )));
    }

    let is_on_trial = cluster.is_on_trial();
    if is_on_trial {
        check_trial(&cluster)?;
    }

    if let Some(accepted) = accepted {
        services::check_growth(&cluster, accepted)?;
    }

    // The volumes may bind two brokers to one node.
    cluster.accepted.spread = false;

    let voters = is_on_trial.then(|| voters(&cluster));
    for pool in &mut cluster.pools {
        check_labels(pool)?;
        if !cluster.assigned_ids {
            default_owner(&mut pool.template);
        }
        use_folders_of_kafka(pool);
        if let Some(voters) = &voters {
            use_static_voters(pool, voters);
        }
    }
    Ok(cluster)
}

/// Refuses what would close the way back, or would delete the volumes with the Cluster.
fn check_trial(cluster: &ValidatedCluster) -> Result<(), Refusal> {
    let spec = &cluster.accepted.spec;
    let mut fields = vec![
        ("spec.bucket".to_owned(), spec.bucket.is_some()),
        ("spec.restoreFrom".to_owned(), spec.restore_from.is_some()),
        ("spec.standby".to_owned(), spec.standby.is_some()),
        ("spec.sites".to_owned(), spec.sites.is_some()),
        ("spec.certificates".to_owned(), spec.certificates.is_some()),
    ];
    for pool in pools_or_default(spec) {
        let is_voter = Roles::of(&pool).controller;
        let storage = pool.storage.unwrap_or_default();
        let is_replaced = storage.replace_on_drain_after.is_some_and(|time| time != "Never");
        let of_pool = [
            ("ephemeral", storage.ephemeral == Some(true)),
            ("onDelete: Delete", storage.on_delete == Some(OnDelete::Delete)),
            ("maxSize", storage.max_size.is_some()),
            ("replaceOnDrainAfter", is_voter && is_replaced),
        ];
        fields.extend(
            of_pool.map(|(field, is_set)| (format!("spec.pools[{}].storage.{field}", pool.name), is_set)),
        );
    }

    match fields.into_iter().find(|(_, is_set)| *is_set) {
        Some((field, _)) => Err(invalid(format!(
            "{field} is not possible during the rollback window; leave it out {UNTIL_FINISH}"
        ))),
        None => Ok(()),
    }
}

/// Strimzi deletes the pods that have its labels and are in none of its StrimziPodSets.
fn check_labels(pool: &ValidatedPool) -> Result<(), Refusal> {
    let labels = pool.template["metadata"]["labels"].as_object().into_iter().flatten();
    match labels.map(|(name, _)| name).find(|name| name.starts_with("strimzi.io/")) {
        Some(name) => Err(invalid(format!(
            "spec.pools[{}].template.metadata.labels: Strimzi would take pods with {name} for its own; remove it",
            pool.name
        ))),
        None => Ok(()),
    }
}

/// An empty `securityContext` leaves the ids to the platform.
fn default_owner(template: &mut Value) {
    let context = &mut template["spec"]["securityContext"];
    if context.is_null() {
        *context = OWNER.into_iter().collect();
    } else if let Some(fields) = context.as_object_mut().filter(|fields| !fields.is_empty()) {
        for (field, id) in OWNER {
            fields.entry(field).or_insert(json!(id));
        }
    }
}

fn use_folders_of_kafka(pool: &mut ValidatedPool) {
    for (id, settings) in &mut pool.settings {
        let folder = |mount_path: String| format!("{mount_path}/kafka-log{id}");
        let folders = Vec::from_iter(pool.storage.volumes.iter().map(|volume| folder(volume.mount_path())));
        settings.insert("log.dirs".to_owned(), folders.join(","));
        settings.insert("metadata.log.dir".to_owned(), folder(pool.storage.metadata_volume().mount_path()));
    }
}

fn voters(cluster: &ValidatedCluster) -> String {
    let voter = |(pool, id): (&ValidatedPool, _)| {
        format!("{id}@{}:{}", cluster.node_host(&pool.name, id), port::CONTROLLER)
    };
    Vec::from_iter(cluster.with_role(Role::Controller).map(voter)).join(",")
}

fn use_static_voters(pool: &mut ValidatedPool, voters: &str) {
    for settings in pool.settings.values_mut() {
        settings.remove(BOOTSTRAP_SERVERS);
        settings.insert(STATIC_VOTERS.to_owned(), voters.to_owned());
    }

    // A static quorum does not notice that a voter has lost its log.
    if pool.roles.controller {
        pool.storage.replace_on_drain_millis = None;
    }
}

fn invalid(message: String) -> Refusal {
    Refusal::new(Reason::InvalidSpec, message)
}

impl ValidatedCluster {
    /// Returns true while Strimzi can take the cluster back. The quorum is static then, the feature levels are Kafka's,
    /// and the certificate authorities are Strimzi's.
    pub(crate) fn is_on_trial(&self) -> bool {
        stage(&self.accepted.spec).is_some_and(|stage| stage != AdoptionStage::Finish)
    }

    /// Returns the headless Service that gives the pods their DNS names.
    pub(crate) fn pod_domain(&self) -> String {
        match self.accepted.spec.adopt {
            Some(_) => self.names.strimzi_brokers(),
            None => self.names.headless(),
        }
    }

    /// Returns the default host of a broker on an internal listener. Running clients know Strimzi's, and some of them
    /// never ask the bootstrap address again.
    pub(crate) fn client_host(&self, pod: &str) -> String {
        match self.accepted.spec.adopt {
            Some(_) => self.names.host(&format!("{pod}.{}", self.pod_domain())),
            None => self.names.host(pod),
        }
    }

    /// Returns the internal names for which Strimzi's certificates are valid. None without `spec.adopt`.
    pub(crate) fn adopted_hosts(&self) -> Vec<String> {
        let spec = &self.accepted.spec;
        if spec.adopt.is_none() {
            return vec![];
        }

        let domain = spec.cluster_domain.as_deref().unwrap_or("cluster.local");
        let in_domain = |name: &str| [self.names.host(name), format!("{}.{domain}", self.names.host(name))];
        let mut hosts = vec![];
        for service in [self.names.strimzi_bootstrap(), self.names.strimzi_brokers()] {
            hosts.extend(in_domain(&service));
            hosts.extend([format!("{service}.{}", self.names.namespace), service]);
        }
        for (pool, id) in self.with_role(Role::Broker) {
            hosts.extend(in_domain(&format!("{}.{}", self.names.broker(&pool.name, id), self.pod_domain())));
        }
        hosts
    }
}
