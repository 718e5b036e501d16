//! Producer ids, allocated in blocks by the active controller (KIP-730).

use crate::state::{Node, broker_session::BrokerSession};
use klamm_broker_controller::{ChannelError, ControllerChannel};
use klamm_metadata::decide::ProducerIdBlock;
use klamm_protocol::{AllocateProducerIdsRequest, ErrorCode};
use klamm_types::ProducerId;
use std::time::Duration;
use tokio::sync::Mutex;

/// The longest wait for a block. It is shorter than the request timeout of clients.
const ALLOCATE_MAX: Duration = Duration::from_secs(10);

/// The same while no controller answers heartbeats. The client then tries another broker, which may have ids left.
const ALLOCATE_WITHOUT_LEASE_MAX: Duration = Duration::from_millis(500);

/// The rest of the block that was allocated last.
pub struct ProducerIds(Mutex<ProducerIdBlock>);

impl Default for ProducerIds {
    fn default() -> Self {
        Self(Mutex::new(ProducerIdBlock::EMPTY))
    }
}

impl ProducerIds {
    /// Returns an id that no producer of the cluster has had.
    ///
    /// # Errors
    /// The controller's error; `COORDINATOR_LOAD_IN_PROGRESS` if no controller answers, so that clients retry.
    pub async fn next(
        &self,
        node: &Node,
        session: &BrokerSession,
        channel: &ControllerChannel,
    ) -> Result<ProducerId, ErrorCode> {
        let now = node.now();
        let deadline =
            now.plus(if session.has_lease(now) { ALLOCATE_MAX } else { ALLOCATE_WITHOUT_LEASE_MAX });
        let Ok(mut block) = node.world.deadline(deadline, self.0.lock()).await else {
            return Err(ErrorCode::CoordinatorLoadInProgress);
        };
        if let Some(id) = block.take() {
            return Ok(id);
        }
        let request = AllocateProducerIdsRequest {
            broker_id: node.id.0,
            broker_epoch: session.epoch().map_or(-1, |epoch| epoch.0),
        };
        let response = match channel.request(&request, deadline).await {
            Ok(response) => response,
            Err(error @ ChannelError::TimedOut(_)) => {
                tracing::warn!(%error, "producer ids cannot be allocated now");
                return Err(ErrorCode::CoordinatorLoadInProgress);
            }
            Err(error @ ChannelError::Failed(_)) => {
                tracing::error!(%error, "producer ids cannot be allocated");
                return Err(ErrorCode::UnknownServerError);
            }
        };
        match ErrorCode::from_code(response.error_code).unwrap_or(ErrorCode::UnknownServerError) {
            ErrorCode::None => {}
            // the broker is about to register again
            ErrorCode::StaleBrokerEpoch | ErrorCode::BrokerIdNotRegistered => {
                return Err(ErrorCode::CoordinatorLoadInProgress);
            }
            code => return Err(code),
        }
        *block = ProducerIdBlock::new(ProducerId(response.producer_id_start), response.producer_id_len);
        block.take().ok_or(ErrorCode::UnknownServerError)
    }
}
