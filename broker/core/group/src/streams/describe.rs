//! StreamsGroupDescribe, and the partitions at each endpoint for interactive queries.

use super::{StreamsGroup, Task, by_role};
use crate::modern::{Cluster, Step};
use klamm_protocol::{
    Refused,
    streams_group_describe_response::{
        Assignment, DescribedGroup, Endpoint, KeyValue, Member, Subtopology, TaskIds, TopicInfo, Topology,
    },
    streams_group_heartbeat_response::{self as heartbeat, EndpointToPartitions, TopicPartition},
    streams_group_topology_value as record,
};
use klamm_types::Str;
use std::collections::BTreeMap;

impl StreamsGroup {
    pub(super) fn describe(&self, step: &Step<'_>) -> DescribedGroup {
        let members = self.roster.members.iter().map(|(id, member)| Member {
            member_id: id.clone(),
            member_epoch: member.progress.epoch,
            instance_id: member.profile.instance.clone(),
            rack_id: member.profile.rack.clone(),
            client_id: member.profile.client_id.clone(),
            client_host: member.profile.client_host.clone(),
            topology_epoch: member.profile.topology_epoch,
            process_id: member.profile.process.clone(),
            user_endpoint: member.profile.endpoint.clone().map(|(host, port)| Endpoint { host, port }),
            client_tags: member
                .profile
                .tags
                .clone()
                .into_iter()
                .map(|(key, value)| KeyValue { key, value })
                .collect(),
            task_offsets: self.task_offsets.get(id).map(|one| one.positions.clone()).unwrap_or_default(),
            task_end_offsets: self.task_offsets.get(id).map(|one| one.ends.clone()).unwrap_or_default(),
            assignment: assignment(member.progress.assigned.keys()),
            target_assignment: assignment(member.target.iter()),
            ..Default::default()
        });
        let sizes = self.basis.ready_epoch.map(|_| step.cluster);
        let topology = self.topology.as_ref().map(|topology| {
            let mut all: Vec<_> =
                topology.value.subtopologies.iter().map(|one| subtopology(one, sizes)).collect();
            all.sort_by_key(|one| one.subtopology_id.clone());
            Topology { epoch: topology.value.epoch, subtopologies: Some(all) }
        });
        DescribedGroup {
            group_id: step.group.clone(),
            group_state: Str::from_static(self.state()),
            group_epoch: self.roster.epoch,
            assignment_epoch: self.roster.target_epoch,
            topology,
            members: members.collect(),
            assignor_name: Some(Str::from_static("sticky")),
            ..Default::default()
        }
    }

    /// One entry for each member with an endpoint. A task has no partition in an input that is smaller than the others.
    pub(super) fn endpoints(&self, cluster: &dyn Cluster) -> Vec<EndpointToPartitions> {
        let mut inputs: BTreeMap<&Str, Vec<_>> = BTreeMap::new();
        for (topic, subtopology) in self.topology.iter().flat_map(|topology| &topology.readers) {
            inputs.entry(subtopology).or_default().extend(cluster.topic(topic));
        }
        let partitions = |subtopology: Str, indexes: Vec<i32>| -> Vec<TopicPartition> {
            let of_topic = |topic: &crate::TopicInfo| TopicPartition {
                topic: topic.name.clone(),
                partitions: indexes.iter().copied().filter(|index| *index < topic.partitions).collect(),
            };
            inputs.get(&subtopology).into_iter().flatten().map(of_topic).collect()
        };
        let members = self.roster.members.values().filter_map(|member| {
            let (host, port) = member.profile.endpoint.clone()?;
            let [active_partitions, standby_partitions, _] =
                by_role(member.progress.assigned.keys(), partitions).map(|all| all.concat());
            Some(EndpointToPartitions {
                user_endpoint: heartbeat::Endpoint { host, port },
                active_partitions,
                standby_partitions,
            })
        });
        members.collect()
    }
}

fn assignment<'a>(tasks: impl Iterator<Item = &'a Task> + Clone) -> Assignment {
    let [active_tasks, standby_tasks, warmup_tasks] =
        by_role(tasks, |subtopology_id, partitions| TaskIds { subtopology_id, partitions });
    Assignment { active_tasks, standby_tasks, warmup_tasks }
}

/// The internal topics of a group that is ready have their sizes in the cluster.
fn subtopology(one: &record::Subtopology, sizes: Option<&dyn Cluster>) -> Subtopology {
    let names = |names: &[Str]| {
        let mut names = names.to_vec();
        names.sort();
        names
    };
    let topic = |topic: &record::TopicInfo| TopicInfo {
        name: topic.name.clone(),
        partitions: sizes
            .and_then(|cluster| cluster.topic(&topic.name))
            .map_or(topic.partitions, |found| found.partitions),
        replication_factor: topic.replication_factor,
        topic_configs: topic
            .topic_configs
            .iter()
            .map(|one| KeyValue { key: one.key.clone(), value: one.value.clone() })
            .collect(),
    };
    let topics = |topics: &[record::TopicInfo]| {
        let mut topics: Vec<TopicInfo> = topics.iter().map(topic).collect();
        topics.sort_by_key(|one| one.name.clone());
        topics
    };
    Subtopology {
        subtopology_id: one.subtopology_id.clone(),
        source_topics: names(&one.source_topics),
        repartition_sink_topics: names(&one.repartition_sink_topics),
        state_changelog_topics: topics(&one.state_changelog_topics),
        repartition_source_topics: topics(&one.repartition_source_topics),
    }
}

#[must_use]
pub fn refuse(group: &Str, refused: Refused) -> DescribedGroup {
    let (error_code, error_message) = (refused.code.code(), Some(Str::from(refused.message)));
    DescribedGroup { group_id: group.clone(), error_code, error_message, ..Default::default() }
}
