//! Dispatch of requests to their groups, and the responses if there is no such group.

use crate::{
    UnrestoredGroups,
    classic::{self, ClassicGroup, Join},
    consumer,
    coordinator::GroupCoordinator,
    event::{Caller, Context, Effect, Request, Response},
    failure::refusal,
    kind::Kind,
    modern::Commit,
    offsets, sizes, streams,
};
use klamm_protocol::{
    ErrorCode, describe_groups_response::DescribedGroup, join_group_request::JoinGroupRequest,
    leave_group_request::LeaveGroupRequest, leave_group_response::LeaveGroupResponse,
};
use klamm_types::{Now, Str, Uuid};

impl GroupCoordinator {
    pub(crate) fn serve(
        &mut self,
        now: Now,
        caller: Caller,
        context: &Context,
        request: &Request,
        out: &mut Vec<Effect>,
    ) {
        let mut turn = self.turn(now, out);
        if let Some(refusal) = sizes::refuse_if_too_large(&turn, context, request) {
            return turn.answer(caller, refusal);
        }

        self.note_attendance(now, context, request);
        if self.serve_for_other_kind(now, caller, context, request, out) {
            return;
        }
        let api_version = context.api_version;
        match request {
            Request::ConsumerHeartbeat(beat) => self.consumer_heartbeat(now, caller, context, beat, out),
            Request::DescribeConsumer(id) => self.describe_consumer_group(now, caller, id, out),
            Request::StreamsHeartbeat(beat) => self.streams_heartbeat(now, caller, context, beat, out),
            Request::DescribeStreams(id) => self.describe_streams_group(now, caller, id, out),
            Request::Share(id, request) => self.serve_share(now, (caller, context), id, request, out),
            Request::RestoreOffsets(saved) => {
                let groups = UnrestoredGroups(Ok(self.restore_offsets(now, saved, out)));
                self.turn(now, out).answer(caller, Response::RestoreOffsets(groups));
            }
            Request::DropOwnOffsets(topics) => {
                let left = crate::OwnOffsets(self.drop_own_offsets(now, topics, out));
                self.turn(now, out).answer(caller, Response::DropOwnOffsets(left));
            }
            Request::CopyOffsets(source) => {
                self.create(now, &source.group);
                self.with(now, out, &source.group, |group, turn| group.copy_offsets(turn, caller, source));
            }
            Request::Join(request, fresh) => self.join(now, caller, context, (request, *fresh), out),
            Request::Leave(request) => self.leave(now, caller, request, out),
            Request::CommitOffsets(request) => {
                self.commit_offsets(now, caller, Commit { request, api_version, transaction: None }, out);
            }
            Request::CommitInTransaction(request, transaction) => {
                self.commit_offsets(
                    now,
                    caller,
                    Commit { request, api_version, transaction: Some(*transaction) },
                    out,
                );
            }
            Request::Sync(sync) => {
                let served = !sync.group_id.is_empty()
                    && self
                        .with_classic(now, out, &sync.group_id, |group, turn| {
                            group.sync(turn, caller, context, sync)
                        })
                        .is_some();
                if !served {
                    answer_error(caller, context, request, unknown_member_error(&sync.group_id), out);
                }
            }
            Request::Heartbeat(beat) => {
                let result =
                    self.with_classic(now, out, &beat.group_id, |group, turn| group.heartbeat(turn, beat));
                let error = match result {
                    Some(result) => result.err().unwrap_or_default(),
                    None => unknown_member_error(&beat.group_id),
                };
                self.turn(now, out).answer(caller, Response::Heartbeat(error));
            }
            Request::Describe(id) => {
                let group = match self.group(id).map(|group| group.kind.classic()) {
                    Some(Some(classic)) => classic.describe(),
                    other => classic::describe_absent(id, context.api_version, other.is_some()),
                };
                self.turn(now, out).answer(caller, Response::Describe(group));
            }
            Request::List { states, types } => {
                let list = self.groups().filter_map(|group| group.list(states, types)).collect();
                self.turn(now, out).answer(caller, Response::List(Ok(list)));
            }
            Request::Delete(id) => {
                if self.with(now, out, id, |group, turn| group.delete_on_request(turn, caller)).is_none() {
                    answer_error(caller, context, request, ErrorCode::GroupIdNotFound, out);
                }
            }
            Request::FetchOffsets { group, require_stable } => {
                match self.in_flight.last_offset_change(&group.group_id).filter(|_| *require_stable) {
                    Some(last) => self.defer_fetch(now, caller, group.clone(), last),
                    None => self.answer_fetch(now, caller, (group, *require_stable), out),
                }
            }
            Request::DeleteOffsets(delete) => {
                let served = self.with(now, out, &delete.group_id, |group, turn| {
                    group.delete_offsets(turn, caller, delete)
                });
                if served.is_none() {
                    answer_error(caller, context, request, ErrorCode::GroupIdNotFound, out);
                }
            }
        }
    }

    /// Handles a request of the classic protocol, or a deletion, if its group is not a plain classic one. Returns true
    /// if it has done so.
    ///
    /// Classic groups and deletions append their records themselves. These must not overtake those in the journal, so
    /// such a request waits until the journal is settled.
    fn serve_for_other_kind(
        &mut self,
        now: Now,
        caller: Caller,
        context: &Context,
        request: &Request,
        out: &mut Vec<Effect>,
    ) -> bool {
        let (id, join) = match request {
            Request::Join(join, _) => (&join.group_id, Some(join)),
            Request::Sync(sync) => (&sync.group_id, None),
            Request::Heartbeat(beat) => (&beat.group_id, None),
            Request::Leave(leave) => (&leave.group_id, None),
            Request::Delete(id) => (id, None),
            _ => return false,
        };
        if self.group(id).is_none_or(|group| group.kind.classic().is_some() && group.journal.is_settled()) {
            return false;
        }
        let is_open = self.check_open(id).map_err(|refused| refused.code);
        let served = self.with_step(now, out, id, |kind, step| {
            let allowed = join.map_or(Ok(()), |join| classic::check_join(join, &step.turn).and(is_open));
            let is_vacant = kind.is_vacant();
            let response = match (&mut *kind, allowed, join) {
                (_, Err(error), _) => Some(request.error_response(context, error)),
                (Kind::Classic(_), ..) => None,
                (_, _, Some(join)) if is_vacant && join.member_id.is_empty() => {
                    kind.replace(step, Kind::Classic(ClassicGroup::new(step.group.clone(), now)));
                    None
                }
                (_, _, Some(_)) if is_vacant => {
                    Some(request.error_response(context, ErrorCode::UnknownMemberId))
                }
                (Kind::Consumer(group), ..) => group.serve_classic(step, caller, context, request),
                (_, _, join) => {
                    join.map(|_| request.error_response(context, ErrorCode::InconsistentGroupProtocol))
                }
            };
            match response {
                Some(response) => step.answer(caller, response),
                None if step.journal.is_settled() => return false,
                None => step.journal.postpone(&step.turn, caller, context, request),
            }
            true
        });
        served == Some(true)
    }

    fn join(
        &mut self,
        now: Now,
        caller: Caller,
        context: &Context,
        (request, fresh): (&JoinGroupRequest, Uuid),
        out: &mut Vec<Effect>,
    ) {
        let join = Join { caller, context, request, fresh };
        let mut turn = self.turn(now, out);
        if let Err(error) = classic::check_join(request, &turn) {
            return join.answer_error(&mut turn, &request.member_id, error);
        }
        if request.member_id.is_empty() {
            self.create(now, &request.group_id);
        }
        if self.with_classic(now, out, &request.group_id, |group, turn| group.join(turn, &join)).is_none() {
            join.answer_error(&mut self.turn(now, out), &request.member_id, ErrorCode::UnknownMemberId);
        }
    }

    fn leave(&mut self, now: Now, caller: Caller, request: &LeaveGroupRequest, out: &mut Vec<Effect>) {
        let response =
            match self.with_classic(now, out, &request.group_id, |group, turn| group.leave(turn, request)) {
                Some(response) => response,
                None if request.group_id.is_empty() => {
                    LeaveGroupResponse { error_code: ErrorCode::InvalidGroupId.code(), ..Default::default() }
                }
                None => classic::leave_absent(request),
            };
        self.turn(now, out).answer(caller, Response::Leave(response));
    }

    /// An OffsetCommit without a generation creates the group. One with a generation needs an existing group.
    fn commit_offsets(&mut self, now: Now, caller: Caller, commit: Commit<'_>, out: &mut Vec<Effect>) {
        let request = commit.request;
        if request.generation_id_or_member_epoch < 0 {
            self.create(now, &request.group_id);
        }
        if self
            .with(now, out, &request.group_id, |group, turn| group.commit_offsets(turn, caller, commit))
            .is_none()
        {
            let error = if commit.knows_newer_errors() {
                ErrorCode::GroupIdNotFound
            } else {
                ErrorCode::IllegalGeneration
            };
            self.turn(now, out).answer(caller, offsets::commit_error_response(request, error));
        }
    }
}

/// Error for a member of an unknown group. It makes the client join again.
fn unknown_member_error(group: &Str) -> ErrorCode {
    if group.is_empty() { ErrorCode::InvalidGroupId } else { ErrorCode::UnknownMemberId }
}

impl Request {
    /// A deposed coordinator could answer it from old memory without an append: with outdated offsets, or by letting a
    /// member keep partitions that the new coordinator gives to another one.
    #[must_use]
    pub fn needs_confirmed_leadership(&self) -> bool {
        matches!(self, Self::FetchOffsets { .. } | Self::ConsumerHeartbeat(_) | Self::StreamsHeartbeat(_))
    }

    /// The response to a request that fails for a reason outside of its group.
    #[must_use]
    pub fn error_response(&self, context: &Context, error: ErrorCode) -> Response {
        match self {
            Request::Join(request, _) => classic::join_error_response(request, context, error),
            Request::Sync(_) => classic::sync_error_response(error),
            // as in Kafka: old clients do not expect this error, and a member that sends heartbeats during the load is alive
            Request::Heartbeat(_) if error == ErrorCode::CoordinatorLoadInProgress => {
                Response::Heartbeat(ErrorCode::None)
            }
            Request::Heartbeat(_) => Response::Heartbeat(error),
            Request::Leave(_) => {
                Response::Leave(LeaveGroupResponse { error_code: error.code(), ..Default::default() })
            }
            Request::Describe(id) => Response::Describe(DescribedGroup {
                group_id: id.clone(),
                error_code: error.code(),
                ..Default::default()
            }),
            Request::ConsumerHeartbeat(_) => {
                Response::ConsumerHeartbeat(consumer::heartbeat_error(refusal(error)))
            }
            Request::DescribeConsumer(id) => {
                Response::DescribeConsumer(consumer::describe_error(id, refusal(error)))
            }
            Request::StreamsHeartbeat(_) => {
                Response::StreamsHeartbeat(streams::heartbeat_error(refusal(error)))
            }
            Request::DescribeStreams(id) => {
                Response::DescribeStreams(streams::describe_error(id, refusal(error)))
            }
            Request::Share(..) => Response::Share(crate::ShareResponse(Err(refusal(error)))),
            Request::RestoreOffsets(_) => Response::RestoreOffsets(UnrestoredGroups(Err(error))),
            Request::CopyOffsets(_) => Response::CopyOffsets(crate::CopyResponse(Err(error))),
            Request::DropOwnOffsets(_) => Response::DropOwnOffsets(crate::OwnOffsets(Err(error))),
            Request::List { .. } => Response::List(Err(error)),
            Request::Delete(_) => Response::Delete(error),
            Request::CommitOffsets(request) | Request::CommitInTransaction(request, _) => {
                offsets::commit_error_response(request, error)
            }
            Request::FetchOffsets { group, .. } => offsets::fetch_error_response(group, error),
            Request::DeleteOffsets(_) => offsets::delete_error_response(error),
        }
    }
}

pub(crate) fn answer_error(
    caller: Caller,
    context: &Context,
    request: &Request,
    error: ErrorCode,
    out: &mut Vec<Effect>,
) {
    out.push(Effect::Answer { caller, response: request.error_response(context, error) });
}
