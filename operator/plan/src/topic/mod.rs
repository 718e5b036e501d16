//! The plan of a Topic: create, adopt, extend, configure or reassign a Kafka topic, and write the status.

mod copy;
mod owner;
mod replicas;
mod restore;
mod schemas_topic;
mod status;
mod usage;

pub use crate::deletion::{DELETE_AFTER_SECONDS, OrphanStep};
pub use copy::{CREATED, is_copy_retained};
pub use klamm_evidence::{RestorableTopic, TopicRestores};
pub use owner::{Deletion, Kept, Owner, other_claimants, status_of_heir};
pub use replicas::Replicas;
pub use restore::{ObservedRestore, Restore, preview_restore};
pub use status::{excluded_status, failed_status};
pub use usage::{
    ANY_USER, Counts, LastRequests, SAMPLE_AGE_MIN_SECONDS, SAMPLE_LEAD_SECONDS, TrafficSample, clients,
    has_lost_counts,
};

use crate::{ConditionState, Reason, Refusal, kafka_settings, tenancy};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use klamm_metadata::{
    config::topic_def,
    decide::{SCHEMAS, is_internal},
};
use klamm_operator_api::{Config, OnDelete, Topic, TopicStatus, annotation};
use klamm_types::{BrokerId, PartitionIndex};
use std::collections::{BTreeMap, BTreeSet};

/// Finalizer with which earlier operators marked the owner of a Kafka topic. It is replaced by an [`Owner`].
pub const FINALIZER: &str = "klamm.dev/topic";

/// Default number of replicas.
const REPLICAS: i32 = 3;

/// Input of the plan.
#[derive(Clone, Debug)]
pub struct Observed {
    pub topic: Topic,
    /// Wall clock time, for the conditions.
    pub now: Time,
    /// State of the Topic's Cluster.
    pub cluster: ClusterState,
    /// Recorded owner of the Kafka topic. The operator records a Topic before it creates the topic. An owner without the condition `Adopted`
    /// has therefore created its topic.
    pub owner: Option<Owner>,
    /// Name of an older Topic object for the same Kafka topic. The topic belongs to the older object.
    pub older: Option<String>,
    /// Name of a younger Topic object for the same Kafka topic that is not being deleted. It takes over the topic when this object is
    /// deleted.
    pub younger: Option<String>,
    /// The topic in Kafka. Only read if the Cluster is available.
    pub actual: Option<ObservedTopic>,
    /// Racks of the live brokers. Only read if the Cluster is available.
    pub racks: BTreeMap<BrokerId, Option<String>>,
    /// Brokers that still run although the Cluster's spec does not have them.
    pub leaving: BTreeSet<BrokerId>,
    /// Error with which Kafka refused the previous step.
    pub failed: Option<String>,
    /// The result of [`tenancy::Tenancy::permits_restore`].
    pub may_restore: bool,
    /// True if the Cluster is a standby that takes this topic from its source.
    pub is_mirrored: bool,
    /// True if the Cluster has `spec.sites`, and brokers that know [`CREATED`].
    pub has_sites: bool,
}

/// State of a Topic's Cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ClusterState {
    /// The Cluster does not exist, or the Cluster or its namespace is being deleted. Nothing is changed and finalizers are removed.
    Absent,
    /// The Cluster is not ready or does not answer, for this reason.
    Unavailable(String),
    /// The Cluster is available.
    Available {
        /// Number of brokers, including those that are down.
        brokers: i32,
    },
}

/// State of a topic in Kafka.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ObservedTopic {
    /// Kafka's topic id.
    pub id: String,
    pub partitions: BTreeMap<PartitionIndex, Replicas>,
    /// Settings that are set on the topic. The plan reads only the [`compared_settings`].
    pub config: BTreeMap<String, String>,
    /// Only read for a Topic with `spec.restoreFrom`.
    pub restore: Option<ObservedRestore>,
    /// The deleted topics of this name in the backup, most recent first. Only read with `restore`.
    pub predecessors: Vec<RestorableTopic>,
}

impl ObservedTopic {
    /// Kafka reports a value in its normal form.
    fn has(&self, key: &str, value: &str) -> bool {
        let present = self.config.get(key).zip(topic_def(key).ok());
        present.is_some_and(|(present, definition)| definition.is_same(present, value))
    }

    #[must_use]
    pub fn partition_count(&self) -> i32 {
        i32::try_from(self.partitions.len()).unwrap_or(i32::MAX)
    }

    /// Returns the smallest number of replicas of a partition.
    #[must_use]
    pub fn replicas(&self) -> i32 {
        let least = self.partitions.values().map(Replicas::count).min().unwrap_or_default();
        i32::try_from(least).unwrap_or(i32::MAX)
    }

    /// Returns the number of partitions without a leader.
    #[must_use]
    pub fn leaderless_count(&self) -> usize {
        self.partitions.values().filter(|one| one.leaderless).count()
    }

    /// Returns the number of partitions that are being reassigned.
    #[must_use]
    pub fn reassigning_count(&self) -> usize {
        self.partitions.values().filter(|one| one.is_reassigning()).count()
    }
}

/// A change of the Topic object or of the Kafka topic.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Step {
    /// Records this Topic object as the owner of the topic.
    Own,
    /// Removes the record of the owner.
    Disown,
    /// Removes [`FINALIZER`].
    RemoveFinalizer,
    /// Creates the topic.
    Create { partitions: i32, replicas: i32, config: BTreeMap<String, String> },
    /// Restores the topic from the backup.
    Restore(Restore),
    /// Adds partitions.
    Grow {
        /// New total number.
        partitions: i32,
    },
    /// Reassigns partitions, to change their number of replicas.
    Reassign {
        /// New replicas of each partition. The first one is the preferred leader.
        targets: BTreeMap<PartitionIndex, Vec<BrokerId>>,
    },
    /// Only writes the status, which lists the settings that the next step sets. A setting that is later removed from the spec can then be
    /// reset even if the operator stops between the two steps.
    RecordSettings,
    /// Changes settings. Settings that are not listed stay unchanged.
    Configure {
        set: BTreeMap<String, String>,
        /// Names of the settings to reset to their defaults.
        reset: BTreeSet<String>,
    },
}

/// The next step and the new status. The step is carried out before the status is written.
#[derive(Clone, Debug, PartialEq)]
pub struct Plan {
    /// The next step. After it, the operator observes and plans again.
    pub step: Option<Step>,
    /// The new status. `None` if it is unchanged.
    pub status: Option<TopicStatus>,
    /// True while partitions are being reassigned or the topic of a deleted Topic object is being deleted. No Kubernetes object changes when
    /// this is done, so the operator checks again soon.
    pub in_progress: bool,
}

impl Plan {
    /// Returns true if the new status is the first to report partitions without a leader.
    #[must_use]
    pub fn takes_offline(&self, topic: &Topic) -> bool {
        let is_offline = |status: &TopicStatus| {
            ConditionState::find(status.conditions.as_ref(), "Ready")
                .is_some_and(|ready| ready.reason == Reason::PartitionsOffline.as_str())
        };
        self.status.as_ref().is_some_and(is_offline) && !topic.status.as_ref().is_some_and(is_offline)
    }
}

/// A valid spec, including defaults.
struct ValidatedTopic {
    partitions: i32,
    replicas: i32,
    config: BTreeMap<String, String>,
    /// Error that names the fields which an existing topic does not get. Then only harmless settings change.
    refusal: Option<Refusal>,
}

/// Returns the name of the topic in Kafka.
#[must_use]
pub fn kafka_name(topic: &Topic) -> String {
    let name = topic.spec.topic_name.clone().or_else(|| topic.metadata.name.clone());
    name.unwrap_or_default()
}

/// Computes the next step and the status of a Topic.
#[must_use]
pub fn plan(observed: &Observed) -> Plan {
    let topic = &observed.topic;
    if topic.metadata.deletion_timestamp.is_some() {
        return delete(observed);
    }
    if let Some(error) = annotation::unreadable(topic) {
        let status = failed_status(topic, observed.now.clone(), &Refusal::unreadable(error));
        return Plan { step: None, status, in_progress: false };
    }
    if annotation::is_paused(topic) {
        return Plan { step: None, status: status::paused(observed), in_progress: false };
    }
    if let Some(failed) = &observed.failed {
        return refusal_plan(
            observed,
            &Refusal::new(Reason::Refused, format!("Kafka refused a change: {failed}")),
        );
    }
    if let Some(older) = &observed.older {
        let name = kafka_name(topic);
        let message = format!(
            "the topic {name} belongs to the older Topic {older}; delete one of the two Topic objects: the other one keeps the \
             topic with its records"
        );
        return refusal_plan(observed, &Refusal::new(Reason::NameConflict, message));
    }
    let brokers = match &observed.cluster {
        ClusterState::Available { brokers } => replicas::usable_brokers(observed, *brokers),
        ClusterState::Absent => return waiting_plan(observed, Reason::ClusterAbsent, absent_cluster(topic)),
        ClusterState::Unavailable(why) => {
            return waiting_plan(observed, Reason::ClusterNotReady, why.clone());
        }
    };
    if is_left_by_other(observed) {
        return Plan { step: None, status: None, in_progress: true };
    }
    if observed.is_mirrored {
        return copy::plan(observed);
    }
    if let Some(plan) = restore::plan(observed) {
        return plan;
    }
    let valid = match validate(observed) {
        Ok(valid) => valid,
        Err(refusal) => return refusal_plan(observed, &refusal),
    };
    match &observed.actual {
        None => create(observed, &valid),
        Some(actual) => change(observed, &valid, actual, brokers),
    }
}

/// Returns true if the Topic's status shows fewer replicas than the spec asks for and `brokers` brokers allow, and no error prevents
/// more replicas.
#[must_use]
pub fn is_growing(topic: &Topic, brokers: i32) -> bool {
    let Some(status) = &topic.status else { return false };
    let is = |kind: &str| {
        let mut all = status.conditions.iter().flatten();
        all.any(|condition| condition.type_ == kind && condition.status == "True")
    };
    let current = status.replicas.unwrap_or(i32::MAX);
    desired_replicas(topic).is_some_and(|desired| current < desired.min(brokers))
        && !is("Stalled")
        && !annotation::is_paused(topic)
}

fn absent_cluster(topic: &Topic) -> String {
    tenancy::absent(&topic.metadata, &topic.spec.cluster_ref)
}

fn waiting_plan(observed: &Observed, reason: Reason, on: String) -> Plan {
    Plan { step: None, status: status::waiting(observed, reason, on), in_progress: false }
}

fn refusal_plan(observed: &Observed, refusal: &Refusal) -> Plan {
    Plan { step: None, status: status::stalled(observed, refusal), in_progress: false }
}

fn validate(observed: &Observed) -> Result<ValidatedTopic, Refusal> {
    let (name, spec) = (kafka_name(&observed.topic), &observed.topic.spec);
    let letter = |c: char| c.is_ascii_alphanumeric() || "._-".contains(c);
    if name.is_empty() || name.len() > 249 || !name.chars().all(letter) || name == "." || name == ".." {
        let message = format!(
            "spec.topicName: {name:?} is not a valid topic name; allowed are 1 to 249 of the characters a-z A-Z 0-9 . _ -, \
             except the names . and .."
        );
        return Err(Refusal::new(Reason::InvalidSpec, message));
    }
    if is_reserved(&name) {
        let message = format!(
            "spec.topicName: {name} belongs to the brokers; their settings are in the Cluster's spec.config"
        );
        return Err(Refusal::new(Reason::InvalidSpec, message));
    }
    let (mut config, mut refusals) = valid_settings(spec.config.as_ref());
    if name == SCHEMAS {
        schemas_topic::check(observed, &config)?;
    }
    // A spec without a number accepts the partitions of an existing topic.
    let current = observed.actual.as_ref().map(ObservedTopic::partition_count).unwrap_or_default();
    if let Some(desired) = spec.partitions.filter(|desired| *desired < current) {
        let message = format!(
            "spec.partitions is {desired}, but the topic has {current} partitions and Kafka cannot remove any; set \
             spec.partitions to at least {current}"
        );
        refusals.push(Refusal::new(Reason::PartitionsShrink, message));
    }
    let mut refusal = Refusal::join(refusals);
    if let Some(refusal) = &mut refusal {
        let Some(actual) = &observed.actual else { return Err(refusal.clone()) };
        // The refused setting may be the successor of a removed one, or the limit that makes another one safe.
        let is_withheld =
            |key: &String, value: &mut String| !kafka_settings::is_harmless(key) && !actual.has(key, value);
        let changed = config.extract_if(.., is_withheld).map(|(key, _)| key);
        let removed = removed_settings(observed, actual).filter(|key| !kafka_settings::is_harmless(key));
        refusal.name_withheld(&Vec::from_iter(changed.chain(removed)));
    }
    Ok(ValidatedTopic {
        partitions: spec.partitions.unwrap_or(1),
        replicas: spec.replicas.unwrap_or(REPLICAS),
        config,
        refusal,
    })
}

/// Returns the valid settings as text, and an error for each other one.
fn valid_settings(config: Option<&Config>) -> (BTreeMap<String, String>, Vec<Refusal>) {
    let (mut valid, mut refusals) = (BTreeMap::new(), vec![]);
    for (key, value) in config.into_iter().flat_map(|config| &config.0) {
        let one = Config([(key.clone(), value.clone())].into());
        match kafka_settings::topic_settings("spec.config", Some(&one)) {
            Ok(setting) => valid.extend(setting),
            Err(refusal) => refusals.push(refusal),
        }
    }
    (valid, refusals)
}

fn create(observed: &Observed, valid: &ValidatedTopic) -> Plan {
    // Kafka does not place replicas on brokers that have not joined yet. Missing replicas are added later.
    let live = i32::try_from(observed.racks.len()).unwrap_or(i32::MAX);
    let (partitions, replicas) = (valid.partitions, valid.replicas.min(live.max(1)));
    // Topics with onDelete=Retain are recorded too: until the status has the condition Adopted, the record shows that this object creates
    // the topic.
    let step = match is_owner(observed) {
        false => Step::Own,
        true => Step::Create { partitions, replicas, config: valid.config.clone() },
    };
    record_settings_first(observed, valid, step)
}

/// Returns a plan with `step`, or with the step that records the names of new settings in the status. An operator that stops after it
/// has changed a setting, and before it has written the status, could otherwise not tell who has set it. Settings that the topic
/// already has belong to others until Kafka has accepted the whole spec.
fn record_settings_first(observed: &Observed, valid: &ValidatedTopic, step: Step) -> Plan {
    let plan = |step, status| Plan { step: Some(step), status, in_progress: false };
    let previous = observed.topic.status.clone().unwrap_or_default();
    let mut keys = managed_settings(&observed.topic, observed.owner.as_ref());
    let exists =
        |key: &&String| observed.actual.as_ref().is_some_and(|actual| actual.config.contains_key(*key));
    let new: Vec<_> =
        valid.config.keys().filter(|key| !keys.contains(*key) && !exists(key)).cloned().collect();
    if new.is_empty() || !matches!(step, Step::Create { .. } | Step::Configure { .. }) {
        return plan(step, None);
    }
    keys.extend(new);
    plan(Step::RecordSettings, Some(TopicStatus { config_keys: Some(Vec::from_iter(keys)), ..previous }))
}

fn change(observed: &Observed, valid: &ValidatedTopic, actual: &ObservedTopic, brokers: i32) -> Plan {
    let topic = &observed.topic;
    let adopted = is_adopted(observed);
    // The owner changes only after the status has the condition Adopted: an owner without the condition has created the topic.
    let is_recorded = adopted_condition(topic).is_some();
    let step = match (on_delete(topic, adopted), is_owner(observed)) {
        // A refused spec gains no right to delete the topic.
        (OnDelete::Delete, false) if is_recorded && (valid.refusal.is_none() || has_finalizer(topic)) => {
            Some(Step::Own)
        }
        (OnDelete::Retain, true) if is_recorded => Some(Step::Disown),
        _ if is_recorded && has_finalizer(topic) => Some(Step::RemoveFinalizer),
        _ if actual.partition_count() < valid.partitions => Some(Step::Grow { partitions: valid.partitions }),
        _ if is_recorded && let Some(step) = copy::record_origin(observed, actual, adopted) => Some(step),
        _ => configure(observed, valid, actual).or_else(|| {
            replicas::reassign(observed, actual, replicas::desired_count(observed, valid, adopted), brokers)
        }),
    };
    let in_progress = actual.reassigning_count() > 0;
    match step {
        None => {
            Plan { step, status: status::settled(observed, valid, actual, adopted, brokers), in_progress }
        }
        Some(step) => Plan { in_progress, ..record_settings_first(observed, valid, step) },
    }
}

fn configure(observed: &Observed, valid: &ValidatedTopic, actual: &ObservedTopic) -> Option<Step> {
    let differs = |(key, value): &(&String, &String)| !actual.has(key, value);
    let set: BTreeMap<String, String> =
        valid.config.iter().filter(differs).map(|(key, value)| (key.clone(), value.clone())).collect();
    let may_reset = |key: &String| valid.refusal.is_none() || kafka_settings::is_harmless(key);
    let reset: BTreeSet<String> = removed_settings(observed, actual).filter(may_reset).collect();
    (!set.is_empty() || !reset.is_empty()).then_some(Step::Configure { set, reset })
}

/// Returns the settings that this object has set on the topic and that its spec does not have any more.
fn removed_settings(observed: &Observed, actual: &ObservedTopic) -> impl Iterator<Item = String> {
    let spec = observed.topic.spec.config.as_ref();
    let is_in_spec = move |key: &String| spec.is_some_and(|config| config.0.contains_key(key));
    let managed = managed_settings(&observed.topic, observed.owner.as_ref());
    managed.into_iter().filter(move |key| !is_in_spec(key) && actual.config.contains_key(key))
}

/// Plans the deletion of a Topic that has [`FINALIZER`]. The operator deletes the Kafka topic after the object ([`Owner::orphan_step`]).
fn delete(observed: &Observed) -> Plan {
    let has_other_owner = observed.older.is_some() || observed.younger.is_some();
    let is_deleted = on_delete(&observed.topic, is_adopted(observed)) == OnDelete::Delete && !has_other_owner;
    let step = match has_finalizer(&observed.topic) {
        false => None,
        true if is_deleted && observed.cluster != ClusterState::Absent && !is_owner(observed) => {
            Some(Step::Own)
        }
        true => Some(Step::RemoveFinalizer),
    };
    Plan { step, status: None, in_progress: false }
}

/// Returns `spec.onDelete`. The default is Delete for topics that the object has created and Retain for adopted ones.
fn on_delete(topic: &Topic, adopted: bool) -> OnDelete {
    if kafka_name(topic) == SCHEMAS {
        return OnDelete::Retain;
    }
    topic.spec.on_delete.unwrap_or(if adopted { OnDelete::Retain } else { OnDelete::Delete })
}

/// Returns true if the deletion of this object keeps its Kafka topic.
#[must_use]
pub fn is_retained(topic: &Topic) -> bool {
    is_retained_as(topic, adopted_condition(topic) == Some(true))
}

fn is_retained_as(topic: &Topic, adopted: bool) -> bool {
    on_delete(topic, adopted) == OnDelete::Retain
        || is_reserved(&kafka_name(topic))
        || annotation::unreadable(topic).is_some()
}

fn is_reserved(name: &str) -> bool {
    is_internal(name) || name == "__cluster_metadata"
}

#[must_use]
pub fn has_finalizer(topic: &Topic) -> bool {
    topic.metadata.finalizers.as_ref().is_some_and(|all| all.iter().any(|name| name == FINALIZER))
}

fn is_owner(observed: &Observed) -> bool {
    observed.owner.as_ref().is_some_and(|owner| owner.uid == Owner::new(&observed.topic).uid)
}

/// Returns true if the Kafka topic belongs to a deleted Topic object and was not deleted or released yet.
fn is_left_by_other(observed: &Observed) -> bool {
    // A younger Topic object can be the owner if both were created in the same second.
    let is_left =
        |owner: &Owner| owner.deletion.is_some() || owner.kept.is_some() || observed.younger.is_none();
    !is_owner(observed) && observed.owner.as_ref().is_some_and(is_left)
}

/// Returns true if the topic existed before the object. Without the condition `Adopted`, an object that is not the owner has not created a
/// topic.
fn is_adopted(observed: &Observed) -> bool {
    let topic = &observed.topic;
    adopted_condition(topic).unwrap_or_else(|| !is_owner(observed) && !has_finalizer(topic))
}

/// An adopted topic keeps its replicas unless the spec sets a number.
pub(crate) fn desired_replicas(topic: &Topic) -> Option<i32> {
    topic.spec.replicas.or_else(|| (adopted_condition(topic) == Some(false)).then_some(REPLICAS))
}

fn adopted_condition(topic: &Topic) -> Option<bool> {
    let conditions = topic.status.as_ref()?.conditions.as_ref()?;
    conditions
        .iter()
        .find(|condition| condition.type_ == status::ADOPTED)
        .map(|condition| condition.status == "True")
}

/// Returns true if the status has never described the Kafka topic.
fn is_unsettled(topic: &Topic) -> bool {
    topic.status.as_ref().is_none_or(|status| status.topic_id.is_none())
}

/// Returns the names of the settings that the object may have set.
fn managed_settings(topic: &Topic, owner: Option<&Owner>) -> BTreeSet<String> {
    let creator = owner.filter(|owner| is_unsettled(topic) && owner.uid == Owner::new(topic).uid);
    let recorded = topic.status.iter().flat_map(|status| status.config_keys.iter().flatten());
    recorded.chain(creator.into_iter().flat_map(|owner| &owner.config_keys)).cloned().collect()
}

/// Returns the names of the settings whose values in Kafka the plan needs.
#[must_use]
pub fn compared_settings(topic: &Topic, owner: Option<&Owner>) -> BTreeSet<String> {
    let (valid, _) = valid_settings(topic.spec.config.as_ref());
    valid.into_keys().chain(managed_settings(topic, owner)).collect()
}

/// Returns the names of the settings that this object has set: those of the spec that were not always refused, and
/// removed ones whose reset waits.
fn config_keys(observed: &Observed, valid: &ValidatedTopic, actual: &ObservedTopic) -> Option<Vec<String>> {
    let previous = managed_settings(&observed.topic, observed.owner.as_ref());
    let spec = observed.topic.spec.config.iter().flat_map(|config| config.0.keys());
    let set = spec.filter(|key| valid.config.contains_key(*key) || previous.contains(*key)).cloned();
    let keys: BTreeSet<String> = set.chain(removed_settings(observed, actual)).collect();
    (!keys.is_empty()).then(|| Vec::from_iter(keys))
}
