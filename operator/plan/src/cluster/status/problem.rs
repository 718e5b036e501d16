//! Reasons why brokers do not serve clients.

use super::is_bootstrap_awaited;
use crate::{
    Reason, Refusal,
    cluster::{
        Authority, Observed, ObservedBroker, ObservedPod, ValidatedCluster, ValidatedPool, Wait, admission,
        rollout::{drain::PendingBroker, is_ready},
    },
};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use klamm_types::BrokerId;

/// A reason why a Cluster is not completely ready, with a message.
pub(in crate::cluster) type Problem = (Reason, String);

/// Time after which a pod that does not run needs a person, as a Deployment's `progressDeadlineSeconds`.
pub(in crate::cluster) const DEADLINE_MILLIS: u64 = 600_000;
/// Time after which a pod that Kubernetes refuses to create needs a person. During a restart, a quota counts the old pod for a moment.
pub(in crate::cluster) const REFUSED_MILLIS: u64 = 10_000;

/// Kubernetes waits up to 17 minutes after many failures, unless the StatefulSet changes.
const RETRY: &str = "and then run `kubectl annotate statefulset --all retry=now --overwrite`";

/// A broker without a running pod.
struct PodProblem<'a> {
    broker: BrokerId,
    reason: Reason,
    /// The missing state of the pod, worded for one pod and for several.
    state: [&'static str; 2],
    cause: String,
    since: Option<&'a Time>,
}

/// Returns the time since `time`, or 0 if it is in the future.
pub(in crate::cluster) fn age_millis(observed: &Observed, time: &Time) -> u64 {
    u64::try_from(observed.now.0.duration_since(time.0).as_millis()).unwrap_or_default()
}

/// Returns true if the operator cannot ask the brokers, because it lacks the key for its certificate. Their pods'
/// readiness is then all that it knows.
pub(in crate::cluster) fn is_unasked(observed: &Observed) -> bool {
    observed.certificates.keyless.contains(&Authority::Cluster) && answers(observed).next().is_none()
}

/// Returns the problems of all pods, or else that of the first broker that does not serve clients, or else the offline partitions.
pub(in crate::cluster) fn problem(valid: &ValidatedCluster, observed: &Observed) -> Option<Problem> {
    let of_broker = |(_, id): (&ValidatedPool, BrokerId)| match observed.brokers.get(&id) {
        Some(Ok(broker)) => broker_problem(valid, id, broker),
        Some(Err(error)) => {
            Some((Reason::BrokerUnreachable, format!("{} does not answer: {error}", valid.subject(&[id]))))
        }
        None if is_unasked(observed) && is_ready(observed, id) => None,
        None if observed.pods.contains_key(&id) => Some((Reason::Starting, Wait::Start(id).message(valid))),
        None => Some((Reason::Starting, format!("Waiting for the pod of {}", valid.node_name(id)))),
    };
    of_pods(valid, observed)
        .or_else(|| valid.brokers().find_map(of_broker))
        .or_else(|| offline_partitions(observed))
}

/// Returns the event to wait for until all nodes are ready and all partitions have leaders. Causes come before their
/// effects: a voter that does not start also keeps the others from serving.
pub(in crate::cluster) fn event(
    valid: &ValidatedCluster,
    observed: &Observed,
    formation: Option<&Wait>,
) -> Option<Wait> {
    let ids = || valid.brokers().map(|(_, id)| id);
    let first = |is_it: fn(&ObservedBroker) -> bool| ids().find(|id| observed.broker(*id).is_some_and(is_it));
    let silent = |broker: BrokerId| match observed.brokers.get(&broker) {
        _ if observed.pods.get(&broker).is_some_and(|pod| pod.terminating) => {
            Some(Wait::Stop { broker, impact: None })
        }
        _ if observed.pods.get(&broker).is_some_and(|pod| pod.trouble.is_some()) => Some(Wait::Start(broker)),
        Some(Ok(_)) => None,
        Some(Err(error)) => Some(Wait::Answer { broker, error: error.clone() }),
        None => Some(Wait::Start(broker)),
    };

    ids()
        .find_map(silent)
        .or_else(|| first(|node| node.recovery.is_some()).map(Wait::Serving))
        .or_else(|| formation.cloned())
        .or_else(|| first(|node| !node.serving).map(Wait::Serving))
        .or_else(|| first(|node| node.quorum_leader.is_none()).map(|_| Wait::QuorumLeader))
        .or_else(|| offline_partitions(observed).map(|_| Wait::PartitionLeaders))
        .or_else(|| ids().find(|id| !is_ready(observed, *id)).map(Wait::InSyncAgain))
        .or_else(|| is_bootstrap_awaited(valid, observed).then_some(Wait::BootstrapService))
}

/// Returns an error if partitions have lost all of their in-sync replicas. Only a person may give up their records.
pub(in crate::cluster) fn lost_partitions(observed: &Observed) -> Option<Refusal> {
    let topics = &observed.controller()?.lost_topics;
    let message = format!(
        "Partitions of these topics have lost the volume of their last in-sync replica: {}. Their brokers stay \
         unready, which blocks restarts and drains. Give up the lost records with `klamm cluster elect {} --unclean`, \
         for each topic, or delete the topics",
        topics.join(", "),
        topics.first()?
    );
    Some(Refusal::new(Reason::PartitionsLost, message))
}

/// Returns the reasons that Kubernetes gives for all pods that do not run.
pub(in crate::cluster) fn of_pods(valid: &ValidatedCluster, observed: &Observed) -> Option<Problem> {
    join(valid, &pod_problems(valid, observed))
}

/// Returns an error if pods have not run for so long that a person has to act.
pub(in crate::cluster) fn overdue(valid: &ValidatedCluster, observed: &Observed) -> Option<Refusal> {
    let is_overdue = |problem: &PodProblem<'_>| {
        let limit = if problem.reason == Reason::Refused { REFUSED_MILLIS } else { DEADLINE_MILLIS };
        problem.since.is_some_and(|since| age_millis(observed, since) >= limit)
    };
    let problems: Vec<_> = pod_problems(valid, observed).into_iter().filter(is_overdue).collect();
    join(valid, &problems).map(|(reason, message)| Refusal::new(reason, message))
}

fn pod_problems<'a>(valid: &ValidatedCluster, observed: &'a Observed) -> Vec<PodProblem<'a>> {
    let of_broker = |(_, broker): (&ValidatedPool, BrokerId)| {
        let (pod, warning) = (observed.pods.get(&broker), observed.warnings.get(&broker));
        if pod.is_some_and(|pod| pod.terminating) {
            return None; // it ends because it is replaced
        }
        if let Some((pod, trouble)) = pod.and_then(|pod| Some((pod, pod.trouble.as_ref()?))) {
            return Some(stopped(broker, pod, trouble, valid, observed));
        }
        let (reason, state) = match pod {
            Some(_) => (Reason::PodPending, ["does not start", "do not start"]),
            None => (Reason::Refused, ["was not created", "were not created"]),
        };
        let since = pod.and_then(|pod| pod.unready_since.as_ref());
        let problem = |warning: &'a crate::cluster::Warning| PodProblem {
            broker,
            reason,
            state,
            cause: match pod {
                Some(_) => warning.message.clone(),
                None => format!("{}. {}, {RETRY}", warning.message, admission::REMEDY),
            },
            since: since.or(Some(&warning.since)),
        };
        warning.filter(|_| !observed.brokers.contains_key(&broker)).map(problem)
    };
    valid.brokers().filter_map(of_broker).collect()
}

fn stopped<'a>(
    broker: BrokerId,
    pod: &'a ObservedPod,
    trouble: &str,
    valid: &ValidatedCluster,
    observed: &Observed,
) -> PodProblem<'a> {
    let reason = if pod.crashed { Reason::BrokerFailed } else { Reason::PodPending };
    let warning = observed.warnings.get(&broker).map(|warning| format!(" ({})", warning.message));
    let remedy = PendingBroker::find(valid, observed, broker).map(|broker| format!(". {}", broker.remedy()));
    let cause = format!("{trouble}{}{}", warning.unwrap_or_default(), remedy.unwrap_or_default());
    let since = pod.unready_since.as_ref();
    PodProblem { broker, reason, state: ["does not run", "do not run"], cause, since }
}

/// Returns all problems in one message, with the reason of the first. Pods with the same problem are named together.
fn join(valid: &ValidatedCluster, problems: &[PodProblem<'_>]) -> Option<Problem> {
    let reason = problems.first()?.reason;
    let mut parts: Vec<String> = vec![];
    for problem in problems {
        let same = |other: &&PodProblem<'_>| other.state == problem.state && other.cause == problem.cause;
        let brokers: Vec<BrokerId> = problems.iter().filter(same).map(|other| other.broker).collect();
        let PodProblem { state: [one, several], cause, .. } = problem;
        let nodes = || valid.node_names(&brokers);
        match brokers.as_slice() {
            [_] => parts.push(format!("The pod of {} {one}: {cause}", nodes())),
            [first, ..] if *first == problem.broker => {
                parts.push(format!("The pods of {} {several}: {cause}", nodes()));
            }
            _ => {}
        }
    }
    Some((reason, parts.join(". ")))
}

/// Lists ids as text: `0, 1 and 2`.
pub(in crate::cluster) fn list(ids: &[BrokerId]) -> String {
    let ids: Vec<String> = ids.iter().map(ToString::to_string).collect();
    match ids.split_last() {
        Some((last, [])) => last.clone(),
        Some((last, others)) => format!("{} and {last}", others.join(", ")),
        None => String::new(),
    }
}

pub(in crate::cluster) fn no_quorum_leader() -> Problem {
    (Reason::NoQuorumLeader, "The metadata quorum has no leader".to_owned())
}

/// Each broker reports the number for the whole cluster. The largest one is the most recent knowledge of a failure.
pub(in crate::cluster) fn offline_partitions(observed: &Observed) -> Option<Problem> {
    let most = answers(observed).map(|broker| broker.offline_partitions).max().filter(|count| *count > 0)?;
    Some((Reason::PartitionsOffline, format!("Partitions without a leader: {most}")))
}

fn broker_problem(valid: &ValidatedCluster, id: BrokerId, broker: &ObservedBroker) -> Option<Problem> {
    if broker.cluster_id.is_none() {
        return Some((
            Reason::Forming,
            format!("The volume of {} is not formatted yet", valid.node_name(id)),
        ));
    }
    if let (false, Some((done, total))) = (broker.serving, broker.recovery) {
        let message = format!("{} is recovering its logs: {done} of {total} are done", valid.subject(&[id]));
        return Some((Reason::Recovering, message));
    }
    if !broker.serving {
        return Some((Reason::Starting, format!("{} is starting", valid.subject(&[id]))));
    }
    broker.quorum_leader.is_none().then(no_quorum_leader)
}

/// Returns the first broker whose pod is not ready. Clients can use such a broker as soon as it serves, because its
/// Service publishes addresses that are not ready.
pub(in crate::cluster) fn unready_pod(valid: &ValidatedCluster, observed: &Observed) -> Option<Problem> {
    let is_ready = |id: &BrokerId| observed.pods.get(id).is_some_and(|pod| pod.ready);
    let (_, id) = valid.brokers().find(|(_, id)| !is_ready(id))?;
    let message = format!("{} has started; waiting for its pod to become ready", valid.subject(&[id]));
    Some((Reason::Starting, message))
}

pub(in crate::cluster) fn answers(observed: &Observed) -> impl Iterator<Item = &ObservedBroker> {
    observed.brokers.values().filter_map(|broker| broker.as_ref().ok())
}
