//! Reads a [`Sample`] of the source. Its order is what makes a barrier safe:
//!
//! 1. the log starts, the offsets of groups, and the ends of connector offsets: all progress;
//! 2. the ongoing transactions, and the topics again at every broker. One broker's metadata can be old. But the leader
//!    of a partition knows that partition and its own epoch, so this finds each place with output of that progress;
//! 3. the ends at these leaders.

use super::{source::SourceError, source_groups};
use crate::state::Broker;
use futures::future::{join, join_all};
use klamm_client::check_error_code;
use klamm_metadata::decide::standby::Role;
use klamm_private::DescribeOrigin;
use klamm_protocol::{
    ListOffsetsRequest, ListTransactionsRequest, MetadataRequest,
    list_offsets_request::{ListOffsetsPartition, ListOffsetsTopic},
};
use klamm_sdk::{Cluster, Metadata};
use klamm_standby::{Listing, Sample, TopicSample};
use klamm_types::{BrokerId, Mono, Offset, Str, TopicId};
use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

const LATEST: i64 = -1;
const EARLIEST: i64 = -2;

const ONGOING: &str = "Ongoing";
const COMMITTING: &str = "PrepareCommit";

/// The leaders of a new topic refuse requests until they have created its logs.
const REFUSALS_MAX: u32 = 3;
const REFUSAL_PAUSE: Duration = Duration::from_millis(200);

/// The leader epoch and the leader of each partition.
type Leaders = BTreeMap<Str, Vec<(i32, Option<BrokerId>)>>;

pub(super) async fn read(
    broker: &Broker,
    client: &Cluster,
    metadata: &Metadata,
    listing: &Listing,
    began: Mono,
    is_strict: bool,
    known_groups: BTreeSet<Str>,
) -> Result<Sample, SourceError> {
    let mut sample = Sample { began, is_strict, ..Sample::default() };
    let mut leaders = Leaders::new();
    for topic in metadata.topics.iter().filter(|topic| listing.topics.contains_key(&topic.name)) {
        let all = topic.partitions.iter().map(|one| (one.leader_epoch, one.leader));
        leaders.insert(topic.name.clone(), all.collect());
        sample.topics.insert(topic.name.clone(), TopicSample { id: topic.id, ..TopicSample::default() });
    }

    let mut ends = BTreeMap::new();
    if Role::is_standby(&broker.metadata.image()) {
        let mut starts = list_offsets(broker, client, &leaders, EARLIEST).await?;
        for (name, topic) in &mut sample.topics {
            topic.starts = starts.remove(name).unwrap_or_default();
        }
        source_groups::read(client, metadata, known_groups, &mut sample).await?;

        let holds = |name: &Str| broker.standby.selection.holds(name);
        let mut held = leaders.clone();
        held.retain(|name, _| holds(name));
        ends = list_offsets(broker, client, &held, LATEST).await?;

        let (undecided, added) =
            join(undecided_producers(client), add_leaders(broker, client, &mut leaders, &mut sample)).await;
        added?;
        sample.undecided = undecided.unwrap_or_default();

        // The ends of connector offsets are progress, so it is too late to read further ones.
        let has_grown = |name: &Str, count: usize| held.get(name).map(Vec::len) != Some(count);
        if let Some((name, _)) = leaders.iter().find(|(name, all)| holds(name) && has_grown(name, all.len()))
        {
            return Err(SourceError::Disagreement(name.clone()));
        }
        leaders.retain(|name, _| !holds(name));
    }

    ends.extend(list_offsets(broker, client, &leaders, LATEST).await?);
    for (name, topic) in &mut sample.topics {
        topic.ends = ends.remove(name).unwrap_or_default();
    }
    sample.ended = broker.node.now();

    if listing.is_standby && !client.call(None, &DescribeOrigin).await?.is_ok_and(|origin| origin.is_standby)
    {
        return Err(SourceError::Disagreement("its role".into()));
    }
    Ok(sample)
}

/// Adds each topic, partition and later leader that any broker knows.
async fn add_leaders(
    broker: &Broker,
    client: &Cluster,
    leaders: &mut Leaders,
    sample: &mut Sample,
) -> Result<(), SourceError> {
    let request = MetadataRequest { topics: None, allow_auto_topic_creation: false, ..Default::default() };

    for (_, response) in client.ask_all(&request).await? {
        for topic in response?.topics.into_iter().filter(|one| !one.is_internal && !one.partitions.is_empty())
        {
            let (name, id) = (topic.name.unwrap_or_default().detached(), TopicId(topic.topic_id));
            if !sample.topics.contains_key(&name) && broker.standby.selection.excludes(&name) {
                continue;
            }

            let new = || TopicSample { id, is_new: true, ..TopicSample::default() };
            if sample.topics.entry(name.clone()).or_insert_with(new).id != id {
                return Err(SourceError::Disagreement(name));
            }

            let known = leaders.entry(name).or_default();
            known.resize(known.len().max(topic.partitions.len()), (-1, None));
            for one in topic.partitions {
                let Some(known) = known.get_mut(one.partition_index as usize) else { continue };
                *known =
                    (*known).max((one.leader_epoch, (one.leader_id >= 0).then_some(BrokerId(one.leader_id))));
            }
        }
    }
    Ok(())
}

/// `None` unless all brokers answer, because a deposed coordinator does not know that a commit has begun. The source
/// leaves out the transactional ids that the standby may not describe.
async fn undecided_producers(client: &Cluster) -> Option<BTreeSet<i64>> {
    let state_filters = vec![ONGOING.into(), COMMITTING.into()];
    let request = ListTransactionsRequest { state_filters, ..Default::default() };

    let (mut ongoing, mut committing) = (BTreeSet::new(), BTreeSet::new());
    for (_, response) in client.ask_all(&request).await.ok()? {
        for one in response.ok().filter(|response| response.error_code == 0)?.transaction_states {
            let producers = if one.transaction_state == ONGOING { &mut ongoing } else { &mut committing };
            producers.insert(one.producer_id);
        }
    }
    Some(&ongoing - &committing)
}

async fn list_offsets(
    broker: &Broker,
    client: &Cluster,
    leaders: &Leaders,
    timestamp: i64,
) -> Result<BTreeMap<Str, Vec<Offset>>, SourceError> {
    for _ in 1..REFUSALS_MAX {
        match ask_leaders(client, leaders, timestamp).await {
            Err(SourceError::Client(error)) if error.code().is_some_and(|code| code.is_retriable()) => {
                broker.node.world.sleep(REFUSAL_PAUSE).await;
            }
            other => return other,
        }
    }
    ask_leaders(client, leaders, timestamp).await
}

async fn ask_leaders(
    client: &Cluster,
    leaders: &Leaders,
    timestamp: i64,
) -> Result<BTreeMap<Str, Vec<Offset>>, SourceError> {
    let mut requests = BTreeMap::<BrokerId, ListOffsetsRequest>::new();
    let mut offsets = BTreeMap::new();
    for (name, partitions) in leaders {
        offsets.insert(name.clone(), vec![Offset::NONE; partitions.len()]);

        for (partition_index, &(current_leader_epoch, leader)) in (0..).zip(partitions) {
            let leader = leader.ok_or_else(|| SourceError::NoLeader(format!("{name}-{partition_index}")))?;
            let request = requests
                .entry(leader)
                .or_insert_with(|| ListOffsetsRequest { replica_id: -1, ..Default::default() });
            let partition = ListOffsetsPartition { partition_index, current_leader_epoch, timestamp };
            match request.topics.last_mut() {
                Some(last) if last.name == *name => last.partitions.push(partition),
                _ => {
                    request.topics.push(ListOffsetsTopic { name: name.clone(), partitions: vec![partition] })
                }
            }
        }
    }

    let mut calls = Vec::new();
    for (leader, request) in &requests {
        calls.push(client.ask_broker(*leader, request));
    }
    for response in join_all(calls).await {
        for topic in response?.topics {
            for one in topic.partitions {
                check_error_code(one.error_code, None, || {
                    format!("the offsets of {}-{}", topic.name, one.partition_index)
                })?;
                let all = offsets.get_mut(&topic.name);
                if let Some(offset) = all.and_then(|all| all.get_mut(one.partition_index as usize)) {
                    *offset = Offset(one.offset);
                }
            }
        }
    }

    match offsets.iter().find(|(_, all)| all.contains(&Offset::NONE)) {
        Some((name, _)) => Err(SourceError::Disagreement(name.clone())),
        None => Ok(offsets),
    }
}
