//! Closes topics for producers before their deletion, so that their last restore point has each acknowledged record.

use crate::{mutants, state::Broker};
use klamm_broker_controller::{Decision, NotController};
use klamm_metadata::{
    Image,
    decide::{broker_without_undelete, set_closed},
};
use klamm_types::{LeaderEpoch, Str, TopicId};
use std::{collections::BTreeSet, sync::Arc, time::Duration};

/// Opens the topics that still exist when it is dropped: after a refusal, or because the client has left.
pub(crate) struct ClosedTopics {
    broker: Arc<Broker>,
    ids: Vec<TopicId>,
    /// The topics whose acknowledged records are all in a restore point.
    pub backed_up: BTreeSet<TopicId>,
}

impl ClosedTopics {
    /// Waits for the restore point during half of the request's timeout, within fixed limits.
    pub async fn back_up(
        broker: &Arc<Broker>,
        names: &[Str],
        timeout_ms: i32,
    ) -> Result<Self, NotController> {
        let mut closed = Self { broker: Arc::clone(broker), ids: Vec::new(), backed_up: BTreeSet::new() };
        if names.is_empty() || !broker.bucket.has_backup() {
            return Ok(closed);
        }

        let image = broker.metadata.image();
        if broker_without_undelete(&image).is_none() && !mutants::AcknowledgeBeforeDeletion.active() {
            closed.ids = names.iter().filter_map(|name| Some(image.topic(name)?.id)).collect();
            set(broker, closed.ids.clone(), Some(broker.controller.leadership().epoch)).await?;
        }

        let patience = Duration::from_millis(u64::try_from(timeout_ms / 2).unwrap_or(0));
        closed.backed_up = klamm_tiering::back_up_before_deletion(&**broker, names, patience).await;
        Ok(closed)
    }
}

impl Drop for ClosedTopics {
    fn drop(&mut self) {
        let image = self.broker.metadata.image();
        if self.ids.iter().any(|id| image.topic_by_id(*id).is_some()) {
            let broker = Arc::clone(&self.broker);
            let ids = std::mem::take(&mut self.ids);

            // It fails only at the end of this controller's epoch, which opens them too.
            let open = async move { _ = set(&broker, ids, None).await };
            self.broker.node.world.spawn.spawn("open-topics", Box::pin(open));
        }
    }
}

async fn set(broker: &Broker, ids: Vec<TopicId>, epoch: Option<LeaderEpoch>) -> Result<(), NotController> {
    let decide = move |image: &Image| {
        let topics = ids.iter().filter_map(|id| image.topic_by_id(*id));
        Decision { records: topics.map(|topic| set_closed(topic, epoch)).collect(), answer: () }
    };
    broker.controller.decide(decide).await
}
