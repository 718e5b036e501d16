//! Automatic creation of topics: the broker asks the active controller in its own name, with its own defaults.

use super::create_topics;
use crate::{api::forward, state::Broker};
use klamm_metadata::decide::{CONSUMER_OFFSETS, auto_topic};
use klamm_protocol::{
    ApiKey, CreateTopicsRequest, ErrorCode,
    create_topics_request::{CreatableTopic, CreatableTopicConfig},
};
use klamm_settings::keys;
use klamm_types::Str;
use std::{sync::Arc, time::Duration};

/// The version of the broker's own CreateTopics requests.
const VERSION: i16 = 7;

/// The longest wait until this broker's metadata has a topic that the active controller has created.
const LEARN_MAX: Duration = Duration::from_secs(2);

/// Creates a missing topic that a client has used, if `auto.create.topics.enable` is set.
///
/// # Errors
/// `UNKNOWN_TOPIC_OR_PARTITION` if topics are not created automatically, and the errors of CreateTopics.
pub async fn auto_create(broker: &Arc<Broker>, topic: &Str) -> Result<(), ErrorCode> {
    match broker.node.settings.read(keys::AUTO_CREATE_TOPICS_ENABLE) {
        true => create_and_wait(broker, topic).await,
        false => Err(ErrorCode::UnknownTopicOrPartition),
    }
}

/// Creates `__consumer_offsets`, whether or not other topics are created automatically.
///
/// # Errors
/// The errors of CreateTopics.
pub async fn create_consumer_offsets(broker: &Arc<Broker>) -> Result<(), ErrorCode> {
    create_and_wait(broker, &Str::from_static(CONSUMER_OFFSETS)).await
}

async fn create_and_wait(broker: &Arc<Broker>, topic: &Str) -> Result<(), ErrorCode> {
    create(broker, topic).await?;
    let deadline = broker.node.now().plus(broker.controller.stretch(LEARN_MAX));
    match broker.metadata.wait_until(deadline, |image| image.topic(topic).is_some()).await {
        true => Ok(()),
        false => Err(ErrorCode::LeaderNotAvailable),
    }
}

/// Asks the active controller for the topic. A topic that exists by now is no error.
async fn create(broker: &Arc<Broker>, topic: &Str) -> Result<(), ErrorCode> {
    let image = broker.metadata.image();
    let layers = image.layers(broker.node.id, broker.node.settings.values());
    let new = auto_topic(&topic.detached(), layers).ok_or(ErrorCode::UnknownTopicOrPartition)?;
    let request = CreateTopicsRequest {
        topics: vec![CreatableTopic {
            name: new.name,
            num_partitions: new.partitions,
            replication_factor: new.replication_factor,
            assignments: Vec::new(),
            configs: new
                .configs
                .into_iter()
                .map(|(name, value)| CreatableTopicConfig { name, value })
                .collect(),
        }],
        ..Default::default()
    };
    let call = forward::own_call(broker, ApiKey::CreateTopics, VERSION);
    let response =
        forward::forward(&call, &request, create_topics::decide, create_topics::error_response).await;
    let created = response.topics.into_iter().next().unwrap_or_default();
    match ErrorCode::from_code(created.error_code).unwrap_or(ErrorCode::UnknownServerError) {
        ErrorCode::None | ErrorCode::TopicAlreadyExists => Ok(()),
        code => {
            let reason = created.error_message.unwrap_or_default();
            tracing::warn!(%topic, %reason, "a topic cannot be created automatically");
            Err(code)
        }
    }
}
