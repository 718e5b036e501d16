//! A valid spec of a Cluster, with defaults. All later code works with these types only.

use super::{
    Authority, CanaryState, Choices, Names, OptionalSettings, Roles, access,
    backup::{bucket, sites},
    balance,
    config::{broker_config, live_settings, otlp_config, security_config},
    rollout::version::Version,
};
use crate::{Commands, Reason, Refusal, console::ValidatedConsole, kafka_settings};
use k8s_openapi::api::core::v1::ResourceRequirements;
use klamm_operator_api::{Cluster, ClusterSpec, OnDelete, Pool, Role, RolloutStrategy, annotation};
use klamm_types::BrokerId;
use serde::{Deserialize, Deserializer, Serialize, Serializer, de::Error};
use std::collections::BTreeMap;

mod advertised;
pub(super) mod duration;
mod exposure;
pub(super) mod guard;
mod limits;
mod listeners;
pub(super) mod node_ids;
mod peers;
mod racks;
mod resources;
mod served;
mod services;
mod size;
mod storage;
mod template;

pub(crate) use limits::ZONE;
pub(super) use limits::pools_or_default;
pub use listeners::ValidatedListener;
pub(super) use listeners::listeners_or_default;
pub(super) use node_ids::ids as broker_ids;
pub(crate) use resources::check as check_resources;
pub(super) use served::{Served, serve};
pub(crate) use size::thousandths;
pub(super) use size::{same_size, size_bytes};
pub(super) use storage::check as check_storage;
pub use storage::{ValidatedStorage, ValidatedVolume};
pub(crate) use template::{check as check_template, merge};

/// Maximum number of brokers of a Cluster on Kubernetes. Their settings must fit into one ConfigMap, and their keys into one Secret.
pub const BROKERS_MAX: usize = 100;

/// Desired state of a Cluster.
#[derive(Clone, Debug, PartialEq)]
pub struct ValidatedCluster {
    pub names: Names,
    /// Uid of the Cluster object, for owner references.
    pub uid: String,
    /// Klamm version of the brokers.
    pub version: String,
    /// Container image of the brokers.
    pub image: String,
    pub pools: Vec<ValidatedPool>,
    /// Listeners for Kafka clients.
    pub listeners: Vec<ValidatedListener>,
    pub console: Option<ValidatedConsole>,
    /// Value of `spec.rollout.pause`.
    pub rollout_paused: bool,
    pub strategy: Option<RolloutStrategy>,
    pub soak_millis: u64,
    /// The last new value of the annotation [`annotation::RESTART`].
    pub restart: Option<String>,
    /// Namespace of the operator.
    pub operator_namespace: String,
    /// See [`Defaults::assigned_ids`].
    pub assigned_ids: bool,
    /// Pod label that contains a broker's rack.
    pub rack_key: String,
    /// The spec and the stored state with which the reconciliation begins. The plan stores a changed copy.
    pub accepted: Accepted,
}

/// A valid spec that the operator stores, to continue with it when a later spec is invalid.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(remote = "Self")]
pub struct Accepted {
    /// The spec, including the version and the access with which the Cluster runs.
    pub spec: ClusterSpec,
    /// The choices that are unprotected in `spec` only until the user states them.
    #[serde(default, rename = "heldChoices")]
    pub held_choices: Choices,
    /// The last version that all brokers had at the same time. It is the default for a spec without a version, so that removing
    /// `spec.version` reverts an unfinished upgrade.
    pub version: String,
    /// The highest `feature_levels` that all brokers had at the same time. A higher one is an upgrade too.
    #[serde(default, rename = "featureLevels", skip_serializing_if = "Option::is_none")]
    pub feature_levels: Option<std::num::NonZeroU32>,
    /// True if no two brokers may run on one node while another node has none. It is decided for a new Cluster, because a change for
    /// an existing one would restart its brokers.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub spread: bool,
    #[serde(default, rename = "spreadRecord", skip_serializing_if = "super::spread::SpreadRecord::is_empty")]
    pub spread_record: super::spread::SpreadRecord,
    /// The largest size of each `pool/volume`, where that is more than the spec has.
    #[serde(default, rename = "volumeSizes", skip_serializing_if = "BTreeMap::is_empty")]
    pub volume_sizes: BTreeMap<String, String>,
    /// True while pods may exist that were copied from another namespace.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub copied: bool,
    /// The settings whose values in the brokers' files are older than the spec, with these values.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub pinned: OptionalSettings,
    /// The peers of the ports that are not open to all, also those of earlier specs that brokers still serve.
    #[serde(default, rename = "restrictedPorts", skip_serializing_if = "Vec::is_empty")]
    pub restricted_ports: Vec<super::RestrictedPort>,
    #[serde(default, skip_serializing_if = "Commands::is_empty")]
    pub commands: Commands,
    #[serde(flatten)]
    pub canary: CanaryState,
    #[serde(flatten)]
    pub rebalance: balance::RebalanceRequest,
}

impl Serialize for Accepted {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        Self::serialize(self, serializer)
    }
}

/// An omitted field had another meaning in a record without `heldChoices`. It is converted here, so no reader sees it.
impl<'de> Deserialize<'de> for Accepted {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let record = serde_json::Value::deserialize(deserializer)?;
        let mut accepted = Self::deserialize(&record).map_err(D::Error::custom)?;

        if record.get("heldChoices").is_none() {
            access::upgrade_record(&mut accepted);
        }
        Ok(accepted)
    }
}

/// A pool, including defaults.
#[derive(Clone, Debug, PartialEq)]
pub struct ValidatedPool {
    pub name: String,
    /// Ids of the brokers, in ascending order.
    pub brokers: Vec<BrokerId>,
    /// The roles with which the pods run. A pool keeps the role controller until the quorum has left it.
    pub roles: Roles,
    pub storage: ValidatedStorage,
    pub resources: ResourceRequirements,
    /// Part of a pod template that is merged into the pods.
    pub template: serde_json::Value,
    /// Settings of each broker. All listeners advertise internal addresses here, because external ones are not part of the spec.
    pub settings: BTreeMap<BrokerId, BTreeMap<String, String>>,
}

/// The operator's values for fields that a spec leaves out, and its limits.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Defaults {
    /// Version of the operator.
    pub version: String,
    /// Image registry, for example registry.example.com/klamm.
    pub registry: String,
    /// Namespace of the operator. The NetworkPolicy of a Cluster allows access from it.
    pub namespace: String,
    /// Maximum number of brokers of a Cluster.
    pub brokers_max: usize,
    /// True if the platform assigns the user and group ids of pods, as OpenShift does.
    pub assigned_ids: bool,
}

impl ValidatedCluster {
    /// Validates `spec`, which is the current spec of `cluster` or the last accepted one.
    ///
    /// # Errors
    /// Returns the first field that is invalid or not supported.
    pub fn new(
        cluster: &Cluster,
        spec: &ClusterSpec,
        accepted: Option<&Accepted>,
        defaults: &Defaults,
    ) -> Result<Self, Refusal> {
        let names = names(cluster);
        let spec = &access::decide(spec, accepted);
        let spec = &super::registry::keep_listener(spec, accepted.map(|accepted| &accepted.spec));
        let spec = &node_ids::assign(spec, accepted);
        limits::check_name(&names.cluster)?;
        limits::check_spec(spec)?;
        resources::check_new_requests(spec, accepted.map(|accepted| &accepted.spec))?;
        crate::tenancy::check(&names, spec)?;
        bucket::check(cluster, spec, accepted)?;
        sites::check(cluster, spec, accepted)?;
        let previous_version = accepted.map(|accepted| accepted.version.clone());
        let version = version(spec, accepted, defaults)?;
        let pools = limits::pools(spec, defaults.brokers_max)?;
        let listeners = listeners::check(spec, &limits::without_controllers(&pools))?;
        security_config::check_overridden(spec, &listeners, accepted.map(|accepted| &accepted.spec))?;
        if let Some(accepted) = accepted {
            limits::check_changes(&pools, &limits::pools(&accepted.spec, defaults.brokers_max)?)?;
            listeners::check_changes(&listeners, &accepted.spec)?;
            exposure::check(spec, accepted)?;
        }
        let peers = broker_config::Peers::new(&names, spec, &pools);
        let rollout = spec.rollout.clone().unwrap_or_default();
        let pools = pools.iter().map(|pool| validated_pool(&names, spec, pool, &listeners, &peers));
        let mut pools = pools.collect::<Result<Vec<_>, _>>()?;
        super::config::oauth_issuer::check(spec, &version, accepted.map(|accepted| &accepted.spec))?;
        let pinned = live_settings::pin(&mut pools, spec, accepted);
        let image = spec.image.clone();
        let commands = Commands::continued(accepted.map(|accepted| &accepted.commands), &cluster.metadata);
        let valid = Self {
            image: image.unwrap_or_else(|| format!("{}/klamm-broker:{version}", defaults.registry)),
            pools,
            console: ValidatedConsole::new(spec, &listeners)?,
            uid: cluster.metadata.uid.clone().unwrap_or_default(),
            rollout_paused: rollout.pause.unwrap_or_default(),
            strategy: rollout.strategy.or(rollout.soak.as_ref().map(|_| RolloutStrategy::Canary)),
            soak_millis: duration::millis("spec.rollout.soak", rollout.soak.as_deref().unwrap_or("30s"))?,
            restart: commands.last(annotation::RESTART).cloned(),
            rack_key: spec.rack_key.clone().unwrap_or_else(|| limits::ZONE.to_owned()),
            operator_namespace: defaults.namespace.clone(),
            assigned_ids: defaults.assigned_ids,
            accepted: Accepted {
                spec: ClusterSpec { version: Some(version.clone()), ..spec.clone() },
                held_choices: access::held(&cluster.spec, spec, accepted),
                version: previous_version.unwrap_or_else(|| defaults.version.clone()),
                feature_levels: accepted.and_then(|accepted| accepted.feature_levels),
                spread: accepted.is_none_or(|accepted| accepted.spread),
                spread_record: accepted.map(|accepted| accepted.spread_record.clone()).unwrap_or_default(),
                volume_sizes: accepted.map(|accepted| accepted.volume_sizes.clone()).unwrap_or_default(),
                copied: accepted.is_some_and(|accepted| accepted.copied),
                pinned,
                canary: accepted
                    .map(|accepted| CanaryState::continued(accepted, cluster, &commands))
                    .unwrap_or_default(),
                restricted_ports: super::network::peers::restricted_ports(spec, &listeners, accepted),
                rebalance: balance::RebalanceRequest::new(&commands, spec, accepted),
                commands,
            },
            names,
            version,
            listeners,
        };

        // These come last, because the error of an invalid field says more than that of a missing one.
        access::check(spec)?;
        accepted.map_or(Ok(()), |accepted| access::check_change(spec, accepted))?;
        super::adoption::adapt(valid, accepted)
    }

    /// Returns true if this Secret outlives the Cluster. Clients rely on the authorities as on the records, so they
    /// stay as long as any volume.
    #[must_use]
    pub fn keeps_secret(&self, name: &str) -> bool {
        self.pools.iter().any(|pool| pool.storage.on_delete == OnDelete::Retain)
            && Authority::ALL
                .iter()
                .any(|one| one.private(&self.names) == name || one.public(&self.names) == name)
    }

    /// Returns all nodes with their pools, also those that are only controllers. [`Self::with_role`] tells them apart.
    pub fn brokers(&self) -> impl Iterator<Item = (&ValidatedPool, BrokerId)> {
        self.pools.iter().flat_map(|pool| pool.brokers.iter().map(move |id| (pool, *id)))
    }
}

#[must_use]
pub fn names(cluster: &Cluster) -> Names {
    Names {
        namespace: cluster.metadata.namespace.clone().unwrap_or_default(),
        cluster: cluster.metadata.name.clone().unwrap_or_default(),
    }
}

/// Returns the version of the brokers. A new Cluster gets the operator's version and keeps it, so that an upgrade of the operator
/// restarts no broker. Refuses a change to a version that is newer than the operator, unless the spec has its own image.
fn version(spec: &ClusterSpec, accepted: Option<&Accepted>, defaults: &Defaults) -> Result<String, Refusal> {
    let previous = accepted.map(|accepted| accepted.version.clone());
    let version = spec.version.clone().or(previous).unwrap_or_else(|| defaults.version.clone());
    let is_tag = |text: &str| {
        !text.is_empty()
            && text.chars().all(|letter| letter.is_ascii_alphanumeric() || "._-".contains(letter))
    };
    if !is_tag(&version) {
        let message =
            format!("spec.version: {version:?} is not a version; an example is {}", defaults.version);
        return Err(Refusal::new(Reason::InvalidSpec, message));
    }
    let is_newer = match (Version::parse(&version), Version::parse(&defaults.version)) {
        (Some(version), Some(newest)) => version > newest,
        _ => false, // a tag that is not a version cannot be compared
    };
    let is_running =
        accepted.is_some_and(|old| old.version == version || old.spec.version.as_ref() == Some(&version));
    if is_newer && !is_running && spec.image.is_none() {
        let supported = format!("versions up to {}; upgrade the operator first", defaults.version);
        return Err(Refusal::unsupported(format!("spec.version: {version}"), supported));
    }
    Ok(version)
}

fn validated_pool(
    names: &Names,
    spec: &ClusterSpec,
    pool: &Pool,
    listeners: &[ValidatedListener],
    peers: &broker_config::Peers,
) -> Result<ValidatedPool, Refusal> {
    let field = format!("spec.pools[{}]", pool.name);
    let roles = Roles::of(pool);
    let storage = storage::check(pool)?;
    let listeners = if roles.contains(Role::Broker) { listeners } else { &[] };
    let mut config = kafka_settings::broker_settings("spec.config", spec.config.as_ref())?;
    config.extend(kafka_settings::broker_settings(&format!("{field}.config"), pool.config.as_ref())?);
    security_config::add(&mut config, listeners, spec.authorization.as_ref())?;
    otlp_config::add(&mut config, names, spec)?;
    if roles.broker {
        super::registry::add_settings(&mut config, spec, listeners)?;
    } else {
        super::registry::add_controller_settings(&mut config, spec);
    }
    bucket::add_settings(&mut config, spec)?;
    super::backup::standby::add_settings(&mut config, names, spec)?;
    let brokers: Vec<BrokerId> = broker_ids(pool).collect();
    let mut settings = BTreeMap::new();
    for id in &brokers {
        let host = super::adoption::node_host(names, spec, &pool.name, *id);
        let all = broker_config::settings(&host, pool, *id, listeners, &storage, &config, peers);
        kafka_settings::check_broker("spec.config", &all)?;
        settings.insert(*id, all);
    }
    Ok(ValidatedPool {
        name: pool.name.clone(),
        brokers,
        roles,
        storage,
        resources: resources::check(&field, pool.resources.as_ref())?,
        template: template::check(&field, pool.template.as_ref().map(|template| &template.0))?,
        settings,
    })
}
