//! The plan of a Cluster: validates the spec, builds the Kubernetes objects, forms the metadata quorum, restarts brokers and writes the
//! status.

mod addresses;
mod balance;
mod broker_config;
mod canary;
mod certificates;
mod conflict;
mod disks;
mod disruption;
mod drain;
mod expansion;
mod formation;
mod impact;
mod lost_quorum;
mod names;
mod nodes;
mod observed;
mod operators;
mod otlp_config;
mod phase;
mod preview;
mod problem;
mod removal;
mod retirement;
mod rollout;
mod safe;
pub(crate) mod security_config;
mod status;
mod step;
mod upgrade;
mod validated;
mod version;
mod volumes;
mod voters;

pub use balance::{BalanceStep, ObservedPlacement, PartitionPlacement, needs_placement};
pub use broker_config::{CONFIG_FOLDER, DATA_FOLDER, yaml};
pub use canary::CanaryState;
pub use certificates::*;
pub use conflict::{Ownership, is_labelled, ownership};
pub use expansion::Expansion;
pub use klamm_balance::Traffic;
pub use klamm_metadata::decide::RestartTicket;
pub use names::*;
pub use observed::*;
pub use operators::{Duty, OPERATOR_ANNOTATION, Tenure};
pub use preview::{Effect, preview};
pub use removal::leaving_brokers;
pub use rollout::{is_rolling, needs_partitions};
pub use safe::{Blocker, blockers};
pub use status::{failed_status, is_bootstrap_awaited, last_failure};
pub use step::{Operation, Step};
pub use validated::*;
pub use voters::choose_voters;

pub(crate) use addresses::{BrokerAddresses, NODE_IP, NODE_NAME};
pub(crate) use broker_config::BOOTSTRAP_SERVERS;
pub(crate) use validated::merge;
use validated::{Served, pools_or_default, same_size, serve, size_bytes};
pub(crate) use volumes::is_replacing_stateful_set;
pub(crate) use voters::has_spare_voter;

use crate::{Kind, Reason, Refusal, Resource, resources};
use formation::Formation;
use klamm_operator_api::{Cluster, ClusterStatus, annotation};
use phase::Phase;
use rollout::Rollout;
use status::Spec;
use std::collections::{BTreeMap, BTreeSet};
use voters::VoterChange;

/// The changes of a reconciliation. First the objects are applied, then the steps are carried out, then the status is written.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Plan {
    /// Objects to apply as a dry run. If Kubernetes refuses one, the plan is not carried out.
    pub dry_run: Vec<Resource>,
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

/// Requeue time after a change, to observe its effect.
const EFFECT_MILLIS: u64 = 20;
/// Requeue time while a broker is starting. Only a request to the broker shows that it serves clients.
const STARTING_MILLIS: u64 = 200;
/// Requeue time during other changes.
const BUSY_MILLIS: u64 = 500;
/// Requeue time after an error that a user has to resolve. The operator does not watch objects of other owners.
const STALLED_MILLIS: u64 = 2_000;
/// Requeue time when the Cluster matches the spec, and the maximum of all requeue times.
const REST_MILLIS: u64 = 15_000;
/// While the status stays the same, the requeue time grows to the age of the status divided by this number.
const BACKOFF_DIVISOR: u64 = 20;

/// Returns the current spec, with the last accepted values of its invalid fields. Returns `None` if it is invalid and none was accepted.
#[must_use]
pub fn effective_spec(
    cluster: &Cluster,
    accepted: Option<&Accepted>,
    defaults: &Defaults,
) -> Option<ValidatedCluster> {
    let spec = removal::keep_brokers(&canary::spec_in_effect(cluster, accepted), accepted, &BTreeMap::new());
    serve(cluster, &spec, accepted, defaults, None).ok().map(|served| served.cluster)
}

/// Computes all changes and the status of a Cluster.
#[must_use]
pub fn plan(observed: &Observed) -> Plan {
    let cluster = &observed.cluster;
    let idle = |status| Plan { status, requeue_millis: REST_MILLIS, ..Plan::default() };
    if cluster.metadata.deletion_timestamp.is_some() {
        return idle(None); // Kubernetes deletes the objects that the Cluster owns
    }
    if annotation::is_paused(cluster) {
        return idle(status::paused(observed));
    }
    let accepted = observed
        .accepted
        .as_ref()
        .map(|accepted| volumes::release_storage(&removal::release_brokers(accepted, observed), observed));
    let (accepted, rejected) = (accepted.as_ref(), observed.rejected.as_deref());
    let spec =
        removal::keep_brokers(&canary::spec_in_effect(cluster, accepted), accepted, &observed.kept_volumes);
    match serve(cluster, &spec, accepted, &observed.defaults, rejected) {
        Ok(Served { cluster: valid, refusals }) => plan_spec(valid, observed, refusals),
        Err(refusal) => stalled(Spec::Invalid(&refusal), observed),
    }
}

/// Returns a plan that changes nothing but the status.
fn stalled(spec: Spec<'_>, observed: &Observed) -> Plan {
    let status = status::of(
        spec,
        observed,
        &Progress { balance: balance::previous(observed).cloned(), ..Progress::default() },
    );
    let requeue_millis = back_off(observed, STALLED_MILLIS);
    Plan { status, requeue_millis, ..Plan::default() }
}

/// Returns the requeue time, which grows from `millis` while the status stays the same: a pod that cannot be scheduled, a lost node or a
/// paused rollout may take days.
fn back_off(observed: &Observed, millis: u64) -> u64 {
    let fields = observed.cluster.metadata.managed_fields.iter().flatten();
    let of_status = fields.filter(|fields| fields.subresource.as_deref() == Some("status"));
    let changed = of_status.filter_map(|fields| fields.time.as_ref()).max();
    let age_millis = changed.map_or(0, |time| observed.now.0.duration_since(time.0).as_millis());
    (u64::try_from(age_millis).unwrap_or_default() / BACKOFF_DIVISOR).clamp(millis, REST_MILLIS)
}

/// Changes in progress, for the status.
#[derive(Default)]
struct Progress {
    /// The event for which the formation of the quorum waits.
    formation_waits_for: Option<String>,
    /// The event for which the change of the voters waits.
    voters_wait_for: Option<String>,
    /// The address or certificate that the listeners wait for.
    listeners_wait_for: Option<String>,
    /// The first event that balancing, volumes or an upgrade wait for.
    maintenance_waits_for: Option<(Reason, String)>,
    balance: Option<klamm_operator_api::BalanceStatus>,
    rollout: Option<klamm_operator_api::RolloutStatus>,
    /// `None` keeps the previous value.
    last_rollout: Option<klamm_operator_api::RolloutStatus>,
    /// True if the quorum is formed and all volumes are formatted.
    formed: bool,
}

/// Plans the changes for a valid spec. `refusals` are the errors of fields that keep their previous values.
fn plan_spec(mut valid: ValidatedCluster, observed: &Observed, mut refusals: Vec<Refusal>) -> Plan {
    valid.accepted.spread &= !nodes::is_spread_impossible(observed);
    let soak = canary::check(&mut valid, observed);
    let Rollout { replacing, steps: restart, status: rollout } = rollout::next(&valid, observed, soak);
    let is_rolling = rollout.is_some();
    let upgrade = upgrade::finish(&mut valid, observed, is_rolling);
    let is_restarting = is_rolling && !valid.rollout_paused;
    let (moves, balance) = balance::phase(&mut valid, observed, is_restarting);
    valid.former_ports = former_ports(&valid, observed);
    let valid = &valid;
    let conflict = conflict::of(valid, observed);
    if let (Some(conflict), None) = (&conflict, &observed.accepted) {
        return stalled(Spec::Invalid(conflict), observed); // a new Cluster: nothing has been created yet
    }
    if let Some(missing_key) = certificates::missing_key(valid, observed) {
        refusals.insert(0, missing_key);
        return stalled(Spec::Valid(valid, Refusal::join(refusals).as_ref()), observed);
    }
    let mut steps = conflict::adoptions(valid, observed);
    let addresses = addresses::phase(valid, observed, is_rolling);
    // A broker that starts before its address is known needs another restart.
    let are_addresses_known = addresses.waiting_on.is_none();
    let mut progress = Progress { balance, rollout, ..Progress::default() };
    for phase in [addresses, certificates::phase(valid, observed, is_rolling)] {
        steps.extend(phase.steps);
        refusals.extend(phase.refusals);
        progress.listeners_wait_for = progress.listeners_wait_for.or(phase.waiting_on);
    }
    // A pod that starts before its certificates exist waits longer than their creation takes.
    let (mut plan, are_sets_current) =
        plan_objects(valid, observed, &replacing, steps.is_empty() && are_addresses_known);
    let is_conflicting = conflict.is_some();
    refusals.extend(conflict.into_iter().chain(observed.failed.clone()).chain(canary::refusal(valid)));
    refusals.extend(removal::refusal(valid, observed).filter(|_| moves.waiting_on.is_none() && !is_rolling));
    refusals.extend(problem::overdue(valid, observed));
    if steps.is_empty() {
        match quorum_steps(valid, observed, is_rolling, &mut progress) {
            Ok(changes) => steps = changes,
            Err(refusal) => refusals.insert(0, refusal),
        }
    }
    plan.steps.extend(steps);
    plan.steps.extend(drain::blocker(valid, observed).and_then(|broker| broker.replacement()));
    // Restarts do not wait for the formation: a broker may need its new template to start at all.
    plan.steps.extend(restart.into_iter().filter(|_| are_addresses_known && are_sets_current));
    for (reason, phase) in [
        (Reason::Reassigning, moves),
        (Reason::Forming, retirement::phase(valid, observed)),
        (Reason::Resizing, expansion::phase(valid, observed)),
        (Reason::RollingOut, upgrade),
    ] {
        plan.steps.extend(phase.steps);
        progress.maintenance_waits_for =
            progress.maintenance_waits_for.or(phase.waiting_on.map(|event| (reason, event)));
    }
    disruption::measure(valid, observed, &plan.steps, &mut progress);
    let is_stalled = !refusals.is_empty();
    refusals.extend(lost_quorum::needless_annotation(observed, progress.formed));
    refusals.extend(conflict::with_operator(observed));
    plan.status = status::of(Spec::Valid(valid, Refusal::join(refusals).as_ref()), observed, &progress);
    plan.requeue_millis = if !plan.apply.is_empty() || !plan.steps.is_empty() {
        EFFECT_MILLIS
    } else if !is_stalled && (is_any_starting(observed) || is_bootstrap_awaited(valid, observed)) {
        back_off(observed, STARTING_MILLIS)
    } else if is_conflicting && !is_rolling {
        back_off(observed, STALLED_MILLIS)
    } else if !status::is_settled(valid, observed, &progress) {
        back_off(observed, BUSY_MILLIS)
    } else {
        REST_MILLIS
    };
    plan
}

/// Plans the changes of Kubernetes objects. Also returns true if no StatefulSet has to change, so that a new pod gets the right template.
fn plan_objects(
    valid: &ValidatedCluster,
    observed: &Observed,
    replacing: &[bool],
    may_start_pods: bool,
) -> (Plan, bool) {
    let withheld = volumes::withheld_sets(valid, observed);
    let changed = resources::all(valid, observed, replacing)
        .into_iter()
        .filter(|resource| !conflict::is_foreign(observed, resource.kind, &resource.name))
        .filter(|resource| resource.kind != Kind::StatefulSet || !withheld.contains_key(&resource.name))
        .filter(|resource| is_changed(resource, observed));
    let (mut dry_run, mut apply): (Vec<_>, Vec<_>) =
        changed.partition(|resource| resource.kind == Kind::StatefulSet);
    let steps: Vec<Step> = withheld.into_values().flatten().collect();
    let are_sets_current = dry_run.is_empty() && steps.is_empty();
    if may_start_pods {
        apply.extend(dry_run.iter().cloned());
    }
    dry_run.retain(|resource| is_new(resource, observed)); // Kubernetes has accepted the others before
    (
        Plan { dry_run, apply, steps, expansions: expansion::all(valid, observed), ..Plan::default() },
        are_sets_current,
    )
}

/// Plans the formation of the metadata quorum, or the next change of its voters.
fn quorum_steps(
    valid: &ValidatedCluster,
    observed: &Observed,
    is_rolling: bool,
    progress: &mut Progress,
) -> Result<Vec<Step>, Refusal> {
    match lost_quorum::recover(valid, observed, formation::next(valid, observed))? {
        Formation::Act(steps) => {
            progress.formation_waits_for = Some(formation::describe(&steps));
            return Ok(steps);
        }
        Formation::Wait(event) => {
            progress.formation_waits_for = Some(event);
            return Ok(vec![]);
        }
        Formation::Formed => progress.formed = true,
    }
    // Voters only change while all of them are ready, because a restarting voter may still count as live.
    match voters::next_change(valid, observed) {
        VoterChange::Act(step) if !is_rolling || rollout::are_voters_ready(observed) => {
            progress.voters_wait_for = Some("the voters to change".to_owned());
            return Ok(vec![step]);
        }
        VoterChange::Wait(event) => progress.voters_wait_for = Some(event),
        VoterChange::Act(_) | VoterChange::Done => progress.voters_wait_for = removal::event(valid, observed),
    }
    Ok(vec![])
}

/// Returns the ports of removed listeners that some pods still have.
fn former_ports(valid: &ValidatedCluster, observed: &Observed) -> BTreeSet<i32> {
    let current: Vec<i32> = valid.listeners.iter().map(|listener| listener.port).chain(port::OWN).collect();
    let ports = observed.pods.values().flat_map(|pod| &pod.ports);
    ports.copied().filter(|port| !current.contains(port)).collect()
}

/// Returns true if a broker answers but does not serve clients yet, and is not busy with a log recovery, which may take long.
fn is_any_starting(observed: &Observed) -> bool {
    observed.brokers.values().flatten().any(|broker| !broker.serving && broker.recovery.is_none())
        || rollout::returning_broker(observed).is_some()
}

fn is_changed(resource: &Resource, observed: &Observed) -> bool {
    let seen = observed.objects.get(&(resource.kind, resource.name.clone()));
    is_new(resource, observed) || seen.is_some_and(|seen| seen.edited || seen.orphan.is_some())
}

/// Returns true if this manifest was not applied before.
fn is_new(resource: &Resource, observed: &Observed) -> bool {
    let seen = observed.objects.get(&(resource.kind, resource.name.clone()));
    seen.and_then(|seen| seen.hash.as_ref()) != Some(&resource.hash)
}
