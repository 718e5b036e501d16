//! Creates and changes topics as their resources say. The operator's plan decides the steps.

use crate::{backup::iso, output, topics::restore};
use anyhow::{Context, anyhow, bail};
use k8s_openapi::{apimachinery::pkg::apis::meta::v1::Time, jiff::Timestamp};
use klamm_client::ClientError;
use klamm_operator_api::{Topic, TopicStatus};
use klamm_plan::topic::{
    ClusterState, Observed, ObservedTopic, Owner, Replicas, Restore, Step, kafka_name, plan,
};
use klamm_protocol::ErrorCode;
use klamm_sdk::{Cluster, ConfigResource, ConfigSource, NewTopic, RestoreRequest};
use klamm_types::Str;
use std::collections::BTreeMap;

/// Far more than a topic needs. It only ends a loop in the plan.
const STEPS_MAX: usize = 8;

/// Finds the errors that need no broker.
pub fn check(topic: &Topic) -> anyhow::Result<()> {
    let observed = Observed {
        topic: Topic { status: None, ..topic.clone() },
        now: Time(Timestamp::now()),
        cluster: ClusterState::Available { brokers: 1 },
        owner: None,
        older: None,
        younger: None,
        may_restore: true,
        is_mirrored: false,
        has_sites: false,
        actual: None,
        racks: BTreeMap::new(),
        leaving: [].into(),
        failed: None,
    };
    check_status(&Str::from(kafka_name(topic)), plan(&observed).status)
}

/// Fails for a Topic that its existing topic cannot follow.
pub async fn check_changes(client: &Cluster, topics: &[Topic]) -> anyhow::Result<()> {
    let existing = client.metadata(None).await?.topics;
    let counts: BTreeMap<_, _> =
        existing.iter().map(|topic| (topic.name.as_str(), topic.partitions.len() as i32)).collect();
    for topic in topics.iter().filter(|topic| topic.spec.restore_from.is_none()) {
        let name = kafka_name(topic);
        if let (Some(wanted), Some(&current)) = (topic.spec.partitions, counts.get(name.as_str()))
            && wanted < current
        {
            bail!(
                "topic {name}: spec.partitions is {wanted}, but it has {current} and Kafka cannot remove any"
            );
        }
    }
    Ok(())
}

/// Creates the topic, or changes it to match its resource. Of the settings that the resource lacks, those in
/// `set_before` return to their defaults.
pub async fn reconcile(client: &Cluster, topic: &Topic, set_before: &[String]) -> anyhow::Result<()> {
    let name = Str::from(kafka_name(topic));
    let mut topic = topic.clone();
    topic.status = Some(TopicStatus { config_keys: Some(set_before.to_vec()), ..TopicStatus::default() });
    let mut owner = Some(Owner::new(&topic)); // `klamm up` has created all topics here
    for _ in 0..STEPS_MAX {
        let observed = observe(client, &topic, &owner, &name).await?;
        let plan = plan(&observed);
        let Some(step) = plan.step else { return check_status(&name, plan.status) };
        topic.status = plan.status.or(topic.status);
        if let Some(step) = apply_to_resource(&topic, &mut owner, step) {
            execute(client, &name, step).await.with_context(|| format!("topic {name}"))?;
        }
    }
    bail!("topic {name} still differs from its resource after {STEPS_MAX} steps")
}

/// Applies a step that concerns only the resource, and returns any other step.
fn apply_to_resource(topic: &Topic, owner: &mut Option<Owner>, step: Step) -> Option<Step> {
    match step {
        Step::Own => *owner = Some(Owner::new(topic)),
        Step::Disown => *owner = None,
        Step::RecordSettings => {}
        step => return Some(step),
    }
    None
}

async fn observe(
    client: &Cluster,
    topic: &Topic,
    owner: &Option<Owner>,
    name: &Str,
) -> anyhow::Result<Observed> {
    let brokers = client.metadata(Some(&[])).await?.brokers;
    let racks: BTreeMap<_, _> =
        brokers.iter().map(|one| (one.id, one.rack.as_ref().map(Str::to_string))).collect();

    let mut actual = match client.find_topic(name).await? {
        None => None,
        Some(found) => Some(observe_topic(client, found, brokers.len()).await?),
    };
    if let Some(actual) = actual.as_mut().filter(|_| topic.spec.restore_from.is_some()) {
        actual.add_restores(name, &client.topic_restores().await?.unwrap_or_default());
        if let Some(restore) = &mut actual.restore {
            restore.waits_for = None; // the step itself waits for the offsets
        }
    }

    Ok(Observed {
        topic: topic.clone(),
        now: Time(Timestamp::now()),
        cluster: ClusterState::Available { brokers: racks.len() as i32 },
        owner: owner.clone(),
        older: None,
        younger: None,
        may_restore: true,
        is_mirrored: false,
        has_sites: false,
        actual,
        racks,
        leaving: [].into(),
        failed: None,
    })
}

async fn observe_topic(
    client: &Cluster,
    topic: klamm_sdk::Topic,
    brokers: usize,
) -> anyhow::Result<ObservedTopic> {
    // A single broker has no reassignments.
    let mut running = if brokers > 1 { client.reassignments().await? } else { BTreeMap::new() };

    let mut partitions = BTreeMap::new();
    for partition in topic.partitions {
        let leaderless = partition.leader.is_none();
        let mut replicas = Replicas { all: partition.replicas, leaderless, ..Replicas::default() };
        if let Some(moving) = running.remove(&(topic.name.clone(), partition.index)) {
            replicas.all = moving.replicas;
            replicas.adding.extend(moving.adding);
            replicas.removing.extend(moving.removing);
        }
        partitions.insert(partition.index, replicas);
    }

    let entries = client.configs(&ConfigResource::Topic(topic.name)).await?;
    let own = entries.into_iter().filter(|entry| entry.source == ConfigSource::Topic);
    let config = own.filter_map(|entry| Some((entry.name.to_string(), entry.value?.to_string()))).collect();

    Ok(ObservedTopic { id: topic.id.to_string(), partitions, config, ..ObservedTopic::default() })
}

async fn execute(client: &Cluster, name: &Str, step: Step) -> anyhow::Result<()> {
    match step {
        Step::Create { partitions, replicas, config } => {
            let replicas = i16::try_from(replicas)?;
            match client.create_topic(&NewTopic { name: name.clone(), partitions, replicas, config }).await {
                // the observed broker did not know the topic yet: the next step compares it with the resource
                Err(ClientError::Refused { code: ErrorCode::TopicAlreadyExists, .. }) => {}
                created => {
                    created?;
                    let partitions = output::counted(partitions, "partition");
                    output::progress(format_args!("topic {name} created, {partitions}"));
                }
            }
        }
        Step::Restore(Restore { id, time, replaces, accepts_loss, token }) => {
            let topic = name.clone();
            let request =
                RestoreRequest { topic, id, time, replaces, accepts_loss, token, ..Default::default() };
            match client.restore_topic(&request).await {
                // a producer was faster: the next step decides about its topic
                Err(ClientError::Refused { code: ErrorCode::TopicAlreadyExists, .. }) => {}
                outcome => {
                    let outcome = outcome?;
                    restore::finish(client, &request, &outcome).await?;
                    output::progress(format_args!(
                        "topic {name} restored, as it was at {}",
                        iso(outcome.time)
                    ));
                }
            }
        }
        Step::Grow { partitions } => {
            client.grow_topic(name, partitions).await?;
            output::progress(format_args!("topic {name} now has {partitions} partitions"));
        }
        Step::Reassign { targets } => {
            let targets =
                targets.into_iter().map(|(index, target)| ((name.clone(), index), Some(target))).collect();
            client.reassign(&targets).await.with_context(|| format!("topic {name}"))?;
            output::progress(format_args!("moving replicas of topic {name}"));
        }
        Step::Configure { set, reset } => {
            let set = set.into_iter().map(|(key, value)| (key, Some(value)));
            let changes = set.chain(reset.into_iter().map(|key| (key, None))).collect();
            client.alter_configs(&ConfigResource::Topic(name.clone()), &changes).await?;
            output::progress(format_args!("settings of topic {name} changed"));
        }
        Step::Own | Step::Disown | Step::RemoveFinalizer | Step::RecordSettings => {
            bail!("the step {step:?} concerns only the resource");
        }
    }
    Ok(())
}

fn check_status(name: &Str, status: Option<TopicStatus>) -> anyhow::Result<()> {
    let conditions = status.and_then(|status| status.conditions).unwrap_or_default();
    match conditions.into_iter().find(|condition| condition.type_ == "Stalled" && condition.status == "True")
    {
        Some(stalled) => Err(anyhow!("topic {name}: {}", stalled.message)),
        None => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use klamm_types::{BrokerId, PartitionIndex};

    /// The steps in the cluster until the plan has none left.
    fn planned_steps(on_delete: &str, exists: bool) -> Vec<Step> {
        let yaml = format!(
            "{{metadata: {{name: t}}, spec: {{clusterRef: {{name: c}}, partitions: 1, replicas: 1{on_delete}}}}}"
        );
        let topic = serde_saphyr::from_str(&yaml).unwrap();
        let mut owner = Some(Owner::new(&topic));
        let replicas = Replicas { all: vec![BrokerId(0)], ..Replicas::default() };
        let seen =
            ObservedTopic { partitions: [(PartitionIndex(0), replicas)].into(), ..ObservedTopic::default() };
        let mut actual = exists.then(|| seen.clone());
        let mut steps = vec![];
        for _ in 0..STEPS_MAX {
            let observed = Observed {
                topic: topic.clone(),
                now: Time(Timestamp::UNIX_EPOCH),
                cluster: ClusterState::Available { brokers: 1 },
                owner: owner.clone(),
                older: None,
                younger: None,
                may_restore: true,
                is_mirrored: false,
                has_sites: false,
                actual: actual.clone(),
                racks: [(BrokerId(0), None)].into(),
                leaving: [].into(),
                failed: None,
            };
            let plan = plan(&observed);
            let Some(step) = plan.step else {
                check_status(&Str::from_static("t"), plan.status).unwrap();
                return steps;
            };
            if let Some(step) = apply_to_resource(&topic, &mut owner, step) {
                actual = Some(seen.clone());
                steps.push(step);
            }
        }
        panic!("the plan has more than {STEPS_MAX} steps: {steps:?}");
    }

    #[test]
    fn topics_with_any_on_delete_are_created_once() {
        for on_delete in ["", ", onDelete: Delete", ", onDelete: Retain"] {
            let steps = planned_steps(on_delete, false);
            assert!(
                matches!(*steps, [Step::Create { partitions: 1, replicas: 1, .. }]),
                "{on_delete}: {steps:?}"
            );
            assert_eq!(planned_steps(on_delete, true), [], "{on_delete}");
        }
    }
}
