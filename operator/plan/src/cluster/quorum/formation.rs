//! Forms the metadata quorum of a new Cluster.
//!
//! There must never be a second quorum with another cluster id. The operator therefore first creates the quorum record, a ConfigMap that
//! can only be created once, and then formats the volume of the broker that the record names as the first voter. When this quorum has a
//! leader, the other brokers are formatted as observers. Each step follows from the observed state, so the operator can stop at any time.

use super::known_voters;
use crate::{
    Kind, Reason, Refusal,
    cluster::{
        Observed, QuorumRecord, Step, ValidatedCluster, ValidatedPool, Wait, backup::restore, conflict,
        was_ready,
    },
};

use klamm_types::BrokerId;

/// The next part of the formation.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(in crate::cluster) enum Formation {
    /// The steps to carry out now.
    Act(Vec<Step>),
    /// The event to wait for.
    Wait(Wait),
    /// The quorum has a leader and all volumes are formatted.
    Formed,
}

/// Returns the event that follows from the steps of the formation.
pub(in crate::cluster) fn awaited(steps: &[Step]) -> Wait {
    let formatted = steps.iter().filter_map(|step| match step {
        Step::Format { broker, .. } => Some(*broker),
        _ => None,
    });
    Wait::Join(formatted.collect())
}

/// The volume of a broker.
struct Volume<'a> {
    broker: BrokerId,
    /// The name of the node in messages.
    node: String,
    /// True if the node has the role controller.
    is_controller: bool,
    is_ephemeral: bool,
    /// True if a claim of the broker lacks the cluster id.
    lacks_mark: bool,
    /// Uid of the claim of the volume with the metadata log, or of the pod if the volume is ephemeral.
    uid: Option<&'a str>,
    /// Cluster id in the annotation of the claim, which the operator writes after the volume is formatted.
    marked_id: Option<&'a str>,
    /// Cluster id with which the volume is formatted according to the broker, `None` for an empty volume. The error is the event to wait for if the
    /// broker does not answer.
    content: Result<Option<&'a str>, Wait>,
    /// Id of the log directory. `None` if the volume is empty or the broker does not answer.
    directory: Option<&'a str>,
}

impl Volume<'_> {
    fn formatted_id(&self) -> Option<&str> {
        self.content.as_ref().ok().copied().flatten()
    }

    fn is_empty(&self) -> bool {
        self.content == Ok(None)
    }
}

fn volumes<'a>(cluster: &ValidatedCluster, observed: &'a Observed) -> Vec<Volume<'a>> {
    let volume = |(pool, broker): (&ValidatedPool, BrokerId)| {
        let claims = || observed.claims_of(pool, broker).map(|(_, claim)| claim);
        let uid = match pool.storage.is_ephemeral {
            true => observed.pods.get(&broker).map(|pod| pod.uid.as_str()),
            false => observed.claims.get(&broker).map(|claim| claim.uid.as_str()),
        };
        Volume {
            broker,
            node: cluster.node_name(broker),
            is_controller: pool.roles.controller,
            is_ephemeral: pool.storage.is_ephemeral,
            lacks_mark: claims().any(|claim| claim.cluster_id.is_none()),
            uid,
            marked_id: claims().find_map(|claim| claim.cluster_id.as_deref()),
            content: match observed.brokers.get(&broker) {
                Some(Ok(seen)) => Ok(seen.cluster_id.as_deref()),
                Some(Err(error)) => Err(Wait::Answer { broker, error: error.clone() }),
                None => Err(Wait::Start(broker)),
            },
            directory: observed
                .brokers
                .get(&broker)
                .and_then(|seen| seen.as_ref().ok()?.directory_id.as_deref()),
        }
    };
    // The first becomes the first voter, so the order is that of `controller.quorum.bootstrap.servers`.
    let mut brokers: Vec<_> = cluster.brokers().collect();
    brokers.sort_by_key(|(pool, id)| (!pool.roles.controller, pool.roles.broker, *id));
    brokers.into_iter().map(volume).collect()
}

pub(in crate::cluster) fn next(
    cluster: &ValidatedCluster,
    observed: &Observed,
) -> Result<Formation, Refusal> {
    let volumes = volumes(cluster, observed);
    let record = cluster.names.quorum();
    match &observed.quorum {
        None if conflict::is_foreign(observed, Kind::ConfigMap, &record) => {
            Ok(Formation::Wait(Wait::ForeignRecordDeleted { config_map: record }))
        }
        None => record_quorum(&volumes, observed),
        Some(record) => {
            volumes.iter().try_for_each(|one| check_id(one, &record.cluster_id, "this Cluster has"))?;
            if volumes.iter().any(|volume| volume.formatted_id().is_some()) {
                format_observers(&volumes, record, observed)
            } else if let Some(formation) = format_ephemeral(cluster, &volumes, record, observed) {
                Ok(formation)
            } else {
                format_first_voter(&volumes, record)
            }
        }
    }
}

/// Plans the quorum record. Its cluster id is that of existing volumes. A new id is only used after all brokers have answered that their
/// volumes are empty.
fn record_quorum(volumes: &[Volume<'_>], observed: &Observed) -> Result<Formation, Refusal> {
    let known_id = volumes.iter().find_map(|volume| volume.formatted_id().or(volume.marked_id));
    if let Some(id) = known_id {
        volumes.iter().try_for_each(|volume| check_id(volume, id, "another volume has"))?;
    }
    let formatted = volumes.iter().find(|volume| volume.formatted_id().is_some());
    let marked = || volumes.iter().filter(|volume| volume.marked_id.is_some());
    if let (None, Some(empty)) = (formatted, marked().next()) {
        return match marked().find_map(|volume| volume.content.as_ref().err()) {
            Some(event) => Ok(Formation::Wait(event.clone())),
            None => Err(lost_content(empty)),
        };
    }
    let Some(first) = formatted.or(volumes.first()) else {
        return Ok(Formation::Wait(Wait::AnyBroker));
    };
    let Some(uid) = first.uid else {
        return Ok(Formation::Wait(Wait::Claim(first.broker)));
    };
    if let Err(event) = &first.content {
        return Ok(Formation::Wait(event.clone()));
    }
    let unknown = volumes.iter().find_map(|volume| volume.content.as_ref().err());
    if let (None, Some(event)) = (known_id, unknown) {
        return Ok(Formation::Wait(event.clone()));
    }
    let cluster_id = known_id.map_or_else(|| observed.fresh_cluster_id.to_string(), ToOwned::to_owned);
    let record = QuorumRecord { cluster_id, seed: first.broker, seed_claim_uid: uid.to_owned() };
    Ok(Formation::Act(vec![Step::RecordQuorum(record)]))
}

/// Forms the quorum again after all pods with its ephemeral volumes have ended. Nothing is left that this could hide,
/// unless a claim is marked as formatted, or a bucket has the backup of this cluster id.
fn format_ephemeral(
    cluster: &ValidatedCluster,
    volumes: &[Volume<'_>],
    record: &QuorumRecord,
    observed: &Observed,
) -> Option<Formation> {
    let first = volumes.first().filter(|volume| volume.is_ephemeral)?;
    let has_backup = cluster.accepted.spec.bucket.is_some() && was_ready(observed);
    if has_backup || volumes.iter().any(|volume| volume.marked_id.is_some()) {
        return None;
    }

    let unknown = volumes.iter().find_map(|volume| volume.content.as_ref().err());
    let format = Step::Format { broker: first.broker, cluster_id: record.cluster_id.clone(), is_voter: true };
    Some(unknown.map_or_else(|| Formation::Act(vec![format]), |event| Formation::Wait(event.clone())))
}

/// Plans the formatting of the first voter, if the quorum is recorded and no volume is known to be formatted. A volume that was formatted
/// before and is empty now is an error.
fn format_first_voter(volumes: &[Volume<'_>], record: &QuorumRecord) -> Result<Formation, Refusal> {
    let broker = record.seed;
    let Some(first) = volumes.iter().find(|volume| volume.broker == broker && volume.is_controller) else {
        return Err(lost_first_voter(record));
    };
    let Some(uid) = first.uid else {
        return Ok(Formation::Wait(Wait::Volume(broker)));
    };
    // A marked volume may contain the cluster. If the claim of the first voter was replaced, for example by a restored backup, any volume
    // may.
    let may_be_formatted = |volume: &&Volume<'_>| volume.marked_id.is_some() || record.seed_claim_uid != uid;
    let unknown = volumes.iter().filter(may_be_formatted).find_map(|volume| volume.content.as_ref().err());
    if let Some(event) = unknown {
        return Ok(Formation::Wait(event.clone()));
    }
    if record.seed_claim_uid != uid {
        return Err(lost_first_voter(record));
    }
    if let Some(marked) = volumes.iter().find(|volume| volume.marked_id.is_some()) {
        return Err(lost_content(marked));
    }
    match &first.content {
        Err(event) => Ok(Formation::Wait(event.clone())),
        Ok(_) => {
            let cluster_id = record.cluster_id.clone();
            Ok(Formation::Act(vec![Step::Format { broker, cluster_id, is_voter: true }]))
        }
    }
}

/// Plans the marks on the claims of formatted volumes. Then, if the quorum has a leader, plans the formatting of the empty volumes.
fn format_observers(
    volumes: &[Volume<'_>],
    record: &QuorumRecord,
    observed: &Observed,
) -> Result<Formation, Refusal> {
    let cluster_id = || record.cluster_id.clone();
    let unmarked = volumes.iter().filter(|volume| volume.formatted_id().is_some() && volume.lacks_mark);
    let mark = |volume: &Volume<'_>| Step::MarkClaim { broker: volume.broker, cluster_id: cluster_id() };
    let marks: Vec<Step> = unmarked.map(mark).collect();
    if !marks.is_empty() {
        return Ok(Formation::Act(marks));
    }

    // A controller that restores a backup serves only after it has placed the topics on brokers.
    let restore = restore::event(observed);
    if restore.is_some() || observed.quorum_members.is_some() || observed.controller().is_some() {
        let empty = volumes.iter().filter(|volume| volume.is_empty()).map(|volume| volume.broker);
        let format = |broker| Step::Format { broker, cluster_id: cluster_id(), is_voter: false };
        let formats: Vec<Step> = empty.map(format).collect();
        return Ok(match formats.is_empty() {
            true => restore.map_or(Formation::Formed, Formation::Wait),
            false => Formation::Act(formats),
        });
    }
    check_majority(volumes, observed)?;
    let unknown = volumes.iter().find_map(|volume| volume.content.as_ref().err());

    Ok(Formation::Wait(unknown.cloned().unwrap_or(Wait::QuorumLeader)))
}

/// Checks, for a quorum without a leader, that a majority of the voters still have their volumes. A volume that was
/// lost and formatted again has another directory and is no voter.
fn check_majority(volumes: &[Volume<'_>], observed: &Observed) -> Result<(), Refusal> {
    let voters = known_voters::read(observed);
    let is_lost = |(id, directory): &(&BrokerId, &Option<String>)| {
        let is_replaced = |volume: &Volume<'_>| {
            volume.directory.zip(directory.as_deref()).is_some_and(|(now, before)| now != before)
        };
        // A Cluster has all brokers whose volumes exist, so a voter that it lacks has none.
        let volume = volumes.iter().find(|volume| volume.broker == **id);
        volume.is_none_or(|volume| volume.is_empty() || is_replaced(volume))
    };
    let lost: Vec<String> = voters.iter().filter(is_lost).map(|(id, _)| id.to_string()).collect();
    if lost.is_empty() || (voters.len() - lost.len()) * 2 > voters.len() {
        return Ok(());
    }

    // The record can be one change behind, so a voter that is only down may still have a majority.
    if volumes.iter().any(|volume| volume.content.is_err() && voters.contains_key(&volume.broker)) {
        return Ok(());
    }

    let (all, lost) = (voters.len(), lost.join(" and "));
    Err(lost_quorum(format!(
        "{all} nodes are voters, and the volumes of nodes {lost} are empty or were replaced"
    )))
}

/// Refuses a volume that belongs to a cluster with another id than `id`, which `owner` has.
fn check_id(volume: &Volume<'_>, id: &str, owner: &str) -> Result<(), Refusal> {
    let node = &volume.node;
    let (what, other) = match (volume.marked_id, volume.formatted_id()) {
        (Some(marked), _) if marked != id => ("the annotation of the volume claim", marked),
        (_, Some(formatted)) if formatted != id => ("the volume", formatted),
        _ => return Ok(()),
    };
    let message = format!(
        "{what} of {node} has the cluster id {other}, but {owner} the id {id}; the operator changes no volume: give \
         the node its own volume back, or delete the Cluster and the volume claims that do not belong to it"
    );
    Err(Refusal::new(Reason::MixedVolumes, message))
}

/// Returns the error for a volume that is marked as formatted and is empty. Formatting it again would hide the loss of its data.
fn lost_content(volume: &Volume<'_>) -> Refusal {
    let id = volume.marked_id.unwrap_or_default();
    lost_quorum(format!("the volume of {} was formatted with cluster id {id} and is empty now", volume.node))
}

fn lost_first_voter(record: &QuorumRecord) -> Refusal {
    let QuorumRecord { cluster_id, seed, seed_claim_uid } = record;
    lost_quorum(format!(
        "the metadata quorum of cluster {cluster_id} was formed on the volume claim with uid {seed_claim_uid} of \
         node {seed}, which does not exist any more, and no other volume belongs to this cluster"
    ))
}

fn lost_quorum(cause: String) -> Refusal {
    let remedy = "restore the volumes, or set the annotation klamm.dev/accept-data-loss to status.clusterId to continue with the data \
        that is left, or delete the Cluster and its volume claims to start anew";
    let message = format!(
        "{cause}; the metadata quorum has no majority of voters, and the operator changes nothing: {remedy}"
    );
    Refusal::new(Reason::QuorumLost, message)
}
