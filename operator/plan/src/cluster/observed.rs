//! Input of the plan of a Cluster.

use super::{
    Accepted, Admission, Defaults, ObservedBucket, ObservedCertificates, ObservedDamage, ObservedNode,
    ObservedPlacement, ObservedRoute, Successor, ValidatedPool, ValidatedVolume,
};
use crate::{Kind, Refusal};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use klamm_advice::HealthReport;
use klamm_metadata::decide::{Member, Members, RestartTicket};
use klamm_operator_api::Cluster;
use klamm_types::{BrokerId, Uuid};
use std::collections::{BTreeMap, BTreeSet};

/// Everything that a reconciliation of a Cluster reads.
#[derive(Clone, Debug)]
pub struct Observed {
    pub cluster: Cluster,
    /// Values for fields that the spec leaves out.
    pub defaults: Defaults,
    /// Wall clock time, for the conditions.
    pub now: Time,
    /// A random id, used if this plan forms a new metadata quorum.
    pub fresh_cluster_id: Uuid,
    /// The last accepted spec, from an annotation of the brokers' ConfigMap or of a StatefulSet.
    pub accepted: Option<Accepted>,
    /// Existing objects with names that the Cluster uses.
    pub objects: BTreeMap<(Kind, String), ObservedObject>,
    /// The files in the brokers' ConfigMap, by name.
    pub broker_files: BTreeMap<String, String>,
    /// True if Kubernetes has the CRD of PodMonitors.
    pub pod_monitors: bool,
    /// False if the operator is not configured for the namespace of one of the tenants.
    pub watches_tenants: bool,
    /// The namespaces of tenants for which it is configured, but in which Kubernetes refuses its watches.
    pub forbidden_tenants: Vec<String>,
    /// Error of the dry run that applies the StatefulSets of this spec.
    pub rejected: Option<String>,
    /// The answers for [`super::Plan::successors`]. Empty in the first plan of a reconciliation.
    pub admissions: BTreeMap<Successor, Admission>,
    /// Namespace of another operator that also looks after this Cluster.
    pub other_operator: Option<String>,
    /// Error of another request while the plan was carried out. Only used for the status.
    pub failed: Option<Refusal>,
    /// The record of the quorum's formation. `None` if no quorum was formed.
    pub quorum: Option<QuorumRecord>,
    pub certificates: ObservedCertificates,
    /// Only read for a Cluster with `spec.adopt`.
    pub strimzi: Option<super::Strimzi>,
    /// The reasons why Secrets of [`super::bucket_secrets`] are unusable, by name.
    pub bucket_secret_errors: BTreeMap<String, String>,
    /// Services of present and former external listeners and of removed brokers, by name.
    pub external_services: BTreeMap<String, ObservedService>,
    /// All Nodes by name. `None` unless a listener or a lost spread needs them, and the operator may read them.
    pub nodes: Option<BTreeMap<String, ObservedNode>>,
    /// The TLSRoutes of the Cluster by name. `None` if Kubernetes does not know the kind.
    pub routes: Option<BTreeMap<String, ObservedRoute>>,
    /// StatefulSets by name.
    pub stateful_sets: BTreeMap<String, ObservedStatefulSet>,
    /// Voters and observers, as the quorum leader reports them. Only read for Clusters with several brokers.
    pub quorum_members: Option<ObservedQuorum>,
    /// All partitions. Only read for a Cluster with several brokers, if [`super::needs_partitions`].
    pub partitions: Option<Vec<ObservedPartition>>,
    /// Only read if [`super::needs_placement`].
    pub placement: Option<ObservedPlacement>,
    /// The dynamic settings of all brokers. Kafka hides some values. Only read if [`super::needs_dynamic_settings`].
    pub dynamic_settings: Option<super::OptionalSettings>,
    /// The dynamic settings of single brokers. Only read if [`super::needs_broker_overrides`].
    pub broker_overrides: BTreeMap<BrokerId, super::OptionalSettings>,
    /// Names of the Topics whose partitions are getting more replicas. Only read during a rolling restart of a Cluster with several brokers.
    pub growing_topics: Vec<String>,
    /// True if the operator has connected to a broker through the bootstrap Service. Only tried if [`super::is_bootstrap_awaited`].
    pub bootstrap_reached: bool,
    pub pods: BTreeMap<BrokerId, ObservedPod>,
    /// The claims of the volumes with the metadata log.
    pub claims: BTreeMap<BrokerId, ObservedClaim>,
    /// The claims of the other volumes, by broker and name of the volume.
    pub further_claims: BTreeMap<(BrokerId, String), ObservedClaim>,
    /// The claims of removed brokers that are not retired yet.
    pub former_claims: Vec<BrokerClaim>,
    /// The pods that the operator has created itself, also those of removed nodes.
    pub extra_pods: Vec<super::ObservedExtraPod>,
    /// The formatted claims that an earlier Cluster of the same name has left. Only read for a new Cluster.
    pub kept_claims: Vec<BrokerClaim>,
    /// The latest warnings of Kubernetes about brokers whose pods do not exist or do not start.
    pub warnings: BTreeMap<BrokerId, Warning>,
    /// Answers of the brokers' control services, or the errors of the requests.
    pub brokers: BTreeMap<BrokerId, Result<ObservedBroker, String>>,
}

impl Observed {
    /// Returns the active controller, as reported by the first broker that knows it.
    #[must_use]
    pub fn quorum_leader(&self) -> Option<BrokerId> {
        // A voter keeps asking its last leader, also if that one has lost its volume.
        let has_volume = |id: &BrokerId| self.broker(*id).is_none_or(|broker| broker.cluster_id.is_some());
        self.brokers.values().flatten().filter_map(|broker| broker.quorum_leader).find(has_volume)
    }

    /// Returns the answer of a broker.
    #[must_use]
    pub fn broker(&self, id: BrokerId) -> Option<&ObservedBroker> {
        self.brokers.get(&id)?.as_ref().ok()
    }

    /// Returns the existing claims of a broker, with their volumes.
    pub fn claims_of<'a, 'b>(
        &'a self,
        pool: &'b ValidatedPool,
        id: BrokerId,
    ) -> impl Iterator<Item = (&'b ValidatedVolume, &'a ObservedClaim)> {
        pool.storage.volumes.iter().filter_map(move |volume| Some((volume, self.claim(volume, id)?)))
    }

    #[must_use]
    pub fn claim(&self, volume: &ValidatedVolume, id: BrokerId) -> Option<&ObservedClaim> {
        if volume.is_metadata {
            self.claims.get(&id)
        } else {
            self.further_claims.get(&(id, volume.name.clone()))
        }
    }

    /// Returns true if a claim of the broker is being deleted, so that the end of its pod would delete data.
    #[must_use]
    pub fn is_claim_deleted(&self, id: BrokerId) -> bool {
        let further = self.further_claims.iter().filter(|((broker, _), _)| *broker == id);
        further.map(|(_, claim)| claim).chain(self.claims.get(&id)).any(|claim| claim.terminating)
    }

    /// Returns the nodes that have a volume: a claim, or a pod with an ephemeral one. An id may be repeated.
    pub fn with_volumes(&self) -> impl Iterator<Item = &BrokerId> {
        self.claims.keys().chain(self.pods.keys())
    }

    /// Returns the answer of the active controller, if this broker confirms its role.
    #[must_use]
    pub fn controller(&self) -> Option<&ObservedBroker> {
        let id = self.quorum_leader()?;
        self.broker(id).filter(|broker| broker.quorum_leader == Some(id))
    }

    /// Returns the active controller and its metadata. Returns `None` if its version does not support [`super::Operation`].
    #[must_use]
    pub fn metadata(&self) -> Option<ActiveController<'_>> {
        Some(ActiveController { id: self.quorum_leader()?, metadata: self.controller()?.metadata.as_ref()? })
    }
}

#[derive(Clone, Copy, Debug)]
pub struct ActiveController<'a> {
    pub id: BrokerId,
    pub metadata: &'a ObservedMetadata,
}

/// An existing object with a name that the Cluster uses.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ObservedObject {
    /// True if this Cluster owns the object or adopts it.
    pub ours: bool,
    /// Hash of the manifest that was applied last.
    pub hash: Option<String>,
    /// True if somebody may have edited the object since the operator applied it.
    pub edited: bool,
    /// Uid of an object that this Cluster adopts, because it lacks the owner reference or the labels.
    pub orphan: Option<String>,
    /// True for a ConfigMap of brokers that was copied from another namespace.
    pub has_foreign_address: bool,
    /// Uid of an object that would be deleted with the Cluster: by Kubernetes, or by Argo CD because of its labels.
    pub dependent: Option<String>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ObservedService {
    pub uid: String,
    pub created: Time,
    pub terminating: bool,
    pub node_port: Option<i32>,
    /// Host name or IP address of the load balancer.
    pub ingress: Option<String>,
}

/// Record of the quorum's formation. It is written once and never changed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct QuorumRecord {
    /// Kafka's cluster id.
    pub cluster_id: String,
    /// The broker that was formatted as the first voter.
    pub seed: BrokerId,
    /// Uid of that broker's volume claim.
    pub seed_claim_uid: String,
}

/// Members of the metadata quorum, as its leader reports them.
pub type ObservedQuorum = Members<String>;

pub type ObservedMember = Member<String>;

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ObservedPartition {
    /// Topic and index: `topic-index`.
    pub name: String,
    pub replicas: Vec<BrokerId>,
    pub in_sync: Vec<BrokerId>,
    /// `min.insync.replicas` of the topic.
    pub min_in_sync: usize,
}

/// A warning of Kubernetes, from an Event.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Warning {
    pub message: String,
    /// Time of the first Event with this message.
    pub since: Time,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ObservedStatefulSet {
    pub uid: String,
    pub claim_templates: Vec<ClaimTemplate>,
    /// True if the pod template forbids a second broker on a node while another node has none.
    pub spread: bool,
    /// True if the StatefulSet controller has processed the latest spec.
    pub settled: bool,
    /// Revision of new pods.
    pub update_revision: String,
    /// The last revision that all pods had. A lost pod returns with it, unless the operator is replacing pods.
    pub current_revision: String,
    /// See [`crate::resources::template_hash`].
    pub template_hash: String,
    /// See [`crate::resources::file_suffix`].
    pub file_suffix: String,
    /// Value of [`klamm_operator_api::annotation::RESTART`] in the pod template.
    pub restart: Option<String>,
    /// Value of [`crate::resources::RESTARTED_AT_ANNOTATION`] in the pod template.
    pub restarted_at: Option<String>,
    /// True if the update strategy is OnDelete, which it is while the operator replaces pods.
    pub replacing: bool,
}

impl ObservedStatefulSet {
    /// Outside of a rollout, a lost pod returns with the template that it had.
    #[must_use]
    pub fn revision_of_lost_pod(&self) -> &str {
        if self.replacing { &self.update_revision } else { &self.current_revision }
    }
}

/// The parts of a StatefulSet's template of volume claims that follow the spec.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ClaimTemplate {
    pub volume: String,
    pub size: String,
    pub class: Option<String>,
    pub annotations: BTreeMap<String, String>,
}

impl ClaimTemplate {
    /// Reads the templates from the spec of a StatefulSet.
    #[must_use]
    pub fn all_of(spec: &serde_json::Value) -> Vec<Self> {
        let text = |value: &serde_json::Value| value.as_str().map(ToOwned::to_owned);
        let read = |claim: &serde_json::Value| Self {
            volume: text(&claim["metadata"]["name"]).unwrap_or_default(),
            size: text(&claim["spec"]["resources"]["requests"]["storage"]).unwrap_or_default(),
            class: text(&claim["spec"]["storageClassName"]),
            annotations: serde_json::from_value(claim["metadata"]["annotations"].clone()).unwrap_or_default(),
        };

        spec["volumeClaimTemplates"].as_array().into_iter().flatten().map(read).collect()
    }
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ObservedPod {
    pub uid: String,
    /// Precondition for a deletion.
    pub resource_version: String,
    pub ready: bool,
    /// True if the pod is being deleted.
    pub terminating: bool,
    /// Rack, from the pod's labels.
    pub rack: Option<String>,
    /// StatefulSet revision.
    pub revision: String,
    /// Image of the broker's container.
    pub image: String,
    /// Ports of the broker's container.
    pub ports: BTreeSet<i32>,
    /// See [`crate::resources::config_hash`].
    pub config_hash: String,
    /// See [`crate::resources::template_hash`].
    pub template_hash: String,
    /// See [`crate::resources::file_suffix`].
    pub file_suffix: String,
    /// True while the broker's container does not run, for example because it waits for a volume or an init container.
    pub is_waiting: bool,
    /// Value of [`klamm_operator_api::annotation::RESTART`] on the pod: the value of the pod template, or one that a user has set.
    pub restart: Option<String>,
    /// Value of [`crate::resources::RESTARTED_AT_ANNOTATION`].
    pub restarted_at: Option<String>,
    /// Error that keeps the broker from running: the pod cannot be scheduled, the image cannot be pulled, or the process has ended.
    pub trouble: Option<String>,
    /// Time since which the pod is not ready.
    pub unready_since: Option<Time>,
    pub ready_since: Option<Time>,
    /// Time since the operator first reached this pod through the broker's Service. Only tried for the new pods of a restart ticket.
    pub route_age_millis: Option<u64>,
    /// Name of the node. `None` if the pod is not scheduled.
    pub node: Option<String>,
    pub node_ip: Option<String>,
    /// Value of [`super::CERTIFICATES_ANNOTATION`].
    pub certificates_hash: String,
    /// See [`ObservedStatefulSet::spread`].
    pub spread: bool,
    /// True if the broker's process has ended with an error.
    pub crashed: bool,
    /// True if the broker was killed for its memory, and has not been ready since.
    pub is_out_of_memory: bool,
    /// True if the pod has the addresses of another namespace. Only the plan sets it.
    pub is_foreign: bool,
}

impl ObservedPod {
    /// Returns false if the pod has no broker process whose end could make anything worse.
    #[must_use]
    pub fn runs(&self) -> bool {
        self.trouble.is_none() && !self.is_waiting
    }
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ObservedClaim {
    pub uid: String,
    /// Precondition for a deletion.
    pub resource_version: String,
    /// True if Kubernetes has not provisioned a volume yet.
    pub pending: bool,
    /// True if the claim asks for existing data: a snapshot, another claim or a certain volume.
    pub has_source: bool,
    /// Node for which the volume was provisioned, if the StorageClass waits for the first pod.
    pub node: Option<String>,
    /// Cluster id with which the volume was formatted. The operator writes it on the claim.
    pub cluster_id: Option<String>,
    /// Value of [`super::VOTERS_ANNOTATION`].
    pub voters: Option<String>,
    /// True if the claim is being deleted. Kubernetes deletes the claim and its data when the last pod that uses it ends.
    pub terminating: bool,
    /// True if a StatefulSet owns the claim, so that Kubernetes deletes both together.
    pub owned: bool,
    /// True if the claim belonged to a removed broker and must not be mounted again.
    pub retired: bool,
    pub requested_size: String,
    /// Present size of the volume. Empty if there is no volume.
    pub capacity: String,
    /// The error with which the storage has answered the last request for a larger volume.
    pub resize_error: Option<String>,
    pub annotations: BTreeMap<String, String>,
}

/// A volume claim with the broker that its name stands for.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BrokerClaim {
    pub pool: String,
    pub broker: BrokerId,
    /// Name of the volume. `None` for a removed broker of an ephemeral pool: its Service then stands for the claim, as
    /// the record that the broker is still registered.
    pub volume: Option<String>,
    pub claim: ObservedClaim,
    pub has_pod: bool,
}

/// State that a broker reports over the control service.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ObservedBroker {
    /// Cluster id with which the volume is formatted. `None` if the volume is empty.
    pub cluster_id: Option<String>,
    /// Id of the log directory. `None` if the volume is empty.
    pub directory_id: Option<String>,
    pub version: String,
    /// True if the broker serves clients.
    pub serving: bool,
    /// Progress of the log recovery: recovered logs and all logs.
    pub recovery: Option<(u64, u64)>,
    /// Leader of the metadata quorum, if the broker knows it.
    pub quorum_leader: Option<BrokerId>,
    /// Number of partitions without a leader.
    pub offline_partitions: u64,
    /// Number of partitions with fewer in-sync replicas than replicas.
    pub under_replicated_partitions: u64,
    /// The same without those that lack only replicas which a move adds.
    pub degraded_partitions: u64,
    pub reassigning_partitions: u64,
    /// Changes while this broker's replicas outside of the ISR catch up. `None` until the node has started.
    pub catch_up_position: Option<u64>,
    /// Some topics with a partition that only an unclean election can give a leader.
    pub lost_topics: Vec<String>,
    /// True for the active controller, also before it serves.
    pub is_active_controller: bool,
    /// True if the node has started with other data than the backup that its settings name.
    pub is_restore_ignored: bool,
    /// `None` until the metadata log is open.
    pub metadata: Option<ObservedMetadata>,
    /// `None` until the broker serves clients.
    pub producers: Option<ObservedProducers>,
    /// The p99 of produce requests in five of the last ten seconds. `None` with few requests.
    pub produce_p99_micros: Option<u32>,
    /// Disks of the log directories. Empty if the broker does not report them.
    pub disks: Vec<ObservedDisk>,
    /// `None` until the broker serves clients.
    pub damage: Option<ObservedDamage>,
    /// `None` until the node has run its health checks.
    pub health: Option<HealthReport>,
    /// `None` without a bucket and a restore.
    pub bucket: Option<ObservedBucket>,
    /// Fingerprints of the certificates that the broker presents and trusts. Empty if the broker cannot reload certificates.
    pub certificates: BTreeSet<String>,
    /// The setting with which the broker has started. `None` if the broker does not report it.
    pub advertised_listeners: Option<String>,
}

/// The metadata as one broker knows it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ObservedMetadata {
    /// Last epoch and end offset of the broker's metadata log.
    pub log_end: (i32, i64),
    pub ticket: RestartTicket,
    /// True if the ticket's brokers lead nothing that another broker could lead.
    pub has_handed_over: bool,
    /// True if the broker supports higher feature levels than the finalized ones.
    pub has_newer_features: bool,
    /// The sum of the feature levels that the broker gives a new cluster.
    pub feature_levels: u32,
}

/// Delays and errors of producers since the start of a broker process.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ObservedProducers {
    /// Id of the process.
    pub incarnation: String,
    /// The longest produce gaps by their serial numbers. The last gap is always among them.
    pub gap_millis: BTreeMap<i64, i64>,
    pub batches: i64,
    pub retriable_errors: i64,
    pub fatal_errors: i64,
    /// The retriable errors that only send the producer to another leader.
    pub redirects: i64,
}

/// The disk of a log directory.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ObservedDisk {
    /// Path of the log directory.
    pub path: String,
    pub free_bytes: Option<u64>,
    pub total_bytes: Option<u64>,
    /// True if the broker refuses producers for lack of space.
    pub is_full: bool,
}
