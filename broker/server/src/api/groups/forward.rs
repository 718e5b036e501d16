//! Passes a request on to the coordinator of its group, for clients that cannot cope with `NOT_COORDINATOR`.

use crate::{group::Groups, state::Broker};
use klamm_metadata::decide::CONSUMER_OFFSETS;
use klamm_protocol::Request;
use std::time::Duration;

pub(super) const FORWARD_MAX: Duration = Duration::from_secs(2);

/// For a coordinator that is loading, or has not heard of its election yet.
pub(super) const ASK_AGAIN_AFTER: Duration = Duration::from_millis(20);

/// Asks with the broker's identity, so the caller checks the client's permissions. The caller also limits the time.
pub(super) async fn to_coordinator<R: Request>(
    broker: &Broker,
    group: &str,
    request: &R,
    version: i16,
) -> Option<R::Response> {
    let image = broker.metadata.image();
    let coordinator = image.partition(CONSUMER_OFFSETS, Groups::partition_of(&image, group)?)?.leader;

    let mut connection = broker.connect_to(coordinator).await.ok()?;
    connection.call_with_max_version(request, version, FORWARD_MAX).await.ok()
}
