//! OffsetFetch with `require_stable` (KIP-447): the response waits for all commits that arrived before the request. Otherwise the new
//! owner of a partition would start at an offset that its former owner has just replaced, and process records twice. An offset of an open
//! transaction is an error: the client asks again until the transaction has ended.

use super::{fetch, fetch_error_response};
use crate::{
    coordinator::GroupCoordinator,
    event::{AppendId, Caller, Effect, Response},
    failure::client_error,
};
use klamm_protocol::{ErrorCode, offset_fetch_request::OffsetFetchRequestGroup};
use klamm_types::{Mono, Now, Str};

/// The fetches that wait for appends, in the order of their arrival.
#[derive(Debug, Default)]
pub(crate) struct DeferredFetches(Vec<DeferredFetch>);

#[derive(Debug)]
struct DeferredFetch {
    /// The last append that the response must include.
    last: AppendId,
    /// The time at which the request fails.
    deadline: Mono,
    caller: Caller,
    request: OffsetFetchRequestGroup,
}

impl DeferredFetches {
    /// The earliest deadline. All requests have the same timeout, so it is that of the first one.
    pub(crate) fn next_deadline(&self) -> Option<Mono> {
        self.0.first().map(|first| first.deadline)
    }
}

impl GroupCoordinator {
    pub(crate) fn answer_fetch(
        &mut self,
        now: Now,
        caller: Caller,
        (request, require_stable): (&OffsetFetchRequestGroup, bool),
        out: &mut Vec<Effect>,
    ) {
        let group = self.group(&request.group_id);
        let is_open = |topic: &Str, partition| {
            require_stable && group.is_some_and(|group| group.offsets.is_unstable(topic, partition))
        };
        let is_restoring = request
            .topics
            .iter()
            .flatten()
            .any(|topic| self.cluster.is_restoring(&topic.name, &request.group_id));
        let response = match group.map_or(Ok(()), |group| group.kind.check_fetch(request)) {
            _ if is_restoring => fetch_error_response(request, ErrorCode::CoordinatorLoadInProgress),
            // as in Kafka, a kind without offsets counts as an unknown group
            Ok(()) | Err(ErrorCode::GroupIdNotFound) => {
                Response::FetchOffsets(fetch(group, request, is_open))
            }
            Err(error) => fetch_error_response(request, error),
        };
        self.turn(now, out).answer(caller, response);
    }

    /// Answers a fetch after the append `last`, or after `offsets.commit.timeout.ms` with an error.
    pub(crate) fn defer_fetch(
        &mut self,
        now: Now,
        caller: Caller,
        request: OffsetFetchRequestGroup,
        last: AppendId,
    ) {
        let deadline = now.mono.plus(self.config.commit_timeout);
        self.deferred_fetches.0.push(DeferredFetch { last, deadline, caller, request });
    }

    /// Answers the deferred fetches whose appends are complete, and those that have timed out.
    pub(crate) fn answer_deferred_fetches(&mut self, now: Now, out: &mut Vec<Effect>) {
        for deferred in std::mem::take(&mut self.deferred_fetches.0) {
            let DeferredFetch { last, deadline, caller, request } = &deferred;
            if !self.in_flight.changes_offsets_until(&request.group_id, *last) {
                self.answer_fetch(now, *caller, (request, true), out);
            } else if *deadline <= now.mono {
                let response = fetch_error_response(request, client_error(ErrorCode::RequestTimedOut));
                self.turn(now, out).answer(*caller, response);
            } else {
                self.deferred_fetches.0.push(deferred);
            }
        }
    }

    /// Fails all deferred fetches, because another broker may coordinate the groups.
    pub(crate) fn refuse_deferred_fetches(&mut self, now: Now, out: &mut Vec<Effect>) {
        for DeferredFetch { caller, request, .. } in std::mem::take(&mut self.deferred_fetches.0) {
            self.turn(now, out).answer(caller, fetch_error_response(&request, ErrorCode::NotCoordinator));
        }
    }
}
