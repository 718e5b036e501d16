//! Disconnects the clients of a broker that has lost contact with its cluster (`docs/internals/isolation.md`).
//!
//! An error code would not do: clients then ask the same broker for metadata, and it names itself as the leader.

use super::call::{Call, Scope};
use crate::mutants;
use klamm_client::SOFTWARE_NAME;
use klamm_metadata::isolation::Contact;
use klamm_net::{Answer, PendingAnswer};
use klamm_protocol::{ApiKey, ApiVersionsRequest, ProduceRequest, RequestFrame};
use klamm_types::{Bytes, Chunk, PartitionIndex, TopicId};
use std::{future::ready, sync::atomic::Ordering};

/// Starts a request unless it is refused, and gives it up if the broker becomes isolated while it waits.
pub(super) fn guard(
    call: Call,
    frame: &RequestFrame,
    start: impl FnOnce(Call) -> PendingAnswer,
) -> PendingAnswer {
    let key = call.key;

    // before the check, so that no change in between is missed
    let isolation = call.broker.session.next_isolation(call.peer.address.port());
    if !is_admitted(&call, frame) {
        return Box::pin(ready(disconnect(key)));
    }

    let answer = start(call);
    Box::pin(async move {
        tokio::select! {
            biased;
            answer = answer => answer,
            () = isolation, if !mutants::HoldRequestsWhenIsolated.active() => disconnect(key),
        }
    })
}

/// Returns true if the response to ApiVersions must say that this broker is detached. The connection remembers it.
pub(super) fn warn_client(call: &Call) -> bool {
    let is_warned = call.scope == Scope::Broker
        && call.connection.is_klamm()
        && call.broker.session.contact() != Contact::Connected;
    call.connection.is_warned.store(is_warned, Ordering::Relaxed);

    is_warned
}

/// `Answer::Close` would count a malformed request.
fn disconnect(key: ApiKey) -> Answer {
    // franz-go takes a close before the first byte for a wrong TLS setting, and fails its records. It retries after a
    // truncated response.
    let first_byte = (key == ApiKey::ApiVersions).then(|| Chunk::Bytes(Bytes::from_static(&[0])));

    Answer::SendAndClose(
        Vec::from_iter(first_byte),
        "this broker has lost contact with its cluster".to_owned(),
    )
}

/// This is no access control. A client that gives a false name only gets stale responses.
fn is_admitted(call: &Call, frame: &RequestFrame) -> bool {
    match (call.broker.session.contact(), call.key) {
        (Contact::Connected, _) | (Contact::Detached, ApiKey::Produce | ApiKey::ApiVersions) => true,
        (Contact::Isolated, ApiKey::Produce) => {
            frame.body().is_ok_and(|request| is_unreplicated(call, &request))
        }
        (Contact::Isolated, ApiKey::ApiVersions) => frame
            .body()
            .is_ok_and(|request: ApiVersionsRequest| request.client_software_name == SOFTWARE_NAME),
        // Klamm's client reconnects, gets the warning, and returns only if it finds no better broker.
        _ if call.connection.is_klamm() => {
            call.connection.is_warned.load(Ordering::Relaxed)
                || call.client_id.starts_with("broker-")
                || mutants::KeepUnwarnedClients.active()
        }
        (contact, _) => contact == Contact::Detached,
    }
}

/// Returns true if each partition of the request has its only replica here, so that no other broker can lead it.
fn is_unreplicated(call: &Call, request: &ProduceRequest) -> bool {
    let image = call.broker.metadata.image();

    request.topic_data.iter().all(|data| {
        let topic = if data.topic_id.is_zero() {
            image.topic(&data.name)
        } else {
            image.topic_by_id(TopicId(data.topic_id))
        };

        data.partition_data.iter().all(|data| {
            let partition = topic.and_then(|topic| topic.partition(PartitionIndex(data.index)));
            partition.is_some_and(|partition| partition.replicas[..] == [call.broker.node.id])
        })
    })
}
