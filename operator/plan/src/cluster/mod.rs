//! The plan of a Cluster: validates the spec, builds the Kubernetes objects, forms the metadata quorum, restarts
//! brokers and writes the status. `phases.rs` has the order.

pub(crate) mod access;
mod admission;
mod adoption;
pub(crate) mod backup;
mod balance;
mod certificates;
pub(crate) mod config;
mod conflict;
mod extra_pods;
mod names;
pub(crate) mod network;
mod nodes;
mod observed;
mod operators;
mod outcome;
mod phases;
mod preview;
mod quorum;
mod refused;
pub(crate) mod registry;
mod removal;
mod rollout;
mod spread;
mod status;
mod step;
pub(crate) mod storage;
mod validated;

pub use access::{Choice, Choices, check_kept_volumes, has_authorization, has_tls, refusal_of_new_users};
pub use admission::{Admission, Replacement, Successor, Trial, judge};
pub use adoption::{
    AdoptionStep, CLUSTER_LABEL, Edit, KIND_LABEL, STANDALONE_SELECTOR, Strimzi, StrimziKind, is_adopting,
    is_strimzi_removed, node_host, preview_adoption, with_inherited_services,
};
pub use backup::bucket::bucket_secrets;
pub use backup::{ObservedBucket, sites, standby, switchover};
pub use balance::{
    BalanceStep, LogMove, ObservedLogDir, ObservedPlacement, PartitionPlacement, needs_placement,
};
pub use certificates::*;
pub use config::broker_config::{CONFIG_FOLDER, DATA_FOLDER, yaml};
pub use config::live_settings::{
    OptionalSettings, default_value, dynamic_value, is_live, needs_dynamic_settings,
};
pub use config::overrides::needs_broker_overrides;
pub use conflict::{Ownership, is_labelled, ownership};
pub use extra_pods::{ExtraPodStep, ObservedExtraPod};
pub use klamm_balance::Traffic;
pub use klamm_evidence::{CopyProgress, Restore as ObservedRestore};
pub use klamm_metadata::decide::RestartTicket;
pub use names::*;
pub use network::gateway::ObservedRoute;
pub use network::node_addresses::ObservedNode;
pub use network::peers::{RestrictedPort, has_network_policies};
pub use observed::*;
pub use operators::{Duty, OPERATOR_ANNOTATION, Tenure};
pub use preview::{Effect, preview};
pub use quorum::copy::has_foreign_address;
pub use quorum::roles::Roles;
pub use quorum::voters::choose_voters;
pub use refused::Refused;
pub use removal::leaving_brokers;
pub use rollout::canary::CanaryState;
pub use rollout::impact::impact_on_partitions;
pub use rollout::safe::{Blocker, blockers};
pub use rollout::{Invariant, check_invariants, is_rolling, needs_partitions, restart_order};
pub use spread::SPREAD_LOST;
pub use status::{failed_status, is_bootstrap_awaited, last_failure};
pub use step::{Operation, Step};
pub use storage::damage::{DamagedPartition, ObservedDamage};
pub use storage::expansion::Expansion;
pub use validated::*;

pub(crate) use adoption::STATIC_VOTERS;
pub(crate) use config::broker_config::BOOTSTRAP_SERVERS;
pub(crate) use network::addresses::{BrokerAddresses, NODE_IP, NODE_NAME};
pub(crate) use quorum::voters::has_spare_voter;
pub(crate) use rollout::eviction::has_controller_budget;
pub(crate) use status::was_ready;
pub(crate) use storage::volumes::is_replacing_stateful_set;
use validated::{Served, pools_or_default, same_size, serve, size_bytes};
pub(crate) use validated::{ZONE, merge};

use crate::{Refusal, Resource};
use klamm_operator_api::{Cluster, ClusterSpec, ClusterStatus, annotation};
use outcome::Outcome;
use quorum::{copy, lost_quorum};
use status::{Progress, Spec, requeue, wait::Wait};
use storage::volumes;

/// The changes of a reconciliation. First the objects are applied, then the steps are carried out, then the status is written.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Plan {
    /// Objects to apply as a dry run. If Kubernetes refuses one, the plan is not carried out.
    pub dry_run: Vec<Resource>,
    /// Pods to create as a dry run, in groups that are replaced together. If there are any, the controller discards
    /// this plan and makes another with the answers.
    pub successors: Vec<Vec<Successor>>,
    /// Volume claims to enlarge. The plan continues if Kubernetes refuses one.
    pub expansions: Vec<Expansion>,
    /// Objects whose manifest has changed, or that somebody has edited.
    pub apply: Vec<Resource>,
    pub steps: Vec<Step>,
    /// The new status. `None` if it is unchanged.
    pub status: Option<ClusterStatus>,
    /// Time until the next reconciliation if no watched object changes.
    pub requeue_millis: u64,
}

/// Returns the current spec, with the last accepted values of its invalid fields. Returns `None` if it is invalid and none was accepted.
#[must_use]
pub fn effective_spec(
    cluster: &Cluster,
    accepted: Option<&Accepted>,
    defaults: &Defaults,
) -> Option<ValidatedCluster> {
    let (cluster, _) = adoption::in_effect(cluster, accepted, None);
    let spec = removal::keep_brokers(&cluster.spec, accepted, &[]);
    serve(&cluster, &spec, accepted, defaults, None).ok().map(|served| served.cluster)
}

/// Returns the Cluster as its workers must see it: with the fields that the brokers have, so that no refused bucket or
/// authorization reaches them. The workers' plan validates `spec.connect` by itself.
#[must_use]
pub fn for_workers(cluster: &Cluster, accepted: Option<&Accepted>) -> Cluster {
    let spec = accepted.map_or(&cluster.spec, |accepted| &accepted.spec);
    Cluster { spec: ClusterSpec { connect: cluster.spec.connect.clone(), ..spec.clone() }, ..cluster.clone() }
}

/// Computes all changes and the status of a Cluster.
#[must_use]
pub fn plan(observed: &Observed) -> Plan {
    let cluster = &observed.cluster;
    let idle = |status| Plan { status, requeue_millis: requeue::REST_MILLIS, ..Plan::default() };
    if cluster.metadata.deletion_timestamp.is_some() {
        return idle(None); // Kubernetes deletes the objects that the Cluster owns
    }
    if let Some(error) = annotation::unreadable(cluster) {
        return idle(failed_status(cluster, observed.now.clone(), &Refusal::unreadable(error)));
    }
    if annotation::is_paused(cluster) {
        return idle(status::paused(observed));
    }
    if is_adopting(cluster, observed.accepted.as_ref()) {
        return adoption::plan(observed);
    }
    match served(observed) {
        Ok(Served { cluster: valid, refusals }) => plan_served(&valid, observed, refusals),
        Err(refusal) => stalled(Spec::Invalid(&refusal), observed),
    }
}

fn plan_served(cluster: &ValidatedCluster, observed: &Observed, refusals: Vec<Refusal>) -> Plan {
    let mut observed = copy::without_foreign_brokers(cluster, observed);
    lost_quorum::stop_future_controllers(cluster, &mut observed);
    phases::plan(cluster, &observed, refusals)
}

/// Returns the spec to carry out.
fn served(observed: &Observed) -> Result<Served, Refusal> {
    let cluster = &observed.cluster;
    let accepted = observed
        .accepted
        .as_ref()
        .map(|accepted| volumes::release_storage(&removal::release_brokers(accepted, observed), observed));
    let accepted = accepted.as_ref();
    let spec = removal::keep_brokers(&cluster.spec, accepted, &observed.kept_claims);
    serve(cluster, &spec, accepted, &observed.defaults, Some(observed))
}

/// Returns a plan that changes nothing but the status.
fn stalled(spec: Spec<'_>, observed: &Observed) -> Plan {
    let status = status::of(
        spec,
        observed,
        &Progress { balance: balance::previous(observed).cloned(), ..Progress::default() },
    );
    let requeue_millis = requeue::back_off(observed, requeue::STALLED_MILLIS);
    Plan { status, requeue_millis, ..Plan::default() }
}
