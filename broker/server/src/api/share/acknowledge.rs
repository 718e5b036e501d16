//! ShareAcknowledge, and the acknowledgements that come with a ShareFetch.

use super::{STORE_MAX, admit_member, error_fields, partition_id, refusal};
use crate::{
    api::call::Call,
    state::{RequiredRole, metadata_view::BrokerAddress},
};
use klamm_protocol::{
    ErrorCode, Refused, ShareAcknowledgeRequest, ShareAcknowledgeResponse,
    share_acknowledge_response::{
        LeaderIdAndEpoch, NodeEndpoint, PartitionData, ShareAcknowledgeTopicResponse,
    },
};
use klamm_security::acl::Operation;
use klamm_share::{Acknowledgement, Revision};
use klamm_share_runtime::{LedShare, Session};
use klamm_types::{BrokerId, LeaderEpoch, TopicIdPartition};
use std::{collections::BTreeMap, sync::Arc};

/// The epochs of the requests that open and close a session.
pub(super) const OPENS: i32 = 0;
pub(super) const CLOSES: i32 = -1;

pub(super) type Outcomes = BTreeMap<TopicIdPartition, Result<(), Refused>>;

pub async fn handle(call: Arc<Call>, request: ShareAcknowledgeRequest) -> ShareAcknowledgeResponse {
    let served = serve(&call, &request).await;
    let (error_code, error_message) = error_fields(&served);
    ShareAcknowledgeResponse { error_code, error_message, ..served.unwrap_or_default() }
}

async fn serve(call: &Call, request: &ShareAcknowledgeRequest) -> Result<ShareAcknowledgeResponse, Refused> {
    let (group, member) = admit_member(call, request.group_id.as_ref(), request.member_id.as_ref())?;
    if request.share_session_epoch == OPENS {
        return Err(Refused::new(
            ErrorCode::InvalidShareSessionEpoch,
            "only ShareFetch opens a share session",
        ));
    }
    let session = continue_session(call, group, member, request.share_session_epoch)?;
    let mut parsed = BTreeMap::new();
    for topic in &request.topics {
        for partition in &topic.partitions {
            let batches = partition.acknowledgement_batches.iter();
            let batches = batches.map(|one| (one.first_offset, one.last_offset, &one.acknowledge_types[..]));
            let id = partition_id(topic.topic_id, partition.partition_index);
            parsed.insert(id, Acknowledgement::parse(batches, request.is_renew_ack));
        }
    }
    let outcomes = acknowledge(call, &session, parsed, request.share_session_epoch).await;
    let mut response =
        ShareAcknowledgeResponse { acquisition_lock_timeout_ms: lock_millis(&session), ..Default::default() };
    let mut leaders = Leaders::default();
    for (id, outcome) in outcomes {
        let (error_code, error_message) = error_fields(&outcome);
        let (leader_id, leader_epoch) = leaders.name(call, id, &outcome);
        let current_leader = LeaderIdAndEpoch { leader_id, leader_epoch };
        let data =
            PartitionData { partition_index: id.partition.0, error_code, error_message, current_leader };
        match response.responses.last_mut() {
            Some(topic) if topic.topic_id == id.topic.0 => topic.partitions.push(data),
            _ => response
                .responses
                .push(ShareAcknowledgeTopicResponse { topic_id: id.topic.0, partitions: vec![data] }),
        }
    }
    let endpoint = |BrokerAddress { id, host, port, rack }| NodeEndpoint { node_id: id.0, host, port, rack };
    response.node_endpoints = leaders.addresses(call).into_iter().map(endpoint).collect();
    Ok(response)
}

pub(super) fn continue_session(
    call: &Call,
    group: &str,
    member: &str,
    epoch: i32,
) -> Result<Arc<Session>, Refused> {
    let session = call.broker.shares.session(group, member)?;
    if epoch != CLOSES {
        session.advance(epoch)?;
    }
    Ok(session)
}

pub(super) fn lock_millis(session: &Session) -> i32 {
    i32::try_from(session.group.rules().lock_duration.as_millis()).unwrap_or(i32::MAX)
}

/// Applies acknowledgements, closes the session if its epoch says so, and waits until they are stored.
pub(super) async fn acknowledge(
    call: &Call,
    session: &Session,
    parsed: BTreeMap<TopicIdPartition, Result<Acknowledgement, Refused>>,
    epoch: i32,
) -> Outcomes {
    let applied: Vec<_> =
        parsed.into_iter().map(|(id, parsed)| (id, apply(call, session, id, parsed))).collect();
    if epoch == CLOSES {
        call.broker.shares.close_session(session);
    }
    let (deadline, mut outcomes) =
        (call.arrived.plus(call.broker.controller.stretch(STORE_MAX)), Outcomes::new());
    for (id, applied) in applied {
        let outcome = match applied {
            Ok(Some((share, revision))) => {
                let stored =
                    call.broker.node.world.deadline(deadline, share.wait_until_stored(revision)).await;
                stored.unwrap_or_else(|_| Err(refusal(ErrorCode::CoordinatorNotAvailable)))
            }
            applied => applied.map(drop),
        };
        outcomes.insert(id, outcome);
    }
    outcomes
}

fn apply(
    call: &Call,
    session: &Session,
    id: TopicIdPartition,
    parsed: Result<Acknowledgement, Refused>,
) -> Result<Option<(Arc<LedShare>, Revision)>, Refused> {
    let local = call.broker.partition_by_id(id.topic.0, id.partition, RequiredRole::Leader);
    if let Err(code @ ErrorCode::UnknownTopicId) = local {
        return Err(refusal(code));
    }
    let parsed = parsed?;
    call.check_topic_id(Operation::Read, id.topic.0).and(local).map_err(refusal)?;
    if parsed.is_empty() {
        return Ok(None);
    }
    let share =
        call.broker.shares.find(session, id).ok_or_else(|| refusal(ErrorCode::UnknownTopicOrPartition))?;
    let revision = share.acknowledge(call.broker.node.now(), &session.member, &parsed)?;
    Ok(Some((share, revision)))
}

/// The leaders that a response names to a client with old metadata (KIP-951).
#[derive(Default)]
pub(super) struct Leaders(Vec<BrokerId>);

impl Leaders {
    /// Returns the id and the epoch of the leader, or Kafka's default if the outcome needs none.
    pub(super) fn name<T>(
        &mut self,
        call: &Call,
        id: TopicIdPartition,
        outcome: &Result<T, Refused>,
    ) -> (i32, i32) {
        let stale = [ErrorCode::NotLeaderOrFollower, ErrorCode::FencedLeaderEpoch];
        if !outcome.as_ref().is_err_and(|refused| stale.contains(&refused.code)) {
            return (0, 0);
        }
        let leader = call.broker.metadata.leader_of(id.topic.0, "", id.partition);
        let (leader, epoch) = leader.unwrap_or((BrokerId::NONE, LeaderEpoch::NONE));
        if !self.0.contains(&leader) {
            self.0.push(leader);
        }
        (leader.0, epoch.0)
    }

    pub(super) fn addresses(&self, call: &Call) -> Vec<BrokerAddress> {
        call.broker
            .metadata
            .broker_addresses_where(&call.peer.listener, |one| !one.fenced && self.0.contains(&one.id))
    }
}
