//! The memory of requests. A request is read with memory of a budget for which later requests wait in order. So it must
//! return that memory after a time that no client controls: Produce does so when its batches are written, and all other
//! requests when they start. They may wait for minutes, for records, for a group or for earlier responses, and have a
//! budget of their own for that. Nobody waits for this second budget: a request that does not fit is refused.

use super::{
    FORWARDED,
    call::{Call, Scope},
    records::fetch::follower_of,
};
use klamm_net::Reservation;
use klamm_protocol::{ApiKey, RequestFrame};
use klamm_security::acl::Operation;

/// Returns true if the client may be a node, and the API is one of the quorum, of heartbeats or of replication.
pub fn may_be_from_node(call: &Call) -> bool {
    let is_for_nodes = match call.scope {
        Scope::Controller => {
            let is_for_clients =
                matches!(call.key, ApiKey::Envelope | ApiKey::DescribeConfigs | ApiKey::DescribeAcls);
            !is_for_clients && !FORWARDED.contains(&call.key)
        }
        Scope::Broker => {
            matches!(call.key, ApiKey::Fetch | ApiKey::OffsetForLeaderEpoch) && call.may_act_as_follower()
        }
    };
    is_for_nodes && call.may_on_cluster(Operation::ClusterAction)
}

/// Exchanges the memory with which a request was read for the memory that it keeps until its response.
///
/// # Errors
/// The reason to close the connection.
pub fn keep(call: &Call, frame: &RequestFrame, reservation: Reservation) -> Result<Reservation, String> {
    if call.key == ApiKey::Produce {
        return Ok(reservation);
    }
    let is_consumer = || {
        call.scope == Scope::Broker
            && call.key == ApiKey::Fetch
            && !frame.body().is_ok_and(|fetch| follower_of(call, &fetch).is_some())
    };
    match call.broker.budget.reserve_for_waiting(call.frame_bytes) {
        Some(kept) => Ok(kept),
        None if may_be_from_node(call) && !is_consumer() => Ok(Reservation::default()),
        None => Err(format!(
            "{} of {} bytes is refused, because waiting requests use all their memory (klamm.memory.budget.bytes)",
            call.key.name(),
            call.frame_bytes
        )),
    }
}
