//! DeleteTopics. Version 6 and later name topics by name or id (KIP-516).

use crate::{
    api::{call::Call, limits::repeated},
    undelete::ClosedTopics,
};
use klamm_broker_controller::{Decision, NotController};
use klamm_metadata::{
    Image, Record,
    decide::{DeletedTopic, Refused, apply, check_deletion_is_enabled, check_not_schemas, delete_topic},
};
use klamm_protocol::{
    DeleteTopicsRequest, DeleteTopicsResponse, ErrorCode, delete_topics_request::DeleteTopicState,
    delete_topics_response::DeletableTopicResult,
};
use klamm_security::acl::{Operation, ResourceType};
use klamm_settings::keys;
use klamm_types::{Str, TopicId, Wall};
use std::{collections::BTreeSet, sync::Arc};

/// The first version whose clients can handle `THROTTLING_QUOTA_EXCEEDED` (KIP-599).
const REFUSED_FROM: i16 = 5;

pub async fn decide(
    call: Arc<Call>,
    request: DeleteTopicsRequest,
) -> Result<DeleteTopicsResponse, NotController> {
    let topics = requested_topics(&request);
    if let Err(error) = check_deletion_is_enabled(call.broker.node.settings.read(keys::DELETE_TOPIC_ENABLE)) {
        // clients do not know TOPIC_DELETION_DISABLED before version 3
        let code = if call.version < 3 { ErrorCode::InvalidRequest } else { error.code };
        return Ok(error_response(&request, &Refused { code, ..error }));
    }
    if let Err(error) = call.check_records(topics.len()) {
        return Ok(error_response(&request, &error));
    }

    let names = deletable_names(&call, &topics);
    let closed = ClosedTopics::back_up(call.broker.shared(), &names, request.timeout_ms).await?;
    let backed_up = closed.backed_up.clone();

    let allowed = Arc::clone(&call);
    let controller = call.controller();
    let decided = controller.decide(move |image| {
        let (mut topics, mut refused) = refuse_topics(&allowed, image, topics);
        topics.retain(|topic| {
            let target = resolve(image, topic);
            let existing = target.name.as_deref().filter(|name| image.topic(name).is_some());
            let checked = check_not_schemas(existing.unwrap_or_default(), allowed.broker.has_registry());
            checked.inspect_err(|error| refused.push(error_result(&target, error))).is_ok()
        });
        let count = |partitions| allowed.count_changed_partitions(partitions, REFUSED_FROM);
        let now = allowed.broker.node.world.clock.majority_time();
        let (records, mut answer) = delete(image, &topics, &backed_up, now, &count);
        answer.extend(refused);
        Decision { records, answer }
    });
    Ok(DeleteTopicsResponse { responses: decided.await?, ..Default::default() })
}

/// Returns those of the topics that exist, and that the client may delete.
fn deletable_names(call: &Call, topics: &[DeleteTopicState]) -> Vec<Str> {
    let image = call.broker.metadata.image();
    let may_delete = |name: &str| {
        call.may_on_cluster(Operation::Delete) || call.may(Operation::Delete, ResourceType::Topic, name)
    };
    topics
        .iter()
        .filter_map(|topic| resolve(&image, topic).name)
        .filter(|name| image.topic(name).is_some() && may_delete(name))
        .collect()
}

/// Separates the topics that the client may not delete, and returns their results. A client that may not describe a topic learns neither its
/// name or id, nor whether a topic of that name exists.
fn refuse_topics(
    call: &Call,
    image: &Image,
    topics: Vec<DeleteTopicState>,
) -> (Vec<DeleteTopicState>, Vec<DeletableTopicResult>) {
    if call.may_on_cluster(Operation::Delete) {
        return (topics, Vec::new());
    }
    let (mut allowed, mut refused) = (Vec::new(), Vec::new());
    for topic in topics {
        let target = resolve(image, &topic);
        let name = target.name.as_deref().unwrap_or_default();
        let is_visible = || call.may_describe_topic(name);
        let exists = image.topic(name).is_some();
        match call.check_topic(Operation::Delete, name) {
            Err(error) if exists || (topic.name.is_some() && !is_visible()) => {
                let shown = if exists && is_visible() { &target } else { &topic };
                refused.push(error_result(shown, &Refused::new(error, error.message())));
            }
            _ => allowed.push(topic), // a missing topic has its own error
        }
    }
    (allowed, refused)
}

pub fn error_response(request: &DeleteTopicsRequest, error: &Refused) -> DeleteTopicsResponse {
    let responses = requested_topics(request).iter().map(|topic| error_result(topic, error)).collect();
    DeleteTopicsResponse { responses, ..Default::default() }
}

fn requested_topics(request: &DeleteTopicsRequest) -> Vec<DeleteTopicState> {
    let by_name = |name: &Str| DeleteTopicState { name: Some(name.clone()), ..Default::default() };
    request.topics.iter().cloned().chain(request.topic_names.iter().map(by_name)).collect()
}

fn delete(
    image: &Image,
    topics: &[DeleteTopicState],
    backed_up: &BTreeSet<TopicId>,
    now: Wall,
    count: &dyn Fn(usize) -> Result<(), Refused>,
) -> (Vec<Record>, Vec<DeletableTopicResult>) {
    let mut next = image.clone();
    let (mut records, mut results) = (Vec::new(), Vec::new());
    let targets: Vec<DeleteTopicState> = topics.iter().map(|topic| resolve(image, topic)).collect();
    let key = |target: &DeleteTopicState| (target.name.clone(), target.topic_id);
    let (repeated, mut reported) = (repeated(targets.iter().map(key)), BTreeSet::new());
    for (topic, target) in topics.iter().zip(&targets) {
        if repeated.contains(&key(target)) {
            if reported.insert(key(target)) {
                let text = if topic.name.is_some() { "Duplicate topic name." } else { "Duplicate topic id." };
                let refusal = Refused::new(ErrorCode::InvalidRequest, text);
                results.push(error_result(target, &refusal));
            }
            continue;
        }
        let deleted = delete_topic(&next, topic.name.as_deref(), TopicId(topic.topic_id)).and_then(
            |(found, record)| {
                count(found.partitions.len())?;
                apply(&mut next, std::slice::from_ref(&record))?;
                Ok((found, record))
            },
        );
        results.push(match deleted {
            Ok((found, record)) => {
                records.push(record);
                records.extend(DeletedTopic::note(image, &found, now, false, backed_up.contains(&found.id)));
                DeletableTopicResult {
                    name: Some(found.name.clone()),
                    topic_id: found.id.0,
                    ..Default::default()
                }
            }
            Err(error) => error_result(topic, &error),
        });
    }
    (records, results)
}

/// Adds the name or the id that the request does not contain, if the topic exists.
fn resolve(image: &Image, topic: &DeleteTopicState) -> DeleteTopicState {
    let found = match (&topic.name, topic.topic_id.is_zero()) {
        (Some(name), true) => image.topic(name),
        (None, false) => image.topic_by_id(TopicId(topic.topic_id)),
        _ => None,
    };
    found.map_or_else(
        || topic.clone(),
        |found| DeleteTopicState { name: Some(found.name.clone()), topic_id: found.id.0 },
    )
}

fn error_result(topic: &DeleteTopicState, error: &Refused) -> DeletableTopicResult {
    DeletableTopicResult {
        name: topic.name.clone(),
        topic_id: topic.topic_id,
        error_code: error.code.code(),
        error_message: Some(Str::from(error.message.as_str())),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::state::samples;
    use klamm_metadata::decide::{
        Excess, Load, NewTopic, Redundancy, RetentionDefaults, TopicDefaults, create_topic,
    };
    use klamm_types::Uuid;

    #[test]
    fn a_topic_that_is_named_twice_is_not_deleted() {
        let mut image = samples::image();
        let defaults = TopicDefaults {
            partitions: 1,
            replication_factor: 1,
            excess: Excess::Reject,
            has_registry: false,
            retention: RetentionDefaults::UNLIMITED,
            redundancy: Redundancy::CONFIGURED,
        };
        for (id, name) in [(1, "a"), (3, "b")] {
            let new =
                NewTopic { name: name.into(), partitions: -1, replication_factor: -1, ..NewTopic::default() };
            let made = create_topic(&image, &mut Load::of(&image), defaults, &new, TopicId(Uuid([id; 16])))
                .expect("it is new");
            image = image.apply(&made, image.position).expect("it fits").0;
        }
        let by_name = |name: &str| DeleteTopicState { name: Some(name.into()), ..Default::default() };
        let by_id = |id: u8| DeleteTopicState { name: None, topic_id: Uuid([id; 16]) };
        let check = |topics: &[DeleteTopicState], expected: &[(Option<&str>, ErrorCode)], deleted: usize| {
            let (records, results) = delete(&image, topics, &BTreeSet::new(), Wall(0), &|_| Ok(()));
            let codes: Vec<_> = results.iter().map(|one| (one.name.as_deref(), one.error_code)).collect();
            let expected: Vec<_> = expected.iter().map(|(name, code)| (*name, code.code())).collect();
            assert_eq!((codes, records.len()), (expected, deleted), "{topics:?}");
        };
        let (fine, twice) = (ErrorCode::None, ErrorCode::InvalidRequest);
        check(&[by_name("a"), by_id(3)], &[(Some("a"), fine), (Some("b"), fine)], 2);
        check(&[by_name("a"), by_name("b"), by_name("a")], &[(Some("a"), twice), (Some("b"), fine)], 1);
        check(
            &[by_id(1), by_name("a"), by_id(2)],
            &[(Some("a"), twice), (None, ErrorCode::UnknownTopicId)],
            0,
        );
        check(&[by_name("c"), by_name("c")], &[(Some("c"), twice)], 0);
    }
}
