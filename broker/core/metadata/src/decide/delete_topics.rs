//! Deletion of topics.

use super::{Refused, hidden};
use crate::{Image, Record, Topic};
use klamm_protocol::{ErrorCode, RemoveTopicRecord};
use klamm_types::TopicId;
use std::sync::Arc;

/// Checks `delete.topic.enable`.
///
/// # Errors
/// `TOPIC_DELETION_DISABLED`.
pub fn check_deletion_is_enabled(enabled: bool) -> Result<(), Refused> {
    match enabled {
        true => Ok(()),
        false => Err(Refused::with_detail(ErrorCode::TopicDeletionDisabled, "delete.topic.enable is false.")),
    }
}

/// Deletes a topic by name or id. Returns the topic and the record.
///
/// # Errors
/// `UNKNOWN_TOPIC_OR_PARTITION`, `UNKNOWN_TOPIC_ID`, `INVALID_REQUEST`, `POLICY_VIOLATION`.
pub fn delete_topic(image: &Image, name: Option<&str>, id: TopicId) -> Result<(Arc<Topic>, Record), Refused> {
    let topic = match (name, id.0.is_zero()) {
        (Some(name), true) => image.topic(name).ok_or_else(|| Refused::unknown_topic(name)),
        (None, false) => image.topic_by_id(id).ok_or_else(|| {
            Refused::with_detail(ErrorCode::UnknownTopicId, format!("There is no topic with id {id}."))
        }),
        (None, true) => {
            Err(Refused::new(ErrorCode::InvalidRequest, "Neither topic name nor id were specified."))
        }
        (Some(_), false) => {
            Err(Refused::new(ErrorCode::InvalidRequest, "You may not specify both topic name and topic id."))
        }
    }?;

    // The proof of the deletion needs the history, or the objects of the topic would expire at once.
    hidden::check_bucket(image)?;
    Ok((topic.clone(), RemoveTopicRecord { topic_id: topic.id.0 }.into()))
}
