//! Validation of topic names.

use super::Refused;
use crate::Image;
use klamm_protocol::ErrorCode;
use klamm_types::CutTopic;

pub const CONSUMER_OFFSETS: &str = "__consumer_offsets";
pub const TRANSACTION_STATE: &str = "__transaction_state";
pub const SHARE_GROUP_STATE: &str = "__share_group_state";
/// The state of the schema registry. On a cluster without the registry it is an ordinary topic.
pub const SCHEMAS: &str = "_schemas";
/// The metadata log has the name of a topic, but is none.
pub const METADATA_TOPIC: &str = "__cluster_metadata";

const LONGEST: usize = 249;

/// Metadata responses call the topic internal, so subscriptions to a pattern leave it out.
#[must_use]
pub fn is_hidden(name: &str) -> bool {
    is_internal(name) || CutTopic::parse(name).is_some()
}

/// The topic belongs to a coordinator.
#[must_use]
pub fn is_internal(name: &str) -> bool {
    [CONSUMER_OFFSETS, TRANSACTION_STATE, SHARE_GROUP_STATE].contains(&name)
}

/// Rules for all topic names.
#[must_use]
pub fn is_legal(name: &str) -> bool {
    let legal = |letter: char| letter.is_ascii_alphanumeric() || matches!(letter, '.' | '_' | '-');
    !name.is_empty() && name.len() <= LONGEST && name != "." && name != ".." && name.chars().all(legal)
}

/// As [`is_legal`], with the reason.
///
/// # Errors
/// `INVALID_TOPIC_EXCEPTION`.
pub fn check_legal(name: &str) -> Result<(), Refused> {
    let reason = match name {
        _ if is_legal(name) => return Ok(()),
        "" => "the empty string is not allowed".to_owned(),
        "." | ".." => format!("'{name}' is not allowed"),
        _ if name.chars().count() > LONGEST => {
            format!("the length of '{name}' is longer than the max allowed length {LONGEST}")
        }
        _ => format!(
            "'{name}' contains one or more characters other than ASCII alphanumerics, '.', '_' and '-'"
        ),
    };
    Err(Refused::new(ErrorCode::InvalidTopicException, format!("Topic name is invalid: {reason}")))
}

/// Rules for the name of a new topic.
///
/// # Errors
/// `INVALID_TOPIC_EXCEPTION`, `TOPIC_ALREADY_EXISTS`, `INVALID_REQUEST`.
pub fn check_name(image: &Image, name: &str) -> Result<(), Refused> {
    check_legal(name)?;
    if name == METADATA_TOPIC {
        return Err(Refused::new(
            ErrorCode::InvalidRequest,
            format!("Creation of internal topic {name} is prohibited."),
        ));
    }
    if image.topic(name).is_some() {
        return Err(Refused::new(ErrorCode::TopicAlreadyExists, format!("Topic '{name}' already exists.")));
    }
    match colliding(image, name) {
        Some(other) => Err(Refused::new(
            ErrorCode::InvalidTopicException,
            format!(
                "Topic '{name}' collides with existing topic: {other}; names must differ in more than '.' and '_'"
            ),
        )),
        None => Ok(()),
    }
}

/// The rule for the name of a new topic if the log directories are on a file system that ignores case.
///
/// # Errors
/// `INVALID_TOPIC_EXCEPTION`.
pub fn check_case(image: &Image, name: &str) -> Result<(), Refused> {
    let reserved = [CONSUMER_OFFSETS, TRANSACTION_STATE, SHARE_GROUP_STATE, METADATA_TOPIC];
    let mut names = image.topics().map(|topic| topic.name.as_str()).chain(reserved);
    let Some(other) = names.find(|other| *other != name && other.eq_ignore_ascii_case(name)) else {
        return Ok(());
    };

    let text = format!(
        "Topic '{name}' collides with existing topic: {other}; the file system of log.dirs ignores case, so names \
         must differ in more than that"
    );
    Err(Refused::new(ErrorCode::InvalidTopicException, text))
}

/// An existing topic with the same metric name. Metrics replace '.' with '_' (KAFKA-1451).
fn colliding<'a>(image: &'a Image, name: &str) -> Option<&'a str> {
    // the spellings of the name so far with which an existing topic begins
    let mut parts = name.split(['.', '_']);
    let mut spellings = vec![parts.next()?.to_owned()];
    for part in parts {
        let longer = spellings.iter().flat_map(|start| ['.', '_'].map(|mark| format!("{start}{mark}{part}")));
        spellings = longer.filter(|start| image.has_topic_with_prefix(start)).collect();
    }
    spellings.iter().find_map(|other| image.topic(other)).map(|topic| topic.name.as_str())
}
