//! The expected duration, the sign of progress and the remedy of each [`Wait`]. `deadline.rs` applies them.

use super::{
    deadline::Activity::{self, Nodes, Reassignment, Rollout},
    problem::{age_millis, answers},
};
use crate::cluster::{
    Blocker, Observed, ValidatedCluster, Wait, admission, balance, quorum::lost_quorum::NO_LEADER_REMEDY,
    rollout::is_ready,
};
use klamm_types::BrokerId;
use std::fmt::Debug;

/// For an event that only a person can bring about. It outlasts a stale observation.
const PERSON_MINUTES: u64 = 1;

const OPERATOR_LOG: &str = "The log of the operator has the request that fails; correct its cause";

pub(in crate::cluster) struct Expectation {
    /// The longest usual time without progress.
    pub(in crate::cluster) minutes: u64,
    pub(in crate::cluster) sign: Sign,
    pub(in crate::cluster) remedy: String,
    /// The wait has no clock while this activity or an earlier one waits, because that is its likely cause.
    pub(in crate::cluster) follows: Option<Activity>,
}

impl Expectation {
    fn new(minutes: u64, sign: Sign, remedy: impl Into<String>) -> Self {
        Self { minutes, sign, remedy: remedy.into(), follows: None }
    }

    fn after(self, activity: Activity) -> Self {
        Self { follows: Some(activity), ..self }
    }
}

/// A value that changes with progress, and only then. So it has no text of an error and no uid of a pod.
pub(in crate::cluster) struct Sign(pub(in crate::cluster) String);

impl Sign {
    fn of(value: impl Debug) -> Self {
        Self(format!("{value:?}"))
    }

    /// How far each node that is not ready has come.
    fn of_nodes(cluster: &ValidatedCluster, observed: &Observed) -> Self {
        let stage = |id: BrokerId| {
            let node = observed.broker(id)?;
            Some((node.cluster_id.is_some(), node.recovery, node.serving, node.catch_up_position))
        };

        let unready = cluster.brokers().map(|(_, id)| id).filter(|id| !is_ready(observed, *id));
        Self::of(Vec::from_iter(unready.map(|id| (id, stage(id)))))
    }

    /// The records that replicas outside of the ISR have copied, and the partitions that are left.
    fn of_replication(observed: &Observed) -> Self {
        let running =
            observed.controller().map(|one| (one.reassigning_partitions, one.under_replicated_partitions));
        let planned = balance::previous(observed).map(|status| status.partitions);

        Self::of((
            Vec::from_iter(answers(observed).map(|node| node.catch_up_position)),
            running,
            planned,
            &observed.growing_topics,
        ))
    }

    fn of_voters(observed: &Observed) -> Self {
        let voters = observed.quorum_members.iter().flat_map(|quorum| &quorum.voters);
        Self::of(Vec::from_iter(voters.map(|voter| &voter.directory)))
    }

    /// The minutes for which each pod has soaked.
    fn of_soak(cluster: &ValidatedCluster, observed: &Observed) -> Self {
        let starts = observed.pods.values().filter_map(|pod| pod.ready_since.as_ref());
        Self::of(Vec::from_iter(
            starts.map(|start| age_millis(observed, start).min(cluster.soak_millis) / 60_000),
        ))
    }
}

impl Wait {
    /// Returns `None` for a pause that the user has asked for.
    #[deny(clippy::wildcard_enum_match_arm, reason = "each new wait needs an expectation of its own")]
    pub(in crate::cluster) fn expectation(
        &self,
        cluster: &ValidatedCluster,
        observed: &Observed,
    ) -> Option<Expectation> {
        let pod = |id: &BrokerId| cluster.pod_name(*id);
        let of_nodes = |minutes, remedy: &str| {
            Expectation::new(minutes, Sign::of_nodes(cluster, observed), remedy).after(Nodes)
        };
        // Progress is a wait for another object, or with other figures.
        let single = |minutes, remedy: &str| Expectation::new(minutes, Sign::of(self), remedy);

        Some(match self {
            Self::Unpaused | Self::UnpausedBeforeFeatures => return None,

            // Listeners
            Self::ServiceAddress { service } => {
                single(10, &format!("`kubectl describe service {service}` shows the cause"))
            }
            Self::Route { name } => {
                single(10, &format!("`kubectl describe tlsroute {name}` shows the cause"))
            }
            Self::Endorsement => single(
                10,
                "`kubectl describe certificaterequests` shows whether a request lacks its approval or its issuer",
            ),
            Self::NewCertificates | Self::Renewal => single(5, OPERATOR_LOG),
            Self::CertificatesLoaded(id) => {
                single(10, &format!("Its kubelet may not update mounted Secrets. {}", restart(&pod(id))))
            }
            Self::UpgradeForCertificates(_) => {
                single(PERSON_MINUTES, &format!("Set spec.version to {}", observed.defaults.version))
            }
            Self::BootstrapService => single(
                5,
                "Check kube-proxy, and that no NetworkPolicy keeps the operator from the ports of the brokers",
            ),

            // Nodes
            Self::AnyBroker => single(PERSON_MINUTES, "Give a pool in spec.pools at least one replica"),
            Self::Claim(id) | Self::Volume(id) | Self::Start(id) => {
                let remedy = match observed.pods.contains_key(id) {
                    true => format!("`kubectl describe pod {}` shows the cause", pod(id)),
                    false => {
                        format!("`kubectl describe statefulsets` shows why the pod {} is missing", pod(id))
                    }
                };
                of_nodes(10, &remedy)
            }
            Self::Answer { broker, .. } => {
                let remedy = format!(
                    "Check the log and the Kubernetes node of the pod {}, and that no NetworkPolicy keeps the \
                     operator from its port 9190",
                    pod(broker)
                );
                of_nodes(10, &remedy)
            }
            Self::Serving(id) | Self::ServingBeforeRenewal(id) | Self::MetadataLogEnd(id) => {
                of_nodes(10, &format!("`kubectl logs {}` shows what it waits for", pod(id)))
            }
            Self::InSyncAgain(id) | Self::ReadyAgain(id) => {
                let remedy = format!(
                    "`klamm doctor` and `kubectl logs {}` show the partitions, the disk or the link that keep it back",
                    pod(id)
                );
                of_nodes(10, &remedy)
            }
            Self::ForeignRecordDeleted { config_map } => single(
                PERSON_MINUTES,
                &format!("Give the Cluster another name, or run `kubectl delete configmap {config_map}`"),
            ),
            Self::Join(_) => of_nodes(5, OPERATOR_LOG),
            Self::QuorumLeader => of_nodes(10, NO_LEADER_REMEDY),
            Self::SurvivorsServing => of_nodes(10, "Their logs show why they do not reach the new voter"),
            Self::PartitionLeaders => of_nodes(
                10,
                "`klamm doctor` names them. Bring back their last in-sync replicas, or give up the missing records \
                 with `klamm cluster elect TOPIC --unclean`",
            ),
            Self::Restore { error: None } => {
                of_nodes(60, "The log of the active controller shows what it waits for")
            }
            Self::Restore { error: Some(_) } => Expectation::new(
                3,
                Sign::of("the restore fails"),
                "Correct spec.restoreFrom, its Secret or the bucket; the nodes try again",
            ),

            // Voters
            Self::VotersReported
            | Self::PartitionsAndVotersReported
            | Self::PlacementReported
            | Self::Settings => {
                let remedy = "Check that the operator can resolve the Services of the brokers, and that no \
                              NetworkPolicy keeps it from their port 9091";
                single(5, remedy).after(Nodes)
            }
            Self::VoterChange => Expectation::new(5, Sign::of_voters(observed), OPERATOR_LOG).after(Nodes),
            Self::ObserverCaughtUp(id)
            | Self::VoterBeforeAddition { voter: id, .. }
            | Self::VoterBeforeRemoval { voter: id, .. } => {
                let log_end = observed.broker(*id).and_then(|node| Some(node.metadata.as_ref()?.log_end));
                let remedy = format!(
                    "`klamm cluster quorum` shows its lag. Check the disk of the pod {}, and its link to port 9090 \
                     of the active controller",
                    pod(id)
                );
                Expectation::new(10, Sign::of((id, log_end)), remedy).after(Nodes)
            }
            Self::Resignation(_) | Self::Removal(_) => {
                let remedy = "`klamm cluster quorum` shows which of them still votes or lags. Bring that node back, \
                              or revert the change of spec.pools";
                single(10, remedy).after(Reassignment)
            }

            // Rollout
            Self::OtherCopy { .. } => {
                let remedy = "Add replicas to the pool and to the topic, or accept the loss";
                Expectation::new(PERSON_MINUTES, Sign::of_replication(observed), remedy).after(Nodes)
            }
            Self::CorrectedSpec => single(PERSON_MINUTES, "Revert the last change of the spec"),
            Self::Admission { broker, .. } => {
                Expectation::new(PERSON_MINUTES, Sign::of(broker), admission::REMEDY)
            }
            Self::ClaimReplaced(id) => {
                let remedy = format!(
                    "Copy the partitions that have no other replica. Then, while all brokers are in sync, run \
                     `kubectl delete pod {}`",
                    pod(id)
                );
                single(PERSON_MINUTES, &remedy)
            }
            Self::SafeToStop { first: Blocker::Voters { .. }, .. } => {
                single(10, "`klamm cluster quorum` shows the voters that lag; bring them back").after(Nodes)
            }
            Self::SafeToStop { .. } | Self::TopicReplicas { .. } => {
                let remedy = "`klamm doctor` shows why its replicas are not in sync. Repair them, or move them with \
                              `klamm cluster reassign`";
                Expectation::new(10, Sign::of_replication(observed), remedy).after(Nodes)
            }
            Self::Soak { .. } | Self::SoakBeforeFeatures => {
                Expectation::new(10, Sign::of_soak(cluster, observed), OPERATOR_LOG).after(Nodes)
            }
            Self::Stop { broker, .. } => {
                let remedy = match observed.pods.get(broker).is_some_and(|pod| pod.terminating) {
                    true => end_pod(&pod(broker)),
                    false => format!(
                        "`kubectl get poddisruptionbudgets` shows whether a budget forbids the eviction of the pod \
                         {}. Remove any that is not the operator's",
                        pod(broker)
                    ),
                };
                Expectation::new(10, Sign::of(broker), remedy).after(Nodes)
            }
            Self::LeadingAgain(id) => {
                single(10, &format!("Check the endpoints of the Service {}, and kube-proxy", pod(id)))
                    .after(Nodes)
            }

            // Partitions, removed brokers and volumes
            Self::ReadyBeforeMoves => {
                single(10, "`klamm cluster brokers` shows which broker reports no disk; read its log")
                    .after(Rollout)
            }
            Self::Moves { .. } | Self::MovesEnded => {
                let remedy = "`klamm cluster reassignments` lists them. Check that their new brokers run and have \
                              free disk space, or cancel the moves with its option --cancel";
                Expectation::new(10, Sign::of_replication(observed), remedy).after(Nodes)
            }
            Self::LogMove { broker, .. } => {
                let remedy =
                    format!("`kubectl logs {}` shows which of its volumes is full or fails", pod(broker));
                single(10, &remedy).after(Nodes)
            }
            Self::Retirement(id) => {
                let former =
                    observed.former_claims.iter().find(|former| former.broker == *id && former.has_pod);
                let remedy = former.map(|former| end_pod(&cluster.names.broker(&former.pool, *id)));
                single(10, remedy.as_deref().unwrap_or(OPERATOR_LOG)).after(Reassignment)
            }
            Self::Growth { claim } => {
                let remedy = format!(
                    "`kubectl describe pvc {claim}` shows the cause. With FileSystemResizePending, the storage \
                     driver needs a restart: give the pod the annotation klamm.dev/restart"
                );
                single(30, &remedy)
            }

            Self::Adoption(_) => single(
                10,
                "`kubectl describe` shows what holds these objects back, for example a finalizer or a lost node",
            ),
            Self::AdoptionEnd => Expectation::new(
                10,
                Sign::of_replication(observed),
                "`klamm doctor` shows the replicas that are not in sync. Repair or move them",
            ),
        })
    }
}

fn restart(pod: &str) -> String {
    format!("Restart it with `kubectl annotate --overwrite pod {pod} klamm.dev/restart=$(date +%s)`")
}

fn end_pod(pod: &str) -> String {
    format!(
        "The pod {pod} does not end. If its Kubernetes node is lost, make sure that the machine is off and delete the \
         Node; otherwise check the pod's finalizers"
    )
}
