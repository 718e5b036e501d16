//! CreateTopics. The response is sent when all log threads have the topics.

use crate::api::{call::Call, limits::repeated};
use klamm_broker_controller::{Decision, NotController, random_id};
use klamm_metadata::{
    Image, Record,
    decide::{
        Load, NewTopic, Redundancy, Refused, TopicDefaults, apply, check_case, check_new_topics,
        create_topic, with_generations,
    },
};
use klamm_protocol::{
    CreateTopicsRequest, CreateTopicsResponse, ErrorCode,
    create_topics_request::CreatableTopic,
    create_topics_response::{CreatableTopicConfigs, CreatableTopicResult},
};
use klamm_security::acl::{Operation, ResourceType};
use klamm_settings::{ConfigDescription, Layers};
use klamm_types::{BrokerId, PartitionIndex, Str, TopicId};
use std::{collections::BTreeSet, sync::Arc};

/// The first version whose clients can handle `THROTTLING_QUOTA_EXCEEDED` (KIP-599).
pub(super) const REFUSED_FROM: i16 = 6;

pub async fn decide(
    call: Arc<Call>,
    mut request: CreateTopicsRequest,
) -> Result<CreateTopicsResponse, NotController> {
    let refused = refuse_topics(&call, &mut request);
    if let Some(mut response) = crate::api::private::create_topics(&call, &request).await? {
        response.topics.extend(refused);
        return Ok(response);
    }
    let (new_topics, validate_only): (Vec<_>, _) =
        (request.topics.iter().map(parse).collect(), request.validate_only);
    let caller = Arc::clone(&call);
    let controller = call.controller();
    let voters: Vec<_> = controller.quorum().voters().iter().map(|voter| voter.key.id).collect();
    let decided = controller.decide(move |image| {
        let node = &caller.broker.node;
        let ids = std::iter::repeat_with(|| TopicId(random_id(&node.world)));
        let count = |partitions| caller.count_changed_partitions(partitions, REFUSED_FROM);
        let layers = image.layers(node.id, node.settings.values());
        let redundancy = Redundancy::of(image, &node.settings, &voters);
        let checked = check_new_topics(TopicDefaults::of(layers), &new_topics).and_then(|()| {
            caller.check_records(new_topics.iter().map(|topic| 1 + topic.configs.len()).sum())
        });
        if let Err(error) = checked {
            return Decision { records: Vec::new(), answer: Err(error) };
        }
        let ignores_case = caller.broker.shards.dirs().ignore_case();

        // The registry validates its topic to learn whether that exists.
        let is_probe = validate_only && caller.client.is_member();
        let mut of_source = Vec::new();
        let mut new_topics = new_topics;
        new_topics.retain(|topic| {
            let refusal =
                caller.broker.standby.check_new_topic(image, &topic.name).err().filter(|_| !is_probe);
            of_source.extend(refusal.as_ref().map(|error| error_result(&topic.name, error)));
            refusal.is_none()
        });

        let (records, mut answer) = create(image, layers, redundancy, &new_topics, ids, ignores_case, &count);
        answer.extend(of_source);
        let records = with_generations(image, records, node.world.clock.majority_time());
        Decision { records: if validate_only { Vec::new() } else { records }, answer: Ok(answer) }
    });
    let mut topics = decided.await?.unwrap_or_else(|error| error_response(&request, &error).topics);
    for topic in &mut topics {
        hide_configs(&call, topic);
    }
    topics.extend(refused);
    Ok(CreateTopicsResponse { topics, ..Default::default() })
}

/// Removes the topics that the client may not create. Returns their results.
fn refuse_topics(call: &Call, request: &mut CreateTopicsRequest) -> Vec<CreatableTopicResult> {
    let mut refused = Vec::new();
    if !call.may_on_cluster(Operation::Create) {
        request.topics.retain(|topic| {
            let checked = call.check_topic(Operation::Create, &topic.name);
            let error = checked.err().map(|error| Refused::new(error, "Authorization failed."));
            refused.extend(error.map(|error| error_result(&topic.name, &error)));
            checked.is_ok()
        });
    }
    refused
}

/// Removes the settings of a created topic if the client may not describe them (KIP-525).
pub(super) fn hide_configs(call: &Call, topic: &mut CreatableTopicResult) {
    if !call.may(Operation::DescribeConfigs, ResourceType::Topic, &topic.name) && topic.error_code == 0 {
        topic.topic_config_error_code = ErrorCode::TopicAuthorizationFailed.code();
        topic.configs = Some(Vec::new());
        (topic.num_partitions, topic.replication_factor) = (-1, -1);
    }
}

pub fn error_response(request: &CreateTopicsRequest, error: &Refused) -> CreateTopicsResponse {
    let topics = request.topics.iter().map(|topic| error_result(&topic.name, error)).collect();
    CreateTopicsResponse { topics, ..Default::default() }
}

/// Creates the valid topics of a request. Returns their records, and a result for each topic. `count` checks the client's quota for new
/// partitions.
fn create(
    image: &Image,
    layers: Layers<'_>,
    redundancy: Redundancy,
    topics: &[NewTopic],
    mut ids: impl Iterator<Item = TopicId>,
    ignores_case: bool,
    count: &dyn Fn(usize) -> Result<(), Refused>,
) -> (Vec<Record>, Vec<CreatableTopicResult>) {
    let (mut next, mut load) = (image.clone(), Load::of(image));
    let defaults = TopicDefaults { redundancy, ..TopicDefaults::of(layers) };
    let (mut records, mut results) = (Vec::new(), Vec::new());
    let (repeated, mut reported) = (repeated(topics.iter().map(|topic| &topic.name)), BTreeSet::new());
    for topic in topics {
        if repeated.contains(&topic.name) {
            if reported.insert(&topic.name) {
                let text = "Duplicate topic name.";
                results.push(error_result(&topic.name, &Refused::new(ErrorCode::InvalidRequest, text)));
            }
            continue;
        }
        let id = ids.next().unwrap_or_default();
        let made = create_topic(&next, &mut load, defaults, topic, id).and_then(|made| {
            if ignores_case {
                check_case(&next, &topic.name)?;
            }
            count(made.iter().filter(|record| matches!(record, Record::Partition(_))).count())?;
            apply(&mut next, &made).map(|()| made)
        });
        results.push(match &made {
            Ok(_) => created(&next, layers, &topic.name),
            Err(error) => error_result(&topic.name, error),
        });
        records.extend(made.unwrap_or_default());
    }
    (records, results)
}

fn parse(topic: &CreatableTopic) -> NewTopic {
    NewTopic {
        name: topic.name.detached(),
        partitions: topic.num_partitions,
        replication_factor: topic.replication_factor,
        assignments: topic
            .assignments
            .iter()
            .map(|one| {
                (PartitionIndex(one.partition_index), one.broker_ids.iter().copied().map(BrokerId).collect())
            })
            .collect(),
        configs: topic
            .configs
            .iter()
            .map(|one| (one.name.detached(), one.value.as_ref().map(Str::detached)))
            .collect(),
    }
}

pub(super) fn created(image: &Image, layers: Layers<'_>, name: &Str) -> CreatableTopicResult {
    let Some(topic) = image.topic(name) else { return CreatableTopicResult::default() };
    let configs = crate::api::cluster::describe_configs::describe_topic(image, layers, name);
    CreatableTopicResult {
        name: name.clone(),
        topic_id: topic.id.0,
        num_partitions: i32::try_from(topic.partitions.len()).unwrap_or(i32::MAX),
        replication_factor: topic
            .partitions
            .first()
            .map_or(-1, |first| i16::try_from(first.replicas.len()).unwrap_or(i16::MAX)),
        configs: Some(configs.into_iter().map(config).collect()),
        ..Default::default()
    }
}

fn config(described: ConfigDescription) -> CreatableTopicConfigs {
    CreatableTopicConfigs {
        name: Str::from_static(described.definition.name),
        value: described.value,
        read_only: false,
        config_source: described.source.wire(),
        is_sensitive: described.definition.is_sensitive(),
    }
}

fn error_result(name: &Str, error: &Refused) -> CreatableTopicResult {
    CreatableTopicResult {
        name: name.clone(),
        error_code: error.code.code(),
        error_message: Some(Str::from(error.message.as_str())),
        num_partitions: -1,
        replication_factor: -1,
        ..Default::default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::state::samples;
    use klamm_settings::Values;
    use klamm_types::Uuid;

    fn new_topic(name: &str, partitions: i32) -> CreatableTopic {
        CreatableTopic {
            name: name.into(),
            num_partitions: partitions,
            replication_factor: -1,
            ..Default::default()
        }
    }

    #[test]
    fn each_topic_has_its_own_result() {
        let (image, file) = (samples::image(), Values::new());
        let topics = [
            new_topic("a.b", 2),
            new_topic("a_b", 2),
            new_topic("twice", 1),
            new_topic("none", 0),
            new_topic("twice", 1),
            new_topic("c", -1),
        ];
        let topics: Vec<_> = topics.iter().map(parse).collect();
        let ids = (1..).map(|number| TopicId(Uuid([number; 16])));
        let layers = image.layers(samples::ME, &file);
        let (records, results) =
            create(&image, layers, Redundancy::CONFIGURED, &topics, ids, false, &|_| Ok(()));
        let summary: Vec<_> =
            results.iter().map(|one| (one.name.as_str(), one.error_code, one.num_partitions)).collect();
        let (collides, twice, number) = (
            ErrorCode::InvalidTopicException.code(),
            ErrorCode::InvalidRequest.code(),
            ErrorCode::InvalidPartitions.code(),
        );
        assert_eq!(
            summary,
            [("a.b", 0, 2), ("a_b", collides, -1), ("twice", twice, -1), ("none", number, -1), ("c", 0, 1)]
        );
        assert_eq!(records.len(), 2 + 3, "two topics and their partitions");
        assert_eq!(results[0].replication_factor, 1);
        assert!(
            results[0]
                .configs
                .as_ref()
                .is_some_and(|configs| configs.iter().any(|one| one.name == "retention.ms"))
        );
    }
}
