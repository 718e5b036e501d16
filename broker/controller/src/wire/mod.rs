//! Conversion between the messages of the Raft state machine and Kafka's requests and responses. The two directions of each message are
//! next to each other. Nothing is decided here.

mod epochs;
mod log;
mod voters;

pub use epochs::{
    begin_response, end_response, parse_begin_epoch, parse_end_epoch, parse_vote, vote_response,
};
pub use log::{fetch_response, parse_fetch, parse_fetch_snapshot, snapshot_response};
pub use voters::{parse_add_voter, parse_remove_voter, parse_update_voter, update_response};

use klamm_client::{ClientError, Connection};
use klamm_metadata::decide::METADATA_TOPIC;
use klamm_protocol::{ErrorCode, VoteRequest};
use klamm_quorum::{Answer, Body, Endpoint, ReplicaKey, Request};
use klamm_types::{BrokerId, DirectoryId, LeaderEpoch, Str, Uuid};

/// The maximum size of the records, or of the snapshot chunk, in one response.
const BYTES_MAX: u32 = 1 << 20;

/// The first version of Vote with pre-votes (KIP-996).
const PRE_VOTES_FROM: i16 = 2;

/// The single partition in a request or response, which must be that of the metadata log.
macro_rules! only {
    ($topics:expr, $name:ident, $index:ident) => {
        match &$topics[..] {
            [topic] if topic.$name == super::METADATA_TOPIC => match &topic.partitions[..] {
                [one] if one.$index == 0 => Ok(one),
                _ => Err(klamm_protocol::ErrorCode::InvalidRequest),
            },
            _ => Err(klamm_protocol::ErrorCode::InvalidRequest),
        }
    };
}
use only;

/// Sends a request to another node through its listener `listener`.
///
/// # Errors
/// [`ClientError`], also if the response is invalid.
pub(super) async fn ask(
    connection: &mut Connection,
    cluster_id: &Str,
    listener: &Str,
    request: &Request,
) -> Result<Answer, ClientError> {
    let cluster = Some(cluster_id.clone());
    let answer = match request {
        Request::Vote { epoch, pre_vote: true, .. }
            if connection.version::<VoteRequest>(i16::MAX)? < PRE_VOTES_FROM =>
        {
            Ok(Answer::granted_pre_vote(*epoch))
        }
        Request::Vote { .. } => {
            let vote = epochs::vote_request(cluster, request);
            epochs::vote_answer(connection.call(&vote).await?, listener)
        }
        Request::BeginEpoch { .. } => {
            epochs::begin_answer(connection.call(&epochs::begin_request(cluster, request)).await?, listener)
        }
        Request::EndEpoch { .. } => {
            epochs::end_answer(connection.call(&epochs::end_request(cluster, request)).await?, listener)
        }
        Request::Fetch { max_wait, log, .. } => {
            let fetch = log::fetch_request(cluster, request);
            let response = connection.call_with_max_version(&fetch, i16::MAX, *max_wait).await?;
            log::fetch_answer(log.end, response, listener)
        }
        Request::FetchSnapshot { .. } => {
            let fetch = log::snapshot_request(cluster, request);
            log::snapshot_answer(connection.call(&fetch).await?, listener)
        }
        Request::UpdateVoter { .. } => {
            voters::update_answer(connection.call(&voters::update_request(cluster, request)).await?, listener)
        }
        // only tools send these requests
        Request::AddVoter { .. } | Request::RemoveVoter { .. } | Request::LogVoters => {
            Err(ErrorCode::InvalidRequest)
        }
    };
    answer.map_err(|code| ClientError::Refused {
        what: format!("{}: a request of the metadata quorum", connection.broker()),
        code,
        message: None,
    })
}

/// Checks the cluster id of a request. A missing one is accepted.
pub fn of_cluster(given: Option<&Str>, ours: &str) -> Result<(), ErrorCode> {
    match given {
        Some(given) if *given != *ours => Err(ErrorCode::InconsistentClusterId),
        _ => Ok(()),
    }
}

fn key(id: i32, directory: Uuid) -> ReplicaKey {
    ReplicaKey { id: BrokerId(id), directory: DirectoryId(directory) }
}

/// The key of the node that a request is for. Older requests do not contain the directory id, or not even the node id.
fn addressed(me: ReplicaKey, id: i32, directory: Uuid) -> ReplicaKey {
    let id = if id < 0 { me.id.0 } else { id };
    if directory.is_zero() { ReplicaKey { id: BrokerId(id), ..me } } else { key(id, directory) }
}

fn code_of(code: i16) -> ErrorCode {
    ErrorCode::from_code(code).unwrap_or(ErrorCode::UnknownServerError)
}

fn leader_of(answer: &Answer) -> i32 {
    answer.leader.map_or(-1, |leader| leader.0)
}

/// The endpoint on a listener. If there is none, the first endpoint.
pub fn endpoint_on<'a>(endpoints: &'a [Endpoint], listener: &str) -> Option<&'a Endpoint> {
    endpoints.iter().find(|one| one.listener.eq_ignore_ascii_case(listener)).or(endpoints.first())
}

/// Creates an answer with the leader that a response names.
fn answer_with_leader(
    code: i16,
    (leader, epoch): (i32, i32),
    listener: &Str,
    nodes: impl IntoIterator<Item = (i32, Str, u16)>,
    body: Body,
) -> Answer {
    let nodes = nodes.into_iter().filter(|(id, ..)| *id == leader);
    Answer {
        error: code_of(code),
        message: None,
        epoch: LeaderEpoch(epoch),
        leader: (leader >= 0).then_some(BrokerId(leader)),
        endpoints: nodes
            .map(|(_, host, port)| Endpoint { listener: listener.clone(), host: host.detached(), port })
            .collect(),
        body,
    }
}

/// Checks the error code of a whole response.
fn check(code: i16) -> Result<(), ErrorCode> {
    match code_of(code) {
        ErrorCode::None => Ok(()),
        code => Err(code),
    }
}
