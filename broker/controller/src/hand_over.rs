//! Planned leader changes without lost records. Before the active controller replaces a live leader, the leader hands over: it appends
//! nothing more, and answers when all in-sync replicas have its whole log. So records with `acks=1` survive too.
//!
//! The request is an EndQuorumEpoch (KIP-595) that names the partition, its leader and the leader epoch. Brokers without a controller
//! listener, such as those of Apache Kafka, do not get it. They are replaced at once, as by Kafka's controller.

use super::{Controller, Decision, NotController};
use crate::Peers;
use klamm_client::ClientError;
use klamm_metadata::{
    Endpoint,
    decide::{LedPartition, Rules, hand_overs},
};
use klamm_protocol::{
    EndQuorumEpochRequest, EndQuorumEpochResponse,
    end_quorum_epoch_request::{PartitionData, TopicData},
};
use klamm_types::{BrokerId, Str};
use klamm_world::World;
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

/// The maximum time for a hand-over. After it the controller elects the new leaders anyway.
pub const HAND_OVER_MAX: Duration = Duration::from_secs(1);

/// Sends hand-over requests to leaders.
pub(super) struct HandOverClient {
    pub world: World,
    pub peers: Peers,
    pub cluster_id: Str,
}

impl Controller {
    /// Makes a decision that may elect new leaders. The current leaders hand over first.
    ///
    /// # Errors
    /// [`NotController`].
    pub async fn decide_moves<T: Send + 'static>(
        &self,
        decision: impl Fn(Rules<'_>) -> Decision<T> + Send + Sync + 'static,
    ) -> Result<T, NotController> {
        let (decision, mut requested) = (Arc::new(decision), BTreeSet::new());
        loop {
            let (decision, known) = (Arc::clone(&decision), requested.clone());
            // the affected leaders are determined on the newest image, because the committed one may be older
            let decided = self.decide_by_rules(move |rules| {
                let image = rules.image;
                let Decision { records, answer } = decision(rules);
                let affected = hand_overs(image, &records);
                if affected.values().flatten().all(|led| known.contains(led)) {
                    return Decision { records, answer: Ok(answer) };
                }
                Decision { records: Vec::new(), answer: Err(affected) }
            });
            match decided.await? {
                Ok(answer) => return Ok(answer),
                Err(affected) => {
                    requested.extend(affected.values().flatten().cloned());
                    self.request_hand_overs(affected).await;
                }
            }
        }
    }

    /// Asks leaders to hand over their partitions. Returns when all have answered, or at the timeout.
    async fn request_hand_overs(&self, partitions: BTreeMap<BrokerId, Vec<LedPartition>>) {
        let image = self.context.broker_sessions.image();
        let HandOverClient { world, peers, cluster_id } = &self.context.hand_over_client;
        let requests = partitions.into_iter().map(async |(leader, led)| {
            let controller = image.controllers().find(|one| one.id == leader);
            let Some(endpoint) = controller.and_then(|one| one.endpoints.first()) else { return };
            match ask(peers, endpoint, &request(cluster_id.clone(), leader, led)).await {
                Ok(EndQuorumEpochResponse { error_code: 0, .. }) => {}
                outcome => {
                    tracing::warn!(%leader, ?outcome, "a leader is replaced without a hand-over")
                }
            }
        });
        let deadline = world.clock.now().mono.plus(HAND_OVER_MAX);
        if world.deadline(deadline, futures::future::join_all(requests)).await.is_err() {
            tracing::warn!("some leaders have not handed over within {HAND_OVER_MAX:?} and are replaced");
        }
    }
}

async fn ask(
    peers: &Peers,
    endpoint: &Endpoint,
    request: &EndQuorumEpochRequest,
) -> Result<EndQuorumEpochResponse, ClientError> {
    let mut connection = peers.connect(&endpoint.listener, &endpoint.host, endpoint.port).await?;
    connection.call(request).await
}

fn request(cluster_id: Str, leader: BrokerId, led: Vec<LedPartition>) -> EndQuorumEpochRequest {
    let topic = |(name, index, epoch): LedPartition| TopicData {
        topic_name: name,
        partitions: vec![PartitionData {
            partition_index: index.0,
            leader_id: leader.0,
            leader_epoch: epoch.0,
            ..Default::default()
        }],
    };
    EndQuorumEpochRequest {
        cluster_id: Some(cluster_id),
        topics: led.into_iter().map(topic).collect(),
        ..Default::default()
    }
}
