//! Automatic creation of topics, with the defaults of this broker. As in Kafka, the broker asks the active controller
//! in the name of the client, so that the client's `controller_mutation_rate` applies.

use super::create_topics;
use crate::{
    api::{audit::Pending, call::Call, forward},
    state::{Broker, OwnTopics},
};
use klamm_metadata::decide::{
    NewTopic, PARTITIONS_MAX, SHARE_GROUP_STATE, TRANSACTION_STATE, TopicDefaults, auto_topic, is_internal,
    share_state_topic, transaction_state_topic,
};
use klamm_protocol::{
    ApiKey, CreateTopicsRequest, ErrorCode, Refused,
    create_topics_request::{CreatableTopic, CreatableTopicConfig},
};
use klamm_types::Str;
use klamm_world::BoxFuture;
use std::{sync::Arc, time::Duration};

/// The version of these CreateTopics requests. It is one in which an exceeded quota refuses a topic.
const VERSION: i16 = 7;

/// The most topics that one request of a client creates. The client asks again for the others.
const TOPICS_MAX: usize = 1000;

/// The longest wait until this broker's metadata has a topic that the active controller has created.
const LEARN_MAX: Duration = Duration::from_secs(2);

/// Sends the broker's own CreateTopics requests.
pub struct TopicRequests;

impl OwnTopics for TopicRequests {
    fn create_internal(
        &self,
        broker: Arc<Broker>,
        name: &'static str,
    ) -> BoxFuture<'static, Result<(), ErrorCode>> {
        Box::pin(async move { create_internal_topic(&broker, name).await })
    }

    fn create(&self, broker: Arc<Broker>, new: NewTopic) -> BoxFuture<'static, Result<(), Refused>> {
        Box::pin(async move { create_topic(&broker, new).await })
    }

    fn learn_schemas(&self, broker: Arc<Broker>) -> BoxFuture<'static, bool> {
        Box::pin(async move { learn_schemas_topic(&broker).await })
    }
}

/// Creates missing topics that a client has used and may create. Failures are logged.
pub async fn auto_create(call: &Call, topics: &[Str]) {
    let (broker, node) = (&call.broker, &call.broker.node);
    for topic in topics.iter().filter(|topic| is_internal(topic)) {
        let _ = create_internal_topic(broker.shared(), topic).await;
    }
    let defaults = TopicDefaults::of(broker.metadata.image().layers(node.id, node.settings.values()));
    let most = (PARTITIONS_MAX / defaults.partitions.max(1) as usize).clamp(1, TOPICS_MAX);
    let topics: Vec<Str> = topics.iter().filter(|topic| !is_internal(topic)).take(most).cloned().collect();
    let _ = create(&of_client(call), &topics).await;
}

/// Creates topics that a client has described, such as the internal topics of Kafka Streams.
///
/// # Errors
/// The first error of CreateTopics.
pub async fn create_as_client(call: &Call, mut topics: Vec<CreatableTopic>) -> Result<(), Refused> {
    topics.truncate(TOPICS_MAX);
    request(&of_client(call), topics).await
}

fn of_client(call: &Call) -> Arc<Call> {
    // the delay of an exceeded quota must not pause the connection, which the client needs for its other topics
    let throttling = call.throttling.as_ref().map(|_| Arc::default());
    Arc::new(Call { key: ApiKey::CreateTopics, version: VERSION, throttling, ..call.clone() })
}

/// Creates the topic of a coordinator in the broker's own name, whether or not other topics are created automatically.
///
/// # Errors
/// The errors of CreateTopics.
pub async fn create_internal_topic(broker: &Arc<Broker>, name: &str) -> Result<(), ErrorCode> {
    let call = forward::own_call(broker, ApiKey::CreateTopics, VERSION);
    create(&call, &[Str::from(name)]).await
}

/// Creates a topic in the broker's own name.
async fn create_topic(broker: &Arc<Broker>, new: NewTopic) -> Result<(), Refused> {
    request(&forward::own_call(broker, ApiKey::CreateTopics, VERSION), vec![creatable(new)]).await
}

async fn create(call: &Arc<Call>, topics: &[Str]) -> Result<(), ErrorCode> {
    let broker = &call.broker;
    let image = broker.metadata.image();
    let layers = image.layers(broker.node.id, broker.node.settings.values());
    let new = |topic: &Str| match topic.as_str() {
        TRANSACTION_STATE => transaction_state_topic(&image, layers),
        SHARE_GROUP_STATE => share_state_topic(&image, layers),
        _ => auto_topic(&topic.detached(), layers),
    };
    let topics = topics.iter().filter_map(new).map(creatable).collect();
    request(call, topics).await.map_err(|refused| refused.code)
}

/// Asks the active controller for the topics, and waits until this broker knows them. Returns the first error. A topic
/// that exists by now is no error.
async fn request(call: &Arc<Call>, topics: Vec<CreatableTopic>) -> Result<(), Refused> {
    let (broker, request) = (&call.broker, CreateTopicsRequest { topics, ..Default::default() });
    if request.topics.is_empty() {
        return Ok(());
    }

    let audit = (!call.client.is_member()).then(|| Pending::begin(call, &request));
    let response =
        forward::forward(call, &request, create_topics::decide, create_topics::error_response).await;
    if let Some(audit) = audit {
        audit.finish::<CreateTopicsRequest>(&response);
    }

    let existing = [ErrorCode::None, ErrorCode::TopicAlreadyExists].map(ErrorCode::code);
    let (created, failed): (Vec<_>, Vec<_>) =
        response.topics.into_iter().partition(|topic| existing.contains(&topic.error_code));
    let deadline = broker.node.now().plus(broker.controller.stretch(LEARN_MAX));
    let learning = broker
        .metadata
        .wait_until(deadline, |image| created.iter().all(|one| image.topic(&one.name).is_some()));
    let is_known = learning.await;
    let Some(first) = failed.first() else {
        return is_known.then_some(()).ok_or_else(|| {
            Refused::new(ErrorCode::LeaderNotAvailable, "this broker does not know them yet")
        });
    };
    let code = ErrorCode::from_code(first.error_code).unwrap_or(ErrorCode::UnknownServerError);
    let (topic, reason) = (&first.name, first.error_message.as_deref().unwrap_or_default());
    if code == ErrorCode::ThrottlingQuotaExceeded {
        tracing::debug!(%topic, reason, "a topic is not created automatically now");
    } else {
        tracing::warn!(%topic, reason, topics = failed.len(), "a topic cannot be created automatically");
    }
    Err(Refused::new(code, format!("{topic}: {reason}")))
}

/// Waits until this broker knows the topic of the schema registry, if it exists. Returns false if that is uncertain.
///
/// It asks the active controller whether the topic could be created, which is decided on the whole metadata log. The
/// high watermark in DescribeQuorum would not do: it may lag behind what other brokers have applied.
async fn learn_schemas_topic(broker: &Arc<Broker>) -> bool {
    let name = Str::from_static(klamm_metadata::decide::SCHEMAS);
    let topic = NewTopic { name: name.clone(), partitions: 1, replication_factor: 1, ..NewTopic::default() };
    let request =
        CreateTopicsRequest { topics: vec![creatable(topic)], validate_only: true, ..Default::default() };
    let call = forward::own_call(broker, ApiKey::CreateTopics, VERSION);
    let response =
        forward::forward(&call, &request, create_topics::decide, create_topics::error_response).await;
    match response.topics.first().and_then(|topic| ErrorCode::from_code(topic.error_code)) {
        Some(ErrorCode::None) => !broker.controller.leadership().active || broker.controller.is_followed(),
        Some(ErrorCode::TopicAlreadyExists) => {
            let deadline = broker.node.now().plus(broker.controller.stretch(LEARN_MAX));
            broker.metadata.wait_until(deadline, |image| image.topic(&name).is_some()).await
        }
        _ => false,
    }
}

fn creatable(new: NewTopic) -> CreatableTopic {
    CreatableTopic {
        name: new.name,
        num_partitions: new.partitions,
        replication_factor: new.replication_factor,
        assignments: Vec::new(),
        configs: new.configs.into_iter().map(|(name, value)| CreatableTopicConfig { name, value }).collect(),
    }
}
