//! Metadata: the brokers, and the topics with their leaders. Missing topics are created if the settings and the client allow it.

use super::auto_create::auto_create;
use crate::api::{call::Call, limits::remove_repeated, refusals::BatchSize};
use klamm_metadata::{Image, Topic, decide::is_legal};
use klamm_protocol::{
    ErrorCode, MetadataRequest, MetadataResponse,
    metadata_request::MetadataRequestTopic,
    metadata_response::{MetadataResponseBroker, MetadataResponsePartition, MetadataResponseTopic},
};
use klamm_security::acl::{Operation, ResourceType};
use klamm_settings::keys;
use klamm_types::{BrokerId, Str, TopicId};
use std::{sync::Arc, time::Duration};

/// The maximum time that a response waits for the creation of missing topics. The client may need other topics too, and it retries.
const CREATE_MAX: Duration = Duration::from_secs(5);

/// The missing topics of one request that the history gets.
const RECORDED_MAX: usize = 10;

/// The first version that finds topics by id. Versions 10 and 11 have the field, but brokers refuse it.
const TOPIC_IDS_FROM: i16 = 12;

pub async fn handle(call: Arc<Call>, mut request: MetadataRequest) -> MetadataResponse {
    if call.version < TOPIC_IDS_FROM && request.topics.iter().flatten().any(is_by_id) {
        return refuse(request);
    }
    if let Some(topics) = &mut request.topics {
        remove_repeated(topics, |one| (one.topic_id, one.name.clone().filter(|_| one.topic_id.is_zero())));
    }
    call.broker.unreachable_leaders.wait_until_fenced(&call.broker.metadata).await;
    let topics = match &request.topics {
        None => all(&call),
        Some(topics) if topics.is_empty() && call.version == 0 => all(&call),
        Some(topics) => {
            let is_requested = request.allow_auto_topic_creation || call.version < 4;
            let may_create = is_requested && call.broker.node.settings.read(keys::AUTO_CREATE_TOPICS_ENABLE);
            let found = find_requested(&call, topics, may_create).await;
            if is_requested {
                record_missing(&call, &found);
            }
            found
        }
    };
    let image = call.broker.metadata.image();
    let unreachable = call.broker.unreachable_leaders.recent(call.broker.node.now());
    let endpoints = call
        .broker
        .metadata
        .broker_addresses_where(&call.peer.listener, |one| !one.fenced || unreachable.contains(&one.id));
    let alive = endpoints.iter().map(|node| node.id).filter(|id| !unreachable.contains(id));
    let controller = alive.min().unwrap_or(BrokerId::NONE);
    let with_operations = request.include_topic_authorized_operations;
    MetadataResponse {
        brokers: endpoints
            .into_iter()
            .map(|node| MetadataResponseBroker {
                node_id: node.id.0,
                host: node.host,
                port: node.port,
                rack: node.rack,
            })
            .collect(),
        cluster_id: Some(call.broker.node.cluster_id.clone()),
        controller_id: controller.0,
        topics: topics.into_iter().map(|found| topic(&call, &image, found, with_operations)).collect(),
        cluster_authorized_operations: call
            .authorized_cluster_operations(request.include_cluster_authorized_operations),
        ..Default::default()
    }
}

fn is_by_id(topic: &MetadataRequestTopic) -> bool {
    topic.name.is_none() || !topic.topic_id.is_zero()
}

/// The response to a request by id in a version without it, as in Kafka.
fn refuse(request: MetadataRequest) -> MetadataResponse {
    let topics = request.topics.into_iter().flatten().map(|topic| MetadataResponseTopic {
        error_code: ErrorCode::InvalidRequest.code(),
        name: Some(topic.name.unwrap_or_default()),
        topic_id: topic.topic_id,
        ..Default::default()
    });
    MetadataResponse { topics: topics.collect(), ..Default::default() }
}

/// The result of looking up a topic.
enum TopicLookup {
    Topic(Arc<Topic>),
    Missing { name: Option<Str>, id: TopicId, error: ErrorCode },
}

impl TopicLookup {
    fn unknown_name(&self) -> Option<Str> {
        match self {
            TopicLookup::Missing { name, error: ErrorCode::UnknownTopicOrPartition, .. } => name.clone(),
            _ => None,
        }
    }
}

/// A producer gets no further than this request if its topic is missing or forbidden.
///
/// Admin clients and librdkafka's consumers do not ask for the creation of topics. Java's consumers do, and may well
/// wait for one. Only their usual client ids tell them from producers.
fn record_missing(call: &Call, found: &[TopicLookup]) {
    let missing = found.iter().filter_map(|one| match one {
        TopicLookup::Missing { name: Some(name), error, .. } if !call.client_id.contains("consumer") => {
            Some((name, error))
        }
        _ => None,
    });

    for (name, error) in missing.take(RECORDED_MAX) {
        call.record_error(name, *error, None, BatchSize::default());
    }
}

/// All topics that the client may describe.
fn all(call: &Call) -> Vec<TopicLookup> {
    let image = call.broker.metadata.image();
    let visible = image.topics().filter(|topic| call.may_describe_topic(&topic.name));
    visible.map(|topic| TopicLookup::Topic(Arc::clone(topic))).collect()
}

async fn find_requested(call: &Call, topics: &[MetadataRequestTopic], may_create: bool) -> Vec<TopicLookup> {
    // a request by id has no name, or an empty one from the Java client
    let name_of = |one: &MetadataRequestTopic| one.name.clone().filter(|_| one.topic_id.is_zero());
    let find = |one: &MetadataRequestTopic| match name_of(one) {
        Some(name) => by_name(call, &name, may_create),
        None => by_id(call, TopicId(one.topic_id)),
    };
    let found: Vec<_> = topics.iter().map(find).collect();
    let missing: Vec<Str> = found.iter().filter_map(TopicLookup::unknown_name).collect();
    if !may_create || missing.is_empty() {
        return found;
    }
    // As in Kafka, only the broker's log has the reason of a failure. Most of its error codes are fatal for consumers.
    let _ = call.broker.node.world.deadline(call.arrived.plus(CREATE_MAX), auto_create(call, &missing)).await;
    topics.iter().map(find).collect()
}

/// Finds a topic by its id. A client that may not describe it does not learn its name.
fn by_id(call: &Call, id: TopicId) -> TopicLookup {
    let image = call.broker.metadata.image();
    let found = image.topic_by_id(id).ok_or(ErrorCode::UnknownTopicId);
    match found.and_then(|topic| call.check_topic(Operation::Describe, &topic.name).map(|()| topic)) {
        Ok(topic) => TopicLookup::Topic(Arc::clone(topic)),
        Err(error) => TopicLookup::Missing { name: None, id, error },
    }
}

/// Finds a topic. If `may_create` is set, a missing one needs the permission to create it.
fn by_name(call: &Call, name: &Str, may_create: bool) -> TopicLookup {
    let refused = |error| TopicLookup::Missing { name: Some(name.clone()), id: TopicId::default(), error };
    if let Err(error) = call.check_topic(Operation::Describe, name) {
        call.record_denial(Operation::Describe, ResourceType::Topic, name);
        return refused(error);
    }
    if let Some(topic) = call.broker.metadata.image().topic(name) {
        return TopicLookup::Topic(Arc::clone(topic));
    }
    if !is_legal(name) {
        return refused(ErrorCode::InvalidTopicException);
    }
    if may_create
        && !call.may_on_cluster(Operation::Create)
        && let Err(error) = call.check_topic(Operation::Create, name)
    {
        return refused(error);
    }
    refused(ErrorCode::UnknownTopicOrPartition)
}

fn topic(call: &Call, image: &Image, found: TopicLookup, with_operations: bool) -> MetadataResponseTopic {
    match found {
        TopicLookup::Topic(topic) => MetadataResponseTopic {
            topic_id: topic.id.0,
            is_internal: klamm_metadata::decide::is_hidden(&topic.name),
            partitions: partitions(image, &topic),
            topic_authorized_operations: call.authorized_operations(
                with_operations,
                ResourceType::Topic,
                &topic.name,
            ),
            name: Some(topic.name.clone()),
            ..Default::default()
        },
        TopicLookup::Missing { name, id, error } => MetadataResponseTopic {
            error_code: error.code(),
            // as in Kafka, also for a topic that does not exist, unless it is requested by id
            topic_authorized_operations: call.authorized_operations(
                with_operations && name.is_some(),
                ResourceType::Topic,
                name.as_deref().unwrap_or_default(),
            ),
            name: name.or_else(|| (call.version < 12).then(Str::default)),
            topic_id: id.0,
            ..Default::default()
        },
    }
}

fn partitions(image: &Image, topic: &Topic) -> Vec<MetadataResponsePartition> {
    let ids = |brokers: &[BrokerId]| brokers.iter().map(|broker| broker.0).collect::<Vec<_>>();
    let partition = |(index, one): (klamm_types::PartitionIndex, &Arc<klamm_metadata::Partition>)| {
        // a fenced broker is not in the response, and may lose its last leaderships only in a later step
        let is_led = one.has_leader() && image.broker(one.leader).is_none_or(|leader| !leader.fenced);
        let error = if is_led { ErrorCode::None } else { ErrorCode::LeaderNotAvailable };
        MetadataResponsePartition {
            error_code: error.code(),
            partition_index: index.0,
            leader_id: if is_led { one.leader.0 } else { BrokerId::NONE.0 },
            leader_epoch: one.leader_epoch.0,
            replica_nodes: ids(&one.replicas),
            isr_nodes: ids(&one.isr),
            offline_replicas: image.offline_replicas(one).map(|broker| broker.0).collect(),
        }
    };
    topic.indexed().map(partition).collect()
}
