//! The requests about share groups.

use super::{Partition, ShareGroup};
use crate::{
    coordinator::GroupCoordinator,
    event::{Caller, Context, Effect, Response},
    failure::refusal,
    kind::Kind,
    modern::{JOIN, LEAVE, Membership, Step, check_id, nest},
    stats::Phase,
};
use klamm_protocol::{
    ErrorCode, Refused, ShareGroupHeartbeatRequest, ShareGroupHeartbeatResponse,
    share_group_describe_response::{Assignment, DescribedGroup, Member, TopicPartitions},
};
use klamm_types::{Now, Str, Uuid};
use std::collections::BTreeSet;

/// A partition is the id of its topic and its index.
#[derive(Clone, Debug, PartialEq)]
pub enum ShareRequest {
    /// The answer names the partitions to initialize.
    Heartbeat(ShareGroupHeartbeatRequest),
    Describe,
    /// The answer names the partitions that have a state.
    ListPartitions,
    /// Prepares new start offsets for these partitions, which must exist. Creates the group if there is none.
    BeginAlteration(Vec<(Uuid, i32)>),
    /// The same for a restored topic, also in a group with members. The answer names those that still lack a state.
    BeginRestore(Vec<(Uuid, i32)>),
    /// An initialization has ended, with success for these partitions.
    Initialized {
        state_epoch: i32,
        partitions: Vec<(Uuid, i32)>,
    },
    /// Prepares the deletion of the state of these topics, or of all. The answer names their partitions.
    BeginDeletion(Option<BTreeSet<Uuid>>),
    /// The state of these topics is deleted.
    Deleted(BTreeSet<Uuid>),
}

#[derive(Clone, Debug, Default, PartialEq)]
pub struct ShareAnswer {
    pub heartbeat: Option<ShareGroupHeartbeatResponse>,
    pub described: Option<DescribedGroup>,
    /// The epoch with which the partitions are initialized.
    pub state_epoch: i32,
    pub partitions: Vec<(Uuid, i32)>,
    /// Those of the partitions that were added to a topic of the group. It reads them from their first record.
    pub added: BTreeSet<(Uuid, i32)>,
}

#[derive(Clone, Debug, PartialEq)]
pub struct ShareResponse(pub Result<ShareAnswer, Refused>);

/// The partitions of a topic for which a share group has a state.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SharedTopic {
    pub group: Str,
    pub topic: Str,
    pub has_members: bool,
    pub partitions: Vec<(Uuid, i32)>,
}

impl ShareRequest {
    /// Returns true if the request creates its group.
    fn check(&self, group: &Str) -> Result<bool, Refused> {
        let invalid = |message| Err(Refused::new(ErrorCode::InvalidRequest, message));
        match self {
            Self::Heartbeat(request) => {
                check_id("MemberId", &request.member_id)?;
                check_id("GroupId", group)?;
                request.rack_id.as_ref().map_or(Ok(()), |rack| check_id("RackId", rack))?;
                match request.member_epoch {
                    JOIN if request.subscribed_topic_names.as_ref().is_none_or(Vec::is_empty) => {
                        invalid("SubscribedTopicNames must be set in first request.")
                    }
                    epoch if epoch < LEAVE => invalid("MemberEpoch is invalid."),
                    epoch => Ok(epoch == JOIN),
                }
            }
            Self::Describe | Self::BeginAlteration(_) | Self::BeginDeletion(_) if group.is_empty() => {
                Err(refusal(ErrorCode::InvalidGroupId))
            }
            _ => Ok(matches!(self, Self::BeginAlteration(_) | Self::BeginRestore(_))),
        }
    }
}

impl GroupCoordinator {
    pub(crate) fn serve_share(
        &mut self,
        now: Now,
        (caller, context): (Caller, &Context),
        id: &Str,
        request: &ShareRequest,
        out: &mut Vec<Effect>,
    ) {
        let not_found = |text| Refused::new(ErrorCode::GroupIdNotFound, format!("Group {id} {text}."));
        let refused = match request.check(id).and_then(|creates| self.check_open(id).map(|()| creates)) {
            Ok(creates) => {
                if creates {
                    self.create_as(now, id, || Kind::Share(ShareGroup::default()));
                }
                let served = self.with_step(now, out, id, |kind, step| {
                    let answer = match kind {
                        Kind::Share(group) => group.serve(step, context, request),
                        _ => Err(not_found("is not a share group")),
                    };
                    step.answer(caller, Response::Share(ShareResponse(answer)));
                });
                let None = served else { return };
                not_found("not found")
            }
            Err(refused) => refused,
        };
        self.turn(now, out).answer(caller, Response::Share(ShareResponse(Err(refused))));
    }

    /// The topics of all share groups. There are none before the log is loaded.
    #[must_use]
    pub fn shared_topics(&self) -> Vec<SharedTopic> {
        let mut all = Vec::new();
        for group in self.groups().filter(|_| self.phase == Phase::Active) {
            let Kind::Share(share) = &group.kind else { continue };
            let topics = share.topics.0.iter().filter(|(_, topic)| !topic.initialized.is_empty());
            all.extend(topics.map(|(id, topic)| SharedTopic {
                group: group.id().clone(),
                topic: topic.name.clone(),
                has_members: !share.roster.members.is_empty(),
                partitions: share.topics.initialized(*id).collect(),
            }));
        }
        all
    }
}

impl ShareGroup {
    fn serve(
        &mut self,
        step: &mut Step<'_>,
        context: &Context,
        request: &ShareRequest,
    ) -> Result<ShareAnswer, Refused> {
        let mut answer = ShareAnswer::default();
        match request {
            ShareRequest::Heartbeat(request) => return self.heartbeat(step, context, request),
            ShareRequest::Describe => answer.described = Some(self.describe(step)),
            ShareRequest::ListPartitions => {
                answer.partitions =
                    self.topics.0.keys().flat_map(|id| self.topics.initialized(*id)).collect();
            }
            ShareRequest::BeginAlteration(_) | ShareRequest::BeginDeletion(_)
                if !self.roster.members.is_empty() =>
            {
                return Err(refusal(ErrorCode::NonEmptyGroup));
            }
            ShareRequest::BeginAlteration(partitions) => {
                answer.state_epoch = self.begin_alteration(step, partitions)?
            }
            ShareRequest::BeginRestore(partitions) => {
                let lacks_state = |(id, index): &Partition| {
                    self.topics.0.get(id).is_none_or(|topic| !topic.initialized.contains(index))
                };
                answer.partitions = partitions.iter().copied().filter(lacks_state).collect();
                if !answer.partitions.is_empty() {
                    answer.state_epoch = self.begin_alteration(step, &answer.partitions)?;
                }
            }
            ShareRequest::Initialized { state_epoch, partitions } => {
                self.finish_initialization(step, *state_epoch, partitions);
            }
            ShareRequest::BeginDeletion(topics) => {
                self.forget_deleted_topics(step);
                let until = step.now.mono.plus(step.config.share_retry_interval);
                let selects = |id| topics.as_ref().is_none_or(|topics| topics.contains(&id));
                answer.partitions = self.topics.begin_deletion(step.cluster, selects, until);
                if !answer.partitions.is_empty() {
                    self.write_topics(step);
                }
            }
            ShareRequest::Deleted(topics) => {
                if self.topics.remove(|id, topic| topic.is_deleting && topics.contains(&id)) {
                    self.write_topics(step);
                    self.compared = None;
                }
            }
        }
        Ok(answer)
    }

    /// Returns the state epoch.
    fn begin_alteration(&mut self, step: &mut Step<'_>, partitions: &[Partition]) -> Result<i32, Refused> {
        if partitions.iter().any(|(id, _)| self.topics.is_being_deleted(step.now.mono, *id)) {
            return Err(Refused::new(ErrorCode::CoordinatorNotAvailable, "the offsets are being deleted"));
        }
        self.next_epoch(step);
        self.begin_initialization(step, partitions);
        Ok(self.roster.epoch)
    }

    fn describe(&self, step: &Step<'_>) -> DescribedGroup {
        let named = |(topic_id, partitions)| {
            Some(TopicPartitions {
                topic_id,
                topic_name: step.cluster.topic_by_id(topic_id)?.name,
                partitions,
            })
        };
        let members = self.roster.members.iter().map(|(id, member)| Member {
            member_id: id.clone(),
            rack_id: member.profile.rack.clone(),
            member_epoch: member.progress.epoch,
            client_id: member.profile.client_id.clone(),
            client_host: member.profile.client_host.clone(),
            subscribed_topic_names: member.profile.topics.iter().cloned().collect(),
            assignment: Assignment {
                topic_partitions: nest(member.progress.assigned.keys().copied())
                    .into_iter()
                    .filter_map(named)
                    .collect(),
            },
        });
        DescribedGroup {
            group_id: step.group.clone(),
            group_state: self.summary().state.into(),
            group_epoch: self.roster.epoch,
            assignment_epoch: self.roster.target_epoch,
            assignor_name: "simple".into(),
            members: members.collect(),
            ..Default::default()
        }
    }
}
