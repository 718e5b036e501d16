//! Commits the offsets that the active controller has released, at the coordinators of this broker. In a rejoin
//! these first drop their own.

use crate::{group::Groups, state::Broker};
use futures::future::join_all;
use klamm_group::{
    Context, CopyResponse, OwnOffsets, Request, ShareRequest, ShareResponse, SourceOffset, SourceOffsets,
};
use klamm_metadata::{
    Image,
    decide::{
        CONSUMER_OFFSETS,
        standby::{Mirror, Rejoin, RejoinStep, Stage},
    },
};
use klamm_protocol::{ErrorCode, Refused};
use klamm_settings::SHARE_VERSION;
use klamm_share::Operation;
use klamm_share_runtime::ask_until;
use klamm_standby::{GroupOffsets, GroupOutcome, Position, mutants};
use klamm_types::{LeaderEpoch, Mono, Offset, PartitionIndex, Str, TopicId, TopicIdPartition, Uuid};
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

/// A group that needs longer is tried again after the next report.
const COMMIT_MAX: Duration = Duration::from_secs(5);

/// A share group is forgotten when it has got no offsets for this long.
const FORGET_AFTER: Duration = Duration::from_secs(86_400);

/// With the name of each topic.
type Positions = BTreeMap<TopicIdPartition, (Str, Position)>;

/// What a coordinator has copied for a share group. Other groups store this with their offsets.
struct StartOffsets {
    epoch: LeaderEpoch,
    positions: Positions,
    seen: Mono,
}

#[derive(Default)]
pub(super) struct GroupCopier {
    copied: BTreeMap<String, StartOffsets>,
}

impl GroupCopier {
    /// Returns the groups that are done.
    pub(super) async fn commit(
        &mut self,
        broker: &Arc<Broker>,
        groups: BTreeMap<String, GroupOffsets>,
    ) -> BTreeMap<String, GroupOutcome> {
        if broker.metadata.image().topic(CONSUMER_OFFSETS).is_none() {
            // The next release tries again.
            let _ = broker.own_topics.create_internal(Arc::clone(broker), CONSUMER_OFFSETS).await;
        }

        let now = broker.node.now();
        self.copied.retain(|_, copied| now.since(copied.seen) < FORGET_AFTER);

        let mut commits = Vec::new();
        for (group, offsets) in &groups {
            let commit = copy_group(broker, group, offsets, self.copied.get(group));
            commits.push(broker.node.world.deadline(now.plus(COMMIT_MAX), commit));
        }
        let results = join_all(commits).await;

        let mut outcomes = BTreeMap::new();
        for (group, result) in groups.into_keys().zip(results) {
            let outcome = match result {
                Ok(Ok((outcome, copied))) => {
                    self.copied.extend(copied.map(|copied| (group.clone(), copied)));
                    outcome
                }
                Ok(Err(refused)) if !refused.code.is_retriable() => GroupOutcome::Refused(refused.message),
                _ => continue,
            };
            outcomes.insert(group, outcome);
        }
        outcomes
    }

    /// Returns the rejoin that asks for it, and the coordinators that are done, with their epochs.
    pub(super) async fn drop_own_offsets(
        &mut self,
        broker: &Arc<Broker>,
    ) -> Option<(u64, BTreeMap<i32, i32>)> {
        let image = broker.metadata.image();
        let rejoin = Rejoin::last(&image).filter(|rejoin| rejoin.step == RejoinStep::DroppingOffsets)?;
        let copies = Mirror::all(&image)
            .filter(|(_, mirror)| matches!(mirror.stage, Stage::Following | Stage::Rejoining));
        let copies = copies.filter(|_| !mutants::KeepOwnOffsets.active());
        let topics = Arc::new(BTreeSet::from_iter(copies.map(|(topic, _)| topic.name.clone())));
        drop(image);
        self.copied.clear();

        let deadline = broker.node.now().plus(COMMIT_MAX);
        let drops = broker.groups.partitions().into_iter().map(|index| {
            broker.node.world.deadline(deadline, drop_at_coordinator(broker, index, Arc::clone(&topics)))
        });
        Some((rejoin.id, join_all(drops).await.into_iter().flatten().flatten().collect()))
    }
}

async fn drop_at_coordinator(
    broker: &Arc<Broker>,
    index: PartitionIndex,
    topics: Arc<BTreeSet<Str>>,
) -> Option<(i32, i32)> {
    let epoch = broker.groups.coordinators.log(index)?.epoch;
    let OwnOffsets(left) =
        broker.groups.ask_partition(index, Context::default(), Request::DropOwnOffsets(topics)).await;

    // A share group with members cannot lose its state. Only a forced rejoin finds one.
    for shared in left.ok()?.into_iter().filter(|shared| !shared.has_members) {
        let topics = shared.partitions.iter().map(|(topic, _)| *topic).collect();
        Coordinator { broker, index, group: shared.group }.delete_start_offsets(topics).await.ok()?;
    }
    Some((index.0, epoch.0))
}

/// Leaves out promoted topics, whose consumers may have committed here by now.
fn positions_of(image: &Image, offsets: &GroupOffsets) -> Result<Positions, Refused> {
    let mut positions = Positions::new();
    for (id, partitions) in &offsets.topics {
        let Some(topic) = id.parse().ok().and_then(|id| image.topic_by_id(TopicId(id))) else {
            // This broker has not learned of the copy yet, or the controller not of its deletion.
            return Err(Refused::new(ErrorCode::UnknownTopicId, "a topic is unknown"));
        };
        if Mirror::of(image, &topic.name).is_none_or(|mirror| mirror.stage == Stage::Promoted) {
            continue;
        }

        for (index, position) in partitions {
            let id = TopicIdPartition { topic: topic.id, partition: PartitionIndex(*index) };
            positions.insert(id, (topic.name.clone(), position.clone()));
        }
    }
    Ok(positions)
}

/// Also returns the start offsets of a share group that has got them.
async fn copy_group(
    broker: &Arc<Broker>,
    group: &str,
    offsets: &GroupOffsets,
    last: Option<&StartOffsets>,
) -> Result<(GroupOutcome, Option<StartOffsets>), Refused> {
    let image = broker.metadata.image();
    let positions = positions_of(&image, offsets)?;
    let index = Groups::partition_of(&image, group);
    let Some(log) = index.and_then(|index| broker.groups.coordinators.log(index)) else {
        return Err(Refused::new(ErrorCode::NotCoordinator, "the group has another coordinator"));
    };
    drop(image);

    let coordinator = Coordinator { broker, index: log.id.partition, group: group.into() };
    if !offsets.is_share {
        return Ok((coordinator.copy(&positions).await?, None));
    }

    // Another coordinator may have copied later offsets meanwhile.
    let is_copied = last.is_some_and(|last| last.epoch == log.epoch && last.positions == positions);
    if !is_copied && !positions.is_empty() {
        match coordinator.set_start_offsets(&positions).await {
            Err(refused) if refused.code == ErrorCode::NonEmptyGroup => {
                let contested = positions.values().map(|(topic, _)| topic.to_string()).collect();
                return Ok((GroupOutcome::InUse { contested }, None));
            }
            other => other?,
        }
    }
    let copied = StartOffsets { epoch: log.epoch, positions, seen: broker.node.now() };
    Ok((GroupOutcome::Copied, Some(copied)))
}

struct Coordinator<'a> {
    broker: &'a Arc<Broker>,
    index: PartitionIndex,
    group: Str,
}

impl Coordinator<'_> {
    async fn copy(&self, positions: &Positions) -> Result<GroupOutcome, Refused> {
        let offsets = positions.iter().map(|(id, (topic, position))| SourceOffset {
            topic: topic.clone(),
            topic_id: id.topic.0,
            partition: id.partition.0,
            offset: (*position != Position::deleted()).then_some(Offset(position.offset)),
            metadata: position.metadata.as_str().into(),
        });
        let request =
            Request::CopyOffsets(SourceOffsets { group: self.group.clone(), offsets: offsets.collect() });
        let CopyResponse(result) =
            self.broker.groups.ask_partition(self.index, Context::default(), request).await;
        let result = result.map_err(|code| Refused::new(code, code.name()))?;

        Ok(if result.is_in_use {
            GroupOutcome::InUse { contested: result.contested.iter().map(Str::to_string).collect() }
        } else if let Some(topic) = result.moved.first() {
            GroupOutcome::Moved { topic: topic.to_string() }
        } else {
            GroupOutcome::Copied
        })
    }

    async fn ask_share(&self, request: ShareRequest) -> ShareResponse {
        let request = Request::Share(self.group.clone(), request);
        self.broker.groups.ask_partition(self.index, Context::default(), request).await
    }

    /// The steps are those of DeleteShareGroupOffsets.
    async fn delete_start_offsets(&self, topics: BTreeSet<Uuid>) -> Result<(), Refused> {
        let partitions =
            self.ask_share(ShareRequest::BeginDeletion(Some(topics.clone()))).await.0?.partitions;
        let deletion = |(topic, index)| {
            (TopicIdPartition { topic: TopicId(topic), partition: PartitionIndex(index) }, Operation::Delete)
        };

        let deadline = self.broker.node.now().plus(COMMIT_MAX);
        let operations = partitions.into_iter().map(deletion).collect();
        for answer in ask_until(self.broker.clone(), &self.group, operations, deadline).await {
            answer?;
        }
        self.ask_share(ShareRequest::Deleted(topics)).await.0.map(drop)
    }

    /// The steps are those of AlterShareGroupOffsets.
    async fn set_start_offsets(&self, positions: &Positions) -> Result<(), Refused> {
        if self.broker.metadata.image().features.level(SHARE_VERSION) < 1 {
            return Err(Refused::new(ErrorCode::UnsupportedVersion, "share groups need share.version 1"));
        }

        let partitions: Vec<_> = positions.keys().map(|id| (id.topic.0, id.partition.0)).collect();
        let state_epoch =
            self.ask_share(ShareRequest::BeginAlteration(partitions.clone())).await.0?.state_epoch;

        let mut operations = Vec::new();
        for (id, (_, start)) in positions {
            operations.push((*id, Operation::Initialize { state_epoch, start: Offset(start.offset) }));
        }
        let deadline = self.broker.node.now().plus(COMMIT_MAX);
        for answer in ask_until(self.broker.clone(), &self.group, operations, deadline).await {
            answer?;
        }
        self.ask_share(ShareRequest::Initialized { state_epoch, partitions }).await.0.map(drop)
    }
}
