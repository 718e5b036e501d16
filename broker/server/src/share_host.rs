//! The access of `broker/share-runtime` to this broker: its logs, its bucket and the other brokers.

use crate::{
    group::confirm_leadership,
    partition_txn::aborted_of,
    state::{Broker, RequiredRole},
};
use klamm_client::ClientError;
use klamm_coordinator_runtime::CoordinatorLog;
use klamm_metadata::{
    Image, Topic,
    decide::{NewTopic, SHARE_GROUP_STATE},
};
use klamm_partition::{AbortedRange, ArchivedRange, LocalPartition, ReadResult, Shards, TimestampAndOffset};
use klamm_protocol::{
    DeleteShareGroupStateRequest, ErrorCode, InitializeShareGroupStateRequest, ProduceRequest,
    ProduceResponse, ReadShareGroupStateRequest, ReadShareGroupStateSummaryRequest, Refused,
    WriteShareGroupStateRequest,
};
use klamm_settings::{Settings, TopicSettings};
use klamm_share::{Operation, StateRequest};
use klamm_share_runtime::{ArchivedBatches, Host, Shares, StateAnswers};
use klamm_types::{BrokerId, Mono, Offset, Str, TopicIdPartition, Wall};
use klamm_world::{BoxFuture, World};
use std::{sync::Arc, time::Duration};

impl Host for Broker {
    fn shares(&self) -> &Shares {
        &self.shares
    }

    fn world(&self) -> &World {
        &self.node.world
    }

    fn id(&self) -> BrokerId {
        self.node.id
    }

    fn settings(&self) -> &Settings {
        &self.node.settings
    }

    fn image(&self) -> Arc<Image> {
        self.metadata.image()
    }

    fn topic_settings(&self, image: &Image, topic: &Topic) -> TopicSettings {
        self.node.topic_settings(image, topic)
    }

    fn shards(&self) -> &Shards {
        &self.shards
    }

    fn led_partition(&self, id: TopicIdPartition) -> Result<LocalPartition, ErrorCode> {
        self.partition_by_id(id.topic.0, id.partition, RequiredRole::Leader)
    }

    fn has_lease(&self, now: Mono) -> bool {
        self.session.has_lease(now)
    }

    fn confirm_leadership<'a>(&'a self, log: &'a CoordinatorLog) -> BoxFuture<'a, bool> {
        Box::pin(confirm_leadership(self, log))
    }

    fn aborted_of<'a>(
        &'a self,
        partition: LocalPartition,
        read: &'a ReadResult,
    ) -> BoxFuture<'a, Result<Option<Vec<AbortedRange>>, ErrorCode>> {
        Box::pin(aborted_of(self, partition, read))
    }

    fn read_archived<'a>(
        &'a self,
        range: &'a ArchivedRange,
        offset: Offset,
        bytes_max: usize,
        blocks_ahead: usize,
    ) -> BoxFuture<'a, Result<ArchivedBatches, ErrorCode>> {
        Box::pin(async move {
            let found = klamm_tiering::read(self, range, offset, bytes_max, blocks_ahead).await?;
            Ok(ArchivedBatches { records: found.records, aborted: found.aborted })
        })
    }

    fn find_archived_offset<'a>(
        &'a self,
        range: &'a ArchivedRange,
        timestamp: Wall,
        local: TimestampAndOffset,
    ) -> BoxFuture<'a, Result<TimestampAndOffset, ErrorCode>> {
        Box::pin(klamm_tiering::find_offset(self, range, timestamp, local))
    }

    fn create_state_topic(self: Arc<Self>) -> BoxFuture<'static, Result<(), ErrorCode>> {
        self.own_topics.create_internal(self, SHARE_GROUP_STATE)
    }

    fn create_topic(self: Arc<Self>, new: NewTopic) -> BoxFuture<'static, Result<(), Refused>> {
        self.own_topics.create(self, new)
    }

    fn stretch(&self, limit: Duration) -> Duration {
        self.controller.stretch(limit)
    }

    fn ask_coordinator<'a>(
        &'a self,
        to: BrokerId,
        group: &'a Str,
        items: &'a [(TopicIdPartition, Operation)],
        deadline: Mono,
    ) -> BoxFuture<'a, Result<StateAnswers, ClientError>> {
        let Some((_, operation)) = items.first() else { return Box::pin(async { Ok(Vec::new()) }) };

        let send = match operation {
            Operation::Initialize { .. } => send::<InitializeShareGroupStateRequest>,
            Operation::Read { .. } => send::<ReadShareGroupStateRequest>,
            Operation::Write { .. } => send::<WriteShareGroupStateRequest>,
            Operation::Delete => send::<DeleteShareGroupStateRequest>,
            Operation::Summarize => send::<ReadShareGroupStateSummaryRequest>,
        };
        send(self, to, group, items, deadline)
    }

    fn produce_at<'a>(
        &'a self,
        to: BrokerId,
        request: &'a ProduceRequest,
        deadline: Mono,
    ) -> BoxFuture<'a, Result<ProduceResponse, ClientError>> {
        Box::pin(self.links.request(self, to, request, deadline))
    }
}

fn send<'a, R: StateRequest>(
    broker: &'a Broker,
    to: BrokerId,
    group: &Str,
    items: &[(TopicIdPartition, Operation)],
    deadline: Mono,
) -> BoxFuture<'a, Result<StateAnswers, ClientError>> {
    let request = R::new(group.clone(), items);
    Box::pin(async move {
        let response = broker.links.request(broker, to, &request, deadline).await?;
        Ok(R::answers(&response))
    })
}
