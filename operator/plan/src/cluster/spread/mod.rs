//! Brings back a spread over nodes and zones that a Cluster has lost (docs/internals/operator.md).
//!
//! Kubernetes never moves a running pod. For the brokers, and separately for the dedicated controllers, the plan
//!
//! 1. records the node, zone and volumes of each pod as its home, as long as the spread gets no worse,
//! 2. otherwise looks for a node on which a displaced pod would improve the spread,
//! 3. evicts that pod when the node has been free for a while, and deletes the volumes that it got away from home.
//!
//! Only a recorded loss causes a move, so a new operator restarts nothing. The scheduler chooses the new node and may
//! know better, so each pod gets one attempt.

mod record;
mod scheduling;
mod voters;

pub use record::SpreadRecord;
pub(super) use voters::spread_voters;

use super::{
    Observed, ObservedNode, Step, Successor, ValidatedCluster, admission, balance, has_spare_voter,
    rollout::{are_all_ready, eviction},
    status::problem::age_millis,
    was_ready,
};
use crate::{ConditionState, Reason};
use klamm_operator_api::{Role, annotation::ACCEPT_SPREAD};
use record::{Crowding, Group, Loss, Member, Place};

/// Condition that exists while pods share a node or zone that they did not share before.
pub const SPREAD_LOST: &str = "SpreadLost";

const BY_HAND: &str = "To move a pod yourself, delete it while all others are in sync, with its volume claims if they \
                       are tied to the node or zone";

/// Updates the record, and returns the next move and the condition [`SPREAD_LOST`]. No pod moves unless `is_idle`.
/// The pod whose admission a move needs is added to `successors`.
pub(super) fn phase(
    cluster: &ValidatedCluster,
    observed: &Observed,
    is_idle: bool,
    record: &mut SpreadRecord,
    successors: &mut Vec<Vec<Successor>>,
) -> (Option<Step>, Option<ConditionState>) {
    let annotations = observed.cluster.metadata.annotations.as_ref();
    let is_accepted = annotations.and_then(|all| all.get(ACCEPT_SPREAD)).is_some_and(|value| value == "true");
    // A restored namespace has the record of other nodes and volumes, but no status.
    if is_accepted || !was_ready(observed) {
        *record = SpreadRecord::default();
    }

    let mut step = None;
    let mut messages = vec![];
    for (group, members) in [
        (&mut record.controllers, Member::all(cluster, observed, cluster.dedicated_controllers())),
        (&mut record.brokers, Member::all(cluster, observed, cluster.with_role(Role::Broker))),
    ] {
        let Some(members) = members else { continue };
        group.update(&members, &observed.now);

        let Some(mut loss) = group.loss.take() else { continue };
        let search = Search { cluster, observed, group, members: &members };
        let outcome = search.next_move(&mut loss, is_idle && step.is_none(), successors);
        let next = outcome.as_ref().err().map_or("The operator is moving a pod back", String::as_str);

        messages.push(format!("These pods are displaced: {}. {next}", search.describe()));
        step = step.or(outcome.ok());
        group.loss = Some(loss);
    }

    if messages.is_empty() {
        messages.push("Waiting for all pods to have nodes".to_owned());
    }
    let message = format!("{}. The annotation {ACCEPT_SPREAD}=true accepts this spread", messages.join(". "));
    (step, record.is_lost().then(|| ConditionState::yes(Reason::PodsDisplaced, message)))
}

/// The search for a move in a group that has lost its spread.
struct Search<'a> {
    cluster: &'a ValidatedCluster,
    observed: &'a Observed,
    group: &'a Group,
    members: &'a [Member<'a>],
}

impl Search<'_> {
    fn displaced(&self) -> impl Iterator<Item = &Member<'_>> {
        self.members.iter().filter(|member| self.group.home(member).place != member.place)
    }

    fn describe(&self) -> String {
        let describe = |member: &Member<'_>| {
            format!(
                "{} from {} to {}",
                self.cluster.node_name(member.id),
                self.group.home(member).place,
                member.place
            )
        };
        Vec::from_iter(self.displaced().map(describe)).join(", ")
    }

    /// The error says why no pod moves now.
    fn next_move(
        &self,
        loss: &mut Loss,
        is_idle: bool,
        successors: &mut Vec<Vec<Successor>>,
    ) -> Result<Step, String> {
        let vacant_since = loss.vacant_since.take();
        let (member, node) = self.find_vacancy(loss)?;
        let vacant_since = loss.vacant_since.insert(vacant_since.unwrap_or(self.observed.now.clone()));

        let name = self.cluster.node_name(member.id);
        let Some(delay_millis) = member.pool.storage.replace_on_drain_millis else {
            return Err(format!("Node {node} is free, but storage.replaceOnDrainAfter is Never. {BY_HAND}"));
        };
        if age_millis(self.observed, vacant_since) < delay_millis {
            let seconds = delay_millis / 1000;
            return Err(format!("The operator moves {name} when node {node} has been free for {seconds} s"));
        }
        let not_yet = |reason: String| format!("The operator does not move {name} yet, because {reason}");
        self.check_safety(member, is_idle).map_err(not_yet)?;

        let claims = self.group.new_claims(member);
        let successor = Successor::returning(self.cluster, self.observed, member.pool, member.id, &claims);
        successors.extend(successor.clone().map(|successor| vec![successor]));
        admission::check(self.observed, successor.as_ref()).map_err(|obstacle| not_yet(obstacle.reason()))?;

        loss.record_attempt(member, &claims);
        Ok(Step::Relocate {
            broker: member.id,
            pod: self.cluster.names.broker(&member.pool.name, member.id),
            pod_uid: member.pod.uid.clone(),
            claims,
        })
    }

    fn find_vacancy(&self, loss: &Loss) -> Result<(&Member<'_>, &String), String> {
        let Some(nodes) = &self.observed.nodes else {
            return Err(format!(
                "The operator may not read Nodes; set nodeAddresses: true in its chart. {BY_HAND}"
            ));
        };

        // The scheduler has already passed over the other nodes, for example because they are full.
        let is_candidate = |(name, node): &(&String, &ObservedNode)| {
            let is_new = node.ready_since.as_ref().is_some_and(|since| *since >= loss.since);
            node.is_in_service && (is_new || self.group.is_home(name))
        };
        let candidates: Vec<_> = nodes.iter().filter(is_candidate).collect();

        let mut obstacle = "Uncordon or add a node on which a pod improves the spread".to_owned();
        for member in self.displaced() {
            match candidates.iter().find(|(name, node)| self.improves(member, name, node)) {
                Some((name, _)) if loss.may_try(member) => return Ok((member, name)),
                Some((name, _)) => {
                    obstacle = format!(
                        "The operator has moved {} once, but the scheduler did not choose node {name}; make room there",
                        self.cluster.node_name(member.id)
                    );
                }
                None => {}
            }
        }
        Err(format!("{obstacle}. {BY_HAND}"))
    }

    fn improves(&self, member: &Member<'_>, name: &str, node: &ObservedNode) -> bool {
        let template = &member.pool.template;
        let key = &self.cluster.rack_key;
        let follows_node = member.place.zone.is_some() && template["metadata"]["labels"][key].is_null();
        let zone = if follows_node { node.labels.get(key).cloned() } else { member.place.zone.clone() };

        // A volume that stays is only known to work in the zones where it has been.
        let keeps_volume = self.group.new_claims(member).len() < member.claims.len();
        let is_known_zone = zone == member.place.zone || zone == self.group.home(member).place.zone;
        if (keeps_volume && !is_known_zone) || !scheduling::accepts(name, node, &template["spec"]) {
            return false;
        }

        let others = self.members.iter().filter(|other| other.id != member.id).map(|other| &other.place);
        let before = Crowding::at(&member.place, others.clone());
        let after = Crowding::at(&Place { node: name.to_owned(), zone }, others);
        after != before && !after.exceeds(before)
    }

    /// Nothing is broken yet, so a move must cost no client anything.
    fn check_safety(&self, member: &Member<'_>, is_idle: bool) -> Result<(), String> {
        let Self { cluster, observed, .. } = *self;
        if cluster.rollout_paused {
            return Err("spec.rollout.pause is true".to_owned());
        }

        let is_reassigning = balance::has_throttles(observed)
            || observed.controller().is_some_and(|one| one.reassigning_partitions > 0);
        let is_quorum_whole =
            observed.quorum_members.as_ref().is_some_and(|one| has_spare_voter(observed, one));
        if !is_idle || is_reassigning || !is_quorum_whole || !are_all_ready(cluster, observed) {
            return Err("a pod is not ready, or another change is in progress".to_owned());
        }
        eviction::check_copies(cluster, observed, member.pool, member.id)?;

        let mut own = observed.partitions.iter().flatten().filter(|one| one.in_sync.contains(&member.id));
        match own.find(|partition| partition.in_sync.len() <= partition.min_in_sync) {
            Some(partition) => Err(format!("partition {} needs it for min.insync.replicas", partition.name)),
            None => Ok(()),
        }
    }
}
