//! Planned leader changes without lost records. Before the active controller replaces a live leader, the leader hands over: it appends
//! nothing more, and answers when all in-sync replicas have its whole log. So records with `acks=1` survive too.
//!
//! The request is an EndQuorumEpoch (KIP-595) that names the partition, its leader and the leader epoch. A broker
//! without a controller listener [collects](crate::hand_over_orders) it instead. Those of Apache Kafka are replaced at
//! once, as by Kafka's controller.
//!
//! A leader gets no lease from the first request until it has applied the election. So one that misses the request
//! has no lease when the controller stops waiting.

use super::{BrokerSessions, Controller, Decision, NotController};
use crate::Peers;
use crate::hand_over_orders::Orders;
use crate::mutants;
use futures::{StreamExt, stream::FuturesUnordered};
use klamm_client::ClientError;
use klamm_metadata::{
    Endpoint, Record,
    decide::{LedPartition, Rules, hand_overs, has_replication_bucket},
    sessions::SessionEvent,
};
use klamm_private::HandOverOrder;
use klamm_protocol::{
    EndQuorumEpochRequest, EndQuorumEpochResponse,
    end_quorum_epoch_request::{PartitionData, TopicData},
};
use klamm_replication::transit::TRANSFER_MAX;
use klamm_types::{BrokerId, Str};
use klamm_world::World;
use std::{
    collections::{BTreeMap, BTreeSet},
    pin::pin,
    sync::Arc,
    time::Duration,
};

/// The maximum time for a hand-over on a fast cluster. After it the controller elects the new leaders anyway.
const HAND_OVER_MAX: Duration = Duration::from_secs(1);

/// The interval at which the controller repeats its requests until the election is committed. Each one extends the
/// leader's pause to at least twice [`HAND_OVER_MAX`]: the leader cannot know how long the voters' disks take.
const RENEWAL: Duration = Duration::from_millis(500);

/// The interval at which the controller looks whether a silent successor is back.
const SILENCE_CHECK: Duration = Duration::from_millis(100);

/// What a decision that moves leaders must wait for.
enum Obstacle {
    HandOvers(BTreeMap<BrokerId, Vec<LedPartition>>),
    /// A paused replica stays in the ISR for its session, but lacks the records with `acks=1` of that time.
    SilentSuccessor(BrokerId),
}

type LedPartitions = BTreeMap<BrokerId, BTreeSet<LedPartition>>;

/// Sends hand-over requests to leaders.
pub(super) struct HandOverClient {
    pub world: World,
    pub peers: Peers,
    pub cluster_id: Str,
    pub orders: Orders,
}

/// Withholds the leases of a leader until it is dropped.
struct Move<'a> {
    sessions: &'a BrokerSessions,
    id: BrokerId,
}

impl<'a> Move<'a> {
    fn begin(sessions: &'a BrokerSessions, id: BrokerId) -> Self {
        sessions.apply_event(SessionEvent::MoveBegun { id });
        Self { sessions, id }
    }
}

impl Drop for Move<'_> {
    fn drop(&mut self) {
        self.sessions.apply_event(SessionEvent::MoveEnded { id: self.id });
    }
}

impl Controller {
    #[must_use]
    pub fn hand_over_orders(&self) -> &Orders {
        &self.context.hand_over_client.orders
    }

    /// The maximum time for a hand-over, with the measured delays. A leader cannot cut a follower's download short.
    #[must_use]
    pub fn hand_over_max(&self) -> Duration {
        let limit =
            if mutants::FixedHandOverLimits.active() { HAND_OVER_MAX } else { self.stretch(HAND_OVER_MAX) };
        limit + self.download_max()
    }

    /// The time for which a follower may be busy with the replication bucket.
    fn download_max(&self) -> Duration {
        let has_bucket = has_replication_bucket(&self.context.broker_sessions.image());
        if has_bucket && !mutants::PaceHandOver.active() { TRANSFER_MAX } else { Duration::ZERO }
    }

    /// Makes a decision that may elect new leaders. The current leaders hand over first.
    ///
    /// # Errors
    /// [`NotController`].
    pub async fn decide_moves<T: Send + 'static>(
        &self,
        decision: impl Fn(Rules<'_>) -> Decision<T> + Send + Sync + 'static,
    ) -> Result<T, NotController> {
        let (decision, mut requested) = (Arc::new(decision), LedPartitions::new());
        let mut moves = Vec::new();
        loop {
            let sessions = Arc::clone(&self.context.broker_sessions);
            let (decision, known) = (Arc::clone(&decision), requested.clone());
            // the affected leaders are determined on the newest image, because the committed one may be older
            let decided = self.decide_by_rules(move |rules| {
                let image = rules.image;
                let Decision { records, answer } = decision(rules);
                let affected = hand_overs(image, &records);
                if !affected.is_empty()
                    && !mutants::MoveToSilentReplica.active()
                    && let Some(id) = new_leaders(&records).into_iter().find(|id| sessions.is_silent(*id))
                {
                    return Decision { records: Vec::new(), answer: Err(Obstacle::SilentSuccessor(id)) };
                }

                let is_known = |leader, led| known.get(leader).is_some_and(|known| known.contains(led));
                if affected.iter().all(|(leader, led)| led.iter().all(|led| is_known(leader, led))) {
                    let at = image.offset().plus(records.len() as i64);
                    affected.keys().for_each(|id| sessions.apply_event(SessionEvent::Moved { id: *id, at }));
                    return Decision { records, answer: Ok(answer) };
                }
                Decision { records: Vec::new(), answer: Err(Obstacle::HandOvers(affected)) }
            });
            match self.renew_during(&requested, decided).await? {
                Ok(answer) => return Ok(answer),
                Err(Obstacle::SilentSuccessor(id)) => {
                    // The leaders go on meanwhile, and hand over again. The wait ends with the session at the latest.
                    requested.clear();
                    moves.clear();
                    while self.leadership().active && self.context.broker_sessions.is_silent(id) {
                        self.context.hand_over_client.world.sleep(SILENCE_CHECK).await;
                    }
                }
                Err(Obstacle::HandOvers(affected)) => {
                    for (leader, led) in &affected {
                        moves.push(Move::begin(&self.context.broker_sessions, *leader));
                        requested.entry(*leader).or_default().extend(led.iter().cloned());
                    }
                    self.renew_during(&requested, self.request_hand_overs(affected)).await;
                }
            }
        }
    }

    /// Asks leaders to hand over their partitions. Returns when all have answered, or at the timeout.
    async fn request_hand_overs(&self, partitions: BTreeMap<BrokerId, Vec<LedPartition>>) {
        let requests = partitions.into_iter().map(async |(leader, led)| {
            if !self.request_hand_over(leader, led).await {
                tracing::warn!(%leader, "a leader is replaced without a hand-over");
            }
        });
        futures::future::join_all(requests).await;
    }

    /// Returns false if a leader that runs Klamm has not handed over in time.
    async fn request_hand_over(&self, leader: BrokerId, partitions: Vec<LedPartition>) -> bool {
        let sessions = &self.context.broker_sessions;
        let client = &self.context.hand_over_client;
        let image = sessions.image();
        if image.broker(leader).is_none_or(|one| one.program().is_kafka()) {
            return true;
        }

        let deadline = sessions.now().plus(self.hand_over_max() + sessions.heartbeat_gap(leader));
        let listener = image.controllers().find(|one| one.id == leader).and_then(|one| one.endpoints.first());
        if let Some(endpoint) = listener {
            let request = request(client.cluster_id.clone(), leader, partitions.clone());
            match client.ask(endpoint, &request, self.hand_over_max()).await {
                Ok(response) => return response.error_code == 0,
                // The registration as a controller outlives that role.
                Err(error) => {
                    tracing::debug!(%leader, %error, "the controller listener of a leader does not answer")
                }
            }
        }
        if mutants::SkipHandOverOrders.active() {
            return true;
        }

        let ticket = client.world.random_u64().to_string().into();
        let report = client.orders.post(leader, HandOverOrder { ticket, partitions });
        client.world.deadline(deadline, report).await.is_ok()
    }

    /// Keeps leaders from resuming their partitions until `work` ends. No renewal waits for an earlier one.
    async fn renew_during<T>(&self, partitions: &LedPartitions, work: impl Future<Output = T>) -> T {
        if partitions.is_empty()
            || mutants::SkipHandOverRenewal.active()
            || mutants::FixedHandOverLimits.active()
        {
            return work.await;
        }
        let world = &self.context.hand_over_client.world;
        let (mut work, mut renewals) = (pin!(work), FuturesUnordered::new());
        loop {
            let mut pause = pin!(world.sleep(RENEWAL));
            loop {
                tokio::select! {
                    biased;
                    outcome = &mut work => return outcome,
                    () = &mut pause => break,
                    Some(_) = renewals.next() => {}
                }
            }
            for (leader, led) in partitions {
                renewals.push(self.request_hand_over(*leader, led.iter().cloned().collect()));
            }
        }
    }
}

impl HandOverClient {
    /// A leader that is farther away than the voters takes longer to connect to, and gets that time once more.
    async fn ask(
        &self,
        endpoint: &Endpoint,
        request: &EndQuorumEpochRequest,
        limit: Duration,
    ) -> Result<EndQuorumEpochResponse, ClientError> {
        let began = self.world.clock.now().mono;
        let connecting = self.peers.connect(&endpoint.listener, &endpoint.host, endpoint.port);
        let connection =
            self.world.deadline(began.plus(limit + HAND_OVER_MAX), connecting).await.map_err(|_| {
                let broker = format!("{}:{}", endpoint.host, endpoint.port);
                ClientError::Io { broker, error: std::io::ErrorKind::TimedOut.into() }
            })??;
        connection.with_timeout(limit + self.world.clock.now().mono.since(began)).call(request).await
    }
}

fn new_leaders(records: &[Record]) -> BTreeSet<BrokerId> {
    let leaders = records.iter().filter_map(|record| match record {
        Record::PartitionChange(change) if change.leader >= 0 => Some(BrokerId(change.leader)),
        _ => None,
    });
    leaders.collect()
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
