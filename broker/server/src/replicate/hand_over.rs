//! The hand-over of partitions before another broker leads them.

use crate::{demotion::questions::time_limit, state::Broker};
use klamm_metadata::{Image, decide::LedPartition};
use klamm_partition::Shard;
use klamm_private::{CollectOrders, HandOverOrder};
use klamm_replication::PartitionEpoch;
use klamm_types::{Mono, TopicIdPartition};
use std::{collections::BTreeSet, pin::pin, sync::Arc, time::Duration};

/// The longest wait of a demoted leader for its followers, on a fast cluster.
const DEMOTED_WAIT_MAX: Duration = Duration::from_secs(1);

impl Broker {
    /// Starts a task that executes and reports the order, if there is one, and collects the next ones.
    pub(crate) fn serve_hand_over_order(self: &Arc<Self>, order: Option<HandOverOrder>) {
        let broker = Arc::clone(self);
        let task = async move {
            if let Some(order) = &order
                && !broker.hand_over(&order.partitions).await
            {
                return; // the controller elects at its timeout
            }

            let done = Vec::from_iter(order.map(|order| order.ticket));
            let request = CollectOrders { sender: broker.node.id, done };
            let deadline = broker.node.now().plus(broker.controller.hand_over_max() * 2);

            for order in broker.call_controller(&request, deadline).await.unwrap_or_default() {
                broker.serve_hand_over_order(Some(order));
            }
        };

        self.node.world.spawn.spawn("hand-over order", Box::pin(task));
    }

    /// Hands over partitions that the active controller is about to give to other leaders. Returns true if every
    /// in-sync replica has all records. Partitions that are in a later leader epoch by now are skipped.
    pub(crate) async fn hand_over(self: &Arc<Self>, partitions: &[LedPartition]) -> bool {
        // This broker may not know yet that it leads in the epoch to end. If it did not wait, it would start to lead
        // after the hand-over.
        let is_current = |image: &Image| {
            partitions.iter().all(|(topic, index, epoch)| {
                image.partition(topic, *index).is_some_and(|partition| partition.leader_epoch >= *epoch)
            })
        };
        if !self.metadata.wait_until(self.node.now().plus(self.controller.hand_over_max()), is_current).await
        {
            return false;
        }

        let image = self.metadata.image();
        let led = partitions.iter().filter_map(|(topic, index, epoch)| {
            let topic = image.topic(topic)?;
            let state = topic.partition(*index)?;
            let leads = state.leader == self.node.id && state.leader_epoch == *epoch;
            leads.then_some(TopicIdPartition { topic: topic.id, partition: *index })
        });
        self.drain_for_election(led.collect()).await
    }

    async fn drain_for_election(self: &Arc<Self>, partitions: BTreeSet<TopicIdPartition>) -> bool {
        // the controller waits for the other leaders too, and then commits the election
        let replaced_within = self.controller.hand_over_max() * 2;
        let (partitions, deadline) = (Arc::new(partitions), self.node.now().plus(replaced_within));
        let broker = Arc::clone(self);
        let resume = async move {
            broker.node.world.sleep(replaced_within).await;
            broker.shards.ask_all(Shard::tick).await; // ends the hand-over if no follower's fetch does
        };
        self.node.world.spawn.spawn("hand-over", Box::pin(resume));

        let chosen = Arc::clone(&partitions);
        let mut draining = pin!(self.drain(move |id| chosen.contains(id), deadline));
        let give_up = self.node.now().plus(time_limit(self, DEMOTED_WAIT_MAX));

        // Followers that are cut off never catch up. A closed gate proves that they have all acknowledged records.
        // It is read after the wait, because a rejected withdrawal opens it again.
        match self.node.world.deadline(give_up, &mut draining).await {
            Ok(is_drained) => is_drained,
            Err(_) if partitions.iter().all(|id| self.has_closed_gate(*id)) => false,
            Err(_) => draining.await,
        }
    }

    fn has_closed_gate(&self, id: TopicIdPartition) -> bool {
        let image = self.metadata.image();
        let Some(topic) = image.topic_by_id(id.topic) else { return false };
        let Some(partition) = topic.partition(id.partition) else { return false };
        let Some((placement, _)) = self.shards.dirs().placement(id) else { return false };

        placement.gate.is_closed(PartitionEpoch(partition.partition_epoch))
    }

    /// Hands over the led and replicated partitions that a filter accepts. They append no more records until another broker leads
    /// them, or until `deadline`. Returns true if every in-sync replica has all records by then.
    pub async fn drain(
        &self,
        filter: impl Fn(&TopicIdPartition) -> bool + Clone + Send + 'static,
        deadline: Mono,
    ) -> bool {
        self.transit.hurry(deadline);

        let started = self.shards.all().map(|shard| {
            let filter = filter.clone();
            shard.try_ask(move |shard| shard.drain(filter, deadline))
        });
        let started: Vec<_> =
            futures::future::join_all(started).await.into_iter().flatten().flatten().collect();
        let all = futures::future::try_join_all(started); // a partition that resumes drops its sender
        matches!(self.node.world.deadline(deadline, all).await, Ok(Ok(_)))
    }
}
