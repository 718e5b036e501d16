//! The reasons not to stop Kafka. Each text names its remedy.
//!
//! An adoption changes the program and nothing else. So the spec has to describe the cluster that runs: the same nodes,
//! volumes, settings and addresses.

use super::{
    listeners,
    node::Node,
    services, settings,
    strimzi::{CERTIFICATE, Object, PAUSE_ANNOTATION, Strimzi, StrimziKind, variable},
};
use crate::{
    cluster::{Authority, Names, Roles, ValidatedCluster, ValidatedPool, size_bytes},
    resources,
};
use klamm_types::BrokerId;
use std::collections::{BTreeMap, BTreeSet};

/// The versions of Kafka with which the exchange in place works in both directions (ADR 65).
const OLDEST_KAFKA: (u32, u32) = (3, 9);
const NEWEST_KAFKA: (u32, u32) = (4, 4);
const OLDEST_METADATA: (u32, u32) = (3, 7);

/// Kubernetes allows 256 KiB for the annotations of an object, and the undo of a StrimziPodSet has all of its pods.
const PODS_BYTES_MAX: usize = 240 << 10;

const MIRROR: &str = "migrate by a mirror";

pub(super) fn not_paused(names: &Names) -> String {
    format!(
        "Strimzi still reconciles the Kafka {}: annotate it with {PAUSE_ANNOTATION}=true, and wait for its condition \
         ReconciliationPaused",
        names.cluster
    )
}

/// Returns the obstacles in the present state of Strimzi. They only matter until Kafka stops.
pub(super) fn of_state(names: &Names, strimzi: &Strimzi) -> Vec<String> {
    if strimzi.kafka().is_none_or(Object::is_deleted) {
        return vec![format!("the namespace has no Kafka {} of Strimzi; correct spec.adopt", names.cluster)];
    }

    let is_ready = |node: &Node<'_>| {
        strimzi
            .find(StrimziKind::POD, &node.name)
            .is_some_and(|pod| pod.has_condition("Ready") && !pod.is_deleted())
    };
    let nodes = Node::all(strimzi, names).unwrap_or_default();
    let unready = nodes.iter().filter(|node| !is_ready(node));
    let unready =
        unready.map(|node| format!("pod {} is not ready; an adoption needs a healthy cluster", node.name));
    let reconciled = strimzi.is_reconciled().then(|| not_paused(names));
    reconciled.into_iter().chain(unready).chain(of_standalone_operators(names, strimzi)).collect()
}

/// Such an operator would reach Klamm through Strimzi's Services. It deletes a topic with its KafkaTopic, and removes
/// the users that have no KafkaUser.
pub(super) fn of_standalone_operators<'a>(
    names: &Names,
    strimzi: &'a Strimzi,
) -> impl Iterator<Item = String> + use<'a> {
    strimzi.standalone_operators(names).into_iter().map(|name| {
        format!(
            "the Deployment {name} runs a topic or user operator of Strimzi for this cluster; scale it to 0"
        )
    })
}

/// Returns the differences between the spec and Strimzi's cluster, and the features that Klamm cannot take over.
pub(super) fn of_spec(cluster: &ValidatedCluster, strimzi: &Strimzi) -> Vec<String> {
    let Some(kafka) = strimzi.kafka() else { return vec![] };
    let nodes = match Node::all(strimzi, &cluster.names) {
        Ok(nodes) => nodes,
        Err(obstacle) => return vec![obstacle],
    };

    let mut found = of_pools(cluster, &nodes);
    found.extend(of_authorities(&cluster.names, kafka, strimzi));
    found.extend(of_names(cluster, strimzi));
    found.extend(services::obstacles(cluster, strimzi));
    if !kafka.json["spec"]["kafka"]["tieredStorage"].is_null() {
        found.push(format!("Klamm cannot read the objects of Kafka's tiered storage; {MIRROR}"));
    }
    if nodes.iter().map(|node| node.cluster_id).collect::<BTreeSet<_>>().len() > 1 {
        found.push(
            "the ConfigMaps of the nodes have different cluster ids; let Strimzi reconcile them".to_owned(),
        );
    }

    for node in &nodes {
        found.extend(of_program(node));

        let same = cluster.brokers().find(|(pool, id)| pool.name == node.pool && *id == node.id);
        let Some((pool, _)) = same else { continue };
        found.extend(of_claims(cluster, pool, node, strimzi));
        found.extend(of_owner(pool, node));
        if node.roles().broker && pool.roles.broker {
            found.extend(listeners::obstacles(cluster, node, kafka, strimzi));
            found.extend(settings::obstacles(cluster, pool, node));
            found.extend(of_rack(cluster, pool, node, strimzi));
        }
    }

    // Most obstacles are the same for each node.
    let mut seen = BTreeSet::new();
    found.retain(|text| seen.insert(text.clone()));
    found
}

/// Returns the reason why Strimzi could not start Kafka on the volumes again.
pub(super) fn of_return(cluster: &ValidatedCluster, strimzi: &Strimzi) -> Option<String> {
    let names = &cluster.names;
    let sets = || strimzi.of_nodes(StrimziKind::POD_SET, names);
    let is_whole = strimzi.kafka().is_some()
        && !strimzi.kafka().into_iter().chain(sets()).any(Object::is_deleted)
        && strimzi.find(StrimziKind::SERVICE, &names.strimzi_brokers()).is_some()
        && Node::all(strimzi, names).is_ok_and(|nodes| of_pools(cluster, &nodes).is_empty());

    let text = "the Kafka, or one of its StrimziPodSets, ConfigMaps or Services, is deleted or has other nodes, so \
                Strimzi could not take the cluster back; restore them, or set spec.adopt.stage to Trial or Finish";
    (!is_whole).then(|| text.to_owned())
}

fn of_pools(cluster: &ValidatedCluster, nodes: &[Node<'_>]) -> Vec<String> {
    let mut theirs = BTreeMap::new();
    for node in nodes {
        let ids = Vec::from_iter(nodes.iter().filter(|other| other.pool == node.pool).map(|other| other.id));
        theirs.insert(node.pool, describe_pool(&ids, node.roles(), &node.volumes()));
    }

    let mut ours = BTreeMap::new();
    for pool in cluster.pools.iter().filter(|pool| !pool.brokers.is_empty()) {
        let volumes = pool.storage.volumes.iter().map(|one| (one.name.as_str(), one.is_metadata)).collect();
        ours.insert(pool.name.as_str(), describe_pool(&pool.brokers, pool.roles, &volumes));
    }

    let mut found = vec![];
    for (name, description) in &theirs {
        if ours.get(name) != Some(description) {
            found.push(format!("spec.pools needs the pool {name} with {description}"));
        }
    }
    let additional = ours.keys().filter(|name| !theirs.contains_key(*name));
    found.extend(additional.map(|name| format!("spec.pools[{name}]: Strimzi runs no such pool; remove it")));
    found
}

/// Describes a pool by the fields of the spec.
fn describe_pool(ids: &[BrokerId], roles: Roles, volumes: &BTreeMap<&str, bool>) -> String {
    let volume = |(name, is_metadata): (&&str, &bool)| {
        format!("{{id: {}, metadata: {is_metadata}}}", name.trim_start_matches("data-"))
    };
    let volumes = match volumes.contains_key("data") {
        true => "no storage.volumes".to_owned(),
        false => format!("storage.volumes: [{}]", Vec::from_iter(volumes.iter().map(volume)).join(", ")),
    };
    let first = ids.first().map_or(0, |id| id.0);
    let listed = match ids.is_sorted_by(|one, next| one.0 + 1 == next.0) {
        true => String::new(),
        false => format!(" nodeIds: {:?},", Vec::from_iter(ids.iter().map(|id| id.0))),
    };
    format!("firstId: {first},{listed} replicas: {}, roles: [{}] and {volumes}", ids.len(), roles.setting())
}

fn of_program(node: &Node<'_>) -> Vec<String> {
    let mut found = vec![];
    let kafka = node.set.annotation("strimzi.io/kafka-version").unwrap_or("of an unknown version");
    if version(kafka).is_none_or(|version| !(OLDEST_KAFKA..=NEWEST_KAFKA).contains(&version)) {
        found.push(format!(
            "the cluster runs Kafka {kafka}, and an adoption needs 3.9 to 4.4; upgrade, or {MIRROR}"
        ));
    }
    if version(node.metadata_version).is_none_or(|version| version < OLDEST_METADATA) {
        found.push(format!(
            "metadataVersion is {}; raise it to 3.9 with Strimzi first",
            node.metadata_version
        ));
    }
    if node.setting("controller.quorum.voters").is_empty() {
        found.push(format!(
            "the nodes have no controller.quorum.voters, and an adoption needs them; {MIRROR}"
        ));
    }
    if node.set.json["spec"]["pods"].to_string().len() > PODS_BYTES_MAX {
        found
            .push(format!("the pods of the pool {} exceed 240 KiB; divide the pool with Strimzi", node.pool));
    }
    found
}

/// Reads the major and the minor number of `4.1.0` or `4.1-IV1`.
fn version(text: &str) -> Option<(u32, u32)> {
    let mut numbers = text.split(['.', '-']).map(|number| number.parse().ok());
    Some((numbers.next()??, numbers.next()??))
}

fn of_claims(
    cluster: &ValidatedCluster,
    pool: &ValidatedPool,
    node: &Node<'_>,
    strimzi: &Strimzi,
) -> Vec<String> {
    let mut found = vec![];
    for volume in pool.storage.volumes.iter().filter(|one| node.volumes().contains_key(one.name.as_str())) {
        let name = cluster.names.claim(&volume.name, &pool.name, node.id);
        let is_usable = |claim: &&Object| !claim.is_deleted() && claim.json["status"]["phase"] == "Bound";
        let claim = strimzi.find(StrimziKind::CLAIM, &name).filter(is_usable);
        let Some(claim) = claim.filter(|_| node.claim(&volume.name) == Some(&name)) else {
            found.push(format!(
                "pod {} has no bound volume claim {name}; ephemeral storage cannot be adopted, so {MIRROR}",
                node.name
            ));
            continue;
        };

        // A volume does not shrink again.
        let size = claim.json["spec"]["resources"]["requests"]["storage"].as_str().unwrap_or_default();
        if size_bytes(&volume.size) > size_bytes(size) {
            found.push(format!(
                "spec.pools[{}].storage: the volume {} needs size: {size}",
                pool.name, volume.name
            ));
        }
    }
    found
}

/// An id that Strimzi's pod leaves out is that of its image or of the platform, as in Klamm's pod.
fn of_owner(pool: &ValidatedPool, node: &Node<'_>) -> Vec<String> {
    let theirs = &node.pod["spec"]["securityContext"];
    let ours = &pool.template["spec"]["securityContext"];
    let other = ["runAsUser", "runAsGroup", "fsGroup"].into_iter().filter(|id| !theirs[id].is_null());
    other
        .filter(|id| theirs[id] != ours[id])
        .map(|id| {
            format!("spec.pools[{}].template.spec.securityContext needs {id}: {}", pool.name, theirs[id])
        })
        .collect()
}

/// With other racks, or none, the balancer could move all replicas of a partition into one of Kafka's racks.
fn of_rack(
    cluster: &ValidatedCluster,
    pool: &ValidatedPool,
    node: &Node<'_>,
    strimzi: &Strimzi,
) -> Option<String> {
    let key = cluster.rack_key.as_str();
    // Only the user knows if the label of a pool is the rack of its nodes.
    if node.setting("broker.rack").is_empty() || pool.template["metadata"]["labels"][key].is_string() {
        return None;
    }

    let remedy = "give each pool its rack in template.metadata.labels, or remove the racks with Strimzi";
    match variable(&node.pod["spec"]["initContainers"], "RACK_TOPOLOGY_KEY") {
        None => {
            Some(format!("Kafka's racks come from no label of the nodes; set spec.rackKey, and {remedy}"))
        }
        Some(theirs) if theirs != key => Some(format!("the spec needs rackKey: {theirs}, as Kafka has it")),
        // The label on Kafka's pod proves that Kubernetes copies it from the node.
        Some(_) => {
            let pod = strimzi.find(StrimziKind::POD, &node.name).filter(|pod| pod.label(key).is_none())?;
            Some(format!(
                "pod {} lacks the label {key}, which Kubernetes gives new pods from 1.35 on; restart it there, \
                 {remedy}",
                pod.name()
            ))
        }
    }
}

/// The Cluster continues both authorities as its own, and renews them after the trial.
fn of_authorities(names: &Names, kafka: &Object, strimzi: &Strimzi) -> Vec<String> {
    let authorities = [
        ("clusterCa", names.strimzi_authority_key(), names.strimzi_authority()),
        ("clientsCa", Authority::Clients.private(names), Authority::Clients.public(names)),
    ];

    let mut found = vec![];
    for (field, private, public) in authorities {
        let private_secret = strimzi.find(StrimziKind::SECRET, &private);
        let has_key = private_secret.is_some_and(|secret| secret.json["data"]["ca.key"].is_string());
        let public_secret = strimzi.find(StrimziKind::SECRET, &public);

        if kafka.json["spec"][field]["generateCertificateAuthority"] == false {
            found
                .push(format!("the {field} is your own, and an adoption continues only Strimzi's; {MIRROR}"));
        } else if !has_key || public_secret.and_then(Object::certificate).is_none() {
            found.push(format!(
                "Secret {private} needs ca.key, and Secret {public} ca.crt; let Strimzi create them"
            ));
        } else if public_secret.is_some_and(has_several_certificates) {
            found.push(format!(
                "Secret {public} has several certificates; let Strimzi finish the renewal of its CA"
            ));
        }
    }
    found
}

fn has_several_certificates(secret: &Object) -> bool {
    let mut files = secret.json["data"].as_object().into_iter().flatten();
    files.any(|(name, _)| name.ends_with(".crt") && name != CERTIFICATE)
        || secret.certificate().is_some_and(|text| text.matches("BEGIN CERTIFICATE").count() > 1)
}

fn of_names(cluster: &ValidatedCluster, strimzi: &Strimzi) -> Vec<String> {
    let keys = resources::keys(cluster, false, false);
    let is_needed = |object: &&Object| {
        keys.iter().any(|(kind, name)| kind.names().2 == object.kind.kind && name == object.name())
    };
    let describe = |object: &Object| {
        format!(
            "Klamm needs the name of Strimzi's {} {}; rename the listener or the pool that it belongs to",
            object.kind.kind,
            object.name()
        )
    };

    let missing = strimzi.find(StrimziKind::SERVICE, &cluster.names.strimzi_brokers()).is_none();
    let missing =
        missing.then(|| format!("Service {} is missing; let Strimzi create it", cluster.pod_domain()));
    strimzi.all().filter(is_needed).map(describe).chain(missing).collect()
}
