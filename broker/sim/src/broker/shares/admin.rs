//! The requests of an administrator. Each returns `None` if it must be repeated.

use super::{
    GROUP,
    ledger::{Ledger, Place},
};
use crate::broker::{client::Client, shared_state::SharedState, workload::TOPIC};
use klamm_private::{ChangeDiscards, DiscardAction, ListDiscards, PrivateRequest};
use klamm_protocol::{
    CreateTopicsRequest, DescribeConfigsRequest, DescribeShareGroupOffsetsRequest, ErrorCode, FetchRequest,
    FindCoordinatorRequest, IncrementalAlterConfigsRequest,
    create_topics_request::{CreatableTopic, CreatableTopicConfig},
    describe_configs_request::DescribeConfigsResource,
    describe_share_group_offsets_request::DescribeShareGroupOffsetsRequestGroup,
    fetch_request::{FetchPartition, FetchTopic},
    incremental_alter_configs_request::{AlterConfigsResource, AlterableConfig},
};
use klamm_records::{Batches, Record};
use klamm_world::World;
use std::collections::BTreeSet;

const DEAD_LETTERS: &str = "dlq.records";

/// Kafka's type of resource for the settings of a group.
const GROUP_RESOURCE: i8 = 32;

#[derive(Clone)]
pub(super) struct Admin {
    pub(super) world: World,
    pub(super) shared: SharedState,
}

impl Admin {
    async fn any(&self) -> Option<Client> {
        Client::connect_to_any(&self.world, &self.shared.brokers).await.ok()
    }

    pub(super) async fn coordinator(&self) -> Option<Client> {
        let request = FindCoordinatorRequest { key: GROUP.into(), ..Default::default() };
        let found = self.any().await?.call(3, &request).await.ok().filter(|found| found.error_code == 0)?;
        Client::connect(&self.world, &found.host).await.ok()
    }

    /// Creates the dead-letter topic, and gives the group its settings on all brokers.
    pub(super) async fn prepare(&self, replicas: i16, locks: u32, has_dead_letters: bool) -> Option<()> {
        let consent = CreatableTopicConfig {
            name: "errors.deadletterqueue.group.enable".into(),
            value: Some("true".into()),
        };
        let topic = CreatableTopic {
            name: DEAD_LETTERS.into(),
            num_partitions: 1,
            replication_factor: replicas,
            configs: vec![consent],
            ..Default::default()
        };
        let mut client = self.any().await?;
        let request = CreateTopicsRequest { topics: vec![topic], timeout_ms: 10_000, validate_only: false };
        let code = ErrorCode::from_code(client.call(5, &request).await.ok()?.topics.first()?.error_code)?;
        matches!(code, ErrorCode::None | ErrorCode::TopicAlreadyExists).then_some(())?;
        let dead_letters = if has_dead_letters { DEAD_LETTERS } else { "" };
        let settings = [
            ("share.auto.offset.reset", "earliest".to_owned()),
            ("share.record.lock.duration.ms", "15000".to_owned()),
            ("share.partition.max.record.locks", locks.to_string()),
            ("errors.deadletterqueue.topic.name", dead_letters.to_owned()),
            ("errors.deadletterqueue.copy.record.enable", "true".to_owned()),
        ];
        let set = |(name, value): (&str, String)| AlterableConfig {
            name: name.into(),
            config_operation: 0,
            value: Some(value.into()),
        };
        let (resource_type, resource_name) = (GROUP_RESOURCE, GROUP.into());
        let resources =
            vec![AlterConfigsResource { resource_type, resource_name, configs: settings.map(set).into() }];
        client.call(1, &IncrementalAlterConfigsRequest { resources, validate_only: false }).await.ok()?;
        let resource =
            DescribeConfigsResource { resource_type, resource_name: GROUP.into(), configuration_keys: None };
        let request = DescribeConfigsRequest { resources: vec![resource], ..Default::default() };
        for broker in self.shared.brokers.iter() {
            let described = Client::connect(&self.world, broker).await.ok()?.call(4, &request).await.ok()?;
            described.results.first()?.configs.iter().find(|one| one.value.as_deref() == Some("earliest"))?;
        }
        Some(())
    }

    /// The end of each partition, once the group has finished all records.
    pub(super) async fn ends_without_lag(&self, partitions: i32) -> Option<Vec<i64>> {
        let groups = vec![DescribeShareGroupOffsetsRequestGroup { group_id: GROUP.into(), topics: None }];
        let response =
            self.coordinator().await?.call(1, &DescribeShareGroupOffsetsRequest { groups }).await.ok()?;
        let found = &response.groups.first()?.topics.first()?.partitions;
        let is_done = found.len() == partitions as usize && found.iter().all(|one| one.lag == 0);
        is_done.then(|| found.iter().map(|one| one.start_offset).collect())
    }

    /// Checks the discarded records of a partition, and redelivers those from a random offset on, or all. Returns the
    /// number that were listed.
    pub(super) async fn redeliver(&self, ledger: &Ledger, partition: i32, is_total: bool) -> Option<i64> {
        let list = ListDiscards { group: GROUP.into(), partition: Some((TOPIC.into(), partition)) };
        let response = self.coordinator().await?.call(4, &list.to_carrier()).await.ok()?;
        let ranges = ListDiscards::read_response(response).ok()?;
        for offset in ranges.iter().flat_map(|range| range.first..=range.last) {
            ledger.check_discarded((partition, offset));
        }

        let skipped = if is_total { 0 } else { self.world.random_u64() as usize % ranges.len().max(1) };
        let mut rest = ranges[skipped..].to_vec();
        rest.sort_by_key(|range| range.cause.name());
        for of_cause in rest.chunk_by(|a, b| a.cause == b.cause) {
            let mut selection = of_cause[0].clone();
            selection.last = of_cause.last()?.last;
            let what = format!("shared record redelivered: {}", selection.cause.name());
            let change = ChangeDiscards { group: GROUP.into(), selection, action: DiscardAction::Redeliver };

            let (mut client, _) =
                Client::connect_to_leader(&self.world, &self.shared.brokers, partition).await.ok()?;
            ledger.begin_redelivery();
            ChangeDiscards::read_response(client.call(4, &change.to_carrier()).await.ok()?).ok()?;
            self.shared.count_reached(&what);
        }
        Some(ranges.iter().map(|range| range.records).sum())
    }

    /// The origins of all dead letters.
    pub(super) async fn dead_letters(&self) -> Option<BTreeSet<Place>> {
        let (mut client, mut places, mut next) = (self.any().await?, BTreeSet::new(), 0);
        loop {
            let partitions = vec![FetchPartition {
                fetch_offset: next,
                partition_max_bytes: 1 << 20,
                ..Default::default()
            }];
            let topics = vec![FetchTopic { topic: DEAD_LETTERS.into(), partitions, ..Default::default() }];
            // only the leader answers this version
            let response = client.call(10, &FetchRequest { topics, ..Default::default() }).await.ok()?;
            let data = response.responses.first()?.partitions.first().filter(|data| data.error_code == 0)?;
            if next >= data.high_watermark {
                return Some(places);
            }
            for batch in Batches::new(data.records.as_ref()?.bytes()?.clone()).map_while(Result::ok) {
                for record in batch.records(usize::MAX).ok()? {
                    let record = record.ok().filter(|record| record.value.is_some())?;
                    places.insert((header(&record, "partition")?, header(&record, "offset")?));
                }
                next = batch.header().next_offset().0;
            }
        }
    }
}

fn header<T: std::str::FromStr>(record: &Record, name: &str) -> Option<T> {
    let found = record.headers.iter().find(|header| header.key == format!("__dlq.errors.{name}"))?;
    str::from_utf8(found.value.as_ref()?).ok()?.parse().ok()
}
