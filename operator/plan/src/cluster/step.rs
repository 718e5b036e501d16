//! The steps of a Cluster's plan.

use super::{BalanceStep, CertificateStep, OptionalSettings, QuorumRecord};
use crate::Kind;
use klamm_metadata::decide::RestartTicket;
use klamm_types::BrokerId;
use std::collections::BTreeMap;

/// An action that does more than apply an object. Its fields include the preconditions.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Step {
    /// Makes the Cluster the owner of an object that has no owner any more.
    Adopt {
        kind: Kind,
        name: String,
        /// Precondition: another object of the same name is not adopted.
        uid: String,
    },
    /// Lets a Secret outlive the Cluster.
    KeepSecret {
        name: String,
        uid: String,
    },
    Adoption(super::AdoptionStep),
    Balance(BalanceStep),
    /// Changes the dynamic settings of all brokers. `None` removes one.
    Configure(OptionalSettings),
    Certificate(CertificateStep),
    ExtraPod(super::ExtraPodStep),
    /// Sends an operation to this broker.
    Operate(BrokerId, Operation),
    RetireClaim {
        name: String,
        uid: String,
    },
    DeleteBudget {
        name: String,
        uid: String,
    },
    DeleteNetworkPolicy {
        uid: String,
    },
    DeleteRoute {
        name: String,
        uid: String,
    },
    DeleteService {
        name: String,
        uid: String,
    },
    /// Creates the quorum record. It fails if the record exists, so only one quorum can be formed.
    RecordQuorum(QuorumRecord),
    /// Formats the empty volume of a broker.
    Format {
        broker: BrokerId,
        /// The cluster id in the quorum record.
        cluster_id: String,
        /// True for the only voter of a new quorum, false for an observer of an existing one.
        is_voter: bool,
    },
    /// Makes an observer of the metadata quorum a voter.
    AddVoter {
        broker: BrokerId,
        /// Precondition: the log directory with which the broker is an observer.
        directory: String,
    },
    /// Removes a voter from the metadata quorum.
    RemoveVoter {
        broker: BrokerId,
        /// The log directory with which the broker is a voter.
        directory: String,
    },
    /// Writes the cluster id on the broker's volume claims.
    MarkClaim {
        broker: BrokerId,
        /// The cluster id in the quorum record.
        cluster_id: String,
    },
    /// Sets annotations of a volume claim. `None` removes one.
    AnnotateClaim {
        name: String,
        uid: String,
        changes: BTreeMap<String, Option<String>>,
    },
    /// Writes the voters on a volume claim.
    RecordVoters {
        claim: String,
        uid: String,
        voters: String,
    },
    /// Deletes a pod, so that the StatefulSet creates it from the new template.
    DeletePod {
        broker: BrokerId,
        /// Name of the pod.
        pod: String,
        /// Precondition: another pod of the same name is not deleted.
        uid: String,
        /// Precondition of a plain deletion. An eviction does not use it.
        resource_version: String,
        /// True to evict the pod, which respects the disruption budget: another broker's node may be drained at the same time. Pods that are
        /// not ready are deleted instead, because the budget could prevent their replacement. So are the further pods of
        /// one ticket: the eviction of the first has used up the budget, so no drain can stop another broker.
        evict: bool,
        /// Reason of the restart, for the Event.
        reason: String,
        /// Impact on clients until the broker is back, for the Event.
        impact: Option<String>,
    },
    /// Deletes the local volumes and the pod of a broker that blocks the drain of `node`.
    ReplaceVolume {
        broker: BrokerId,
        node: String,
        /// The uids of the claims by name.
        claims: BTreeMap<String, String>,
        pod: String,
        pod_uid: String,
    },
    /// Evicts a running pod and then deletes these claims, so that the scheduler chooses its node again.
    Relocate {
        broker: BrokerId,
        pod: String,
        pod_uid: String,
        /// The uids of the claims by name.
        claims: BTreeMap<String, String>,
    },
    /// Deletes a StatefulSet and keeps its pods.
    DeleteStatefulSet {
        name: String,
        uid: String,
    },
    /// Deletes a volume claim that has no volume, or whose volume has no partitions.
    DeleteClaim {
        name: String,
        uid: String,
        /// Precondition: a claim that gets a volume changes.
        resource_version: String,
    },
}

/// A change of the metadata through a broker's control service. Each can be repeated.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Operation {
    /// Lets the controller check that the brokers can stop, and moves some of their leaderships away.
    AcquireTicket(RestartTicket),
    /// Moves some leaderships back. The controller removes the ticket with the last ones.
    ReleaseTicket(RestartTicket),
    FinalizeFeatures,
    Unregister(BrokerId),
    BecomeOnlyVoter,
    /// Elects replicas that are not in sync, for partitions whose other replicas were on the `lost` brokers.
    ElectSurvivingReplicas {
        lost: Vec<BrokerId>,
    },
}
