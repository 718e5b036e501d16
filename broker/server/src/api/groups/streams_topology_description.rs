//! StreamsGroupTopologyDescriptionUpdate (KIP-1331). Kafka keeps descriptions only in a plug-in, and Klamm answers as
//! Kafka does without one. Members send this request only if a heartbeat asks for it, which none of Klamm does.

use super::{protocols, streams_group_heartbeat::PROTOCOL};
use crate::api::call::Call;
use klamm_protocol::{
    ErrorCode, Refused, StreamsGroupTopologyDescriptionUpdateRequest,
    StreamsGroupTopologyDescriptionUpdateResponse,
};
use klamm_security::acl::Operation;
use std::sync::Arc;

/// The status in StreamsGroupDescribe of a group without a description.
pub(super) const NOT_STORED: i8 = 1;

pub async fn handle(
    call: Arc<Call>,
    request: StreamsGroupTopologyDescriptionUpdateRequest,
) -> StreamsGroupTopologyDescriptionUpdateResponse {
    let refused = match protocols::check(&call, PROTOCOL, Operation::Read, &request.group_id) {
        Ok(()) => Refused::new(ErrorCode::UnsupportedVersion, "Klamm stores no topology descriptions"),
        Err(refused) => refused,
    };

    StreamsGroupTopologyDescriptionUpdateResponse {
        error_code: refused.code.code(),
        error_message: Some(refused.message.into()),
        ..Default::default()
    }
}
