//! The requests of brokers to the active controller. Each is a pure decision that is executed here. Other nodes respond with
//! `NOT_CONTROLLER`.

use super::{Controller, Decision, NotController, fencing::HeartbeatConnection};
use crate::fencing::HeartbeatState;
use klamm_metadata::{
    Endpoint, FeatureRange, Image, Record,
    decide::{
        Heartbeat, HeartbeatAnswer, IsrChange, Refused, Registration, Rules, allocate_producer_ids,
        alter_partition, apply, assign_directory, heartbeat, register_broker, register_controller,
        registered, step_before_registration,
    },
};
use klamm_protocol::{
    AllocateProducerIdsRequest, AllocateProducerIdsResponse, AlterPartitionRequest, AlterPartitionResponse,
    AssignReplicasToDirsRequest, AssignReplicasToDirsResponse, BrokerHeartbeatRequest,
    BrokerHeartbeatResponse, BrokerRegistrationRequest, BrokerRegistrationResponse,
    ControllerRegistrationRequest, ControllerRegistrationResponse, ErrorCode, alter_partition_request,
    alter_partition_response, assign_replicas_to_dirs_response,
};
use klamm_types::{
    BrokerEpoch, BrokerId, DirectoryId, LeaderEpoch, Offset, PartitionIndex, Str, TopicId, TopicIdPartition,
};
use std::{net::IpAddr, ops::ControlFlow};

impl Controller {
    /// AlterPartition (KIP-497): changes the ISR of a partition for its leader. If this completes a reassignment that removes the leader,
    /// the leader hands over first.
    pub async fn alter_partition(&self, request: AlterPartitionRequest) -> AlterPartitionResponse {
        let decided = self.decide_moves(move |rules| alter(rules, &request).into());
        let decided = decided.await.unwrap_or_else(|not_controller| Err(not_controller.into()));
        decided.unwrap_or_else(|refused| AlterPartitionResponse {
            error_code: refused.code.code(),
            ..Default::default()
        })
    }

    /// AllocateProducerIds (KIP-730): allocates a block of producer ids.
    pub async fn allocate_producer_ids(
        &self,
        request: AllocateProducerIdsRequest,
    ) -> AllocateProducerIdsResponse {
        let decided = self.try_decide(move |image| {
            let (id, epoch) = (BrokerId(request.broker_id), BrokerEpoch(request.broker_epoch));
            let (block, records) = allocate_producer_ids(image, id, epoch)?;
            Ok(Decision { records, answer: block.range() })
        });
        match decided.await {
            Ok((start, len)) => AllocateProducerIdsResponse {
                producer_id_start: start.0,
                producer_id_len: len,
                ..Default::default()
            },
            Err(refused) => {
                AllocateProducerIdsResponse { error_code: refused.code.code(), ..Default::default() }
            }
        }
    }

    /// AssignReplicasToDirs (KIP-858): records the log directories of a broker's replicas.
    pub async fn assign_replicas_to_dirs(
        &self,
        request: AssignReplicasToDirsRequest,
    ) -> AssignReplicasToDirsResponse {
        let context = self.context.clone();
        let decided = self.try_decide(move |image| {
            registered(image, BrokerId(request.broker_id), BrokerEpoch(request.broker_epoch))?;
            let (mut next, mut records) = (image.clone(), Vec::new());
            let mut directories = Vec::with_capacity(request.directories.len());
            for directory in &request.directories {
                let mut topics = Vec::with_capacity(directory.topics.len());
                for topic in &directory.topics {
                    let mut partitions = Vec::with_capacity(topic.partitions.len());
                    for partition in &topic.partitions {
                        let index = partition.partition_index;
                        let id = TopicIdPartition {
                            topic: TopicId(topic.topic_id),
                            partition: PartitionIndex(index),
                        };
                        let (broker, dir) = (BrokerId(request.broker_id), DirectoryId(directory.id));
                        let assigned = assign_directory(context.rules(&next), broker, id, dir);
                        let error = assigned.as_ref().err().map_or(ErrorCode::None, |refused| refused.code);
                        let made: Vec<Record> = assigned.ok().flatten().into_iter().collect();
                        apply(&mut next, &made)?;
                        records.extend(made);
                        partitions.push(assign_replicas_to_dirs_response::PartitionData {
                            partition_index: index,
                            error_code: error.code(),
                        });
                    }
                    topics.push(assign_replicas_to_dirs_response::TopicData {
                        topic_id: topic.topic_id,
                        partitions,
                    });
                }
                directories
                    .push(assign_replicas_to_dirs_response::DirectoryData { id: directory.id, topics });
            }
            Ok(Decision {
                records,
                answer: AssignReplicasToDirsResponse { directories, ..Default::default() },
            })
        });
        decided.await.unwrap_or_else(|refused| AssignReplicasToDirsResponse {
            error_code: refused.code.code(),
            ..Default::default()
        })
    }

    /// ControllerRegistration (KIP-919): records the endpoints and the supported features of a controller.
    pub async fn controller_registration(
        &self,
        request: ControllerRegistrationRequest,
    ) -> ControllerRegistrationResponse {
        let new = Registration {
            id: BrokerId(request.controller_id),
            incarnation: request.incarnation_id,
            endpoints: request
                .listeners
                .iter()
                .map(|one| Endpoint::new(&one.name, &one.host, one.port, one.security_protocol))
                .collect(),
            features: request
                .features
                .iter()
                .map(|one| FeatureRange::new(&one.name, one.min_supported_version, one.max_supported_version))
                .collect(),
            ..Registration::default()
        };
        let decided = self.try_decide(move |image: &Image| {
            Ok(Decision { records: register_controller(image, &new)?, answer: () })
        });
        match decided.await {
            Ok(()) => ControllerRegistrationResponse::default(),
            Err(refused) => ControllerRegistrationResponse {
                error_code: refused.code.code(),
                error_message: Some(Str::from(refused.message)),
                ..Default::default()
            },
        }
    }

    /// BrokerRegistration (KIP-631) of another node.
    pub async fn broker_registration(
        &self,
        request: BrokerRegistrationRequest,
    ) -> BrokerRegistrationResponse {
        let has_session = self.context.broker_sessions.has_session(&registration(&request));
        self.register(request, has_session).await
    }

    /// BrokerRegistration of this node's own broker. A broker with the same id is an earlier process of this node, and dead.
    pub(super) async fn register_this_node(
        &self,
        request: BrokerRegistrationRequest,
    ) -> BrokerRegistrationResponse {
        self.register(request, false).await
    }

    async fn register(
        &self,
        request: BrokerRegistrationRequest,
        has_session: bool,
    ) -> BrokerRegistrationResponse {
        let id = BrokerId(request.broker_id);
        match self.register_in_steps(&request, has_session).await {
            Ok(epoch) => {
                tracing::info!(broker = %id, %epoch, "a broker has registered");
                BrokerRegistrationResponse { broker_epoch: epoch.0, ..Default::default() }
            }
            Err(refused) => {
                tracing::info!(broker = %id, %refused, "the registration of a broker was refused");
                BrokerRegistrationResponse { error_code: refused.code.code(), ..Default::default() }
            }
        }
    }

    /// A repeated request continues after the steps that are committed.
    async fn register_in_steps(
        &self,
        request: &BrokerRegistrationRequest,
        has_session: bool,
    ) -> Result<BrokerEpoch, Refused> {
        let mut former: Option<BrokerEpoch> = None;
        loop {
            let context = self.context.clone();
            let new = registration(request);
            let ours = self.meta.cluster_id.clone();
            let theirs = request.cluster_id.clone();

            let decided = self.try_decide(move |image| {
                if theirs.as_str() != ours {
                    let text = format!("broker {} belongs to cluster {theirs}, not to {ours}", new.id);
                    return Err(Refused::new(ErrorCode::InconsistentClusterId, text));
                }

                // a process that has registered between two steps has a new session
                let current = image.broker(new.id).map(|broker| broker.epoch);
                let has_session = has_session || former.is_some() && former != current;

                let rules = context.rules(image);
                let records = step_before_registration(rules, &new, has_session)?;
                if !records.is_empty() {
                    return Ok(Decision { records, answer: ControlFlow::Continue(current) });
                }

                let (epoch, records) = register_broker(rules, &new, has_session, image.position.end)?;
                Ok(Decision { records, answer: ControlFlow::Break(epoch) })
            });

            match decided.await? {
                ControlFlow::Continue(current) => former = current,
                ControlFlow::Break(epoch) => return Ok(epoch),
            }
        }
    }

    /// BrokerHeartbeat of this node's own broker.
    pub(super) async fn heartbeat_of_this_node(
        &self,
        request: BrokerHeartbeatRequest,
    ) -> BrokerHeartbeatResponse {
        self.broker_heartbeat(request, None).await
    }

    /// BrokerHeartbeat (KIP-631). `from` is the host and the connection of the broker, and `None` for this node's own broker. A heartbeat
    /// that changes nothing is answered from the committed metadata.
    pub async fn broker_heartbeat(
        &self,
        request: BrokerHeartbeatRequest,
        from: Option<(IpAddr, &HeartbeatConnection)>,
    ) -> BrokerHeartbeatResponse {
        let heartbeat = Heartbeat {
            id: BrokerId(request.broker_id),
            epoch: BrokerEpoch(request.broker_epoch),
            applied: Offset(request.current_metadata_offset),
            want_fence: request.want_fence,
            want_shut_down: request.want_shut_down,
            offline: request.offline_log_dirs.iter().copied().map(DirectoryId).collect(),
        };
        match self.answer_heartbeat(&heartbeat, from).await {
            Ok(answer) => BrokerHeartbeatResponse {
                // Kafka's brokers read this only while they are fenced.
                is_caught_up: answer.is_caught_up
                    && (answer.is_fenced || self.context.broker_sessions.knows_its_moves(&heartbeat)),
                is_fenced: answer.is_fenced,
                should_shut_down: answer.should_shut_down,
                ..Default::default()
            },
            Err(refused) => BrokerHeartbeatResponse { error_code: refused.code.code(), ..Default::default() },
        }
    }

    async fn answer_heartbeat(
        &self,
        request: &Heartbeat,
        from: Option<(IpAddr, &HeartbeatConnection)>,
    ) -> Result<HeartbeatAnswer, Refused> {
        if !self.leadership().active {
            return Err(NotController.into());
        }
        let broker_sessions = &self.context.broker_sessions;
        let HeartbeatState { image, handed_over, ref request } = broker_sessions.state_of(request);
        let (answer, records) = heartbeat(self.context.rules(&image), request, handed_over)?;
        broker_sessions.record_heartbeat((request.id, request.epoch), request.applied, from);
        if records.is_empty() {
            // the last step of a controlled shutdown is committed, maybe by an earlier active controller
            if request.want_shut_down && !answer.should_shut_down {
                broker_sessions.start_hand_over(request.id, image.offset());
            }
            // Another node may be the leader without this one knowing. An answer would then extend the broker's session
            // wrongly. A heartbeat with records needs no such check, since only the leader can commit them.
            if !self.is_followed() {
                return Err(NotController.into());
            }
            return Ok(answer);
        }
        let _held = broker_sessions.hold_heartbeat(request.id);
        let (context, owned) = (self.context.clone(), request.clone());
        let decided = self.try_decide(move |image| {
            let (answer, records) = heartbeat(context.rules(image), &owned, handed_over)?;
            Ok(Decision { records, answer })
        });
        decided.await
    }

    /// Like [`Controller::decide`], for a decision that needs more than the image.
    ///
    /// # Errors
    /// [`NotController`].
    pub async fn decide_by_rules<T: Send + 'static>(
        &self,
        decision: impl FnOnce(klamm_metadata::decide::Rules<'_>) -> Decision<T> + Send + 'static,
    ) -> Result<T, NotController> {
        let context = self.context.clone();
        self.decide(move |image| decision(context.rules(image))).await
    }
}

fn registration(request: &BrokerRegistrationRequest) -> Registration {
    Registration {
        id: BrokerId(request.broker_id),
        incarnation: request.incarnation_id,
        endpoints: request
            .listeners
            .iter()
            .map(|one| Endpoint::new(&one.name, &one.host, one.port, one.security_protocol))
            .collect(),
        features: request
            .features
            .iter()
            .map(|one| FeatureRange::new(&one.name, one.min_supported_version, one.max_supported_version))
            .collect(),
        rack: request.rack.as_ref().map(Str::detached),
        directories: request.log_dirs.iter().copied().map(DirectoryId).collect(),
        previous_epoch: BrokerEpoch(request.previous_broker_epoch),
    }
}

fn alter(
    rules: Rules<'_>,
    request: &AlterPartitionRequest,
) -> Result<Decision<AlterPartitionResponse>, Refused> {
    let leader = BrokerId(request.broker_id);
    registered(rules.image, leader, BrokerEpoch(request.broker_epoch))?;
    let (mut next, mut records) = (rules.image.clone(), Vec::new());
    let mut topics = Vec::with_capacity(request.topics.len());
    for topic in &request.topics {
        let mut partitions = Vec::with_capacity(topic.partitions.len());
        for partition in &topic.partitions {
            let new = new_in_sync(TopicId(topic.topic_id), partition);
            let altered = alter_partition(rules.on(&next), leader, &new);
            apply(&mut next, &altered.records)?;
            records.extend(altered.records);
            partitions.push(altered_partition(partition.partition_index, altered.result));
        }
        topics.push(alter_partition_response::TopicData { topic_id: topic.topic_id, partitions });
    }
    Ok(Decision { records, answer: AlterPartitionResponse { topics, ..Default::default() } })
}

fn new_in_sync(topic: TopicId, partition: &alter_partition_request::PartitionData) -> IsrChange {
    // version 2 has only ids, and version 3 also the broker epochs; −1 is an unknown epoch
    let bare = partition.new_isr.iter().map(|id| (BrokerId(*id), None));
    let with_epochs = partition.new_isr_with_epochs.iter().map(|one| {
        (BrokerId(one.broker_id), Some(BrokerEpoch(one.broker_epoch)).filter(|epoch| epoch.0 >= 0))
    });
    IsrChange {
        topic,
        index: PartitionIndex(partition.partition_index),
        leader_epoch: LeaderEpoch(partition.leader_epoch),
        partition_epoch: partition.partition_epoch,
        isr: bare.chain(with_epochs).collect(),
        recovery_state: partition.leader_recovery_state,
    }
}

fn altered_partition(
    partition_index: i32,
    result: Result<klamm_metadata::Partition, Refused>,
) -> alter_partition_response::PartitionData {
    match result {
        Ok(after) => alter_partition_response::PartitionData {
            partition_index,
            leader_id: after.leader.0,
            leader_epoch: after.leader_epoch.0,
            isr: after.isr.iter().map(|id| id.0).collect(),
            leader_recovery_state: after.recovery_state,
            partition_epoch: after.partition_epoch,
            ..Default::default()
        },
        Err(refused) => alter_partition_response::PartitionData {
            partition_index,
            error_code: refused.code.code(),
            ..Default::default()
        },
    }
}
