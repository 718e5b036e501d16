//! Tries the addresses of a cluster so that a silent one costs little time.

use super::Result;
use crate::ClientError;
use futures::{StreamExt, stream::FuturesUnordered};
use klamm_protocol::ErrorCode;
use klamm_world::{BoxFuture, World};
use std::{io::ErrorKind, time::Duration};

/// An address has this time to itself before the next one is tried too.
pub(super) const HEAD_START: Duration = Duration::from_millis(500);

/// Begins the attempts in their order, the next one after a head start or a failure. Earlier ones go on, so a slow link
/// still has the whole timeout.
pub(super) async fn first_success<T>(
    world: &World,
    attempts: Vec<BoxFuture<'_, Result<T>>>,
    head_start: Duration,
) -> Result<T> {
    let mut waiting = attempts.into_iter();
    let mut running = FuturesUnordered::new();
    let mut cause = ClientError::Refused {
        what: "connect without a bootstrap address".to_owned(),
        code: ErrorCode::BrokerNotAvailable,
        message: None,
    };

    loop {
        running.extend(waiting.next());
        let next_start = world.clock.now().mono.plus(head_start);
        let Ok(ended) = world.deadline(next_start, running.next()).await else { continue };
        match ended {
            None => return Err(cause),
            Some(Err(error)) if error.is_retriable() => {
                if !is_failed_handshake(&cause) {
                    cause = error;
                }
            }
            // As in Kafka's clients, a refused login is final. Only a broker that is cut off judges it differently.
            Some(outcome) => return outcome,
        }
    }
}

/// Such as a refused certificate. Another broker may have a better one. If none has, this is what the user must mend,
/// and the error of a broker that is down must not hide it.
fn is_failed_handshake(error: &ClientError) -> bool {
    matches!(error, ClientError::Io { error, .. } if error.kind() == ErrorKind::InvalidData)
}
