//! Limits what one request adds to a group.
//!
//! Kafka refuses a batch above `max.message.bytes` and rolls the group back. A group here is never rolled back, and
//! would repeat such a batch for ever. So the request is measured before any change, and the log takes each batch.
//! Only what a client chooses freely counts. What grows with the partitions or the members of a group does not.

use crate::{
    ShareRequest, ShareResponse, consumer,
    event::{Context, Request, Response},
    in_flight::Turn,
    streams,
};
use klamm_protocol::{ErrorCode, Message, OffsetCommitRequest, Refused};
use klamm_types::Str;

/// The record of each offset repeats the group id. It counts as far as it is longer than this.
const ORDINARY_ID_BYTES: usize = 255;

pub(crate) fn refuse_if_too_large(turn: &Turn<'_>, context: &Context, request: &Request) -> Option<Response> {
    let bytes = match request {
        Request::Join(join, _) => encoded_bytes(join),
        Request::Sync(sync) => sync.assignments.iter().map(|one| one.assignment.len()).max()?,
        Request::ConsumerHeartbeat(beat) => name_bytes(beat.request.subscribed_topic_names.as_ref()?),
        Request::Share(_, ShareRequest::Heartbeat(beat)) => name_bytes(beat.subscribed_topic_names.as_ref()?),
        Request::StreamsHeartbeat(beat) => encoded_bytes(beat),
        Request::CommitOffsets(commit) | Request::CommitInTransaction(commit, _) => {
            commit_bytes(commit, turn.config.offset_metadata_max_size)
        }
        _ => return None,
    };
    let max = turn.cluster.message_bytes_max();
    if bytes <= max {
        return None;
    }

    // Kafka's code for a batch that is too large
    let refused = Refused::new(
        ErrorCode::UnknownServerError,
        format!(
            "the request would store {bytes} bytes, and max.message.bytes of __consumer_offsets is {max}"
        ),
    );
    Some(match request {
        Request::ConsumerHeartbeat(_) => Response::ConsumerHeartbeat(consumer::heartbeat_error(refused)),
        Request::StreamsHeartbeat(_) => Response::StreamsHeartbeat(streams::heartbeat_error(refused)),
        Request::Share(..) => Response::Share(ShareResponse(Err(refused))),
        _ => request.error_response(context, refused.code),
    })
}

/// The newest version has all fields of these requests. One that it cannot encode fits into no record either.
fn encoded_bytes<M: Message>(message: &M) -> usize {
    message.encoded_size(*M::VERSIONS.end()).map_or(usize::MAX, |size| size.total)
}

fn name_bytes(names: &[Str]) -> usize {
    names.iter().map(|name| name.len() + 1).sum()
}

/// Metadata above `metadata_max` does not count, since its partition gets an error of its own.
fn commit_bytes(commit: &OffsetCommitRequest, metadata_max: usize) -> usize {
    let id_bytes = commit.group_id.len().saturating_sub(ORDINARY_ID_BYTES);
    let partitions = commit.topics.iter().flat_map(|topic| &topic.partitions);
    partitions
        .map(|partition| partition.committed_metadata.as_deref().unwrap_or_default())
        .filter(|metadata| metadata.encode_utf16().nth(metadata_max).is_none())
        .map(|metadata| id_bytes + metadata.len())
        .sum()
}
