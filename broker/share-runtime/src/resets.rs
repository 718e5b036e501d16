//! Notices that the offsets of a group were changed or deleted while its share partitions were in memory.
//!
//! Nobody tells the leader of a reset. It needs a group without members, but the session of a consumer that has only
//! unsubscribed keeps the share partitions alive. After a reset, each consumer either adds its partitions to a session,
//! or continues a session that has paused. Both compare the memory with the share coordinator first.

use crate::{Host, Session, ask_until, state::refusal};
use klamm_protocol::ErrorCode;
use klamm_share::Operation;
use klamm_types::TopicIdPartition;
use std::{sync::Arc, time::Duration};

/// A session that has not fetched for this time may have been outside of its group.
const PAUSE: Duration = Duration::from_millis(500);

/// Without an answer in this time the fetch goes on. A reset then fences the next write, which has the same result.
const ANSWER_MAX: Duration = Duration::from_secs(1);

/// Discards the outdated share partitions of a session, so that its fetch loads them again. `added` are the partitions
/// that are new in it.
pub async fn notice_resets(broker: Arc<dyn Host>, session: &Session, added: &[TopicIdPartition]) {
    let now = broker.now();
    let suspects = session.partitions_after_pause(now, PAUSE).unwrap_or_else(|| added.to_vec());
    let shares = suspects.into_iter().filter_map(|id| broker.shares().find(session, id));
    let loaded: Vec<_> = shares.filter_map(|share| Some((share.stored_state()?, share))).collect();
    if loaded.is_empty() {
        return;
    }

    let items = loaded.iter().map(|(_, share)| (share.key.partition, Operation::Summarize)).collect();
    let deadline = now.plus(broker.stretch(ANSWER_MAX));
    let answers = Box::pin(ask_until(Arc::clone(&broker), &session.group.id, items, deadline)).await;

    for (((state_epoch, (generation, start)), share), answer) in loaded.into_iter().zip(answers) {
        let Ok(state) = answer else { continue };

        // A group that was deleted and created again can have the same epoch. But only a write of a later generation
        // moves a start offset back.
        let is_rewound = state.progress.start < start && state.progress.generation <= generation;
        if state.state_epoch != state_epoch || is_rewound {
            broker.shares().discard(&share, refusal(ErrorCode::NotLeaderOrFollower));
        }
    }
}
