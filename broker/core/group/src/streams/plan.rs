//! Fits a topology to the topics of the cluster.
//!
//! 1. All source topics must exist.
//! 2. A repartition topic without a fixed size gets as many partitions as the largest input of its writer. One that
//!    exists keeps its size: any size is correct without a join, and Kafka's choice can differ from ours.
//! 3. Topics that are joined must have equal sizes. Repartition topics without a fixed size follow the others.
//! 4. A subtopology has a task for each partition of its largest input, and its changelogs a partition for each task.
//! 5. Internal topics that exist must have these sizes. The others are created.

use super::topology::{Topology, inputs};
use crate::modern::Cluster;
use klamm_protocol::{
    create_topics_request::{CreatableTopic, CreatableTopicConfig},
    streams_group_heartbeat_response::Status,
    streams_group_topology_value::{CopartitionGroup, Subtopology, TopicInfo},
};
use klamm_types::Str;
use std::collections::{BTreeMap, BTreeSet};

/// What a heartbeat tells a member about its group, with Kafka's numbers.
#[derive(Clone, Copy, Debug)]
pub(super) enum StatusCode {
    StaleTopology = 0,
    MissingSourceTopics = 1,
    IncorrectlyPartitionedTopics = 2,
    MissingInternalTopics = 3,
    ShutdownApplication = 4,
    AssignmentDelayed = 5,
}

impl StatusCode {
    pub(super) fn with(self, detail: impl Into<Str>) -> Status {
        Status { status_code: self as i8, status_detail: detail.into() }
    }
}

#[derive(Debug, Default)]
pub(super) struct Plan {
    /// Number of tasks by subtopology. Empty while there is a problem.
    pub(super) tasks: BTreeMap<Str, i32>,
    pub(super) problem: Option<Status>,
    pub(super) missing: Vec<CreatableTopic>,
}

impl Plan {
    pub(super) fn new(topology: &Topology, cluster: &dyn Cluster) -> Self {
        Self::fit(topology, cluster)
            .unwrap_or_else(|problem| Self { problem: Some(problem), ..Self::default() })
    }

    fn fit(topology: &Topology, cluster: &dyn Cluster) -> Result<Self, Status> {
        let (subtopologies, actual) =
            (&topology.value.subtopologies, |name: &Str| cluster.topic(name).map(|one| one.partitions));
        let absent =
            subtopologies.iter().flat_map(|one| &one.source_topics).filter(|name| actual(name).is_none());
        if let Some(names) = summarize(absent) {
            return Err(StatusCode::MissingSourceTopics.with(format!("Source topics {names} are missing.")));
        }
        let mut wanted = repartition_counts(topology, |name| actual(name).unwrap_or_default());
        let repartitioned = topology.internal_topics(|one| &one.repartition_source_topics);
        for topic in repartitioned.filter(|topic| topic.partitions == 0) {
            wanted.extend(actual(&topic.name).map(|found| (topic.name.clone(), found)));
        }

        let size = |wanted: &BTreeMap<Str, i32>, name: &Str| {
            actual(name).or(wanted.get(name).copied()).unwrap_or_default()
        };
        for one in subtopologies {
            for group in &one.copartition_groups {
                let sizes = copartition(one, group, |name| size(&wanted, name))?;
                wanted.extend(sizes);
            }
        }
        let mut tasks = BTreeMap::new();
        for one in subtopologies {
            let count = inputs(one).map(|name| size(&wanted, name)).max().unwrap_or_default();
            wanted.extend(one.state_changelog_topics.iter().map(|topic| (topic.name.clone(), count)));
            tasks.insert(one.subtopology_id.clone(), count);
        }
        let mut missing = BTreeMap::new();
        for topic in subtopologies
            .iter()
            .flat_map(|one| one.repartition_source_topics.iter().chain(&one.state_changelog_topics))
        {
            let (name, needed) = (&topic.name, wanted.get(&topic.name).copied().unwrap_or_default());
            match actual(name) {
                None => _ = missing.insert(name, creatable(topic, needed)),
                Some(found) if found == needed => {}
                Some(found) => {
                    return Err(misfit(format!(
                        "The topic {name} has {found} partitions, but needs {needed}."
                    )));
                }
            }
        }
        let Some(names) = summarize(missing.keys().copied()) else {
            return Ok(Self { tasks, ..Self::default() });
        };
        let problem =
            Some(StatusCode::MissingInternalTopics.with(format!("Internal topics are missing: {names}")));
        Ok(Self { tasks: BTreeMap::new(), problem, missing: missing.into_values().collect() })
    }
}

/// Step 2. A subtopology is visited once the size of one of its inputs is known, so a loop in the topology is no problem.
pub(super) fn repartition_counts(topology: &Topology, of_source: impl Fn(&Str) -> i32) -> BTreeMap<Str, i32> {
    let subtopologies = &topology.value.subtopologies;
    let fixed =
        topology.internal_topics(|one| &one.repartition_source_topics).filter(|topic| topic.partitions > 0);
    let mut counts: BTreeMap<Str, i32> = fixed.map(|topic| (topic.name.clone(), topic.partitions)).collect();
    let mut readers: BTreeMap<&Str, Vec<usize>> = BTreeMap::new();
    for (place, one) in subtopologies.iter().enumerate() {
        one.repartition_source_topics
            .iter()
            .for_each(|topic| readers.entry(&topic.name).or_default().push(place));
    }
    let (mut open, mut done): (BTreeSet<usize>, _) = ((0..subtopologies.len()).collect(), BTreeSet::new());
    while let Some(place) = open.pop_first() {
        let one = &subtopologies[place];
        let known = one.repartition_source_topics.iter().filter_map(|topic| counts.get(&topic.name).copied());
        let Some(largest) = known.chain(one.source_topics.iter().map(&of_source)).max() else { continue };
        done.insert(place);
        for sink in &one.repartition_sink_topics {
            counts.entry(sink.clone()).or_insert(largest);
            open.extend(readers.remove(sink).into_iter().flatten().filter(|reader| !done.contains(reader)));
        }
    }
    counts
}

/// Step 3. Returns the sizes of the repartition topics that follow.
fn copartition(
    one: &Subtopology,
    group: &CopartitionGroup,
    size: impl Fn(&Str) -> i32,
) -> Result<Vec<(Str, i32)>, Status> {
    let sources =
        group.source_topics.iter().filter_map(|at| one.source_topics.get(usize::try_from(*at).ok()?));
    let internal = group
        .repartition_source_topics
        .iter()
        .filter_map(|at| one.repartition_source_topics.get(usize::try_from(*at).ok()?));
    let (fixed, following): (Vec<&TopicInfo>, Vec<&TopicInfo>) =
        internal.partition(|topic| topic.partitions > 0);
    let given: BTreeMap<&str, i32> = sources
        .chain(fixed.iter().map(|topic| &topic.name))
        .map(|name| (name.as_str(), size(name)))
        .collect();
    if given.values().min() != given.values().max() {
        return Err(misfit(format!(
            "Topics that are joined have different numbers of partitions: {given:?}"
        )));
    }
    let common =
        given.values().next().copied().or_else(|| following.iter().map(|topic| size(&topic.name)).max());
    Ok(following.iter().filter_map(|topic| Some((topic.name.clone(), common?))).collect())
}

fn misfit(detail: String) -> Status {
    StatusCode::IncorrectlyPartitionedTopics.with(detail)
}

/// The first names in order. `None` if there are none.
fn summarize<'a>(names: impl Iterator<Item = &'a Str>) -> Option<String> {
    const SHOWN: usize = 3;
    let names: BTreeSet<&str> = names.map(Str::as_str).collect();
    let first = names.iter().take(SHOWN).copied().collect::<Vec<_>>().join(", ");
    match names.len() {
        0 => None,
        1..=SHOWN => Some(first),
        all => Some(format!("{first} and {} more", all - SHOWN)),
    }
}

fn creatable(topic: &TopicInfo, num_partitions: i32) -> CreatableTopic {
    let configs = topic.topic_configs.iter();
    CreatableTopic {
        name: topic.name.clone(),
        num_partitions,
        replication_factor: if topic.replication_factor == 0 { -1 } else { topic.replication_factor },
        assignments: Vec::new(),
        configs: configs
            .map(|one| CreatableTopicConfig { name: one.key.clone(), value: Some(one.value.clone()) })
            .collect(),
    }
}
