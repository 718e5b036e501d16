//! The audit events of requests (docs/guides/audit.md).
//!
//! - A change is recorded by the node that the client has asked, which knows the final response whichever version the
//!   active controller runs. A request can be served only if it is [`Audited`].
//! - A denial is recorded by the check in `authorization.rs`, on the node that denies.

mod cluster;
mod groups;
mod topics;

pub(super) use groups::RecentCommits;

use super::call::Call;
use klamm_audit::{Attempt, AuditEvent, AuditResult};
use klamm_evidence::history::{
    audit::{DETAIL_BYTES_MAX, NAME_BYTES_MAX},
    event::shorten,
};
use klamm_private::{Failure, Outcome};
use klamm_protocol::{ErrorCode, Request};
use std::collections::BTreeMap;

pub trait Audited: Request {
    /// What the request would change. It is empty for a routine one.
    fn changes(&self, call: &Call) -> Vec<Change>;

    fn codes(call: &Call, response: &Self::Response, codes: &mut Codes);
}

/// These read, or are the usual work of clients and nodes. Only their denials are recorded.
macro_rules! routine {
    ($($request:ident)*) => {$(
        impl Audited for klamm_protocol::$request {
            fn changes(&self, _: &Call) -> Vec<Change> {
                Vec::new()
            }

            fn codes(_: &Call, _: &Self::Response, _: &mut Codes) {}
        }
    )*};
}

routine! {
    AddOffsetsToTxnRequest AddPartitionsToTxnRequest AllocateProducerIdsRequest AlterPartitionRequest
    ApiVersionsRequest AssignReplicasToDirsRequest BeginQuorumEpochRequest BrokerHeartbeatRequest
    BrokerRegistrationRequest ConsumerGroupDescribeRequest ConsumerGroupHeartbeatRequest ControllerRegistrationRequest
    DeleteShareGroupStateRequest DescribeAclsRequest DescribeClientQuotasRequest DescribeClusterRequest
    DescribeDelegationTokenRequest DescribeGroupsRequest DescribeLogDirsRequest
    DescribeProducersRequest DescribeQuorumRequest DescribeShareGroupOffsetsRequest DescribeTopicPartitionsRequest
    DescribeTransactionsRequest DescribeUserScramCredentialsRequest EndQuorumEpochRequest EndTxnRequest EnvelopeRequest
    FetchRequest FetchSnapshotRequest FindCoordinatorRequest GetTelemetrySubscriptionsRequest HeartbeatRequest
    InitializeShareGroupStateRequest JoinGroupRequest ListConfigResourcesRequest ListGroupsRequest ListOffsetsRequest
    ListPartitionReassignmentsRequest ListTransactionsRequest MetadataRequest OffsetFetchRequest
    OffsetForLeaderEpochRequest PushTelemetryRequest ReadShareGroupStateRequest ReadShareGroupStateSummaryRequest
    ShareAcknowledgeRequest ShareFetchRequest ShareGroupDescribeRequest ShareGroupHeartbeatRequest
    StreamsGroupDescribeRequest StreamsGroupHeartbeatRequest StreamsGroupTopologyDescriptionUpdateRequest
    SyncGroupRequest TxnOffsetCommitRequest UpdateRaftVoterRequest VoteRequest WriteShareGroupStateRequest
}

/// The change of one resource.
pub struct Change {
    /// The name of a private request. It replaces that of the API.
    operation: Option<&'static str>,
    resource: String,
    detail: String,
    /// Finds the codes of this change in the response.
    key: String,
}

impl Change {
    /// The key is the name.
    fn new(kind: &str, name: &str, detail: impl Into<String>) -> Self {
        let resource = format!("{kind}:{}", shorten(name, NAME_BYTES_MAX));
        Self { operation: None, resource, detail: detail.into(), key: name.to_owned() }
    }

    fn with_key(self, key: impl ToString) -> Self {
        Self { key: key.to_string(), ..self }
    }

    fn into_attempt(self, call: &Call) -> Attempt {
        let operation = self.operation.unwrap_or(call.key.name());
        call.broker.audit.attempt(call.audit_event(operation, self.resource, self.detail))
    }
}

/// The error codes of a response.
#[derive(Default)]
pub struct Codes {
    /// An error here concerns all changes.
    whole: i16,
    /// For the changes that the response does not name.
    rest: Tally,
    by_key: BTreeMap<String, Tally>,
    /// The response shows that the request was the usual work of a client.
    is_routine: bool,
}

#[derive(Clone, Copy, Default)]
struct Tally {
    has_success: bool,
    error: Option<i16>,
}

impl Codes {
    fn set_only(&mut self, code: i16) {
        self.whole = code;
        self.rest.has_success = true;
    }

    fn add(&mut self, key: impl ToString, codes: impl IntoIterator<Item = i16>) {
        let tally = self.by_key.entry(key.to_string()).or_default();
        for code in codes {
            match code {
                0 => tally.has_success = true,
                _ => tally.error = Some(code),
            }
        }
    }
}

/// The changes of a request that has no response yet. If it is abandoned, their result is unknown.
pub struct Pending<'a> {
    call: &'a Call,
    changes: Vec<Change>,
}

impl<'a> Pending<'a> {
    pub fn begin<R: Audited>(call: &'a Call, request: &R) -> Self {
        Self { call, changes: request.changes(call) }
    }

    pub fn finish<R: Audited>(mut self, response: &R::Response) {
        if self.changes.is_empty() {
            return;
        }

        let mut codes = Codes::default();
        R::codes(self.call, response, &mut codes);
        if codes.is_routine {
            self.changes.clear();
        }

        for change in self.changes.drain(..) {
            let tally = match codes.whole {
                0 => codes.by_key.get(&change.key).copied().unwrap_or(codes.rest),
                code => Tally { has_success: false, error: Some(code) },
            };
            conclude(change.into_attempt(self.call), tally);
        }
    }
}

impl Drop for Pending<'_> {
    fn drop(&mut self) {
        for change in self.changes.drain(..) {
            change.into_attempt(self.call).finish(AuditResult::Unknown);
        }
    }
}

fn conclude(mut attempt: Attempt, tally: Tally) {
    let code = match tally.error {
        Some(code) => code,
        None if tally.has_success => return attempt.finish(AuditResult::Succeeded),
        // A topic without partitions gets no code, even if it is denied.
        None => {
            attempt.event.add_detail("nothing to do");
            return attempt.finish(AuditResult::Failed);
        }
    };
    let error = ErrorCode::from_code(code).unwrap_or(ErrorCode::UnknownServerError);

    // The message of an error may repeat a secret value.
    attempt.event.add_detail(error.name());
    match error {
        _ if tally.has_success => attempt.finish(AuditResult::Partial),
        // The check has recorded it.
        _ if error.name().ends_with("AUTHORIZATION_FAILED") => attempt.discard(),
        ErrorCode::DelegationTokenOwnerMismatch | ErrorCode::DelegationTokenRequestNotAllowed => {
            attempt.finish(AuditResult::Denied);
        }
        ErrorCode::RequestTimedOut | ErrorCode::UnknownServerError => attempt.finish(AuditResult::Unknown),
        _ => attempt.finish(AuditResult::Failed),
    }
}

/// Joins the items that fit into a detail.
fn list(items: impl Iterator<Item = String>) -> String {
    let mut text = String::new();
    for item in items {
        text += if text.is_empty() { "" } else { ", " };
        text += &item;
        if text.len() > DETAIL_BYTES_MAX {
            break;
        }
    }
    text
}

impl Call {
    pub(super) fn audit_event(&self, operation: &str, resource: String, detail: String) -> AuditEvent {
        AuditEvent {
            server: "broker".to_owned(),
            principal: self.client.principal.to_string(),
            address: self.client.host.to_string(),
            operation: operation.to_owned(),
            resource,
            detail,
            ..AuditEvent::default()
        }
    }
}

/// Records the event of a console, a worker or `klamm`. It gets the sender's principal, so nobody can blame another
/// user. Only the denial of an anonymous caller stays anonymous, and names the sender in its detail.
pub(super) fn accept_report(call: &Call, mut event: AuditEvent) -> Outcome<()> {
    if !["console", "worker", "cli"].contains(&event.server.as_str()) {
        return Err(Failure::Malformed);
    }

    let claimed = std::mem::replace(&mut event.principal, call.client.principal.to_string());
    if event.server == "cli" {
        // It acts for its own user, from the address of this connection.
        event.address = call.client.host.to_string();
    } else if claimed != event.principal {
        if claimed == "User:ANONYMOUS" && event.result == AuditResult::Denied {
            event.add_detail(&format!("reported by {}", call.client.principal));
            event.principal = claimed;
        } else {
            event.add_detail(&format!("on behalf of {claimed}"));
        }
    }
    event.via = Some(call.client.host.to_string());

    call.broker.audit.record(event);
    Ok(())
}
